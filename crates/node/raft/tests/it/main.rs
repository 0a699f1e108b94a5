//! The metadata quorum on real disks and on simulated ones that lose power, alone and with links
//! that are cut.

#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "these tests run on the real machine"
)]

#[cfg(test)]
mod bench;
#[cfg(test)]
mod crash;
#[cfg(test)]
mod hub;
#[cfg(test)]
mod quorum;
#[cfg(test)]
mod refusals;
#[cfg(test)]
mod restart;
#[cfg(test)]
mod trim;
#[cfg(test)]
mod world;
