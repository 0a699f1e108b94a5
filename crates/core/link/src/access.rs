//! Makes the ACLs, quotas and users of a cluster equal to those of its source.
//!
//! Unless the link is told to copy administrators too, it does not change who may manage this
//! cluster. It then also leaves the passwords and ACLs of those principals in place: one of them
//! is the user with which the link back logs in, and the source need not know that user.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use serde::{Deserialize, Serialize};
use walrus_metadata::{
    Metadata,
    security::{
        self, Change, Mechanism, Operation, Permission, ResourceType, Rule, User, user_group_in,
    },
};
use walrus_quotas::{Entity, Kind, Rate, SetQuotas};
use walrus_types::planted;

/// The user in an ACL for all users.
const EVERYBODY: &str = "*";

/// The value of the setting `access`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "each is one word of the setting")]
pub struct Copied {
    pub acls: bool,
    pub quotas: bool,
    pub users: bool,
    /// Whether permissions on the cluster and roles follow too.
    pub admins: bool,
}

/// Who may do what in one cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Access {
    pub rules: BTreeSet<Rule>,
    pub quotas: Vec<(Entity, BTreeMap<Kind, Rate>)>,
    pub users: BTreeMap<String, User>,
    /// Kafka's protocol has no ACLs for subjects, and no passwords.
    pub is_from_kafka: bool,
}

/// What makes this cluster follow its source.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Following {
    /// Each list is made only after the one before it has succeeded. So nobody is ever allowed what
    /// both the old and the new ACLs deny.
    pub security: [Vec<Change>; 3],
    pub quotas: Vec<SetQuotas>,
    /// A sentence for each difference that stays.
    pub left_out: Vec<String>,
    /// A sentence for each difference that may allow somebody more than the source does.
    pub warnings: Vec<String>,
}

impl Copied {
    /// Reads words with commas between them. `None` if one is unknown, or has no effect.
    pub fn of(words: &str) -> Option<Self> {
        let mut copied = Self::default();
        for word in words.split(',') {
            match word.trim().to_ascii_lowercase().as_str() {
                "acls" => copied.acls = true,
                "quotas" => copied.quotas = true,
                "users" => copied.users = true,
                "admins" => copied.admins = true,
                "none" | "" => {}
                _ => return None,
            }
        }
        // Administrators are ACLs and users, so that word alone would copy nothing.
        (!copied.admins || copied.acls || copied.users).then_some(copied)
    }
}

impl Following {
    /// The ACLs and passwords that would be removed, in words.
    pub fn removals(&self) -> impl Iterator<Item = String> {
        self.security.iter().flatten().filter_map(|change| {
            if let Change::RemoveRule(rule) = change {
                Some(format!("the ACL {rule}"))
            } else if let Change::DeleteCredential { user, mechanism } = change {
                Some(format!("the password of {user} for {mechanism}"))
            } else {
                None
            }
        })
    }
}

impl fmt::Display for Copied {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { acls, quotas, users, admins } = *self;
        let all = [("acls", acls), ("quotas", quotas), ("users", users), ("admins", admins)];
        let words: Vec<_> =
            all.iter().filter(|(_, is_set)| *is_set).map(|(word, _)| *word).collect();
        f.write_str(&words.join(","))
    }
}

impl Access {
    pub fn of(metadata: &Metadata) -> Self {
        let quotas =
            metadata.quotas().iter().map(|(entity, rates)| (entity.clone(), rates.clone()));
        Self {
            rules: metadata.security().rules().clone(),
            quotas: quotas.collect(),
            users: metadata.security().users().clone(),
            is_from_kafka: false,
        }
    }

    /// Keeps only the salt of each password, which every client learns when it logs in. It shows
    /// whether a password is a copy of another one.
    #[must_use]
    pub fn without_keys(mut self) -> Self {
        for credential in self.users.values_mut().flat_map(|user| user.credentials.values_mut()) {
            credential.stored_key.clear();
            credential.server_key.clear();
        }
        self
    }

    /// The changes that give this cluster the access of `source`. `super_users` are principals.
    pub fn follow(&self, source: &Self, copied: Copied, super_users: &[String]) -> Following {
        let administrators =
            if copied.admins { BTreeSet::new() } else { self.administrators(super_users) };
        let mut following = Following::default();
        if copied.acls {
            self.follow_rules(source, copied, &administrators, &mut following);
        }
        if copied.users {
            self.follow_users(source, copied, &administrators, &mut following);
        }
        if copied.quotas {
            following.quotas = self.follow_quotas(source);
        }
        following
    }

    /// The principals that have a permission on this cluster as a whole, by their own name.
    pub fn administrators(&self, super_users: &[String]) -> BTreeSet<String> {
        let mut principals: BTreeSet<String> = super_users.iter().cloned().collect();
        for rule in self.rules.iter().filter(|rule| is_for_administrators(rule)) {
            principals.insert(rule.principal.clone());
        }
        for (name, _) in self.users.iter().filter(|(_, user)| user.role.is_some()) {
            principals.insert(self.principal_of(name));
        }
        // Otherwise one permission for everybody would keep all other such ACLs from being revoked.
        principals.remove(&security::user(EVERYBODY));
        principals
    }

    /// The principal for a name among the users, where user groups with a role are too.
    pub fn principal_of(&self, name: &str) -> String {
        let has_password = self.users.get(name).is_some_and(|user| !user.credentials.is_empty());
        if user_group_in(name).is_some() && !has_password {
            return name.to_owned();
        }
        security::user(name)
    }

    fn follow_rules(
        &self,
        source: &Self,
        copied: Copied,
        administrators: &BTreeSet<String>,
        following: &mut Following,
    ) {
        let [new_denials, permissions, old_denials] = &mut following.security;
        for rule in self.rules.difference(&source.rules) {
            let is_unknown_there = source.is_from_kafka && rule.resource == ResourceType::Subject;
            if is_unknown_there || planted::is("revocation-not-copied") {
                continue;
            }
            let is_protected = administrators.contains(&rule.principal)
                || (is_for_administrators(rule) && !copied.admins);
            if rule.permission != Permission::Allow {
                old_denials.push(Change::RemoveRule(rule.clone()));
            } else if is_protected {
                following.left_out.push(format!(
                    "the removal of the ACL {rule}, because that principal has a permission on \
                     this cluster"
                ));
            } else {
                permissions.push(Change::RemoveRule(rule.clone()));
            }
        }
        for rule in source.rules.difference(&self.rules) {
            if is_for_administrators(rule) && !copied.admins {
                following.left_out.push(format!(
                    "the ACL {rule}, because it would let that principal manage this cluster"
                ));
            } else if rule.permission == Permission::Allow {
                permissions.push(Change::AddRule(rule.clone()));
            } else if locks_out(rule, administrators) {
                following.left_out.push(format!(
                    "the ACL {rule}, because it could lock out an administrator of this cluster"
                ));
            } else {
                new_denials.push(Change::AddRule(rule.clone()));
            }
        }
    }

    fn follow_users(
        &self,
        source: &Self,
        copied: Copied,
        administrators: &BTreeSet<String>,
        following: &mut Following,
    ) {
        if source.is_from_kafka {
            let why = "users, because only Walrus 0.5 and later hands passwords to a link";
            following.left_out.push(why.to_owned());
            return;
        }
        let [_, changes, _] = &mut following.security;
        let nobody = User::default();
        let names: BTreeSet<&String> = self.users.keys().chain(source.users.keys()).collect();
        for name in names {
            let [ours, theirs] = [self, source].map(|site| site.users.get(name).unwrap_or(&nobody));
            if ours == theirs {
                continue;
            }
            if administrators.contains(&self.principal_of(name)) {
                following.left_out.push(format!(
                    "the password and the role of {name}, who may manage this cluster"
                ));
                continue;
            }
            changes.extend(password_changes(name, ours, theirs));
            if ours.role != theirs.role && copied.admins {
                changes.push(Change::SetRole { user: name.clone(), role: theirs.role });
            } else if ours.role != theirs.role {
                following.left_out.push(format!(
                    "the role of {name}, because it would let that user manage this cluster"
                ));
            }
        }
    }

    fn follow_quotas(&self, source: &Self) -> Vec<SetQuotas> {
        let mut by_entity = BTreeMap::<&Entity, BTreeMap<Kind, [Option<Rate>; 2]>>::new();
        for (side, site) in [self, source].into_iter().enumerate() {
            for (entity, rates) in &site.quotas {
                for (kind, rate) in rates {
                    by_entity.entry(entity).or_default().entry(*kind).or_default()[side] =
                        Some(*rate);
                }
            }
        }
        let mut sets = Vec::new();
        for (entity, rates) in by_entity {
            let differing = rates.into_iter().filter(|(_, [ours, theirs])| ours != theirs);
            let changes: Vec<_> = differing.map(|(kind, [_, theirs])| (kind, theirs)).collect();
            if !changes.is_empty() {
                sets.push(SetQuotas { entity: entity.clone(), changes });
            }
        }
        sets
    }
}

/// Ordinary producers of Kafka before 2.8 need `IdempotentWrite` on the cluster.
fn is_for_administrators(rule: &Rule) -> bool {
    rule.resource == ResourceType::Cluster
        && rule.permission == Permission::Allow
        && rule.operation != Operation::IdempotentWrite
}

/// No node knows who is in a user group, so it may contain any administrator.
fn locks_out(denial: &Rule, administrators: &BTreeSet<String>) -> bool {
    let is_for_several =
        denial.principal == security::user(EVERYBODY) || user_group_in(&denial.principal).is_some();
    denial.resource == ResourceType::Cluster
        && (administrators.contains(&denial.principal)
            || (is_for_several && !administrators.is_empty()))
}

fn password_changes(name: &str, ours: &User, theirs: &User) -> Vec<Change> {
    let mut changes = Vec::new();
    for mechanism in Mechanism::ALL {
        let user = name.to_owned();
        match (ours.credentials.get(&mechanism), theirs.credentials.get(&mechanism)) {
            (Some(_), None) => changes.push(Change::DeleteCredential { user, mechanism }),
            (old, Some(new)) if old != Some(new) => {
                changes.push(Change::SetCredential { user, mechanism, credential: new.clone() });
            }
            _ => {}
        }
    }
    changes
}

#[cfg(test)]
mod tests {
    use walrus_metadata::security::{CLUSTER, Credential, PatternType, Role, Security};

    use super::*;

    const ALL: Copied = Copied { acls: true, quotas: true, users: true, admins: false };

    fn rule(permission: Permission, user: &str, resource: ResourceType) -> Rule {
        Rule {
            resource,
            name: if resource == ResourceType::Cluster { CLUSTER } else { "orders" }.to_owned(),
            pattern: PatternType::Literal,
            principal: security::user(user),
            host: "*".to_owned(),
            operation: Operation::All,
            permission,
        }
    }

    fn user(salt: u8, role: Option<Role>) -> User {
        let credential = Credential {
            salt: vec![salt],
            iterations: 4096,
            stored_key: vec![1],
            server_key: vec![2],
        };
        User { credentials: BTreeMap::from([(Mechanism::ScramSha256, credential)]), role }
    }

    fn site(rules: &[Rule], users: &[(&str, User)]) -> Access {
        let users = users.iter().map(|(name, user)| ((*name).to_owned(), user.clone())).collect();
        Access { rules: rules.iter().cloned().collect(), users, ..Access::default() }
    }

    /// The access of `ours` after it has followed, and what was left out.
    fn followed(ours: &Access, source: &Access, copied: Copied) -> (Access, Vec<String>) {
        let everything = Copied { admins: true, ..ALL };
        let before = Access::default().follow(ours, everything, &[]);
        let following = ours.follow(source, copied, &[]);
        let mut state = Security::default();
        for change in before.security.iter().chain(&following.security).flatten() {
            state.apply(change).unwrap();
        }
        let rules = state.rules().clone();
        let users = state.users().clone();
        (Access { rules, users, ..Access::default() }, following.left_out)
    }

    #[test]
    fn revocations_denials_and_new_passwords_follow() {
        let ours = site(
            &[rule(Permission::Allow, "bob", ResourceType::Topic)],
            &[("bob", user(1, None)), ("eve", user(1, None))],
        );
        let source = site(
            &[rule(Permission::Deny, "eve", ResourceType::Subject)],
            &[("eve", user(2, None))],
        );
        assert_eq!(followed(&ours, &source, ALL), (source, Vec::new()));
    }

    #[test]
    fn administrators_follow_only_on_request_and_are_named_otherwise() {
        let of_link = [
            rule(Permission::Allow, "link", ResourceType::Cluster),
            rule(Permission::Allow, "link", ResourceType::Topic),
        ];
        let ours = site(&of_link, &[("link", user(1, None)), ("root", user(1, Some(Role::Admin)))]);
        let source = site(
            &[rule(Permission::Allow, "mallory", ResourceType::Cluster)],
            &[("root", user(2, Some(Role::Admin)))],
        );
        let (after, left_out) = followed(&ours, &source, ALL);
        assert_eq!((after, left_out.len()), (ours.clone(), 5));
        assert_eq!(followed(&ours, &source, Copied { admins: true, ..ALL }), (source, Vec::new()));
    }

    #[test]
    fn a_permission_of_everybody_on_the_cluster_holds_up_no_other_revocation() {
        let [on_cluster, on_topic] = [ResourceType::Cluster, ResourceType::Topic]
            .map(|resource| rule(Permission::Allow, "*", resource));
        let ours = site(&[on_cluster.clone(), on_topic], &[]);
        assert_eq!(followed(&ours, &Access::default(), ALL).0, site(&[on_cluster], &[]));
    }

    #[test]
    fn a_denial_that_would_lock_out_an_administrator_is_named_and_not_copied() {
        let ours = site(&[], &[("root", user(1, Some(Role::Admin)))]);
        let mut source = ours.clone();
        source.rules.insert(rule(Permission::Deny, "root", ResourceType::Cluster));
        let (after, left_out) = followed(&ours, &source, ALL);
        assert_eq!((after, left_out.len()), (ours, 1));
    }

    #[test]
    fn a_source_that_cannot_show_subjects_or_passwords_deletes_none() {
        let denial = rule(Permission::Deny, "eve", ResourceType::Subject);
        let ours = site(&[denial], &[("eve", user(1, None))]);
        let source = Access { is_from_kafka: true, ..Access::default() };
        let (after, left_out) = followed(&ours, &source, ALL);
        assert_eq!((after, left_out.len()), (ours, 1));
    }

    #[test]
    fn new_denials_come_before_new_permissions_and_old_denials_go_last() {
        let old = rule(Permission::Deny, "bob", ResourceType::Topic);
        let allow = rule(Permission::Allow, "*", ResourceType::Topic);
        let deny = rule(Permission::Deny, "eve", ResourceType::Topic);
        let source = site(&[allow.clone(), deny.clone()], &[]);
        let steps = site(std::slice::from_ref(&old), &[]).follow(&source, ALL, &[]).security;
        let expected = [Change::AddRule(deny), Change::AddRule(allow), Change::RemoveRule(old)];
        assert_eq!(steps, expected.map(|change| vec![change]));
    }
}
