//! Turns edits into commands, and tries these on a copy of the metadata.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use walrus_admin_api::{
    ApiError, Code, acl,
    definition::{QuotaEntity, TopicDefinition, UserDefinition},
    edit::{Edit, EditPlan, LogStart, Values},
    plan::Danger,
    security::Rule,
};
use walrus_broker::INTERNAL_TOPICS;
use walrus_config::{
    access,
    dynamic::{self, Overrides, Settings},
    topic,
};
use walrus_frontend::{
    api::manage::{self, NewTopic, Resource},
    plan_lines::differences,
    schema_edits as schemas,
};
use walrus_host::random;
use walrus_metadata::{
    Command, LinkChange, Metadata, Topic, schemas::SchemaChange, security::Change,
};
use walrus_types::{PartitionIndex, limits::CHANGES_PER_COMMAND_MAX};

use super::{order, replicas};
use crate::{
    Operator, definition, links,
    refusals::{refusal, refused},
    users,
};

/// Edits that share a command. With the longest values it stays below two megabytes.
const MERGED_MAX: usize = 100;

/// A step that carries out edits.
#[derive(Debug)]
pub(super) enum Action {
    Propose(Command),
    Create(Vec<NewTopic>),
    Partitions(String, i32),
}

/// Edits that were checked, with the steps that carry them out.
#[derive(Debug)]
pub(super) struct Draft {
    pub before: Arc<Metadata>,
    /// The metadata after the edits. It lacks new topics and partitions, which are placed when
    /// they are created.
    pub after: Metadata,
    /// The settings that apply after the edits.
    pub settings: Settings,
    pub actions: Vec<Action>,
    /// The plan so far. It lacks the effects that only the nodes know.
    pub plan: EditPlan,
}

/// Old and new values, one line each; none if an edit changes nothing.
type Lines = Result<Vec<String>, ApiError>;

impl Draft {
    /// Checks the edits in a safe order. The others are still checked after one is rejected.
    pub(super) fn of(operator: &Operator, before: Arc<Metadata>, edits: Vec<Edit>) -> Self {
        let broker = &operator.broker;
        let edits =
            order::ordered(&broker.config, &Overrides::of(&before, broker.identity.node), edits);
        let plan = EditPlan {
            edits: Vec::new(),
            changes: Vec::new(),
            effects: Vec::new(),
            warnings: Vec::new(),
            unknown: Vec::new(),
            refusals: Vec::new(),
            danger: Danger::Low,
            losses: BTreeMap::new(),
        };
        let after = Metadata::clone(&before);
        let settings = broker.settings.under(&before);
        let mut draft = Self { before, after, settings, actions: Vec::new(), plan };
        for mut edit in edits {
            match draft.add(operator, &mut edit) {
                Ok(lines) if lines.is_empty() => {}
                Ok(lines) => {
                    draft.plan.changes.extend(lines);
                    draft.plan.edits.push(edit);
                }
                Err(why) => draft.plan.refusals.push(about(&edit.subject(), why)),
            }
        }
        draft.check_new_topics();
        draft.plan.effects.extend(links::access::effects_of_edits(&draft.before, &draft.after));
        draft
    }

    /// Checks new topics against the old metadata, because deletions come after them.
    fn check_new_topics(&mut self) {
        for action in &self.actions {
            let Action::Create(topics) = action else { continue };
            let checked = manage::check_topics(&self.before, &self.settings, topics);
            for ((name, _), result) in topics.iter().zip(checked) {
                if let Err(why) = result {
                    self.plan.refusals.push(about(name, refused(why)));
                }
            }
        }
    }

    /// Adds one edit, and fills in the values that it leaves to defaults.
    fn add(&mut self, operator: &Operator, edit: &mut Edit) -> Lines {
        match edit {
            Edit::Settings { node, values } => {
                for (name, value) in values.iter().filter(|(name, _)| dynamic::key_of(name).is_ok())
                {
                    // What Kafka's tools have set for one node can always be removed.
                    let is_for_one_node = node.is_some() && value.is_some();
                    dynamic::settable(name, is_for_one_node).map_err(|why| refused(why.into()))?;
                }
                let lines = self.configs(operator, &Resource::Node(*node), values)?;
                if node.is_none() {
                    self.name_nodes_with_own_values(values);
                }
                self.settings = operator.broker.settings.under(&self.after);
                self.plan.danger = self.plan.danger.max(Danger::Moderate);
                Ok(lines)
            }
            Edit::GroupConfigs { group, values } => {
                self.configs(operator, &Resource::Group(group), values)
            }
            Edit::TopicConfigs { topic, values } => {
                for (name, value) in &mut *values {
                    *value = value.as_ref().map(|text| topic::plain(name, text));
                }
                self.configs(operator, &Resource::Topic(topic), values)
            }
            Edit::CreateTopic { topic, definition } => self.create_topic(topic, definition),
            Edit::Partitions { topic, to } => self.add_partitions(topic, *to),
            Edit::ReplicationFactor { topic, to } => self.replicas(operator, topic, *to),
            Edit::Unpin { topic, partitions } => self.unpin(topic, partitions),
            Edit::DeleteTopic { topic, id } => self.delete_topic(topic, id),
            Edit::DeleteRecords { topic, before } => self.delete_records(topic, before),
            Edit::Link { link, settings } => {
                let settings = links::requests::checked(settings)?;
                self.link(link, LinkChange::Set { settings, random: random::any() })
            }
            Edit::DeleteLink { link } if self.after.link(link).is_none() => Ok(Vec::new()),
            Edit::DeleteLink { link } => self.link(link, LinkChange::Delete),
            Edit::Schema { .. }
            | Edit::SchemaConfig { .. }
            | Edit::DeleteSubject { .. }
            | Edit::SkipSchemaIds { .. } => self.schemas(edit),
            Edit::AddAcl { rule } => self.acl(rule, true),
            Edit::RemoveAcl { rule } => self.acl(rule, false),
            Edit::Quotas { entity, values } => self.quotas(entity, values),
            Edit::User { user, definition } => self.user(operator, user, definition),
            Edit::DeleteUser { user } => self.delete_user(user),
        }
    }

    /// A value for the cluster does not reach a node that has its own.
    fn name_nodes_with_own_values(&mut self, values: &Values) {
        for key in values.keys().filter_map(|name| dynamic::key_of(name).ok()) {
            for (id, node) in self.after.nodes() {
                if let Some(own) = node.configs.get(key) {
                    self.plan.effects.push(format!(
                        "{id} keeps its own value {key}={own}; to remove it: walrusctl config unset \
                         {key} --node {}",
                        id.0
                    ));
                }
            }
        }
    }

    fn add_partitions(&mut self, name: &str, to: i32) -> Lines {
        let topic = self.topic(name)?;
        let has = topic.partitions().len();
        if usize::try_from(to) == Ok(has) {
            return Ok(Vec::new());
        }
        manage::check_partitions(&self.after, &topic, to).map_err(refused)?;
        self.actions.push(Action::Partitions(name.to_owned(), to));
        Ok(vec![format!("topic {name}: partitions: {has} -> {to}")])
    }

    /// Adds no step, because records are deleted on the client port.
    fn delete_records(&self, topic: &str, starts: &[LogStart]) -> Lines {
        self.topic(topic)?;
        let line = |start: &LogStart| {
            format!("{topic}/{}: delete records before offset {}", start.partition, start.offset)
        };
        Ok(starts.iter().map(line).collect())
    }

    fn delete_user(&mut self, name: &str) -> Lines {
        if !self.after.security().users().contains_key(name) {
            return Ok(Vec::new());
        }
        let change = Change::DeleteUser { user: name.to_owned() };
        self.propose(Command::ChangeSecurity(vec![change]))?;
        Ok(vec![format!("delete user {name}")])
    }

    /// A topic that exists and that users may edit.
    fn topic(&self, name: &str) -> Result<Arc<Topic>, ApiError> {
        if INTERNAL_TOPICS.contains(&name) {
            return Err(refusal("the cluster manages this topic itself"));
        }
        self.after.topic_named(name).cloned().ok_or_else(|| {
            ApiError::new(Code::NotFound, "there is no such topic").hint("walrusctl topic list")
        })
    }

    /// Applies a command to the copy of the metadata.
    fn try_out(&mut self, command: &Command) -> Result<(), ApiError> {
        if command.needs() > self.after.features().level() {
            let what = format!("this needs feature level {}", command.needs());
            return Err(ApiError::new(Code::OlderNodes, what)
                .hint("finish the upgrade first: walrusctl cluster features"));
        }
        manage::accepted(self.after.apply(self.after.applied() + 1, command)).map_err(refused)
    }

    /// Tries a command out and adds it to the steps.
    fn propose(&mut self, command: Command) -> Result<(), ApiError> {
        self.try_out(&command)?;
        self.push(command);
        Ok(())
    }

    /// Adds a command to the steps. It joins the last one if that is of its kind and has room.
    fn push(&mut self, command: Command) {
        use Command::{ChangeSecurity, DeleteTopics, SetConfigs, SetQuotas};
        let last = if let Some(Action::Propose(last)) = self.actions.last_mut() {
            Some(last)
        } else {
            None
        };
        match (last, command) {
            (Some(SetConfigs(all)), SetConfigs(more)) if all.len() < MERGED_MAX => all.extend(more),
            (Some(SetQuotas(all)), SetQuotas(more)) if all.len() < MERGED_MAX => all.extend(more),
            (Some(DeleteTopics(all)), DeleteTopics(more)) if all.len() < MERGED_MAX => {
                all.extend(more);
            }
            (Some(ChangeSecurity(all)), ChangeSecurity(more)) if all.len() < MERGED_MAX => {
                all.extend(more);
            }
            (Some(Command::Schemas(None, all)), Command::Schemas(None, more))
                if all.len() < MERGED_MAX =>
            {
                let parts = SchemaChange::in_commands([std::mem::take(all), more].concat());
                self.actions.pop();
                for part in parts {
                    self.actions.push(Action::Propose(Command::Schemas(None, part)));
                }
            }
            (_, command) => self.actions.push(Action::Propose(command)),
        }
    }

    /// Proposes the command if it changes the values that `read` finds.
    fn if_changed(
        &mut self,
        of: &str,
        command: Command,
        read: impl Fn(&Metadata) -> Option<BTreeMap<String, String>>,
    ) -> Lines {
        let old = read(&self.after).unwrap_or_default();
        self.try_out(&command)?;
        let lines = differences(of, &old, &read(&self.after).unwrap_or_default());
        if !lines.is_empty() {
            self.push(command);
        }
        Ok(lines)
    }

    fn configs(&mut self, operator: &Operator, resource: &Resource<'_>, values: &Values) -> Lines {
        let command = operator
            .frontend
            .configs_command(&self.after, &self.settings, resource, values)
            .map_err(refused)?;
        match *resource {
            Resource::Topic(name) => {
                self.if_changed(&format!("topic {name}"), command, |metadata| {
                    Some(metadata.topic_named(name)?.configs().clone())
                })
            }
            Resource::Group(id) => self.if_changed(&format!("group {id}"), command, |metadata| {
                metadata.group_configs().get(id).cloned()
            }),
            Resource::Node(Some(id)) | Resource::Loggers(id) => {
                self.if_changed(&id.to_string(), command, |metadata| {
                    Some(metadata.node(id)?.configs.clone())
                })
            }
            Resource::Node(None) | Resource::ClientMetrics(_) => {
                self.if_changed("cluster", command, |metadata| {
                    Some(metadata.cluster_configs().clone())
                })
            }
        }
    }

    fn schemas(&mut self, edit: &Edit) -> Lines {
        let (changes, lines) =
            schemas::planned(self.after.schemas(), edit).map_err(|why| refusal(why.message))?;
        if !changes.is_empty() {
            if let Some(why) = schemas::frozen(&self.after) {
                return Err(refusal(why));
            }
            // Only a registration relies on what was compared.
            let is_checked = matches!(edit, Edit::Schema { version, .. } if version.id.is_none());
            self.propose(Command::Schemas(
                is_checked.then(|| self.after.schemas().revision()),
                changes,
            ))?;
        }
        Ok(lines)
    }

    fn link(&mut self, name: &str, change: LinkChange) -> Lines {
        self.if_changed(
            &format!("link {name}"),
            Command::Link(name.to_owned(), Box::new(change)),
            |metadata| Some(metadata.link(name)?.settings.clone()),
        )
    }

    fn quotas(&mut self, entity: &QuotaEntity, values: &Values) -> Lines {
        let set = access::quotas(entity, values)?;
        let entity = set.entity.clone();
        self.if_changed(&format!("quota of {entity}"), Command::SetQuotas(vec![set]), |metadata| {
            let rates = metadata.quotas().get(&entity)?.iter();
            Some(
                rates
                    .map(|(kind, rate)| (kind.name().to_owned(), rate.get().to_string()))
                    .collect(),
            )
        })
    }

    fn create_topic(&mut self, name: &str, wanted: &mut TopicDefinition) -> Lines {
        let defaults = &self.settings.config.topics;
        let partitions = *wanted.partitions.get_or_insert(defaults.partitions);
        let factor = *wanted.replication_factor.get_or_insert(defaults.replication_factor);
        let mut line =
            format!("create topic {name}: partitions {partitions}, replication factor {factor}");
        for (key, value) in &mut wanted.config {
            *value = topic::check(key, &topic::plain(key, value))
                .map_err(|why| refusal(why.to_string()))?;
            line += &format!(", {key}={value}");
        }
        match self.topic(name) {
            Ok(known) if definition::of_topic(&known) == *wanted => return Ok(Vec::new()),
            Ok(_) => return Err(refusal("the topic exists already, with other values")),
            Err(why) if why.code != Code::NotFound => return Err(why),
            Err(_) => {}
        }
        let new = (name.to_owned(), wanted.clone());
        match self.actions.last_mut() {
            Some(Action::Create(topics)) => topics.push(new),
            _ => self.actions.push(Action::Create(vec![new])),
        }
        Ok(vec![line])
    }

    /// Notes the id of the topic in `id`, so that a repeated edit spares a new topic of that name.
    fn delete_topic(&mut self, topic: &str, id: &mut Option<String>) -> Lines {
        if id.is_some() && self.after.topic_named(topic).is_none() {
            return Ok(Vec::new());
        }
        let known = self.topic(topic)?.id;
        if *id.get_or_insert_with(|| known.to_string()) != known.to_string() {
            return Err(ApiError::new(Code::Changed, "the topic was created again since the plan"));
        }
        if !self.settings.config.topics.deletion {
            return Err(refusal(walrus_config::dynamic::DELETION_IS_OFF));
        }
        self.propose(Command::DeleteTopics(vec![known]))?;
        Ok(vec![format!("delete topic {topic}")])
    }

    fn replicas(&mut self, operator: &Operator, name: &str, to: i16) -> Lines {
        let topic = self.after.topic_named(name).cloned().map_or_else(|| self.topic(name), Ok)?;
        if topic.partitions().iter().all(|(_, chain)| i16::from(topic.factor_of(chain)) == to) {
            return Ok(Vec::new());
        }
        if self
            .before
            .topic(topic.id)
            .is_some_and(|old| old.replicas_target != topic.replicas_target)
        {
            return Err(refusal("the request has two replication factors for it"));
        }
        let least = self.settings.topics.with(topic.configs()).min_insync_replicas;
        let assigns =
            replicas::assignments(&self.after, operator.broker.nodes(), &topic, to, least)
                .map_err(refusal)?;
        for chunk in assigns.chunks(CHANGES_PER_COMMAND_MAX) {
            self.propose(Command::Assign(chunk.to_vec()))?;
        }
        let chains = topic.partitions().iter();
        let factors: BTreeSet<u8> = chains.map(|(_, chain)| topic.factor_of(chain)).collect();
        let before: Vec<String> = factors.iter().map(u8::to_string).collect();
        Ok(vec![format!("topic {name}: replication factor: {} -> {to}", before.join(" or "))])
    }

    fn unpin(&mut self, name: &str, partitions: &[PartitionIndex]) -> Lines {
        let topic = self.after.topic_named(name).cloned().map_or_else(|| self.topic(name), Ok)?;
        let releases = replicas::releases(&self.after, &topic, partitions).map_err(refusal)?;
        let (releases, lines): (Vec<_>, Vec<_>) = releases.into_iter().unzip();
        for chunk in releases.chunks(CHANGES_PER_COMMAND_MAX) {
            self.propose(Command::Pin(chunk.to_vec()))?;
        }
        Ok(lines)
    }

    fn acl(&mut self, rule: &Rule, adds: bool) -> Lines {
        let rule = access::rule(rule.clone())?;
        if self.after.security().rules().contains(&rule) == adds {
            return Ok(Vec::new());
        }
        // This is no refusal, because Kafka accepts such rules and an export must apply again.
        if adds && let Err(why) = acl::check_matches(&access::shown_rule(&rule)) {
            self.plan.effects.push(format!("ACL {rule}: {}", why.message));
        }
        if adds && let Some(doubt) = acl::doubt_about(&rule.principal) {
            self.plan.effects.push(format!("ACL {rule}: {doubt}"));
        }
        let line = format!("{} ACL: {rule}", if adds { "add" } else { "remove" });
        let change = if adds { Change::AddRule(rule) } else { Change::RemoveRule(rule) };
        self.propose(Command::ChangeSecurity(vec![change]))?;
        Ok(vec![line])
    }

    fn user(&mut self, operator: &Operator, name: &str, wanted: &UserDefinition) -> Lines {
        users::check_name(name)?;
        let known = self.after.security().users().get(name).cloned().unwrap_or_default();
        let role = wanted.role.as_ref().map(|role| access::word("role", role)).transpose()?;
        let mut lines = Vec::new();
        if wanted.has_password && known.credentials.is_empty() {
            let change = users::unknown_password(name);
            walrus_frontend::login::check_user_group(&self.after, &change).map_err(refused)?;
            self.propose(Command::ChangeSecurity(vec![change]))?;
            lines.push(format!(
                "create user {name}, who cannot log in until you set a password: walrusctl user \
                 create {}",
                walrus_admin_api::in_shell(name)
            ));
        }
        if role != known.role {
            self.propose(Command::ChangeSecurity(users::role_changes(operator, name, role)?))?;
            let [old, new] = [known.role, role].map(|role| role.map_or("none", |role| role.word()));
            lines.push(format!("user {name}: role: {old} -> {new}"));
        }
        Ok(lines)
    }
}

/// Puts the subject of an edit before the reason for its rejection.
fn about(subject: &str, why: ApiError) -> ApiError {
    ApiError { message: format!("{subject}: {why}"), ..why }
}
