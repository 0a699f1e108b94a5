//! `walrusctl schema`.

mod change;
mod import;
mod show;

use walrus_admin_client::Client;
use walrus_schema_client::{Error, Registry};

use crate::{
    cli::{Bootstrap, Schema},
    failure::{Exit, Failure},
    out::Console,
};

pub(super) async fn run(verb: Schema, client: &Client, console: &Console) -> Result<(), Failure> {
    let registry = &Registry::of(client)?;
    match verb {
        Schema::List { subject } => show::list(registry, console, subject).await,
        Schema::Get { schema } => show::get(registry, console, &schema).await,
        Schema::Diff { first, second } => show::diff(registry, console, first, second).await,
        Schema::Check(what) => change::check(registry, console, &what).await,
        Schema::Register(what) => change::register(registry, console, &what).await,
        Schema::Config { subject, set } => {
            change::config(registry, console, &subject.unwrap_or_default(), set).await
        }
        Schema::Delete { schema, permanent, consent } => {
            change::delete((client, registry), console, &schema, permanent, consent).await
        }
        Schema::Import(what) => import::run(client, console, what).await,
    }
}

/// The registry of the records. With `--bootstrap`, the admin port may be that of another cluster.
pub(super) fn of_records(
    client: &Client,
    bootstrap: &Bootstrap,
) -> Result<Option<Registry>, Failure> {
    Ok(Some(Registry::of(client)?)
        .filter(|it| bootstrap.addresses.is_empty() || matches!(it, Registry::Other { .. })))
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
