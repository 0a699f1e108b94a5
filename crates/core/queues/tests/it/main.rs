//! The rules of a queue, and a simulation of its members, leaders and coordinator.

#[cfg(test)]
mod identity;
#[cfg(test)]
mod random;
#[cfg(test)]
mod resend;
#[cfg(test)]
mod rules;
