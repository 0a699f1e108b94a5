//! Users and tokens.

use std::sync::Arc;

use axum::{
    Extension,
    extract::{Path, rejection::PathRejection},
    http::Uri,
};
use walrus_admin_api::{
    ApiError, Code,
    security::{
        DeleteRequest, PASSWORD_BYTES_MIN, PasswordComparison, PasswordQuestion, Token, TokenList,
        TokenRequest, User, UserList, UserRequest,
    },
};
use walrus_frontend::login;
use walrus_metadata::security::{self, Change, Role};
use walrus_operator::{
    Operator,
    users::{check_name, role_changes},
};
use walrus_types::TimestampMs;

use super::answer::{Answer, Live, Reply, Sent, parameters};
use crate::admin::caller::Who;

type Named = Result<Path<String>, PathRejection>;

/// The longest life of a token.
const DAYS_MAX: u32 = 3650;

fn name_of(named: Named) -> Result<String, ApiError> {
    named.map(|Path(name)| name).map_err(|why| ApiError::new(Code::BadRequest, why.body_text()))
}

fn bad(why: impl Into<String>) -> ApiError {
    ApiError::new(Code::BadRequest, why)
}

fn stops(_aborted: tokio::task::JoinError) -> ApiError {
    ApiError::new(Code::Stopping, "the node is stopping; use another one")
}

/// Applies changes; the first that is refused is the error.
pub(super) async fn change(operator: &Operator, changes: Vec<Change>) -> Result<(), ApiError> {
    let mut outcomes: Vec<_> = changes.into_iter().map(Ok).collect();
    operator.frontend.change_security(&mut outcomes).await;
    match outcomes.into_iter().find_map(Result::err) {
        None => Ok(()),
        Some(refusal) => Err(ApiError::new(Code::Refused, refusal.message)),
    }
}

fn shown(name: &str, user: &security::User) -> User {
    User {
        user: name.to_owned(),
        mechanisms: user.credentials.keys().map(ToString::to_string).collect(),
        role: user.role.map(|role| role.to_string()),
    }
}

pub(super) async fn list(Live(operator): Live, uri: Uri) -> Answer<UserList> {
    parameters(&uri, &[])?;
    let metadata = operator.broker.metadata();
    let users = metadata.security().users().iter();
    let items = users.map(|(name, user)| shown(name, user)).collect();
    Ok(Reply(UserList { items, tls: operator.certificates.is_some() }))
}

pub(super) async fn set(
    Live(operator): Live,
    named: Named,
    Extension(who): Extension<Who>,
    Sent(UserRequest { password, role }): Sent<UserRequest>,
) -> Answer<User> {
    let name = name_of(named)?;
    check_name(&name)?;
    let mut changes = Vec::new();
    if let Some(password) = password {
        if password.len() < PASSWORD_BYTES_MIN {
            let why = format!("the password is shorter than {PASSWORD_BYTES_MIN} bytes");
            return Err(bad(why).into());
        }
        changes.extend(login::new_credentials(&name, password).await.map_err(stops)?);
    }
    if let Some(role) = role {
        let role = (role != "none")
            .then(|| role.parse())
            .transpose()
            .map_err(|why| bad(format!("{why}")))?;
        operator.metadata_for_change().await?;
        changes.extend(role_changes(&operator, &name, role)?);
    }
    if changes.is_empty() {
        return Err(bad("give a password, a role, or both").into());
    }
    change(&operator, changes).await?;
    tracing::info!(user = name, by = who.actor(String::new()), "a user was changed");
    let metadata = operator.broker.metadata();
    let user = metadata.security().users().get(&name);
    Ok(Reply(user.map_or_else(
        || User { user: name.clone(), mechanisms: Vec::new(), role: None },
        |user| shown(&name, user),
    )))
}

/// Only administrators may ask, because the response would let others guess passwords.
pub(super) async fn compare_password(
    Live(operator): Live,
    named: Named,
    Sent(PasswordQuestion { password }): Sent<PasswordQuestion>,
) -> Answer<PasswordComparison> {
    let name = name_of(named)?;
    let security = Arc::clone(operator.current_metadata().await?.security());
    let equal = login::has_password(security, name, password).await.map_err(stops)?;
    Ok(Reply(PasswordComparison { equal }))
}

pub(super) async fn delete(
    Live(operator): Live,
    named: Named,
    Extension(who): Extension<Who>,
    Sent(DeleteRequest {}): Sent<DeleteRequest>,
) -> Answer<User> {
    let name = name_of(named)?;
    let metadata = operator.metadata_for_change().await?;
    let known = metadata.security().users().get(&name).map(|user| shown(&name, user));
    let known = known.ok_or_else(|| {
        ApiError::new(Code::NotFound, format!("there is no user {name}"))
            .hint("walrusctl user list")
    })?;
    change(&operator, vec![Change::DeleteUser { user: name.clone() }]).await?;
    tracing::info!(user = name, by = who.actor(String::new()), "a user was deleted");
    Ok(Reply(known))
}

fn token(name: &str, known: &security::Token) -> Token {
    let role = known.role.to_string();
    let expires_ms = known.expires_at;
    Token { name: name.to_owned(), role, expires_ms, token: None }
}

pub(super) async fn tokens(Live(operator): Live, uri: Uri) -> Answer<TokenList> {
    parameters(&uri, &[])?;
    let metadata = operator.broker.metadata();
    let tokens = metadata.security().tokens().iter();
    Ok(Reply(TokenList { items: tokens.map(|(name, stored)| token(name, stored)).collect() }))
}

pub(super) async fn set_token(
    Live(operator): Live,
    named: Named,
    Extension(who): Extension<Who>,
    Sent(TokenRequest { role, days }): Sent<TokenRequest>,
) -> Answer<Token> {
    let name = name_of(named)?;
    let role: Role = role.parse().map_err(|why| bad(format!("{why}")))?;
    if !(1..=DAYS_MAX).contains(&days) {
        return Err(bad(format!("days must be 1 to {DAYS_MAX}")).into());
    }
    let secret = login::new_secret();
    let life_ms = i64::from(days) * 86_400_000;
    let expires_at = TimestampMs(operator.broker.clock.now().0.saturating_add(life_ms));
    let made = security::Token { digest: login::token_digest(&secret), role, expires_at };
    let answer = Token { token: Some(secret), ..token(&name, &made) };
    change(&operator, vec![Change::SetToken { name: name.clone(), token: made }]).await?;
    tracing::info!(token = name, %role, by = who.actor(String::new()), "a token was created");
    Ok(Reply(answer))
}

pub(super) async fn delete_token(
    Live(operator): Live,
    named: Named,
    Extension(who): Extension<Who>,
    Sent(DeleteRequest {}): Sent<DeleteRequest>,
) -> Answer<Token> {
    let name = name_of(named)?;
    let metadata = operator.metadata_for_change().await?;
    let known = metadata.security().tokens().get(&name).map(|stored| token(&name, stored));
    let known = known.ok_or_else(|| {
        ApiError::new(Code::NotFound, format!("there is no token {name}"))
            .hint("walrusctl token list")
    })?;
    change(&operator, vec![Change::DeleteToken { name: name.clone() }]).await?;
    tracing::info!(token = name, by = who.actor(String::new()), "a token was deleted");
    Ok(Reply(known))
}
