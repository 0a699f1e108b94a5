//! What the output of a command on a Kafka cluster has to remember.

use std::sync::OnceLock;

use walrus_admin_client::Client;

use crate::cli::noun_works_on_kafka;

const PROGRAM: &str = "walrusctl";

/// All rounds of `--watch` share it.
#[derive(Debug, Default)]
pub(crate) struct Observing {
    pub client: OnceLock<Client>,
    /// The flags that have chosen the cluster, each after a blank.
    pub flags: OnceLock<String>,
}

impl Observing {
    /// Adds the flags to each command that `text` names, so that a copy asks the same cluster.
    pub(super) fn with_flags(&self, text: String) -> String {
        let Some(flags) = self.flags.get() else { return text };
        let mut parts = text.split(PROGRAM);
        let mut whole = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            whole += PROGRAM;
            let words = part.strip_prefix(' ').unwrap_or_default();
            let noun = words.split(|c: char| !c.is_ascii_lowercase()).next().unwrap_or_default();
            if noun_works_on_kafka(noun) {
                whole += flags;
            }
            whole += part;
        }
        whole
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_command_that_asks_the_cluster_gets_its_flags() {
        let observing = Observing::default();
        observing.flags.get_or_init(|| " --context a".to_owned());
        for (text, expected) in [
            ("walrusctl: no; walrusctl why", "walrusctl: no; walrusctl --context a why"),
            ("(walrusctl group list)", "(walrusctl --context a group list)"),
            ("walrusctl help kafka", "walrusctl help kafka"),
        ] {
            assert_eq!(observing.with_flags(text.to_owned()), expected);
        }
    }
}
