//! Why a token is refused.

use super::{TOKEN_BYTES_MAX, claims::USER_GROUPS_MAX};

/// The texts are for the client and the log, and quote no value of the token.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    #[error("the token is not a signed JSON Web Token")]
    Malformed,
    #[error(
        "the token must be signed with RS256, RS384, RS512, PS256, PS384, PS512, ES256, ES384 or EdDSA"
    )]
    Algorithm,
    #[error("the token is signed with a key that is not in the node's key set (oauth.key-set)")]
    UnknownKey,
    #[error("the node cannot read oauth.key-set, so it does not know whether the token is valid")]
    NoKeySet,
    #[error("the signature of the token is wrong")]
    Signature,
    #[error("the issuer of the token is not the node's oauth.issuer")]
    Issuer,
    #[error(
        "the audience of the token (aud, or else client_id) is not in the node's oauth.audience"
    )]
    Audience,
    #[error("the token has no time of expiry (exp)")]
    NoExpiry,
    #[error("the token has expired, or a clock is wrong")]
    Expired,
    #[error("the token is not valid yet, or a clock is wrong")]
    NotYetValid,
    #[error(
        "the token has no user name in the claim {claim} (oauth.user-claim); its claims are {found}"
    )]
    NoUser { claim: String, found: String },
    #[error(
        "the token is larger than {} KiB: let the identity provider send only the groups that \
         matter for Walrus",
        TOKEN_BYTES_MAX >> 10
    )]
    TooLarge,
    #[error(
        "the token has more than {USER_GROUPS_MAX} user groups: let the identity provider send \
         only those that matter for Walrus"
    )]
    TooManyGroups,
    #[error(
        "the identity provider has left the user groups out of the token, because the user has too \
         many: let it send only the groups that are assigned to the application"
    )]
    GroupsLeftOut,
    #[error("this is an ID token, which may lack the user groups: send the access token")]
    IdToken,
    #[error("the claim {claim} (oauth.groups-claim) is neither a text nor a list of texts")]
    GroupsMalformed { claim: String },
    #[error("the client names another user than its token")]
    OtherUser,
}
