//! The replicas of internal topics, where Kafka's defaults or its topics differ from those here.

use walrus_types::internal_topics::GROUPS_TOPIC;

use super::{given::Entry, translation::Translation};

/// The replication factor of Kafka's internal topics, whatever that of other topics is.
const KAFKAS_FACTOR: i16 = 3;

const OFFSETS_FACTOR: &str = "topics.offsets-replication-factor";
const TRANSACTIONS_FACTOR: &str = "topics.transactions-replication-factor";
const TRANSACTIONS_MIN_INSYNC: &str = "topics.transactions-min-insync-replicas";

/// Needs the result of `quorum.rs`, which must not take these defaults for evidence of others.
pub(super) fn translate(translation: &mut Translation) {
    if translation.config.topics.replication_factor < KAFKAS_FACTOR {
        for key in [OFFSETS_FACTOR, TRANSACTIONS_FACTOR] {
            if translation.origin(key).is_none() {
                translation.set(key, &KAFKAS_FACTOR.to_string(), "Kafka's default");
            }
        }
    }
    remark_on_default_factor(translation);
    share_groups(translation);
    let least = translation.config.text_of(TRANSACTIONS_MIN_INSYNC);
    let stops_transactions = !matches!(least.as_str(), "0" | "1") && is_alone(translation);
    if stops_transactions
        && translation.has_earlier_data()
        && let Some(label) = translation.origin(TRANSACTIONS_MIN_INSYNC)
    {
        translation.set(TRANSACTIONS_MIN_INSYNC, "0", &label);
        translation.break_promise(&label, "a single node has one replica", "set it to 1");
    }
}

/// Kafka's default is one replica. More protect more, but they also cost more.
fn remark_on_default_factor(translation: &mut Translation) {
    let has_default = translation.origin("topics.replication-factor").is_none();
    if has_default && !is_alone(translation) && !translation.config.node.controller_only {
        let factor = translation.config.topics.replication_factor;
        let remark = format!("it is not set, so the default is {factor}; in Kafka it is 1");
        translation.remark(&translation.label("default.replication.factor"), &remark);
    }
}

/// Share groups store their state with the offsets, so that topic gets the stricter values.
fn share_groups(translation: &mut Translation) {
    if let Some((label, factor)) =
        take_number(translation, "share.coordinator.state.topic.replication.factor")
    {
        raise_offsets_factor(translation, factor, &label);
    }
    let Some((label, least)) = take_number(translation, "share.coordinator.state.topic.min.isr")
    else {
        return;
    };
    if least <= translation.config.topics.min_insync_replicas {
        return;
    }
    if is_alone(translation) {
        let why = "share groups store their state with the offsets of all groups, so with a single \
                   node no group could commit";
        translation.break_promise(&label, why, "set it to 1");
        return;
    }
    translation.set("topics.offsets-min-insync-replicas", &least.to_string(), &label);
    raise_offsets_factor(translation, least, &label);
}

fn raise_offsets_factor(translation: &mut Translation, factor: i16, label: &str) {
    if factor > translation.config.topics.replication_factor_of(GROUPS_TOPIC) {
        translation.set(OFFSETS_FACTOR, &factor.to_string(), label);
    }
}

fn take_number(translation: &mut Translation, name: &str) -> Option<(String, i16)> {
    let Entry { label, value } = translation.take(name)?;
    let Ok(number) = value.parse() else {
        translation.break_promise(&label, "it must be a number of replicas", "correct it");
        return None;
    };
    Some((label, number))
}

fn is_alone(translation: &Translation) -> bool {
    let cluster = &translation.config.cluster;
    !cluster.expects_others() && !cluster.zookeeper_required && !translation.given.names_peers
}
