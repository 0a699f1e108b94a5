//! TCP, with the names that tokio uses.

mod address;
#[cfg(target_os = "linux")]
mod close_watch;
mod listener;
mod low_watermark;
mod stream;

pub use address::{ToSocketAddrs, lookup_host, lookup_host_blocking};
#[cfg(target_os = "linux")]
pub use close_watch::CloseWatch;
pub use listener::{TcpListener, listen};
pub use low_watermark::LowWatermark;
pub use stream::{OwnedReadHalf, OwnedWriteHalf, TcpStream};
