//! A rule: who may, or may not, do what with which resource.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};
use walrus_types::AclName;

/// The name or host of a rule that applies to all of them.
pub const WILDCARD: &str = "*";
/// The principal of a rule that applies to every user.
pub const ANYONE: &str = "User:*";
/// The only name that a resource of the type [`ResourceType::Cluster`] has.
pub const CLUSTER: &str = "kafka-cluster";

/// The principal of a user.
pub fn user(name: &str) -> String {
    format!("User:{name}")
}

/// Generates an enum with Kafka's codes and with the names that people type.
macro_rules! words {
    ($(#[$about:meta])* $name:ident { $($(#[$doc:meta])* $variant:ident = $code:literal $word:literal,)+ }) => {
        $(#[$about])*
        ///
        /// Postcard numbers the variants in their order: add new ones at the end.
        #[derive(
            Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
        )]
        pub enum $name { $($(#[$doc])* $variant,)+ }

        impl $name {
            /// All variants.
            pub const ALL: &[Self] = &[$(Self::$variant),+];

            /// Kafka's code.
            pub const fn code(self) -> i8 {
                match self { $(Self::$variant => $code,)+ }
            }

            /// The variant with this code of Kafka.
            pub fn from_code(code: i8) -> Option<Self> {
                Self::ALL.iter().copied().find(|variant| variant.code() == code)
            }

            /// The name for people.
            pub const fn word(self) -> &'static str {
                match self { $(Self::$variant => $word,)+ }
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(self.word())
            }
        }

        impl FromStr for $name {
            type Err = UnknownWord;

            /// Accepts any letter case, and `_` for `-` as Kafka's tools write it.
            fn from_str(given: &str) -> Result<Self, UnknownWord> {
                let plain = given.replace('_', "-");
                let found =
                    Self::ALL.iter().find(|variant| variant.word().eq_ignore_ascii_case(&plain));
                let joined = || {
                    Self::ALL.iter().map(|variant| variant.word()).collect::<Vec<_>>().join(", ")
                };
                found.copied().ok_or_else(|| UnknownWord { given: given.into(), known: joined() })
            }
        }
    };
}

/// The word is none of those that are possible at its place.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{given:?} is not one of {known}")]
pub struct UnknownWord {
    given: String,
    known: String,
}

words! {
    /// What a rule protects.
    ResourceType {
        Topic = 2 "topic",
        /// A consumer group.
        Group = 3 "group",
        /// The cluster itself, with the name [`CLUSTER`].
        Cluster = 4 "cluster",
        TransactionalId = 5 "transactional-id",
        DelegationToken = 6 "delegation-token",
        /// A user, whose tokens others manage.
        User = 7 "user",
        /// Of the schema registry. Kafka's clients do not know this code.
        Subject = 64 "subject",
    }
}

words! {
    /// How the name of a rule is compared with that of a resource.
    PatternType {
        /// The names are equal, or the rule has the name [`WILDCARD`].
        Literal = 3 "literal",
        /// The name of the resource begins with that of the rule.
        Prefixed = 4 "prefixed",
    }
}

words! {
    /// What somebody does with a resource.
    Operation {
        All = 2 "all",
        Read = 3 "read",
        Write = 4 "write",
        Create = 5 "create",
        Delete = 6 "delete",
        Alter = 7 "alter",
        Describe = 8 "describe",
        ClusterAction = 9 "cluster-action",
        DescribeConfigs = 10 "describe-configs",
        AlterConfigs = 11 "alter-configs",
        IdempotentWrite = 12 "idempotent-write",
        CreateTokens = 13 "create-tokens",
        DescribeTokens = 14 "describe-tokens",
    }
}

words! {
    /// Whether a rule allows or denies.
    Permission {
        Deny = 2 "deny",
        Allow = 3 "allow",
    }
}

/// One rule: an ACL binding of Kafka.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Rule {
    pub resource: ResourceType,
    pub name: String,
    pub pattern: PatternType,
    /// `User:` and the name of a user, `Group:` and that of a user group, or [`ANYONE`].
    pub principal: String,
    /// An IP address, or [`WILDCARD`].
    pub host: String,
    pub operation: Operation,
    pub permission: Permission,
}

impl Rule {
    /// Whether the rule protects this resource.
    pub fn covers(&self, resource: ResourceType, name: &str) -> bool {
        self.resource == resource
            && match self.pattern {
                PatternType::Literal => self.name == name || self.name == WILDCARD,
                PatternType::Prefixed => name.starts_with(&self.name),
            }
    }

    /// Whether the rule is about this operation. The right to read, write, delete or alter includes
    /// the permission to describe; a denial includes nothing.
    pub fn concerns(&self, operation: Operation) -> bool {
        use Operation as O;
        if self.operation == O::All || self.operation == operation {
            return true;
        }
        self.permission == Permission::Allow
            && match operation {
                O::Describe => {
                    matches!(self.operation, O::Read | O::Write | O::Delete | O::Alter)
                }
                O::DescribeConfigs => self.operation == O::AlterConfigs,
                O::All
                | O::Read
                | O::Write
                | O::Create
                | O::Delete
                | O::Alter
                | O::ClusterAction
                | O::AlterConfigs
                | O::IdempotentWrite
                | O::CreateTokens
                | O::DescribeTokens => false,
            }
    }
}

/// For people: `allow User:alice to read topic orders*`.
impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { resource, name, pattern, principal, host, operation, permission } = self;
        let name = match pattern {
            PatternType::Literal => AclName::Literal(name),
            PatternType::Prefixed => AclName::Prefix(name),
        };
        write!(f, "{permission} {principal} to {operation} {resource} {name}")?;
        if host == WILDCARD { Ok(()) } else { write!(f, " from {host}") }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_and_codes_lead_back_to_their_variant() {
        for operation in Operation::ALL {
            assert_eq!(operation.word().to_uppercase().replace('-', "_").parse(), Ok(*operation));
            assert_eq!(Operation::from_code(operation.code()), Some(*operation));
        }
        for resource in ResourceType::ALL {
            assert_eq!(ResourceType::from_code(resource.code()), Some(*resource));
        }
        // ANY and MATCH are filters, not values of a rule.
        assert_eq!((Operation::from_code(1), PatternType::from_code(2)), (None, None));
        let why = "tpic".parse::<ResourceType>().unwrap_err().to_string();
        assert!(why.starts_with("\"tpic\" is not one of topic, group, cluster"), "{why}");
    }
}
