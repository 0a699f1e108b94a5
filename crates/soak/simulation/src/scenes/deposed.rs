//! The scene `deposed-leader`: a leader is replaced while its lease still lasts.
//!
//! It loses the controller first. Its other follower extends the lease until that link fails too, and
//! the seal does not wait for this extension. The clients reach all nodes all the time.

use std::{rc::Rc, time::Duration};

use tokio::time::{sleep, timeout};

use super::{
    site::{Site, own_plan},
    witness::{in_time, producer_at, session_at},
};
use crate::{
    clients::{Guarantee, Producer, Session, bounds},
    faults::cut_between,
    node::Node,
    operator::{act::Act, target},
    outcome::{Failure, Rule},
    run::Run,
    scenario::{scenes::Script, workloads::Isolation},
};

const LEASE_MS: u64 = 3000;
/// The new producer may ask the old leader for the metadata, and then comes too late.
const ROUNDS: u32 = 3;
const LOOK_EVERY: Duration = Duration::from_millis(20);

pub(super) async fn play(
    run: &Rc<Run>,
    act: &Act<'_>,
    script: &Script,
    second_cut_ms: u64,
) -> Result<(), Failure> {
    let mut plan = own_plan(run, script);
    plan.settings.insert("failover.lease-ms".to_owned(), LEASE_MS.to_string());
    let site = Site::own(run, plan, script).await?;
    for _ in 0..ROUNDS {
        site.calm().await?;
        let Some(controller) = target::controller(&site.cluster).await else { continue };
        let mut nodes = site.cluster.nodes();
        nodes.sort_by_key(|node| node.id != controller);
        let [controller, leader, follower] = &nodes[..] else { unreachable!("it has three nodes") };
        site.lead(leader.id).await;
        if site.leader().await?.id == leader.id {
            act.took_effect_on(leader);
            let round = Round { site: &site, controller, leader, follower };
            in_time(&site, "a failover", round.play(second_cut_ms)).await??;
        }
    }
    site.close().await
}

struct Round<'a> {
    site: &'a Site,
    controller: &'a Node,
    leader: &'a Node,
    follower: &'a Node,
}

impl Round<'_> {
    async fn play(&self, second_cut_ms: u64) -> Result<(), Failure> {
        let Site { run, topic, .. } = self.site;
        let mut old_producer = producer_at(self.site, Guarantee::Plain).await?;
        let mut new_producer = producer_at(self.site, Guarantee::Plain).await?;
        let mut consumer = session_at(self.site);
        // From here on, these two believe in the old leader.
        old_producer.send(0, None, Some(b"old")).await?;
        if bounds(&mut consumer, &topic.name, 0, Isolation::Uncommitted).await.is_err() {
            return Ok(());
        }

        let _without_controller = run.layers.lay(cut_between(self.leader, self.controller));
        let writing = Box::pin(keep_writing(&mut old_producer));
        if let Ok(failure) = timeout(Duration::from_millis(second_cut_ms), writing).await {
            return Err(failure);
        }
        let _without_follower = run.layers.lay(cut_between(self.leader, self.follower));
        while !self.is_replaced().await {
            sleep(LOOK_EVERY).await;
        }
        let acknowledged = new_producer.send(0, None, Some(b"new")).await?;
        self.check_end(&mut consumer, acknowledged).await
    }

    async fn is_replaced(&self) -> bool {
        let chains = self.site.chains_now().await;
        chains.is_ok_and(|chains| chains[0].open().leader.node != self.leader.id)
    }

    async fn check_end(&self, consumer: &mut Session, acknowledged: i64) -> Result<(), Failure> {
        let Site { run, topic, .. } = self.site;
        match bounds(consumer, &topic.name, 0, Isolation::Uncommitted).await {
            Ok(offsets) if offsets.end <= acknowledged => Err(Rule::History.broken(format!(
                "the deposed leader {} names the end {} after offset {acknowledged} was acknowledged",
                self.leader.id, offsets.end
            ))),
            Ok(_) | Err(_) => {
                run.count("questions to a deposed leader", 1);
                Ok(())
            }
        }
    }
}

/// Each batch that the follower accepts extends the lease. Returns only if a rule is broken.
async fn keep_writing(producer: &mut Producer) -> Failure {
    loop {
        if let Err(why) = producer.send(0, None, Some(b"old")).await {
            return why.into();
        }
        sleep(LOOK_EVERY).await;
    }
}
