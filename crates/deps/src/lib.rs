//! Nothing but the features in `Cargo.toml`, which says why.
