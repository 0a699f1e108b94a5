//! Calculates the TLS handshakes of clients on threads of their own.
//!
//! Thousands of clients may reconnect at once. Their handshakes queue for these threads, which have a
//! low priority, and not in front of the requests of connected clients. A handshake that waits for its
//! client occupies no thread, so slow clients delay nobody. `client.connections-max` limits their
//! number.

use std::{io, sync::Arc};

use tokio::{
    runtime::{Builder, Handle, Runtime},
    task::JoinSet,
};
use tracing::warn;
use walrus_host::{PerProcess, net::TcpStream, process};
use walrus_tls::{Acceptor, Certificate, Clients, Stream};

/// There is one thread for this number of cores.
const CORES_PER_THREAD: usize = 4;
/// A thread with this niceness still gets a quarter of a busy core.
const NICENESS: i32 = 5;

/// Started by the first handshake. The sockets stay registered with the runtime of the node.
static THREADS: PerProcess<Option<Runtime>> = PerProcess::new(|| {
    #[expect(clippy::disallowed_methods, reason = "without drivers it needs no file descriptor")]
    let mut builder = Builder::new_multi_thread();
    builder
        .worker_threads(process::cores().div_ceil(CORES_PER_THREAD))
        .thread_name("tls-handshakes")
        .on_thread_start(|| {
            if let Err(error) = process::add_niceness(NICENESS) {
                warn!(%error, "TLS handshakes keep the priority of requests; next: allow the system call setpriority");
            }
        })
        .build()
        .inspect_err(|error| warn!(%error, "TLS handshakes share their threads with requests"))
        .ok()
});

/// [`Acceptor::accept_from`] on those threads. Dropping the future ends the handshake.
pub(super) async fn accept(
    acceptor: &Arc<Acceptor>,
    clients: Clients,
    stream: TcpStream,
) -> io::Result<(Stream, Option<Certificate>)> {
    let threads = THREADS.as_ref().map_or_else(Handle::current, |own| own.handle().clone());
    let acceptor = Arc::clone(acceptor);
    let mut task = JoinSet::new();
    task.spawn_on(async move { acceptor.accept_from(clients, stream).await }, &threads);
    task.join_next().await.expect("the set has one task")?
}
