//! Kafka's broker loggers: another form of the setting `log.filter` of one node.

use tracing::level_filters::LevelFilter;
use walrus_config::{KafkaKind, LogFilter};
use walrus_wire::kafka_protocol::error::ResponseError;

use super::{
    change::Operation,
    show::{ConfigView, Source},
};
use crate::codes::Refusal;

const ROOT: &str = "root";
/// The loggers that are listed. Their modules, such as `walrus_broker::backup`, can be set too.
const LOGGERS: [&str; 9] = [
    "openraft",
    ROOT,
    "walrus_broker",
    "walrus_bucket",
    "walrus_frontend",
    "walrus_operator",
    "walrus_raft",
    "walrus_storage",
    "walrusd",
];

fn target(logger: &str) -> &str {
    if logger == ROOT { "" } else { logger }
}

pub(super) fn shown(filter: &LogFilter) -> Vec<ConfigView> {
    let view = |name| ConfigView {
        name,
        value: Some(filter.level_of(target(name)).to_owned()),
        read_only: false,
        source: Source::Logger,
        kind: KafkaKind::String.code(),
        doc: "A part of the setting log.filter",
        synonyms: Vec::new(),
    };
    LOGGERS.map(view).into()
}

/// The filter after one operation of IncrementalAlterConfigs.
pub(super) fn alter(
    filter: LogFilter,
    (logger, operation, level): (&str, Operation, Option<&str>),
) -> Result<LogFilter, Refusal> {
    let refuse = |why: String| Refusal::new(ResponseError::InvalidConfig, why);
    let is_path = logger.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_:".contains(&byte));
    if !is_path || !LOGGERS.contains(&logger.split("::").next().unwrap_or(logger)) {
        return Err(refuse(format!(
            "Logger {logger} does not exist: use one of {}",
            LOGGERS.join(", ")
        )));
    }
    let level = match (operation, level) {
        (Operation::Set, Some("FATAL")) => Some(LevelFilter::OFF),
        (Operation::Set, Some(level)) => Some(level.parse().map_err(|_unknown| {
            refuse(format!("{level} is not one of TRACE, DEBUG, INFO, WARN, ERROR and FATAL"))
        })?),
        (Operation::Delete, _) if logger != ROOT => None,
        _ => {
            return Err(Refusal::invalid(
                "a log level can be set, and removed unless it is that of root",
            ));
        }
    };
    let altered = filter.with(target(logger), level);
    if altered.to_string().len() > walrus_metadata::limits::CONFIG_VALUE_BYTES_MAX {
        return Err(refuse("too many loggers have a level of their own".into()));
    }
    Ok(altered)
}
