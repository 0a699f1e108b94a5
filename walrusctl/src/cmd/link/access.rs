//! `walrusctl link copy-access`: adds the ACLs and quotas of the source, and removes none.

use walrus_admin_api::{
    acl, definition::Definition, edit::Edit, in_shell, printable, security::Rule,
};
use walrus_admin_client::Client;

use super::{find, source};
use crate::{
    cli::{Consent, SourceLogin},
    cmd::edit,
    definition::kafka,
    failure::Failure,
    out::Console,
};

/// `cluster_rights` has the principals whose permissions on the cluster itself are copied too.
pub(super) async fn run(
    client: &Client,
    console: &Console,
    link: &str,
    login: &SourceLogin,
    cluster_rights: &[String],
    consent: &Consent,
) -> Result<(), Failure> {
    let here: Definition = client.get("/v1/definition").await?;
    let link = find::link(client, link).await?;
    let source = source::of_link(&link, login).await?;
    let mut at_source = Definition::default();
    kafka::add_access(&source, &mut at_source).await?;
    let Definition { acls, quotas, users, mut left_out, .. } = at_source;

    let mut edits = Vec::new();
    for rule in acls {
        if may_copy(&rule, cluster_rights) {
            edits.push(Edit::AddAcl { rule });
        } else {
            left_out.push(format!(
                "the permission to {} the cluster, without --cluster-rights {}",
                rule.operation,
                in_shell(&rule.principal)
            ));
        }
    }
    for quota in quotas {
        edits.push(Edit::Quotas { entity: quota.entity, values: edit::to_set(quota.limits) });
    }
    // Kafka's protocol has no request that returns a password.
    for user in users.keys().filter(|user| !here.users.contains_key(*user)) {
        left_out.push(format!("a password: walrusctl user create {}", in_shell(user)));
    }

    for what in &left_out {
        console.note(format_args!("not copied: {}", printable(what)));
    }
    edit::run(client, console, edits, consent).await
}

/// A permission on the cluster is copied only on request, because it would let an administrator of
/// the source manage this cluster.
fn may_copy(rule: &Rule, cluster_rights: &[String]) -> bool {
    let is_cluster_permission = rule.resource == "cluster" && rule.permission == "allow";
    let is_requested = cluster_rights
        .iter()
        .any(|given| acl::principal(given).is_ok_and(|user| user == rule.principal));
    !is_cluster_permission || is_requested
}
