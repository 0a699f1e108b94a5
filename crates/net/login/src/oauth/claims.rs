//! Reads the user and its user groups from the claims of a token whose signature is right.

use serde_json::Value;
use walrus_security::{UserGroups, limits::NAME_BYTES_MAX};

use super::TokenError;

/// The most user groups of a token. Each connection keeps those of its token.
pub(super) const USER_GROUPS_MAX: usize = 2_000;
/// The names of claims that are shown, and the length of each.
const CLAIMS_SHOWN_MAX: usize = 40;
const CLAIM_BYTES_MAX: usize = 80;
/// The claims in which providers put a name that people know, the best first.
const READABLE: [&str; 4] = ["preferred_username", "upn", "email", "name"];
/// A longer name could push the address out of a journal entry.
const READABLE_BYTES_MAX: usize = 80;

pub(super) fn user(claims: &Value, claim: &str) -> Result<String, TokenError> {
    match claims[claim].as_str() {
        Some(user) if (1..=NAME_BYTES_MAX).contains(&user.len()) => Ok(user.to_owned()),
        _ => Err(TokenError::NoUser { claim: claim.to_owned(), found: names(claims).join(", ") }),
    }
}

/// A name for the journal, if it says more than `user`. Users can often change it themselves, so
/// it never decides anything.
pub(super) fn readable_name(claims: &Value, user: &str) -> Option<String> {
    let name = READABLE.into_iter().find_map(|claim| claims[claim].as_str())?;
    let shown = shortened(name, READABLE_BYTES_MAX);
    (!shown.is_empty() && name != user).then_some(shown)
}

/// `None` if the token lacks the claim, as that of a user without groups does.
///
/// # Errors
/// The groups are not all known. Going on without them would skip their denials.
pub(super) fn user_groups(claims: &Value, claim: &str) -> Result<Option<UserGroups>, TokenError> {
    // A person gets an ID token with each login, and the provider may leave the groups out of it.
    if claims["typ"] == "ID" || claims["token_use"] == "id" {
        return Err(TokenError::IdToken);
    }
    let listed = match find(claims, claim) {
        Some(Value::Array(listed)) => listed.as_slice(),
        Some(one) => std::slice::from_ref(one),
        None if are_left_out(claims, claim) => return Err(TokenError::GroupsLeftOut),
        None => return Ok(None),
    };
    if listed.len() > USER_GROUPS_MAX {
        return Err(TokenError::TooManyGroups);
    }
    let names = listed.iter().map(|name| name.as_str().map(str::to_owned));
    match names.collect() {
        Some(user_groups) => Ok(Some(user_groups)),
        None => Err(TokenError::GroupsMalformed { claim: claim.to_owned() }),
    }
}

/// Above 200 groups, Entra only points to them, or only says that there are some.
fn are_left_out(claims: &Value, claim: &str) -> bool {
    let is_flagged = claims["hasgroups"] == true || claims["hasgroups"] == "true";
    claims["_claim_names"].get(claim).is_some() || (claim == "groups" && is_flagged)
}

/// The value at a path such as `realm_access.roles`. A dot can also be a part of a name, as in
/// `https://example.org/groups`.
fn find<'a>(object: &'a Value, path: &str) -> Option<&'a Value> {
    if let Some(value) = object.get(path).filter(|value| !value.is_null()) {
        return Some(value);
    }
    let mut dots = path.match_indices('.');
    dots.find_map(|(at, _)| find(object.get(&path[..at])?, &path[at + 1..]))
}

/// The names of the claims, as `oauth.groups-claim` would name them. They have none of the values.
pub(super) fn names(claims: &Value) -> Vec<String> {
    let mut names = Vec::new();
    add_names(claims, "", &mut names);
    names
}

fn add_names(object: &Value, prefix: &str, names: &mut Vec<String>) {
    for (name, value) in object.as_object().into_iter().flatten() {
        if names.len() == CLAIMS_SHOWN_MAX {
            return;
        }
        let path = shortened(&format!("{prefix}{name}"), CLAIM_BYTES_MAX);
        if value.is_object() {
            add_names(value, &format!("{path}."), names);
        } else {
            names.push(path);
        }
    }
}

fn shortened(text: &str, bytes_max: usize) -> String {
    text[..text.floor_char_boundary(bytes_max)].replace(char::is_control, "")
}
