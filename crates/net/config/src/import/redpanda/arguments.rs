//! The command line of `redpanda start`.

/// What a flag does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Effect {
    /// It adds addresses to this property.
    Addresses {
        property: &'static str,
    },
    NodeId,
    Mode,
    Set,
    ConfigFile,
    /// It tunes Redpanda's use of the machine, or its log.
    None,
}

pub(super) const KAFKA: &str = "redpanda.kafka_api";
pub(super) const ADVERTISED_KAFKA: &str = "redpanda.advertised_kafka_api";
pub(super) const RPC: &str = "redpanda.rpc_server";
pub(super) const ADVERTISED_RPC: &str = "redpanda.advertised_rpc_api";
pub(super) const SEEDS: &str = "redpanda.seed_servers";
pub(super) const REGISTRY: &str = "schema_registry.schema_registry_api";
pub(super) const PROXY: &str = "pandaproxy.pandaproxy_api";
const ADVERTISED_PROXY: &str = "pandaproxy.advertised_pandaproxy_api";

/// Each flag for addresses, with its property and its variable.
pub(super) const ADDRESSES: [(&str, &str, &str); 8] = [
    ("--kafka-addr", KAFKA, "REDPANDA_KAFKA_ADDRESS"),
    ("--advertise-kafka-addr", ADVERTISED_KAFKA, "REDPANDA_ADVERTISE_KAFKA_ADDRESS"),
    ("--rpc-addr", RPC, "REDPANDA_RPC_ADDRESS"),
    ("--advertise-rpc-addr", ADVERTISED_RPC, "REDPANDA_ADVERTISE_RPC_ADDRESS"),
    ("--seeds", SEEDS, "REDPANDA_SEEDS"),
    ("--schema-registry-addr", REGISTRY, "REDPANDA_SCHEMA_REGISTRY_ADDRESS"),
    ("--pandaproxy-addr", PROXY, "REDPANDA_PANDAPROXY_ADDRESS"),
    ("--advertise-pandaproxy-addr", ADVERTISED_PROXY, "REDPANDA_ADVERTISE_PANDAPROXY_ADDRESS"),
];

const WITHOUT_EFFECT: &str = "\
    --abort-on-seastar-bad-alloc --blocked-reactor-notify-ms --blocked-reactor-reports-per-minute \
    --check --cpuset --default-log-level --dump-memory-diagnostics-on-alloc-failure-kind \
    --hugepages --idle-poll-time-us --install-dir --io-properties --io-properties-file \
    --kernel-page-cache --lock-memory --logger-log-level --logger-ostream-type --max-io-requests \
    --max-networking-io-control-blocks --mbind --memory --node-tuner-state-path --num-io-queues \
    --overprovisioned --poll-aio --reactor-backend --reserve-memory --smp --thread-affinity \
    --timeout --tune --unsafe-bypass-fsync --verbose --well-known-io -c -m -v -X";

/// It has no `Debug`, because the value may be a password.
pub(super) struct Flag {
    pub(super) name: String,
    /// Empty if the flag has none.
    pub(super) value: String,
}

impl Flag {
    /// `None` if `redpanda start` has no such flag.
    pub(super) fn effect(&self) -> Option<Effect> {
        let name = if self.name == "-s" { "--seeds" } else { self.name.as_str() };
        for (flag, property, _) in ADDRESSES {
            if flag == name {
                return Some(Effect::Addresses { property });
            }
        }
        match name {
            "--node-id" => Some(Effect::NodeId),
            "--mode" => Some(Effect::Mode),
            "--set" => Some(Effect::Set),
            "--config" => Some(Effect::ConfigFile),
            _ if WITHOUT_EFFECT.split(' ').any(|known| known == name) => Some(Effect::None),
            _ => None,
        }
    }
}

/// Words after which a shell would begin another command.
const SHELL_OPERATORS: [&str; 5] = ["&&", "||", ";", "&", "|"];

/// Compose files often have several words in one argument, so all arguments are split at spaces.
/// Returns the words before the first operator of a shell, and that operator.
pub(super) fn words(arguments: &[String]) -> (Vec<&str>, Option<&str>) {
    let mut words = Vec::new();
    for word in arguments.iter().flat_map(|argument| argument.split_whitespace()) {
        if SHELL_OPERATORS.contains(&word) {
            return (words, Some(word));
        }
        words.push(word);
    }
    (words, None)
}

/// The value of a flag is everything up to the next flag. A word before the first flag is returned
/// as a flag that nobody knows.
pub(super) fn flags(words: &[&str]) -> Vec<Flag> {
    let mut flags: Vec<Flag> = Vec::new();
    for &word in words {
        // Backslashes remain where a command for the shell was copied into YAML.
        if matches!(word, "\\" | "--") {
            continue;
        }
        match flags.last_mut() {
            Some(flag) if !is_flag(word) => {
                if !flag.value.is_empty() {
                    flag.value.push(' ');
                }
                flag.value.push_str(word);
            }
            Some(_) | None => {
                let (name, value) = word.split_once('=').unwrap_or((word, ""));
                flags.push(Flag { name: name.into(), value: value.into() });
            }
        }
    }
    for flag in &mut flags {
        flag.value = unquoted(&flag.value).into();
    }
    flags
}

/// A negative number is a value.
fn is_flag(word: &str) -> bool {
    word.starts_with('-') && word.parse::<i64>().is_err()
}

/// No shell removes the quotes inside an item of a YAML list.
fn unquoted(value: &str) -> &str {
    for quote in ['"', '\''] {
        if let Some(inner) = value.strip_prefix(quote).and_then(|rest| rest.strip_suffix(quote)) {
            return inner;
        }
    }
    value
}
