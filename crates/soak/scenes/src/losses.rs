//! The scenes that lose nodes and disks, and the commands with which an operator accepts that.

use walrus_admin_api::{cut::PlannedCut, plan::Wanted};
use walrus_types::{NodeId, PartitionIndex};

use crate::{
    chain::{Chain, OpenSegment},
    stage::{self, NotYet, Outage, Played, Stage},
    witness::{Loss, Witness as _},
};

/// The segments of a lost node that the operator does without.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Without {
    OpenSegments,
    AllSegments,
}

/// The node returns before the witness continues, because it has the sealed segments.
pub(crate) async fn unsafe_seal<S: Stage>(
    stage: &S,
    witness: &mut S::Witness,
) -> Result<Played, S::Error> {
    witness.prepare().await?;
    witness.write_at_risk().await?;
    let lost = open_segment(stage).await?.leader;
    let mut cuts = Vec::new();
    let remedy = do_without(stage, lost, Without::OpenSegments, &mut cuts);
    stage.while_down(lost, Outage::PowerCut, remedy).await?;
    let ends: Vec<String> = cuts.iter().map(|cut| cut.from.to_string()).collect();
    let proof =
        format!("{} was sealed without {lost} at offset {}", stage.topic(), ends.join(", "));
    stage.took_effect(proof);
    witness.accept(Loss::Cuts(&cuts))?;
    witness.resume().await?;
    Ok(Played::ToTheEnd)
}

/// The witness continues while the node is still down, so the next leader lacks the producer state.
pub(crate) async fn lost_segments<S: Stage>(
    stage: &S,
    witness: &mut S::Witness,
) -> Result<Played, S::Error> {
    witness.prepare().await?;
    witness.write_at_risk().await?;
    let lost = open_segment(stage).await?.leader;
    let meanwhile = async {
        let mut cuts = Vec::new();
        match do_without(stage, lost, Without::AllSegments, &mut cuts).await {
            Ok(()) => {}
            // Not even the open segment is sealed.
            Err(why) if cuts.is_empty() => return Err(why),
            Err(why) => stage.is_not_given_up(why)?,
        }
        let proof = format!("{} has lost its sealed segments with {lost}", stage.topic());
        stage.took_effect(proof);
        witness.accept(Loss::Cuts(&cuts))?;
        witness.resume().await
    };
    stage.while_down(lost, Outage::PowerCut, meanwhile).await?;
    // The node must not bring back what was given up.
    stage.ready(lost).await?;
    witness.read_again().await?;
    Ok(Played::ToTheEnd)
}

/// Runs commands until no partition needs the node, and adds the cuts of their plans to `cuts`. A
/// plan is refused until the cluster has noticed the loss.
async fn do_without<S: Stage>(
    stage: &S,
    node: NodeId,
    without: Without,
    cuts: &mut Vec<PlannedCut>,
) -> Result<(), S::Error> {
    let attempt = async || {
        let chains = stage.chains().await?;
        let Some(wanted) = next_remedy(stage.topic(), &chains, node, without) else {
            return Ok(());
        };
        cuts.extend(stage.carry_out(&wanted).await?);
        Err(NotYet(format!("`{}` is done, but more is needed", wanted.title())))
    };
    stage.until(&format!("it does without {node}"), attempt).await
}

/// The next command that the topic needs to do without this node.
fn next_remedy(topic: &str, chains: &[Chain], node: NodeId, without: Without) -> Option<Wanted> {
    for (index, chain) in (0..).zip(chains) {
        let topic = topic.to_owned();
        let partition = PartitionIndex(index);
        if chain.open.depends_on(node) {
            return Some(Wanted::UnsafeSeal { topic, partition });
        }
        let has_lost = chain.sealed.iter().any(|segment| segment.depends_on(node));
        if without == Without::AllSegments && has_lost {
            return Some(Wanted::GiveUpSegments { topic, partition });
        }
    }
    None
}

/// The leader gets a further disk, and loses it with the newest segments.
pub(crate) async fn lost_disk<S: Stage>(
    stage: &S,
    witness: &mut S::Witness,
) -> Result<Played, S::Error> {
    witness.prepare().await?;
    let node = open_segment(stage).await?.leader;
    let mut disk = stage.add_disk(node).await?;
    witness.write_at_risk().await?;
    let meanwhile = async {
        stage.break_disk(&mut disk).await?;
        witness.pause(3000).await;
        Ok(())
    };
    stage.while_down(node, Outage::Kill, meanwhile).await?;
    let removed = stage.give_up_disk(&disk).await?;
    stage.took_effect(removed.effect);
    witness.accept(Loss::Cuts(&removed.cuts))?;
    if removed.cuts.is_empty() {
        // Other nodes have all records, and these must be readable before the repair has ended.
        witness.read().await?;
    }
    witness.resume().await?;
    Ok(Played::ToTheEnd)
}

/// Nothing may be missing, because only one node is down at a time. The stage slows the repair
/// down, so that the second node dies before it is complete.
pub(crate) async fn second_failure<S: Stage>(
    stage: &S,
    witness: &mut S::Witness,
) -> Result<Played, S::Error> {
    witness.prepare().await?;
    witness.write_at_risk().await?;
    let first = open_segment(stage).await?;
    let leader = first.leader;
    let Some(&other) = first.replicas_without(leader).first() else {
        return Ok(Played::Abandoned("the open segment has one replica"));
    };
    stage.while_down(leader, Outage::Kill, wait_for_failover(stage, &first)).await?;
    stage.ready(leader).await?;
    witness.pause(1000).await;
    let meanwhile = async {
        stage.took_effect(format!("{other} died after the return of {leader}"));
        witness.read().await?;
        witness.resume().await
    };
    stage.while_down(other, Outage::Kill, meanwhile).await?;
    Ok(Played::ToTheEnd)
}

/// Waits until a later segment is open on two nodes, neither of which has led the `old` one.
async fn wait_for_failover<S: Stage>(stage: &S, old: &OpenSegment) -> Result<(), S::Error> {
    let attempt = async || {
        let chains = stage.chains().await?;
        let open = &chains[0].open;
        if open.epoch > old.epoch && open.replicas_without(old.leader).len() >= 2 {
            return Ok(());
        }
        Err(NotYet(format!("its open segment is {open:?}")))
    };
    stage.until("it has failed over", attempt).await
}

/// The open segment of the first partition.
async fn open_segment<S: Stage>(stage: &S) -> Result<OpenSegment, S::Error> {
    Ok(stage::chains(stage).await?.swap_remove(0).open)
}

#[cfg(test)]
mod tests {
    use walrus_types::{Epoch, Offset};

    use super::*;
    use crate::chain::SealedSegment;

    const LOST: NodeId = NodeId(1);
    const OTHER: NodeId = NodeId(2);

    fn chain_on(sealed: NodeId, open: NodeId) -> Chain {
        let end = Offset(5);
        let replicas = vec![sealed];
        let sealed =
            SealedSegment { base: Offset::ZERO, end, bytes: 500, replicas, is_in_bucket: false };
        let open = OpenSegment { base: end, epoch: Epoch(1), leader: open, replicas: vec![open] };
        Chain { sealed: vec![sealed], open }
    }

    fn remedy(chain: Chain, without: Without) -> Option<Wanted> {
        next_remedy("t", &[chain], LOST, without)
    }

    #[test]
    fn the_open_segment_is_sealed_before_sealed_ones_are_given_up() {
        let first = remedy(chain_on(LOST, LOST), Without::AllSegments);
        assert!(matches!(first, Some(Wanted::UnsafeSeal { .. })));
        let second = remedy(chain_on(LOST, OTHER), Without::AllSegments);
        assert!(matches!(second, Some(Wanted::GiveUpSegments { .. })));
        assert!(remedy(chain_on(OTHER, OTHER), Without::AllSegments).is_none());
    }

    #[test]
    fn a_sealed_segment_stays_if_its_node_returns_or_the_bucket_has_it() {
        let mut chain = chain_on(LOST, OTHER);
        assert!(remedy(chain.clone(), Without::OpenSegments).is_none());
        chain.sealed[0].is_in_bucket = true;
        assert!(remedy(chain, Without::AllSegments).is_none());
    }
}
