//! The real `walrusd`: its settings, its start and its stop.

#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "these tests start real processes"
)]

#[cfg(test)]
mod daemon_config;
#[cfg(test)]
mod daemon_dev;
#[cfg(test)]
mod daemon_import;
#[cfg(test)]
mod daemon_life;
#[cfg(test)]
mod daemon_redpanda;
