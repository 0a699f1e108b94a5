//! The teams of a user, as the token of an identity provider lists them.
//!
//! The cluster stores no memberships. Names are compared exactly, because a provider may send paths
//! such as `/eng/platform` and `/sales/platform`, which differ only in what a shorter form would cut.

/// What stands before the name of a user group in a principal.
const PREFIX: &str = "Group:";

/// The principal of a user group.
pub fn user_group(name: &str) -> String {
    format!("{PREFIX}{name}")
}

/// The name of the user group, if the principal is one.
pub fn user_group_in(principal: &str) -> Option<&str> {
    principal.strip_prefix(PREFIX).filter(|name| !name.is_empty())
}

/// The names of some user groups, sorted.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct UserGroups(Vec<String>);

impl UserGroups {
    /// Those of a user who has logged in with a password or a certificate.
    pub const NONE: &Self = &Self(Vec::new());

    pub fn names(&self) -> &[String] {
        &self.0
    }

    pub fn contains(&self, name: &str) -> bool {
        self.0.binary_search_by(|own| own.as_str().cmp(name)).is_ok()
    }
}

impl FromIterator<String> for UserGroups {
    fn from_iter<Names: IntoIterator<Item = String>>(names: Names) -> Self {
        let mut names = Vec::from_iter(names);
        names.sort_unstable();
        names.dedup();
        Self(names)
    }
}
