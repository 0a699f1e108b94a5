//! `walrusctl link`.

mod access;
mod assess;
mod both;
mod change;
mod rewind;
mod status;
mod verify;

use std::collections::BTreeMap;

use walrus_admin_api::link::LinkAction;
use walrus_admin_client::Client;

use crate::{
    cli::{Consent, Link, LinkSettings},
    failure::Failure,
    out::Console,
};

pub(super) async fn run(verb: Link, client: &Client, console: &Console) -> Result<(), Failure> {
    let pause =
        |is: bool| LinkAction::Alter { settings: [("paused".into(), is.to_string())].into() };
    let of_link = |link, action, consent| change::of_link(client, console, link, action, consent);
    let of_topics = |which, action| change::of_topics(client, console, which, action);
    let agreed = Consent { yes: true, dry_run: false };
    match verb {
        Link::Assess(what) => assess::run(console, &what).await,
        Link::Status { link, partitions } => {
            status::run(client, console, link.as_deref(), partitions).await
        }
        Link::Verify { link, topics, login } => {
            verify::run(client, console, &link, topics, &login).await
        }
        Link::Rewind { which, login } => rewind::run(client, console, &which, &login).await,
        Link::CopyAccess { link, cluster_rights, login, consent } => {
            access::run(client, console, (&link, &login), &cluster_rights, consent).await
        }
        Link::Create { link, source, settings } => {
            let consent = Consent { yes: true, ..settings.consent };
            of_link(link, LinkAction::Create { settings: values(Some(source), settings) }, consent)
                .await
        }
        Link::Alter { link, source, settings } => {
            let consent = settings.consent;
            of_link(link, LinkAction::Alter { settings: values(source, settings) }, consent).await
        }
        Link::Pause { link } => of_link(link, pause(true), agreed).await,
        Link::Resume { link } => of_link(link, pause(false), agreed).await,
        Link::Delete { link, consent } => of_link(link, LinkAction::Delete, consent).await,
        Link::Promote { which, idle } => {
            of_topics(
                which,
                LinkAction::Promote { quiet_ms: idle.as_millis().try_into().unwrap_or(u64::MAX) },
            )
            .await
        }
        Link::Failover(which) => of_topics(which, LinkAction::Failover).await,
        Link::Reverse(which) => of_topics(which, LinkAction::Reverse).await,
        Link::Demote(which) => of_topics(which, LinkAction::Demote).await,
        Link::Retry(which) => of_topics(which, LinkAction::Retry).await,
    }
}

fn values(source: Option<String>, given: LinkSettings) -> BTreeMap<String, String> {
    let LinkSettings {
        topics,
        groups,
        source_config,
        rate,
        from,
        keep,
        forward,
        registry,
        registry_config,
        consent: _,
    } = given;
    let file =
        |path: std::path::PathBuf| std::path::absolute(&path).unwrap_or(path).display().to_string();
    let all = [
        ("source", source),
        ("source-config", source_config.map(file)),
        ("registry", registry),
        ("registry-config", registry_config.map(file)),
        ("topics", topics),
        ("groups", groups),
        ("rate", rate),
        ("from", from.map(|at| at.0.to_string())),
        ("keep", keep),
        ("forward", forward),
    ];
    all.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect()
}
