//! Axes of plots, with a few round labels.

use std::ops::Range;

use plotters::coord::{
    ranged1d::{KeyPointHint, NoDefaultFormatting, Ranged, ValueFormatter},
    types::RangedCoordf64,
};

use crate::words::{micros, short, span};

/// The scale of the vertical axis.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scale {
    /// Records per second, from 0.
    Rate,
    /// Milliseconds, from 0.
    Pause,
    /// Microseconds, logarithmic. 0 means no value.
    Latency,
}

impl Scale {
    /// The position of a value on the axis.
    pub(crate) fn place(self, value: u64) -> f64 {
        match self {
            Self::Rate | Self::Pause => value as f64,
            Self::Latency => (value.max(1) as f64).log10(),
        }
    }
}

/// An axis that ends at its last label.
pub(crate) struct Axis {
    pub from: f64,
    pub to: f64,
    /// Positions and texts.
    labels: Vec<(f64, String)>,
}

impl Axis {
    /// For values from `least` to `most`, which must not be 0.
    pub(crate) fn of_values(scale: Scale, least: u64, most: u64) -> Self {
        let (values, form): (Vec<u64>, fn(u64) -> String) = match scale {
            Scale::Latency => {
                let bottom = least.max(1).ilog10();
                let top = (most - 1).max(1).ilog10() + 1;
                let powers = bottom..=top.max(bottom + 1);
                (powers.map(|power| 10_u64.saturating_pow(power)).collect(), micros)
            }
            Scale::Rate | Scale::Pause => {
                let step = step(most);
                let values = (0..=most.div_ceil(step)).map(|at| at.saturating_mul(step));
                (values.collect(), if scale == Scale::Rate { short } else { span })
            }
        };
        let labels = values.iter().map(|value| (scale.place(*value), from_zero(*value, form)));
        let end = |value: Option<&u64>| value.map_or(0.0, |value| scale.place(*value));
        Self { from: end(values.first()), to: end(values.last()), labels: labels.collect() }
    }

    /// For the milliseconds of a run, with at most `most` labels.
    pub(crate) fn of_time(end: u64, most: u64) -> Self {
        const SECONDS: [u64; 17] = [
            1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1_200, 1_800, 3_600, 7_200, 14_400, 43_200,
            86_400,
        ];
        let fits = |step: &u64| end / (step * 1_000) < most;
        let longest = end / most.max(1) + 1;
        let step = SECONDS.into_iter().find(fits).map_or(longest, |step| step * 1_000);
        let times = (0..=end / step).map(|at| at * step);
        let labels = times.map(|at| (at as f64, from_zero(at, span))).collect();
        Self { from: 0.0, to: end.max(1) as f64, labels }
    }

    /// Number of labels.
    pub(crate) const fn len(&self) -> usize {
        self.labels.len()
    }
}

/// The step between labels: 1, 2 or 5 times a power of ten, so that four steps reach the value.
fn step(most: u64) -> u64 {
    let least = most.div_ceil(4).max(1);
    let power = 10_u64.pow(least.ilog10());
    let steps = [1, 2, 5, 10].map(|factor| power.saturating_mul(factor));
    steps.into_iter().find(|step| *step >= least).unwrap_or(least)
}

/// Formats 0 without a unit.
fn from_zero(value: u64, form: fn(u64) -> String) -> String {
    if value == 0 { "0".to_owned() } else { form(value) }
}

impl Ranged for Axis {
    type FormatOption = NoDefaultFormatting;
    type ValueType = f64;

    fn map(&self, value: &f64, limit: (i32, i32)) -> i32 {
        RangedCoordf64::from(self.range()).map(value, limit)
    }

    fn key_points<Hint: KeyPointHint>(&self, hint: Hint) -> Vec<f64> {
        let places = self.labels.iter().map(|(place, _)| *place);
        if hint.weight().allow_light_points() { Vec::new() } else { places.collect() }
    }

    fn range(&self) -> Range<f64> {
        self.from..self.to
    }
}

impl ValueFormatter<f64> for Axis {
    fn format_ext(&self, value: &f64) -> String {
        let mut labels = self.labels.iter();
        let found = labels.find(|(place, _)| (place - value).abs() < f64::EPSILON);
        found.map(|(_, label)| label.clone()).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::words::plain;

    #[test]
    fn axes_have_few_round_labels() {
        let values = Axis::of_values;
        let cases: [(_, &[&str]); 10] = [
            (values(Scale::Rate, 1, 1), &["0", "1"]),
            (values(Scale::Rate, 200, 9_800), &["0", "5 k", "10 k"]),
            (values(Scale::Rate, 200, 78_000), &["0", "20 k", "40 k", "60 k", "80 k"]),
            (values(Scale::Pause, 9, 3_100), &["0", "1 s", "2 s", "3 s", "4 s"]),
            (values(Scale::Latency, 800, 40_000), &["100 µs", "1 ms", "10 ms", "100 ms"]),
            (values(Scale::Latency, 20, 1_000), &["10 µs", "100 µs", "1 ms"]),
            (values(Scale::Latency, 1, 1), &["1 µs", "10 µs"]),
            (Axis::of_time(0, 9), &["0"]),
            (Axis::of_time(120_000, 4), &["0", "1 min", "2 min"]),
            (Axis::of_time(28_800_000, 4), &["0", "4 h", "8 h"]),
        ];
        for (axis, expected) in cases {
            let labels: Vec<String> = axis.labels.iter().map(|(_, label)| plain(label)).collect();
            assert_eq!(labels, expected);
        }
    }
}
