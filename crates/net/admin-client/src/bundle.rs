//! Packs what is needed to diagnose a cluster into one archive.
//!
//! A bundle is wanted most when nodes are down. So what a node does not deliver is only listed as
//! missing, and the methods of `Packer` fail only if the file cannot be written.

use std::{fs::File, io, path::Path, time::SystemTime};

use flate2::{Compression, write::GzEncoder};
use serde::Serialize;
use walrus_admin_api::{
    Document, Endpoint, Kind,
    event::EventList,
    health::{ClusterHealth, NodeCheck},
    history::Diagnostics,
};
use walrus_types::{NodeId, TimestampMs};

use crate::{Client, ClientError, Recording};

/// What an archive has.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Contents {
    pub bytes: u64,
    /// The nodes that have responded.
    pub nodes: Vec<NodeId>,
    /// A line for each thing that the archive lacks, with the reason.
    pub missing: Vec<String>,
}

/// Writes an archive of the nodes that `health` has checked, with their history from `since` on.
/// `begins` is called before each node, with the number of those that are done.
///
/// # Errors
/// The file cannot be written.
pub async fn write(
    file: &File,
    client: &Client,
    health: &ClusterHealth,
    since: TimestampMs,
    mut begins: impl FnMut(u64, NodeId),
) -> io::Result<Contents> {
    let mut packer = Packer::new(file);
    packer.add("health.json", &json(health))?;
    let journal = journal(client).await.map(|journal| json(&journal));
    packer.add_fetched("journal.json", journal)?;
    for (done, check) in (0..).zip(&health.checks) {
        begins(done, check.node);
        packer.add_node(client, check, since).await?;
    }
    packer.finish()
}

/// All pages of the journal as one list.
async fn journal(client: &Client) -> Result<EventList, ClientError> {
    let mut journal: EventList = client.get("/v1/events?after=0").await?;
    while let Some(after) = journal.next {
        let page: EventList = client.get(&format!("/v1/events?after={after}")).await?;
        journal.items.extend(page.items);
        journal.metadata_version = page.metadata_version;
        journal.next = page.next;
    }
    Ok(journal)
}

fn json<T: Kind + Serialize>(document: &T) -> Vec<u8> {
    serde_json::to_vec_pretty(&Document::of(document)).expect("plain data")
}

/// An archive that is being written.
struct Packer<'a> {
    archive: tar::Builder<GzEncoder<&'a File>>,
    nodes: Vec<NodeId>,
    missing: Vec<String>,
    /// The longest history of a node so far. It becomes the one that `walrus-tui replay` plays.
    longest_history: Recording,
}

impl<'a> Packer<'a> {
    fn new(file: &'a File) -> Self {
        Self {
            archive: tar::Builder::new(GzEncoder::new(file, Compression::fast())),
            nodes: Vec::new(),
            missing: Vec::new(),
            longest_history: Recording::default(),
        }
    }

    /// Adds the directory of a node, if the node has responded to the health check.
    async fn add_node(
        &mut self,
        client: &Client,
        check: &NodeCheck,
        since: TimestampMs,
    ) -> io::Result<()> {
        let node = check.node;
        let endpoint = check.admin.parse::<Endpoint>().ok();
        let Some((status, endpoint)) = check.answer.as_ref().zip(endpoint) else {
            let why = check.error.as_deref().unwrap_or_default();
            self.missing.push(format!("{node}: {}: {why}", check.admin));
            return Ok(());
        };
        self.nodes.push(node);
        self.add(&format!("{node}/self.json"), &json(status))?;

        let metrics = client.metrics(&endpoint).await.map(String::into_bytes);
        self.add_fetched(&format!("{node}/metrics.txt"), metrics)?;

        match client.get_at(&endpoint, "/v1/self/diagnostics").await {
            Ok(Diagnostics { settings, log }) => {
                self.add(&format!("{node}/settings.txt"), settings.as_bytes())?;
                self.add(&format!("{node}/log.txt"), log.as_bytes())?;
            }
            Err(why) => self.missing.push(format!("settings and log of {node}: {why}")),
        }

        let name = format!("{node}/history.rec");
        match client.history(&endpoint, since..=TimestampMs(i64::MAX)).await {
            Ok(history) => self.add_history(&name, history)?,
            Err(why) => self.missing.push(format!("{name}: {why}")),
        }
        Ok(())
    }

    fn add_history(&mut self, name: &str, history: Recording) -> io::Result<()> {
        self.add(name, &history.bytes)?;
        for problem in &history.problems {
            self.missing.push(format!("{name}: {problem}"));
        }
        if history.samples.is_empty() {
            self.missing.push(format!("{name}: it has no samples"));
        }
        if history.samples.len() > self.longest_history.samples.len() {
            self.longest_history = history;
        }
        Ok(())
    }

    /// Adds a file, or lists it as missing if its request has failed.
    fn add_fetched(&mut self, name: &str, fetched: Result<Vec<u8>, ClientError>) -> io::Result<()> {
        match fetched {
            Ok(bytes) => self.add(name, &bytes)?,
            Err(why) => self.missing.push(format!("{name}: {why}")),
        }
        Ok(())
    }

    fn add(&mut self, name: &str, bytes: &[u8]) -> io::Result<()> {
        let mut header = tar::Header::new_gnu();
        header.set_size(bytes.len() as u64);
        // Logs and settings name users and hosts, so only the owner may read the files.
        header.set_mode(0o600);
        header.set_mtime(SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs());
        self.archive.append_data(&mut header, Path::new("bundle").join(name), bytes)
    }

    /// Completes the archive.
    fn finish(mut self) -> io::Result<Contents> {
        let history = std::mem::take(&mut self.longest_history);
        if !history.samples.is_empty() {
            self.add("cluster.rec", &history.bytes)?;
        }
        self.add("missing.txt", (self.missing.join("\n") + "\n").as_bytes())?;
        let file = self.archive.into_inner()?.finish()?;
        Ok(Contents { bytes: file.metadata()?.len(), nodes: self.nodes, missing: self.missing })
    }
}
