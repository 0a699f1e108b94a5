//! The commands that findings and the errors of nodes name, and how an operator runs them.

use std::{path::PathBuf, rc::Rc};

use walrus_admin_api::{bucket::TaskRequest, plan::Wanted};
use walrus_config::{RecoverCommand, StorageOutput};
use walrus_types::{NodeId, PartitionIndex};

use crate::{
    node::{DATA, Node},
    operator::drives,
    scenes::site::Site,
};

/// In the order in which an operator prefers them.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Remedy {
    /// Both `disks.json` and its copy are damaged.
    RemoveDiskLists(NodeId),
    GiveUp {
        topic: String,
        partition: PartitionIndex,
    },
    UnsafeSeal {
        topic: String,
        partition: PartitionIndex,
    },
    /// `walrusd recover`, with all nodes as survivors.
    Recover,
    ReplaceBucket,
    /// "Replace a lost disk" in the runbooks.
    ReplaceNode(NodeId),
}

impl Remedy {
    /// `text` is the JSON of a finding, or the error with which a node has ended.
    pub(super) fn named_in(text: &str) -> Vec<Self> {
        let mut remedies = Vec::new();
        if let Some((topic, partition)) = partition_after(text, "walrusctl segment give-up ") {
            remedies.push(Self::GiveUp { topic, partition });
        }
        if let Some((topic, partition)) = partition_after(text, "walrusctl segment unsafe-seal ") {
            remedies.push(Self::UnsafeSeal { topic, partition });
        }
        if text.contains("walrusd recover --") {
            remedies.push(Self::Recover);
        }
        if text.contains("walrusctl bucket replace URL") {
            remedies.push(Self::ReplaceBucket);
        }
        remedies
    }

    /// What the error of a node names. It can be replaced only while the others have a quorum.
    pub(super) fn for_node(node: NodeId, error: &str, has_quorum: bool) -> Vec<Self> {
        if error.contains("move disks.json and disks-copy.json") {
            vec![Self::RemoveDiskLists(node)]
        } else if has_quorum && error.contains("replace this node") {
            vec![Self::ReplaceNode(node)]
        } else {
            Self::named_in(error)
        }
    }

    pub(super) const fn name(&self) -> &'static str {
        match self {
            Self::RemoveDiskLists(_) => "mv disks.json",
            Self::GiveUp { .. } => "segment give-up",
            Self::UnsafeSeal { .. } => "segment unsafe-seal",
            Self::Recover => "recover",
            Self::ReplaceBucket => "bucket replace",
            Self::ReplaceNode(_) => "node remove",
        }
    }

    pub(super) async fn apply(&self, site: &Site) -> Result<(), String> {
        let wanted = match self.clone() {
            Self::GiveUp { topic, partition } => Wanted::GiveUpSegments { topic, partition },
            Self::UnsafeSeal { topic, partition } => Wanted::UnsafeSeal { topic, partition },
            Self::RemoveDiskLists(node) => return remove_disk_lists(site, node),
            Self::Recover => return recover(site).await,
            Self::ReplaceNode(node) => return replace_node(site, node).await,
            Self::ReplaceBucket => return replace_bucket(site).await,
        };
        Box::pin(site.carry_out(&wanted)).await?;
        Ok(())
    }
}

fn remove_disk_lists(site: &Site, id: NodeId) -> Result<(), String> {
    let node = site.cluster.node(id).ok_or("the node is gone")?;
    let drive = drives::first_of(&node);
    for (path, _bytes) in drive.files() {
        if path.ends_with("disks.json") || path.ends_with("disks-copy.json") {
            drive.remove(&path).map_err(|why| why.to_string())?;
        }
    }
    Ok(())
}

async fn replace_node(site: &Site, id: NodeId) -> Result<(), String> {
    Box::pin(site.carry_out(&Wanted::Remove { node: id })).await?;
    if let Some(node) = site.cluster.node(id) {
        node.retire();
        site.cluster.replace(&node);
    }
    Ok(())
}

/// Another prefix in the same store counts as another bucket.
async fn replace_bucket(site: &Site) -> Result<(), String> {
    let url = format!("s3://{}/after-{}", site.cluster.bucket_name(), site.run.now().as_millis());
    site.task(&TaskRequest::Replace { url: Some(url), discard: false, only_plan: false }).await?;
    Ok(())
}

/// The steps of `docs/recovery.md` for several survivors. Only the one with the newest metadata
/// accepts the command. A node whose data cannot be listed is replaced afterwards.
async fn recover(site: &Site) -> Result<(), String> {
    let nodes = site.cluster.nodes();
    let _down: Vec<_> = nodes.iter().map(|node| node.kill()).collect();
    let mut survivors = Vec::new();
    let mut lost = Vec::new();
    let mut refusals = Vec::new();
    for node in &nodes {
        match share_list(node, &nodes).await {
            Ok(()) => survivors.push(node),
            Err(why) => {
                refusals.push(why);
                lost.push(node);
            }
        }
    }
    for node in &survivors {
        let others = survivors.iter().filter(|other| other.id != node.id);
        let with = others.map(|other| list_of(other.id)).collect();
        let command = RecoverCommand { confirm: Some(node.id), with, ..plain_command() };
        if let Err(why) = run_recover(node, command).await {
            refusals.push(why);
            continue;
        }
        for node in &lost {
            node.retire();
        }
        for node in &lost {
            site.cluster.replace(node);
        }
        return Ok(());
    }
    Err(refusals.join("; "))
}

/// Runs `walrusd recover --export` on a node, and copies the list to all nodes.
async fn share_list(node: &Node, all: &[Rc<Node>]) -> Result<(), String> {
    let list = list_of(node.id);
    run_recover(node, RecoverCommand { export: Some(list.clone()), ..plain_command() }).await?;
    let content = drives::first_of(node).content(&list).map_err(|why| why.to_string())?;
    for other in all {
        let drive = drives::first_of(other);
        drive.set_len_bytes(&list, 0).map_err(|why| why.to_string())?;
        drive.overwrite(&list, 0, &content).map_err(|why| why.to_string())?;
    }
    Ok(())
}

fn list_of(node: NodeId) -> PathBuf {
    format!("{DATA}/{node}.json").into()
}

fn plain_command() -> RecoverCommand {
    RecoverCommand {
        dry_run: false,
        confirm: None,
        with: Vec::new(),
        export: None,
        skip_bucket: false,
        output: StorageOutput::Json,
    }
}

async fn run_recover(node: &Node, command: RecoverCommand) -> Result<(), String> {
    let running = node
        .run_tool(move |config| walrusd::tools::recover::run(&command, &config, &mut Vec::new()));
    running.await.map_err(|why| format!("{}: {why:#}", node.id))
}

/// The `orders/0` that follows a command.
fn partition_after(text: &str, command: &str) -> Option<(String, PartitionIndex)> {
    let (_, rest) = text.split_once(command)?;
    let (topic, rest) = rest.split_once('/')?;
    let digits: String = rest.chars().take_while(char::is_ascii_digit).collect();
    Some((topic.to_owned(), PartitionIndex(digits.parse().ok()?)))
}
