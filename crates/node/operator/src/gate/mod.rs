//! The stop gate: lets one node stop at a time, and only while the cluster can spare it.
//!
//! Each node decides about its own stop, and is the only one that writes its lock. It first writes
//! the lock to the metadata, and then looks whether the stop is still safe, with the nodes that have
//! a lock counted as down. Of two nodes that do this at once, the later one in the metadata log sees
//! the lock of the earlier one, so they never both get a yes.
//!
//! `gate_memory.rs` has the exceptions, and `address.rs` collects the evidence for one of them.

mod address;
pub(crate) mod contacts;

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};
use tracing::{debug, info, warn};
use walrus_admin_api::{
    ApiError, Code,
    gate::{GateAction, GateAnswer, GateRequest},
};
use walrus_broker::ask::{self, AskError};
use walrus_host::{PerProcess, random};
use walrus_metadata::{
    Command, ConfigResource, NodeState, Reply, STOP_LOCK_CONFIG, SetConfigs, Work, stop_lock_config,
};
use walrus_types::TimestampMs;

use crate::{
    Operator, State,
    gate_memory::{Holder, MEMORY},
    impact,
    operations::{node_change::no_such_node, refusal::not_proposed},
    refusals::refusal,
};

/// A yes is valid for at least this long.
const YES_MIN: Duration = Duration::from_mins(5);
const YES_MAX: Duration = Duration::from_hours(24);
/// A lock lasts this much longer than was asked for, so that a caller who repeats its question does
/// not write to the metadata each time, and so that the clocks of the nodes may differ.
const LOCK_MARGIN: Duration = Duration::from_mins(5);
/// Two nodes that have both seen the lock of the other one pause for up to this time, so that they
/// do not collide again.
const COLLISION_PAUSE_MS_MAX: u64 = 500;
/// The time for another node to judge its stop twice, and to write its lock.
const ANSWER_MAX: Duration = Duration::from_secs(8);
const HOLDER_BYTES_MAX: usize = 128;
/// A smaller cluster can never spare a node, so its nodes only take turns.
const MEMBERS_MIN: usize = 3;
/// For this long after the removal of a node, a replacement may be on its way.
const REPLACEMENT_MS_MAX: u64 = 300_000;
const TICK: Duration = Duration::from_secs(1);

/// Whoever changes the lock of this node holds it.
static TURN: PerProcess<tokio::sync::Mutex<()>> = PerProcess::new(tokio::sync::Mutex::default);

/// Passes a request to the node that it is about.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct AskGate(pub(crate) GateRequest);

/// What must be true before a node gets the lock.
#[derive(Debug, Clone, Copy)]
enum Demand {
    /// Nothing stops or is at risk without the node.
    Safe { accepts_unreplicated: bool },
    /// No other node has the lock.
    Turn,
}

/// Answers the stop hook of this node. There is no `operator` while the node starts.
pub async fn may_stop(operator: Option<&Arc<Operator>>, state: &State) -> bool {
    if operator.is_some_and(|operator| members(operator) == 1) {
        return true;
    }
    let now = Instant::now();
    let exemption = MEMORY.lock().exemption(state, now);
    if let Some(why) = exemption {
        // `run` writes the lock as soon as it can, so that other nodes count this one as down.
        MEMORY.lock().allow(Holder::Hook, now + YES_MIN, now);
        info!(%why, "the node may stop");
        return true;
    }
    let locked = match (operator, state.reason()) {
        (Some(operator), None) => {
            let is_large = members(operator) >= MEMBERS_MIN || may_be_replacing(operator);
            // Waiting does not give a topic with one replica a second one.
            let demand =
                if is_large { Demand::Safe { accepts_unreplicated: true } } else { Demand::Turn };
            lock(operator, Holder::Hook, YES_MIN, demand).await
        }
        (_, why) => Err(why.unwrap_or_else(|| "the node is starting".to_owned())),
    };
    let Err(why) = locked else { return true };
    if MEMORY.lock().refuse(&why, Instant::now()) {
        warn!(
            why,
            "the node was asked to stop, and waits; walrusctl node release lets it stop \
             anyway"
        );
    }
    false
}

/// Carries out a request of the admin API, on the node that it is about.
///
/// # Errors
/// The node is unknown, does not respond or has no gate, or it rejects the request.
pub async fn request(
    operator: &Arc<Operator>,
    request: GateRequest,
) -> Result<GateAnswer, ApiError> {
    let node = request.node;
    if node == operator.broker.identity.node {
        return here(operator, &request).await;
    }
    if operator.broker.metadata().node(node).is_none_or(|known| known.state == NodeState::Removed) {
        return Err(no_such_node(node));
    }
    match ask::node(&operator.broker, node, AskGate(request), ANSWER_MAX).await {
        Ok(answer) => answer,
        Err(AskError::Unreadable(_)) => {
            Err(ApiError::new(Code::OlderNodes, format!("{node} is too old to have a stop lock"))
                .hint("upgrade it first"))
        }
        Err(why) => {
            let what = format!("{node} does not respond, and may still carry this out: {why}");
            Err(ApiError::new(Code::Unknown, what).hint("walrusctl cluster health"))
        }
    }
}

/// Carries out a request about this node.
pub(crate) async fn here(
    operator: &Arc<Operator>,
    request: &GateRequest,
) -> Result<GateAnswer, ApiError> {
    let node = operator.broker.identity.node;
    match request.action {
        GateAction::Lock => {
            if !(1..=HOLDER_BYTES_MAX).contains(&request.holder.len()) {
                let why = format!("a lock needs a holder of 1 to {HOLDER_BYTES_MAX} bytes");
                return Err(ApiError::new(Code::BadRequest, why));
            }
            let holder = Holder::Caller(request.holder.clone());
            let time = Duration::from_secs(request.seconds).clamp(YES_MIN, YES_MAX);
            let demand = Demand::Safe { accepts_unreplicated: request.accept_unreplicated };
            let reason = lock(operator, holder, time, demand).await.err();
            Ok(GateAnswer { node, may_stop: reason.is_none(), reason })
        }
        GateAction::Unlock => {
            let _turn = TURN.lock().await;
            let holder = Holder::Caller(request.holder.clone());
            MEMORY.lock().forget_yes((!request.holder.is_empty()).then_some(&holder));
            let may_stop = MEMORY.lock().yes(Instant::now()).is_some();
            if !may_stop {
                write_lock(operator, None).await?;
            }
            Ok(GateAnswer { node, may_stop, reason: None })
        }
        GateAction::Release => {
            let now = Instant::now();
            let mut memory = MEMORY.lock();
            if memory.waits_for(now).is_none() && memory.yes(now).is_none() {
                let why = format!("{node} does not wait at the stop gate");
                return Err(refusal(why).hint("walrusctl cluster health names the nodes that do"));
            }
            memory.allow(Holder::Released, now + YES_MIN, now);
            Ok(GateAnswer { node, may_stop: true, reason: None })
        }
    }
}

/// Keeps the memory and the lock up to date, until the broker stops.
pub(crate) async fn run(operator: Arc<Operator>) {
    let broker = &operator.broker;
    let note_service = async {
        loop {
            if operator.state() == State::Ready {
                MEMORY.lock().last_served = Some(Instant::now());
            }
            sleep(TICK).await;
        }
    };
    let keep_lock = async {
        loop {
            let turn = TURN.lock().await;
            match_lock_with_yes(&operator).await;
            drop(turn);
            sleep(TICK).await;
        }
    };
    let watch_address = async {
        if let Some(address) = &broker.config.node.gate_address {
            address::watch(broker, address).await;
        }
    };
    tokio::select! {
        _never = async { tokio::join!(note_service, keep_lock, watch_address) } => {}
        () = broker.draining() => {}
    }
}

fn members(operator: &Operator) -> usize {
    let metadata = operator.broker.metadata();
    metadata.nodes().iter().filter(|(_, node)| node.state != NodeState::Removed).count()
}

/// Between the removal of a lost node and its return, a cluster of three has two members.
fn may_be_replacing(operator: &Operator) -> bool {
    let now = operator.broker.clock.now();
    let metadata = operator.broker.metadata();
    metadata.operations().iter().any(|(_, operation)| {
        let end = operation.end.as_ref();
        matches!(operation.work, Work::Remove { .. })
            && end.is_none_or(|end| now.0.abs_diff(end.at.0) < REPLACEMENT_MS_MAX)
    })
}

/// Takes the lock, so that this node may stop within `time`. The error says why it may not.
async fn lock(
    operator: &Arc<Operator>,
    holder: Holder,
    time: Duration,
    demand: Demand,
) -> Result<(), String> {
    let _turn = TURN.lock().await;
    let node = operator.broker.identity.node;
    let now = Instant::now();
    let earlier = MEMORY.lock().yes(now).cloned();
    // Two rolling restarts would otherwise both restart this node, and one of them too late.
    if holder != Holder::Hook && earlier.as_ref().is_some_and(|yes| yes.holder != holder) {
        let next = format!("if that restart has ended: walrusctl node unlock {}", node.0);
        return Err(format!("somebody else has taken the stop lock for {node}; {next}"));
    }
    judge(operator, demand).await?;
    contacts::check(&operator.broker).await?;

    let until = earlier.map_or(now + time, |yes| yes.until.max(now + time));
    let remaining = until.duration_since(now);
    if !has_lock(operator, remaining) {
        write_lock(operator, Some(remaining)).await.map_err(|why| why.message)?;
        if let Err(why) = judge(operator, demand).await {
            match_lock_with_yes(operator).await;
            sleep(Duration::from_millis(random::range(0..COLLISION_PAUSE_MS_MAX))).await;
            return Err(why);
        }
        info!("the node has taken the stop lock, and may stop");
    }
    MEMORY.lock().allow(holder, until, now);
    Ok(())
}

/// Fails with the reason unless this node may stop now.
async fn judge(operator: &Arc<Operator>, demand: Demand) -> Result<(), String> {
    let node = operator.broker.identity.node;
    let accepts_unreplicated = matches!(demand, Demand::Safe { accepts_unreplicated: true });
    let impact = impact::of(operator, BTreeSet::from([node]), accepts_unreplicated).await;
    let impact = impact.map_err(|why| why.message)?;
    match (demand, impact.locked.first()) {
        (Demand::Safe { .. }, _) if impact.safe => Ok(()),
        (Demand::Safe { .. }, _) => Err(format!("without {node}, {}", impact.reasons())),
        (Demand::Turn, None) => Ok(()),
        (Demand::Turn, Some(other)) => Err(format!("{other} has the stop lock")),
    }
}

/// Writes the lock for a yes that was given without one, and removes a lock that belongs to no yes:
/// that of an earlier process, of a lost race, or of a request that was broken off.
async fn match_lock_with_yes(operator: &Operator) {
    let now = Instant::now();
    let remaining = MEMORY.lock().yes(now).map(|yes| yes.until.duration_since(now));
    if remaining.is_some_and(|remaining| has_lock(operator, remaining)) {
        return;
    }
    if let Err(why) = write_lock(operator, remaining).await {
        debug!(%why, "cannot update the stop lock now; will retry");
    }
}

/// Whether the lock of this node lasts for `time` from now.
fn has_lock(operator: &Operator, time: Duration) -> bool {
    let metadata = operator.broker.metadata();
    let node = metadata.node(operator.broker.identity.node);
    node.is_some_and(|node| node.has_stop_lock(after(operator, time)))
}

fn after(operator: &Operator, time: Duration) -> TimestampMs {
    let ms = i64::try_from(time.as_millis()).unwrap_or(i64::MAX);
    TimestampMs(operator.broker.clock.now().0.saturating_add(ms))
}

/// Writes a lock that lasts for `time`, or removes it. Afterwards this node's metadata has the change,
/// and so all locks that were written before it.
async fn write_lock(operator: &Operator, time: Option<Duration>) -> Result<(), ApiError> {
    let broker = &operator.broker;
    let me = &broker.identity;
    let lock =
        time.map(|time| stop_lock_config(me.broker_epoch, after(operator, time + LOCK_MARGIN)));
    let is_written = || {
        let metadata = broker.metadata();
        metadata.node(me.node).and_then(|node| node.configs.get(STOP_LOCK_CONFIG)) == lock.as_ref()
    };
    if is_written() {
        return Ok(());
    }
    operator.need_quorum()?;
    let resource = ConfigResource::Node(me.node);
    let changes = vec![(STOP_LOCK_CONFIG.to_owned(), lock.clone())];
    let command = Command::SetConfigs(vec![SetConfigs { resource, changes }]);
    let reply = broker.raft.propose(&command).await.map_err(|why| not_proposed(&why))?;
    if let Reply::ConfigsSet(results) = &reply
        && let Some(Err(why)) = results.first()
    {
        return Err(refusal(format!("the stop lock cannot be written: {why}")));
    }
    if is_written() {
        return Ok(());
    }
    Err(ApiError::new(Code::Unknown, "this node has not applied its stop lock yet"))
}
