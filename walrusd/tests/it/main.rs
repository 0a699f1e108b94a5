//! The real `walrusd`: its settings, its start and its stop.

#[cfg(test)]
mod daemon_config;
#[cfg(test)]
mod daemon_life;
