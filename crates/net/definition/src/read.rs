//! Parses the files into one definition, with values as the cluster stores them. No I/O.

use std::{
    collections::{BTreeMap, BTreeSet},
    num::{NonZeroU8, NonZeroU16},
    path::PathBuf,
};

use walrus_admin_api::{
    acl,
    definition::{Definition, Quota, QuotaEntity, TopicDefinition, UserDefinition},
    schema::{SchemaReference, SchemaVersion, SubjectDefinition},
    security::Rule,
    yaml::{self, Node, Value},
};
use walrus_link::settings as link_settings;
use walrus_schema_client::Format;
use walrus_security::{Operation, PatternType, Permission, ResourceType, Role};
use walrus_settings_file::mistake::Mistake;

use crate::{
    Configs,
    stored::{self, Pair},
    tree::{Entry, TreeReader},
};

/// The keys that `export -o json` adds beside the sections, so that its output can be applied too.
const IGNORED_KEYS: [&str; 3] = ["apiVersion", "kind", "left-out"];

/// What some files say about a cluster.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Declaration {
    pub definition: Definition,
    /// The sections that the files have, even if empty. The files say nothing about the others.
    pub sections: BTreeSet<Section>,
    /// The file with the password of each user who has one. A path that was written as a relative one
    /// begins with the directory of its definition file.
    pub password_files: BTreeMap<String, PathBuf>,
}

/// A key at the top of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Section {
    Settings,
    Topics,
    Groups,
    Users,
    Acls,
    Quotas,
    Links,
    Schemas,
}

impl Section {
    const ALL: [Self; 8] = [
        Self::Settings,
        Self::Topics,
        Self::Groups,
        Self::Users,
        Self::Acls,
        Self::Quotas,
        Self::Links,
        Self::Schemas,
    ];

    pub const fn name(self) -> &'static str {
        match self {
            Self::Settings => "settings",
            Self::Topics => "topics",
            Self::Groups => "groups",
            Self::Users => "users",
            Self::Acls => "acls",
            Self::Quotas => "quotas",
            Self::Links => "links",
            Self::Schemas => "schemas",
        }
    }
}

/// Joins all documents of `files`, which has each path with its text.
///
/// # Errors
/// The mistakes in the files, by file and position.
pub fn declaration(files: &[(PathBuf, String)]) -> Result<Declaration, Vec<Mistake>> {
    let mut parser = Parser {
        tree: TreeReader::new(files),
        declaration: Declaration::default(),
        quotas: BTreeMap::new(),
    };
    for file in 0..files.len() {
        for root in parser.tree.documents(file) {
            parser.add_document(&root);
        }
    }
    parser.finish()
}

/// Builds a declaration from one document after the other.
struct Parser<'f> {
    tree: TreeReader<'f>,
    /// It gets its quotas at the end.
    declaration: Declaration,
    /// The limits of each entity, which may be spread over several items and files.
    quotas: BTreeMap<QuotaEntity, Configs>,
}

impl Parser<'_> {
    fn add_document(&mut self, root: &Node) {
        let nodes = self.tree.fields_ignoring(root, Section::ALL.map(Section::name), &IGNORED_KEYS);
        for (section, node) in Section::ALL.into_iter().zip(nodes) {
            if node.is_some() {
                self.declaration.sections.insert(section);
            }
        }
        let [settings, topics, groups, users, acls, quotas, links, schemas] = nodes;
        let definition = &mut self.declaration.definition;
        let tree = &mut self.tree;

        tree.add_configs(settings, &mut definition.settings, &stored::setting);
        for Entry { key, name, value } in tree.entries(topics) {
            tree.checked(key, "a topic name", walrus_admin_api::topic::name(name));
            let topic = topic(tree, value);
            tree.reject_repeated(key, definition.topics.insert(name.to_owned(), topic));
        }
        for Entry { name, value, .. } in tree.entries(groups) {
            let configs = definition.groups.entry(name.to_owned()).or_default();
            tree.add_configs(Some(value), configs, &stored::group_config);
        }
        for Entry { key, name, value } in tree.entries(users) {
            let (user, password_file) = user(tree, value);
            if let Some(path) = password_file {
                self.declaration.password_files.insert(name.to_owned(), path);
            }
            tree.reject_repeated(key, definition.users.insert(name.to_owned(), user));
        }
        for Entry { key, name, value } in tree.entries(schemas) {
            let subject = subject(tree, value);
            tree.reject_repeated(key, definition.schemas.insert(name.to_owned(), subject));
        }
        for Entry { key, name, value } in tree.entries(links) {
            let link = link(tree, value);
            tree.reject_repeated(key, definition.links.insert(name.to_owned(), link));
        }
        for node in tree.items(acls) {
            definition.acls.extend(acls_of(tree, node).into_iter().flatten());
        }
        for node in tree.items(quotas) {
            self.add_quota(node);
        }
    }

    fn add_quota(&mut self, node: &Node) {
        let tree = &mut self.tree;
        let [user, client_id, ip, limits] =
            tree.fields(node, ["user", "client-id", "ip", "limits"]);
        let given = QuotaEntity {
            user: tree.text(user),
            client_id: tree.text(client_id),
            ip: tree.text(ip),
        };
        let Some(entity) = tree.checked(node, "a quota", stored::quota_entity(&given)) else {
            return;
        };
        let check = |name: &str, value: &str| {
            stored::quota_limit(&entity, name, value).map_err(|why| format!("a quota: {why}"))
        };
        tree.add_configs(limits, self.quotas.entry(entity.clone()).or_default(), &check);
    }

    fn finish(self) -> Result<Declaration, Vec<Mistake>> {
        let Self { mut tree, mut declaration, quotas } = self;
        // An export that has failed leaves an empty file, which must not pass as equal.
        if declaration.sections.is_empty() && !tree.has_mistakes() {
            let start =
                Node { place: yaml::NodePosition { file: 0, node: 0 }, value: Value::Nothing };
            let names = Section::ALL.map(Section::name).join(", ");
            tree.reject(&start, format!("one of the sections {names}"));
        }
        tree.finish()?;
        declaration.definition.quotas =
            quotas.into_iter().map(|(entity, limits)| Quota { entity, limits }).collect();
        Ok(declaration)
    }
}

fn topic(tree: &mut TreeReader<'_>, node: &Node) -> TopicDefinition {
    let [partitions, factor, configs] =
        tree.fields(node, ["partitions", "replication-factor", "config"]);
    let check = |name: &str, value: &str| {
        Ok(Pair { name: name.to_owned(), value: stored::topic_config(name, value)? })
    };
    let mut config = Configs::new();
    tree.add_configs(configs, &mut config, &check);
    let expected = "a whole number above 0";
    let partitions: Option<NonZeroU16> = tree.parsed(partitions, expected);
    let factor: Option<NonZeroU8> = tree.parsed(factor, expected);
    TopicDefinition {
        partitions: partitions.map(|partitions| partitions.get().into()),
        replication_factor: factor.map(|factor| factor.get().into()),
        config,
    }
}

/// A user, and the file with its password.
fn user(tree: &mut TreeReader<'_>, node: &Node) -> (UserDefinition, Option<PathBuf>) {
    let [role, has_password, password_file] =
        tree.fields(node, ["role", "has-password", "password-file"]);
    let password_file = tree.path(password_file);
    // The flag asks for a password that nobody knows, which a user with a file does not need.
    let has_password = flag(tree, has_password) && password_file.is_none();
    (UserDefinition { role: tree.word::<Role>(role), has_password }, password_file)
}

fn subject(tree: &mut TreeReader<'_>, node: &Node) -> SubjectDefinition {
    let [configs, versions] = tree.fields(node, ["config", "versions"]);
    let mut subject = SubjectDefinition::default();
    tree.add_configs(configs, &mut subject.config, &stored::subject_config);
    let mut numbers = BTreeSet::new();
    for node in tree.items(versions) {
        let version = schema_version(tree, node);
        tree.reject_repeated(node, numbers.replace(version.version));
        subject.versions.push(version);
    }
    subject
}

fn schema_version(tree: &mut TreeReader<'_>, node: &Node) -> SchemaVersion {
    let keys =
        ["version", "schema", "type", "id", "guid", "references", "metadata", "rules", "deleted"];
    let [version, schema, format, id, guid, references, metadata, rules, deleted] =
        tree.fields(node, keys);
    if version.is_none() || schema.is_none() {
        tree.reject(node, "a version with `version` and `schema`");
    }
    SchemaVersion {
        metadata: json(tree, metadata),
        rules: json(tree, rules),
        version: tree.parsed(version, "a number").unwrap_or(0),
        id: tree.parsed(id, "a number"),
        guid: tree.text(guid),
        format: tree.word::<Format>(format).unwrap_or_else(|| Format::Avro.to_string()),
        schema: tree.text(schema).unwrap_or_default(),
        references: tree
            .items(references)
            .iter()
            .filter_map(|node| reference(tree, node))
            .collect(),
        deleted: flag(tree, deleted),
    }
}

fn reference(tree: &mut TreeReader<'_>, node: &Node) -> Option<SchemaReference> {
    let [name, subject, version] = tree.fields(node, ["name", "subject", "version"]);
    if name.is_none() || subject.is_none() || version.is_none() {
        tree.reject(node, "a reference with `name`, `subject` and `version`");
    }
    Some(SchemaReference {
        name: tree.text(name)?,
        subject: tree.text(subject)?,
        version: tree.parsed(version, "a number")?,
    })
}

/// The settings of a link. Like the cluster, it leaves out those that have their default.
fn link(tree: &mut TreeReader<'_>, node: &Node) -> Configs {
    let nodes = tree.fields(node, link_settings::NAMES);
    let mut settings = Configs::new();
    for (name, node) in link_settings::NAMES.into_iter().zip(nodes) {
        let Some(node) = node else { continue };
        let Some(given) = tree.joined(node) else { continue };
        let checked = tree.checked(node, "a setting of a link", link_settings::check(name, &given));
        if let Some(value) = checked.flatten() {
            settings.insert(name.to_owned(), value);
        }
    }
    settings
}

/// One ACL for each operation of an item.
fn acls_of(tree: &mut TreeReader<'_>, node: &Node) -> Option<Vec<Rule>> {
    let keys = ["permission", "principal", "operation", "resource", "name", "pattern", "host"];
    let [permission, principal, operation, resource, name, pattern, host] = tree.fields(node, keys);
    let required = [permission, principal, operation, resource, name];
    if let Some(missing) = required.iter().position(Option::is_none) {
        tree.reject(node, format!("an ACL with `{}`", keys[missing]));
    }
    let user = acl::principal(&tree.text(principal)?)
        .map_err(|why| format!("{why}; {}", why.advice().unwrap_or_default()));
    let given = Rule {
        permission: tree.word::<Permission>(permission)?,
        principal: tree.checked(principal?, "a user", user)?,
        operation: String::new(),
        resource: tree.word::<ResourceType>(resource)?,
        name: tree.text(name)?,
        pattern: tree.word::<PatternType>(pattern).unwrap_or_else(|| "literal".into()),
        host: tree.text(host).unwrap_or_else(|| "*".into()),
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
        tree.reject(name?, expected);
        return None;
    }
    let mut rules = Vec::new();
    for operation in tree.one_or_more(operation?) {
        let rule = Rule { operation: tree.word::<Operation>(Some(operation))?, ..given.clone() };
        rules.push(tree.checked(node, "an ACL", stored::acl(rule))?);
    }
    Some(rules)
}

/// A boolean that is false if it is absent.
fn flag(tree: &mut TreeReader<'_>, node: Option<&Node>) -> bool {
    tree.parsed(node, "true or false").unwrap_or(false)
}

/// A string that contains JSON. The result has no white space, as in the registry.
fn json(tree: &mut TreeReader<'_>, node: Option<&Node>) -> Option<String> {
    // `TreeReader::parsed` would turn the names and the strings in it into lower case.
    let Ok(json) = tree.text(node)?.parse::<serde_json::Value>() else {
        tree.reject(node?, "JSON in quotes");
        return None;
    };
    Some(json.to_string())
}

#[cfg(test)]
mod tests {
    use walrus_admin_api::settings;

    use super::*;

    fn read(bytes: &[u8]) -> Result<Declaration, String> {
        let files = [("f".into(), settings::text(bytes).unwrap())];
        declaration(&files).map_err(|mistakes| mistakes[0].to_string())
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
    fn the_metadata_and_the_rules_of_a_schema_keep_their_case() {
        let text = r#"
schemas:
  orders-value:
    versions:
      - version: 1
        schema: '"int"'
        metadata: '{"properties": {"Owner": "Billing"}}'
        rules: '{"domainRules": []}'
"#;
        let definition = read(text.as_bytes()).unwrap().definition;
        let version = &definition.schemas["orders-value"].versions[0];
        assert_eq!(version.metadata.as_deref(), Some(r#"{"properties":{"Owner":"Billing"}}"#));
        assert_eq!(version.rules.as_deref(), Some(r#"{"domainRules":[]}"#));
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
            ("users: {a: {password: secret}}", "f:1:13", "did you mean `password-file`"),
        ] {
            let said = read(text.as_bytes()).unwrap_err();
            assert!(said.starts_with(place) && said.contains(cause), "{said}");
        }
    }
}
