//! The quotas of a cluster, and which of them applies to a client.

use std::{collections::BTreeMap, fmt, net::IpAddr};

use serde::{Deserialize, Serialize};

/// Users, client ids, addresses and pairs that have quotas.
pub const ENTITIES_MAX: usize = 50_000;
/// The greatest length of a name in an entity.
pub const NAME_BYTES_MAX: usize = 1_024;

/// What a quota limits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Kind {
    /// Bytes of Produce requests per second.
    Produce,
    /// Bytes of records in Fetch responses per second.
    Fetch,
    /// Time spent on requests, in per cent of one thread.
    Requests,
    /// Partitions that are created or deleted per second.
    Mutations,
    /// New connections per second.
    Connections,
}

impl Kind {
    pub const ALL: [Self; 5] =
        [Self::Produce, Self::Fetch, Self::Requests, Self::Mutations, Self::Connections];

    /// Kafka's name.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Produce => "producer_byte_rate",
            Self::Fetch => "consumer_byte_rate",
            Self::Requests => "request_percentage",
            Self::Mutations => "controller_mutation_rate",
            Self::Connections => "connection_creation_rate",
        }
    }

    /// The quota with Kafka's name.
    ///
    /// # Errors
    /// [`QuotaRefusal::UnknownKey`].
    pub fn named(name: &str) -> Result<Self, QuotaRefusal> {
        let found = Self::ALL.into_iter().find(|kind| kind.name() == name);
        found.ok_or_else(|| QuotaRefusal::UnknownKey(name.chars().take(100).collect()))
    }
}

/// The value of a quota. It keeps the bits of Kafka's double, so that tools read back what they set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rate(u64);

impl From<f64> for Rate {
    fn from(value: f64) -> Self {
        Self(value.to_bits())
    }
}

impl Rate {
    #[must_use]
    pub const fn get(self) -> f64 {
        f64::from_bits(self.0)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Name {
    /// Each one that has no quota of its own.
    Default,
    Named(String),
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Default => "<default>",
            Self::Named(name) => name,
        })
    }
}

/// Who has quotas: a user, a client id, both together, or an address.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Entity {
    pub user: Option<Name>,
    pub client_id: Option<Name>,
    pub ip: Option<Name>,
}

impl Entity {
    /// Kafka's names of the entity types, each with its name here.
    pub fn parts(&self) -> impl Iterator<Item = (&'static str, &Name)> {
        let all = [("user", &self.user), ("client-id", &self.client_id), ("ip", &self.ip)];
        all.into_iter().filter_map(|(kind, name)| Some((kind, name.as_ref()?)))
    }

    /// The part with Kafka's name of an entity type.
    ///
    /// # Errors
    /// [`QuotaRefusal::Entity`].
    pub fn part_mut(&mut self, kind: &str) -> Result<&mut Option<Name>, QuotaRefusal> {
        match kind {
            "user" => Ok(&mut self.user),
            "client-id" => Ok(&mut self.client_id),
            "ip" => Ok(&mut self.ip),
            _ => Err(QuotaRefusal::Entity),
        }
    }
}

impl fmt::Display for Entity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts: Vec<String> =
            self.parts().map(|(kind, name)| format!("{kind}={name}")).collect();
        f.write_str(&parts.join(","))
    }
}

/// Changes the quotas of one entity: all of them, or none.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetQuotas {
    pub entity: Entity,
    /// `None` removes a quota.
    pub changes: Vec<(Kind, Option<Rate>)>,
}

/// Why quotas were not changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum QuotaRefusal {
    #[error(
        "quotas belong to a user, a client-id, both together, or an ip, with names of 1 to \
         {NAME_BYTES_MAX} bytes"
    )]
    Entity,
    #[error("{0} is not an IP address")]
    Address(String),
    #[error("unknown quota {0}: use one of {all}", all = Kind::ALL.map(Kind::name).join(", "))]
    UnknownKey(String),
    #[error("an ip has only connection_creation_rate, and users and client ids have all others")]
    Mismatch,
    #[error("the request names an entity or one of its quotas twice")]
    Twice,
    #[error("{} must be greater than 0, and whole for bytes and connections", .0.name())]
    Value(Kind),
    #[error(
        "the cluster already has quotas for {ENTITIES_MAX} entities: remove some, or use defaults"
    )]
    TooMany,
}

impl SetQuotas {
    /// Checks everything that does not depend on the other quotas.
    ///
    /// # Errors
    /// [`QuotaRefusal`].
    pub fn check(&self) -> Result<(), QuotaRefusal> {
        let Entity { user, client_id, ip } = &self.entity;
        let fits = |name: &Name| match name {
            Name::Default => true,
            Name::Named(name) => (1..=NAME_BYTES_MAX).contains(&name.len()),
        };
        if ip.is_some() == (user.is_some() || client_id.is_some())
            || !self.entity.parts().all(|(_, name)| fits(name))
        {
            return Err(QuotaRefusal::Entity);
        }
        if let Some(Name::Named(ip)) = ip
            && ip.parse::<IpAddr>().is_err()
        {
            return Err(QuotaRefusal::Address(ip.clone()));
        }
        for (at, (kind, rate)) in self.changes.iter().enumerate() {
            if self.changes[..at].iter().any(|(earlier, _)| earlier == kind) {
                return Err(QuotaRefusal::Twice);
            }
            if (*kind == Kind::Connections) != ip.is_some() {
                return Err(QuotaRefusal::Mismatch);
            }
            let has_fractions = matches!(kind, Kind::Requests | Kind::Mutations);
            let is_valid = |rate: f64| {
                rate > 0.0 && rate.is_finite() && (has_fractions || rate.fract() == 0.0)
            };
            if rate.is_some_and(|rate| !is_valid(rate.get())) {
                return Err(QuotaRefusal::Value(*kind));
            }
        }
        Ok(())
    }
}

/// Who sends a request.
#[derive(Debug, Clone, Copy)]
pub struct Client<'a> {
    /// Without `User:`.
    pub user: &'a str,
    pub client_id: &'a str,
    pub ip: IpAddr,
}

/// The quota that applies to a client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Applied {
    pub kind: Kind,
    pub rate: Rate,
    /// All clients with these names share the rate. Under a default, each name has its own.
    pub shared_by: Entity,
}

/// All quotas of a cluster. Invariant: every entity has at least one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quotas(BTreeMap<Entity, BTreeMap<Kind, Rate>>);

impl Quotas {
    /// Changes the quotas of one entity.
    ///
    /// # Errors
    /// [`QuotaRefusal`]: nothing was changed.
    pub fn apply(&mut self, set: &SetQuotas) -> Result<(), QuotaRefusal> {
        set.check()?;
        let mut rates = self.0.remove(&set.entity).unwrap_or_default();
        for (kind, rate) in &set.changes {
            match rate {
                Some(rate) => rates.insert(*kind, *rate),
                None => rates.remove(kind),
            };
        }
        if !rates.is_empty() {
            if self.0.len() >= ENTITIES_MAX {
                return Err(QuotaRefusal::TooMany);
            }
            self.0.insert(set.entity.clone(), rates);
        }
        Ok(())
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    #[must_use]
    pub fn get(&self, entity: &Entity) -> Option<&BTreeMap<Kind, Rate>> {
        self.0.get(entity)
    }

    pub fn iter(&self) -> impl Iterator<Item = (&Entity, &BTreeMap<Kind, Rate>)> {
        self.0.iter()
    }

    /// The first quota of this kind in Kafka's order: the user with the client id, with the default
    /// client id and alone; the same for the default user; the client id; the default client id.
    #[must_use]
    pub fn of(&self, client: Client<'_>, kind: Kind) -> Option<Applied> {
        let named = |name: &str| Some(Name::Named(name.to_owned()));
        let found = |entity: &Entity| self.0.get(entity)?.get(&kind).copied();
        if kind == Kind::Connections {
            let own =
                Entity { ip: named(&client.ip.to_canonical().to_string()), ..Entity::default() };
            let rate = found(&own)
                .or_else(|| found(&Entity { ip: Some(Name::Default), ..Entity::default() }))?;
            return Some(Applied { kind, rate, shared_by: own });
        }
        let mut entity = Entity::default();
        for user in [named(client.user), Some(Name::Default), None] {
            entity.user = user;
            for client_id in [named(client.client_id), Some(Name::Default), None] {
                entity.client_id = client_id;
                if let Some(rate) = found(&entity) {
                    let user = entity.user.and_then(|_| named(client.user));
                    let client_id = entity.client_id.and_then(|_| named(client.client_id));
                    return Some(Applied {
                        kind,
                        rate,
                        shared_by: Entity { user, client_id, ip: None },
                    });
                }
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `user=a,client-id=*`, where `*` is the default.
    fn set(entity: &str, kind: Kind, rate: Option<f64>) -> SetQuotas {
        let mut set =
            SetQuotas { entity: Entity::default(), changes: vec![(kind, rate.map(Rate::from))] };
        for (part, name) in entity.split(',').filter_map(|part| part.split_once('=')) {
            let name = if name == "*" { Name::Default } else { Name::Named(name.into()) };
            *set.entity.part_mut(part).unwrap() = Some(name);
        }
        set
    }

    #[test]
    fn the_most_specific_quota_applies_and_says_who_shares_it() {
        let both = "user=u,client-id=c";
        let order = [
            (both, both),
            ("user=u,client-id=*", both),
            ("user=u", "user=u"),
            ("user=*,client-id=c", both),
            ("user=*,client-id=*", both),
            ("user=*", "user=u"),
            ("client-id=c", "client-id=c"),
            ("client-id=*", "client-id=c"),
        ];
        let mut quotas = Quotas::default();
        for (rate, (entity, _)) in (1..).zip(order) {
            quotas.apply(&set(entity, Kind::Produce, Some(f64::from(rate)))).unwrap();
        }
        let client = Client { user: "u", client_id: "c", ip: IpAddr::from([10, 0, 0, 1]) };
        for (rate, (entity, shared_by)) in (1..).zip(order) {
            let applied = quotas.of(client, Kind::Produce).unwrap();
            assert_eq!(
                (applied.rate, applied.shared_by.to_string()),
                (f64::from(rate).into(), shared_by.into())
            );
            assert_eq!(quotas.of(client, Kind::Fetch), None);
            quotas.apply(&set(entity, Kind::Produce, None)).unwrap();
        }
        assert!(quotas.is_empty());
    }

    #[test]
    fn what_kafka_refuses_is_refused() {
        use Kind::{Connections, Produce, Requests};
        for (entity, kind, rate, expected) in [
            ("user=u", Requests, 0.5, Ok(())),
            ("ip=::1", Connections, 3.0, Ok(())),
            ("user=u", Produce, 0.5, Err(QuotaRefusal::Value(Produce))),
            ("user=u", Produce, 0.0, Err(QuotaRefusal::Value(Produce))),
            ("user=u", Requests, f64::NAN, Err(QuotaRefusal::Value(Requests))),
            ("user=u", Connections, 1.0, Err(QuotaRefusal::Mismatch)),
            ("ip=*", Produce, 1.0, Err(QuotaRefusal::Mismatch)),
            ("ip=host", Connections, 1.0, Err(QuotaRefusal::Address("host".into()))),
            ("ip=*,user=u", Produce, 1.0, Err(QuotaRefusal::Entity)),
            ("user=", Produce, 1.0, Err(QuotaRefusal::Entity)),
            ("", Produce, 1.0, Err(QuotaRefusal::Entity)),
        ] {
            assert_eq!(set(entity, kind, Some(rate)).check(), expected, "{entity} {kind:?} {rate}");
        }
    }
}
