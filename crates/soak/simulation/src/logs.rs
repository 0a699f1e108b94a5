//! The logs of all machines in one stream, on the simulated clock.

use std::{fmt, io};

use tracing::{Event, Subscriber};
use tracing_subscriber::{
    field::MakeExt as _,
    filter::Targets,
    fmt::{
        FmtContext, FormatEvent, FormatFields,
        format::{Writer, debug_fn},
    },
    layer::SubscriberExt as _,
    registry::LookupSpan,
    util::SubscriberInitExt as _,
};
use walrus_machines::{Process, World};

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
