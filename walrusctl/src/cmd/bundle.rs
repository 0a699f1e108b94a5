//! `walrusctl bundle`.

use std::{fs::File, io, path::Path, time::SystemTime};

use flate2::{Compression, write::GzEncoder};
use serde::Serialize;
use walrus_admin_api::{
    Document, Endpoint, Kind, event::EventList, health::NodeCheck, history::Diagnostics,
};
use walrus_admin_client::{Client, ClientError, Recording};
use walrus_types::{NodeId, TimestampMs};

use crate::{
    failure::{Exit, Failure},
    out::{self, Console},
    progress::Progress,
};

/// Result of `bundle`.
#[derive(Debug, Default, Serialize)]
struct Bundle {
    file: String,
    bytes: u64,
    nodes: Vec<NodeId>,
    missing: Vec<String>,
}

impl Kind for Bundle {
    const KIND: &'static str = "Bundle";
}

struct Packer<'a> {
    archive: tar::Builder<GzEncoder<&'a File>>,
    bundle: Bundle,
    /// The history that `walrus-tui replay` plays: the longest one.
    longest: Recording,
}

pub(super) async fn run(
    path: &Path,
    since: TimestampMs,
    client: &Client,
    console: &Console,
) -> Result<(), Failure> {
    let unwritten = |why: io::Error| {
        Failure::new(Exit::Usage, format_args!("cannot write {}", path.display()), why)
            .next("give the name of a new file in a folder with room")
    };
    if path.try_exists().map_err(unwritten)? {
        return Err(unwritten(io::Error::other("the file exists")));
    }
    let file = tempfile::NamedTempFile::new_in(path.parent().unwrap_or(path)).map_err(unwritten)?;
    let archive = tar::Builder::new(GzEncoder::new(file.as_file(), Compression::fast()));
    let mut packer = Packer { archive, bundle: Bundle::default(), longest: Recording::default() };
    let health = client.health().await?;
    packer.add("health.json", &json(&health)).map_err(unwritten)?;
    packer.add_or_note("journal.json", journal(client).await).map_err(unwritten)?;
    let mut progress = Progress::new(console, "nodes", health.checks.len() as u64);
    for (done, check) in (0..).zip(&health.checks) {
        progress.at(done, &check.node.to_string());
        packer.node(client, check, since).await.map_err(unwritten)?;
    }
    drop(progress);
    let bundle = Bundle { file: path.display().to_string(), ..packer.finish().map_err(unwritten)? };
    file.persist_noclobber(path).map_err(|why| unwritten(why.error))?;
    for what in &bundle.missing {
        console.note(format_args!("missing: {what}"));
    }
    console.show(&bundle, |it| {
        format!("{}: {} from {}\n", it.file, out::bytes(it.bytes), out::list(&it.nodes))
    })
}

async fn journal(client: &Client) -> Result<Vec<u8>, ClientError> {
    let mut all: EventList = client.get("/v1/events?after=0").await?;
    while let Some(after) = all.next {
        let more: EventList = client.get(&format!("/v1/events?after={after}")).await?;
        all.items.extend(more.items);
        (all.metadata_version, all.next) = (more.metadata_version, more.next);
    }
    Ok(json(&all))
}

fn json<T: Kind + Serialize>(document: &T) -> Vec<u8> {
    serde_json::to_vec_pretty(&Document::of(document)).expect("plain data")
}

impl Packer<'_> {
    async fn node(
        &mut self,
        client: &Client,
        check: &NodeCheck,
        since: TimestampMs,
    ) -> io::Result<()> {
        let node = check.node;
        let (Some(status), Ok(at)) = (&check.answer, check.admin.parse::<Endpoint>()) else {
            self.bundle.missing.push(format!(
                "{node}: {}: {}",
                check.admin,
                check.error.as_deref().unwrap_or_default()
            ));
            return Ok(());
        };
        self.bundle.nodes.push(node);
        self.add(&format!("{node}/self.json"), &json(status))?;
        self.add_or_note(
            &format!("{node}/metrics.txt"),
            client.metrics(&at).await.map(String::into_bytes),
        )?;
        match client.get_at(&at, "/v1/self/diagnostics").await {
            Ok(Diagnostics { settings, log }) => {
                self.add(&format!("{node}/settings.txt"), settings.as_bytes())?;
                self.add(&format!("{node}/log.txt"), log.as_bytes())?;
            }
            Err(why) => self.bundle.missing.push(format!("settings and log of {node}: {why}")),
        }
        let name = format!("{node}/history.rec");
        let history = match client.history(&at, since..=TimestampMs(i64::MAX)).await {
            Ok(history) => history,
            Err(why) => return self.add_or_note(&name, Err(why)),
        };
        self.add(&name, &history.bytes)?;
        let problems = history
            .problems
            .iter()
            .map(String::as_str)
            .chain(history.samples.is_empty().then_some("it has no samples"));
        self.bundle.missing.extend(problems.map(|why| format!("{name}: {why}")));
        if history.samples.len() > self.longest.samples.len() {
            self.longest = history;
        }
        Ok(())
    }

    fn add_or_note(&mut self, name: &str, fetched: Result<Vec<u8>, ClientError>) -> io::Result<()> {
        match fetched {
            Ok(bytes) => self.add(name, &bytes)?,
            Err(why) => self.bundle.missing.push(format!("{name}: {why}")),
        }
        Ok(())
    }

    fn add(&mut self, name: &str, bytes: &[u8]) -> io::Result<()> {
        let mut header = tar::Header::new_gnu();
        header.set_size(bytes.len() as u64);
        header.set_mode(0o600);
        header.set_mtime(SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs());
        self.archive.append_data(&mut header, Path::new("bundle").join(name), bytes)
    }

    fn finish(mut self) -> io::Result<Bundle> {
        let longest = std::mem::take(&mut self.longest);
        if !longest.samples.is_empty() {
            self.add("cluster.rec", &longest.bytes)?;
        }
        self.add("missing.txt", (self.bundle.missing.join("\n") + "\n").as_bytes())?;
        let bytes = self.archive.into_inner()?.finish()?.metadata()?.len();
        Ok(Bundle { bytes, ..self.bundle })
    }
}
