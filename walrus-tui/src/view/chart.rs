//! A chart over time, and its values for any number of columns.

use walrus_types::TimestampMs;

use super::Cell;
use crate::{
    format::text,
    model::{change::Level, trends::Series},
};

/// The lengths of the time axis, in minutes. A chart has the first that holds all its points, or
/// the last.
const SPANS: [i64; 4] = [1, 2, 5, 10];
/// A value is drawn for this time after its point. Nodes keep a sample every 10 seconds.
const HOLDS_MS: i64 = 15_000;

pub struct Chart<'a> {
    pub curves: Vec<Curve<'a>>,
    pub combine: Combine,
    pub unit: Unit,
    /// The end of the time axis.
    pub until: TimestampMs,
    /// Changes of the cluster, newest first.
    pub marks: Vec<Mark<'a>>,
}

pub struct Curve<'a> {
    /// Its name in the legend, in the tone of the curve.
    pub name: Cell,
    pub series: &'a Series,
}

/// How the curves make up the figure of the chart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Combine {
    /// They are stacked.
    Sum,
    /// The highest counts.
    Worst,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unit {
    BytesPerSecond,
    Micros,
    Records,
}

/// A change on the time axis.
pub struct Mark<'a> {
    pub at: TimestampMs,
    pub level: Level,
    pub subject: String,
    pub text: &'a str,
}

/// The values of a chart in columns of equal duration.
#[derive(Debug, Clone, PartialEq)]
pub struct Sampled {
    /// For each curve, the value in each column.
    pub values: Vec<Vec<Option<f32>>>,
    /// A round number above all values.
    pub top: f32,
    /// The start of the first column.
    pub from: TimestampMs,
    step_ms: i64,
}

impl Unit {
    #[must_use]
    pub fn show(self, value: f32) -> String {
        match self {
            Self::BytesPerSecond => format!("{}/s", text::bytes(value.into())),
            Self::Micros => text::micros(walrus_admin_api::usage::size(value.into()).0),
            Self::Records => text::count(value.into()),
        }
    }

    /// The next round number from `value` on.
    fn round_up(self, value: f32) -> f32 {
        let (step, least) = match self {
            Self::BytesPerSecond => (1024_f32, 1024.0),
            Self::Micros => (1000.0, 1000.0),
            Self::Records => (1000.0, 10.0),
        };
        let value = value.max(least);
        let prefix = step.powf(value.log(step).floor());
        let decade = prefix * 10_f32.powf((value / prefix).log10().floor());
        let round =
            [1.0, 2.0, 3.0, 4.0, 6.0, 8.0].into_iter().find(|times| times * decade >= value);
        round.unwrap_or(10.0) * decade
    }
}

impl Chart<'_> {
    /// The newest figure, if there is a recent one.
    #[must_use]
    pub fn latest(&self) -> Option<f32> {
        let last = self.curves.iter().filter_map(|curve| curve.series.back());
        let recent = last.filter(|point| self.until.0.saturating_sub(point.at.0) <= HOLDS_MS);
        self.combined(recent.filter_map(|point| point.value))
    }

    fn combined(&self, values: impl Iterator<Item = f32>) -> Option<f32> {
        match self.combine {
            Combine::Sum => values.reduce(|sum, value| sum + value),
            Combine::Worst => values.reduce(f32::max),
        }
    }

    /// The columns begin at multiples of their duration. So a column keeps its value while it moves
    /// to the left, and a terminal has little to redraw.
    #[must_use]
    pub fn sampled(&self, columns: usize) -> Sampled {
        let first = self.curves.iter().filter_map(|curve| Some(curve.series.front()?.at.0)).min();
        let extent = self.until.0.saturating_sub(first.unwrap_or(self.until.0));
        let minutes = SPANS.into_iter().find(|minutes| minutes * 60_000 >= extent).unwrap_or(10);
        let count = i64::try_from(columns.max(1)).unwrap_or(i64::MAX);
        let step_ms = (minutes * 60_000 / count).max(1);
        let end = (self.until.0 / step_ms).saturating_add(1).saturating_mul(step_ms);
        let from = TimestampMs(end.saturating_sub(step_ms * count));
        let mut sampled = Sampled { values: Vec::new(), top: 0.0, from, step_ms };
        for curve in &self.curves {
            let values = sampled.of_series(curve.series, columns);
            sampled.values.push(values);
        }
        let of_column = |column| {
            self.combined(sampled.values.iter().filter_map(|values: &Vec<_>| values[column]))
        };
        sampled.top = self.unit.round_up((0..columns).filter_map(of_column).fold(0.0, f32::max));
        sampled
    }
}

impl Sampled {
    /// The column of a time, unless it is before the chart.
    #[must_use]
    pub fn column_of(&self, at: TimestampMs) -> Option<usize> {
        usize::try_from(at.0.saturating_sub(self.from.0).div_euclid(self.step_ms)).ok()
    }

    /// A column has the mean of its points, or else the point before it if that is recent.
    fn of_series(&self, series: &Series, columns: usize) -> Vec<Option<f32>> {
        let mut points = series.iter().peekable();
        let mut previous = None;
        let mut begin = self.from.0;
        let mut values = Vec::with_capacity(columns);
        for _ in 0..columns {
            let end = begin.saturating_add(self.step_ms);
            let mut sum = 0.0;
            let mut count = 0_u16;
            while let Some(point) = points.next_if(|point| point.at.0 < end) {
                if let Some(value) = point.value.filter(|_| point.at.0 >= begin) {
                    sum += value;
                    count += 1;
                }
                previous = Some(point);
            }
            let held = previous.filter(|point| begin.saturating_sub(point.at.0) <= HOLDS_MS);
            values.push(match count {
                0 => held.and_then(|point| point.value),
                count => Some(sum / f32::from(count)),
            });
            begin = end;
        }
        values
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::trends::Point;

    fn sampled(points: &[(i64, Option<f32>)], combine: Combine) -> Sampled {
        let point =
            |(second, value): &(i64, _)| Point { at: TimestampMs(second * 1_000), value: *value };
        let series: Series = points.iter().map(point).collect();
        let curve = || Curve { name: Cell::default(), series: &series };
        let curves = vec![curve(), curve()];
        let until = TimestampMs(59_000);
        Chart { curves, combine, unit: Unit::Records, until, marks: Vec::new() }.sampled(6)
    }

    #[test]
    fn a_time_without_figures_is_a_gap_and_not_zero() {
        let points = [(1, Some(2.0)), (2, Some(4.0)), (41, Some(7.0)), (49, None)];
        let expected = [Some(3.0), Some(4.0), None, None, Some(7.0), None];
        assert_eq!(sampled(&points, Combine::Sum).values[0], expected);
    }

    #[test]
    fn the_axis_ends_at_a_round_number_above_the_combined_curves() {
        let points = [(1, Some(130.0))];
        assert_eq!(sampled(&points, Combine::Sum).top, 300.0);
        assert_eq!(sampled(&points, Combine::Worst).top, 200.0);
        let top = Unit::BytesPerSecond.round_up(5.5e6);
        assert_eq!(Unit::BytesPerSecond.show(top), "6.0 MiB/s");
    }
}
