//! Where people log in, and what a login may do.

use std::path::Path;

use axum::{Extension, extract::ConnectInfo, http::Uri};
use walrus_admin_api::{
    ApiError, Code,
    login::{IdentityProvider, LoginKind, LoginOffer, OWN_ACLS_MAX, TokenClaims, Whoami},
};
use walrus_config::{OauthConfig, Rules, access::shown_rule};
use walrus_frontend::login::{RoleSource, Roles};
use walrus_login::oauth::Bearer;
use walrus_metadata::security::{Permission, Rule, user_group};
use walrus_operator::Operator;
use walrus_types::TimestampMs;

use super::answer::{Answer, Live, Reply, parameters};
use crate::admin::caller::{Caller, Who};

pub(super) async fn offer(Live(operator): Live, uri: Uri) -> Answer<LoginOffer> {
    parameters(&uri, &[])?;
    let OauthConfig { issuer, client_id, scopes, ca, .. } = operator.broker.config.oauth.clone();
    let (Some(issuer), Some(client_id)) = (issuer, client_id) else {
        return Ok(Reply(LoginOffer { provider: None }));
    };
    let ca = ca.as_deref().map(certificates_in).transpose()?;
    Ok(Reply(LoginOffer { provider: Some(IdentityProvider { issuer, client_id, scopes, ca }) }))
}

/// Only the certificates, because everybody gets them, and the file may have a key too.
fn certificates_in(file: &Path) -> Result<String, ApiError> {
    let unusable = |why: String| {
        ApiError::new(Code::Unavailable, format!("the node cannot use its oauth.ca: {why}"))
            .hint("an administrator has to restore that file")
    };
    let bytes = walrus_host::fs::read(file).map_err(|why| unusable(why.to_string()))?;
    let bytes = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&bytes);
    walrus_tls::trusted_pem(bytes, None).map_err(|why| unusable(why.to_string()))
}

pub(super) async fn whoami(
    Live(operator): Live,
    Extension(who): Extension<Who>,
    ConnectInfo(caller): ConnectInfo<Caller>,
    uri: Uri,
) -> Answer<Whoami> {
    parameters(&uri, &[])?;
    let metadata = operator.broker.metadata();
    let roles = operator.frontend.roles(metadata.security());
    let config = &operator.broker.config.oauth;
    let unrestricted_because = why_unrestricted(&operator, &who, &caller);

    let requester = who.identity.requester(caller.address.ip());
    let mut acls: Vec<&Rule> = Vec::new();
    if unrestricted_because.is_none() {
        acls.extend(metadata.security().rules().iter().filter(|rule| requester.is_named_in(rule)));
    }
    acls.sort_by_key(|rule| rule.permission == Permission::Allow);

    Ok(Reply(Whoami {
        user: (who.login != LoginKind::None).then(|| who.identity.principal.to_string()),
        login: who.login,
        token: who.identity.token().map(|token| claims(token, config)),
        role: who.role.map(|role| role.to_string()),
        role_because: why_role(roles, &who),
        unrestricted_because,
        acls_left_out: acls.len().saturating_sub(OWN_ACLS_MAX) as u64,
        acls: acls.into_iter().take(OWN_ACLS_MAX).map(shown_rule).collect(),
        notes: notes(&operator, roles, &who),
    }))
}

fn claims(token: &Bearer, config: &OauthConfig) -> TokenClaims {
    let user_groups = token.user_groups.as_ref().map(|user_groups| user_groups.names().to_vec());
    TokenClaims {
        issuer: config.issuer.clone().unwrap_or_default(),
        user_claim: config.user_claim.clone(),
        readable_name: token.readable_name.clone(),
        groups_claim: config.groups_claim.clone(),
        user_groups: user_groups.unwrap_or_default(),
        claims: token.claims.clone(),
        expires_ms: TimestampMs(i64::try_from(token.expires.as_millis()).unwrap_or(i64::MAX)),
    }
}

fn why_role(roles: Roles<'_>, who: &Who) -> String {
    match who.login {
        LoginKind::None => return "this admin port needs no login".to_owned(),
        LoginKind::AdminToken => return "the token was created with it".to_owned(),
        _ => {}
    }
    match roles.grant(&who.identity).map(|grant| grant.source) {
        Some(RoleSource::Certificate) => "the organisation in the certificate gives it".to_owned(),
        Some(RoleSource::SuperUser) => "the user is in security.super-users".to_owned(),
        Some(RoleSource::User) => "an administrator has given it to the user".to_owned(),
        Some(RoleSource::UserGroup(name)) => format!("{} has it", user_group(&name)),
        None if who.login == LoginKind::Provider => {
            "neither the user nor one of its user groups has a role".to_owned()
        }
        None => "no administrator has given the user a role".to_owned(),
    }
}

fn why_unrestricted(operator: &Operator, who: &Who, caller: &Caller) -> Option<String> {
    let metadata = operator.broker.metadata();
    let requester = who.identity.requester(caller.address.ip());
    let why = if who.login == LoginKind::AdminToken {
        "such a token works only on the admin port"
    } else if operator.broker.config.rules() != Rules::Applied {
        "this node does not enforce ACLs"
    } else if who.identity.is_administrator(metadata.security()) {
        "this is the certificate of an administrator"
    } else if operator.frontend.authorizer.rights(metadata.security()).is_super_user(requester) {
        "the user is in security.super-users"
    } else {
        return None;
    };
    Some(why.to_owned())
}

/// The causes of a missing permission that the lists of groups and ACLs do not show.
fn notes(operator: &Operator, roles: Roles<'_>, who: &Who) -> Vec<String> {
    let config = &operator.broker.config;
    let mut notes = Vec::new();
    if config.security.allow_unprotected && config.rules() == Rules::Applied {
        notes.push("everybody may also use every resource that no ACL names".to_owned());
    }
    let Some(token) = who.identity.token() else { return notes };
    let claims = token.claims.join(", ");
    match &config.oauth.groups_claim {
        None => notes.push(format!(
            "the node reads no user groups, because oauth.groups-claim is not set; the token has \
             the claims {claims}"
        )),
        Some(claim) if token.user_groups.is_none() => notes.push(format!(
            "the token has no claim {claim}, so either the user is in no group, or the identity \
             provider does not send the groups; the token has the claims {claims}"
        )),
        Some(_) => {}
    }
    if roles.is_name_taken(&who.identity) {
        notes.push(format!(
            "the cluster has a user {} with a password, and a token never gets the role of such a \
             user",
            token.user
        ));
    }
    notes
}
