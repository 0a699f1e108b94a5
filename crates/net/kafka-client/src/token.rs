//! Where the token for OAUTHBEARER comes from.

use std::{
    fmt,
    io::{self, Read},
    path::PathBuf,
    pin::Pin,
    process::{Child, Command, Stdio},
    sync::Arc,
    time::Duration,
};

use tokio::{
    sync::Mutex,
    task::spawn_blocking,
    time::{Instant, sleep, timeout},
};
use walrus_login::Secret;

use crate::secret_file;

/// The connections to all brokers begin at once, and share one run of the command. The time is
/// short, because the client does not know when a token expires.
const REUSE_MAX: Duration = Duration::from_secs(5);
/// A command that takes longer is killed.
const RUN_MAX: Duration = Duration::from_secs(30);
/// The time between two checks whether a command that has closed its output has ended.
const END_POLL: Duration = Duration::from_millis(10);
const TOKEN_BYTES_MAX: u64 = 64 << 10;
/// What a command writes to standard error beyond this is dropped.
const COMPLAINT_BYTES_MAX: u64 = 1 << 10;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum TokenSource {
    /// The file is read for each login, so that another program can renew the token.
    File(PathBuf),
    Command(TokenCommand),
    Supplied(Supplied),
}

/// Has a token for each login, and renews it by itself.
pub trait SuppliesTokens: fmt::Debug + Send + Sync {
    /// A token that has not expired, or the reason why there is none.
    fn token(&self) -> Pin<Box<dyn Future<Output = Result<Secret, String>> + Send + '_>>;
}

#[derive(Debug, Clone)]
pub(crate) struct Supplied(pub(crate) Arc<dyn SuppliesTokens>);

impl PartialEq for Supplied {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for Supplied {}

impl TokenSource {
    pub(crate) async fn token(&self) -> Result<Secret, String> {
        match self {
            Self::File(file) => secret_file::read(file),
            Self::Command(command) => Box::pin(command.token()).await,
            Self::Supplied(Supplied(supplier)) => supplier.token().await,
        }
    }
}

/// A shell command that prints a token. Clones share its last result.
#[derive(Debug, Clone)]
pub(crate) struct TokenCommand {
    line: String,
    last: Arc<Mutex<Option<Printed>>>,
}

#[derive(Debug)]
struct Printed {
    at: Instant,
    token: Result<Secret, String>,
}

impl PartialEq for TokenCommand {
    fn eq(&self, other: &Self) -> bool {
        self.line == other.line
    }
}

impl Eq for TokenCommand {}

impl TokenCommand {
    pub(crate) fn new(line: &str) -> Self {
        Self { line: line.to_owned(), last: Arc::default() }
    }

    async fn token(&self) -> Result<Secret, String> {
        let mut last = self.last.lock().await;
        if let Some(printed) = last.as_ref().filter(|printed| printed.at.elapsed() < REUSE_MAX) {
            return printed.token.clone();
        }
        // The error does not repeat the command, whose arguments may have a secret.
        let token = self.run().await.map_err(|why| format!("the token command has failed: {why}"));
        *last = Some(Printed { at: Instant::now(), token: token.clone() });
        token
    }

    async fn run(&self) -> Result<Secret, String> {
        let mut shell = Command::new("sh");
        shell.args(["-c", &self.line]);
        // A console owns the terminal, so the command can neither ask nor print there.
        shell.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut running = Running(shell.spawn().map_err(|why| why.to_string())?);
        match timeout(RUN_MAX, running.token()).await {
            Ok(token) => token,
            Err(_elapsed) => Err(format!("it did not end within {RUN_MAX:?}")),
        }
    }
}

/// A process that is killed when this is dropped.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        if self.0.kill().is_ok() {
            drop(self.0.wait());
        }
    }
}

impl Running {
    async fn token(&mut self) -> Result<Secret, String> {
        let output = start_of(self.0.stdout.take(), TOKEN_BYTES_MAX + 1);
        let complaint = start_of(self.0.stderr.take(), COMPLAINT_BYTES_MAX);
        let (output, complaint) = tokio::try_join!(output, complaint)?;
        let status = loop {
            match self.0.try_wait().map_err(|why| why.to_string())? {
                Some(status) => break status,
                None => sleep(END_POLL).await,
            }
        };
        if !status.success() {
            let first_line = complaint.lines().next().unwrap_or("it gave no reason");
            return Err(format!("{status}: {first_line}"));
        }
        let token = output.trim();
        if token.is_empty() {
            return Err("it printed nothing".to_owned());
        }
        if output.len() as u64 > TOKEN_BYTES_MAX || token.contains(char::is_whitespace) {
            return Err("it must print only the token, which is one word of at most 64 KiB".into());
        }
        Ok(Secret::new(token.to_owned()))
    }
}

/// The first bytes from a pipe. The rest is read too, so that the process does not wait.
async fn start_of(
    pipe: Option<impl Read + Send + 'static>,
    bytes_max: u64,
) -> Result<String, String> {
    let Some(mut pipe) = pipe else { return Ok(String::new()) };
    let reading = spawn_blocking(move || {
        let mut bytes = Vec::new();
        pipe.by_ref().take(bytes_max).read_to_end(&mut bytes)?;
        io::copy(&mut pipe, &mut io::sink())?;
        io::Result::Ok(String::from_utf8_lossy(&bytes).into_owned())
    });
    reading.await.map_err(|why| why.to_string())?.map_err(|why| why.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn printed_by(line: &str) -> Result<String, String> {
        Ok(TokenCommand::new(line).token().await?.expose().to_owned())
    }

    #[tokio::test]
    async fn a_command_gives_its_one_word_or_the_reason_why_not() {
        assert_eq!(printed_by("printf 'abc\\r\\n'").await.as_deref(), Ok("abc"));
        for (line, expected) in [
            ("echo no login >&2; exit 3", "exit status: 3: no login"),
            ("true", "it printed nothing"),
            ("echo Bearer s3cret", "it must print only the token"),
        ] {
            let why = printed_by(line).await.unwrap_err();
            assert!(why.contains(expected) && !why.contains("s3cret"), "{line}: {why}");
        }
    }

    #[tokio::test]
    async fn logins_at_the_same_time_share_one_run() {
        let command = TokenCommand::new("echo $$");
        let other = command.clone();
        let (first, second) = tokio::join!(command.token(), other.token());
        assert_eq!(first.unwrap().expose(), second.unwrap().expose());
    }
}
