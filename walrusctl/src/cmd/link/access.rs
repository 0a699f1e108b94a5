//! `walrusctl link copy-access`: adds the ACLs and quotas of the source, and removes none.

use walrus_admin_api::{acl, definition::Definition, edit::Edit, in_shell, printable};
use walrus_admin_client::Client;

use super::{both, status};
use crate::{
    cli::{Consent, SourceLogin},
    cmd::edit,
    definition::kafka,
    failure::Failure,
    out::Console,
};

pub(super) async fn run(
    client: &Client,
    console: &Console,
    (link, login): (&str, &SourceLogin),
    cluster_rights: &[String],
    consent: Consent,
) -> Result<(), Failure> {
    let mut theirs = Definition::default();
    let ours = client.get::<Definition>("/v1/definition").await?;
    kafka::add_access(&both::source_of(&status::one(client, link).await?, login).await?, &mut theirs)
        .await?;
    let mut edits = Vec::new();
    for rule in theirs.acls {
        if rule.resource == "cluster"
            && rule.permission == "allow"
            && !cluster_rights.iter().any(|it| acl::principal(it) == rule.principal)
        {
            theirs.left_out.push(format!(
                "the right to {} the cluster, without --cluster-rights {}",
                rule.operation,
                in_shell(&rule.principal)
            ));
        } else {
            edits.push(Edit::AddAcl { rule });
        }
    }
    edits.extend(theirs.quotas.into_iter().map(|it| Edit::Quotas {
        entity: it.entity,
        values: it.limits.into_iter().map(|(key, it)| (key, Some(it))).collect(),
    }));
    let users = theirs.users.keys().filter(|user| !ours.users.contains_key(*user));
    for what in theirs
        .left_out
        .into_iter()
        .chain(users.map(|user| format!("a password: walrusctl user create {}", in_shell(user))))
    {
        console.note(format_args!("not copied: {}", printable(&what)));
    }
    edit::run(client, console, edits, consent).await
}
