//! Warns when an ACL or a role probably names somebody else than the operator means. The cluster
//! accepts any name, so a wrong one would look like success.

use walrus_admin_api::{
    acl,
    connection::ClientList,
    in_shell,
    login::{LoginOffer, Whoami},
    preview::Preview,
    printable,
    security::UserList,
};
use walrus_admin_client::Client;

use crate::out::Console;

/// Writes a note if the cluster does not know the user of an ACL.
pub(super) async fn note_unknown(client: &Client, console: &Console, user: &str) {
    // Names of certificates and user groups are in no list.
    if user.contains(['=', '*']) || acl::is_user_group(user) {
        return;
    }
    let name = user.strip_prefix("User:").unwrap_or(user);
    // Without the permission to see users there is no note.
    let Ok(all) = client.get::<UserList>("/v1/users").await else { return };
    let is_known = all.items.iter().any(|known| known.user == name);
    if !is_known && !note_likely_mistake(client, console, name).await {
        console.note(format_args!(
            "there is no user {name} with a password yet: walrusctl user create {}",
            in_shell(name)
        ));
    }
}

/// Writes a note about a name that has no password, if single sign-on gives it another meaning.
/// Returns whether there was one.
pub(super) async fn note_likely_mistake(client: &Client, console: &Console, name: &str) -> bool {
    if name.contains('=') || acl::is_user_group(name) {
        return false;
    }
    if name.starts_with('/') || name.to_lowercase().starts_with("group:") {
        console.note(format_args!("warning: {name} is a user; a user group is written Group:NAME"));
        return true;
    }
    let offer = client.get::<LoginOffer>("/v1/login").await;
    if !offer.is_ok_and(|offer| offer.provider.is_some()) {
        return false;
    }
    let connected = client.get::<ClientList>("/v1/clients").await.map(|list| list.items);
    let namesake =
        connected.iter().flatten().find(|one| one.readable_name.as_deref() == Some(name));
    match namesake.and_then(|one| one.user.as_deref()) {
        Some(user) => console.note(format_args!(
            "warning: this does not apply to the person who is shown as {name}; name {} instead",
            printable(user)
        )),
        None => console.note(format_args!(
            "no user {name} has a password. With single sign-on, the user is the value of \
             oauth.user-claim, which is often an id, and not the name that people know"
        )),
    }
    true
}

/// Adds what a new role of a user group means for its members, of whom the caller may be one.
pub(super) async fn with_role_effects(
    client: &Client,
    name: &str,
    role: &str,
    preview: Preview,
) -> Preview {
    let Some(user_group) = name.strip_prefix("Group:") else { return preview };
    let preview = preview.effect(format!(
        "from their next request on, its members have the role {role}, unless they have a greater \
         one in another way"
    ));
    let own = client.get::<Whoami>("/v1/whoami").await.ok().and_then(|whoami| whoami.token);
    let is_member = own.is_some_and(|token| token.user_groups.iter().any(|own| own == user_group));
    if is_member && role != "admin" {
        return preview.warning(format!("you are in {name}, so you may lose your own role"));
    }
    preview
}
