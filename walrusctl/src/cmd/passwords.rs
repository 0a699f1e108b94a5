//! The passwords that definition files name. They travel in requests of their own, so that no edit,
//! plan or journal entry has them.

use std::path::PathBuf;

use walrus_admin_api::{
    ApiError, Code,
    definition::Definition,
    edit::EditPlan,
    escape,
    plan::Danger,
    security::{PASSWORD_BYTES_MIN, PasswordComparison, PasswordQuestion, User, UserRequest},
};
use walrus_admin_client::Client;
use walrus_definition::read::Declaration;

use super::security::{put, secret_in};
use crate::failure::{Exit, Failure};

/// The password that a user should have. It has no `Debug`, so that it cannot be printed.
pub(super) struct Password {
    user: String,
    file: PathBuf,
    secret: String,
}

impl Password {
    /// The line of a plan.
    pub(super) fn change(&self) -> String {
        format!("set the password of user {} from {}", self.user, self.file.display())
    }

    pub(super) async fn set(&self, client: &Client) -> Result<(), Failure> {
        let request = UserRequest { password: Some(self.secret.clone()), role: None };
        put::<User>(client, &format!("/v1/users/{}", escape(&self.user)), &request).await.map(drop)
    }

    async fn is_set(&self, client: &Client) -> Result<bool, Failure> {
        let path = format!("/v1/users/{}/compare", escape(&self.user));
        let question = PasswordQuestion { password: self.secret.clone() };
        match client.send::<PasswordComparison>(&path, &question).await {
            Ok(comparison) => Ok(comparison.equal),
            // An older node lacks the route.
            Err(why) if why.refusal().is_some_and(|refusal| refusal.code == Code::NotFound) => {
                let what = format!("the node is too old to compare the password of {}", self.user);
                let next = "upgrade the nodes, or leave password-file out until then";
                Err(ApiError::new(Code::OlderNodes, what).hint(next).into())
            }
            Err(why) => Err(why.into()),
        }
    }
}

/// Reads the files.
///
/// # Errors
/// One of them has no password that the cluster would accept.
pub(super) fn read(declaration: &Declaration) -> Result<Vec<Password>, Failure> {
    let mut passwords = Vec::new();
    for (user, file) in &declaration.password_files {
        let next = format!("correct that file, or users.{user}.password-file; nothing was changed");
        let what = format!("password of user {user}");
        let line = secret_in(file, &what).map_err(|failure| failure.next(&next))?;
        // A shell removes only the last character of a Windows line end.
        let secret = line.trim_end_matches('\r').to_owned();
        if secret.len() < PASSWORD_BYTES_MIN {
            let what = format!("cannot use the {what} from {}", file.display());
            let why = format!("it is shorter than {PASSWORD_BYTES_MIN} bytes");
            return Err(Failure::new(Exit::Usage, what, why).next(next));
        }
        passwords.push(Password { user: user.clone(), file: file.clone(), secret });
    }
    Ok(passwords)
}

/// What a command does with its plan.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// It only shows the plan, which a viewer may do too.
    Show,
    Apply,
}

/// Returns the passwords that the cluster does not have, and adds them to the plan.
pub(super) async fn add_to_plan(
    client: &Client,
    passwords: Vec<Password>,
    actual: &Definition,
    purpose: Purpose,
    plan: &mut EditPlan,
) -> Result<Vec<Password>, Failure> {
    let mut differing = Vec::new();
    for password in passwords {
        let user = &password.user;
        if actual.users.get(user).is_some_and(|known| known.has_password) {
            match password.is_set(client).await {
                Ok(true) => continue,
                Ok(false) => {
                    plan.effects.push(format!("the present password of {user} stops working"));
                }
                Err(why) if why.exit == Exit::Forbidden && purpose == Purpose::Show => {
                    let unknown = "only an administrator can compare it";
                    plan.unknown.push(format!("whether the password of {user} differs: {unknown}"));
                    continue;
                }
                Err(why) => return Err(why),
            }
        }
        plan.changes.push(password.change());
        plan.danger = plan.danger.max(Danger::Moderate);
        differing.push(password);
    }
    Ok(differing)
}
