//! What the rest of the broker knows of the controller, whose work is in `walrus-background`.
//!
//! [`state`] receives heartbeats and has what the controller last reported. [`messages`] are those
//! between brokers and the controller.

pub mod messages;
pub mod state;

pub use state::ControllerState;
