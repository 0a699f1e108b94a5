//! `walrusctl schema`: passes each command to its file.
//!
//! The commands use the REST API of a schema registry, so they also work with the registry of
//! another vendor. Only `import` writes through the admin API.

mod alias;
mod config;
mod delete;
mod file;
mod import;
mod register;
mod show;

use walrus_admin_client::Client;
use walrus_schema_client::{Error, Registry};

use self::{delete::Deletion, register::IfKnown};
use crate::{
    cli::{Bootstrap, Schema},
    failure::{Exit, Failure, NextStep},
    journal::Journal,
    out::Console,
};

pub(super) async fn run(verb: Schema, client: &Client, console: &Console) -> Result<(), Failure> {
    let registry = &client.registry()?;
    let journal = match registry {
        Registry::OfCluster(_) => Journal::Automatic(client),
        Registry::Other { .. } if client.observer().is_some() => Journal::Automatic(client),
        Registry::Other { .. } => Journal::Missing("the context names a registry of its own"),
    };
    match verb {
        Schema::List { subject } => show::list(registry, console, subject).await,
        Schema::Get { schema } => show::get(registry, console, &schema).await,
        Schema::Diff { first, second } => show::diff(registry, console, first, second).await,
        Schema::Check(file) => register::check(registry, console, &file).await,
        Schema::Register { file, rollback, consent } => {
            let known = if rollback { IfKnown::RollBack } else { IfKnown::Keep };
            register::run(registry, console, &file, known, &consent, journal).await
        }
        Schema::Config { subject, set, consent } => {
            config::run(registry, console, &subject.unwrap_or_default(), set, &consent, journal)
                .await
        }
        Schema::Delete { schema, permanent, consent } => {
            let deletion = if permanent { Deletion::Permanent } else { Deletion::Soft };
            delete::run(client, registry, console, &schema, deletion, &consent, journal).await
        }
        Schema::Import(args) => import::run(client, console, args).await,
    }
}

/// Kafka has no registry of its own, so the context has to name one.
pub(super) async fn run_on_kafka(
    verb: Schema,
    client: &Client,
    console: &Console,
) -> Result<(), Failure> {
    if client.credentials().settings().registry.is_none() {
        let failure = Failure::new(Exit::Usage, "no schema registry", "the context names none");
        return Err(failure.next(
            "walrusctl context create NAME --bootstrap HOST:PORT --registry URL, or add \
             registry = \"URL\" to the context",
        ));
    }
    run(verb, client, console).await.map_err(|failure| match failure.next {
        Some(NextStep::CheckEndpoint) => {
            failure.next("check the URL of the registry in the context")
        }
        _ => failure,
    })
}

/// The registry for the records that `produce` and `consume` handle. `None` if it is not known.
pub(super) fn of_records(
    client: &Client,
    bootstrap: &Bootstrap,
) -> Result<Option<Registry>, Failure> {
    let registry = client.registry()?;
    // With `--bootstrap` the records may be in another cluster than that of the admin port, where
    // the same id means another schema. So only a registry that the context names is used then.
    let is_named = matches!(registry, Registry::Other { .. });
    let has_admin_port = bootstrap.addresses.is_empty() && client.observer().is_none();
    if !has_admin_port && !is_named {
        return Ok(None);
    }
    Ok(Some(registry))
}

impl From<Error> for Failure {
    fn from(why: Error) -> Self {
        let exit = match why {
            Error::Client(why) => return why.into(),
            Error::Refused { status: 404, .. } => Exit::NotFound,
            Error::Refused { status: 401 | 403, .. } => Exit::Forbidden,
            Error::Refused { status: 400..500, .. } => Exit::Refused,
            Error::Refused { .. } | Error::Unusable(_) => Exit::Failed,
        };
        Self::new(exit, "schema registry", why)
    }
}
