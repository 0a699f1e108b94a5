//! Parses the files into one definition, with values as the cluster stores them. No I/O.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Display,
    path::PathBuf,
    str::FromStr,
};

use walrus_admin_api::{
    acl,
    definition::{Definition, Quota, QuotaEntity, TopicDefinition, UserDefinition},
    schema::{SchemaReference, SchemaVersion, SubjectDefinition, Subjects},
    security::Rule,
    yaml::{self, Node, Value},
};
use walrus_config::{access, dynamic, group, topic};
use walrus_link::settings as link;
use walrus_playbook::parse::{Mistake, nearest, shown, syntax_mistake};
use walrus_schema_client::Format;
use walrus_security::{Change, Operation, PatternType, Permission, ResourceType, Role, Security};

/// Values in one file, with those that aliases repeat.
const NODES_MAX: u32 = 4_000_000;
/// The file is parsed again for the position of each.
const MISTAKES_MAX: usize = 20;
const SECTIONS: [&str; 8] =
    ["settings", "topics", "groups", "users", "acls", "quotas", "links", "schemas"];
/// What `export -o json` adds.
const IGNORED: [&str; 3] = ["apiVersion", "kind", "left-out"];

/// What files say.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Wanted {
    pub definition: Definition,
    /// The sections that they have. They say nothing about the others.
    pub sections: BTreeSet<&'static str>,
}

/// A topic config as it is stored, or what is expected instead.
pub(crate) fn topic_config(name: &str, value: &str) -> Result<String, String> {
    topic::check(name, &topic::plain(name, value)).map_err(|why| match why {
        topic::ConfigRefusal::Unknown(_) => {
            match nearest(name, topic::ENTRIES.iter().map(|it| it.name)) {
                Some(near) => format!("a topic config; did you mean `{near}`?"),
                None => "a topic config of docs/topic-configs.md".to_owned(),
            }
        }
        topic::ConfigRefusal::Invalid { expected, .. } => expected,
        other => format!("another value: {other}"),
    })
}

/// A rule as it is stored, or why it cannot be.
pub(super) fn rule(given: Rule) -> Result<Rule, String> {
    let rule = access::rule(given).map_err(|why| why.to_string())?;
    Security::default().apply(&Change::AddRule(rule.clone())).map_err(|why| why.to_string())?;
    Ok(access::shown_rule(&rule))
}

/// The name and the value of a quota as they are stored, or why they cannot be.
pub(super) fn limit(
    entity: &QuotaEntity,
    key: &str,
    value: &str,
) -> Result<(String, String), String> {
    let set = access::quotas(entity, &[(key.to_owned(), Some(value.to_owned()))].into());
    let (kind, rate) = set.map_err(|why| why.to_string())?.changes[0];
    Ok((kind.name().to_owned(), rate.map(|it| it.get().to_string()).unwrap_or_default()))
}

pub(crate) fn wanted(files: &[(PathBuf, String)]) -> Result<Wanted, Vec<Mistake>> {
    let mut reading = Reading { files, mistakes: Vec::new() };
    let mut wanted = Wanted::default();
    let mut quotas = BTreeMap::new();
    for (number, (path, text)) in files.iter().enumerate() {
        match yaml::read_all(number, text, NODES_MAX) {
            Ok(documents) => {
                for document in &documents {
                    reading.document(document, &mut wanted, &mut quotas);
                }
            }
            Err(error) => reading.mistakes.push(syntax_mistake(path, text, &error)),
        }
    }
    // An export that has failed leaves an empty file, which must not pass as equal.
    if wanted.sections.is_empty() && reading.mistakes.is_empty() {
        let start = Node { place: yaml::Place { file: 0, node: 0 }, value: Value::Nothing };
        reading.refuse(&start, format!("one of the sections {}", SECTIONS.join(", ")));
    }
    wanted.definition.quotas =
        quotas.into_iter().map(|(entity, limits)| Quota { entity, limits }).collect();
    reading.mistakes.sort_by_key(|it| (it.file.clone(), it.at));
    if reading.mistakes.is_empty() { Ok(wanted) } else { Err(reading.mistakes) }
}

type Values = BTreeMap<String, String>;
/// Makes a name and a value as they are stored, or says what is expected.
type Check<'c> = &'c dyn Fn(&str, &str) -> Result<(String, String), String>;

struct Reading<'f> {
    files: &'f [(PathBuf, String)],
    mistakes: Vec<Mistake>,
}

impl Reading<'_> {
    fn document(
        &mut self,
        root: &Node,
        wanted: &mut Wanted,
        quotas: &mut BTreeMap<QuotaEntity, Values>,
    ) {
        let found @ [settings, topics, groups, users, acls, limits, links, schemas] =
            self.fields(root, SECTIONS);
        wanted
            .sections
            .extend(SECTIONS.iter().zip(found).filter_map(|(name, node)| node.map(|_| name)));
        let all = &mut wanted.definition;
        self.values(settings, "", &mut all.settings, &|name, value| {
            let read = dynamic::settable(name, false)
                .and_then(|key| Ok((key.to_owned(), dynamic::read(key, name, value)?)));
            read.map_err(|why| format!("a setting of the cluster: {why}"))
        });
        for (key, name, node) in self.entries(topics) {
            self.checked(key, "a topic name", walrus_admin_api::topic::name(name));
            let topic = self.topic(node);
            self.once(key, all.topics.insert(name.to_owned(), topic));
        }
        for (_, id, node) in self.entries(groups) {
            self.values(
                Some(node),
                "",
                all.groups.entry(id.to_owned()).or_default(),
                &|name, value| {
                    Ok((
                        name.to_owned(),
                        group::check(name, value)
                            .map_err(|why| format!("a group config: {why}"))?,
                    ))
                },
            );
        }
        for (key, name, node) in self.entries(users) {
            let [role, password] = self.fields(node, ["role", "has-password"]);
            let user = UserDefinition {
                role: self.word::<Role>(role),
                has_password: self.parsed(password, "true or false").unwrap_or(false),
            };
            self.once(key, all.users.insert(name.to_owned(), user));
        }
        self.subjects(schemas, &mut all.schemas);
        for (key, name, node) in self.entries(links) {
            let link = self.link(node);
            self.once(key, all.links.insert(name.to_owned(), link));
        }
        for node in self.items(acls) {
            all.acls.extend(self.acl(node));
        }
        for node in self.items(limits) {
            let [user, client_id, ip, limits] =
                self.fields(node, ["user", "client-id", "ip", "limits"]);
            let [user, client_id, ip] = [user, client_id, ip].map(|it| self.text(it));
            let set = access::quotas(&QuotaEntity { user, client_id, ip }, &BTreeMap::new());
            let Some(set) = self.checked(node, "a quota", set) else { continue };
            let entity = access::shown_entity(&set.entity);
            self.values(limits, "", quotas.entry(entity.clone()).or_default(), &|key, value| {
                limit(&entity, key, value).map_err(|why| format!("a quota: {why}"))
            });
        }
    }

    fn topic(&mut self, node: &Node) -> TopicDefinition {
        let [partitions, factor, configs] =
            self.fields(node, ["partitions", "replication-factor", "config"]);
        let mut config = Values::new();
        self.values(configs, "", &mut config, &|name, value| {
            Ok((name.to_owned(), topic_config(name, value)?))
        });
        let expected = "a whole number above 0";
        TopicDefinition {
            partitions: self
                .parsed::<std::num::NonZeroU16>(partitions, expected)
                .map(|it| it.get().into()),
            replication_factor: self
                .parsed::<std::num::NonZeroU8>(factor, expected)
                .map(|it| it.get().into()),
            config,
        }
    }

    fn subjects(&mut self, node: Option<&Node>, all: &mut Subjects) {
        for (key, name, node) in self.entries(node) {
            let [given, versions] = self.fields(node, ["config", "versions"]);
            let mut config = Values::new();
            self.values(given, "", &mut config, &|name, value| {
                let checked = walrus_registry::settings::with(
                    Values::new(),
                    &[(name.to_owned(), value.to_owned())].into(),
                );
                checked.map_err(|why| why.message)?.pop_first().ok_or_else(|| "a value".to_owned())
            });
            let mut numbers = BTreeSet::new();
            let mut subject = SubjectDefinition { config, versions: Vec::new() };
            for node in self.items(versions) {
                let version = self.schema(node);
                self.once(node, numbers.replace(version.version));
                subject.versions.push(version);
            }
            self.once(key, all.insert(name.to_owned(), subject));
        }
    }

    fn schema(&mut self, node: &Node) -> SchemaVersion {
        let keys = [
            "version",
            "schema",
            "type",
            "id",
            "guid",
            "references",
            "metadata",
            "rules",
            "deleted",
        ];
        let [version, schema, format, id, guid, references, metadata, rules, deleted] =
            self.fields(node, keys);
        if version.and(schema).is_none() {
            self.refuse(node, "a version with `version` and `schema`");
        }
        let [metadata, rules] = [metadata, rules]
            .map(|it| Some(self.parsed::<serde_json::Value>(it, "JSON in quotes")?.to_string()));
        SchemaVersion {
            version: self.parsed(version, "a number").unwrap_or(0),
            id: self.parsed(id, "a number"),
            guid: self.text(guid),
            format: self.word::<Format>(format).unwrap_or_else(|| Format::Avro.to_string()),
            schema: self.text(schema).unwrap_or_default(),
            references: self.items(references).iter().filter_map(|it| self.reference(it)).collect(),
            metadata,
            rules,
            deleted: self.parsed(deleted, "true or false").unwrap_or(false),
        }
    }

    fn reference(&mut self, node: &Node) -> Option<SchemaReference> {
        let [name, subject, version] = self.fields(node, ["name", "subject", "version"]);
        if name.and(subject).and(version).is_none() {
            self.refuse(node, "a reference with `name`, `subject` and `version`");
        }
        Some(SchemaReference {
            name: self.text(name)?,
            subject: self.text(subject)?,
            version: self.parsed(version, "a number")?,
        })
    }

    fn link(&mut self, node: &Node) -> Values {
        let given = link::NAMES.into_iter().zip(self.fields(node, link::NAMES));
        given
            .filter_map(|(name, node)| {
                let value = link::check(name, &self.text(node)?);
                Some((name.to_owned(), self.checked(node?, "a setting of a link", value)??))
            })
            .collect()
    }

    fn acl(&mut self, node: &Node) -> Option<Rule> {
        let keys = ["permission", "principal", "operation", "resource", "name", "pattern", "host"];
        let found @ [permission, principal, operation, resource, name, pattern, host] =
            self.fields(node, keys);
        if let Some((key, _)) = keys.iter().zip(found).take(5).find(|(_, node)| node.is_none()) {
            self.refuse(node, format!("an ACL with `{key}`"));
        }
        let given = Rule {
            permission: self.word::<Permission>(permission)?,
            principal: acl::principal(&self.text(principal)?),
            operation: self.word::<Operation>(operation)?,
            resource: self.word::<ResourceType>(resource)?,
            name: self.text(name)?,
            pattern: self.word::<PatternType>(pattern).unwrap_or_else(|| "literal".into()),
            host: self.text(host).unwrap_or_else(|| "*".into()),
        };
        if pattern.is_none()
            && let Some(prefix) = given.name.strip_suffix('*')
            && !prefix.is_empty()
        {
            // Commands read this star as a prefix, and Kafka reads it as part of the name.
            let expected = format!(
                "a `pattern`, because the star can mean two things: write `name: {prefix:?}, \
                 pattern: prefixed` for all names that begin so, or add `pattern: literal` for \
                 the one name that ends in a star"
            );
            self.refuse(name?, expected);
            return None;
        }
        self.checked(node, "an ACL", rule(given))
    }

    /// Names with values. `topics: {partitions: 3}` is `topics.partitions`, as in the file of a node.
    fn values(&mut self, node: Option<&Node>, section: &str, all: &mut Values, check: Check<'_>) {
        for (key, name, node) in self.entries(node) {
            let name = format!("{section}{}", name.to_ascii_lowercase());
            if let Value::Map(_) = node.value {
                self.values(Some(node), &format!("{name}."), all, check);
            } else if let Some(value) = self.text(Some(node)) {
                match check(&name, &value) {
                    Ok((name, value)) => self.once(key, all.insert(name, value)),
                    Err(expected) => {
                        self.wrong(key, format!("`{name}` with {}", shown(node)), expected, None);
                    }
                }
            }
        }
    }

    fn fields<'n, const N: usize>(
        &mut self,
        node: &'n Node,
        names: [&str; N],
    ) -> [Option<&'n Node>; N] {
        let mut found = [None; N];
        for (key, given, value) in self.entries(Some(node)) {
            match names.iter().position(|name| given.replace('_', "-").eq_ignore_ascii_case(name)) {
                Some(at) => self.once(key, found[at].replace(value)),
                None if names[..] == SECTIONS && IGNORED.contains(&given) => {}
                None => self.wrong(
                    key,
                    shown(key),
                    format!("one of {}", names.join(", ")),
                    nearest(given, names),
                ),
            }
        }
        found
    }

    /// Each key with its text and its value.
    fn entries<'n>(&mut self, node: Option<&'n Node>) -> Vec<(&'n Node, &'n str, &'n Node)> {
        match node {
            None | Some(Node { value: Value::Nothing, .. }) => Vec::new(),
            Some(Node { value: Value::Map(entries), .. }) => entries
                .iter()
                .filter_map(|(key, value)| {
                    self.text(Some(key))?;
                    Some((key, key.text()?, value))
                })
                .collect(),
            Some(other) => {
                self.refuse(other, "keys with values");
                Vec::new()
            }
        }
    }

    fn items<'n>(&mut self, node: Option<&'n Node>) -> &'n [Node] {
        match node {
            None | Some(Node { value: Value::Nothing, .. }) => &[],
            Some(Node { value: Value::List(items), .. }) => items,
            Some(other) => {
                self.refuse(other, "a list");
                &[]
            }
        }
    }

    fn text(&mut self, node: Option<&Node>) -> Option<String> {
        let text = node?.text().map(str::to_owned);
        if text.is_none() {
            self.refuse(node?, "one value");
        }
        text
    }

    fn parsed<T: FromStr>(&mut self, node: Option<&Node>, expected: &str) -> Option<T> {
        let value = self.text(node)?.to_ascii_lowercase().parse().ok();
        if value.is_none() {
            self.refuse(node?, expected);
        }
        value
    }

    /// A word in its usual spelling.
    fn word<T: FromStr<Err: Display> + ToString>(&mut self, node: Option<&Node>) -> Option<String> {
        let word = self.text(node)?.parse::<T>();
        self.checked(node?, "another word", word).map(|it| it.to_string())
    }

    fn checked<T>(
        &mut self,
        node: &Node,
        expected: &str,
        result: Result<T, impl Display>,
    ) -> Option<T> {
        result.map_err(|why| self.refuse(node, format!("{expected}: {why}"))).ok()
    }

    fn once<T>(&mut self, key: &Node, earlier: Option<T>) {
        if earlier.is_some() {
            self.wrong(key, format!("{} again", shown(key)), "it once in all files".into(), None);
        }
    }

    fn refuse(&mut self, node: &Node, expected: impl Into<String>) {
        self.wrong(node, shown(node), expected.into(), None);
    }

    fn wrong(&mut self, node: &Node, found: String, expected: String, nearest: Option<String>) {
        if self.mistakes.len() < MISTAKES_MAX {
            let (path, text) = &self.files[node.place.file];
            let file = path.display().to_string();
            let at = Some(yaml::position(text, node.place.node));
            self.mistakes.push(Mistake { file, at, found, expected, nearest });
        }
    }
}

#[cfg(test)]
mod tests {
    use walrus_admin_api::settings;

    use super::*;

    fn read(bytes: &[u8]) -> Result<Wanted, String> {
        wanted(&[("f".into(), settings::text(bytes).unwrap())]).map_err(|all| all[0].to_string())
    }

    #[test]
    fn files_as_people_save_them_mean_the_same() {
        let plain = "settings:\n  topics.partitions: 3\ntopics:\n  1.10:\n    partitions: 2\n    config: {retention.ms: 60000}\n";
        let expected = read(plain.as_bytes()).unwrap();
        assert_eq!(expected.definition.topics["1.10"].config["retention.ms"], "60000");
        for text in [
            format!("\u{feff}{plain}"),
            plain.replace('\n', "\r\n"),
            plain.replace(": 2", ":\t2"),
            plain.replace("  ", "\u{a0} "),
            format!("---\n{}---\n", plain.replace("topics:", "---\ntopics:")),
            plain.replace(": 2", ": '2'").replace("60000", "\"60000\"").replace("1.10", "'1.10'"),
            plain.replace("60000", "1m"),
            plain.to_uppercase(),
            plain.replace("topics.partitions", "num.partitions"),
            plain.replace("topics.partitions: 3", "topics: {partitions: 3}"),
        ] {
            assert_eq!(read(text.as_bytes()).as_ref(), Ok(&expected), "{text}");
        }
    }

    #[test]
    fn a_mistake_has_its_line_its_column_and_its_cause() {
        for (text, place, cause) in [
            ("", "f:1:1", "one of the sections"),
            ("topics:\n\ta: {}", "f:2:1", "a tab"),
            ("topic: {}", "f:1:1", "did you mean `topics`"),
            ("topics: {a: }\n---\ntopics: {a: }", "f:3:10", "`a` again"),
            ("topics: {a: {partitions: 0}}", "f:1:26", "above 0"),
            ("topics: {a: {config: {retention.m: 1}}}", "f:1:23", "did you mean `retention.ms`"),
            ("settings: {client.port: 1}", "f:1:12", "restart"),
            ("acls: [{principal: a}]", "f:1:8", "`permission`"),
            ("quotas: [{user: a, limits: {producer_byte_rate: 0}}]", "f:1:29", "greater than 0"),
            ("users: {a: {password: secret}}", "f:1:13", "has-password"),
        ] {
            let said = read(text.as_bytes()).unwrap_err();
            assert!(said.starts_with(place) && said.contains(cause), "{said}");
        }
    }
}
