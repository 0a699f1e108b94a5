//! `walrusctl link copy-access`: adds the ACLs and quotas of the source. It removes none, and names
//! those that the source does not have.

use walrus_admin_api::{
    acl, definition::Definition, edit::Edit, in_shell, printable, security::Rule,
};
use walrus_admin_client::Client;
use walrus_config::access::{rule as stored_rule, shown_rule};
use walrus_kafka_client::Client as Kafka;
use walrus_link::{access::Access, report::Document};

use super::{find, source};
use crate::{
    cli::{Consent, SourceLogin},
    cmd::edit,
    consent::Prompt,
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
    let mut warnings = Vec::new();
    kafka::add_access(&source, &mut at_source, &mut warnings).await?;
    let Definition { mut acls, quotas, users, mut left_out, .. } = at_source;
    match of_subjects(&source).await? {
        Some(rules) => acls.extend(rules),
        None => left_out.push(
            "ACLs for subjects, including denials, which Kafka's protocol does not show".to_owned(),
        ),
    }
    for rule in here.acls.difference(&acls) {
        let shown = stored_rule(rule.clone())
            .map_or_else(|_| rule.principal.clone(), |rule| rule.to_string());
        console.note(format_args!(
            "not removed, although the source does not have it: {}; link alter --access acls \
             follows revocations",
            printable(&shown)
        ));
    }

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
    let mut plan = edit::plan(client, edits).await?;
    plan.warnings.extend(warnings.iter().map(|warning| printable(warning).to_string()));
    edit::carry_out(client, console, &plan, consent, Prompt::default()).await
}

/// The ACLs for subjects, if the source is a Walrus that shows them.
async fn of_subjects(source: &Kafka) -> Result<Option<Vec<Rule>>, Failure> {
    let json = match source.cluster_config(Document::Access.config()).await {
        Ok(json) => json,
        // Other brokers reject the request in several ways.
        Err(why) if why.code().is_some() => None,
        Err(why) => return Err(why.into()),
    };
    let access = json.and_then(|json| serde_json::from_str::<Access>(&json).ok());
    let Some(access) = access else { return Ok(None) };
    let rules = access.rules.iter().map(shown_rule);
    Ok(Some(rules.filter(|rule| rule.resource == "subject").collect()))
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
