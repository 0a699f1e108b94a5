//! The command that takes back an entry of the journal.
//!
//! The journal has text. Where that is cut or can be read in two ways, there is no command.

use walrus_admin_api::{acl, definition::QuotaEntity, edit::Edit, in_shell, security::Rule};
use walrus_metadata::{
    OWN_CONFIGS,
    journal::{REPLICATION_FACTOR, Subject, Value},
};

pub(super) fn command(Value { of, name, key, old, new }: &Value) -> Option<String> {
    let is_cut = [name, key].into_iter().chain(old).any(|text| text.ends_with('…'));
    // A name must not become a flag.
    if is_cut || name.starts_with('-') || OWN_CONFIGS.contains(&key.as_str()) {
        return None;
    }
    let values = [(key.clone(), old.clone())].into();
    let name = name.clone();
    let edit = match of {
        Subject::ClusterConfig => Edit::Settings { node: None, values },
        Subject::NodeConfig(node) => Edit::Settings { node: Some(*node), values },
        Subject::GroupConfig => Edit::GroupConfigs { group: name, values },
        Subject::TopicConfig => Edit::TopicConfigs { topic: name, values },
        Subject::Topic if key == REPLICATION_FACTOR => {
            Edit::ReplicationFactor { topic: name, to: old.as_ref()?.parse().ok()? }
        }
        Subject::Quota => Edit::Quotas { entity: entity(&name)?, values },
        Subject::Acl if new.is_some() => Edit::RemoveAcl { rule: rule(&name, key)? },
        Subject::Acl => Edit::AddAcl { rule: rule(&name, key)? },
        Subject::Group => {
            let place = in_shell(key.strip_prefix("offset of ")?);
            let offset = old.as_ref()?.parse::<u64>().ok()?;
            return Some(format!(
                "walrusctl group reset {} --topic={place} --to {offset}",
                in_shell(&name)
            ));
        }
        Subject::User if key == "role" => {
            return Some(format!(
                "walrusctl user role {} {}",
                in_shell(&name),
                old.as_deref().unwrap_or("none")
            ));
        }
        Subject::Topic | Subject::User | Subject::Link | Subject::Schema | Subject::Command => {
            return None;
        }
    };
    edit.commands().pop()
}

/// Parses a text like `user=alice,client-id=app`.
fn entity(text: &str) -> Option<QuotaEntity> {
    let mut entity = QuotaEntity::default();
    let (kind, mut name) = text.split_once('=')?;
    if kind == "user"
        && let Some((user, id)) = name.split_once(",client-id=")
    {
        name = user;
        entity.client_id = Some(id.to_owned());
    }
    *entity.part_mut(kind)? = Some(name.to_owned());
    Some(entity)
}

/// Parses a key like `ACL "allow User:alice to read topic orders* from 10.0.0.1"`.
fn rule(principal: &str, key: &str) -> Option<Rule> {
    let (permission, rest) = key.strip_prefix("ACL \"")?.strip_suffix('"')?.split_once(' ')?;
    let words: Vec<&str> = rest.strip_prefix(principal)?.split(' ').collect();
    let (operation, resource, name, host) = match words[..] {
        ["", "to", operation, resource, name] => (operation, resource, name, "*"),
        ["", "to", operation, resource, name, "from", host] => (operation, resource, name, host),
        _ => return None,
    };
    acl::rules(permission, principal, operation, &[format!("{resource}:{name}")], host).ok()?.pop()
}
