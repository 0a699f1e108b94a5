//! Why a token is refused.

/// The texts are for the client and the log, and quote nothing of the token.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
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
    #[error("the token has no user name in the claim of the node's oauth.user-claim")]
    NoUser,
    #[error("the client names another user than its token")]
    OtherUser,
}
