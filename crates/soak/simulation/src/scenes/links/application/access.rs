//! The users of the application, each with a password, a quota, a permission and a denial. Each has
//! a team too, whose user group has a permission.
//!
//! Simulated nodes apply no ACLs, so this checks only what the sites store.

use std::collections::{BTreeMap, BTreeSet};

use walrus_admin_api::{
    definition::{QuotaEntity, UserDefinition},
    edit::{Edit, EditRequest, Edited},
    security::Rule,
};
use walrus_metadata::Metadata;

use crate::{outcome::Failure, scenes::links::site::Site};

const QUOTA: &str = "producer_byte_rate";
/// The permission, the type of principal, the kind of resource and its name for each ACL of a user.
const RULES: [[&str; 4]; 3] = [
    ["allow", "User", "topic", "events"],
    ["deny", "User", "subject", "prices-value"],
    ["allow", "Group", "topic", "prices"],
];

/// The names of the users who have access now.
#[derive(Debug, Clone, Default)]
pub(super) struct Users(BTreeSet<String>);

impl Users {
    pub(super) async fn grant(&mut self, site: &Site, number: u8) -> Result<(), Failure> {
        let user = name_of(number);
        let definition = UserDefinition { role: None, has_password: true };
        let mut edits =
            vec![Edit::User { user: user.clone(), definition }, quota(&user, Some("1000000"))];
        edits.extend(rules(&user).map(|rule| Edit::AddAcl { rule }));
        self.0.insert(user);
        self.change(site, edits).await
    }

    pub(super) async fn revoke(&mut self, site: &Site, number: u8) -> Result<(), Failure> {
        let user = name_of(number);
        let mut edits = vec![Edit::DeleteUser { user: user.clone() }, quota(&user, None)];
        edits.extend(rules(&user).map(|rule| Edit::RemoveAcl { rule }));
        site.run.count("links: revocations", u64::from(self.0.remove(&user)));
        self.change(site, edits).await
    }

    async fn change(&self, site: &Site, edits: Vec<Edit>) -> Result<(), Failure> {
        let request = EditRequest { edits };
        let attempt = async || {
            let edited = Box::pin(site.admin().send::<Edited>("/v1/edits", &request)).await;
            edited.map_err(|why| why.to_string())?;
            self.are_in(&*site.metadata().await?)
        };
        site.until("has changed the access of a user", attempt).await
    }

    /// Fails unless exactly these users have their passwords, quotas and ACLs.
    pub(super) fn are_in(&self, metadata: &Metadata) -> Result<(), String> {
        let mut wanted = BTreeSet::new();
        for user in &self.0 {
            wanted.insert(format!("a password of {user}"));
            wanted.insert(format!("a quota of user={user}"));
            for [permission, kind, _resource, name] in RULES {
                wanted.insert(format!("{permission} {kind}:{user} {name}"));
            }
        }
        let mut found = BTreeSet::new();
        for (name, user) in metadata.security().users() {
            if !user.credentials.is_empty() {
                found.insert(format!("a password of {name}"));
            }
        }
        for (entity, _rates) in metadata.quotas().iter() {
            found.insert(format!("a quota of {entity}"));
        }
        for rule in metadata.security().rules() {
            found.insert(format!("{} {} {}", rule.permission, rule.principal, rule.name));
        }
        if found == wanted { Ok(()) } else { Err(format!("it has {found:?}, and not {wanted:?}")) }
    }
}

fn name_of(number: u8) -> String {
    format!("app-{number}")
}

fn quota(user: &str, rate: Option<&str>) -> Edit {
    let entity = QuotaEntity { user: Some(user.to_owned()), ..QuotaEntity::default() };
    let values = BTreeMap::from([(QUOTA.to_owned(), rate.map(str::to_owned))]);
    Edit::Quotas { entity, values }
}

fn rules(user: &str) -> [Rule; 3] {
    RULES.map(|[permission, kind, resource, name]| Rule {
        permission: permission.to_owned(),
        principal: format!("{kind}:{user}"),
        operation: "read".to_owned(),
        resource: resource.to_owned(),
        name: name.to_owned(),
        pattern: "literal".to_owned(),
        host: "*".to_owned(),
    })
}
