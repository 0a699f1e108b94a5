//! The console without a terminal and without a cluster: its keys, screens and recordings.

#[cfg(test)]
mod acting;
#[cfg(test)]
mod anything;
#[cfg(test)]
mod charts;
#[cfg(test)]
mod front;
#[cfg(test)]
mod kafka;
#[cfg(test)]
mod latest;
#[cfg(test)]
mod newcomer;
#[cfg(test)]
mod recording;
#[cfg(test)]
mod records;
#[cfg(test)]
mod screens;
#[cfg(test)]
mod story;
#[cfg(test)]
mod topic;
#[cfg(test)]
mod travel;
#[cfg(test)]
mod update;
