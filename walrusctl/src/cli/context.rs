//! The command line of `walrusctl context`.

use std::path::PathBuf;

use clap::Subcommand;

/// `walrusctl context`.
#[derive(Debug, Clone, PartialEq, Eq, Subcommand)]
pub enum Context {
    /// Create a context with the given --endpoint and --tls-dir; the first one becomes the current one
    ///
    /// For a Kafka cluster, give --bootstrap instead, with --client-config and --token-command if it
    /// needs a login.
    #[command(
        name = "create",
        after_help = "\
Examples:
  walrusctl context create staging --endpoint node1:7071 --endpoint node2:7071
  walrusctl context create prod --endpoint prod1:7071 --tls-dir certs --production
  walrusctl context create old --bootstrap kafka1:9093 --client-config client.properties"
    )]
    Add(NewContext),
    /// List the contexts; a star marks the current one
    #[command(after_help = "\
Example:
  walrusctl context list")]
    List,
    /// Make a context the current one, in the file of contexts
    #[command(after_help = "\
Example:
  walrusctl context use staging")]
    Use {
        /// Name of the context
        #[arg(value_name = "NAME")]
        name: String,
    },
    /// Show a context, or which cluster commands use
    ///
    /// Flags come first, then WALRUS_ENDPOINTS, WALRUS_CONTEXT and the current context.
    #[command(after_help = "\
Example:
  WALRUS_CONTEXT=staging walrusctl context get")]
    #[command(name = "get", alias = "show")]
    Show {
        /// Name of the context [default: the one that commands use]
        #[arg(value_name = "NAME")]
        name: Option<String>,
    },
    /// Delete a context from the file of contexts; the cluster is not changed
    #[command(after_help = "\
Example:
  walrusctl context delete staging")]
    Delete {
        /// Name of the context
        #[arg(value_name = "NAME")]
        name: String,
    },
}

/// Arguments of `context create`.
#[derive(Debug, Clone, PartialEq, Eq, clap::Args)]
pub struct NewContext {
    /// Name of the context
    #[arg(value_name = "NAME", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub name: String,
    /// Mark the cluster as production: the console starts read-only
    #[arg(long)]
    pub production: bool,
    /// CA certificate of the nodes: connect with TLS
    #[arg(long, value_name = "FILE")]
    pub ca: Option<PathBuf>,
    /// Log in as this user
    #[arg(long, value_name = "USER", requires = "password_file")]
    pub user: Option<String>,
    /// File with the password of the user
    #[arg(long, value_name = "FILE", requires = "user")]
    pub password_file: Option<PathBuf>,
    /// File with a token of the admin API
    #[arg(long, value_name = "FILE", conflicts_with = "user")]
    pub token_file: Option<PathBuf>,
    /// URL of the schema registry [default: the registry of a Walrus cluster]
    #[arg(long, value_name = "URL")]
    pub registry: Option<String>,
    /// Properties of a serializer, with the TLS settings and the login for that registry
    #[arg(long, value_name = "FILE", requires = "registry")]
    pub registry_config: Option<PathBuf>,
}

/// Kafka's tools set the configs of a topic with `--config`.
pub(super) fn contexts_file(text: &str) -> Result<PathBuf, &'static str> {
    let path = PathBuf::from(text);
    // `context create` creates the file, so what looks like a path need not exist.
    let is_path =
        text.contains('/') || path.extension().is_some_and(|extension| extension == "toml");
    if text.contains('=') && !is_path && !path.is_file() {
        return Err(
            "--config names the file with the contexts; set a config with --set NAME=VALUE",
        );
    }
    Ok(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn config_takes_every_path_and_refuses_the_config_of_a_topic() {
        for (given, is_taken) in [
            ("absent", true),
            ("env=prod/absent", true),
            ("a=b.toml", true),
            ("retention.ms=5", false),
        ] {
            assert_eq!(contexts_file(given).is_ok(), is_taken, "{given}");
        }
    }
}
