//! DescribeUserScramCredentials and AlterUserScramCredentials (KIP-554): users with passwords. The
//! client salts new passwords itself, so the broker never sees them.

use std::{collections::BTreeMap, sync::Arc};

use walrus_config::Tls;
use walrus_login::{
    Mechanism,
    credential::{ITERATIONS, of_salted},
};
use walrus_security::{Change, Role, Security, User};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse,
        DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse,
        alter_user_scram_credentials_request::ScramCredentialUpsertion,
        alter_user_scram_credentials_response::AlterUserScramCredentialsResult,
        describe_user_scram_credentials_response::{
            CredentialInfo, DescribeUserScramCredentialsResult,
        },
    },
    protocol::StrBytes,
};

use crate::{
    Frontend,
    api::Head,
    codes::Refusal,
    login::{Grant, Identity},
    net::replies::Reply,
};

/// Lists users with the mechanisms of their passwords, but nothing of the passwords.
pub(crate) fn describe(
    frontend: &Arc<Frontend>,
    head: &Head,
    request: &DescribeUserScramCredentialsRequest,
) -> Reply {
    head.ready(&described(frontend.broker.metadata().security(), request))
}

fn described(
    security: &Security,
    request: &DescribeUserScramCredentialsRequest,
) -> DescribeUserScramCredentialsResponse {
    let has_password = |user: &User| !user.credentials.is_empty();
    let asked = request.users.as_ref().filter(|users| !users.is_empty());
    let results: Vec<_> = match asked {
        None => {
            let all = security.users().iter().filter(|(_, user)| has_password(user));
            all.map(|(name, user)| shown(StrBytes::from_string(name.clone()), user)).collect()
        }
        Some(users) => {
            let counted = times(users.iter().map(|user| &user.name)).into_iter();
            let describe_user = |(name, times): (&StrBytes, usize)| {
                let known = security.users().get(&**name).filter(|user| has_password(user));
                let refusal = match known {
                    _ if times > 1 => Refusal::new(
                        ResponseError::DuplicateResource,
                        format!(
                            "Cannot describe SCRAM credentials for the same user twice in a single \
                             request: {name}"
                        ),
                    ),
                    Some(user) => return shown(name.clone(), user),
                    None => Refusal::new(
                        ResponseError::ResourceNotFound,
                        format!(
                            "Attempt to describe a user credential that does not exist: {name}"
                        ),
                    ),
                };
                DescribeUserScramCredentialsResult::default()
                    .with_user(name.clone())
                    .with_error_code(refusal.code.code())
                    .with_error_message(refusal.words())
            };
            counted.map(describe_user).collect()
        }
    };
    DescribeUserScramCredentialsResponse::default().with_error_message(None).with_results(results)
}

fn shown(name: StrBytes, user: &User) -> DescribeUserScramCredentialsResult {
    let infos = user.credentials.iter().map(|(mechanism, credential)| {
        let iterations = i32::try_from(credential.iterations).unwrap_or(i32::MAX);
        CredentialInfo::default().with_mechanism(mechanism.code()).with_iterations(iterations)
    });
    DescribeUserScramCredentialsResult::default()
        .with_user(name)
        .with_error_message(None)
        .with_credential_infos(infos.collect())
}

/// Sets and deletes passwords. Each user has one result, and valid changes are made even if others
/// are refused.
pub(crate) async fn alter(
    frontend: &Arc<Frontend>,
    by: &Identity,
    head: &Head,
    request: &AlterUserScramCredentialsRequest,
) -> Reply {
    let config = &frontend.broker.config.security;
    let security = Arc::clone(frontend.broker.metadata().security());
    let (names, mut outcomes) = changes(&security, request);
    let roles = frontend.roles(&security);
    let is_admin = roles.grant(by).is_some_and(|grant| grant.role == Role::Admin);
    // An admin port without TLS obeys everybody anyway.
    if config.tls() == Tls::Required && !is_admin {
        for (name, outcome) in names.iter().zip(&mut outcomes) {
            let principal = walrus_security::user(name);
            let is_own = by.has_password() && *by.principal == principal;
            if !is_own && let Some(Grant { role, .. }) = roles.of_user(&principal) {
                let why = format!(
                    "{name} has the role {role} in the admin API: only an administrator changes its password"
                );
                *outcome = Err(Refusal::new(ResponseError::ClusterAuthorizationFailed, why));
            }
        }
    }
    frontend.change_security(&mut outcomes).await;
    let results = names.into_iter().zip(outcomes).map(|(user, outcome)| {
        let result = AlterUserScramCredentialsResult::default().with_user(user);
        match outcome {
            Ok(_) => result.with_error_message(None),
            Err(refusal) => {
                result.with_error_code(refusal.code.code()).with_error_message(refusal.words())
            }
        }
    });
    head.ready(&AlterUserScramCredentialsResponse::default().with_results(results.collect()))
}

/// The change of each user, or why there is none.
fn changes(
    security: &Security,
    request: &AlterUserScramCredentialsRequest,
) -> (Vec<StrBytes>, Vec<Result<Change, Refusal>>) {
    let deleted =
        request.deletions.iter().map(|deletion| (&deletion.name, deletion.mechanism, None));
    let set = request
        .upsertions
        .iter()
        .map(|upsertion| (&upsertion.name, upsertion.mechanism, Some(upsertion)));
    let asked: Vec<_> = deleted.chain(set).collect();
    let times = times(asked.iter().map(|(user, _, _)| *user));
    let mut each = BTreeMap::new();
    for (user, mechanism, set) in asked {
        let twice = times.get(user).is_some_and(|times| *times > 1);
        each.entry(user.clone()).or_insert_with(|| change(security, user, twice, mechanism, set));
    }
    each.into_iter().unzip()
}

fn change(
    security: &Security,
    user: &str,
    twice: bool,
    mechanism: i8,
    set: Option<&ScramCredentialUpsertion>,
) -> Result<Change, Refusal> {
    let refuse = |code, why: &str| Err(Refusal::new(code, why));
    if user.is_empty() {
        return refuse(ResponseError::UnacceptableCredential, "Username must not be empty");
    }
    if twice {
        let why = "A user credential cannot be altered twice in the same request";
        return refuse(ResponseError::DuplicateResource, why);
    }
    let Some(mechanism) = Mechanism::from_code(mechanism) else {
        return refuse(ResponseError::UnsupportedSaslMechanism, "Unknown SCRAM mechanism");
    };
    let user = user.to_owned();
    let Some(given) = set else {
        return match security.credential(&user, mechanism) {
            Some(_) => Ok(Change::DeleteCredential { user, mechanism }),
            None => {
                let why = "Attempt to delete a user credential that does not exist";
                refuse(ResponseError::ResourceNotFound, why)
            }
        };
    };
    let iterations =
        u32::try_from(given.iterations).ok().filter(|count| ITERATIONS.contains(count));
    let Some(iterations) = iterations else {
        let min = ITERATIONS.start();
        let max = ITERATIONS.end();
        let why = format!("the number of iterations must be {min} to {max}");
        return refuse(ResponseError::UnacceptableCredential, &why);
    };
    let salt = given.salt.to_vec();
    let credential = of_salted(mechanism, &given.salted_password, salt, iterations);
    Ok(Change::SetCredential { user, mechanism, credential })
}

/// How often the request contains each user.
fn times<'r>(users: impl Iterator<Item = &'r StrBytes>) -> BTreeMap<&'r StrBytes, usize> {
    let mut times = BTreeMap::new();
    for user in users {
        *times.entry(user).or_insert(0) += 1;
    }
    times
}

#[cfg(test)]
mod tests {
    use ResponseError::{
        DuplicateResource, ResourceNotFound, UnacceptableCredential, UnsupportedSaslMechanism,
    };
    use walrus_wire::{
        kafka_protocol::messages::{
            alter_user_scram_credentials_request::ScramCredentialDeletion,
            describe_user_scram_credentials_request::UserName,
        },
        response,
    };

    use super::*;

    fn text(text: &str) -> StrBytes {
        StrBytes::from_string(text.to_owned())
    }

    /// A cluster with the user `known`.
    fn security() -> Security {
        let credential = of_salted(Mechanism::ScramSha256, b"x", vec![1], 4096);
        let mechanism = Mechanism::ScramSha256;
        let mut security = Security::default();
        let change = Change::SetCredential { user: "known".into(), mechanism, credential };
        assert_eq!(security.apply(&change), Ok(true));
        security
    }

    #[test]
    fn users_are_listed_by_name_or_all() {
        for (users, expected) in [
            (None, vec![("known", 0)]),
            (Some(vec![]), vec![("known", 0)]),
            (Some(vec!["a", "known"]), vec![("a", ResourceNotFound.code()), ("known", 0)]),
            (Some(vec!["known", "known"]), vec![("known", DuplicateResource.code())]),
        ] {
            let named = |users: Vec<&str>| {
                users.into_iter().map(|user| UserName::default().with_name(text(user))).collect()
            };
            let request =
                DescribeUserScramCredentialsRequest::default().with_users(users.map(named));
            let response = described(&security(), &request);
            response::encode(1, 0, &response).unwrap();
            let told: Vec<_> =
                response.results.iter().map(|result| (&*result.user, result.error_code)).collect();
            assert_eq!(told, expected);
        }
    }

    #[test]
    fn each_user_is_changed_once_or_refused() {
        type Case<'a> =
            (&'a [(&'a str, i8)], &'a [(&'a str, i8, i32)], &'a [(&'a str, Option<ResponseError>)]);
        let cases: &[Case<'_>] = &[
            (&[], &[], &[]),
            (&[("known", 1)], &[("b", 2, 4096)], &[("b", None), ("known", None)]),
            (&[("known", 2)], &[], &[("known", Some(ResourceNotFound))]),
            (&[("known", 1)], &[("known", 1, 4096)], &[("known", Some(DuplicateResource))]),
            (&[], &[("", 1, 4096)], &[("", Some(UnacceptableCredential))]),
            (&[], &[("a", 1, 4095)], &[("a", Some(UnacceptableCredential))]),
            (&[], &[("a", 1, 1 << 20)], &[("a", Some(UnacceptableCredential))]),
            (&[], &[("a", 3, 4096)], &[("a", Some(UnsupportedSaslMechanism))]),
        ];
        for (deletions, upsertions, expected) in cases {
            let deletions = deletions.iter().map(|(user, mechanism)| {
                ScramCredentialDeletion::default().with_name(text(user)).with_mechanism(*mechanism)
            });
            let upsertions = upsertions.iter().map(|(user, mechanism, iterations)| {
                ScramCredentialUpsertion::default()
                    .with_name(text(user))
                    .with_mechanism(*mechanism)
                    .with_iterations(*iterations)
            });
            let request = AlterUserScramCredentialsRequest::default()
                .with_deletions(deletions.collect())
                .with_upsertions(upsertions.collect());
            let (names, outcomes) = changes(&security(), &request);
            let told: Vec<_> = names
                .iter()
                .zip(&outcomes)
                .map(|(name, outcome)| {
                    (&**name, outcome.as_ref().err().map(|refusal| refusal.code))
                })
                .collect();
            assert_eq!(told, expected.to_vec());
        }
    }
}
