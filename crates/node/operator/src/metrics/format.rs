//! Prometheus' two text formats.

use std::fmt::{Display, Write as _};

use walrus_admin_api::printable;
use walrus_storage::wal::Latency;

use super::family::{Family, Kind};

/// Histograms have buckets from 16 µs (2^4) to 16 s (2^24). The first and the last one include
/// shorter and longer times.
const FIRST_BUCKET: usize = 4;
const LAST_BUCKET: usize = 24;

/// A text format.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// Prometheus' text format 0.0.4, which all tools read.
    Text,
    /// OpenMetrics 1.0.
    OpenMetrics,
}

impl Format {
    /// The format that an `Accept` header prefers, by default the text format. Media types without
    /// a version mean the current version.
    pub fn accepted(accept: &str) -> Self {
        let mut best = (0.0, Self::Text);
        for range in accept.to_ascii_lowercase().split(',') {
            let mut parts = range.split(';').map(str::trim);
            let media = parts.next().unwrap_or_default();
            let parameter = |name: &str| {
                let mut named = parts.clone().filter_map(|part| part.split_once('='));
                let (_, value) = named.find(|(key, _)| key.trim_end() == name)?;
                Some(value.trim().trim_matches('"'))
            };
            let format = match (media, parameter("version")) {
                ("application/openmetrics-text", None | Some("1.0.0")) => Self::OpenMetrics,
                ("text/plain", None | Some("0.0.4")) | ("text/*" | "*/*", _) => Self::Text,
                _ => continue,
            };
            // The first one wins among equal weights.
            let weight: f32 = parameter("q").map_or(Ok(1.0), str::parse).unwrap_or(0.0);
            if weight > best.0 {
                best = (weight, format);
            }
        }
        best.1
    }

    /// The value of `Content-Type`.
    pub const fn content_type(self) -> &'static str {
        match self {
            Self::Text => "text/plain; version=0.0.4; charset=utf-8",
            Self::OpenMetrics => "application/openmetrics-text; version=1.0.0; charset=utf-8",
        }
    }

    /// Writes a page with all metrics that have a value.
    pub(super) fn page<'f>(
        self,
        families: impl Iterator<Item = &'f Family>,
        read: impl Fn(&Family, &mut Samples<'_>),
    ) -> String {
        let mut page = String::with_capacity(16 << 10);
        for family in families {
            read(family, &mut Samples { page: &mut page, format: self, family, has_head: false });
        }
        if self == Self::OpenMetrics {
            page.push_str("# EOF\n");
        }
        page
    }
}

/// Writes the samples of one metric.
pub(super) struct Samples<'p> {
    page: &'p mut String,
    format: Format,
    family: &'p Family,
    has_head: bool,
}

impl Samples<'_> {
    /// Writes the value of a metric without labels.
    pub(super) fn one(&mut self, value: impl Display) {
        self.of(&[], value);
    }

    /// Writes the value if it is known.
    pub(super) fn known(&mut self, value: Option<impl Display>) {
        if let Some(value) = value {
            self.one(value);
        }
    }

    /// Writes a value for a set of label values.
    pub(super) fn of(&mut self, labels: &[&str], value: impl Display) {
        self.head();
        self.line("", None, labels, value);
    }

    /// Writes a histogram, unless it is empty.
    #[expect(clippy::cast_precision_loss, reason = "a sum of 2^53 us is 285 years")]
    pub(super) fn latency(&mut self, labels: &[&str], latency: &Latency) {
        let count: u64 = latency.buckets.iter().sum();
        if count == 0 {
            return;
        }
        self.head();
        let mut below = 0;
        for (place, counted) in latency.buckets.iter().enumerate().take(LAST_BUCKET + 1) {
            below += counted;
            if place >= FIRST_BUCKET {
                let bound = (1_u64 << place) as f64 / 1e6;
                self.line("_bucket", Some(&bound.to_string()), labels, below);
            }
        }
        self.line("_bucket", Some("+Inf"), labels, count);
        self.line("_sum", None, labels, latency.sum_us as f64 / 1e6);
        self.line("_count", None, labels, count);
    }

    /// Writes the lines before the first sample. OpenMetrics names a counter without `_total` here.
    fn head(&mut self) {
        if std::mem::replace(&mut self.has_head, true) {
            return;
        }
        let Family { name, kind, .. } = self.family;
        let (name, unit) = match self.format {
            Format::Text => (*name, None),
            Format::OpenMetrics => (self.family.base_name(), self.family.unit()),
        };
        let kind = match kind {
            Kind::Counter => "counter",
            Kind::Gauge => "gauge",
            Kind::Histogram => "histogram",
        };
        let help = self.family.help();
        let unit = unit.map_or_else(String::new, |unit| format!("# UNIT {name} {unit}\n"));
        self.write(format_args!("# HELP {name} {help}\n# TYPE {name} {kind}\n{unit}"));
    }

    fn line(&mut self, suffix: &str, bound: Option<&str>, labels: &[&str], value: impl Display) {
        let Family { name, labels: names, .. } = self.family;
        debug_assert_eq!(names.len(), labels.len(), "each label of {name} has a value");
        let named = names.iter().copied().zip(labels.iter().copied());
        let mut mark = '{';
        self.write(format_args!("{name}{suffix}"));
        for (label, text) in bound.map(|bound| ("le", bound)).into_iter().chain(named) {
            // Control characters are escaped first, because neither the format nor a terminal takes
            // them.
            let text = printable(text).replace('\\', "\\\\").replace('"', "\\\"");
            self.write(format_args!("{mark}{label}=\"{text}\""));
            mark = ',';
        }
        self.write(format_args!("{} {value}\n", if mark == ',' { "}" } else { "" }));
    }

    fn write(&mut self, text: std::fmt::Arguments<'_>) {
        self.page.write_fmt(text).expect("writing to a String cannot fail");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scrape_gets_the_format_that_it_prefers() {
        use Format::{OpenMetrics, Text};
        for (accept, expected) in [
            ("", Text),
            ("*/*", Text),
            ("text/html,application/xhtml+xml,*/*;q=0.8", Text),
            ("application/openmetrics-text", OpenMetrics),
            ("Application/OpenMetrics-Text; Version=\"1.0.0\"; charset=utf-8", OpenMetrics),
            ("application/openmetrics-text;version=2.0.0", Text),
            ("application/openmetrics-text;q=0", Text),
            ("text/plain;version=0.0.4;q=0.9,application/openmetrics-text;q=0.5", Text),
            ("text/plain;q=0.3,application/openmetrics-text;q=0.301", OpenMetrics),
            ("application/json", Text),
            // Prometheus 2 and 3.
            (
                "application/openmetrics-text;version=1.0.0,application/openmetrics-text;\
                 version=0.0.1;q=0.75,text/plain;version=0.0.4;q=0.5,*/*;q=0.1",
                OpenMetrics,
            ),
            (
                "application/openmetrics-text;version=1.0.0;escaping=allow-utf-8;q=0.6,\
                 application/openmetrics-text;version=0.0.1;q=0.5,text/plain;version=1.0.0;\
                 escaping=allow-utf-8;q=0.4,text/plain;version=0.0.4;q=0.3,*/*;q=0.2",
                OpenMetrics,
            ),
            // The same with PrometheusText0.0.4 as the first of scrape_protocols.
            (
                "text/plain;version=0.0.4;q=0.6,application/openmetrics-text;version=1.0.0;\
                 escaping=allow-utf-8;q=0.5,*/*;q=0.2",
                Text,
            ),
        ] {
            assert_eq!(Format::accepted(accept), expected, "{accept}");
        }
    }
}
