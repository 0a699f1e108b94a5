//! Rates and latencies over time, in a limited number of points. Each point keeps the extremes of
//! its seconds, so that even after hours one second without a record is visible.

use std::collections::BTreeMap;

use walrus_playbook::run::Sample;

/// Points at most: more than a screen has columns.
const MOST: usize = 2_000;
/// Samples of the same second may arrive this many seconds apart.
const LATE: u64 = 10;
/// A sample covers the time since the previous one, but at most this.
const GAP_MS: u64 = 2_500;

/// The kind of clients that a sample is from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Side {
    /// Producers, and clients that write and read.
    Writing,
    /// Consumers.
    Reading,
}

/// Numbers of one or more seconds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Point {
    /// Seconds with data.
    seconds: u64,
    /// Acknowledged records.
    pub acked: Rate,
    /// Records read.
    pub read: Rate,
    /// Time from when a record was due until its acknowledgement.
    pub writing: Latency,
    /// Time from a record's timestamp until it was read.
    pub reading: Latency,
}

/// Records per second.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Rate {
    sum: u64,
    /// On average.
    pub mean: u64,
    /// In the slowest second.
    pub least: u64,
    /// In the fastest second.
    pub most: u64,
}

/// Latencies in microseconds; 0 without records.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Latency {
    pub median: Mean,
    /// The 99th percentile of the worst second.
    pub p99: u64,
    /// The longest.
    pub max: u64,
    /// The longest pause of a partition, in milliseconds.
    pub pause_ms: u64,
}

/// A weighted mean.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Mean {
    sum: u64,
    weight: u64,
}

impl Mean {
    pub(crate) const fn add(&mut self, value: u64, weight: u64) {
        self.merge(Self { sum: value.saturating_mul(weight), weight });
    }

    const fn merge(&mut self, other: Self) {
        self.sum = self.sum.saturating_add(other.sum);
        self.weight = self.weight.saturating_add(other.weight);
    }

    /// 0 without values.
    pub(crate) fn get(self) -> u64 {
        self.sum.checked_div(self.weight).unwrap_or_default()
    }
}

impl Rate {
    fn merge(&mut self, other: Self, is_first: bool) {
        self.sum = self.sum.saturating_add(other.sum);
        self.least = if is_first { other.least } else { self.least.min(other.least) };
        self.most = self.most.max(other.most);
    }

    /// Ends a point of `seconds`, of which `known` have data.
    const fn finish(&mut self, seconds: u64, known: u64) {
        self.mean = self.sum / seconds;
        if known < seconds {
            self.least = 0;
        }
    }
}

impl Latency {
    fn merge(&mut self, other: Self) {
        self.median.merge(other.median);
        self.p99 = self.p99.max(other.p99);
        self.max = self.max.max(other.max);
        self.pause_ms = self.pause_ms.max(other.pause_ms);
    }
}

impl Point {
    fn merge(&mut self, other: Self) {
        if other.seconds == 0 {
            return;
        }
        let is_first = self.seconds == 0;
        self.acked.merge(other.acked, is_first);
        self.read.merge(other.read, is_first);
        self.writing.merge(other.writing);
        self.reading.merge(other.reading);
        self.seconds += other.seconds;
    }
}

/// Collects the points of a run.
#[derive(Debug, Clone)]
pub(crate) struct Series {
    /// Seconds in each point.
    width: u64,
    points: Vec<Point>,
    /// Seconds for which samples may still arrive.
    open: BTreeMap<u64, Point>,
    /// The first second that is not in a point.
    next: u64,
}

impl Default for Series {
    fn default() -> Self {
        Self { width: 1, points: Vec::new(), open: BTreeMap::new(), next: 0 }
    }
}

impl Series {
    /// Adds a sample of a workload. It covers the time from `before` to `to`, in milliseconds of
    /// the run.
    pub(crate) fn add(&mut self, side: Side, sample: &Sample, before: Option<u64>, to: u64) {
        let to = to.max(1);
        let from = before
            .filter(|before| *before < to && to - before <= GAP_MS)
            .unwrap_or_else(|| to.saturating_sub(1_000));
        let last = (to - 1) / 1_000;
        let mut acked = 0;
        let mut read = 0;
        for second in from / 1_000..=last {
            let until = to.min((second + 1).saturating_mul(1_000)) - from;
            let share = |count: u64| {
                let share = u128::from(count) * u128::from(until) / u128::from(to - from);
                u64::try_from(share).unwrap_or(count)
            };
            let point = self.open.entry(second.max(self.next)).or_default();
            point.acked.sum = point.acked.sum.saturating_add(share(sample.acked) - acked);
            point.read.sum = point.read.sum.saturating_add(share(sample.read) - read);
            acked = share(sample.acked);
            read = share(sample.read);
            if second == last {
                let (latency, records) = match side {
                    Side::Writing => (&mut point.writing, sample.acked),
                    Side::Reading => (&mut point.reading, sample.read),
                };
                let mut median = Mean::default();
                median.add(sample.p50_us, records);
                let p99 = sample.p99_us;
                let max = sample.max_us;
                let pause_ms = sample.pause_ms;
                latency.merge(Latency { median, p99, max, pause_ms });
            }
        }
        self.close(last.saturating_sub(LATE));
    }

    /// Moves the seconds before `end` into points.
    fn close(&mut self, end: u64) {
        while let Some(entry) = self.open.first_entry().filter(|entry| *entry.key() < end) {
            let (second, mut point) = entry.remove_entry();
            point.seconds = 1;
            for rate in [&mut point.acked, &mut point.read] {
                rate.least = rate.sum;
                rate.most = rate.sum;
            }
            let at = loop {
                match usize::try_from(second / self.width) {
                    Ok(at) if at < MOST => break at,
                    _ => self.halve(),
                }
            };
            if self.points.len() <= at {
                self.points.resize(at + 1, Point::default());
            }
            self.points[at].merge(point);
            self.next = second + 1;
        }
    }

    /// Merges each pair of points into one.
    fn halve(&mut self) {
        self.width = self.width.saturating_mul(2);
        self.points = pairs(&self.points);
    }

    pub(crate) fn finish(mut self) -> Points {
        self.close(u64::MAX);
        Points { width: self.width, seconds: self.next, points: self.points }
    }
}

fn pairs(points: &[Point]) -> Vec<Point> {
    let pair = |pair: &[Point]| {
        let mut sum = pair[0];
        if let Some(second) = pair.get(1) {
            sum.merge(*second);
        }
        sum
    };
    points.chunks(2).map(pair).collect()
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Points {
    /// Seconds in each point.
    width: u64,
    seconds: u64,
    points: Vec<Point>,
}

impl Points {
    /// Milliseconds of each point.
    pub(crate) const fn width_ms(&self) -> u64 {
        self.width.saturating_mul(1_000)
    }

    /// At most `most` points, each with the time of its middle in milliseconds.
    pub(crate) fn at_most(&self, most: usize) -> Vec<(u64, Point)> {
        let mut width = self.width;
        let mut points = self.points.clone();
        while points.len() > most.max(1) {
            width *= 2;
            points = pairs(&points);
        }
        let mut begin = 0;
        let mut placed = Vec::with_capacity(points.len());
        for mut point in points {
            let seconds = width.min(self.seconds.saturating_sub(begin)).max(1);
            point.acked.finish(seconds, point.seconds);
            point.read.finish(seconds, point.seconds);
            placed.push(((begin * 2 + seconds).saturating_mul(500), point));
            begin += width;
        }
        placed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn series(seconds: u64, acked: impl Fn(u64) -> u64) -> Points {
        let mut series = Series::default();
        for second in 0..seconds {
            let sample = Sample { acked: acked(second), p99_us: second, ..Sample::default() };
            let before = second.checked_sub(1).map(|before| before * 1_000 + 1_000);
            series.add(Side::Writing, &sample, before, second * 1_000 + 1_000);
        }
        series.finish()
    }

    #[test]
    fn eight_hours_fit_and_one_second_without_a_record_still_shows() {
        let points = series(28_800, |second| if second == 20_001 { 0 } else { 100 });
        assert!(points.points.len() <= MOST, "{}", points.points.len());
        for most in [MOST, 400, 1] {
            let placed = points.at_most(most);
            assert!(placed.len() <= most);
            let low = placed.iter().filter(|(_, point)| point.acked.least == 0).count();
            assert_eq!(low, 1);
            assert!(placed.iter().all(|(_, point)| point.acked.most == 100));
            assert_eq!(placed.iter().map(|(_, point)| point.acked.sum).sum::<u64>(), 2_879_900);
            assert_eq!(placed.iter().map(|(_, point)| point.writing.p99).max(), Some(28_799));
        }
    }

    #[test]
    fn samples_that_are_not_made_on_the_second_show_a_steady_rate() {
        let mut series = Series::default();
        let mut before = None;
        for second in 1..100 {
            // A little later each time, and every twentieth one much too late.
            let t = second * 1_003 + if second % 20 == 0 { 900 } else { 0 };
            let passed = t - before.unwrap_or(t - 1_000);
            let sample = Sample { acked: passed, ..Sample::default() };
            series.add(Side::Writing, &sample, before, t);
            before = Some(t);
        }
        let points = series.finish().at_most(MOST);
        let steady = points[1..points.len() - 1].iter().map(|(_, point)| point.acked.mean);
        assert!(steady.clone().all(|rate| (999..=1_001).contains(&rate)), "{:?}", steady.max());
    }

    #[test]
    fn times_that_cannot_be_true_take_no_memory() {
        let mut series = Series::default();
        let sample = Sample { acked: u64::MAX, p50_us: u64::MAX, ..Sample::default() };
        for (before, t) in [(None, 0), (Some(7), 5), (None, u64::MAX), (Some(u64::MAX), 3)] {
            series.add(Side::Reading, &sample, before, t);
        }
        assert!(series.finish().at_most(MOST).len() <= MOST);
    }
}
