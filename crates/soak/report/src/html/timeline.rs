//! The timeline: phases, faults, and plots of rates, latencies and pauses.

use maud::{Html, html};

use crate::{
    axis::Scale,
    faults::Fault,
    plot::{Ink, Mark, Plot, SIZES},
    report::Report,
    series::{Latency, Point},
    words::{clock, micros, short, span},
};

pub(super) fn section(report: &Report) -> Html {
    let points = report.points.at_most(usize::MAX);
    let reads = points.iter().any(|(_, point)| point.reading.max > 0);
    let bands: Vec<(u64, u64)> = report.faults.iter().map(|fault| felt(report, fault)).collect();
    let plots = Plots { report, points: &points, bands: &bands };
    html! {
        section.timeline {
            h2 { "Timeline" }
            @if !bands.is_empty() {
                p.soft {
                    "Bands mark faults, from their beginning until the cluster was healthy again."
                }
            }
            (lanes(report))
            @if points.is_empty() {
                p { "The run log has no samples of any workload." }
            } @else {
                (plots.rate())
                (plots.latency("Time until a record is acknowledged", "p99", |point| point.writing))
                @if reads {
                    (plots.latency("Time until a record is read", "", |point| point.reading))
                }
                (plots.pause())
            }
        }
    }
}

/// Beginning and end of a fault, recovery included.
fn felt(report: &Report, fault: &Fault) -> (u64, u64) {
    let end = fault.recovered_ms.or(fault.ended_ms).unwrap_or(report.lasted_ms);
    (fault.began_ms, end.max(fault.began_ms))
}

/// The position on the timeline as CSS, in percent.
fn place(report: &Report, from: u64, to: u64) -> String {
    let part = |t: u64| t as f64 * 100.0 / report.lasted_ms.max(1) as f64;
    format!("left:{:.2}%;width:{:.2}%", part(from), part(to) - part(from))
}

/// Phases, and the faults of each kind. Hidden from screen readers, as the table of faults has the
/// same content.
fn lanes(report: &Report) -> Html {
    let ends = report.phases.iter().skip(1).map(|next| next.at_ms).chain([report.lasted_ms]);
    html! {
        div.lanes aria-hidden="true" {
            div.lane.phases {
                @for (phase, end) in report.phases.iter().zip(ends) {
                    span title=(phase.text) style=(place(report, phase.at_ms, end)) { (phase.text) }
                }
            }
            @for kind in &report.kinds {
                div.lane {
                    small { (kind.kind) }
                    @for fault in report.faults.iter().filter(|fault| fault.kind == kind.kind) {
                        @let (from, to) = felt(report, fault);
                        a href={ "#fault-" (fault.id) } tabindex="-1" style=(place(report, from, to))
                            title={ (clock(from)) " " (fault.what) ": " (fault.seen()) } {}
                    }
                }
            }
        }
    }
}

struct Plots<'a> {
    report: &'a Report,
    points: &'a [(u64, Point)],
    bands: &'a [(u64, u64)],
}

/// The caption of a plot.
struct Figure<'a> {
    title: &'a str,
    words: &'a str,
    /// Colour and name of each line.
    lines: &'a [(&'static str, &'static str)],
    scale: Scale,
    budget: Option<u64>,
}

impl Plots<'_> {
    fn rate(&self) -> Html {
        let slowest = self.points.iter().min_by_key(|(_, point)| point.acked.least);
        let fastest =
            self.points.iter().map(|(_, point)| point.acked.most).max().unwrap_or_default();
        let words = slowest.map_or_else(String::new, |(t, point)| {
            let least = short(point.acked.least);
            format!(
                "Acknowledged per second: {least} to {}, with the minimum {}.",
                short(fastest),
                self.near(*t)
            )
        });
        let figure = Figure {
            title: "Records per second",
            words: &words,
            lines: &[("acked", "acknowledged (filled: in the slowest second)"), ("read", "read")],
            scale: Scale::Rate,
            budget: None,
        };
        self.figure(&figure, |points| {
            let line = |rate: fn(&Point) -> u64| {
                points.iter().map(|(t, point)| (*t, rate(point))).collect()
            };
            vec![
                Mark::Area(Ink::Acked, line(|point| point.acked.least)),
                Mark::Line(Ink::Read, line(|point| point.read.mean)),
                Mark::Line(Ink::Acked, line(|point| point.acked.mean)),
            ]
        })
    }

    fn latency(&self, title: &str, budget: &str, side: fn(&Point) -> Latency) -> Html {
        let Some((t, worst)) = self.points.iter().max_by_key(|(_, point)| side(point).p99) else {
            return html! {};
        };
        let worst = micros(side(worst).p99);
        let words =
            format!("The worst second had a 99th percentile of {worst}, {}.", self.near(*t));
        let figure = Figure {
            title,
            words: &words,
            lines: &[("median", "median"), ("p99", "99th percentile"), ("longest", "longest")],
            scale: Scale::Latency,
            budget: self.budget(budget).map(|ms| ms.saturating_mul(1_000)),
        };
        self.figure(&figure, |points| {
            let line = |value: fn(Latency) -> u64| {
                points.iter().map(|(t, point)| (*t, value(side(point)))).collect()
            };
            vec![
                Mark::Line(Ink::Longest, line(|latency| latency.max)),
                Mark::Line(Ink::P99, line(|latency| latency.p99)),
                Mark::Line(Ink::Median, line(|latency| latency.median.get())),
            ]
        })
    }

    fn pause(&self) -> Html {
        let longest = self.report.totals.longest_pause;
        let when = self.when(longest.at_ms.saturating_sub(longest.ms), longest.at_ms);
        let words = match longest.ms {
            0 => "There was no pause.".to_owned(),
            ms => format!("The longest pause took {}, {when}.", span(ms)),
        };
        let figure = Figure {
            title: "Time without an acknowledgement in a partition",
            words: &words,
            lines: &[("acked", "longest of all partitions")],
            scale: Scale::Pause,
            budget: self.budget("longest-pause"),
        };
        self.figure(&figure, |points| {
            let pause = |(t, point): &(u64, Point)| (*t, point.writing.pause_ms);
            let pauses: Vec<_> = points.iter().map(pause).collect();
            vec![Mark::Area(Ink::Acked, pauses.clone()), Mark::Line(Ink::Acked, pauses)]
        })
    }

    fn budget(&self, name: &str) -> Option<u64> {
        let mut budgets = self.report.verdict.iter().flat_map(|verdict| &verdict.budgets);
        budgets.find(|budget| budget.name == name)?.allowed
    }

    /// A time, and the fault that was in progress: `at 0:01:12 (kill n2, the leader of orders/0)`.
    fn when(&self, from: u64, to: u64) -> String {
        let cause = self.report.cause(from, to).map(|fault| format!(" ({})", fault.what));
        format!("at {}{}", clock(to), cause.unwrap_or_default())
    }

    /// Like [`Self::when`], for the middle of a point.
    fn near(&self, t: u64) -> String {
        let half = self.report.points.width_ms() / 2;
        self.when(t.saturating_sub(half), t.saturating_add(half))
    }

    /// A plot for each screen size, of which CSS shows one.
    fn figure(&self, figure: &Figure<'_>, marks: impl Fn(&[(u64, Point)]) -> Vec<Mark>) -> Html {
        let scale = figure.scale;
        let budget = figure.budget;
        let end = self.report.lasted_ms;
        html! {
            figure {
                figcaption {
                    h3 { (figure.title) }
                    p { (figure.words) }
                    ul.legend {
                        @for (class, name) in figure.lines { li.(class) { (name) } }
                        @if budget.is_some() { li.budget { "budget" } }
                    }
                }
                @for size in SIZES {
                    @let marks = marks(&self.report.points.at_most(size.points));
                    @let plot = Plot { scale, end, marks, budget, bands: self.bands };
                    svg.plot.(size.class) xmlns="http://www.w3.org/2000/svg" viewBox={ "0 0 " (size.width * 2) " " (size.height * 2) }
                        role="img" aria-label={ (figure.title) ". " (figure.words) } {
                        (Html::from_already_escaped(plot.draw(size)))
                    }
                }
            }
        }
    }
}
