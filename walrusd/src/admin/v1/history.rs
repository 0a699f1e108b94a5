//! The samples, the settings and the log of this node.

use std::io;

use axum::{
    extract::{Path, rejection::PathRejection},
    http::Uri,
};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use walrus_admin_api::{
    ApiError, Code,
    history::{Diagnostics, History, HistoryPart},
};
use walrus_config::Output;
use walrus_host::{fs, spawn_blocking};
use walrus_operator::history;
use walrus_types::TimestampMs;

use super::answer::{Answer, Live, Reply, named, parameters};
use crate::log_tail;

pub(super) async fn list(Live(operator): Live, uri: Uri) -> Answer<History> {
    parameters(&uri, &[])?;
    history::catch_up(&operator).await;
    read(move || Ok(History { parts: operator.history.parts()? })).await
}

pub(super) async fn part(
    Live(operator): Live,
    part: Result<Path<i64>, PathRejection>,
    uri: Uri,
) -> Answer<HistoryPart> {
    parameters(&uri, &[])?;
    let path = operator.history.path(TimestampMs(named(part)?));
    read(move || Ok(HistoryPart { recording_base64: BASE64_STANDARD.encode(fs::read(path)?) }))
        .await
}

pub(super) async fn diagnostics(Live(operator): Live, uri: Uri) -> Answer<Diagnostics> {
    parameters(&uri, &[])?;
    read(move || {
        let mut settings = Vec::new();
        let config = operator.broker.settings.under(&operator.broker.metadata()).config;
        walrus_config::print(&config, Output::Table, &mut settings)?;
        Ok(Diagnostics {
            settings: String::from_utf8_lossy(&settings).into_owned(),
            log: log_tail::text(),
        })
    })
    .await
}

async fn read<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Answer<T> {
    let read = spawn_blocking(work).await.unwrap_or_else(|why| Err(why.into()));
    read.map(Reply).map_err(|why| {
        let code =
            if why.kind() == io::ErrorKind::NotFound { Code::NotFound } else { Code::Internal };
        ApiError::new(code, format!("cannot read the history: {why}")).into()
    })
}
