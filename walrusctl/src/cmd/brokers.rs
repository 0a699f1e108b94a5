//! `walrusctl node list` and `walrusctl cluster status` for a Kafka cluster.

use serde::Serialize;
use walrus_admin_api::{
    Kind,
    finding::count,
    observed::{BrokerList, Fact, NO_LEADER, NO_MINIMUM, Observed, ObservedBroker},
    printable,
    snapshot::Snapshot,
};
use walrus_admin_client::{Client, ClientError};

use super::observed::note_view;
use crate::{
    failure::Failure,
    out::{self, Console, Flush, Table, bytes},
};

/// The result of `cluster status`. It counts what the user may describe.
#[derive(Debug, Default, Serialize)]
struct ObservedStatus {
    cluster: String,
    topics: usize,
    partitions: usize,
    leaderless: usize,
    under_replicated: usize,
    below_min_insync: usize,
    #[serde(flatten)]
    observed: Observed,
}

impl Kind for ObservedStatus {
    const KIND: &'static str = "ObservedClusterStatus";
}

/// The brokers, after the first complete round of the observer.
pub(super) async fn of(client: &Client) -> Result<BrokerList, ClientError> {
    client.get("/v1/brokers").await
}

pub(super) async fn list(client: &Client, console: &Console) -> Result<(), Failure> {
    console.list(&of(client).await?, |list| table(&list.items))?;
    note_view(client, console, &[Fact::Topics, Fact::Sizes]).await;
    Ok(())
}

pub(super) async fn status(client: &Client, console: &Console) -> Result<(), Failure> {
    // An earlier snapshot would lack sizes and the quorum.
    of(client).await?;
    console.show(&ObservedStatus::of(client.get("/v1/snapshot").await?), ObservedStatus::text)?;
    note_view(client, console, &[Fact::Topics, Fact::Configs, Fact::Sizes, Fact::Quorum]).await;
    Ok(())
}

impl ObservedStatus {
    fn of(snapshot: Snapshot) -> Self {
        let mut status = Self {
            cluster: snapshot.cluster,
            topics: snapshot.topics.len(),
            observed: snapshot.observed.unwrap_or_default(),
            ..Self::default()
        };
        for partition in snapshot.topics.iter().flat_map(|topic| &topic.partitions) {
            let in_sync = partition.in_sync.as_ref().map_or(0, Vec::len);
            let minimum = partition.write_quorum;
            status.partitions += 1;
            status.leaderless += usize::from(partition.leader == NO_LEADER);
            status.under_replicated += usize::from(in_sync < partition.members.len());
            status.below_min_insync +=
                usize::from(minimum != NO_MINIMUM && in_sync < minimum.into());
        }
        status
    }

    fn text(&self) -> String {
        let mut text = format!("cluster     {}\n", printable(&self.cluster));
        if let Some(quorum) = &self.observed.quorum {
            let leader = quorum.leader.map_or_else(|| "none".to_owned(), |node| node.to_string());
            text += &format!("controller  {leader}, voters {}", out::list(&quorum.voters));
            if !quorum.silent.is_empty() {
                text += &format!(", silent {}", out::list(&quorum.silent));
            }
            text.push('\n');
        }
        text +=
            &format!("topics      {} with {}\n", self.topics, count(self.partitions, "partition"));
        for (number, what) in [
            (self.leaderless, "without a leader"),
            (self.below_min_insync, "with fewer in-sync replicas than min.insync.replicas"),
            (self.under_replicated, "under-replicated"),
        ] {
            if number > 0 {
                text += &format!("            {number} {what}\n");
            }
        }
        format!("{text}\n{}", table(&self.observed.brokers))
    }
}

fn table(brokers: &[ObservedBroker]) -> Table {
    let head = [
        ("NODE", Flush::Left),
        ("STATE", Flush::Left),
        ("LEADS", Flush::Right),
        ("REPLICAS", Flush::Right),
        ("SIZE", Flush::Right),
        ("FREE", Flush::Right),
        ("RACK", Flush::Left),
        ("CLIENTS", Flush::Left),
    ];
    let unknown = || "?".to_owned();
    let mut rows = Vec::new();
    let mut problems = String::new();
    for broker in brokers {
        let state = match (broker.is_listed, &broker.silent) {
            (false, _) => "down",
            (true, Some(_)) => "unreachable",
            (true, None) => "active",
        };
        // The fullest directory is the one that stops a broker.
        let free = broker.log_dirs.iter().filter_map(|dir| dir.free_bytes).min();
        rows.push(vec![
            broker.node.to_string(),
            state.to_owned(),
            broker.leads.to_string(),
            broker.replicas.to_string(),
            broker.bytes().map_or_else(unknown, bytes),
            free.map_or_else(unknown, bytes),
            broker.rack.clone().unwrap_or_default(),
            broker.address.clone().unwrap_or_else(unknown),
        ]);
        if let Some(why) = &broker.silent {
            problems += &format!("{}: {}\n", broker.node, printable(why));
        }
        for dir in &broker.log_dirs {
            if let Some(why) = &dir.error {
                problems +=
                    &format!("{}: {}: {}\n", broker.node, printable(&dir.path), printable(why));
            }
        }
    }
    Table::new(&head, rows).spare(&["CLIENTS", "FREE", "REPLICAS"]).footer(&problems)
}
