//! The local nodes of a run as the stage of a scene.

use std::cell::Cell;

use walrus_admin_api::{
    bucket::{BucketTask, TaskRequest},
    cut::PlannedCut,
    disk::DiskChanged,
    partition::Segment,
    plan::{Plan, Wanted},
};
use walrus_kafka_client::{At, ResponseError};
use walrus_scenes::{
    Broken, Chain, Harm, NotYet, OpenSegment, Outage, SealedSegment, Stage, Story,
};
use walrus_types::{NodeId, Offset};

use super::{disk::NewDisk, steps::FixedSteps};
use crate::{
    act::{
        retry::eventually,
        witnessed::{
            scene::{PARTITION, REASON, Scene},
            witness::Halt,
        },
    },
    admin::{bucket_task, run_plan},
    error::Error,
    node_process::ProcessAction,
};

pub(in crate::act::witnessed) struct Real<'a> {
    scene: &'a Scene<'a>,
    story: Story,
    /// Whether a repair was in progress at the last kill. Only a second failure asks.
    was_repairing: Cell<bool>,
}

impl<'a> Real<'a> {
    pub(in crate::act::witnessed) const fn new(scene: &'a Scene<'a>, story: Story) -> Self {
        Self { scene, story, was_repairing: Cell::new(false) }
    }
}

impl<'a> Stage for Real<'a> {
    type Error = Halt;
    type Witness = FixedSteps<'a>;
    type Disk = NewDisk<'a>;

    fn topic(&self) -> &str {
        &self.scene.topic
    }

    async fn until<T>(
        &self,
        wanted: &str,
        mut attempt: impl AsyncFnMut() -> Result<T, NotYet>,
    ) -> Result<T, Halt> {
        let what = format!("waited in vain until {wanted} ({})", self.topic());
        Ok(eventually(async || attempt().await.map_err(|why| Error::failed(&what, why))).await?)
    }

    fn took_effect(&self, proof: String) {
        let when = match self.story {
            Story::SecondFailure if self.was_repairing.get() => ", during the repair",
            Story::SecondFailure => ", when the repair was over",
            _ => "",
        };
        self.scene.act.took_effect(proof + when);
    }

    async fn chains(&self) -> Result<Vec<Chain>, NotYet> {
        let mut segments = self.scene.chain().await?.items;
        let Some(open) = segments.pop_if(|last| last.open) else {
            return Err(NotYet(format!("its newest segment is {:?}", segments.last())));
        };
        let Segment { base, epoch, leader, members, .. } = open;
        let open = OpenSegment { base, epoch, leader, replicas: members };
        Ok(vec![Chain { sealed: segments.into_iter().map(sealed_of).collect(), open }])
    }

    async fn carry_out(&self, wanted: &Wanted) -> Result<Vec<PlannedCut>, NotYet> {
        let Some(done) = run_plan(self.scene.admin, wanted, REASON).await? else {
            return Ok(Vec::new());
        };
        if matches!(wanted, Wanted::UnsafeSeal { .. }) && done.plan.cuts.is_empty() {
            return Ok(vec![cut_in_effect(self.topic(), &done.plan)?]);
        }
        Ok(done.plan.cuts)
    }

    /// A witness that is stuck fails the run, whereas an error would only leave it unproven.
    fn is_not_given_up(&self, why: Halt) -> Result<(), Halt> {
        let Halt::Failed(why) = why else { return Err(why) };
        self.scene.run.log.note(format!("the segment is not given up: {why}"));
        Ok(())
    }

    async fn while_down<T>(
        &self,
        node: NodeId,
        _outage: Outage,
        meanwhile: impl Future<Output = Result<T, Halt>>,
    ) -> Result<T, Halt> {
        if self.story == Story::SecondFailure {
            self.was_repairing.set(self.scene.chain().await?.items.iter().any(lacks_a_replica));
        }
        self.scene.while_down(node, ProcessAction::Kill, meanwhile).await
    }

    /// [`Scene::while_down`] has already waited for it.
    async fn ready(&self, _node: NodeId) -> Result<(), Halt> {
        Ok(())
    }

    async fn add_disk(&self, node: NodeId) -> Result<NewDisk<'a>, Halt> {
        Ok(NewDisk::add(self.scene, node).await?)
    }

    async fn break_disk(&self, disk: &mut NewDisk<'a>) -> Result<(), Halt> {
        Ok(disk.take_away().await?)
    }

    async fn give_up_disk(&self, disk: &NewDisk<'a>) -> Result<DiskChanged, Halt> {
        Ok(disk.give_up().await?)
    }

    async fn task(&self, request: &TaskRequest) -> Result<BucketTask, NotYet> {
        Ok(bucket_task(self.scene.admin, request).await?)
    }

    async fn has_topic(&self, name: &str) -> Result<bool, NotYet> {
        match self.scene.run.cluster.kafka.topic(name).await {
            Ok(_topic) => Ok(true),
            Err(why) if why.code() == Some(ResponseError::UnknownTopicOrPartition) => Ok(false),
            Err(why) => Err(Error::from(why).into()),
        }
    }

    async fn delete_topic(&self) -> Result<(), Halt> {
        Ok(self.scene.delete_topics().await?)
    }

    async fn log_start(&self) -> Result<Offset, NotYet> {
        let kafka = &self.scene.run.cluster.kafka;
        let start = kafka.offset(self.topic(), PARTITION.0, At::Beginning).await;
        Ok(start.map_err(Error::from)?)
    }

    /// This is always the first segment with records.
    async fn harm_object(&self, harm: Harm, _steps: &mut FixedSteps<'a>) -> Result<Offset, Halt> {
        let attempt = async || {
            let chain = self.chains().await?.swap_remove(0);
            match chain.sealed.into_iter().find(|segment| segment.end > segment.base) {
                Some(first) if first.replicas.is_empty() => Ok(first),
                first => Err(NotYet(format!("it is {first:?}"))),
            }
        };
        let first = self.until("its first segment is only in the bucket", attempt).await?;
        self.scene.harm_objects(first.base, harm).await?;
        Ok(first.end)
    }
}

impl From<Error> for NotYet {
    fn from(why: Error) -> Self {
        Self(why.to_string())
    }
}

impl From<Broken> for Error {
    fn from(broken: Broken) -> Self {
        Self::failed("a plan is wrong", broken)
    }
}

/// For a topic with two replicas.
pub(super) fn lacks_a_replica(segment: &Segment) -> bool {
    segment.end > Some(segment.base) && segment.members.len() < 2
}

/// Only an open segment may lack its end and its size.
fn sealed_of(segment: Segment) -> SealedSegment {
    SealedSegment {
        base: segment.base,
        end: segment.end.unwrap_or(segment.base),
        bytes: segment.bytes.unwrap_or(0),
        replicas: segment.members,
        is_in_bucket: segment.in_bucket,
    }
}

/// Version 0.3 names the end of an unsafe seal only as the last word of the first effect.
fn cut_in_effect(topic: &str, plan: &Plan) -> Result<PlannedCut, Error> {
    let effect = plan.effects.first().map_or("", String::as_str);
    let end = effect.rsplit(' ').next().and_then(|word| word.parse().ok()).map(Offset);
    let from = end.ok_or_else(|| Error::failed("the plan of the seal names no offset", effect))?;
    Ok(PlannedCut { topic: topic.to_owned(), partition: PARTITION, from, ..PlannedCut::default() })
}
