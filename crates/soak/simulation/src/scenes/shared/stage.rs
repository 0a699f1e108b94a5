//! A simulated cluster as the stage of a scene.

use std::rc::Rc;

use walrus_admin_api::{
    bucket::{BucketTask, TaskRequest},
    cut::PlannedCut,
    disk::DiskChanged,
    plan::Wanted,
};
use walrus_metadata::ReplicaId;
use walrus_scenes::{
    Broken, Chain, FIRST_PARTITION, Harm, NotYet, OpenSegment, Outage, SealedSegment, Stage,
};
use walrus_types::{NodeId, Offset};

use super::{disk::Disk, steps::DrawnSteps};
use crate::{
    clients::{Session, bounds},
    node::Node,
    operator::act::Act,
    outcome::{Failure, Rule},
    scenario::workloads::Isolation,
    scenes::{objects, site::Site},
};

pub(in crate::scenes) struct Simulated<'a> {
    pub(in crate::scenes) site: &'a Site,
    pub(in crate::scenes) act: &'a Act<'a>,
}

impl Simulated<'_> {
    fn node(&self, id: NodeId) -> Rc<Node> {
        self.site.cluster.node(id).expect("a scene's own cluster keeps its nodes")
    }
}

impl<'a> Stage for Simulated<'a> {
    type Error = Failure;
    type Witness = DrawnSteps<'a>;
    type Disk = Disk<'a>;

    fn topic(&self) -> &str {
        &self.site.topic.name
    }

    async fn until<T>(
        &self,
        wanted: &str,
        mut attempt: impl AsyncFnMut() -> Result<T, NotYet>,
    ) -> Result<T, Failure> {
        self.site.until(wanted, async || attempt().await.map_err(|why| why.0)).await
    }

    fn took_effect(&self, proof: String) {
        tracing::info!(proof, "a scene has caused its fault");
        self.act.took_effect(&[]);
    }

    async fn chains(&self) -> Result<Vec<Chain>, NotYet> {
        let chains = self.site.chains_now().await?;
        Ok(chains.iter().map(|chain| chain_of(chain)).collect())
    }

    async fn carry_out(&self, wanted: &Wanted) -> Result<Vec<PlannedCut>, NotYet> {
        Ok(Box::pin(self.site.carry_out(wanted)).await?)
    }

    fn is_not_given_up(&self, why: Failure) -> Result<(), Failure> {
        Err(why)
    }

    async fn while_down<T>(
        &self,
        node: NodeId,
        outage: Outage,
        meanwhile: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        let _down = match outage {
            Outage::Kill => self.node(node).kill(),
            Outage::PowerCut => self.node(node).cut_power(),
        };
        meanwhile.await
    }

    async fn ready(&self, node: NodeId) -> Result<(), Failure> {
        self.site.ready(&self.node(node)).await
    }

    async fn add_disk(&self, node: NodeId) -> Result<Disk<'a>, Failure> {
        Disk::add(self.site, &self.node(node)).await
    }

    async fn break_disk(&self, disk: &mut Disk<'a>) -> Result<(), Failure> {
        disk.break_drive();
        Ok(())
    }

    async fn give_up_disk(&self, disk: &Disk<'a>) -> Result<DiskChanged, Failure> {
        disk.give_up().await
    }

    async fn task(&self, request: &TaskRequest) -> Result<BucketTask, NotYet> {
        Ok(self.site.task(request).await?)
    }

    async fn has_topic(&self, name: &str) -> Result<bool, NotYet> {
        Ok(self.site.metadata().await?.topic_named(name).is_some())
    }

    async fn delete_topic(&self) -> Result<(), Failure> {
        // A request that a fault delays would delete the topic again after its return.
        let _alone = self.site.run.stage.write().await;
        self.site.delete().await
    }

    async fn log_start(&self) -> Result<Offset, NotYet> {
        let topic = self.topic();
        let mut session = Session::new(&self.site.run, &self.site.cluster, topic);
        let offsets = bounds(&mut session, topic, FIRST_PARTITION.0, Isolation::Uncommitted).await;
        Ok(Offset(offsets.map_err(|why| why.to_string())?.start))
    }

    async fn harm_object(&self, harm: Harm, steps: &mut DrawnSteps<'a>) -> Result<Offset, Failure> {
        objects::harm_only_copy(self.site, harm, &mut steps.witness.random).await
    }
}

impl From<Broken> for Failure {
    fn from(broken: Broken) -> Self {
        let rule = match broken {
            Broken::Copy { .. } => Rule::BucketRestores,
            Broken::Skip { .. } => Rule::OperationsEnd,
        };
        rule.broken(broken.to_string())
    }
}

fn chain_of(chain: &walrus_metadata::Chain) -> Chain {
    let mut sealed = Vec::new();
    for (key, segment) in chain.sealed() {
        sealed.push(SealedSegment {
            base: key.base,
            end: segment.end,
            bytes: segment.bytes,
            replicas: nodes_of(&segment.replicas),
            is_in_bucket: segment.folder != 0,
        });
    }
    let open = chain.open();
    let open = OpenSegment {
        base: open.key.base,
        epoch: open.key.epoch,
        leader: open.leader.node,
        replicas: nodes_of(&open.replicas),
    };
    Chain { sealed, open }
}

fn nodes_of(replicas: &[ReplicaId]) -> Vec<NodeId> {
    replicas.iter().map(|replica| replica.node).collect()
}
