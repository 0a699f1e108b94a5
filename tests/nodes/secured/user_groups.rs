//! The tokens of an identity provider on every port, with ACLs and roles for their user groups.

use std::{
    fs,
    io::{Read as _, Write as _},
};

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use walrus_testing::wait::eventually;
use walrus_tests::batches;
use walrus_wire::kafka_protocol::messages::{
    AlterUserScramCredentialsRequest,
    alter_user_scram_credentials_request::ScramCredentialUpsertion,
};

use super::{
    Operator,
    by_hand::{Secured, as_login, jwt, log_in},
};

const LOGINS: &str = "login: 'scram,oauthbearer'";

fn member(user: &str, groups: &[&str]) -> String {
    jwt(1, 600, &json!({"sub": user, "groups": groups}))
}

/// `walrusctl` with a token, and without the administrator's certificate.
fn with_token(secured: &Secured, token: &str) -> Result<Operator> {
    let only_ca = secured.certs.join("only-ca");
    fs::create_dir_all(&only_ca)?;
    fs::copy(secured.certs.join("ca.pem"), only_ca.join("ca.pem"))?;
    let nodes = std::slice::from_ref(&secured.node);
    let mut operator = Operator::at(nodes, &[("WALRUS_TLS_DIR", &only_ca)]);
    operator.login.push(("WALRUS_TOKEN", token.to_owned()));
    Ok(operator)
}

/// The status of a request without a body, which no route carries out.
fn status(secured: &Secured, route: &str, token: &str) -> Result<u16> {
    let mut stream = secured.connect(secured.node.admin_address(), None)?;
    let headers = format!("Host: localhost\r\nAuthorization: Bearer {token}\r\nContent-Length: 0");
    stream.write_all(format!("{route} HTTP/1.1\r\n{headers}\r\n\r\n").as_bytes())?;
    let mut start = [0; "HTTP/1.1 200".len()];
    stream.read_exact(&mut start).with_context(|| route.to_owned())?;
    Ok(str::from_utf8(&start["HTTP/1.1 ".len()..])?.parse()?)
}

/// Each route of the admin API, like `GET /v1/groups/1`.
fn routes() -> Result<Vec<String>> {
    let description: Value = serde_json::from_str(include_str!("../../../walrusd/openapi.json"))?;
    let mut routes = Vec::new();
    for (path, methods) in description["paths"].as_object().context("paths")? {
        let parts = path.split('/').map(|part| if part.starts_with('{') { "1" } else { part });
        let path = Vec::from_iter(parts).join("/");
        for method in methods.as_object().context("methods")?.keys() {
            routes.push(format!("{} {path}", method.to_uppercase()));
        }
    }
    Ok(routes)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn every_route_gives_the_member_of_a_user_group_what_its_role_gives_and_others_nothing()
-> Result<()> {
    let secured = Secured::start(LOGINS)?;
    secured.admin.ok("acl deny Group:temps all topic:* group:* cluster", "")?;
    let routes = routes()?;
    let denied_to = |token: &str| -> Result<Vec<&String>> {
        let mut denied = Vec::new();
        for route in &routes {
            let status = status(&secured, route, token)?;
            ensure!(status != 401, "{route} does not know the token");
            denied.extend((status == 403).then_some(route));
        }
        Ok(denied)
    };
    let mut denied_to_smaller = routes.len();
    for role in ["viewer", "operator", "admin"] {
        secured.admin.ok(&format!("user role Group:/{role}s {role}"), "")?;
        let of_role = secured.admin.ok(&format!("token create {role} --role {role}"), "")?;
        let expected = denied_to(of_role.trim())?;
        ensure!(expected.len() < denied_to_smaller, "{role} may do no more: {expected:?}");
        denied_to_smaller = expected.len();
        // A denial is an ACL, and takes no role away.
        for other in ["/viewers", "temps"] {
            let found = denied_to(&member("ann", &[&format!("/{role}s"), other]))?;
            ensure!(found == expected, "{role} and {other}: {found:?}");
        }
    }
    for stranger in [member("eve", &["admins", "/Admins"]), member("Group:/admins", &[])] {
        let denied = denied_to(&stranger)?;
        let open: Vec<_> = routes.iter().filter(|route| !denied.contains(route)).collect();
        ensure!(open == ["GET /v1/login", "GET /v1/whoami"], "{open:?}");
    }
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_token_that_is_wrong_gets_its_cause_and_appears_in_no_log() -> Result<()> {
    let secured = Secured::start(LOGINS)?;
    secured.admin.ok("user role ann admin", "")?;
    let valid = jwt(1, 600, &json!({"sub": "ann"}));
    with_token(&secured, &valid)?.ok("acl allow bob read topic:a", "")?;
    let (signed, _) = valid.rsplit_once('.').context("a signature")?;
    let mut tokens = vec![(format!("{signed}."), "key"), (valid.clone() + "A", "key")];
    for (claims, cause) in [
        (json!({"sub": "ann", "exp": 1}), "has expired"),
        (json!({"sub": "ann", "aud": "other"}), "oauth.audience"),
        (json!({"sub": "ann", "iss": "other"}), "oauth.issuer"),
        (json!({"email": "ann@example.org"}), "email"),
        (json!({"sub": "ann", "_claim_names": {"groups": "a"}}), "left the user groups out"),
        (json!({"sub": "ann", "groups": vec!["g".repeat(100); 500]}), "larger than 64 KiB"),
    ] {
        tokens.push((jwt(1, 600, &claims), cause));
    }
    for (token, cause) in &tokens {
        with_token(&secured, token)?.is_denied("user list", "", cause)?;
    }
    let written = secured.node.log() + &fs::read_to_string(secured.certs.join("audit.log"))?;
    ensure!(written.contains("oauth.audience") && !written.contains("eyJ"), "{written}");
    Ok(())
}

#[test]
fn a_token_never_gets_the_role_of_a_user_who_has_a_password() -> Result<()> {
    let secured = Secured::start(&format!("{LOGINS}, super-users: 'User:root'"))?;
    secured.admin.ok("user create boss --role admin", "")?;
    secured.admin.ok("user create root", "")?;
    secured.admin.ok("user role Group:ops admin", "")?;
    for user in ["boss", "root"] {
        let impostor = with_token(&secured, &member(user, &[]))?;
        impostor.is_denied("user list", "", "has no role")?;
        ensure!(impostor.ok("whoami", "")?.contains("never gets the role of such a user"));
    }

    // The ACLs do not restrict this super user, and yet it gets no password that has a role.
    let mut root = secured.client(None)?;
    log_in(&mut root, as_login(&member("root", &[])))?;
    for (user, is_set) in [("boss", false), ("root", false), ("Group:ops", false), ("app", true)] {
        let set = ScramCredentialUpsertion::default()
            .with_name(user.into())
            .with_mechanism(1)
            .with_iterations(4096)
            .with_salt("salt".into());
        let request = AlterUserScramCredentialsRequest::default().with_upsertions(vec![set]);
        ensure!((root.ask(0, &request)?.results[0].error_code == 0) == is_set, "{user}");
    }
    Ok(())
}

/// A node on which the user group `/eng/payments` may look, and use the topic `payments`.
fn with_team() -> Result<Secured> {
    let secured = Secured::start(LOGINS)?;
    for line in [
        "topic create payments -p 1",
        "user role Group:/eng/payments viewer",
        "acl allow Group:/eng/payments read,write topic:pay*",
        "acl deny Group:temps write topic:*",
    ] {
        secured.admin.ok(line, "")?;
    }
    Ok(secured)
}

#[test]
fn whoami_and_why_explain_a_denial_with_the_user_groups_of_the_token() -> Result<()> {
    let secured = with_team()?;
    let produce = format!("produce payments --bootstrap {}", secured.node.bootstrap());
    let ann = with_token(&secured, &member("ann", &["/eng/payments"]))?;
    ann.ok("produce payments", "paid\n")?;
    ensure!(ann.ok("consume payments", "")?.contains("paid"));
    let said = ann.ok("whoami", "")?;
    ensure!(said.contains("viewer, because Group:/eng/payments has it"), "{said}");
    ensure!(said.contains("topic:pay*") && !said.contains("temps"), "{said}");

    for (user, groups, cause) in [
        ("tim", &["/eng/payments", "temps"][..], "deny Group:temps to write"),
        ("eve", &["/sales/payments"], "neither have its user groups (/sales/payments)"),
    ] {
        let claims =
            json!({"sub": format!("id-{user}"), "preferred_username": user, "groups": groups});
        with_token(&secured, &jwt(1, 600, &claims))?.is_denied(&produce, "x\n", "")?;
        secured.admin.until_prints(&format!("why {user}"), cause)?;
    }
    let misplaced = jwt(1, 600, &json!({"sub": "rob", "realm_access": {"roles": ["a"]}}));
    let said = with_token(&secured, &misplaced)?.ok("whoami", "")?;
    ensure!(said.contains("no claim groups") && said.contains("realm_access.roles"), "{said}");
    Ok(())
}

#[test]
fn the_plan_for_an_acl_of_a_user_group_names_the_connected_member() -> Result<()> {
    let secured = with_team()?;
    let mut ann = secured.client(None)?;
    log_in(&mut ann, as_login(&member("ann", &["/eng/payments", "interns"])))?;
    for change in
        ["acl delete Group:/eng/payments write topic:pay*", "acl deny Group:interns all topic:*"]
    {
        eventually(change, || {
            ann.ask(batches::VERSION, &batches::request("payments", "k", Some(b"paid"), 0))?;
            let plan = secured.admin.run(&format!("{change} --dry-run"), "")?;
            let said = plan.out + &plan.err;
            ensure!(said.contains("of User:ann at 127.0.0.1 may no longer write"), "{said}");
            Ok(())
        })?;
    }
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn user_groups_survive_export_and_apply_and_the_journal_names_the_person() -> Result<()> {
    let exported = with_team()?.admin.ok("export", "")?;
    let secured = Secured::start(LOGINS)?;
    secured.admin.ok("apply -f - --yes", &exported)?;
    ensure!(secured.admin.ok("export", "")? == exported);
    secured.admin.ok("acl test ann write topic:payments --member-of /eng/payments", "")?;
    secured.admin.ok("acl test Group:/eng/payments write topic:payments", "")?;
    secured.admin.fails(
        "acl test ann write topic:payments --member-of /eng/payments --member-of temps",
        "",
    )?;

    secured.admin.ok("user role Group:ops admin", "")?;
    secured.admin.ok("acl allow Group:ops all topic:*", "")?;
    let claims = json!({"sub": "4711", "preferred_username": "olga", "groups": "ops"});
    let olga = with_token(&secured, &jwt(1, 600, &claims))?;
    olga.ok("topic create orders", "")?;
    olga.ok("acl delete --deny Group:temps write topic:*", "")?;
    for kind in ["topic", "acl"] {
        secured.admin.until_prints(&format!("event list --kind {kind}"), "User:4711 (olga)")?;
    }
    olga.ok("undo --yes", "")?;
    ensure!(olga.ok("acl list --user Group:temps", "")?.contains("deny"));
    Ok(())
}
