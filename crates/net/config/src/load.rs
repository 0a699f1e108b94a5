//! Loads the configuration: defaults, then the file, then environment variables, then flags.

use std::{
    collections::BTreeMap,
    ffi::{OsStr, OsString},
    path::Path,
    sync::Arc,
};

use serde_json::Value;
use walrus_settings_file::text as settings;

use super::{
    AdminConfig, AuditConfig, BalanceConfig, BucketConfig, CLIENT, ClientConfig, ClientListener,
    ClusterConfig, CompactionConfig, ConfigError, FailoverConfig, Flags, GroupsConfig,
    HistoryConfig, KafkaKind, ListenersConfig, Live, LogConfig, Logins, MemoryConfig, NodeConfig,
    OauthConfig, Problem, ProducersConfig, RaftConfig, RepairConfig, Rules, ScrubConfig,
    SecurityConfig, SegmentsConfig, Source, StorageConfig, Tls, TopicsConfig, TransactionsConfig,
    client_listeners,
    machine::Machine,
    memory_limit,
    setting::{Conflict, Section, Setting},
    yaml,
};
use crate::{Dev, RedpandaConfig, RegistryConfig, import::earlier_data, retention};

const LOGIN: &str = "security.login";

/// The configuration of a node. Constant after loading, except for [`Config::live`].
#[derive(Debug, Clone, Default)]
pub struct Config {
    /// Identity and data folder.
    pub node: NodeConfig,
    /// The name of the cluster, and how a node without data finds it.
    pub cluster: ClusterConfig,
    /// The port for clients.
    pub client: ClientConfig,
    /// Additional ports for clients.
    pub listeners: ListenersConfig,
    /// The port for other nodes.
    pub raft: RaftConfig,
    /// The port for operators.
    pub admin: AdminConfig,
    /// The port of the schema registry.
    pub registry: RegistryConfig,
    /// The ports that scripts for Redpanda wait for.
    pub redpanda: RedpandaConfig,
    /// TLS, logins and rights of all ports.
    pub security: SecurityConfig,
    /// The identity provider whose tokens log clients in.
    pub oauth: OauthConfig,
    /// The log of logins, refusals and changes.
    pub audit: AuditConfig,
    /// Log output.
    pub log: LogConfig,
    /// The disk.
    pub storage: StorageConfig,
    /// Memory for requests and responses.
    pub memory: MemoryConfig,
    /// Defaults of topic configs.
    pub topics: TopicsConfig,
    /// When segments are rolled and deleted.
    pub segments: SegmentsConfig,
    /// The compaction of topics.
    pub compaction: CompactionConfig,
    /// Leases and elections.
    pub failover: FailoverConfig,
    /// The spread of partitions over the nodes.
    pub balance: BalanceConfig,
    /// Copies of sealed segments.
    pub repair: RepairConfig,
    /// The checks of sealed segments.
    pub scrub: ScrubConfig,
    /// The samples of the last day.
    pub history: HistoryConfig,
    /// Uploads to the bucket and reads from it.
    pub bucket: BucketConfig,
    /// Idempotent producers.
    pub producers: ProducersConfig,
    /// Transactions.
    pub transactions: TransactionsConfig,
    /// Consumer groups.
    pub groups: GroupsConfig,
    /// The memory limit of the container or systemd unit, in bytes.
    pub memory_limit: Option<u64>,
    /// That limit or the memory of the machine, whichever is less, in bytes.
    pub memory_budget: Option<u64>,
    /// The size of a new ring for the metadata log, in bytes. No setting changes it: only the
    /// simulation does, so that a short run fills the ring.
    pub metadata_ring_bytes: Option<u64>,
    /// `None` without `--dev`.
    pub dev: Option<Dev>,
    /// Warnings to log as soon as logging has started.
    pub warnings: Vec<String>,
    /// Values that SIGHUP and the metadata change; clones share them.
    pub live: Arc<Live>,
    pub(super) sources: BTreeMap<&'static str, Source>,
    pub(super) given: Arc<LoadInputs>,
}

/// The inputs of [`Config::load`], kept for a reload.
#[derive(Debug, Default)]
pub(super) struct LoadInputs {
    pub(super) flags: Flags,
    /// Only variables that belong to a setting.
    pub(super) env: BTreeMap<OsString, OsString>,
}

/// One setting with its description and value, for every kind of output.
#[derive(Debug, Clone)]
pub(super) struct Listed {
    pub(super) key: &'static str,
    pub(super) about: &'static str,
    pub(super) advice: &'static str,
    pub(super) allowed: String,
    pub(super) flag: Option<&'static str>,
    pub(super) env: Option<&'static str>,
    pub(super) kafka: Option<(&'static str, KafkaKind)>,
    pub(super) value: Value,
    pub(super) default: Value,
    pub(super) source: Source,
}

impl Listed {
    pub(super) fn value_text(&self) -> Option<String> {
        text(&self.value)
    }

    pub(super) fn default_text(&self) -> Option<String> {
        text(&self.default)
    }
}

/// A value without the quotes of JSON; `None` for null.
fn text(value: &Value) -> Option<String> {
    match value {
        Value::Null => None,
        Value::String(word) => Some(word.clone()),
        Value::Array(words) => {
            Some(words.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(","))
        }
        Value::Bool(_) | Value::Number(_) | Value::Object(_) => Some(value.to_string()),
    }
}

impl Config {
    /// Loads the configuration from the flags, the file that they name, and the environment.
    ///
    /// # Errors
    /// All invalid settings with their places. The process then exits with
    /// [`ConfigError::exit_code`].
    pub fn load(flags: &Flags, env: &BTreeMap<OsString, OsString>) -> Result<Self, ConfigError> {
        Self::load_on(Machine::of_process(memory_limit::of_process()), flags, env)
    }

    /// As [`Config::load`], with the defaults for `machine`.
    pub(super) fn load_on(
        machine: Machine,
        flags: &Flags,
        env: &BTreeMap<OsString, OsString>,
    ) -> Result<Self, ConfigError> {
        let mut config = Self::default();
        let mut problems = Vec::new();
        let mut blank_login = None;
        if let Some(path) = &flags.config {
            blank_login = config.put_file(path, &mut problems)?;
        }
        config.put_env(env, &mut problems);
        for (flag, given) in flags.given() {
            let declared =
                config.put(|setting| setting.flag == Some(flag), Source::Flag(flag), &given);
            problems.extend(declared.expect("every flag belongs to a setting").err());
        }
        if flags.dev {
            let found = flags.dev_surroundings.clone();
            config.put_dev_defaults(Dev { topics: flags.topic.clone(), found });
        }
        if let Some(source) = blank_login {
            problems.extend(config.judge_blank_login(source));
        }
        config.failover.is_lease_fixed = *config.source("failover.lease-ms") != Source::Default;
        let set_limit = Some(config.memory.limit_bytes).filter(|bytes| *bytes > 0);
        let memory_limit = machine.memory_limit.into_iter().chain(set_limit).min();
        let machine = Machine { memory_limit, ..machine };
        config.raise_defaults(machine);
        config.fit(machine.memory_limit);
        config.memory_budget =
            machine.memory_limit.into_iter().chain(machine.physical_memory).min();
        // After an invalid value a setting still has its default. Do not report the same setting
        // again because of that.
        let mut late = config.problems();
        late.retain(|problem| problems.iter().all(|earlier| earlier.key != problem.key));
        problems.extend(late);
        config.live.set(&config.client, &config.node);
        let named: Vec<_> = config.settings().iter().filter_map(|setting| setting.env).collect();
        let env = env
            .iter()
            .filter(|(name, _)| named.iter().any(|known| name.as_os_str() == OsStr::new(known)));
        let env = env.map(|(name, value)| (name.clone(), value.clone())).collect();
        config.given = Arc::new(LoadInputs { flags: flags.clone(), env });
        if problems.is_empty() { Ok(config) } else { Err(ConfigError::Refused(problems)) }
    }

    /// Raises the settings that are not configured to what suits `machine`.
    ///
    /// The write-ahead log stays as it is, because it limits what a start after a crash replays.
    fn raise_defaults(&mut self, machine: Machine) {
        self.raise("storage.hot-tail-bytes", machine.hot_tail_bytes(self.storage.wal_ring_bytes));
        self.raise("storage.open-files-max", machine.open_files_max(self.client.connections_max));
        self.raise("compaction.threads", machine.compaction_threads().into());
    }

    fn raise(&mut self, key: &'static str, value: u64) {
        let value = value.to_string();
        if *self.source(key) == Source::Default && self.text_of(key) != value {
            let put = self.put(|setting| setting.key == key, Source::Machine, &value);
            debug_assert!(matches!(put, Some(Ok(()))), "{key} accepts {value}");
        }
    }

    /// Loads the same flags, variables and file again, and applies the values of [`Live`].
    ///
    /// # Errors
    /// As [`Config::load`]. No setting changes then.
    pub fn reload(&self) -> Result<Self, ConfigError> {
        let read = self.read_again()?;
        self.live.set_reloaded(self, &read);
        Ok(read)
    }

    /// What the node would start with now.
    ///
    /// # Errors
    /// As [`Config::load`].
    pub fn read_again(&self) -> Result<Self, ConfigError> {
        Self::load(&self.given.flags, &self.given.env)
    }

    /// These settings with other values, which were checked when they were set.
    pub(super) fn with(&self, values: &[(&'static str, String, Source)]) -> Self {
        let mut config = self.clone();
        for (key, value, source) in values {
            if let Some(Err(Problem { why, .. })) =
                config.put(|setting| setting.key == *key, source.clone(), value)
            {
                tracing::warn!(key, value, why, "a stored setting is invalid and does not apply");
            }
        }
        config
    }

    /// The value of a setting; empty if it has none.
    pub fn text_of(&self, key: &str) -> String {
        let value = self
            .clone()
            .settings()
            .iter()
            .find(|setting| setting.key == key)
            .map(|setting| setting.slot.show());
        value.as_ref().and_then(text).unwrap_or_default()
    }

    /// Checks every value by itself and against the others. [`Config::load`] does this already; use
    /// it for a configuration that was built in code.
    ///
    /// # Errors
    /// All invalid settings.
    pub fn check(&self) -> Result<(), ConfigError> {
        let problems = self.problems();
        if problems.is_empty() { Ok(()) } else { Err(ConfigError::Refused(problems)) }
    }

    /// Checks what only a node that serves needs. Commands such as `walrusd recover` work without
    /// it.
    ///
    /// # Errors
    /// The rack is required and missing.
    pub fn check_for_start(&self) -> Result<(), ConfigError> {
        if !self.node.rack_required || self.node.rack.is_some() {
            return Ok(());
        }
        let key = "node.rack-required";
        let why = "is set, and node.rack is empty: give this node's zone with --rack (on Kubernetes, \
                   label its machine with topology.kubernetes.io/zone), or turn node.rack-required off";
        let source = self.source(key).clone();
        let problem = Problem { source, key: key.into(), given: None, why: why.into() };
        Err(ConfigError::Refused(vec![problem]))
    }

    /// The origin of a setting's value.
    pub fn source(&self, key: &str) -> &Source {
        self.sources.get(key).unwrap_or(&Source::Default)
    }

    /// All client listeners; the first is that of the section `client`.
    pub fn client_listeners(&self) -> Vec<ClientListener> {
        let client = ClientListener {
            name: CLIENT.into(),
            bind: self.client.listen(),
            advertise: self.client.advertise.clone(),
            tls: None,
            login: None,
            client_auth: None,
        };
        [client].into_iter().chain(self.listeners.further.iter().cloned()).collect()
    }

    /// Whether connections of a listener are encrypted, and how its clients log in.
    pub fn security_of(&self, listener: &ClientListener) -> (Tls, Logins) {
        let login = listener.login.as_ref().unwrap_or(&self.security.login);
        (listener.tls.unwrap_or(self.security.client_tls()), login.clone())
    }

    /// Whether and how rules are applied; never [`Rules::Auto`].
    pub fn rules(&self) -> Rules {
        let has_login = |listener| self.security_of(listener).1.are_possible();
        match self.security.rules {
            Rules::Auto if self.security.login.are_required() => Rules::Applied,
            Rules::Auto if self.client_listeners().iter().any(has_login) => Rules::Logged,
            Rules::Auto => Rules::Off,
            chosen => chosen,
        }
    }

    /// Most bytes that records, requests and responses take. The program itself, the indexes of
    /// open segments, connections and partitions need memory in addition.
    pub fn memory_bytes_max(&self) -> u64 {
        let answers = u64::try_from(self.memory.answers_bytes_max).unwrap_or(u64::MAX);
        self.storage.hot_tail_bytes + self.memory.requests_bytes_max + answers
    }

    pub(super) fn listed(&self) -> Vec<Listed> {
        let mut values = self.clone();
        let mut defaults = Self::default();
        let pairs = values.settings().into_iter().zip(defaults.settings());
        pairs
            .map(|(setting, default)| Listed {
                key: setting.key,
                about: setting.about,
                advice: setting.advice,
                allowed: setting.slot.allowed(),
                flag: setting.flag,
                env: setting.env,
                kafka: setting.kafka,
                value: setting.slot.show(),
                default: default.slot.show(),
                source: self.source(setting.key).clone(),
            })
            .collect()
    }

    fn sections(&mut self) -> [&mut dyn Section; 26] {
        let Self {
            node,
            cluster,
            client,
            listeners,
            raft,
            admin,
            registry,
            redpanda,
            security,
            oauth,
            audit,
            log,
            storage,
            memory,
            topics,
            segments,
            compaction,
            failover,
            balance,
            repair,
            scrub,
            history,
            bucket,
            producers,
            transactions,
            groups,
            memory_limit: _,
            memory_budget: _,
            metadata_ring_bytes: _,
            dev: _,
            warnings: _,
            live: _,
            sources: _,
            given: _,
        } = self;
        [
            node,
            cluster,
            client,
            listeners,
            raft,
            admin,
            registry,
            redpanda,
            security,
            oauth,
            audit,
            log,
            storage,
            memory,
            topics,
            segments,
            compaction,
            failover,
            balance,
            repair,
            scrub,
            history,
            bucket,
            producers,
            transactions,
            groups,
        ]
    }

    pub(super) fn settings(&mut self) -> Vec<Setting<'_>> {
        self.sections().into_iter().flat_map(|section| section.settings()).collect()
    }

    /// Stores a value in the setting that `which` selects. `None` if there is none.
    pub(super) fn put(
        &mut self,
        which: impl Fn(&Setting<'_>) -> bool,
        source: Source,
        given: &str,
    ) -> Option<Result<(), Problem>> {
        let mut setting = self.settings().into_iter().find(which)?;
        let key = setting.key;
        let put = setting.slot.put(settings::value(given));
        drop(setting);
        Some(match put {
            Ok(()) => {
                // A node must still start with the settings that it had before an upgrade.
                if let Some(ambiguity) = retention::ambiguity(key, given) {
                    self.warnings.push(format!("{source}: {key} is read as minutes: {ambiguity}"));
                }
                self.sources.insert(key, source);
                Ok(())
            }
            Err(allowed) => Err(Problem {
                source,
                key: key.into(),
                given: Some(given.into()),
                why: format!("must be {allowed}"),
            }),
        })
    }

    /// A template that has had no value for the login must not open the node.
    fn judge_blank_login(&mut self, source: Source) -> Option<Problem> {
        if *self.source(LOGIN) != source {
            return None;
        }
        let why = "is empty, so clients would not log in: write scram, or none if you want that";
        let problem = Problem { source, key: LOGIN.into(), given: None, why: why.into() };
        if !earlier_data::is_in(&self.node.data_dir, self.node.id) {
            return Some(problem);
        }
        self.warnings.push(problem.to_string());
        self.node.unkept_promises.push(format!("the empty {LOGIN}"));
        None
    }

    /// Returns the place of a login without a value.
    fn put_file(
        &mut self,
        path: &Path,
        problems: &mut Vec<Problem>,
    ) -> Result<Option<Source>, ConfigError> {
        let text = walrus_host::fs::File::open(path)
            .and_then(settings::read_from)
            .map_err(|error| ConfigError::Unreadable { path: path.into(), error })?;
        let path: Arc<Path> = path.into();
        let (listeners, leaves): (Vec<_>, Vec<_>) =
            yaml::leaves(&path, &text)?.into_iter().partition(yaml::YamlValue::is_of_listener);
        if !listeners.is_empty() {
            match client_listeners::of_file(&path, listeners) {
                Ok((given, line)) => {
                    let source = Source::line_of(&path, line);
                    let put = self.put(
                        |setting| setting.key == client_listeners::LISTENERS,
                        source,
                        &given,
                    );
                    problems.extend(put.and_then(Result::err));
                }
                Err(wrong) => problems.extend(wrong),
            }
        }
        let mut blank_login = None;
        for leaf in leaves {
            let source = Source::line_of(&path, leaf.line);
            if leaf.is_blank && leaf.key == LOGIN {
                blank_login = Some(source.clone());
            }
            let key = leaf.key;
            let put = match leaf.value {
                Ok(given) => self.put(|setting| setting.key == key, source.clone(), &given),
                Err(why) => Some(Err(Problem {
                    source: source.clone(),
                    key: key.clone(),
                    given: None,
                    why,
                })),
            };
            let unknown = || Err(self.unknown(source, &key));
            problems.extend(put.unwrap_or_else(unknown).err());
        }
        Ok(blank_login)
    }

    /// The error for an unknown key, with a suggestion.
    pub(super) fn unknown(&mut self, source: Source, key: &str) -> Problem {
        let settings = self.settings();
        let as_kafka =
            settings.iter().find(|setting| setting.kafka.is_some_and(|(name, _)| name == key));
        let nearest = settings.iter().min_by_key(|setting| strsim::levenshtein(setting.key, key));
        let nearest =
            nearest.filter(|setting| strsim::levenshtein(setting.key, key) <= 1 + key.len() / 4);
        let section = key.split('.').next().unwrap_or(key);
        let mut siblings = settings
            .iter()
            .filter(|setting| setting.key.split('.').next() == Some(section))
            .peekable();
        let why = if let Some(setting) = as_kafka.or(nearest) {
            format!("is not a setting; did you mean {}?", setting.key)
        } else if siblings.peek().is_some() {
            let keys: Vec<&str> = siblings.map(|setting| setting.key).collect();
            format!("is not a setting; {section} has {}", keys.join(", "))
        } else {
            let mut sections: Vec<&str> =
                settings.iter().filter_map(|setting| setting.key.split('.').next()).collect();
            sections.dedup();
            format!("is not a setting; the sections are {}", sections.join(", "))
        };
        Problem { source, key: key.into(), given: None, why }
    }

    pub(super) fn problems(&self) -> Vec<Problem> {
        let mut copy = self.clone();
        let mut found: Vec<Conflict> = Vec::new();
        for setting in copy.settings().iter().filter(|setting| !setting.slot.holds()) {
            let why = format!("is {} and must be {}", setting.slot.show(), setting.slot.allowed());
            found.push(Conflict { key: setting.key, why });
        }
        if found.is_empty() {
            found.extend(copy.sections().iter().flat_map(|section| section.conflicts()));
            found.extend(self.contradictions());
        }
        let place = |Conflict { key, why }| Problem {
            source: self.source(key).clone(),
            key: key.into(),
            given: None,
            why,
        };
        found.into_iter().map(place).collect()
    }
}
