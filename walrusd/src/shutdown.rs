//! The signals that stop the process.
//!
//! The first SIGTERM or SIGINT drains and stops the node; a second one ends the process at once.
//! SIGHUP stops a process with a terminal, and reloads the settings of one without.

use std::{io, sync::Arc};

use tokio::signal::unix::SignalKind;
use walrus_host::process::{self, Hangup, Signal};

use crate::reload::Reloader;

/// The exit status after a second signal.
pub const EXIT_AT_ONCE: i32 = 130;

#[derive(Debug)]
pub struct Signals {
    terminate: Signal,
    interrupt: Signal,
    /// `None` if SIGHUP is ignored.
    hangup: Option<(Signal, OnHangup)>,
}

/// The effect of SIGHUP.
#[derive(Debug)]
enum OnHangup {
    /// The terminal is closed: stop as with SIGTERM.
    Stop,
    /// There is no terminal: reload the settings.
    Reload(Arc<Reloader>),
}

impl Signals {
    /// Installs handlers for SIGTERM and SIGINT.
    ///
    /// # Errors
    /// The system rejects them.
    pub fn install() -> io::Result<Self> {
        Ok(Self {
            terminate: Signal::install(SignalKind::terminate())?,
            interrupt: Signal::install(SignalKind::interrupt())?,
            hangup: None,
        })
    }

    /// Installs a handler for SIGHUP, unless the signal is ignored, as with `nohup`.
    ///
    /// # Errors
    /// The system rejects it.
    pub fn with_hangup(self, reloader: Arc<Reloader>) -> io::Result<Self> {
        let on_hangup = match process::hangup() {
            Hangup::Ignored => return Ok(self),
            Hangup::OfTerminal => OnHangup::Stop,
            Hangup::OfOperator => OnHangup::Reload(reloader),
        };
        Ok(Self { hangup: Some((Signal::install(SignalKind::hangup())?, on_hangup)), ..self })
    }

    /// Waits for a signal that stops the process and returns its name. Cancel safe: no signal is
    /// lost.
    pub async fn next(&mut self) -> &'static str {
        let Self { terminate, interrupt, hangup } = self;
        loop {
            let hangup = async {
                match hangup {
                    Some((signal, on_hangup)) => signal.recv().await.map(|()| &*on_hangup),
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                _ = terminate.recv() => return "SIGTERM",
                _ = interrupt.recv() => return "SIGINT",
                Some(on_hangup) = hangup => match on_hangup {
                    OnHangup::Stop => return "SIGHUP",
                    OnHangup::Reload(reloader) => reloader.reload(),
                },
            }
        }
    }

    /// From now on, SIGTERM or SIGINT ends the process at once, after `last_step`. SIGHUP does not,
    /// because a closed terminal sends several.
    pub fn exit_on_next(mut self, last_step: impl FnOnce() + Send + 'static) {
        self.hangup = None;
        tokio::spawn(async move {
            let signal = self.next().await;
            tracing::warn!(
                signal,
                "second signal: ending the process at once, without a clean stop"
            );
            last_step();
            process::exit(EXIT_AT_ONCE);
        });
    }
}
