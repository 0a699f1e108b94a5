//! The rules of transactions, and simulations with faults and with cuts.

#[cfg(test)]
mod cuts;
#[cfg(test)]
mod random;
#[cfg(test)]
mod rules;
