//! Delegation tokens (KIP-48). Walrus responds as a Kafka without `delegation.token.secret.key`.

use walrus_security::{Operation, ResourceType};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        CreateDelegationTokenRequest, CreateDelegationTokenResponse,
        DescribeDelegationTokenResponse, ExpireDelegationTokenResponse,
        RenewDelegationTokenResponse,
    },
};

use crate::{
    api::Head,
    codes::Refusal,
    login::Identity,
    net::{client::Client, replies::Reply},
};

const NO_TOKENS: &str = "Walrus has no delegation tokens: give the application a user of its own \
                         with walrusctl user, or a token of your identity provider";

/// The value of a timestamp in a response with an error.
const NO_TIME: i64 = -1;

/// Kafka rejects a client that has not logged in before it looks whether tokens are enabled.
fn refusal(client: &Client) -> Refusal {
    let code = if client.session.identity().principal == Identity::nobody().principal {
        ResponseError::DelegationTokenRequestNotAllowed
    } else {
        ResponseError::DelegationTokenAuthDisabled
    };
    Refusal::new(code, NO_TOKENS)
}

pub(in crate::api) fn create(
    client: &Client,
    head: &Head,
    request: &CreateDelegationTokenRequest,
) -> Reply {
    let mut refusal = refusal(client);
    let has_logged_in = refusal.code == ResponseError::DelegationTokenAuthDisabled;
    if has_logged_in && !may_create(client, head, request) {
        refusal.code = ResponseError::DelegationTokenAuthorizationFailed;
    }
    let response = CreateDelegationTokenResponse::default()
        .with_error_code(refusal.code.code())
        .with_issue_timestamp_ms(NO_TIME)
        .with_expiry_timestamp_ms(NO_TIME)
        .with_max_timestamp_ms(NO_TIME);
    head.ready_because(&response, &refusal)
}

/// A token for another user needs a permission on that user.
fn may_create(client: &Client, head: &Head, request: &CreateDelegationTokenRequest) -> bool {
    let name = request.owner_principal_name.as_deref().unwrap_or_default();
    let kind = request.owner_principal_type.as_deref().unwrap_or_default();
    let owner = format!("{kind}:{name}");
    name.is_empty()
        || owner == *client.session.identity().principal
        || head.access.may(Operation::CreateTokens, ResourceType::User, &owner)
}

pub(in crate::api) fn renew(client: &Client, head: &Head) -> Reply {
    let refusal = refusal(client);
    let response = RenewDelegationTokenResponse::default().with_error_code(refusal.code.code());
    head.ready_because(&response.with_expiry_timestamp_ms(NO_TIME), &refusal)
}

pub(in crate::api) fn expire(client: &Client, head: &Head) -> Reply {
    let refusal = refusal(client);
    let response = ExpireDelegationTokenResponse::default().with_error_code(refusal.code.code());
    head.ready_because(&response.with_expiry_timestamp_ms(NO_TIME), &refusal)
}

pub(in crate::api) fn describe(client: &Client, head: &Head) -> Reply {
    let refusal = refusal(client);
    let response = DescribeDelegationTokenResponse::default().with_error_code(refusal.code.code());
    head.ready_because(&response, &refusal)
}
