//! Simulations of the bucket: uploads, manifests, deletions and restores.

#[cfg(test)]
mod manifests;
#[cfg(test)]
mod random;
