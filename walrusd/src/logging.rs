//! Log output: text or JSON, to standard error or a file, filtered like `RUST_LOG`.
//!
//! Data of clients is never logged: no record, no key, no frame. The log file is opened for append,
//! and reopened at SIGHUP, so log rotation works by copying or by renaming.

#![expect(clippy::disallowed_types, reason = "the log file belongs to the real process")]

use std::{
    fmt,
    fs::{File, OpenOptions},
    io::{self, IsTerminal as _},
    path::{Path, PathBuf},
    sync::{Arc, Mutex, OnceLock, PoisonError},
};

use tokio::sync::watch;
use tracing::field::Field;
use tracing_subscriber::{
    field::MakeExt as _,
    filter::{LevelFilter, ParseError, Targets},
    fmt::{
        MakeWriter,
        format::{Writer, debug_fn},
        writer::{MakeWriterExt as _, MutexGuardWriter},
    },
    layer::SubscriberExt as _,
    reload,
    util::SubscriberInitExt as _,
};
use walrus_admin_api::printable;
use walrus_config::{LogConfig, LogFilter, LogFormat};
use walrus_host::PerProcess;
use walrus_metadata::Metadata;
use walrus_types::{ClusterId, TopicId};

/// Why logging cannot start.
#[derive(Debug, thiserror::Error)]
pub enum LoggingError {
    #[error(
        "cannot open the log file {path:?}: {error}\n  \
         next: set --log-file to a path in an existing, writable directory, or omit it"
    )]
    File { path: PathBuf, error: io::Error },
    /// `Config::load` checks the filter before.
    #[error("invalid log filter: {0}")]
    Filter(#[from] ParseError),
    /// Logging has stopped.
    #[error("cannot change the log filter: {0}")]
    Reload(#[from] reload::Error),
    /// The process has another logger.
    #[error("logging was already started: {0}")]
    Twice(#[from] tracing_subscriber::util::TryInitError),
}

/// What can change while the process runs.
struct Logging {
    set_filter: SetFilter,
    file: Option<(PathBuf, LogFile)>,
}

static LOGGING: OnceLock<Logging> = OnceLock::new();

/// The log file, which can be replaced by another one.
#[derive(Clone)]
struct LogFile(Arc<Mutex<File>>);

impl<'w> MakeWriter<'w> for LogFile {
    type Writer = MutexGuardWriter<'w, File>;

    fn make_writer(&'w self) -> Self::Writer {
        MakeWriter::make_writer(&*self.0)
    }
}

/// Starts logging for the whole process, including panics.
///
/// # Errors
/// The file cannot be opened, or logging was already started.
pub fn start(config: &LogConfig) -> Result<(), LoggingError> {
    let LogConfig { file, format, filter } = config;
    let filter = filter.targets()?;
    let (set_filter, file) = match file {
        Some(path) => {
            let file = LogFile(Arc::new(Mutex::new(open(path)?)));
            (write_to(file.clone(), false, *format, filter)?, Some((path.clone(), file)))
        }
        None => {
            let colour =
                io::stderr().is_terminal() && walrus_host::process::var_os("NO_COLOR").is_none();
            (write_to(io::stderr, colour, *format, filter)?, None)
        }
    };
    // A second start failed above.
    drop(LOGGING.set(Logging { set_filter, file }));
    log_panics();
    Ok(())
}

/// Opens the log file again, because log rotation may have renamed the old one.
///
/// # Errors
/// The file cannot be opened. The log continues in the old one.
pub fn reopen() -> Result<(), LoggingError> {
    let Some((path, file)) = LOGGING.get().and_then(|logging| logging.file.as_ref()) else {
        return Ok(());
    };
    let new = open(path)?;
    *file.0.lock().unwrap_or_else(PoisonError::into_inner) = new;
    Ok(())
}

/// Changes the log filter.
///
/// # Errors
/// The filter is invalid, or logging was not started.
pub fn set_filter(filter: &LogFilter) -> Result<(), LoggingError> {
    let filter = filter.targets()?;
    LOGGING.get().map_or(Ok(()), |logging| Ok((logging.set_filter)(filter)?))
}

fn open(path: &Path) -> Result<File, LoggingError> {
    let opened = OpenOptions::new().create(true).append(true).open(path);
    opened.map_err(|error| LoggingError::File { path: path.into(), error })
}

type SetFilter = Box<dyn Fn(Targets) -> Result<(), reload::Error> + Send + Sync>;

fn write_to<W>(
    writer: W,
    colour: bool,
    format: LogFormat,
    filter: Targets,
) -> Result<SetFilter, LoggingError>
where
    W: for<'w> MakeWriter<'w> + Send + Sync + 'static,
{
    let builder = tracing_subscriber::fmt()
        .with_max_level(LevelFilter::TRACE)
        // They would go to standard error, and writing to a closed terminal would end the process.
        .log_internal_errors(false)
        .with_writer(writer.and(|| crate::log_tail::Writer));
    Ok(match format {
        LogFormat::Text => {
            let (filter, handle) = reload::Layer::new(filter);
            let builder = builder.fmt_fields(debug_fn(write_field).delimited(" "));
            builder.with_ansi(colour).finish().with(filter).try_init()?;
            Box::new(move |filter| handle.reload(filter))
        }
        LogFormat::Json => {
            let (filter, handle) = reload::Layer::new(filter);
            builder.json().flatten_event(true).finish().with(filter).try_init()?;
            Box::new(move |filter| handle.reload(filter))
        }
    })
}

/// Writes a field of a text line. Any field may contain names that clients chose, so control
/// characters are escaped and a line stays one line.
///
/// # Errors
/// The writer has failed.
pub fn write_field(writer: &mut Writer<'_>, field: &Field, value: &dyn fmt::Debug) -> fmt::Result {
    let value = format!("{value:?}");
    let is_id = matches!(field.name(), "topic" | "partition" | "segment");
    let value = is_id.then(|| with_topic_name(&value)).flatten().unwrap_or(value);
    let value = printable(&value);
    match (field.name(), writer.has_ansi_escapes()) {
        ("message", _) => writer.write_str(&value),
        (name, false) => write!(writer, "{name}={value}"),
        // The name in italics, the equals sign dimmed.
        (name, true) => write!(writer, "\x1b[3m{name}\x1b[0m\x1b[2m=\x1b[0m{value}"),
    }
}

/// Logs panics, then calls the previous panic hook.
fn log_panics() {
    let earlier = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        let place = panic.location().map(ToString::to_string).unwrap_or_default();
        let thread = std::thread::current().name().unwrap_or("unnamed").to_owned();
        let why = panic.payload_as_str().unwrap_or("no message");
        tracing::error!(place, thread, why, "a thread or task panicked");
        earlier(panic);
    }));
}

/// Where the names of topics come from.
static METADATA: PerProcess<Mutex<Option<watch::Receiver<Arc<Metadata>>>>> =
    PerProcess::new(Mutex::default);

/// From now on text logs have names in place of the ids of topics, which is all that storage and
/// replication know.
pub fn name_topics(metadata: watch::Receiver<Arc<Metadata>>) {
    *METADATA.lock().unwrap_or_else(PoisonError::into_inner) = Some(metadata);
}

fn with_topic_name(value: &str) -> Option<String> {
    let (id, rest) = value.split_at(value.find('/').unwrap_or(value.len()));
    // Both kinds of id are printed alike.
    let id = TopicId(ClusterId::parse(id)?.0);
    let metadata = Arc::clone(&METADATA.lock().ok()?.as_ref()?.borrow());
    Some(format!("{}{rest}", metadata.topic(id)?.name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_of_text_is_one_line_whatever_clients_are_called() {
        #[derive(Clone, Default)]
        struct CapturedOutput(Arc<Mutex<Vec<u8>>>);
        impl io::Write for CapturedOutput {
            fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
                self.0.lock().unwrap().extend_from_slice(bytes);
                Ok(bytes.len())
            }
            fn flush(&mut self) -> io::Result<()> {
                Ok(())
            }
        }
        let kept = CapturedOutput::default();
        let name = "a\nb\x1b[2J\u{202e}";
        let writer = kept.clone();
        let log = tracing_subscriber::fmt()
            .without_time()
            .with_ansi(false)
            .with_writer(move || writer.clone())
            .fmt_fields(debug_fn(write_field).delimited(" "))
            .finish();
        tracing::subscriber::with_default(log, || {
            tracing::info!(group = %name, client = name, members = 2, "{name} is gone");
        });
        let text = String::from_utf8(kept.0.lock().unwrap().clone()).unwrap();
        let name = r"a\nb\u{1b}[2J\u{202e}";
        let expected = format!("{name} is gone group={name} client=\"{name}\" members=2\n");
        assert!(text.ends_with(&expected), "{text}");
    }
}
