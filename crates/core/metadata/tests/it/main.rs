//! The rules of metadata, command by command, and the invariants after any sequence of commands.

#[cfg(test)]
mod cost;
#[cfg(test)]
mod features;
#[cfg(test)]
mod journal;
#[cfg(test)]
mod parts;
#[cfg(test)]
mod queries;
#[cfg(test)]
mod quorum;
#[cfg(test)]
mod random;
#[cfg(test)]
mod random_links;
#[cfg(test)]
mod random_schemas;
#[cfg(test)]
mod recovery;
#[cfg(test)]
mod released;
#[cfg(test)]
mod rules_assign;
#[cfg(test)]
mod rules_cuts;
#[cfg(test)]
mod rules_epochs;
#[cfg(test)]
mod rules_fences;
#[cfg(test)]
mod rules_homes;
#[cfg(test)]
mod rules_nodes;
#[cfg(test)]
mod rules_operations;
#[cfg(test)]
mod rules_partitions;
#[cfg(test)]
mod rules_pins;
mod rules_seals;
#[cfg(test)]
mod rules_sites;
#[cfg(test)]
mod rules_topics;
#[cfg(test)]
mod snapshot;
#[cfg(test)]
mod world;
