//! Rules (ACLs): who may do what.

use std::{
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
};

use axum::{Extension, http::Uri};
use walrus_admin_api::security::{RuleDecision, RuleList, RuleQuestion, RuleRequest, RulesChanged};
use walrus_config::access::{rule, shown_rule, word};
use walrus_frontend::login;
use walrus_metadata::security::{self, Because, Change, Requester, user_group_in};
use walrus_tls::folder::ADMINS;

use super::{
    answer::{Answer, Live, Reply, Sent, parameters},
    users::change,
};
use crate::admin::caller::Who;

pub(super) async fn list(Live(operator): Live, uri: Uri) -> Answer<RuleList> {
    parameters(&uri, &[])?;
    let metadata = operator.broker.metadata();
    let items = metadata.security().rules().iter().map(shown_rule).collect();
    Ok(Reply(RuleList { mode: operator.broker.config.rules().to_string(), items }))
}

pub(super) async fn alter(
    Live(operator): Live,
    Extension(who): Extension<Who>,
    Sent(RuleRequest { add, remove }): Sent<RuleRequest>,
) -> Answer<RulesChanged> {
    let add: Vec<_> = add.into_iter().map(rule).collect::<Result<_, _>>()?;
    let remove: Vec<_> = remove.into_iter().map(rule).collect::<Result<_, _>>()?;
    let metadata = operator.metadata_for_change().await?;
    let known = metadata.security().rules();
    let count = |rules: &[security::Rule], is_known| {
        let changed = rules.iter().filter(|rule| known.contains(*rule) == is_known).count();
        u64::try_from(changed).unwrap_or(u64::MAX)
    };
    let changed = RulesChanged { added: count(&add, false), removed: count(&remove, true) };
    let removed = remove.iter().cloned().map(Change::RemoveRule);
    change(&operator, removed.chain(add.iter().cloned().map(Change::AddRule)).collect()).await?;
    let by = who.actor(String::new());
    for rule in &add {
        tracing::info!(%rule, by, "a rule was added");
    }
    for rule in &remove {
        tracing::info!(%rule, by, "a rule was removed");
    }
    Ok(Reply(changed))
}

/// Says what the rules decide, without doing anything.
pub(super) async fn test(
    Live(operator): Live,
    Sent(question): Sent<RuleQuestion>,
) -> Answer<RuleDecision> {
    let RuleQuestion { principal, operation, resource, name, member_of, host } = question;
    let host = match host {
        Some(host) => word("host", &host)?,
        None => IpAddr::V4(Ipv4Addr::LOCALHOST),
    };
    let rights = operator.frontend.authorizer.rights(operator.broker.metadata().security());
    let resource = word("resource", &resource)?;
    // A user group stands for a member who has no ACLs of its own.
    let as_member = user_group_in(&principal).map(str::to_owned);
    let user_groups = &member_of.into_iter().chain(as_member).collect();
    let who = Requester { principal: &principal, user_groups, host };
    let operation = word("operation", &operation)?;
    if login::is_administrator(operator.broker.metadata().security(), &principal) {
        let because = format!("certificates with O={ADMINS} are above the rules");
        return Ok(Reply(RuleDecision { allowed: true, because, rule: None }));
    }
    let decision = rights.decide(who, operation, resource, &name);
    let (because, rule) = match &decision.because {
        Because::SuperUser => ("a super user may do everything".to_owned(), None),
        Because::Rule(rule) => (rule.to_string(), Some(Arc::clone(rule))),
        Because::NoRule => ("no rule allows it".to_owned(), None),
        Because::Unprotected => {
            ("no rule protects it, and security.allow-unprotected is set".to_owned(), None)
        }
    };
    let rule = rule.as_deref().map(shown_rule);
    Ok(Reply(RuleDecision { allowed: decision.allowed, because, rule }))
}
