//! Decides requests, with the rules in an index.
//!
//! The decision is that of Kafka's `StandardAuthorizer`: a super user may do all; else a matching
//! denial wins over a matching permission; without either, the request is denied, unless no rule of
//! anybody protects the resource and the cluster is set to allow that. A rule for a user group
//! counts like one for each of its members.

use std::{
    collections::{BTreeMap, BTreeSet, btree_map},
    net::IpAddr,
    sync::Arc,
};

use crate::{
    principal::one_spelling,
    rule::{ANYONE, Operation, PatternType, Permission, ResourceType, Rule, WILDCARD},
    user_groups::{UserGroups, user_group_in},
};

/// Who asks.
#[derive(Debug, Clone, Copy)]
pub struct Requester<'a> {
    /// `User:` and the name that the login proved.
    pub principal: &'a str,
    pub user_groups: &'a UserGroups,
    pub host: IpAddr,
}

impl Requester<'_> {
    /// Whether the rule names this user, one of its user groups, or everybody.
    pub fn is_named_in(&self, rule: &Rule) -> bool {
        match user_group_in(&rule.principal) {
            Some(name) => self.user_groups.contains(name),
            None => {
                rule.principal == ANYONE
                    || one_spelling(&rule.principal) == one_spelling(self.principal)
            }
        }
    }
}

/// Why a request is allowed or denied.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Because {
    SuperUser,
    /// This rule matches.
    Rule(Arc<Rule>),
    /// No rule allows it.
    NoRule,
    /// No rule protects the resource, and the cluster allows everybody to use such resources.
    Unprotected,
}

/// The result of [`Rights::decide`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decision {
    pub allowed: bool,
    pub because: Because,
}

/// The rules in an index. It is built once for each version of the rules, and never changes.
#[derive(Debug, Default)]
pub struct Rights {
    super_users: BTreeSet<String>,
    allows_unprotected: bool,
    rules: BTreeMap<ResourceType, Index>,
}

/// The rules for one name or prefix.
#[derive(Debug, Default)]
struct Entries {
    /// By principal.
    of_users: BTreeMap<String, Vec<Entry>>,
    /// By the name of the user group.
    of_user_groups: BTreeMap<String, Vec<Entry>>,
}

#[derive(Debug, Default)]
struct Index {
    literal: BTreeMap<String, Entries>,
    wildcard: Entries,
    prefixed: BTreeMap<String, Entries>,
    /// The lengths of the prefixes: only these beginnings of a name can be in `prefixed`.
    lengths: BTreeSet<usize>,
}

#[derive(Debug)]
struct Entry {
    rule: Arc<Rule>,
    /// `None`: any.
    host: Option<IpAddr>,
}

impl Entry {
    fn is_about(&self, host: IpAddr, operation: Operation) -> bool {
        self.host.is_none_or(|own| own == host.to_canonical()) && self.rule.concerns(operation)
    }
}

impl Entries {
    fn add(&mut self, entry: Entry) {
        let principal = &entry.rule.principal;
        let list = match user_group_in(principal) {
            Some(name) => self.of_user_groups.entry(name.to_owned()),
            None => self.of_users.entry(one_spelling(principal).into()),
        };
        list.or_default().push(entry);
    }

    fn is_empty(&self) -> bool {
        self.of_users.is_empty() && self.of_user_groups.is_empty()
    }

    /// The rules for the requester, those for everybody, and those for its user groups.
    fn about<'a>(
        &'a self,
        who: Requester<'a>,
        operation: Operation,
    ) -> impl Iterator<Item = &'a Arc<Rule>> {
        let of_user = self.of_users.get(&*one_spelling(who.principal));
        let of_everybody = self.of_users.get(ANYONE);
        let lists = of_user.into_iter().chain(of_everybody).chain(self.of(who.user_groups));
        let about = lists.flatten().filter(move |entry| entry.is_about(who.host, operation));
        about.map(|entry| &entry.rule)
    }

    /// The rules for these user groups. A token can have hundreds of groups, and so can the rules of
    /// one topic, but seldom both. So this goes through the shorter list and searches the other.
    fn of<'a>(&'a self, user_groups: &'a UserGroups) -> impl Iterator<Item = &'a Vec<Entry>> {
        let ruled = &self.of_user_groups;
        let (in_rules, in_token) = if ruled.len() < user_groups.names().len() {
            (ruled.keys(), [].as_slice())
        } else {
            (btree_map::Keys::default(), user_groups.names())
        };
        let in_both = in_rules.filter(|name| user_groups.contains(name));
        in_both.chain(in_token).filter_map(|name| ruled.get(name))
    }
}

impl Index {
    /// The rules that protect the name.
    fn of<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a Entries> {
        let prefixes = self.lengths.iter().map_while(move |length| {
            if *length > name.len() { None } else { Some(name.get(..*length)) }
        });
        let prefixed = prefixes.flatten().filter_map(|prefix| self.prefixed.get(prefix));
        let literal = self.literal.get(name).into_iter();
        literal.chain([&self.wildcard]).chain(prefixed)
    }

    fn all(&self) -> impl Iterator<Item = &Entries> {
        let named = self.literal.values().chain(self.prefixed.values());
        named.chain([&self.wildcard])
    }
}

impl Rights {
    /// `super_users` are principals. With `allows_unprotected` everybody may use resources that no
    /// rule protects.
    pub fn new<'a>(
        rules: impl IntoIterator<Item = &'a Rule>,
        super_users: impl IntoIterator<Item = String>,
        allows_unprotected: bool,
    ) -> Self {
        let super_users = super_users.into_iter().map(|user| one_spelling(&user).into()).collect();
        let mut rights = Self { super_users, allows_unprotected, rules: BTreeMap::new() };
        for rule in rules {
            let host = match rule.host.as_str() {
                WILDCARD => None,
                // Rules have valid addresses: see `Security::apply`.
                address => match address.parse::<IpAddr>() {
                    Ok(address) => Some(address.to_canonical()),
                    Err(_) => continue,
                },
            };
            let entry = Entry { rule: Arc::new(rule.clone()), host };
            let index = rights.rules.entry(rule.resource).or_default();
            let entries = match rule.pattern {
                PatternType::Literal if rule.name == WILDCARD => &mut index.wildcard,
                PatternType::Literal => index.literal.entry(rule.name.clone()).or_default(),
                PatternType::Prefixed => {
                    index.lengths.insert(rule.name.len());
                    index.prefixed.entry(rule.name.clone()).or_default()
                }
            };
            entries.add(entry);
        }
        rights
    }

    /// Whether `who` may do this, and why. Unless a rule for the subject `T-key` or `T-value` matches,
    /// those for the topic `T` decide.
    #[must_use]
    pub fn decide(
        &self,
        who: Requester<'_>,
        operation: Operation,
        resource: ResourceType,
        name: &str,
    ) -> Decision {
        if self.is_super_user(who) {
            return Decision { allowed: true, because: Because::SuperUser };
        }
        let mut permits = None;
        let mut is_protected = false;
        for entries in self.rules.get(&resource).into_iter().flat_map(|index| index.of(name)) {
            is_protected |= !entries.is_empty();
            for rule in entries.about(who, operation) {
                match rule.permission {
                    Permission::Deny => {
                        let because = Because::Rule(Arc::clone(rule));
                        return Decision { allowed: false, because };
                    }
                    Permission::Allow => permits = permits.or(Some(rule)),
                }
            }
        }
        match permits {
            Some(rule) => Decision { allowed: true, because: Because::Rule(Arc::clone(rule)) },
            None if resource == ResourceType::Subject
                && let Some((topic, "key" | "value")) = name.rsplit_once('-')
                && !name.starts_with(':') =>
            {
                let of_topic = self.decide(who, operation, ResourceType::Topic, topic);
                if is_protected && of_topic.because == Because::Unprotected {
                    Decision { allowed: false, because: Because::NoRule }
                } else {
                    of_topic
                }
            }
            None if !is_protected && self.allows_unprotected => {
                Decision { allowed: true, because: Because::Unprotected }
            }
            None => Decision { allowed: false, because: Because::NoRule },
        }
    }

    /// Whether `who` may do this with at least one resource of the type, whatever its name
    /// (KIP-679). A permission does not count if a denial covers all names that it covers.
    pub fn allows_any(
        &self,
        who: Requester<'_>,
        operation: Operation,
        resource: ResourceType,
    ) -> bool {
        if self.is_super_user(who) {
            return true;
        }
        let Some(index) = self.rules.get(&resource) else { return self.allows_unprotected };
        let rules: Vec<&Arc<Rule>> =
            index.all().flat_map(|entries| entries.about(who, operation)).collect();
        let about = |permission: Permission| {
            rules.iter().copied().filter(move |rule| rule.permission == permission)
        };
        let is_denied = |allowed: &Rule| {
            about(Permission::Deny).any(|denied| match (denied.pattern, allowed.pattern) {
                (PatternType::Literal, _) if denied.name == WILDCARD => true,
                (PatternType::Literal, PatternType::Literal) => denied.name == allowed.name,
                (PatternType::Literal, PatternType::Prefixed) => false,
                (PatternType::Prefixed, _) => {
                    allowed.name != WILDCARD && allowed.name.starts_with(&denied.name)
                }
            })
        };
        let mut allowed = about(Permission::Allow);
        allowed.any(|rule| !is_denied(rule))
            || self.allows_unprotected
                && !about(Permission::Deny).any(|denied| denied.name == WILDCARD)
    }

    /// Whether no rule applies to `who`.
    pub fn is_super_user(&self, who: Requester<'_>) -> bool {
        self.super_users.contains(&*one_spelling(who.principal))
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    const HERE: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1));

    /// `allow alice read topic orders* 10.0.0.1`: the name with a star is a prefix; the host may be
    /// missing. `@sales` is a user group.
    fn rule(text: &str) -> Rule {
        let words: Vec<&str> = text.split(' ').collect();
        let [permission, principal, operation, resource, name, ref host @ ..] = words[..] else {
            panic!("{text:?}")
        };
        let (name, pattern) = match name.strip_suffix('*') {
            Some(prefix) if !prefix.is_empty() => (prefix, PatternType::Prefixed),
            _ => (name, PatternType::Literal),
        };
        Rule {
            resource: resource.parse().unwrap(),
            name: name.into(),
            pattern,
            principal: match principal.strip_prefix('@') {
                Some(name) => crate::user_group(name),
                None => crate::user(principal),
            },
            host: host.first().map_or(WILDCARD, |host| host).into(),
            operation: operation.parse().unwrap(),
            permission: permission.parse().unwrap(),
        }
    }

    fn rights(rules: &[&str], allows_unprotected: bool) -> Rights {
        let rules: Vec<Rule> = rules.iter().map(|text| rule(text)).collect();
        Rights::new(&rules, [crate::user("root")], allows_unprotected)
    }

    #[test]
    fn a_request_is_decided_as_kafka_decides_it() {
        let alice = "alice read topic orders";
        for (rules, asked, expected) in [
            (&[][..], alice, false),
            (&[], "root read topic orders", true),
            (&["allow alice read topic orders"], alice, true),
            (&["allow bob read topic orders"], alice, false),
            (&["allow * read topic orders"], alice, true),
            (&["allow alice read topic *"], alice, true),
            (&["allow alice read topic ord*"], alice, true),
            (&["allow alice read topic ord*", "allow alice read topic orders2*"], alice, true),
            (&["allow alice read topic orders2*"], alice, false),
            (&["allow alice read group ord*"], alice, false),
            (&["allow alice all topic orders"], alice, true),
            (&["allow alice write topic orders"], alice, false),
            (&["allow alice write topic orders"], "alice describe topic orders", true),
            (&["allow alice create topic orders"], "alice describe topic orders", false),
            (&["allow alice alter-configs topic o*"], "alice describe-configs topic o", true),
            (&["allow alice read topic *", "deny alice read topic orders"], alice, false),
            (&["allow alice read topic *", "deny * all topic ord*"], alice, false),
            (&["allow alice read topic *", "deny alice write topic orders"], alice, true),
            (
                &["allow alice all topic *", "deny alice write topic orders"],
                "alice describe topic orders",
                true,
            ),
            (&["allow alice read topic orders 10.0.0.1"], alice, true),
            (&["allow alice read topic orders ::ffff:10.0.0.1"], alice, true),
            (&["allow alice read topic orders 10.0.0.2"], alice, false),
            (&["allow alice read topic *", "deny alice read topic * 10.0.0.2"], alice, true),
        ] {
            let words: Vec<&str> = asked.split(' ').collect();
            let [who, operation, resource, name] = words[..] else { panic!("{asked}") };
            let principal = &crate::user(who);
            for host in [HERE, IpAddr::V6(Ipv4Addr::new(10, 0, 0, 1).to_ipv6_mapped())] {
                let who = Requester { principal, user_groups: UserGroups::NONE, host };
                let decided = rights(rules, false).decide(
                    who,
                    operation.parse().unwrap(),
                    resource.parse().unwrap(),
                    name,
                );
                assert_eq!(decided.allowed, expected, "{rules:?}: {asked}: {decided:?}");
            }
        }
    }

    #[test]
    fn a_rule_for_a_user_group_applies_to_its_members_and_any_denial_wins() {
        let allowed = "allow @/eng/pay read topic pay*";
        let others = ["allow @x read topic pay*", "allow @y read topic pay*"];
        for (rules, member_of, expected) in [
            (&[allowed][..], "/eng/pay", true),
            (&[allowed], "/a /eng/pay /z", true),
            (&[allowed, others[0], others[1]], "/eng/pay", true),
            (&[allowed, others[0], others[1]], "/a /b /c /d", false),
            (&[allowed], "pay", false),
            (&[allowed], "/ENG/pay", false),
            (&["allow @alice read topic pay*"], "/a", false),
            (&["allow sales read topic pay*"], "sales", false),
            (&["allow @* read topic pay*"], "sales", false),
            (&["allow @CN=a,OU=b read topic pay*"], "cn=a,ou=b", false),
            (&[allowed, "deny @temps read topic payroll"], "/eng/pay temps", false),
            (&[allowed, "deny @temps read topic payroll"], "/eng/pay", true),
            (&[allowed, "deny alice read topic *"], "/eng/pay", false),
            (&["allow alice read topic *", "deny @temps all topic p*"], "temps", false),
        ] {
            let user_groups = &member_of.split(' ').map(str::to_owned).collect();
            let who = Requester { principal: "User:alice", user_groups, host: HERE };
            let decided =
                rights(rules, false).decide(who, Operation::Read, ResourceType::Topic, "payroll");
            assert_eq!(decided.allowed, expected, "{rules:?} for {member_of}: {decided:?}");
        }
    }

    #[test]
    fn a_rule_for_a_user_group_protects_its_resource_from_everybody_else() {
        let who = Requester { principal: "User:alice", user_groups: UserGroups::NONE, host: HERE };
        let rights = rights(&["allow @sales read topic taken"], true);
        assert!(!rights.decide(who, Operation::Read, ResourceType::Topic, "taken").allowed);
    }

    #[test]
    fn a_resource_without_rules_is_open_only_where_that_is_set() {
        let who = Requester { principal: "User:alice", user_groups: UserGroups::NONE, host: HERE };
        let read = |rights: &Rights, topic| {
            rights.decide(who, Operation::Read, ResourceType::Topic, topic).allowed
        };
        let rules = ["allow bob read topic taken"];
        assert!(read(&rights(&rules, true), "free") && !read(&rights(&rules, true), "taken"));
        assert!(!read(&rights(&rules, false), "free"));
    }

    #[test]
    fn a_right_to_any_topic_counts_unless_a_denial_covers_all_of_it() {
        for (rules, expected) in [
            (&[][..], false),
            (&["allow alice write topic a"], true),
            (&["allow bob write topic a"], false),
            (&["allow alice read topic a"], false),
            (&["allow alice write topic a", "deny alice write topic a"], false),
            (&["allow alice write topic a", "deny alice write topic *"], false),
            (&["allow alice write topic ab*", "deny alice write topic a*"], false),
            (&["allow alice write topic a*", "deny alice write topic ab*"], true),
            (&["allow alice write topic a*", "deny alice write topic a"], true),
            (&["allow alice write topic *", "deny alice write topic a*"], true),
        ] {
            let who =
                Requester { principal: "User:alice", user_groups: UserGroups::NONE, host: HERE };
            let any = rights(rules, false).allows_any(who, Operation::Write, ResourceType::Topic);
            assert_eq!(any, expected, "{rules:?}");
        }
    }
}
