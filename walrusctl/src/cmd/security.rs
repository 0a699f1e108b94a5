//! `walrusctl user`, `acl` and `token`.

use std::{collections::BTreeSet, fs::File, io, path::Path};

use walrus_admin_api::{
    acl::{self, principal},
    edit::Edit,
    escape,
    finding::count,
    in_shell,
    plan::Danger,
    preview::Preview,
    printable,
    security::{
        DeleteRequest, RevocationList, RevocationRequest, Rule, RuleDecision, RuleList,
        RuleQuestion, RuleRequest, RulesChanged, Token, TokenList, TokenRequest, User, UserList,
        UserRequest,
    },
    settings,
};
use walrus_admin_client::Client;
use walrus_kafka_client::ResponseError;

use super::{edit, one::keep_one, principals};
use crate::{
    cli::{self, Consent, Role, RoleOrNone, Who},
    consent::{NoDocument, Prompt, Proposal},
    failure::{Exit, Failure},
    journal::Journal,
    out::{Console, Flush, Origin, Table, clock, list},
};

const fn role_word(role: Role) -> &'static str {
    match role {
        Role::Viewer => "viewer",
        Role::Operator => "operator",
        Role::Admin => "admin",
    }
}

/// Runs a verb of `walrusctl user`.
///
/// # Errors
/// No node responds, or the cluster refuses the change.
pub(super) async fn user(
    verb: cli::User,
    client: &Client,
    console: &Console,
) -> Result<(), Failure> {
    match verb {
        cli::User::List => {
            console.list(&client.get::<UserList>("/v1/users").await?, |all| users(&all.items))
        }
        cli::User::Get { name } => {
            let mut all: UserList = client.get("/v1/users").await?;
            keep_one(&mut all.items, |user| user.user == name, "user", &name)?;
            console.show(&all, |all| users(&all.items).to_string())
        }
        cli::User::Create { name, password_file, role, consent } => {
            create_user(client, console, &name, password_file.as_deref(), role, &consent).await
        }
        cli::User::Role { name, role, consent } => {
            let role = match role {
                RoleOrNone::Viewer => "viewer",
                RoleOrNone::Operator => "operator",
                RoleOrNone::Admin => "admin",
                RoleOrNone::None => "none",
            };
            let preview = Preview::new(Danger::Moderate, format!("give {name} the role {role}"));
            let preview = principals::with_role_effects(client, &name, role, preview).await;
            let path = format!("/v1/users/{}", escape(&name));
            let request = UserRequest { password: None, role: Some(role.to_owned()) };
            let send = async || put::<User>(client, &path, &request).await;
            let proposal = unasked(client, &consent, preview);
            let Some(user) = proposal.carry_out(console, send).await? else { return Ok(()) };
            if user.mechanisms.is_empty() && user.role.is_some() {
                principals::note_likely_mistake(client, console, &name).await;
            }
            console.show(&user, |user| users(std::slice::from_ref(user)).to_string())
        }
        cli::User::Delete { name, consent } => delete_user(client, console, &name, &consent).await,
    }
}

/// A change for which the command does not ask, and for which the cluster makes no plan.
fn unasked<'a>(
    client: &'a Client,
    consent: &'a Consent,
    preview: Preview,
) -> Proposal<'a, NoDocument> {
    let preview = preview.unknown("whether the cluster accepts these values from this user");
    Proposal::new(consent, Journal::Automatic(client), preview).prompt(Prompt::Nothing)
}

async fn create_user(
    client: &Client,
    console: &Console,
    name: &str,
    password_file: Option<&Path>,
    role: Option<Role>,
    consent: &Consent,
) -> Result<(), Failure> {
    let typed = console.caller.as_ref().and_then(|caller| caller.password.as_ref());
    let (password, is_new) = match (typed, password_file) {
        (Some(typed), _) => (typed.expose().to_owned(), false),
        (None, Some(file)) => (secret_in(file, "password")?, false),
        (None, None) => (made_up(), true),
    };
    let before: UserList = client.get("/v1/users").await?;
    let has_password =
        before.items.iter().any(|user| user.user == name && !user.mechanisms.is_empty());
    let change = if has_password {
        format!("set the password of user {name}")
    } else {
        format!("create user {name} with a password")
    };
    let mut preview = Preview::new(Danger::Moderate, change);
    if let Some(role) = role {
        preview.changes.push(format!("give {name} the role {}", role_word(role)));
    }
    if has_password {
        preview = preview.warning(format!("{name} exists: its present password stops working"));
    }
    let path = format!("/v1/users/{}", escape(name));
    let role = role.map(|role| role_word(role).to_owned());
    let request = UserRequest { password: Some(password.clone()), role };
    let send = async || put::<User>(client, &path, &request).await;
    let proposal = unasked(client, consent, preview);
    let Some(user) = proposal.carry_out(console, send).await? else { return Ok(()) };

    console.note(settings_of(name, before.tls || client.credentials().has_tls()));
    if has_password {
        console.note(format_args!("{name} existed already: its earlier password no longer works"));
    }
    if is_new {
        console.note(match console.caller {
            Some(_) => "the password is shown only this once:",
            None => "the password goes to standard output, and only this once",
        });
    }
    console.show(&user, |user| {
        if is_new { format!("{password}\n") } else { users(std::slice::from_ref(user)).to_string() }
    })
}

async fn delete_user(
    client: &Client,
    console: &Console,
    name: &str,
    consent: &Consent,
) -> Result<(), Failure> {
    if consent.shows_plan(console) {
        let all: UserList = client.get("/v1/users").await?;
        if all.items.iter().all(|user| user.user != name) {
            let failure = Failure::new(Exit::NotFound, "there is no such user", name);
            return Err(failure.next("walrusctl user list"));
        }
    }
    let preview = Preview::new(Danger::Severe, format!("delete user {name}"));
    let (preview, question) = if acl::is_user_group(name) {
        let preview = principals::with_role_effects(client, name, "none", preview).await;
        (preview.effect("its ACLs stay"), format!("Take the role from {name}?"))
    } else {
        let question = format!("Delete {name} and end its connections?");
        (preview.effect("its connections end, and its ACLs stay"), question)
    };
    let path = format!("/v1/users/{}/delete", escape(name));
    let send = async || client.send::<User>(&path, &DeleteRequest {}).await.map_err(Failure::from);
    let proposal = Proposal::new(consent, Journal::Automatic(client), preview).question(question);
    let Some(user) = proposal.carry_out(console, send).await? else { return Ok(()) };
    console.show(&user, |user| format!("{} is deleted\n", user.user))
}

/// Settings that can be copied into a client.
fn settings_of(name: &str, has_tls: bool) -> String {
    let java_name = name.replace('\\', "\\\\").replace('"', "\\\"");
    let (protocol, java, rdkafka) = if has_tls {
        let java =
            "\n              ssl.truststore.type=PEM\n              ssl.truststore.location=CA.PEM";
        ("SASL_SSL", java, "\n              ssl.ca.location=CA.PEM")
    } else {
        ("SASL_PLAINTEXT", "", "")
    };
    let tls = if has_tls { "; CA.PEM is the ca.pem of the cluster" } else { "" };
    format!(
        "Permissions:  walrusctl acl allow {name} read,write topic:NAME\n\n\
         Java:         security.protocol={protocol}{java}\n\
         \x20             sasl.mechanism=SCRAM-SHA-512\n\
         \x20             sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule \
         required username=\"{java_name}\" password=\"PASSWORD\";\n\n\
         librdkafka:   security.protocol={protocol}{rdkafka}\n\
         \x20             sasl.mechanism=SCRAM-SHA-512\n\
         \x20             sasl.username={name}\n\
         \x20             sasl.password=PASSWORD\n\n\
         PASSWORD is the password{tls}\n"
    )
}

/// Sends a PUT request to the first endpoint that responds.
pub(super) async fn put<T: walrus_admin_api::Kind + serde::de::DeserializeOwned>(
    client: &Client,
    path: &str,
    body: &impl serde::Serialize,
) -> Result<T, Failure> {
    let mut first = None;
    for endpoint in client.endpoints() {
        match client.put_at(endpoint, path, body).await {
            Err(why) if why.is_passing() => first = first.or(Some(why)),
            answer => return Ok(answer?),
        }
    }
    Err(first.expect("a client has an endpoint").into())
}

fn users(users: &[User]) -> Table {
    let head = [("USER", Flush::Left), ("PASSWORD", Flush::Left), ("ROLE", Flush::Left)];
    let row = |user: &User| {
        vec![user.user.clone(), list(&user.mechanisms), user.role.clone().unwrap_or_default()]
    };
    Table::new(&head, users.iter().map(row).collect())
}

/// The first line of a file, or of standard input.
pub(super) fn secret_in(file: &Path, what: &str) -> Result<String, Failure> {
    let failed = |why: &dyn std::fmt::Display| {
        let what = format!("cannot read the {what} from {}", file.display());
        Failure::new(Exit::Usage, what, why)
    };
    let text = if file == Path::new("-") {
        settings::verbatim(io::stdin().lock())
    } else {
        File::open(file).and_then(settings::verbatim)
    };
    let text = text.map_err(|why| failed(&why))?;
    match text.lines().next().filter(|line| !line.is_empty()) {
        Some(secret) => Ok(secret.to_owned()),
        None => Err(failed(&"the first line is empty")),
    }
}

/// A random password without characters that a shell or a properties file treats specially.
fn made_up() -> String {
    uuid::Uuid::new_v4().simple().to_string()
}

/// Runs a verb of `walrusctl acl`.
///
/// # Errors
/// No node responds, or the rule is invalid.
pub(super) async fn acl(verb: cli::Acl, client: &Client, console: &Console) -> Result<(), Failure> {
    match verb {
        cli::Acl::Allow(who) => {
            let hint = needs_group(&who);
            change(client, console, rules(&who, "allow")?, vec![], &who.consent).await?;
            principals::note_unknown(client, console, &who.user).await;
            if hint {
                let user = in_shell(&who.user);
                console.note(format_args!(
                    "to read with a consumer group it also needs: walrusctl acl allow {user} read \
                     group:NAME"
                ));
            }
            Ok(())
        }
        cli::Acl::Deny(who) => {
            change(client, console, rules(&who, "deny")?, vec![], &who.consent).await?;
            principals::note_unknown(client, console, &who.user).await;
            Ok(())
        }
        cli::Acl::Remove { who, deny } => {
            let permission = if deny { "deny" } else { "allow" };
            change(client, console, vec![], rules(&who, permission)?, &who.consent).await
        }
        cli::Acl::Get { user } => {
            Box::pin(acl(cli::Acl::List { user: Some(user) }, client, console)).await
        }
        cli::Acl::List { user } => {
            let mut all = all_rules(client).await?;
            if let Some(user) = user {
                let principal = principal(&user).map_err(Failure::usage)?;
                all.items.retain(|rule| rule.principal == principal);
            }
            console.list(&all, |all| listed(&all.items))?;
            warn_of_doubts(console, &all.items);
            match all.mode.as_str() {
                "off" if client.observer().is_some() => {
                    console.note("the cluster has no authorizer");
                }
                "off" => console.note(
                    "this node applies no rules: start it with --login, or with security.rules",
                ),
                "logged" => console.note("this node only logs what the rules would deny"),
                _ => {}
            }
            Ok(())
        }
        cli::Acl::Test { user, operation, resource: given, member_of, host } => {
            let (resource, name, _pattern) = acl::resource(&given).map_err(Failure::usage)?;
            let next =
                format!("walrusctl acl allow {} {operation} {}", in_shell(&user), in_shell(&given));
            let principal = principal(&user).map_err(Failure::usage)?;
            let host = host.map(|host| host.to_string());
            let bare = |name: &String| name.strip_prefix("Group:").unwrap_or(name).to_owned();
            let member_of = member_of.iter().map(bare).collect();
            let question = RuleQuestion { principal, operation, resource, name, member_of, host };
            test(client, console, &question, next).await
        }
    }
}

/// `next` is the command that would allow it.
async fn test(
    client: &Client,
    console: &Console,
    question: &RuleQuestion,
    next: String,
) -> Result<(), Failure> {
    let decision: RuleDecision = client.send("/v1/rules/test", question).await?;
    console.show(&decision, |decision| {
        let word = if decision.allowed { "allowed" } else { "denied" };
        format!("{word}: {}\n", decision.because)
    })?;
    if decision.allowed {
        return Ok(());
    }
    let denied = Failure::new(Exit::Forbidden, "denied", &decision.because);
    let denied = match decision.rule {
        // A rule that denies is stronger than any that allows.
        Some(_) => denied.next("walrusctl acl delete --deny …, if this rule is wrong"),
        None => denied.next(next),
    };
    Err(if console.is_json() { denied } else { denied.already_shown() })
}

async fn all_rules(client: &Client) -> Result<RuleList, Failure> {
    let Some(observer) = client.observer() else { return Ok(client.get("/v1/rules").await?) };
    match observer.kafka().only_looking().acls().await {
        Ok(items) => Ok(RuleList { mode: "applied".to_owned(), items }),
        Err(why) if why.code() == Some(ResponseError::SecurityDisabled) => {
            Ok(RuleList { mode: "off".to_owned(), items: Vec::new() })
        }
        Err(why) => Err(why.into()),
    }
}

/// A rule for a user whose name looks like a group would look like protection.
fn warn_of_doubts(console: &Console, rules: &[Rule]) {
    let doubts = rules.iter().filter_map(|rule| acl::doubt_about(&rule.principal));
    for doubt in doubts.collect::<BTreeSet<_>>() {
        console.note(format_args!("warning: {}", printable(&doubt)));
    }
}

async fn change(
    client: &Client,
    console: &Console,
    add: Vec<Rule>,
    remove: Vec<Rule>,
    consent: &Consent,
) -> Result<(), Failure> {
    add.iter().try_for_each(acl::check_matches).map_err(Failure::usage)?;
    warn_of_doubts(console, &add);
    let added = add.iter().cloned().map(|rule| Edit::AddAcl { rule });
    let removed = remove.iter().cloned().map(|rule| Edit::RemoveAcl { rule });
    let edits: Vec<Edit> = added.chain(removed).collect();
    if consent.shows_plan(console) {
        return edit::run(client, console, edits, consent).await;
    }
    let mut preview = Preview::empty(Danger::Moderate);
    for command in edits.iter().flat_map(Edit::commands) {
        preview.changes.push(command.trim_start_matches("walrusctl ").to_owned());
    }
    edit::advise(client, &cli::Bootstrap::default(), edits, &mut preview).await;
    let unchanged = match remove.first().map(|rule| rule.permission.as_str()) {
        Some("allow") => "no such rule allows; to remove one that denies, add --deny",
        Some(_) => "no such rule denies",
        None => "the ACLs are already as requested",
    };
    let request = RuleRequest { add, remove };
    let send =
        async || client.send::<RulesChanged>("/v1/rules", &request).await.map_err(Failure::from);
    let proposal =
        Proposal::new(consent, Journal::Automatic(client), preview).prompt(Prompt::PlanOnly);
    let Some(changed) = proposal.carry_out(console, send).await? else { return Ok(()) };
    console.show(&changed, |changed| match (changed.added, changed.removed) {
        (0, 0) => format!("nothing changed: {unchanged}\n"),
        (added, 0) => format!("{} added\n", counted(added)),
        (_, removed) => format!("{} removed\n", counted(removed)),
    })
}

fn counted(rules: u64) -> String {
    if rules == 1 { "1 rule".to_owned() } else { format!("{rules} rules") }
}

pub(super) fn listed(rules: &[Rule]) -> Table {
    let head = [
        ("PERMISSION", Flush::Left),
        ("PRINCIPAL", Flush::Left),
        ("OPERATION", Flush::Left),
        ("RESOURCE", Flush::Left),
        ("HOST", Flush::Left),
    ];
    let row = |rule: &Rule| {
        let resource = rule.shown_resource();
        let Rule { permission, principal, operation, host, .. } = rule.clone();
        vec![permission, principal, operation, resource, host]
    };
    Table::new(&head, rules.iter().map(row).collect())
}

/// Whether somebody may read a topic now, but no group was named.
fn needs_group(who: &Who) -> bool {
    let reads =
        who.operations.split(',').any(|operation| operation.trim().eq_ignore_ascii_case("read"));
    reads && !who.resources.iter().any(|resource| resource.to_lowercase().starts_with("group:"))
}

/// `walrusctl tls revoke`.
pub(super) async fn revoke(
    serial: String,
    revoked: bool,
    consent: &Consent,
    client: &Client,
    console: &Console,
) -> Result<(), Failure> {
    let preview = if revoked {
        Preview::new(Danger::Severe, format!("revoke the certificate {serial}"))
            .effect("every port rejects it, and its connections end")
    } else {
        Preview::new(Danger::Moderate, format!("accept the certificate {serial} again"))
    };
    let request = RevocationRequest { serial, revoked };
    let send = async || {
        client.send::<RevocationList>("/v1/revocations", &request).await.map_err(Failure::from)
    };
    let proposal = unasked(client, consent, preview);
    let Some(all) = proposal.carry_out(console, send).await? else { return Ok(()) };
    console.show(&all, |all| revocations(all).to_string())
}

pub(super) fn revocations(all: &RevocationList) -> Table {
    let serials = all.serials.iter().map(|serial| vec![serial.clone(), "every port".into()]);
    let subjects =
        all.subjects.iter().map(|subject| vec![subject.clone(), "the role in its subject".into()]);
    let of_serials = (0..all.serials.len()).map(|at| Origin::in_field("serials", at));
    let of_subjects = (0..all.subjects.len()).map(|at| Origin::in_field("subjects", at));
    let head = [("CERTIFICATE", Flush::Left), ("HAS LOST", Flush::Left)];
    Table::new(&head, serials.chain(subjects).collect())
        .nested(of_serials.chain(of_subjects).collect())
}

/// Runs a verb of `walrusctl token`.
///
/// # Errors
/// No node responds, or there is no such token.
pub(super) async fn token(
    verb: cli::Token,
    client: &Client,
    console: &Console,
) -> Result<(), Failure> {
    match verb {
        cli::Token::List => console.list(&client.get("/v1/tokens").await?, tokens),
        cli::Token::Get { name } => {
            let mut all: TokenList = client.get("/v1/tokens").await?;
            keep_one(&mut all.items, |token| token.name == name, "token", &name)?;
            console.show(&all, |all| tokens(all).to_string())
        }
        cli::Token::Create { name, role, days, consent } => {
            let role = role_word(role);
            let change =
                format!("create token {name} with the role {role}, for {}", count(days, "day"));
            let mut preview = Preview::new(Danger::Moderate, change);
            if consent.shows_plan(console) && has_token(client, &name).await? {
                preview = preview.warning("the earlier token of this name stops working");
            }
            let path = format!("/v1/tokens/{}", escape(&name));
            let request = TokenRequest { role: role.to_owned(), days };
            let send = async || put::<Token>(client, &path, &request).await;
            let proposal = unasked(client, &consent, preview);
            let Some(made) = proposal.carry_out(console, send).await? else { return Ok(()) };
            console.note(format_args!(
                "the token is shown only now; it expires on {}",
                clock(made.expires_ms)
            ));
            console.show(&made, |made| format!("{}\n", made.token.as_deref().unwrap_or("")))
        }
        cli::Token::Delete { name, consent } => {
            if consent.shows_plan(console) && !has_token(client, &name).await? {
                let failure = Failure::new(Exit::NotFound, "there is no such token", name);
                return Err(failure.next("walrusctl token list"));
            }
            let preview = Preview::new(Danger::Moderate, format!("delete token {name}"));
            let path = format!("/v1/tokens/{}/delete", escape(&name));
            let send = async || {
                client.send::<Token>(&path, &DeleteRequest {}).await.map_err(Failure::from)
            };
            let proposal = unasked(client, &consent, preview);
            let Some(gone) = proposal.carry_out(console, send).await? else { return Ok(()) };
            console.show(&gone, |gone| format!("{} is deleted\n", gone.name))
        }
    }
}

async fn has_token(client: &Client, name: &str) -> Result<bool, Failure> {
    let all: TokenList = client.get("/v1/tokens").await?;
    Ok(all.items.iter().any(|token| token.name == name))
}

fn rules(who: &Who, permission: &str) -> Result<Vec<Rule>, Failure> {
    let host = who.host.map_or_else(|| "*".to_owned(), |host| host.to_string());
    acl::rules(permission, &who.user, &who.operations, &who.resources, &host)
        .map_err(Failure::usage)
}

fn tokens(all: &TokenList) -> Table {
    let head = [("TOKEN", Flush::Left), ("ROLE", Flush::Left), ("EXPIRES", Flush::Left)];
    let row = |token: &Token| vec![token.name.clone(), token.role.clone(), clock(token.expires_ms)];
    Table::new(&head, all.items.iter().map(row).collect())
}
