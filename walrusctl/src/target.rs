//! Decides whether a command talks to a Walrus cluster or observes one with Kafka's protocol.

use std::path::Path;

use walrus_admin_api::{Endpoint, in_shell};
use walrus_admin_client::{
    LoginSettings,
    context::{Chosen, Kafka},
};

use crate::{
    cli::{Assess, KafkaFlags, Reach},
    failure::{Exit, Failure},
    out::list,
};

/// The cluster of a command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Target {
    Walrus(Chosen),
    /// The settings have only those of a schema registry.
    Kafka(Kafka, LoginSettings),
}

/// The flags that say something about the cluster.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Flags<'a> {
    pub endpoints: &'a [Endpoint],
    pub context: Option<&'a str>,
    pub tls_dir: Option<&'a Path>,
    pub kafka: &'a KafkaFlags,
}

impl Flags<'_> {
    /// `chosen` is what the other flags, the variables and the file select, with its whole login.
    ///
    /// # Errors
    /// The flags contradict each other.
    pub(crate) fn target(self, chosen: Chosen, reach: Reach) -> Result<Target, Failure> {
        let KafkaFlags { addresses, client_config, token_command } = self.kafka;
        let has_kafka_login = client_config.is_some() || token_command.is_some();
        if chosen.context.kafka.is_some() || has_kafka_login {
            return self.kafka(&chosen);
        }
        if addresses.is_empty() {
            return Ok(Target::Walrus(chosen));
        }
        let names_walrus =
            !self.endpoints.is_empty() || self.context.is_some() || self.tls_dir.is_some();
        let has_walrus_login = chosen.context.login != LoginSettings::default();
        match reach {
            Reach::BothPorts => Ok(Target::Walrus(chosen)),
            Reach::ClientPort if names_walrus || has_walrus_login => Ok(Target::Walrus(chosen)),
            Reach::EitherPort | Reach::AdminPort if names_walrus => {
                let why = "this command asks either an admin port or the brokers of --bootstrap";
                Err(Failure::new(Exit::Usage, "the flags name two clusters", why).next(
                    "leave out --bootstrap; or leave out --endpoint, --context and --tls-dir, and \
                     give a login with --client-config FILE",
                ))
            }
            Reach::ClientPort | Reach::EitherPort | Reach::AdminPort => self.kafka(&chosen),
        }
    }

    /// The flags, completed by the context if that is about the same cluster.
    fn kafka(self, chosen: &Chosen) -> Result<Target, Failure> {
        let KafkaFlags { addresses, client_config, token_command } = self.kafka.clone();
        let mut kafka = Kafka { bootstrap: addresses, client_config, token_command };
        let mut registry = LoginSettings::default();
        if let Some(stored) = &chosen.context.kafka {
            // The password of the current context must not go to the brokers of another cluster.
            let is_same = kafka.bootstrap.iter().all(|given| stored.bootstrap.contains(given));
            if is_same || self.context.is_some() {
                kafka = completed(kafka, stored);
                registry.registry.clone_from(&chosen.context.login.registry);
                registry.registry_config.clone_from(&chosen.context.login.registry_config);
            }
        }
        if kafka.bootstrap.is_empty() {
            return Err(no_brokers());
        }
        Ok(Target::Kafka(kafka, registry))
    }

    /// Gives `link assess` the source and the login that its own arguments lack.
    ///
    /// # Errors
    /// The flags contradict each other.
    pub(crate) fn complete(self, assess: &mut Assess, chosen: &Chosen) -> Result<(), Failure> {
        let mut kafka = Kafka {
            bootstrap: Vec::new(),
            client_config: self.kafka.client_config.clone(),
            token_command: self.kafka.token_command.clone(),
        };
        if assess.source.is_some() && !self.kafka.addresses.is_empty() {
            let failure =
                Failure::new(Exit::Usage, "nothing was assessed", "there are two sources");
            return Err(failure.next("leave out --bootstrap"));
        }
        if assess.source.is_none()
            && let Ok(Target::Kafka(named, _)) = self.kafka(chosen)
        {
            assess.source = Some(list(&named.bootstrap));
            kafka = named;
        }
        assess.login.source_config = assess.login.source_config.take().or(kafka.client_config);
        assess.token_command = kafka.token_command;
        Ok(())
    }

    /// The words that choose the same Kafka cluster in another command, each after a blank.
    pub(crate) fn words(self, contexts_file: Option<&Path>) -> String {
        let path = |path: &Path| path.display().to_string();
        let addresses = Some(list(&self.kafka.addresses)).filter(|given| !given.is_empty());
        let mut words = String::new();
        for (flag, value) in [
            ("config", contexts_file.map(path)),
            ("context", self.context.map(str::to_owned)),
            ("bootstrap", addresses),
            ("client-config", self.kafka.client_config.as_deref().map(path)),
            // The arguments of that command may have a secret, and hints end up in logs.
            ("token-command", self.kafka.token_command.as_ref().map(|_| "COMMAND".to_owned())),
        ] {
            if let Some(value) = value {
                words += &format!(" --{flag} {}", in_shell(&value));
            }
        }
        words
    }
}

fn completed(given: Kafka, stored: &Kafka) -> Kafka {
    let stored = stored.clone();
    // The token command of a context belongs to its properties.
    let token_command = if given.client_config.is_some() { None } else { stored.token_command };
    Kafka {
        bootstrap: if given.bootstrap.is_empty() { stored.bootstrap } else { given.bootstrap },
        client_config: given.client_config.or(stored.client_config),
        token_command: given.token_command.or(token_command),
    }
}

pub(crate) fn no_brokers() -> Failure {
    let why = "--client-config and --token-command are the login for brokers, and none is named";
    Failure::new(Exit::Usage, "no cluster", why).next("add --bootstrap HOST:PORT")
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;
    use walrus_admin_client::context::{Asked, parse};

    use super::*;
    use crate::cli::Args;

    const CONTEXTS: &str = "[contexts.open]\nendpoints = 'w:1'\n\
        [contexts.secured]\nendpoints = 'w:1'\nca = 'ca'\n\
        [contexts.old]\nbootstrap = 'k:1'\nclient-config = 'stored'\n";

    fn target_text(current: &str, line: &str) -> String {
        let args = Args::try_parse_from(format!("walrusctl {line}").split(' ')).unwrap();
        let context = args.context.as_deref();
        let endpoints = &args.endpoints;
        let asked = Asked { endpoints, context, env_endpoints: None, env_context: Some(current) };
        let chosen = parse(Path::new("f"), CONTEXTS).unwrap().choose(asked).unwrap();
        let flags = Flags { endpoints, context, tls_dir: None, kafka: &args.kafka };
        match flags.target(chosen, args.command.reach()) {
            Ok(Target::Walrus(_)) => "walrus".to_owned(),
            Ok(Target::Kafka(kafka, _)) => {
                let file = kafka.client_config.unwrap_or_default();
                format!("{} {}", list(&kafka.bootstrap), file.display()).trim().to_owned()
            }
            Err(failure) => failure.code,
        }
    }

    #[test]
    fn a_login_goes_only_to_the_cluster_that_it_was_given_for() {
        for (current, line, expected) in [
            ("", "group list", "walrus"),
            ("", "--bootstrap b:1 group list", "b:1"),
            ("", "group list --bootstrap b:1", "b:1"),
            ("", "topic list --bootstrap b:1", "b:1"),
            ("", "topic list --bootstrap b:1 --endpoint w:1", "walrus"),
            ("", "group list --bootstrap b:1 --endpoint w:1", "usage"),
            ("", "group resend g --since 1h --bootstrap b:1", "walrus"),
            ("", "topic list --client-config f", "usage"),
            ("open", "topic list --bootstrap b:1", "b:1"),
            ("secured", "topic list --bootstrap b:1", "walrus"),
            ("secured", "topic list --bootstrap b:1 --client-config f", "b:1 f"),
            ("secured", "why --bootstrap b:1", "b:1"),
            ("old", "why", "k:1 stored"),
            ("old", "why --client-config f", "k:1 f"),
            ("old", "why --bootstrap k:1", "k:1 stored"),
            ("old", "why --bootstrap b:1", "b:1"),
            ("old", "why --endpoint w:1", "walrus"),
            ("", "why --context old --bootstrap b:1", "b:1 stored"),
        ] {
            assert_eq!(target_text(current, line), expected, "{current}: {line}");
        }
    }
}
