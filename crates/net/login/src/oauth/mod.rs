//! OAUTHBEARER (RFC 7628): the client sends a JSON Web Token that an identity provider has signed.
//!
//! No check is optional: a signature by a key of the [`KeySet`], issuer, audience, expiry and the name
//! of the user. The claims are read only after the signature was verified.

mod claims;
mod error;
mod keys;
#[cfg(test)]
mod tests;

use std::time::Duration;

use jsonwebtoken::{dangerous::insecure_decode_claims, decode_header, errors::ErrorKind};
use serde_json::Value;
use walrus_security::UserGroups;

pub use self::{
    error::TokenError,
    keys::{KeySet, KeySetError},
};

/// The longest token, on every port.
pub const TOKEN_BYTES_MAX: usize = 64 << 10;
/// The longest header of a token. It is parsed before anything is known about the client.
const HEADER_BYTES_MAX: usize = 8 << 10;

/// What a token must say.
#[derive(Debug, Clone, Copy)]
pub struct Expected<'a> {
    pub issuer: &'a str,
    /// The token must name one of them.
    pub audiences: &'a [String],
    /// The claim with the name of the user.
    pub user_claim: &'a str,
    /// The claim with the user groups, if they are used.
    pub groups_claim: Option<&'a str>,
    /// How much the clocks of node and identity provider may differ.
    pub clock_skew: Duration,
}

/// What a token has proved.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Bearer {
    pub user: String,
    /// A name that people know, for the journal.
    pub readable_name: Option<String>,
    /// `None` if the token lacks the claim, or if no claim is expected.
    pub user_groups: Option<UserGroups>,
    /// The names of its claims, for somebody who looks for the one with the groups.
    pub claims: Vec<String>,
    /// The time of its expiry since 1970.
    pub expires: Duration,
    /// The time until it expires; never zero.
    pub valid: Duration,
}

/// How a client has sent its token.
#[derive(Clone, Copy)]
pub enum Presented<'a> {
    /// In the message of OAUTHBEARER.
    Sasl(&'a [u8]),
    /// After `Authorization: Bearer`.
    Header(&'a str),
}

impl std::fmt::Debug for Presented<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Presented(a token)")
    }
}

/// Whether a text has the three parts of a signed token. Nothing else is checked.
pub fn is_jwt(token: &str) -> bool {
    token.split('.').count() == 3
}

/// Checks a token at the time `now` since 1970.
///
/// # Errors
/// [`TokenError`].
pub fn check(
    presented: Presented<'_>,
    keys: &KeySet,
    expected: Expected<'_>,
    now: Duration,
) -> Result<Bearer, TokenError> {
    let (acts_as, token) = match presented {
        Presented::Sasl(message) => read(message).ok_or(TokenError::Malformed)?,
        Presented::Header(token) => (String::new(), token),
    };
    if token.len() > TOKEN_BYTES_MAX {
        return Err(TokenError::TooLarge);
    }
    let bearer = judge(&verified_claims(token, keys)?, expected, now)?;
    if acts_as.is_empty() || acts_as == bearer.user {
        Ok(bearer)
    } else {
        Err(TokenError::OtherUser)
    }
}

/// User and token of `n,[a=USER],^Aauth=Bearer TOKEN^A[KEY=VALUE^A]…^A`. Other keys are ignored.
fn read(message: &[u8]) -> Option<(String, &str)> {
    let mut parts = str::from_utf8(message).ok()?.split('\u{1}');
    let acts_as = match parts.next()?.strip_prefix("n,")?.strip_suffix(',')? {
        "" => "",
        named => named.strip_prefix("a=")?,
    };
    let (scheme, token) = parts.find_map(|pair| pair.strip_prefix("auth="))?.split_once(' ')?;
    let acts_as = acts_as.replace("=2C", ",").replace("=3D", "=");
    scheme.eq_ignore_ascii_case("bearer").then(|| (acts_as, token.trim()))
}

/// The steps of `jsonwebtoken::decode`, which itself reads the clock and refuses the padding that some
/// providers add and sign.
fn verified_claims(token: &str, keys: &KeySet) -> Result<Value, TokenError> {
    let is_short = token.find('.').is_some_and(|header| header <= HEADER_BYTES_MAX);
    if !is_short {
        return Err(TokenError::Malformed);
    }
    let (signed, signature) = token.rsplit_once('.').ok_or(TokenError::Malformed)?;
    let unpadded = token.replace('=', "");
    let header = decode_header(&unpadded).map_err(|why| match why.kind() {
        ErrorKind::Json(why) if why.is_data() => TokenError::Algorithm,
        _ => TokenError::Malformed,
    })?;
    // `crit` lists extensions that a reader must understand, and this one knows none.
    if header.crit.is_some() {
        return Err(TokenError::Malformed);
    }
    keys.verify(&header, signed, signature.trim_end_matches('='))?;
    insecure_decode_claims(&unpadded).map_err(|_not_json| TokenError::Malformed)
}

fn judge(claims: &Value, expected: Expected<'_>, now: Duration) -> Result<Bearer, TokenError> {
    if claims["iss"] != expected.issuer {
        return Err(TokenError::Issuer);
    }
    // The access tokens of Amazon Cognito name only their client.
    let audience = claims.get("aud").unwrap_or(&claims["client_id"]);
    let audiences = audience.as_array().map_or(std::slice::from_ref(audience), Vec::as_slice);
    if !audiences.iter().any(|audience| expected.audiences.iter().any(|known| audience == known)) {
        return Err(TokenError::Audience);
    }
    let time = |claim: &Value| Duration::try_from_secs_f64(claim.as_f64()?).ok();
    let expires = time(&claims["exp"]).ok_or(TokenError::NoExpiry)?;
    let valid = expires.saturating_add(expected.clock_skew).saturating_sub(now);
    if valid.is_zero() {
        return Err(TokenError::Expired);
    }
    if let Some(begins) = claims.get("nbf")
        && time(begins).ok_or(TokenError::Malformed)? > now + expected.clock_skew
    {
        return Err(TokenError::NotYetValid);
    }
    let user = claims::user(claims, expected.user_claim)?;
    let user_groups = match expected.groups_claim {
        Some(claim) => claims::user_groups(claims, claim)?,
        None => None,
    };
    let readable_name = claims::readable_name(claims, &user);
    Ok(Bearer { user, readable_name, user_groups, claims: claims::names(claims), expires, valid })
}
