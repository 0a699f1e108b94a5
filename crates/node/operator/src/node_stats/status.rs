//! What this node says of itself in the health check.

use tokio::time::Instant;
use walrus_admin_api::{
    cluster::{Identity, SelfStatus},
    finding::{FindingCode, note},
    health::Finding,
    probe::ClientContact,
};
use walrus_broker::{INTERNAL_TOPICS, disks::FLUSH_HANGS, gc};
use walrus_config::dynamic::Disagreement;
use walrus_diagnosis::health::{reported, troubles};
use walrus_metadata::features::FeatureLevel;
use walrus_wire::Api;

use crate::{Operator, State, gate_memory, limits, transactions::held, users};

/// The status of a node that has not opened its data.
pub fn bare(state: &State) -> SelfStatus {
    SelfStatus {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        state: state.name().to_owned(),
        reason: state.reason(),
        detail: state.detail(),
        waits_for_cluster: matches!(state, State::WaitsForCluster(_)),
        feature_level: FeatureLevel::NEWEST.0,
        ..SelfStatus::default()
    }
}

/// The finding for a setting that must be equal on all nodes, and is not.
pub(crate) fn settings_differ(setting: &Disagreement) -> Finding {
    let Disagreement { key, values, applies, set_alone, awaits_upgrade } = setting;
    let finding = troubles::settings_differ(key, values, applies.as_deref());
    if *awaits_upgrade {
        return finding
            .next("older nodes do not know it, so finish the upgrade: walrusctl cluster features");
    }
    match set_alone.first() {
        Some(node) => finding.next(format!(
            "set it for the cluster, and remove it for single nodes: walrusctl config unset {key} --node {node}"
        )),
        None => finding,
    }
}

/// The finding for an ACL whose user looks like a group, unless there is a user of that name.
fn foreign_principal(operator: &Operator) -> Option<Finding> {
    let metadata = operator.broker.metadata();
    let security = metadata.security();
    let is_unknown = |principal: &&str| {
        principal.strip_prefix("User:").is_some_and(|name| security.users().get(name).is_none())
    };
    let principals = security.rules().iter().map(|rule| rule.principal.as_str());
    troubles::foreign_principal(principals.filter(is_unknown))
}

fn user_groups_unused(operator: &Operator) -> Option<Finding> {
    if operator.broker.config.oauth.groups_claim.is_some() {
        return None;
    }
    let metadata = operator.broker.metadata();
    let user_group = metadata.security().any_user_group()?;
    Some(troubles::user_groups_unused(operator.broker.identity.node, user_group))
}

/// The internal topics that were created before their settings asked for more replicas.
fn internal_topic_factors(operator: &Operator) -> Vec<Finding> {
    let metadata = operator.broker.metadata();
    let settings = operator.broker.settings();
    // A cluster with fewer nodes could not take the advice.
    let nodes = i16::try_from(metadata.active_total()).unwrap_or(i16::MAX);
    let mut found = Vec::new();
    for name in INTERNAL_TOPICS {
        let Some(topic) = metadata.topic_named(name) else { continue };
        let own = settings.config.topics.internal.of(name);
        let Some(wanted) = own.replication_factor().or(own.min_insync_replicas()) else {
            continue;
        };
        let factor = topic.replicas_target.into();
        found.extend(troubles::internal_topic_factor(name, factor, wanted.min(nodes)));
    }
    found
}

pub fn of(operator: &Operator, state: &State) -> SelfStatus {
    let broker = &operator.broker;
    let me = &operator.broker.identity;
    let disk_full = broker.store.stats().disk_full;
    let (full_in_ms, slow_flush_us) = {
        let windows = operator.windows.lock();
        let full_in_ms = if disk_full { None } else { windows.full_in_ms() };
        (full_in_ms, windows.slow_flush_us())
    };
    let mut found: Vec<_> =
        full_in_ms.and_then(|ms| troubles::disk_filling(me.node, ms)).into_iter().collect();
    found.extend(operator.client_troubles.lock().iter().cloned());
    found.extend(gate_memory::MEMORY.lock().trouble(me.node, Instant::now()));
    found.extend(operator.lags.watched().troubles.iter().cloned());
    if !disk_full {
        found.extend(operator.history.any_problem().map(|why| troubles::no_history(me.node, &why)));
    }
    found.extend(broker.settings().disagreements.iter().map(settings_differ));
    found.extend(troubles::promises_not_kept(me.node, &broker.config.node.unkept_promises));
    found.extend(internal_topic_factors(operator));
    found.extend(foreign_principal(operator));
    found.extend(user_groups_unused(operator));
    let hangs = Some(broker.flush_age()).filter(|age| *age >= FLUSH_HANGS);
    let listed_peers = broker.config.cluster.peers.len();
    SelfStatus {
        listed_peers: (listed_peers > 0).then_some(listed_peers),
        identity: Some(Identity {
            node: me.node,
            storage: me.storage,
            cluster: me.cluster.to_string(),
            incarnation: me.broker_epoch,
        }),
        disk_full,
        retention_pause: gc::pause(broker),
        certificate_days: operator.certificate_days(),
        certificate_problem: operator.certificate_problem(),
        hanging: held::hanging(operator),
        damaged: broker.scrubs.damaged(),
        failing: broker.failing_partitions(),
        compaction_problem: broker.compactions.problem(),
        erasure_problem: broker.store.wal_erasure().problem,
        bucket_problem: broker.bucket.problem(),
        key_set_problem: operator.frontend.provider.problem(),
        awaits_restore: operator.frontend.awaits_restore(&broker.metadata()),
        slow_flush_us: slow_flush_us.max(hangs.and_then(|age| age.as_micros().try_into().ok())),
        probes: operator.probes.results(),
        client_contact: Some(client_contact(operator)),
        findings: findings(operator),
        troubles: troubles::merged(found),
        ..bare(state)
    }
}

/// How far clients have got with this node.
fn client_contact(operator: &Operator) -> ClientContact {
    let requests = operator.broker.metrics.read().requests;
    let has_any =
        |apis: &[Api]| requests.iter().any(|(api, count)| *count > 0 && apis.contains(api));
    if has_any(&[Api::Produce, Api::Fetch, Api::ShareFetch]) {
        ClientContact::Records
    } else if has_any(&[Api::Metadata]) {
        ClientContact::Metadata
    } else {
        ClientContact::Nothing
    }
}

fn findings(operator: &Operator) -> Vec<Finding> {
    let broker = &operator.broker;
    let mut all = limits::near(operator);
    let flush = operator.windows.lock().latencies(crate::windows::Window::Now).flush;
    let flush_ms = flush.map_or(0, |flush| flush.p50_us / 1_000);
    let load = operator.frontend.overload.view();
    all.extend(walrus_diagnosis::health::overload::findings(broker.identity.node, &load, flush_ms));
    let refusal =
        operator.certificates.as_ref().and_then(crate::certificates::Certificates::refusal);
    all.extend(
        refusal.map(|flaw| {
            reported::certificate_refused(broker.identity.node, &flaw.cause, &flaw.next)
        }),
    );
    // This is only a note, because users may be created before a running cluster is secured.
    if let Some(what) = users::login_off(broker) {
        let finding = note(FindingCode::LoginOff, broker.identity.node, what);
        all.push(finding.next(users::LOGIN_OFF_NEXT));
    }
    all.extend(crate::disks::findings(broker));
    all.extend(crate::quarantine::findings(broker));
    all.extend(crate::lost_records::findings(operator));
    all.extend(crate::unproven::findings(&broker.history));
    all.extend(crate::schemas::usage::findings(operator));
    all.extend(crate::links::status::findings(operator));
    // Without the quorum nobody fences the nodes that have stopped.
    if operator.silent_ms().is_none() {
        all.extend(operator.reach.findings(broker));
    }
    all.extend(reported::unreadable(broker.identity.node, &broker.bucket.unreadable_segments()));
    if let Some(oldest) = broker.bucket.behind() {
        all.push(reported::backup_behind(broker.identity.node, &oldest));
    }
    all
}
