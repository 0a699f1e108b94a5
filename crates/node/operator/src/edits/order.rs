//! The order of edits. Between two of them no topic keeps less, and no client may do more, than
//! before the first or after the last. So they can be interrupted anywhere.

use walrus_admin_api::edit::{Edit, Values};
use walrus_config::{
    Config,
    dynamic::{self, Overrides},
    topic::CLEANUP_POLICY,
};
use walrus_types::NodeId;

/// Edits are carried out in the order of these stages.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    Settings,
    /// A schema has to exist before a topic validates its records with it.
    Schemas,
    Configs,
    /// A default is lowered only after topics have got longer retentions of their own.
    LowerLimits,
    AddDenial,
    AddPermission,
    RemovePermission,
    RemoveDenial,
    /// The replication factor changes before partitions are added, which then need no copy.
    Replicas,
    Topics,
    Deletions,
    /// A link can be deleted only after its mirrors are.
    Links,
    /// Users come last, because the user who edits may lose the permission to edit.
    Users,
}

/// Sorts edits by stage. Settings that lower a limit become an edit of their own.
pub(super) fn ordered(config: &Config, overrides: &Overrides, edits: Vec<Edit>) -> Vec<Edit> {
    let mut staged = Vec::with_capacity(edits.len());
    let drops_policy = edits.iter().any(drops_own_policy);
    for mut edit in edits {
        let stage = match &mut edit {
            Edit::Settings { node, values } => {
                let is_lower = |name: &String, value: &mut Option<String>| {
                    lowered(config, overrides, (*node, name, value.as_deref())).is_some()
                };
                let lower: Values = values.extract_if(.., is_lower).collect();
                for (name, value) in &lower {
                    // A topic that loses its own policy must not inherit the old default meanwhile.
                    if drops_policy
                        && dynamic::key_of(name) == Ok(dynamic::CLEANUP_POLICY)
                        && let Some(safest) =
                            lowered(config, overrides, (*node, name, value.as_deref()))
                    {
                        values.insert(name.clone(), Some(safest));
                    }
                }
                if !lower.is_empty() {
                    staged
                        .push((Stage::LowerLimits, Edit::Settings { node: *node, values: lower }));
                }
                Stage::Settings
            }
            Edit::TopicConfigs { .. } | Edit::GroupConfigs { .. } | Edit::Quotas { .. } => {
                Stage::Configs
            }
            Edit::AddAcl { rule } if rule.permission.eq_ignore_ascii_case("deny") => {
                Stage::AddDenial
            }
            Edit::AddAcl { .. } => Stage::AddPermission,
            Edit::Schema { .. }
            | Edit::SchemaConfig { .. }
            | Edit::DeleteSubject { .. }
            | Edit::SkipSchemaIds { .. } => Stage::Schemas,
            Edit::RemoveAcl { rule } if rule.permission.eq_ignore_ascii_case("deny") => {
                Stage::RemoveDenial
            }
            Edit::RemoveAcl { .. } => Stage::RemovePermission,
            Edit::ReplicationFactor { .. } | Edit::Unpin { .. } => Stage::Replicas,
            Edit::CreateTopic { .. } | Edit::Partitions { .. } => Stage::Topics,
            Edit::DeleteTopic { .. } | Edit::DeleteRecords { .. } => Stage::Deletions,
            Edit::Link { .. } | Edit::DeleteLink { .. } => Stage::Links,
            Edit::User { .. } | Edit::DeleteUser { .. } => Stage::Users,
        };
        staged.push((stage, edit));
    }
    staged.sort_by(|left, right| left.0.cmp(&right.0));
    staged.into_iter().map(|(_, edit)| edit).collect()
}

/// Whether the edit makes a topic inherit its `cleanup.policy`.
fn drops_own_policy(edit: &Edit) -> bool {
    matches!(edit, Edit::TopicConfigs { values, .. } if values.get(CLEANUP_POLICY) == Some(&None))
}

/// If the new value of a setting deletes something that the old one keeps, returns a value that
/// deletes nothing that either keeps. A new value of `None` removes the setting.
fn lowered(
    config: &Config,
    overrides: &Overrides,
    (node, name, value): (Option<NodeId>, &str, Option<&str>),
) -> Option<String> {
    let key = dynamic::key_of(name).ok()?;
    let reach = dynamic::reach(key)?;
    let mut after = overrides.clone();
    let parsed = value.and_then(|text| dynamic::read(key, name, text).ok());
    after.change(node, key, parsed.as_deref());
    let old = config.under(overrides).config.text_of(key);
    let new = config.under(&after).config.text_of(key);
    reach.safest(&[&old, &new]).filter(|safest| *safest != new)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_topic_inherits_a_policy_that_it_has_neither_before_nor_after() {
        let default = |policy: &str| {
            let values = [("log.cleanup.policy".to_owned(), Some(policy.to_owned()))].into();
            Edit::Settings { node: None, values }
        };
        let values = [(CLEANUP_POLICY.to_owned(), None)].into();
        let topic = Edit::TopicConfigs { topic: "a".into(), values };
        let edits = vec![default("compact"), topic.clone()];
        let all = ordered(&Config::default(), &Overrides::default(), edits);
        assert_eq!(all, [default(""), topic, default("compact")]);
    }

    #[test]
    fn a_default_is_raised_before_topics_change_and_lowered_after() {
        let mut overrides = Overrides::default();
        overrides.cluster.insert("topics.retention-ms".into(), "30d".into());
        for (value, is_first) in
            [(Some("-1"), true), (Some("40d"), true), (Some("8d"), false), (None, false)]
        {
            let values = [("log.retention.ms".to_owned(), value.map(str::to_owned))].into();
            let setting = Edit::Settings { node: None, values };
            let topic = Edit::TopicConfigs { topic: "a".into(), values: Values::new() };
            let all = ordered(&Config::default(), &overrides, vec![topic.clone(), setting.clone()]);
            let at = |edit| all.iter().position(|staged| staged == edit).unwrap();
            assert_eq!(at(&setting) < at(&topic), is_first, "{value:?}");
        }
    }
}
