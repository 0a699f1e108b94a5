//! Describes the cluster, and each topic and workload in a line.

use walrus_admin_api::finding::count;

use crate::{
    spec::{Acks, Codec, Does, Produce, Target, Topic, Transactions, Workload},
    words::{bytes, span},
};

pub(super) fn cluster(cluster: &Target) -> String {
    match cluster {
        Target::Local(local) => {
            let racks = match local.racks.join(", ") {
                none if none.is_empty() => none,
                racks => format!(" in racks {racks}"),
            };
            let secured = if local.secured { " with TLS and logins" } else { "" };
            format!("{}{racks}{secured}, only for this run", count(local.nodes, "local node"))
        }
        Target::Existing(existing) => match &existing.context {
            Some(context) => format!("the running cluster of context {context}"),
            None => "the running cluster of the command line".into(),
        },
        Target::Kafka(kafka) => format!("Kafka at {}", kafka.bootstrap.join(", ")),
    }
}

pub(super) fn topic(topic: &Topic) -> String {
    let replicas = topic.replication_factor.map(|factor| format!(", {}", count(factor, "replica")));
    let config = topic.config.iter().map(|(key, value)| format!(", {key}={value}"));
    let config: String = config.collect();
    let partitions = count(topic.partitions, "partition");
    format!("{}: {partitions}{}{config}", topic.name, replicas.unwrap_or_default())
}

pub(super) fn workload(workload: &Workload) -> String {
    let does = match &workload.does {
        Does::Produce(produce) => self::produce(produce),
        Does::Consume(consume) => {
            let kind = if consume.is_streams() { "Streams group" } else { "group" };
            let group = consume.group.as_ref().map(|group| format!(" of {kind} {group}"));
            let churn =
                consume.churn.map(|churn| format!("; one is replaced every {}", span(churn)));
            let consumers = count(consume.clients, "consumer") + &group.unwrap_or_default();
            let verb = if consume.clients == 1 { "reads" } else { "read" };
            let more = [
                consume.queue.as_ref().map(|group| format!(" as share group {group}")),
                consume.lag.map(|lag| format!(", {} behind", span(lag))),
                consume.reread.map(|every| format!(", from its beginning every {}", span(every))),
                consume.copy.as_ref().map(|copy| {
                    format!(", with copies to {}{}", copy.topic, transactions(copy.transactions))
                }),
                consume.resolve_schemas.then(|| ", with lookups of the schema ids".to_owned()),
                churn,
            ];
            let more: String = more.into_iter().flatten().collect();
            format!("{consumers} {verb} {}{more}", consume.topic)
        }
        Does::Text(text) => format!(
            "PUT and GET by {} each on {}, {} PUTs per second",
            count(text.clients, "client"),
            text.topic,
            text.rate
        ),
        Does::Churn(churn) => format!(
            "{} at a time, named {}-1, {}-2 and so on, with {} each; each is deleted after {}",
            count(churn.topics, "topic"),
            churn.prefix,
            churn.prefix,
            count(churn.partitions, "partition"),
            span(churn.lifetime)
        ),
    };
    let phases = match workload.phases.join(", ") {
        all if all.is_empty() => all,
        phases => format!(", only in {phases}"),
    };
    let library = workload.does.library().map(|library| format!(", by {}", library.program()));
    format!("{}: {does}{}{phases}", workload.name, library.unwrap_or_default())
}

fn produce(produce: &Produce) -> String {
    let rate = match produce.rate {
        0 => "as many records as possible".to_owned(),
        rate => format!("{rate} records per second"),
    };
    let least = produce.value_bytes.least;
    let most = produce.value_bytes.most;
    let size = bytes(most.into());
    let size = if least == most { size } else { format!("{} to {size}", bytes(least.into())) };
    let verb = if produce.clients == 1 { "writes" } else { "write" };
    let acks = match produce.acks {
        Acks::Idempotent => "idempotent",
        Acks::All => "acks=all",
        Acks::One => "acks=1",
        Acks::Zero => "acks=0",
    };
    let codecs: Vec<&str> = produce.compression.iter().map(|codec| codec_name(*codec)).collect();
    let codecs = match codecs[..] {
        [] | ["none"] => String::new(),
        _ => format!(", compression {}", codecs.join(", ")),
    };
    let skew = produce.skew.map(|skew| format!(", keys skewed by {skew}")).unwrap_or_default();
    let producers = count(produce.clients, "producer");
    let keys = produce.keys.map(|keys| {
        format!(
            ", {}{}",
            count(keys.count, "key"),
            share(keys.tombstones_per_million, "tombstones")
        )
    });
    let schemas = produce.new_schema.map(|every| format!(", a new schema every {}", span(every)));
    let more = [keys, produce.transactions.map(transactions), schemas];
    let more: String = more.into_iter().flatten().collect();
    format!("{producers} {verb} {rate} of {size} to {}, {acks}{codecs}{skew}{more}", produce.topic)
}

fn transactions(
    Transactions { lasts, aborts_per_million, deaths_per_million }: Transactions,
) -> String {
    let aborts = share(aborts_per_million, "aborted");
    let deaths = share(deaths_per_million, "left open");
    format!(", in transactions of {}{aborts}{deaths}", span(lasts))
}

fn share(per_million: u64, what: &str) -> String {
    if per_million == 0 { String::new() } else { format!(", {}% {what}", per_million as f64 / 1e4) }
}

const fn codec_name(codec: Codec) -> &'static str {
    match codec {
        Codec::None => "none",
        Codec::Gzip => "gzip",
        Codec::Snappy => "snappy",
        Codec::Lz4 => "lz4",
        Codec::Zstd => "zstd",
    }
}
