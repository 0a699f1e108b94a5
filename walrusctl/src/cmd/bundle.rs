//! `walrusctl bundle`: packs what is needed to diagnose a cluster into one archive.

use std::{io, path::Path};

use serde::Serialize;
use tempfile::NamedTempFile;
use walrus_admin_api::Kind;
use walrus_admin_client::{
    Client,
    bundle::{self, Contents},
};
use walrus_types::{NodeId, TimestampMs};

use crate::{
    failure::{Exit, Failure},
    out::{self, Console},
    progress::Progress,
};

/// The result of `bundle`.
#[derive(Debug, Serialize)]
struct Bundle {
    file: String,
    #[serde(flatten)]
    contents: Contents,
}

impl Kind for Bundle {
    const KIND: &'static str = "Bundle";
}

/// Writes a new archive at `path`, with the history of each node from `since` on.
pub(super) async fn run(
    path: &Path,
    since: TimestampMs,
    client: &Client,
    console: &Console,
) -> Result<(), Failure> {
    let unwritten = |why: io::Error| {
        Failure::new(Exit::Usage, format_args!("cannot write {}", path.display()), why)
            .next("give the name of a new file in a directory with free space")
    };
    if path.try_exists().map_err(unwritten)? {
        return Err(unwritten(io::Error::other("the file exists")));
    }
    // The archive gets its name only when it is complete.
    let file = NamedTempFile::new_in(path.parent().unwrap_or(path)).map_err(unwritten)?;

    let health = client.health().await?;
    let mut progress = Progress::new(console, "nodes", health.checks.len() as u64);
    let begins = |done, node: NodeId| progress.at(done, &node.to_string());
    let contents = bundle::write(file.as_file(), client, &health, since, begins).await;
    drop(progress);

    let bundle =
        Bundle { file: path.display().to_string(), contents: contents.map_err(unwritten)? };
    file.persist_noclobber(path).map_err(|why| unwritten(why.error))?;
    for what in &bundle.contents.missing {
        console.note(format_args!("missing: {what}"));
    }
    console.show(&bundle, text)
}

fn text(bundle: &Bundle) -> String {
    let Contents { bytes, nodes, .. } = &bundle.contents;
    format!("{}: {} from {}\n", bundle.file, out::bytes(*bytes), out::list(nodes))
}
