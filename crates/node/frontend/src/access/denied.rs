//! Says why the ACLs have denied a request, and what would allow it.

use walrus_admin_api::in_shell;
use walrus_security::{Because, Operation, ResourceType};
use walrus_wire::{Api, kafka_protocol::error::ResponseError};

use crate::{codes::Refusal, login::Identity, rejections::Explanation};

/// The room for names of user groups. The ledger of rejections cuts longer texts.
const NAMES_BYTES_MAX: usize = 250;

/// What a client was denied.
#[derive(Debug)]
pub(super) struct Denied<'a> {
    pub(super) identity: &'a Identity,
    /// `None` at the schema registry.
    pub(super) api: Option<Api>,
    pub(super) operation: Operation,
    pub(super) resource: ResourceType,
    pub(super) name: &'a str,
}

impl Denied<'_> {
    /// The error for the client, and the entry for the ledger of rejections.
    pub(super) fn explain(&self, because: &Because) -> (Refusal, Explanation) {
        let Self { identity, operation, .. } = self;
        let what = self.resource_as_typed();
        let lacks = if self.is_of_producer_id() {
            format!("{} has no permission to write any topic", identity.author())
        } else {
            format!("{} has no permission to {operation} {what}", identity.author())
        };
        let (why, next, message);
        if let Because::Rule(denial) = because {
            why = format!("{lacks}, because of the ACL \"{denial}\"");
            next = "a denial wins over every permission; if this one is wrong, remove it with \
                    walrusctl acl delete --deny"
                .to_owned();
            message = why.clone();
        } else {
            let command = self.command();
            why = format!("{lacks}{}", self.memberships());
            next = format!("if it should have the permission: {command}");
            message = format!("{why}: an administrator can give it with {command}");
        }
        let explanation = Explanation { why: Some(why), next: Some(next), decided_by: &[] };
        (Refusal::new(self.code(), message), explanation)
    }

    /// The command that would allow it.
    fn command(&self) -> String {
        let principal = &self.identity.principal;
        // Who logs in with user groups usually gets permissions through one of them.
        let has_user_groups = !self.identity.user_groups().names().is_empty();
        let user = principal.strip_prefix("User:").unwrap_or(principal);
        let who =
            if has_user_groups { "Group:NAME".to_owned() } else { in_shell(user).to_string() };
        if self.is_of_producer_id() {
            return format!("walrusctl acl allow {who} write topic:NAME");
        }
        let what = self.resource_as_typed();
        format!("walrusctl acl allow {who} {} {}", self.useful_operation(), in_shell(&what))
    }

    /// A producer asks for its id before it names a topic. The permission on the cluster would only
    /// take it to the next denial, whereas that for any topic is enough.
    pub(super) fn is_of_producer_id(&self) -> bool {
        self.operation == Operation::IdempotentWrite
    }

    /// The user groups that the client had, because the usual cause is that one is missing.
    fn memberships(&self) -> String {
        let Some(token) = self.identity.token() else { return String::new() };
        match token.user_groups.as_ref().map(|user_groups| user_groups.names()) {
            None | Some([]) => ", and its token has no user groups".to_owned(),
            Some(names) => format!(", and neither have its user groups ({})", first_of(names)),
        }
    }

    const fn code(&self) -> ResponseError {
        match self.resource {
            ResourceType::Topic => ResponseError::TopicAuthorizationFailed,
            ResourceType::Group => ResponseError::GroupAuthorizationFailed,
            ResourceType::TransactionalId => ResponseError::TransactionalIdAuthorizationFailed,
            ResourceType::Cluster | ResourceType::User | ResourceType::Subject => {
                ResponseError::ClusterAuthorizationFailed
            }
            ResourceType::DelegationToken => ResponseError::DelegationTokenAuthorizationFailed,
        }
    }

    /// A consumer reads the group next, and a producer writes. Both include to describe.
    const fn useful_operation(&self) -> Operation {
        match (self.resource, self.api) {
            (ResourceType::Group, Some(Api::FindCoordinator | Api::OffsetFetch)) => Operation::Read,
            (ResourceType::TransactionalId, Some(Api::FindCoordinator)) => Operation::Write,
            _ => self.operation,
        }
    }

    fn resource_as_typed(&self) -> String {
        match self.resource {
            ResourceType::Cluster => "cluster".to_owned(),
            other => format!("{other}:{}", self.name),
        }
    }
}

/// As many names as there is room for, and the number of the others.
fn first_of(names: &[String]) -> String {
    let mut bytes = 0;
    let fitting = names.iter().take_while(|name| {
        bytes += name.len() + ", ".len();
        bytes <= NAMES_BYTES_MAX
    });
    let (shown, others) = names.split_at(fitting.count().max(1));
    match others.len() {
        0 => shown.join(", "),
        more => format!("{} and {more} more", shown.join(", ")),
    }
}
