//! Errors of commands: what failed, why, what to do next, and the exit status.

use std::{fmt, process::ExitCode};

use serde_json::json;
use walrus_admin_api::{API_VERSION, ApiError, Code, LastResort, advice_lines, printable};
use walrus_admin_client::{ClientError, CredentialsError};
use walrus_sso::SsoError;

/// What to do after a failure. A caller that knows more about the cluster recognises the named
/// steps, and replaces them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NextStep {
    /// No admin port accepts a connection.
    CheckEndpoint,
    /// A node has taken a request, and has not responded.
    CheckAndRetry,
    /// No client port accepts a connection.
    CheckAddress,
    /// The client port has rejected the login.
    CheckLogin,
    /// No ACL allows the request.
    AddAcl,
    /// A step that is only shown.
    Other(String),
}

impl NextStep {
    /// The step as it is shown.
    pub fn text(&self) -> &str {
        match self {
            Self::CheckEndpoint => {
                "check that walrusd runs there, or use another node: --endpoint HOST:ADMINPORT"
            }
            Self::CheckAndRetry => "check the cluster (walrusctl cluster health), then try again",
            Self::CheckAddress => {
                "check that walrusd runs there and advertises an address that can be reached from \
                 here, or use another address: --bootstrap HOST:PORT; a cluster with logins does \
                 not accept a token of the admin API here"
            }
            Self::CheckLogin => {
                "check user and password-file of the context; with single sign-on, run walrusctl \
                 login"
            }
            Self::AddAcl => {
                "walrusctl whoami shows your ACLs; an administrator can add one: \
                 walrusctl acl allow USER read,write topic:NAME"
            }
            Self::Other(text) => text,
        }
    }
}

impl<Text: Into<String>> From<Text> for NextStep {
    fn from(text: Text) -> Self {
        Self::Other(text.into())
    }
}

/// The exit statuses; `walrusctl help exit-statuses` explains them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum Exit {
    /// None of the others.
    Failed = 1,
    /// Wrong usage, or no terminal for the confirmation prompt.
    Usage = 2,
    /// The node, topic, partition or group does not exist.
    NotFound = 3,
    /// Not allowed.
    Forbidden = 4,
    /// No node answered in time.
    Unreachable = 5,
    /// The cluster refused the change; the error names the reason.
    Refused = 6,
    /// The cluster is degraded or failed.
    Unhealthy = 7,
    /// Not finished within the timeout; the operation continues.
    Running = 8,
    /// A playbook run could not test what the playbook requires.
    NotProven = 9,
    /// The cluster differs from the files.
    Differs = 10,
    /// SIGINT.
    Interrupted = 130,
    /// Standard output was closed.
    Pipe = 141,
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit as u8)
    }
}

/// Why a command failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    /// The exit status.
    pub exit: Exit,
    /// For scripts, like `not_found`.
    pub code: String,
    /// What and why, in a sentence.
    pub message: String,
    /// What to do next. It never loses data.
    pub next: Option<NextStep>,
    pub last_resorts: Vec<LastResort>,
}

impl Failure {
    /// Without a next step.
    pub fn new(exit: Exit, what: impl fmt::Display, why: impl fmt::Display) -> Self {
        let code = match exit {
            Exit::Failed => "failed",
            Exit::Usage => "usage",
            Exit::NotFound => "not_found",
            Exit::Forbidden => "forbidden",
            Exit::Unreachable => "unreachable",
            Exit::Refused => "refused",
            Exit::Unhealthy => "unhealthy",
            Exit::Running => "under_way",
            Exit::NotProven => "not_proven",
            Exit::Interrupted => "interrupted",
            Exit::Pipe => "pipe",
            Exit::Differs => "differs",
        };
        let message = format!("{what}: {why}");
        Self { exit, code: code.into(), message, next: None, last_resorts: Vec::new() }
    }

    /// An error in what the user has typed.
    pub fn usage(error: ApiError) -> Self {
        Self { exit: Exit::Usage, code: "usage".into(), ..error.into() }
    }

    pub(crate) fn unusable_login(why: impl fmt::Display) -> Self {
        Self::new(Exit::Usage, "the login cannot be used", why)
    }

    /// With a next step.
    #[must_use]
    pub fn next(mut self, next: impl Into<NextStep>) -> Self {
        // A cause that knows its remedy, as those of TLS do, knows it better than the caller.
        // The remedy is part of the text, because the cause can also come from a node: nodes of
        // all versions send a TLS error with a bucket or with the source of a link as one text.
        if let Some((cause, remedy)) = self.message.split_once("; next: ") {
            self.next = Some(remedy.into());
            self.message = cause.to_owned();
        } else {
            self.next = Some(next.into());
        }
        self
    }

    /// The next step as it is shown.
    pub fn next_text(&self) -> Option<&str> {
        self.next.as_ref().map(NextStep::text)
    }

    /// With a step that can lose data, and what it loses.
    #[must_use]
    pub fn last_resort(mut self, step: impl Into<String>, loses: impl Into<String>) -> Self {
        self.last_resorts.push(LastResort::new(step, loses));
        self
    }

    /// Without its message, which the result of the command has shown. The next step remains.
    #[must_use]
    pub fn already_shown(self) -> Self {
        Self { message: String::new(), ..self }
    }

    /// SIGINT. `under_way` names the operation that continues in the cluster.
    pub fn interrupted(under_way: Option<String>) -> Self {
        let what = under_way.unwrap_or_else(|| "no operation was running".into());
        Self::new(Exit::Interrupted, "interrupted", what)
    }

    /// The document on standard error with `-o json`.
    pub fn to_json(&self) -> serde_json::Value {
        let Self { exit, code, message, next, last_resorts } = self;
        let mut error = json!({ "code": code, "message": message, "exit_status": *exit as u8 });
        if let Some(next) = next {
            error["hint"] = json!(next.text());
        }
        if !last_resorts.is_empty() {
            error["last_resorts"] = json!(last_resorts);
        }
        json!({ "apiVersion": API_VERSION, "kind": "Error", "error": error })
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&printable(&self.message))?;
        for line in advice_lines(self.next_text(), &self.last_resorts) {
            write!(f, "\n  {line}")?;
        }
        Ok(())
    }
}

impl From<ApiError> for Failure {
    fn from(error: ApiError) -> Self {
        let exit = match error.code {
            Code::NotFound => Exit::NotFound,
            Code::Forbidden | Code::NotLoggedIn | Code::NoRight => Exit::Forbidden,
            Code::Starting
            | Code::Stopping
            | Code::Unavailable
            | Code::Unknown
            | Code::NotLeader => Exit::Unreachable,
            Code::NoCluster
            | Code::InCluster
            | Code::LastNode
            | Code::Quorum
            | Code::LastCopy
            | Code::NotDrained
            | Code::Needed
            | Code::LeadsRaft
            | Code::NotAVoter
            | Code::Lags
            | Code::Changed
            | Code::NotBlocked
            | Code::OlderNodes
            | Code::Expired
            | Code::NotConfirmed
            | Code::Busy
            | Code::Refused
            | Code::Ended => Exit::Refused,
            Code::BadRequest
            | Code::TooLarge
            | Code::UnsupportedMediaType
            | Code::MethodNotAllowed
            | Code::Internal
            | Code::Other => Exit::Failed,
        };
        let ApiError { code, message, hint, last_resorts } = error;
        Self { exit, code: code.name(), message, next: hint.map(NextStep::Other), last_resorts }
    }
}

impl Failure {
    /// The failure of a route that older nodes lack. They report only that, with a hint about ports.
    pub(crate) fn of_new_route(why: ClientError) -> Self {
        if !why.lacks_route() {
            return why.into();
        }
        let mut failure: Self = why.into();
        "the node is too old for this command".clone_into(&mut failure.message);
        failure.next("use a node that is already upgraded: --endpoint HOST:ADMINPORT")
    }
}

impl From<CredentialsError> for Failure {
    fn from(error: CredentialsError) -> Self {
        match error {
            CredentialsError::Stored(why) => why.into(),
            other => Self::unusable_login(other),
        }
    }
}

impl From<SsoError> for Failure {
    fn from(error: SsoError) -> Self {
        ApiError::from(error).into()
    }
}

impl From<ClientError> for Failure {
    fn from(error: ClientError) -> Self {
        match error {
            ClientError::Refused { error, .. } => error.into(),
            ClientError::Unreachable { .. } => {
                Self::new(Exit::Unreachable, "no node responds", error)
                    .next(NextStep::CheckEndpoint)
            }
            ClientError::NoAnswer { .. } => Self {
                code: "no_answer".into(),
                ..Self::new(Exit::Unreachable, "no node responds", error)
            }
            .next(NextStep::CheckAndRetry),
            ClientError::NotUnderstood { .. } => Self {
                code: "not_understood".into(),
                ..Self::new(Exit::Failed, "cannot read the response", error)
            }
            .next("check that this is the admin port of a walrusd of the same version"),
        }
    }
}
