//! Plots over the time of a run, as SVG. Fonts and colours come from the page.

use plotters::prelude::{
    ChartBuilder, Color as _, DrawingAreaErrorKind, IntoDrawingArea as _, IntoFont as _,
    PathElement, Polygon, RGBColor, Rectangle, SVGBackend, ShapeStyle, TRANSPARENT,
};

use crate::axis::{Axis, Scale};

/// Plots are drawn at twice their size, because plotters rounds to whole pixels.
const SCALE: u32 = 2;

/// The size of a plot.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Size {
    /// `wide` or `narrow`: the screens that show it.
    pub class: &'static str,
    pub width: u32,
    pub height: u32,
    /// Space for the labels on the left.
    pub margin: u32,
    /// Time labels at most.
    pub times: u64,
    /// Points of a line at most.
    pub points: usize,
}

/// Space on the right for half of the last label.
pub(crate) const RIGHT: u32 = 24;

/// One for screens, one for phones.
pub(crate) const SIZES: [Size; 2] = [
    Size { class: "wide", width: 960, height: 190, margin: 64, times: 9, points: 1_000 },
    Size { class: "narrow", width: 360, height: 170, margin: 52, times: 4, points: 300 },
];

/// The colour of a line or an area. The page defines it by this name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ink {
    Acked = 1,
    Read,
    Median,
    P99,
    Longest,
    Budget,
    Fault,
    Grid,
    Label,
}

impl Ink {
    const ALL: [(Self, &str); 9] = [
        (Self::Acked, "acked"),
        (Self::Read, "read"),
        (Self::Median, "median"),
        (Self::P99, "p99"),
        (Self::Longest, "longest"),
        (Self::Budget, "budget"),
        (Self::Fault, "fault"),
        (Self::Grid, "grid"),
        (Self::Label, "label"),
    ];

    /// A placeholder for the colour while the plot is drawn.
    const fn mark(self) -> RGBColor {
        RGBColor(0, 0, self as u8)
    }

    fn line(self) -> ShapeStyle {
        self.mark().stroke_width(if self == Self::Grid { SCALE / 2 } else { SCALE * 3 / 2 })
    }
}

/// A line, or the area below one. Points are times in milliseconds, and values.
#[derive(Debug, Clone)]
pub(crate) enum Mark {
    Line(Ink, Vec<(u64, u64)>),
    Area(Ink, Vec<(u64, u64)>),
}

#[derive(Debug, Clone)]
pub(crate) struct Plot<'a> {
    pub scale: Scale,
    /// Duration of the run in milliseconds.
    pub end: u64,
    pub marks: Vec<Mark>,
    /// The limit from the playbook.
    pub budget: Option<u64>,
    /// Beginning and end of each fault, recovery included.
    pub bands: &'a [(u64, u64)],
}

impl Plot<'_> {
    /// The elements of the SVG, whose view box is `SCALE` times its size.
    pub(crate) fn draw(&self, size: Size) -> String {
        let mut svg = String::new();
        if self.try_draw(&mut svg, size).is_err() {
            return String::new();
        }
        for (ink, name) in Ink::ALL {
            svg =
                svg.replace(&format!("\"#0000{:02X}\"", ink as u8), &format!("\"var(--{name})\""));
        }
        // The page adds the `<svg>` element with a description.
        let inside =
            svg.split_once('>').and_then(|(_, rest)| rest.trim_end().strip_suffix("</svg>"));
        inside.unwrap_or_default().to_owned()
    }

    fn try_draw(
        &self,
        svg: &mut String,
        size: Size,
    ) -> Result<(), DrawingAreaErrorKind<std::io::Error>> {
        let times = Axis::of_time(self.end, size.times);
        let values = self.values();
        let end = times.to;
        let bottom = values.from;
        let top = values.to;
        let labels = (times.len(), values.len());
        let root = SVGBackend::with_string(svg, (size.width * SCALE, size.height * SCALE))
            .into_drawing_area();
        let mut chart = ChartBuilder::on(&root)
            .margin_top(8 * SCALE)
            .margin_right(RIGHT * SCALE)
            .x_label_area_size(22 * SCALE)
            .y_label_area_size(size.margin * SCALE)
            .build_cartesian_2d(times, values)?;
        let pixel = self.end / u64::from(size.width - size.margin - RIGHT);
        chart.draw_series(apart(self.bands, pixel).into_iter().map(|(from, to)| {
            let to = to.max(from.saturating_add(pixel)).min(self.end);
            let corners = [(from as f64, bottom), (to as f64, top)];
            Rectangle::new(corners, Ink::Fault.mark().mix(0.16).filled())
        }))?;
        chart
            .configure_mesh()
            .disable_x_mesh()
            .bold_line_style(Ink::Grid.line())
            .light_line_style(TRANSPARENT)
            .axis_style(Ink::Grid.line())
            .label_style(("sans-serif", 15 * SCALE).into_font().color(&Ink::Label.mark()))
            .x_labels(labels.0)
            .y_labels(labels.1)
            .draw()?;
        for mark in &self.marks {
            match mark {
                Mark::Area(ink, points) => chart.draw_series([self.area(*ink, points, bottom)])?,
                Mark::Line(ink, points) => chart.draw_series(self.line(*ink, points))?,
            };
        }
        if let Some(budget) = self.budget {
            let at = self.scale.place(budget);
            chart.draw_series([PathElement::new([(0.0, at), (end, at)], Ink::Budget.line())])?;
        }
        root.present()
    }

    fn place(&self, (t, value): &(u64, u64)) -> (f64, f64) {
        (*t as f64, self.scale.place(*value))
    }

    fn area(&self, ink: Ink, points: &[(u64, u64)], bottom: f64) -> Polygon<(f64, f64)> {
        let [first, last] =
            [points.first(), points.last()].map(|end| end.map(|(t, _)| (*t as f64, bottom)));
        let line = points.iter().map(|point| self.place(point));
        let outline: Vec<_> = first.into_iter().chain(line).chain(last).collect();
        Polygon::new(outline, ink.mark().mix(0.25).filled())
    }

    /// Split into parts where no latency is known.
    fn line(&self, ink: Ink, points: &[(u64, u64)]) -> Vec<PathElement<(f64, f64)>> {
        let parts = points.split(|(_, value)| self.scale == Scale::Latency && *value == 0);
        let path = |part: &[(u64, u64)]| {
            let points: Vec<_> = part.iter().map(|point| self.place(point)).collect();
            PathElement::new(points, ink.line())
        };
        parts.filter(|part| !part.is_empty()).map(path).collect()
    }

    /// The vertical axis, for all values except 0.
    fn values(&self) -> Axis {
        let all = self.marks.iter().flat_map(|mark| match mark {
            Mark::Line(_, points) | Mark::Area(_, points) => points.iter().map(|(_, value)| *value),
        });
        let all = all.chain(self.budget).filter(|value| *value > 0);
        let (least, most) =
            all.fold((u64::MAX, 1), |(least, most), value| (least.min(value), most.max(value)));
        Axis::of_values(self.scale, least.min(most), most)
    }
}

/// Merges bands that overlap or are at most `gap` apart.
fn apart(bands: &[(u64, u64)], gap: u64) -> Vec<(u64, u64)> {
    let mut bands = bands.to_vec();
    bands.sort_unstable();
    let mut apart: Vec<(u64, u64)> = Vec::new();
    for (from, to) in bands {
        match apart.last_mut() {
            Some((_, end)) if from <= end.saturating_add(gap) => *end = to.max(*end),
            _ => apart.push((from, to)),
        }
    }
    apart
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bands_never_lie_upon_each_other() {
        let bands = [(50, 60), (0, 10), (5, 8), (12, 20), (60, 61)];
        assert_eq!(apart(&bands, 2), [(0, 20), (50, 61)]);
        assert_eq!(apart(&bands, 0), [(0, 10), (12, 20), (50, 61)]);
    }

    #[test]
    fn any_values_give_a_plot() {
        for value in [0, 1, u64::MAX] {
            for scale in [Scale::Rate, Scale::Pause, Scale::Latency] {
                for end in [0, 1, u64::MAX] {
                    let marks = vec![
                        Mark::Area(Ink::Acked, vec![(0, 0), (end, value)]),
                        Mark::Line(Ink::Acked, vec![(0, value), (end, value)]),
                    ];
                    let plot = Plot { scale, end, marks, budget: Some(value), bands: &[(0, end)] };
                    assert!(plot.draw(SIZES[0]).contains("var(--acked)"), "{value} {end}");
                }
            }
        }
    }
}
