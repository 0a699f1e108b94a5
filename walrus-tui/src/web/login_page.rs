//! Writes the login page.

use maud::{Html, html};
use walrus_admin_api::{login::Whoami, printable};

use super::{address::Address, html::document, http::url};

/// The path that begins a login at the identity provider.
pub(super) const AT_PROVIDER: &str = "/login/provider";

pub(super) struct LoginPage<'a> {
    /// The page that the visitor has asked for.
    pub(super) back: &'a Address,
    pub(super) user: &'a str,
    pub(super) has_provider: bool,
    pub(super) failure: Option<String>,
    pub(super) advice: Option<String>,
    /// A user who has logged in, but has no role.
    pub(super) whoami: Option<&'a Whoami>,
}

pub(super) fn page(page: &LoginPage<'_>) -> Html {
    let LoginPage { back, user, has_provider, failure, advice, whoami } = page;
    let body = html! {
        main.alone {
            form.panel.form method="post" action="/login" {
                h1.brand { img src="/icon.svg" alt="" width="34" height="34"; "Walrus" }
                @if let Some(why) = failure { p.error role="alert" { (printable(why)) } }
                @if let Some(advice) = advice { p { "Next: " (printable(advice)) "." } }
                @if let Some(whoami) = whoami { (without_role(whoami)) }
                @if *has_provider {
                    // The policy of the page would stop a redirect to the provider after a form.
                    a #sso.button.primary href=(url(AT_PROVIDER, &[("back", &back.to_string())])) autofocus {
                        "Log in with single sign-on"
                    }
                    p.dim { "Or log in with the password of a user of the cluster." }
                } @else {
                    p.dim { "Log in as a user of the cluster. You will have the permissions of that user." }
                }
                input type="hidden" name="back" value=(back);
                label { "User" input name="user" value=(user) required autofocus[!has_provider] autocomplete="username" autocapitalize="none"; }
                label { "Password" input type="password" name="password" required autocomplete="current-password"; }
                button.primary[!has_provider] { "Log in" }
            }
        }
    };
    document("Log in", &body)
}

/// What an administrator needs to know to give the role.
fn without_role(whoami: &Whoami) -> Html {
    let facts = whoami.facts().into_iter().filter(|(label, _)| *label != "ACLs");
    let notes = whoami.notes.iter().map(|note| ("note", note.clone()));
    let principal = if whoami.token.is_some() { "Group:NAME" } else { "USER" };
    html! {
        dl #whoami {
            @for (label, fact) in facts.chain(notes) { dt.dim { (label) } dd { (printable(&fact)) } }
        }
        p { "An administrator can give a role with " code { "walrusctl user role " (principal) " viewer" } "." }
    }
}
