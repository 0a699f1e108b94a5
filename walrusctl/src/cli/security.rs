//! `walrusctl login`, `user`, `acl` and `token`.

use std::{net::IpAddr, path::PathBuf};

use clap::Subcommand;

use super::{
    action::{Action, InForm, Permission, WayBack},
    order::Consent,
};

/// Log in at the identity provider of the cluster
///
/// The cluster names its provider, so the context needs only endpoints and a CA. Afterwards
/// walrusctl and walrus-tui use this login on every port, and renew it by themselves.
#[derive(Debug, Clone, Copy, clap::Args)]
#[command(after_help = "\
Examples:
  walrusctl context create prod --endpoint node1:7071 --ca ca.pem && walrusctl login
  walrusctl login --device")]
pub struct Login {
    /// Show a code to enter in a browser on any machine, instead of opening a browser here
    #[arg(long)]
    pub device: bool,
    /// Port on 127.0.0.1 to which the browser returns, for a provider that needs a fixed one
    /// [default: a free one]
    #[arg(long, value_name = "PORT", conflicts_with = "device")]
    pub port: Option<u16>,
}

/// `walrusctl user`.
#[derive(Debug, Subcommand)]
pub enum User {
    /// List users with their mechanisms and roles
    #[command(after_help = "\
Example:
  walrusctl user list")]
    List,
    /// Show a user
    #[command(after_help = "\
Example:
  walrusctl user get alice")]
    Get {
        /// Its name
        #[arg(value_name = "USER")]
        name: String,
    },
    /// Create a user with a password, or change the password
    ///
    /// Without --password-file a password is made and printed once.
    #[command(after_help = "\
Examples:
  walrusctl user create alice --password-file alice.password
  walrusctl user create grafana --role viewer
  pass show walrus/bob | walrusctl user create bob --password-file -")]
    #[command(add = Action::new(
        "create a user, or set a password",
        Permission::Admin,
        WayBack::Command("user delete"),
    ))]
    Create {
        /// Name of the user
        #[arg(value_name = "NAME")]
        name: String,
        /// File whose first line is the password; - reads standard input
        #[arg(long, value_name = "FILE", add = InForm::Password)]
        password_file: Option<PathBuf>,
        /// Role in the admin API [default: none]
        #[arg(long, value_name = "ROLE", ignore_case = true)]
        role: Option<Role>,
        /// Confirmation, dry run and reason.
        #[command(flatten)]
        consent: Consent,
    },
    /// Change what a user may do through the admin API
    #[command(after_help = "\
Examples:
  walrusctl user role alice operator
  walrusctl user role CN=build,O=Example viewer      # logs in with a certificate
  walrusctl user role Group:/eng/platform admin      # a user group of the identity provider
  walrusctl user role alice none")]
    #[command(add = Action::new(
        "change the role of a user",
        Permission::Admin,
        WayBack::Command("user role"),
    ))]
    Role {
        /// Name of the user, or Group:NAME for a user group
        #[arg(value_name = "USER")]
        name: String,
        /// Role
        #[arg(value_name = "ROLE", ignore_case = true)]
        role: RoleOrNone,
        /// Confirmation, dry run and reason.
        #[command(flatten)]
        consent: Consent,
    },
    /// Delete a user and close its connections; its ACLs stay
    #[command(after_help = "\
Example:
  walrusctl user delete alice --yes")]
    #[command(add = Action::new(
        "delete a user",
        Permission::Admin,
        WayBack::Command("user create"),
    ))]
    Delete {
        /// Name of the user
        #[arg(value_name = "USER")]
        name: String,
        /// Confirmation, dry run and reason.
        #[command(flatten)]
        consent: Consent,
    },
}

/// A role in the admin API.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Role {
    /// See everything but secrets
    Viewer,
    /// Also drain, roll and transfer
    Operator,
    /// Everything
    Admin,
}

/// A role, or its removal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum RoleOrNone {
    /// See everything but secrets
    Viewer,
    /// Also drain, roll and transfer
    Operator,
    /// Everything
    Admin,
    /// No access
    None,
}

/// Who, what and where of a rule.
#[derive(Debug, Clone, clap::Args)]
pub struct Who {
    /// User, or Group:NAME for a user group; "*" is every user
    #[arg(value_name = "USER")]
    pub user: String,
    /// Operations: several are separated by commas, like read,write
    #[arg(value_name = "OPERATIONS")]
    pub operations: String,
    /// Resources: each is like topic:orders, topic:orders* for a prefix, group:readers or cluster
    #[arg(value_name = "RESOURCE", required = true)]
    pub resources: Vec<String>,
    /// Only for clients with this IP address
    #[arg(long, value_name = "ADDRESS")]
    pub host: Option<IpAddr>,
    /// Confirmation, dry run and reason.
    #[command(flatten)]
    pub consent: Consent,
}

/// `walrusctl acl`.
#[derive(Debug, Subcommand)]
pub enum Acl {
    /// Allow a user to do something
    ///
    /// Permission to read, write, delete or alter includes permission to describe.
    #[command(after_help = "\
Examples:
  walrusctl acl allow alice read,write topic:orders
  walrusctl acl allow alice read topic:orders group:readers     # a consumer with a group
  walrusctl acl allow Group:/eng/payments read 'topic:pay*'     # a user group
  walrusctl acl allow '*' describe 'topic:public-*'")]
    #[command(add = Action::new("allow an operation", Permission::Admin, WayBack::Undo))]
    Allow(Who),
    /// Deny a user an operation, even if other ACLs allow it
    #[command(after_help = "\
Example:
  walrusctl acl deny bob all 'topic:salaries*'")]
    #[command(add = Action::new("deny an operation", Permission::Admin, WayBack::Undo))]
    Deny(Who),
    /// Delete allow ACLs, or with --deny, deny ACLs
    #[command(
        name = "delete",
        after_help = "\
Example:
  walrusctl acl delete alice write topic:orders"
    )]
    #[command(add = Action::new("delete an ACL", Permission::Admin, WayBack::Undo))]
    Remove {
        /// The rules.
        #[command(flatten)]
        who: Who,
        /// Delete deny ACLs instead of allow ACLs
        #[arg(long)]
        deny: bool,
    },
    /// List the ACLs
    #[command(after_help = "\
Examples:
  walrusctl acl list
  walrusctl acl list --user alice")]
    List {
        /// Only ACLs of this user
        #[arg(long, value_name = "USER")]
        user: Option<String>,
    },
    /// Show the ACLs of one user
    #[command(after_help = "\
Example:
  walrusctl acl get alice")]
    Get {
        /// The user
        #[arg(value_name = "USER")]
        user: String,
    },
    /// Show whether a user may do something, and which rule decides
    ///
    /// The exit status is 4 if it is denied.
    #[command(after_help = "\
Examples:
  walrusctl acl test alice write topic:orders
  walrusctl acl test alice read topic:payments --member-of /eng/payments")]
    Test {
        /// User, or Group:NAME for any member of a user group
        #[arg(value_name = "USER")]
        user: String,
        /// Operation, like read
        #[arg(value_name = "OPERATION")]
        operation: String,
        /// Resource, like topic:orders
        #[arg(value_name = "RESOURCE")]
        resource: String,
        /// A user group in the user's token; may be repeated
        #[arg(long, value_name = "USER_GROUP")]
        member_of: Vec<String>,
        /// IP address of the client [default: 127.0.0.1]
        #[arg(long, value_name = "ADDRESS")]
        host: Option<IpAddr>,
    },
}

/// `walrusctl token`.
#[derive(Debug, Subcommand)]
pub enum Token {
    /// List tokens of the admin API, without their secrets
    #[command(after_help = "\
Example:
  walrusctl token list")]
    List,
    /// Show the role and the expiry of a token
    #[command(after_help = "\
Example:
  walrusctl token get dashboard")]
    Get {
        /// Its name
        #[arg(value_name = "NAME")]
        name: String,
    },
    /// Create a token for a program that uses the admin API, and print it once
    #[command(after_help = "\
Example:
  walrusctl token create prometheus --role viewer --days 365 > prometheus.token")]
    #[command(add = Action::new(
        "create a token",
        Permission::Admin,
        WayBack::Command("token delete"),
    ))]
    Create {
        /// Name of the token
        #[arg(value_name = "NAME")]
        name: String,
        /// What the program may do
        #[arg(long, value_name = "ROLE", default_value = "viewer", ignore_case = true)]
        role: Role,
        /// Days until it expires
        #[arg(long, value_name = "DAYS", default_value_t = 90)]
        days: u32,
        /// Confirmation, dry run and reason.
        #[command(flatten)]
        consent: Consent,
    },
    /// Delete a token
    #[command(after_help = "\
Example:
  walrusctl token delete prometheus")]
    #[command(add = Action::new("delete a token", Permission::Admin, WayBack::Never))]
    Delete {
        /// Name of the token
        #[arg(value_name = "NAME")]
        name: String,
        /// Confirmation, dry run and reason.
        #[command(flatten)]
        consent: Consent,
    },
}
