//! The rules of each type of group, and simulations of their members and coordinators.

#[cfg(test)]
mod consumers;
#[cfg(test)]
mod random;
#[cfg(test)]
mod rules;
#[cfg(test)]
mod streams;
