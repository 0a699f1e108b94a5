//! The topic of a witness: its segments, their files and its nodes.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use walrus_admin_api::{
    partition::{Chain, Segment},
    plan::{TopicOrPartition, Wanted, Which},
};
use walrus_admin_client::Client;
use walrus_checker::entry::{Entry, Undecided};
use walrus_kafka_client::{NewTopic, ResponseError};
use walrus_scenes::{Harm, bucket::fork_name};
use walrus_types::{NodeId, Offset, PartitionIndex};

use super::witness::Halt;
use crate::{
    act::retry::eventually,
    act::underway::Act,
    admin::{carry_out, repeated},
    error::Error,
    local::{bucket_folder, files},
    node_process::{NodeProcess, ProcessAction},
    plans,
    shared::Run,
};

/// The only partition of the topic.
pub(super) const PARTITION: PartitionIndex = PartitionIndex(0);
/// The reason of the operations.
pub(super) const REASON: &str = "a playbook";

/// The topic of one fault, with the run and the action to which it belongs.
pub(super) struct Scene<'a> {
    pub(super) act: &'a Act<'a>,
    pub(super) run: &'a Run,
    pub(super) admin: &'a Client,
    pub(super) topic: String,
    /// The directory of the run.
    pub(super) folder: PathBuf,
}

impl<'a> Scene<'a> {
    /// Declares the topic in the history: it has transactions, and no retention.
    pub(super) async fn new(act: &'a Act<'a>, topic: String) -> Result<Self, Error> {
        let run = act.run;
        let folder = run.cluster.local()?.lock().await.folder.clone();
        let scene = Self { act, run, admin: run.cluster.admin()?, topic, folder };
        let t = scene.now_us();
        let sparse = Entry::Sparse { t, topic: scene.topic.clone(), tombstone_ms: None };
        let retained = Entry::Retained { t, topic: scene.topic.clone() };
        plans::record(&scene.folder, &[sparse, retained])?;
        Ok(scene)
    }

    pub(super) fn now_us(&self) -> u64 {
        u64::try_from(self.run.log.began().elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    /// The configs that are set for a topic of the playbook, except for those that delete records.
    pub(super) async fn configs_of(
        &self,
        like: Option<&str>,
    ) -> Result<BTreeMap<String, String>, Error> {
        let mut configs = BTreeMap::new();
        let Some(like) = like else { return Ok(configs) };
        let kafka = &self.run.cluster.kafka;
        for config in eventually(async || Ok(kafka.topic_configs(like).await?)).await? {
            if config.is_set
                && !config.name.starts_with("retention.")
                && let Some(value) = config.value
            {
                configs.insert(config.name, value);
            }
        }
        Ok(configs)
    }

    /// Creates the topic, and waits until its segment has all replicas.
    pub(super) async fn create(
        &self,
        replicas: u8,
        configs: BTreeMap<String, String>,
    ) -> Result<(), Error> {
        let topic = NewTopic {
            name: self.topic.clone(),
            partitions: Some(1),
            replication_factor: Some(replicas.into()),
            configs,
        };
        eventually(async || match self.run.cluster.kafka.create_topic(&topic, false).await {
            // The response to an earlier attempt was lost.
            Err(why) if why.code() == Some(ResponseError::TopicAlreadyExists) => Ok(()),
            created => Ok(created?),
        })
        .await?;
        let has_all = |open: &Segment| open.members.len() == usize::from(replicas);
        self.open_segment_that("has all replicas", has_all).await?;
        Ok(())
    }

    /// Deletes the topic and its fork, as far as they exist.
    pub(super) async fn delete_topics(&self) -> Result<(), Error> {
        for topic in [self.topic.clone(), fork_name(&self.topic)] {
            eventually(async || match self.run.cluster.kafka.delete_topic(&topic).await {
                Err(why) if why.code() == Some(ResponseError::UnknownTopicOrPartition) => Ok(()),
                deleted => Ok(deleted?),
            })
            .await?;
        }
        Ok(())
    }

    pub(super) async fn chain(&self) -> Result<Chain, Error> {
        let path = format!("/v1/topics/{}/partitions/{PARTITION}/segments", self.topic);
        Ok(repeated(async || self.admin.get(&path).await).await?)
    }

    pub(super) async fn open_segment(&self) -> Result<Segment, Error> {
        self.open_segment_that("exists", |_| true).await
    }

    /// Waits for an open segment that `is_wanted`. `what` says that in words, for the error.
    pub(super) async fn open_segment_that(
        &self,
        what: &str,
        is_wanted: impl Fn(&Segment) -> bool,
    ) -> Result<Segment, Error> {
        eventually(async || {
            let mut chain = self.chain().await?;
            if let Some(open) = chain.items.pop_if(|last| last.open && is_wanted(last)) {
                return Ok(open);
            }
            let what = format!("{} has no open segment that {what}", self.topic);
            Err(Error::failed(what, format_args!("its newest is {:?}", chain.items.last())))
        })
        .await
    }

    /// Seals the open segment.
    pub(super) async fn roll(&self) -> Result<(), Error> {
        let topic = TopicOrPartition { topic: self.topic.clone(), partition: None };
        let wanted = Wanted::Rollover { which: Which::These(vec![topic]), per_minute: 60_000 };
        eventually(async || carry_out(self.admin, wanted.clone(), REASON).await).await?;
        Ok(())
    }

    /// Harms the objects in the bucket of the segment at this offset, one for each revision.
    pub(super) async fn harm_objects(&self, base: Offset, harm: Harm) -> Result<(), Error> {
        let topic_id = self.chain().await?.topic_id;
        let key_part = format!("/seg/{topic_id}/{PARTITION}/{:020}.", base.0);
        let what = format!("cannot find offset {base} of {} in the bucket", self.topic);
        let all = files::below(&bucket_folder(&self.folder));
        let mut objects = all.map_err(|why| Error::failed(&what, why))?;
        objects.retain(|path| path.to_string_lossy().contains(&key_part));
        if objects.is_empty() {
            return Err(Error::failed(what, format_args!("no path contains {key_part}")));
        }
        for object in objects {
            let failed = |why| Error::failed(format_args!("cannot harm {}", object.display()), why);
            files::inflict(&object, harm).map_err(failed)?;
        }
        Ok(())
    }

    pub(super) fn data_of(&self, node: NodeId) -> PathBuf {
        self.folder.join("data").join(node.to_string())
    }

    pub(super) async fn segment_files(&self) -> Result<SegmentFiles, Error> {
        let id =
            eventually(async || Ok(self.run.cluster.kafka.topic(&self.topic).await?.id)).await?;
        Ok(SegmentFiles { folder: format!("{id}/{PARTITION}") })
    }

    /// Tells the checker which offsets a plan has given up. Without `to` the log ends at `from`.
    pub(super) fn record_cut(
        &self,
        from: Offset,
        to: Option<Offset>,
        undecided: Undecided,
    ) -> Result<(), Error> {
        let cut = Entry::Cut {
            t: self.now_us(),
            topic: self.topic.clone(),
            p: PARTITION.0,
            from: from.0,
            to: to.map(|to| to.0),
            undecided,
        };
        plans::record(&self.folder, &[cut])
    }

    /// Ends a node for the time of `meanwhile`, and starts it again whatever the result is.
    pub(super) async fn while_down<T>(
        &self,
        node: NodeId,
        action: ProcessAction,
        meanwhile: impl Future<Output = Result<T, Halt>>,
    ) -> Result<T, Halt> {
        let members = self.run.cluster.find(&[node])?;
        let mut processes = self.act.lock_processes(&members).await?;
        let process: &mut NodeProcess = &mut processes[0];
        self.run.log.note(process.carry_out(action).await?);
        let result = meanwhile.await;
        process.undo(action).await?;
        process.ready().await?;
        self.run.log.note(format!("{node} runs again"));
        result
    }
}

/// Finds the files of a partition's segments, also while its nodes are down.
pub(super) struct SegmentFiles {
    /// The end of the path of their directory on each disk.
    folder: String,
}

impl SegmentFiles {
    /// The files with this extension, on the disk or the node that has this directory.
    pub(super) fn below(&self, folder: &Path, extension: &str) -> Result<Vec<PathBuf>, Error> {
        let failed = |why| Error::failed(format_args!("cannot list {}", folder.display()), why);
        let mut found = files::below(folder).map_err(failed)?;
        found.retain(|path| {
            path.parent().is_some_and(|parent| parent.ends_with(&self.folder))
                && path.extension().is_some_and(|own| own == extension)
        });
        Ok(found)
    }

    /// Whether the records of a segment are below a directory.
    pub(super) fn has(&self, folder: &Path, segment: &Segment) -> Result<bool, Error> {
        let name = format!("{:020}.{}.log", segment.base.0, segment.epoch.0);
        Ok(self.below(folder, "log")?.iter().any(|path| path.ends_with(&name)))
    }
}
