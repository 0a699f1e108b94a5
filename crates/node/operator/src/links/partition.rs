//! The state and the figures of one linked partition, as its leader reports them.

use std::sync::Arc;

use walrus_admin_api::link::{LinkPartition, LinkState};
use walrus_broker::{Broker, partition::Partition};
use walrus_link::settings::Settings;
use walrus_links::{
    source::Halt,
    state::{Backlog, Progress, elapsed_ms},
};
use walrus_metadata::{
    Chain, Topic,
    link::{LinkedTopic, Stage, Stop},
};
use walrus_types::{TimestampMs, TopicPartition};

/// The greatest number of open transactions that are listed for a partition.
const TRANSACTIONS_MAX: usize = 10;

/// A linked partition that this node leads.
pub(super) struct LedPartition<'a> {
    pub id: TopicPartition,
    pub topic: &'a Arc<Topic>,
    pub linked: &'a LinkedTopic,
    pub chain: &'a Chain,
    pub settings: &'a Settings,
    pub progress: &'a Progress,
}

impl LedPartition<'_> {
    pub(super) fn status(&self, broker: &Broker) -> LinkPartition {
        let Self { id, topic, linked, chain, progress, .. } = *self;
        let (state, problem) = self.state();
        let loaded = broker.partitions().loaded(id);
        let end = loaded.as_ref().map(|partition| partition.high_watermark_seen());
        let is_mirror = chain.is_mirror();
        let has_contact = progress.route.is_some();

        // A promoted partition that sends nothing back has nothing to catch up with, and neither
        // has a mirror that its source is still copying.
        let is_ahead = matches!(progress.problem.why(), Some(Halt::CatchingUp { .. }));
        let is_copied = (is_mirror || linked.is_reversed) && !is_ahead;
        let is_behind = is_copied && (progress.behind.is_some() || !has_contact);
        let lag = match end.zip(progress.source_end) {
            _ if !is_copied => Some(0),
            Some((ours, theirs)) if has_contact => Some(ours.0.abs_diff(theirs.0)),
            _ => None,
        };

        let now = broker.clock.now();
        let age_ms = |at: TimestampMs| u64::try_from(now.0.saturating_sub(at.0)).unwrap_or(0);
        let newest = progress.newest.filter(|at| at.0 > 0);
        let lag_ms = if is_behind { progress.complete_at.max(newest).map_or(0, age_ms) } else { 0 };
        let overtaken_in_ms = match newest {
            Some(newest) if is_mirror && is_behind => {
                // A negative retention means that the source deletes nothing.
                let retention_ms = u64::try_from(broker.view(topic).config.retention_ms).ok();
                retention_ms.map(|retention_ms| retention_ms.saturating_sub(age_ms(newest)))
            }
            _ => None,
        };
        LinkPartition {
            partition: id.partition.0,
            state,
            is_mirror,
            is_damaged: !broker.replicas.damage_in(id).is_empty(),
            problem,
            end,
            source_end: progress.source_end,
            cut: chain.link_cut(),
            lag,
            lag_ms,
            catch_up_ms: progress.behind.zip(lag).and_then(|(then, lag)| catch_up_ms(then, lag)),
            overtaken_in_ms,
            quiet_ms: progress.written_at.map_or(0, elapsed_ms),
            failing_ms: progress.problem.for_ms(),
            open_transactions: loaded.as_deref().map(open_transactions).unwrap_or_default(),
        }
    }

    /// The state, and a sentence about its cause.
    ///
    /// Several states may apply at once, and the gravest one is shown. So the checks run through the
    /// table of states in `docs/links.md` roughly from its last row to its first.
    fn state(&self) -> (LinkState, Option<String>) {
        let Self { chain, progress, settings, .. } = *self;
        let asked = self.asked_state();
        let is_watched = matches!(asked, LinkState::Promoted | LinkState::FailedOver);

        if let Some(stop) = chain.linked().and_then(|linked| linked.stop.as_ref()) {
            return (state_after_stop(stop), Some(stop.to_string()));
        }
        if is_watched && let Some(why) = self.written_after_cut() {
            return (LinkState::SourceWrittenAfterCut, Some(why));
        }
        // A failover expects its source to fail, and a promoted topic may be deleted there.
        let problem = progress.problem.why();
        let has_lost_source = matches!(problem, Some(Halt::Gone | Halt::Recreated));
        if asked == LinkState::FailedOver || (is_watched && has_lost_source) {
            return (asked, None);
        }
        // A paused link tries nothing, so what follows would be out of date.
        if settings.is_paused {
            return (LinkState::Paused, None);
        }
        if let Some(why) = problem {
            return (state_after_halt(why), Some(why.to_string()));
        }
        if asked == LinkState::Copying && chain.linked().is_some_and(|linked| linked.is_stale) {
            let why =
                "compaction at the source may have removed tombstones before they were copied";
            return (LinkState::Stale, Some(why.to_owned()));
        }
        let has_compared = progress.route.is_some() && !progress.only_watches;
        if matches!(asked, LinkState::Copying | LinkState::Reversed) && !has_compared {
            return (LinkState::Unknown, None);
        }
        (asked, None)
    }

    /// The state if all is well: what the operator has asked for, or the way there.
    fn asked_state(&self) -> LinkState {
        match (self.chain.is_mirror(), self.linked.stage) {
            (true, Stage::Mirror) => LinkState::Copying,
            (true, _) => LinkState::Promoting,
            (false, Stage::Mirror) => LinkState::Demoting,
            (false, _) if self.linked.is_reversed => LinkState::Reversed,
            (false, Stage::Promoted) => LinkState::Promoted,
            (false, Stage::FailedOver) => LinkState::FailedOver,
        }
    }

    /// A sentence about the records that only the source has, if there are any.
    fn written_after_cut(&self) -> Option<String> {
        if !self.progress.has_foreign {
            return None;
        }
        let cut = self.chain.link_cut()?;
        let last = self.progress.source_end?.plus(-1);
        if last < cut {
            return Some(format!(
                "the source has other records than this cluster, up to offset {last}"
            ));
        }
        Some(format!("the source has records at offsets {cut} to {last} that are not here"))
    }
}

fn state_after_stop(stop: &Stop) -> LinkState {
    match stop {
        Stop::Diverged(_) | Stop::MarkerLost(_) => LinkState::Diverged,
        Stop::Missed(_) | Stop::Unreadable(..) | Stop::OtherWriter(_) => LinkState::Stopped,
    }
}

fn state_after_halt(halt: &Halt) -> LinkState {
    match halt {
        Halt::CatchingUp { .. } => LinkState::Demoting,
        Halt::Gone => LinkState::SourceGone,
        Halt::Recreated => LinkState::SourceRecreated,
        _ => LinkState::Failing,
    }
}

/// The time for the remaining `lag`, at the speed since the partition fell behind. `None` unless
/// the lag has shrunk since then.
fn catch_up_ms(backlog: Backlog, lag: u64) -> Option<u64> {
    let gained = backlog.lag.checked_sub(lag)?;
    elapsed_ms(backlog.since).saturating_mul(lag).checked_div(gained)
}

/// The producer ids of the first open transactions.
fn open_transactions(partition: &Partition) -> Vec<i64> {
    partition.with_leader(|leader| {
        let open = leader.producers().transactions().open();
        open.keys().take(TRANSACTIONS_MAX).map(|producer| producer.0).collect()
    })
}
