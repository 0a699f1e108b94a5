//! The rules of the simulated machines, as a program that runs on them sees them.

#[cfg(test)]
mod bucket;
#[cfg(test)]
mod drives;
#[cfg(test)]
mod network;
#[cfg(test)]
mod support;
#[cfg(test)]
mod threads;
