//! The simulated cluster, played by seeds and by playbooks.

#[cfg(test)]
mod playbooks;
#[cfg(test)]
mod seeds;
