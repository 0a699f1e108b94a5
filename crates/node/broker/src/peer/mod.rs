//! The peer port: brokers talk to brokers.
//!
//! ```text
//!  0  u32  length of what follows          big endian, as all here
//!  4  u8   kind: 1 hello, 2 welcome, 3 request, 4 answer, 5 push
//!  5  u64  number of the request, set by the sender and repeated in the answer; 0 in a push
//! 13  u8   subject of a request or a push: see [`Subject`]
//! 14  …    body
//! ```
//!
//! A connection starts with a hello and its answer. A broker of another cluster, or with another
//! disk than expected, is refused. Then the broker that connected sends requests and the other one
//! answers, in any order; for requests in the other direction there is a second connection. A push
//! has no answer; what the receiver reports about it is pushed back. Each [`Lane`] has a connection
//! of its own, so that long messages do not delay urgent ones. Appends may have several.
//!
//! `peers.rs` sends requests, `server.rs` receives them, `hello.rs` is the handshake, `frame.rs` the
//! framing. `replication_stream.rs` sends the messages of `append.rs` in order, and `joined.rs` puts
//! several into one frame. `routes.rs` has the addresses to try when the name of a broker fails.

pub(crate) mod append;
mod error;
mod filled;
pub(crate) mod frame;
pub(crate) mod hello;
pub(crate) mod joined;
mod misdirected_clients;
pub(crate) mod peers;
pub(crate) mod recipient;
pub mod replication_stream;
mod round_trips;
mod routes;
pub mod server;
mod tls;

pub use append::{AnswerMessage, AppendAnswer, AppendMessage};
pub use error::PeerError;
pub use frame::Subject;
pub use hello::{Hello, HelloRefusal, PeerIdentity};
pub use peers::{GreetError, Peers};
pub use recipient::Recipient;
pub use replication_stream::{FollowerEvents, ReplicationStreams, StreamPeer};
pub use server::{PeerHandler, ReplySender};
pub use tls::PeerTls;
pub use walrus_raft::{CallError, Lane};
