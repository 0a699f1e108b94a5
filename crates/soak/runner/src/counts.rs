//! Counts elections, sealed segments and similar events during a run, from the nodes' metrics.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::future::join_all;
use tokio::{task::JoinHandle, time::sleep};
use walrus_admin_api::{Endpoint, cluster::ClusterStatus};
use walrus_admin_client::Client;
use walrus_playbook::{counts::OF_CLUSTER, run::RunEntry};

use crate::log::Log;

/// Time between two reads of the metrics. Only the last counts of a killed node are lost.
const POLL_EVERY: Duration = Duration::from_secs(1);

/// The term of the metadata quorum rises with each election.
const TERM: &str = "raft_term";
const ELECTIONS: &str = "elections";

/// Reads the metrics of the nodes until it is stopped.
#[derive(Debug)]
pub struct Counting(JoinHandle<()>);

impl Counting {
    /// Each read adds a line with the totals to the run log.
    pub fn start(admin: Client, log: Arc<Log>) -> Self {
        Self(tokio::spawn(async move {
            let mut tally = Tally::default();
            loop {
                let status = admin.get::<ClusterStatus>("/v1/cluster").await.ok();
                let registered = status.iter().flat_map(ClusterStatus::members);
                let places: Vec<Endpoint> = registered
                    .filter_map(|node| admin.address(node.node, &node.addresses.admin))
                    .collect();
                let pages = join_all(places.iter().map(|at| admin.metrics(at)));
                for (at, page) in places.iter().zip(pages.await) {
                    if let Ok(page) = page {
                        tally.update(at, &page);
                    }
                }
                let counts = tally.counts();
                if tally.logged != counts {
                    log.write(&RunEntry::Reached { t: log.now(), counts: counts.clone() });
                    tally.logged = counts;
                }
                sleep(POLL_EVERY).await;
            }
        }))
    }
}

impl Drop for Counting {
    fn drop(&mut self) {
        self.0.abort();
    }
}

#[derive(Debug, Default)]
struct Tally {
    /// The last value of each counter of each node.
    last: BTreeMap<(String, &'static str), u64>,
    counted: BTreeMap<&'static str, u64>,
    /// The first and the greatest term.
    terms: Option<(u64, u64)>,
    logged: BTreeMap<String, u64>,
}

impl Tally {
    /// Adds the metrics of a node.
    fn update(&mut self, node: &Endpoint, page: &str) {
        let value = |name: &str| {
            let series = page.lines().filter_map(|line| line.strip_prefix(name));
            let values = series.filter(|rest| rest.starts_with([' ', '{']));
            let values = values.filter_map(|rest| rest.rsplit(' ').next()?.parse::<u64>().ok());
            values.reduce(|sum, value| sum + value)
        };
        if let Some(term) = value(TERM) {
            let (first, greatest) = self.terms.unwrap_or((term, term));
            self.terms = Some((first, greatest.max(term)));
        }
        for (what, name) in OF_CLUSTER {
            // A series with labels appears with its first count.
            let found = value(name);
            let last = self.last.insert((node.to_string(), name), found.unwrap_or(0));
            let Some(now) = found else { continue };
            // The counters of a restarted node begin at 0.
            let more = last.map_or(0, |last| if now < last { now } else { now - last });
            *self.counted.entry(what).or_default() += more;
        }
    }

    fn counts(&self) -> BTreeMap<String, u64> {
        let elections = self.terms.map_or(0, |(first, greatest)| greatest - first);
        let counted = self.counted.iter().map(|(what, count)| ((*what).to_owned(), *count));
        counted.chain([(ELECTIONS.to_owned(), elections)]).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counters_of_a_node_that_was_started_again_go_on() {
        let a = "a:1".parse().unwrap();
        let b = "b:1".parse().unwrap();
        let mut tally = Tally::default();
        for (node, term, rolled) in [(&a, 3, 10), (&b, 3, 0), (&a, 4, 12), (&a, 5, 1), (&b, 5, 7)] {
            tally.update(
                node,
                &format!("raft_term {term}\nwalrus_segments_rolled_total {rolled}\n"),
            );
        }
        let counts = tally.counts();
        assert_eq!((counts["elections"], counts["segments sealed and replaced"]), (2, 10));
    }
}
