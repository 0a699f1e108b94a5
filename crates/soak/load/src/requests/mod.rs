//! Sends Produce requests of a fixed shape, so that what a broker spends can be counted for a request
//! and for a batch. A client library would choose the shape itself, and take much of the machine.
//!
//! Each producer is idempotent, and has one connection and one thread for each leader. Nothing is
//! retried: an error ends the run.

mod shape;

use std::{
    collections::{BTreeMap, VecDeque},
    io::{Read as _, Write as _},
    net::TcpStream,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, anyhow, ensure};
use bytes::Buf as _;
use kafka_protocol::{
    messages::{InitProducerIdRequest, ProduceResponse, TopicName},
    protocol::{Decodable as _, StrBytes},
};
use serde::Serialize;
use walrus_types::{ProducerId, hash::hash_64};

use self::shape::{PRODUCE_VERSION, Requests};
use crate::{
    client::Cluster,
    fetch::{by_leader, connect_to_any},
    groups::{
        link::{Link, RETRY},
        name_of,
    },
    latency::{Latencies, LatencySummary},
};

const RESPONSE_MAX: Duration = Duration::from_secs(30);
const RESPONSE_BYTES_MAX: usize = 16 << 20;
/// A new cluster may need a moment before it gives out producer ids.
const ID_ATTEMPTS_MAX: u32 = 100;

/// Settings of `requests`.
#[derive(Debug, Clone, Serialize, clap::Args)]
pub struct RequestsSettings {
    /// Name of the topic
    #[arg(long, short = 't', default_value = "load")]
    pub topic: String,
    /// Number of its partitions; the requests to a leader go through its partitions in turn
    #[arg(long, short = 'p', default_value_t = 6, value_parser = clap::value_parser!(i32).range(1..))]
    pub partitions: i32,
    /// Batches in a request, each for another partition of the leader
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..))]
    pub batches: u16,
    /// Records in a batch
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..))]
    pub records: u16,
    /// Bytes of a value
    #[arg(long, short = 's', default_value_t = 100, value_parser = clap::value_parser!(u32).range(..=1 << 20))]
    pub size: u32,
    /// Requests of each producer to each leader
    #[arg(long, default_value_t = 10_000)]
    pub requests: u64,
    /// Number of producers
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=1_000))]
    pub producers: u16,
    /// Requests that a connection sends before it waits for a response
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u8).range(1..=5))]
    pub in_flight: u8,
    /// Wait for each response, and then for a random time up to this, as independent producers do
    #[arg(long, conflicts_with = "in_flight")]
    pub pause_ms: Option<u32>,
}

#[derive(Debug, Serialize)]
pub struct RequestsReport {
    pub settings: RequestsSettings,
    /// These four count what was acknowledged.
    pub requests: u64,
    pub batches: u64,
    pub records: u64,
    pub value_bytes: u64,
    pub seconds: f64,
    /// Of whole requests.
    pub latency: LatencySummary,
}

/// Runs the workload.
pub fn run(cluster: &Cluster, settings: &RequestsSettings) -> Result<RequestsReport> {
    ensure!(
        cluster.properties.is_empty(),
        "requests does not use librdkafka, so it takes no -X; next: use produce for TLS or a login"
    );
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let connections = runtime.block_on(connect_all(&cluster.bootstrap, settings))?;
    let began = Instant::now();
    let mut latencies = Latencies::default();
    thread::scope(|scope| {
        let mut threads = Vec::new();
        for connection in connections {
            threads.push(scope.spawn(|| connection.run(settings)));
        }
        for thread in threads {
            latencies.merge(&thread.join().map_err(|_panic| anyhow!("a producer has panicked"))??);
        }
        anyhow::Ok(())
    })?;
    let latency = latencies.summary();
    let batches = latency.count * u64::from(settings.batches);
    let records = batches * u64::from(settings.records);
    Ok(RequestsReport {
        settings: settings.clone(),
        requests: latency.count,
        batches,
        records,
        value_bytes: records * u64::from(settings.size),
        seconds: began.elapsed().as_secs_f64(),
        latency,
    })
}

async fn connect_all(bootstrap: &str, settings: &RequestsSettings) -> Result<Vec<Connection>> {
    let mut link = connect_to_any(bootstrap).await?;
    let topic = TopicName(StrBytes::from_string(settings.topic.clone()));
    let leaders: BTreeMap<String, Vec<i32>> =
        by_leader(&mut link, &topic, &(0..settings.partitions).collect())
            .await
            .with_context(|| format!("topic {}", settings.topic))?;
    let mut connections = Vec::new();
    for _ in 0..settings.producers {
        let producer = new_producer_id(&mut link).await?;
        for (address, led) in &leaders {
            ensure!(
                led.len() >= settings.batches.into(),
                "{address} leads only {} partitions; next: use fewer --batches, or more partitions",
                led.len()
            );
            let stream = TcpStream::connect(address)
                .with_context(|| format!("cannot connect to the leader {address}"))?;
            stream.set_nodelay(true)?;
            stream.set_read_timeout(Some(RESPONSE_MAX))?;
            connections.push(Connection {
                stream,
                requests: Requests::new(settings, producer, led),
                number: connections.len(),
                sent_at: VecDeque::new(),
                latencies: Latencies::default(),
            });
        }
    }
    Ok(connections)
}

async fn new_producer_id(link: &mut Link) -> Result<ProducerId> {
    let request = InitProducerIdRequest::default().with_transactional_id(None);
    let mut error_code = 0;
    for _ in 0..ID_ATTEMPTS_MAX {
        let response = link.ask(0, &request).await?;
        error_code = response.error_code;
        if error_code == 0 {
            return Ok(ProducerId(response.producer_id.0));
        }
        tokio::time::sleep(RETRY).await;
    }
    Err(anyhow!("the cluster gives out no producer id: {}", name_of(error_code)))
}

/// Of one producer to one leader.
struct Connection {
    stream: TcpStream,
    requests: Requests,
    /// Gives each connection other pauses.
    number: usize,
    /// When each request without a response was sent.
    sent_at: VecDeque<Instant>,
    latencies: Latencies,
}

impl Connection {
    fn run(mut self, settings: &RequestsSettings) -> Result<Latencies> {
        let in_flight_max = if settings.pause_ms.is_some() { 1 } else { settings.in_flight.into() };
        for index in 0..settings.requests {
            if let Some(pause_ms) = settings.pause_ms {
                let random = hash_64(format!("{} {index}", self.number).as_bytes());
                thread::sleep(Duration::from_micros(random % (1_000 * u64::from(pause_ms) + 1)));
            }
            let frame = self.requests.next_frame()?;
            self.sent_at.push_back(Instant::now());
            self.stream.write_all(frame).context("cannot send a request")?;
            if self.sent_at.len() == in_flight_max {
                self.receive()?;
            }
        }
        while !self.sent_at.is_empty() {
            self.receive()?;
        }
        Ok(self.latencies)
    }

    fn receive(&mut self) -> Result<()> {
        let mut length = [0; 4];
        self.stream.read_exact(&mut length).context("the broker has sent no response")?;
        let length = u32::from_be_bytes(length) as usize;
        ensure!(length <= RESPONSE_BYTES_MAX, "the response is too large: {length} bytes");
        let mut frame = vec![0; length];
        self.stream.read_exact(&mut frame).context("a response ends early")?;
        let sent_at = self.sent_at.pop_front().context("a response has no request")?;
        self.latencies.record(sent_at.elapsed());
        let mut body = &frame[..];
        let _correlation_id = body.try_get_i32()?;
        let response = ProduceResponse::decode(&mut body, PRODUCE_VERSION)?;
        for partition in response.responses.iter().flat_map(|topic| &topic.partition_responses) {
            let code = partition.error_code;
            ensure!(code == 0, "partition {} rejects a batch: {}", partition.index, name_of(code));
        }
        Ok(())
    }
}
