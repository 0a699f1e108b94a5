use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair as _};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD as BASE64};
use serde_json::json;
use walrus_security::limits::NAME_BYTES_MAX;

use super::{TokenError::*, *};

/// Public keys, and a token for each algorithm with the claims of [`claims`]. PyJWT signed them.
const SIGNED: &str = include_str!("signed.json");

fn claims() -> Value {
    json!({"iss": "provider", "aud": "walrus", "sub": "alice", "exp": 1060})
}

fn key(seed: u8) -> Ed25519KeyPair {
    Ed25519KeyPair::from_seed_unchecked(&[seed; 32]).unwrap()
}

fn keys() -> KeySet {
    let x = BASE64.encode(key(1).public_key());
    let set = json!({"keys": [
        {"kty": "OKP", "crv": "Ed25519", "x": x, "kid": "one"},
        {"kty": "OKP", "crv": "Ed25519", "x": x, "kid": "encrypts", "use": "enc"},
        {"kty": "OKP", "crv": "Ed25519", "x": x, "kid": "narrow", "alg": "ES256"},
    ]});
    KeySet::read(&set.to_string()).unwrap()
}

fn token(header: &Value, claims: &Value, seed: u8) -> String {
    let signed = [header, claims].map(|part| BASE64.encode(part.to_string())).join(".");
    format!("{signed}.{}", BASE64.encode(key(seed).sign(signed.as_bytes())))
}

fn message(token: &str) -> String {
    format!("n,,\u{1}auth=Bearer {token}\u{1}\u{1}")
}

/// What a token proves at second 1000.
fn bearer(
    presented: Presented<'_>,
    keys: &KeySet,
    groups_claim: Option<&str>,
) -> Result<Bearer, TokenError> {
    let expected = Expected {
        issuer: "provider",
        audiences: &["walrus".to_owned()],
        user_claim: "sub",
        groups_claim,
        clock_skew: Duration::from_secs(30),
    };
    check(presented, keys, expected, Duration::from_secs(1000))
}

/// The seconds for which alice is logged in.
fn checked(message: &str, keys: &KeySet) -> Result<u64, TokenError> {
    let bearer = bearer(Presented::Sasl(message.as_bytes()), keys, None)?;
    assert_eq!(bearer.user, "alice");
    Ok(bearer.valid.as_secs())
}

/// What a token proves that has these further claims.
fn with_claims(further: &Value, groups_claim: &str) -> Result<Bearer, TokenError> {
    let mut claims = claims();
    claims.as_object_mut().unwrap().extend(further.as_object().unwrap().clone());
    let token = token(&json!({"alg": "EdDSA"}), &claims, 1);
    bearer(Presented::Header(&token), &keys(), Some(groups_claim))
}

#[test]
fn user_groups_are_read_exactly_and_a_token_with_unknown_groups_is_rejected() {
    let malformed = || Err(GroupsMalformed { claim: "groups".into() });
    for (further, claim, expected) in [
        (json!({"groups": ["/b/x", "/a/x", "/b/x"]}), "groups", Ok(Some("/a/x|/b/x"))),
        (json!({"groups": "one team"}), "groups", Ok(Some("one team"))),
        (json!({"groups": []}), "groups", Ok(Some(""))),
        (json!({}), "groups", Ok(None)),
        (json!({"groups": null}), "groups", Ok(None)),
        (json!({"realm_access": {"roles": ["a"]}}), "realm_access.roles", Ok(Some("a"))),
        (json!({"https://a.org/groups": ["a"]}), "https://a.org/groups", Ok(Some("a"))),
        (json!({"access": {"my.app": {"roles": ["a"]}}}), "access.my.app.roles", Ok(Some("a"))),
        (json!({"groups": ["a", 7]}), "groups", malformed()),
        (json!({"groups": {"a": true}}), "groups", malformed()),
        (json!({"_claim_names": {"groups": "src1"}}), "groups", Err(GroupsLeftOut)),
        (json!({"typ": "ID"}), "groups", Err(IdToken)),
        (json!({"hasgroups": true}), "groups", Err(GroupsLeftOut)),
        (json!({"_claim_names": {"groups": "src1"}, "roles": ["a"]}), "roles", Ok(Some("a"))),
        (json!({"groups": vec!["a"; 2_001]}), "groups", Err(TooManyGroups)),
        (json!({"groups": vec!["a".repeat(100); 500]}), "groups", Err(TooLarge)),
    ] {
        let found = with_claims(&further, claim);
        let found = found.map(|bearer| bearer.user_groups.map(|all| all.names().join("|")));
        assert_eq!(found, expected.map(|names| names.map(str::to_owned)), "{claim}");
    }
}

#[test]
fn a_token_shows_the_names_of_its_claims_and_a_readable_name() {
    let further = json!({"realm_access": {"roles": ["a"]}, "preferred_username": "Alice\n"});
    let bearer = with_claims(&further, "groups").unwrap();
    assert!(bearer.claims.contains(&"realm_access.roles".to_owned()), "{:?}", bearer.claims);
    assert_eq!(bearer.readable_name.as_deref(), Some("Alice"));
    let same = with_claims(&json!({"preferred_username": "alice"}), "groups").unwrap();
    assert_eq!(same.readable_name, None);
}

#[test]
fn a_token_without_a_user_is_rejected_with_the_names_of_its_claims() {
    for user in [json!(""), json!(7), json!("a".repeat(NAME_BYTES_MAX + 1))] {
        let further = json!({"sub": user, "email": "alice@example.org"});
        let why = with_claims(&further, "groups").unwrap_err().to_string();
        assert!(why.contains("oauth.user-claim") && why.contains("email"), "{why}");
        assert!(!why.contains("alice"), "{why}");
    }
}

#[test]
fn each_algorithm_accepts_the_token_of_another_library_and_no_changed_one() {
    let keys = KeySet::read(SIGNED).unwrap();
    let signed = SIGNED.parse::<Value>().unwrap();
    let tokens = signed["tokens"].as_object().unwrap();
    assert_eq!(tokens.len(), 9);
    for (algorithm, token) in tokens {
        let token = token.as_str().unwrap();
        assert_eq!(checked(&message(token), &keys), Ok(90), "{algorithm}");
        let longer = BASE64.encode(claims().to_string().replace("1060", "9999"));
        let changed = token.replace(token.split('.').nth(1).unwrap(), &longer);
        assert_eq!(checked(&message(&changed), &keys), Err(Signature), "{algorithm}");
    }
}

#[test]
fn the_client_id_counts_only_where_a_token_has_no_audience() {
    for (audience, client, expected) in [
        (None, "walrus", Ok(90)),
        (None, "other", Err(Audience)),
        (Some("other"), "walrus", Err(Audience)),
    ] {
        let mut claims =
            json!({"iss": "provider", "client_id": client, "sub": "alice", "exp": 1060});
        if let Some(audience) = audience {
            claims["aud"] = audience.into();
        }
        let token = token(&json!({"alg": "EdDSA"}), &claims, 1);
        assert_eq!(checked(&message(&token), &keys()), expected, "{claims}");
    }
}

#[test]
fn no_check_of_a_claim_is_optional() {
    for (claim, value, expected) in [
        ("iss", json!("provider/"), Err(Issuer)),
        ("iss", json!(null), Err(Issuer)),
        ("aud", json!(["other", "walrus"]), Ok(90)),
        ("aud", json!(["other"]), Err(Audience)),
        ("aud", json!(null), Err(Audience)),
        ("exp", json!(971.5), Ok(1)),
        ("exp", json!(970), Err(Expired)),
        ("exp", json!(null), Err(NoExpiry)),
        ("exp", json!(-1), Err(NoExpiry)),
        ("exp", json!(1e300), Err(NoExpiry)),
        ("nbf", json!(1030), Ok(90)),
        ("nbf", json!(1031), Err(NotYetValid)),
        ("nbf", json!("soon"), Err(Malformed)),
    ] {
        let mut claims = claims();
        claims[claim] = value;
        let token = token(&json!({"alg": "EdDSA"}), &claims, 1);
        assert_eq!(checked(&message(&token), &keys()), expected, "{claims}");
    }
}

#[test]
fn only_a_known_key_with_its_own_algorithm_signs() {
    for (header, seed, expected) in [
        (json!({"alg": "EdDSA", "kid": "one"}), 1, Ok(90)),
        (json!({"alg": "EdDSA", "kid": "one"}), 2, Err(Signature)),
        (json!({"alg": "EdDSA"}), 2, Err(UnknownKey)),
        (json!({"alg": "EdDSA", "kid": "two"}), 1, Err(UnknownKey)),
        (json!({"alg": "EdDSA", "kid": "encrypts"}), 1, Err(UnknownKey)),
        (json!({"alg": "EdDSA", "kid": "narrow"}), 1, Err(Signature)),
        (json!({"alg": "RS256", "kid": "one"}), 1, Err(Signature)),
        (json!({"alg": "none", "kid": "one"}), 1, Err(Algorithm)),
        (json!({"alg": "HS256", "kid": "one"}), 1, Err(Algorithm)),
        (json!([]), 1, Err(Algorithm)),
        (json!({"alg": "EdDSA", "crit": ["b64"]}), 1, Err(Malformed)),
        (json!({"alg": "EdDSA", "x": "a".repeat(HEADER_BYTES_MAX)}), 1, Err(Malformed)),
    ] {
        let token = token(&header, &claims(), seed);
        assert_eq!(checked(&message(&token), &keys()), expected, "{header}");
    }
}

#[test]
fn a_message_names_its_own_user_only() {
    let token = token(&json!({"alg": "EdDSA"}), &claims(), 1);
    for (given, expected) in [
        ("n,a=alice,^host=h^auth=bearer TOKEN^trace=1^^", Ok(90)),
        ("n,a=root,^auth=Bearer TOKEN^^", Err(OtherUser)),
        ("n,,^auth=Basic TOKEN^^", Err(Malformed)),
        ("n,,^auth=Bearer opaque^^", Err(Malformed)),
        ("TOKEN", Err(Malformed)),
        ("", Err(Malformed)),
    ] {
        let message = given.replace('^', "\u{1}").replace("TOKEN", &token);
        assert_eq!(checked(&message, &keys()), expected, "{given}");
    }
}

#[test]
fn a_text_that_is_not_a_key_set_is_refused_with_the_cause() {
    for (text, expected) in [
        ("<html>", "not JSON"),
        (r#"{"jwks_uri": "x"}"#, "no list"),
        (r#"{"keys": [{"kty": "oct", "k": "AA"}]}"#, "no key for signatures"),
    ] {
        assert!(KeySet::read(text).unwrap_err().to_string().contains(expected), "{text}");
    }
}
