//! The command line of `walrusctl why`.

use clap::builder::NonEmptyStringValueParser;

/// Arguments of `walrusctl why`.
#[derive(Debug, clap::Args)]
pub struct Why {
    /// The name to explain; or its kind (group, client, topic, partition or node), followed by the
    /// name
    #[arg(value_name = "OBJECT|KIND", value_parser = NonEmptyStringValueParser::new())]
    pub first: Option<String>,
    /// The name, if a kind comes first; for a client, its client.id, its user or its address
    #[arg(value_name = "OBJECT", value_parser = NonEmptyStringValueParser::new())]
    pub name: Option<String>,
}
