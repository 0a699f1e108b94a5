//! The order of edits. Between two of them no topic keeps less, and no client may do more, than
//! before the first or after the last. So they can be interrupted anywhere.

use walrus_admin_api::edit::{Edit, Values};
use walrus_config::{
    Config,
    dynamic::{self, Overrides, Reach, magnitude},
};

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
    for mut edit in edits {
        let stage = match &mut edit {
            Edit::Settings { node, values } => {
                let lower: Values = values
                    .extract_if(.., |name, value| lowers(config, overrides, name, value.as_deref()))
                    .collect();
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

/// Whether the value lowers a limit beyond which data is deleted. `None` removes the setting.
fn lowers(config: &Config, overrides: &Overrides, name: &str, value: Option<&str>) -> bool {
    let Some(key) =
        dynamic::key_of(name).ok().filter(|key| dynamic::reach(key) == Some(Reach::Greatest))
    else {
        return false;
    };
    let mut after = overrides.clone();
    after.cluster.remove(key);
    if let Some(text) = value
        && let Ok(parsed) = dynamic::read(key, name, text)
    {
        after.cluster.insert(key.to_owned(), parsed);
    }
    let old = magnitude(&config.under(overrides).config.text_of(key));
    let new = magnitude(&config.under(&after).config.text_of(key));
    new < old
}

#[cfg(test)]
mod tests {
    use super::*;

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
