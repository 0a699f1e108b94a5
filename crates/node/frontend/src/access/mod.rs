//! What the client of a request may do.
//!
//! Handlers ask [`Access`] for each resource that a request names. They never name an operation:
//! [`needs`] has one for each API. All questions of a request are answered from one version of the
//! rules.

mod denied;
mod needs;

use std::{
    net::IpAddr,
    sync::{Arc, atomic::AtomicU64},
};

use parking_lot::Mutex;
use tracing::warn;
use walrus_broker::clock::Clock;
use walrus_config::{Config, Rules};
use walrus_security::{
    Because, CLUSTER, Operation, Requester, ResourceType, Rights, Security, WILDCARD,
};
use walrus_wire::{Api, kafka_protocol::error::ResponseError};

use self::denied::Denied;
pub(crate) use self::needs::{Needs, needs};
use crate::{
    audit::{Audit, Event},
    codes::Refusal,
    log_limit::LogLimit,
    login::Identity,
    rejections::Explanation,
};

/// Decides for all clients of a node.
#[derive(Debug)]
pub struct Authorizer {
    rules: Rules,
    super_users: Vec<String>,
    allow_unprotected: bool,
    /// The index of the rules, for the version that it was built from.
    current: Mutex<Option<(Arc<Security>, Arc<Rights>)>>,
    denials: Arc<Denials>,
}

/// The denials of a node. Each is logged once a minute.
#[derive(Debug)]
struct Denials {
    limit: LogLimit,
    count: AtomicU64,
    audit: Arc<Audit>,
}

impl Authorizer {
    pub fn new(config: &Config, audit: Arc<Audit>) -> Self {
        let limit = LogLimit::default();
        let count = AtomicU64::new(0);
        Self {
            rules: config.rules(),
            super_users: config.security.super_users.clone(),
            allow_unprotected: config.security.allow_unprotected,
            current: Mutex::default(),
            denials: Arc::new(Denials { limit, count, audit }),
        }
    }

    /// Whether rules are applied, or at least compared with requests.
    pub fn is_on(&self) -> bool {
        self.rules != Rules::Off
    }

    /// The number of requests that were denied, or would have been.
    pub fn denied(&self) -> u64 {
        self.denials.count.load(std::sync::atomic::Ordering::Relaxed)
    }

    /// The index of these rules.
    pub fn rights(&self, security: &Arc<Security>) -> Arc<Rights> {
        let mut current = self.current.lock();
        if let Some((known, rights)) = &*current
            && Arc::ptr_eq(known, security)
        {
            return Arc::clone(rights);
        }
        let super_users = self.super_users.iter().cloned();
        let rights = Rights::new(security.rules(), super_users, self.allow_unprotected);
        let rights = Arc::new(rights);
        *current = Some((Arc::clone(security), Arc::clone(&rights)));
        rights
    }

    /// What a login may do with a request of this API; without one, at the schema registry.
    pub fn access(
        &self,
        security: &Arc<Security>,
        identity: &Identity,
        host: IpAddr,
        api: impl Into<Option<Api>>,
        clock: Clock,
    ) -> Access {
        if !self.is_on() {
            return Access::default();
        }
        Access(Some(Arc::new(Checked {
            rights: self.rights(security),
            identity: identity.clone(),
            host,
            api: api.into(),
            only_logs: self.rules == Rules::Logged,
            denials: Arc::clone(&self.denials),
            clock,
            denied: Mutex::default(),
        })))
    }
}

/// What the client of one request may do. The default may do everything.
#[derive(Debug, Clone, Default)]
pub struct Access(Option<Arc<Checked>>);

#[derive(Debug)]
struct Checked {
    rights: Arc<Rights>,
    identity: Identity,
    host: IpAddr,
    /// `None` at the schema registry.
    api: Option<Api>,
    /// Denials are only logged.
    only_logs: bool,
    denials: Arc<Denials>,
    clock: Clock,
    /// What this request was denied. Many responses have only a code, and the ledger wants more.
    denied: Mutex<Vec<Denial>>,
}

/// The denials of one request that are remembered.
const DENIED_MAX: usize = 16;

#[derive(Debug)]
struct Denial {
    code: ResponseError,
    name: String,
    explanation: Explanation,
}

impl Access {
    /// Whether no rule applies to the client.
    pub(crate) const fn is_unlimited(&self) -> bool {
        self.0.is_none()
    }

    /// Whether the request may use this topic.
    ///
    /// # Errors
    /// `TOPIC_AUTHORIZATION_FAILED`.
    pub fn topic(&self, name: &str) -> Result<(), Refusal> {
        self.check(ResourceType::Topic, name, |needs| needs.topic)
    }

    /// Whether the request may use this group.
    ///
    /// # Errors
    /// `GROUP_AUTHORIZATION_FAILED`.
    pub fn group(&self, name: &str) -> Result<(), Refusal> {
        self.check(ResourceType::Group, name, |needs| needs.group)
    }

    /// Whether the request may use this transactional id.
    ///
    /// # Errors
    /// `TRANSACTIONAL_ID_AUTHORIZATION_FAILED`.
    pub fn transactional_id(&self, name: &str) -> Result<(), Refusal> {
        self.check(ResourceType::TransactionalId, name, |needs| needs.transactional_id)
    }

    /// Whether the client may send the request at all.
    ///
    /// # Errors
    /// `CLUSTER_AUTHORIZATION_FAILED`.
    pub fn cluster(&self) -> Result<(), Refusal> {
        self.check(ResourceType::Cluster, CLUSTER, |needs| needs.cluster)
    }

    /// Which permission was missing, if a denial has caused this error. The denial of the resource
    /// `name` comes first, because a request can be denied several.
    pub(crate) fn denial(&self, code: ResponseError, name: Option<&str>) -> Option<Explanation> {
        let denied = self.0.as_ref()?.denied.lock();
        let mut with_code = denied.iter().filter(|denial| denial.code == code);
        if let Some(same) = with_code.clone().find(|denial| Some(denial.name.as_str()) == name) {
            return Some(same.explanation.clone());
        }
        // In a full list, the others would be those of other topics of the same response.
        let other = if denied.len() < DENIED_MAX { with_code.next() } else { None };
        other.map(|denial| denial.explanation.clone())
    }

    /// Whether a list may contain this topic.
    pub fn sees_topic(&self, name: &str) -> bool {
        self.sees(ResourceType::Topic, name, |needs| needs.topic)
    }

    /// Whether a list may contain this group.
    pub fn sees_group(&self, name: &str) -> bool {
        self.sees(ResourceType::Group, name, |needs| needs.group)
    }

    /// Whether a list may contain this transactional id.
    pub fn sees_transactional_id(&self, name: &str) -> bool {
        self.sees(ResourceType::TransactionalId, name, |needs| needs.transactional_id)
    }

    /// Whether the client may create this topic by using it.
    ///
    /// # Errors
    /// `TOPIC_AUTHORIZATION_FAILED`.
    pub fn create_topic(&self, name: &str) -> Result<(), Refusal> {
        let Some(checked) = &self.0 else { return Ok(()) };
        if checked.allows(Operation::Create, ResourceType::Cluster, CLUSTER) {
            return Ok(());
        }
        checked.judge(Operation::Create, ResourceType::Topic, name)
    }

    /// Whether an idempotent producer may have an id (KIP-679).
    ///
    /// # Errors
    /// `CLUSTER_AUTHORIZATION_FAILED`.
    pub fn producer_id(&self) -> Result<(), Refusal> {
        let Some(checked) = &self.0 else { return Ok(()) };
        let who = checked.requester();
        if checked.rights.allows_any(who, Operation::Write, ResourceType::Topic) {
            return Ok(());
        }
        self.cluster()
    }

    /// Whether the client may do this; nothing is logged.
    pub fn may(&self, operation: Operation, resource: ResourceType, name: &str) -> bool {
        self.operations(resource, name, 1 << operation.code()) != 0
    }

    /// Those of `all` that the client may do with the cluster; none if it may not describe it.
    pub fn cluster_operations(&self, all: i32) -> i32 {
        let may_describe = self.may(Operation::Describe, ResourceType::Cluster, CLUSTER);
        if may_describe { self.operations(ResourceType::Cluster, CLUSTER, all) } else { 0 }
    }

    /// Those of `all` that the client may do, as Kafka's bits.
    pub fn operations(&self, resource: ResourceType, name: &str, all: i32) -> i32 {
        let Some(checked) = self.0.as_ref().filter(|checked| !checked.only_logs) else {
            return all;
        };
        let allowed = Operation::ALL.iter().filter(|operation| {
            all & (1 << operation.code()) != 0 && checked.allows(**operation, resource, name)
        });
        allowed.fold(0, |bits, operation| bits | 1 << operation.code())
    }

    fn check(
        &self,
        resource: ResourceType,
        name: &str,
        operation: impl Fn(Needs) -> Option<Operation>,
    ) -> Result<(), Refusal> {
        let Some(checked) = &self.0 else { return Ok(()) };
        let needs = checked.needs();
        let Some(operation) = operation(needs) else { return Ok(()) };
        if needs.either && resource != ResourceType::Cluster && checked.allows_all(needs) {
            return Ok(());
        }
        checked.judge(operation, resource, name)
    }

    fn sees(
        &self,
        resource: ResourceType,
        name: &str,
        operation: impl Fn(Needs) -> Option<Operation>,
    ) -> bool {
        let Some(checked) = self.0.as_ref().filter(|checked| !checked.only_logs) else {
            return true;
        };
        let needs = checked.needs();
        operation(needs).is_none_or(|operation| {
            needs.either && checked.allows_all(needs) || checked.allows(operation, resource, name)
        })
    }
}

impl walrus_registry::Rights for Access {
    fn allows(&self, operation: Operation, subject: Option<&str>) -> bool {
        let (resource, name) = of_registry(subject);
        self.may(operation, resource, name)
    }

    fn check(&self, operation: Operation, subject: Option<&str>) -> Result<(), String> {
        let (resource, name) = of_registry(subject);
        self.0
            .iter()
            .try_for_each(|rules| rules.judge(operation, resource, name))
            .map_err(|why| why.message)
    }
}

fn of_registry(subject: Option<&str>) -> (ResourceType, &str) {
    subject.map_or((ResourceType::Cluster, CLUSTER), |name| (ResourceType::Subject, name))
}

impl Checked {
    fn needs(&self) -> Needs {
        needs(self.api.expect("only Kafka's requests ask for topics and groups"))
    }

    fn requester(&self) -> Requester<'_> {
        self.identity.requester(self.host)
    }

    /// Whether a rule allows it; nothing is logged.
    fn allows(&self, operation: Operation, resource: ResourceType, name: &str) -> bool {
        self.rights.decide(self.requester(), operation, resource, name).allowed
    }

    /// Whether the permission on the cluster is enough.
    fn allows_all(&self, needs: Needs) -> bool {
        needs
            .cluster
            .is_some_and(|operation| self.allows(operation, ResourceType::Cluster, CLUSTER))
    }

    fn judge(
        &self,
        operation: Operation,
        resource: ResourceType,
        name: &str,
    ) -> Result<(), Refusal> {
        let decision = self.rights.decide(self.requester(), operation, resource, name);
        if decision.allowed {
            return Ok(());
        }
        let Self { identity, host, api, only_logs, denials, clock, .. } = self;
        let principal = &identity.principal;
        denials.count.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
        let what = format!("{principal} {host} {operation} {resource} {name}");
        if let Some(count) = denials.limit.note(what, clock.uptime()) {
            let words = if *only_logs { "would be denied" } else { "was denied" };
            let method = api.map_or_else(|| "SchemaRegistry".to_owned(), |api| format!("{api:?}"));
            warn!(%principal, %host, api = %method, %operation, %resource, name, count, "a request {words} by the rules");
            let resource = format!("{resource}:{name}");
            let event = Event {
                event: "access",
                result: if *only_logs { "logged" } else { "refused" },
                principal,
                address: Some(*host),
                method: &method,
                operation: operation.word(),
                resource: &resource,
                count: Some(count),
                ..Event::default()
            };
            denials.audit.record(clock.now(), event);
        }
        if *only_logs {
            return Ok(());
        }
        let denial = Denied { identity, api: *api, operation, resource, name };
        let of_all_topics = || {
            self.rights.decide(self.requester(), Operation::Write, ResourceType::Topic, WILDCARD)
        };
        let is_unexplained = denial.is_of_producer_id() && decision.because == Because::NoRule;
        let decision = if is_unexplained { of_all_topics() } else { decision };
        let (refusal, explanation) = denial.explain(&decision.because);
        let mut denied = self.denied.lock();
        if denied.len() < DENIED_MAX {
            denied.push(Denial { code: refusal.code, name: name.to_owned(), explanation });
        }
        Err(refusal)
    }
}

#[cfg(test)]
mod tests;
