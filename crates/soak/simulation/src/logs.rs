//! The logs of all machines in one stream, on the simulated clock.

use std::{fmt, io};

use tracing::{Event, Subscriber};
use tracing_subscriber::{
    field::MakeExt as _,
    filter::{LevelFilter, Targets},
    fmt::{
        FmtContext, FormatEvent, FormatFields,
        format::{Writer, debug_fn},
    },
    layer::SubscriberExt as _,
    registry::LookupSpan,
    util::SubscriberInitExt as _,
};
use walrus_machines::{Process, World};

/// Parses the value of `--logs`. Any word is a valid target, so a misspelt level would hide all lines.
pub(crate) fn filter(given: &str) -> Result<Targets, String> {
    for directive in given.split(',') {
        if !directive.contains('=') && directive.parse::<LevelFilter>().is_err() {
            return Err("give a level or TARGET=LEVEL, such as info,walrus_broker=debug".to_owned());
        }
    }
    given.parse::<Targets>().map_err(|why| why.to_string())
}

/// Writes the lines that pass `filter` to standard output.
pub(crate) fn print(filter: Targets) {
    let lines = tracing_subscriber::fmt::layer()
        .fmt_fields(debug_fn(walrusd::logging::write_field).delimited(" "))
        .event_format(Line)
        .with_ansi(false)
        .log_internal_errors(false)
        .with_writer(io::stdout);
    tracing_subscriber::registry().with(lines).with(filter).init();
}

/// Seconds, machine, level, and the message with its fields.
struct Line;

impl<S, Fields> FormatEvent<S, Fields> for Line
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    Fields: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(
        &self,
        context: &FmtContext<'_, S, Fields>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let seconds = World::current().map_or(0.0, |world| world.now().as_secs_f64());
        let machine = Process::current().map_or("", |process| process.machine().name());
        write!(writer, "{seconds:11.6} {machine:<8} {:>5} ", event.metadata().level())?;
        context.format_fields(writer.by_ref(), event)?;
        writeln!(writer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_misspelt_level_is_rejected() {
        filter("info,openraft=error").unwrap();
        for wrong in ["degub", "openraft=degub", "seven.yaml"] {
            assert!(filter(wrong).is_err(), "{wrong}");
        }
    }
}
