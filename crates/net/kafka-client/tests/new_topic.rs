//! A producer whose leader does not know the topic. The node is a listener of the test, because a
//! real one is in this state only for a moment.

use std::{net::SocketAddr, sync::Arc};

use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
    sync::Mutex,
};
use walrus_kafka_client::{
    Client, Codec, Error, Limits, NewRecord, Producer, ResponseError, Writing,
};
use walrus_types::TimestampMs;
use walrus_wire::{
    kafka_protocol::{
        messages::{
            ApiKey, DescribeConfigsResponse, InitProducerIdResponse, MetadataResponse,
            ProduceResponse, TopicName,
            metadata_response::{
                MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
            },
            produce_response::{PartitionProduceResponse, TopicProduceResponse},
        },
        protocol::StrBytes,
    },
    response::encode,
    versions::api_versions,
};

const UNKNOWN: ResponseError = ResponseError::UnknownTopicOrPartition;

/// Why the node rejects the first batch.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Cause {
    TopicIsNew,
    TopicIsDeleted,
}

struct Node {
    address: SocketAddr,
    cause: Cause,
    has_rejected: bool,
}

impl Node {
    fn metadata(&self) -> MetadataResponse {
        let broker = MetadataResponseBroker::default()
            .with_host(StrBytes::from_string(self.address.ip().to_string()))
            .with_port(self.address.port().into());
        let is_deleted = self.has_rejected && self.cause == Cause::TopicIsDeleted;
        let topic = MetadataResponseTopic::default()
            .with_name(Some(TopicName(StrBytes::from_static_str("orders"))))
            .with_error_code(if is_deleted { UNKNOWN.code() } else { 0 })
            .with_partitions(vec![MetadataResponsePartition::default()]);
        MetadataResponse::default().with_brokers(vec![broker]).with_topics(vec![topic])
    }

    fn produce(&mut self) -> ProduceResponse {
        let code = if self.has_rejected { 0 } else { UNKNOWN.code() };
        self.has_rejected = true;
        let partition = PartitionProduceResponse::default().with_error_code(code);
        let topic = TopicProduceResponse::default().with_partition_responses(vec![partition]);
        ProduceResponse::default().with_responses(vec![topic])
    }
}

async fn serve(mut stream: TcpStream, node: Arc<Mutex<Node>>) -> std::io::Result<()> {
    loop {
        let length = usize::try_from(stream.read_i32().await?).expect("a length");
        let key = ApiKey::try_from(stream.read_i16().await?).expect("a known API");
        let version = stream.read_i16().await?;
        let id = stream.read_i32().await?;
        stream.read_exact(&mut vec![0; length - 8]).await?;
        let response = match key {
            ApiKey::ApiVersions => encode(id, version, &api_versions(0)),
            ApiKey::Metadata => encode(id, version, &node.lock().await.metadata()),
            ApiKey::InitProducerId => encode(id, version, &InitProducerIdResponse::default()),
            ApiKey::DescribeConfigs => encode(id, version, &DescribeConfigsResponse::default()),
            ApiKey::Produce => encode(id, version, &node.lock().await.produce()),
            other => panic!("a producer does not send {other:?}"),
        };
        stream.write_all(&response.expect("it can be encoded")).await?;
    }
}

async fn write_a_record(cause: Cause) -> Result<(), Error> {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = listener.local_addr().expect("an address");
    let node = Arc::new(Mutex::new(Node { address, cause, has_rejected: false }));
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(serve(stream, Arc::clone(&node)));
        }
    });
    let endpoint = address.to_string().parse().expect("an address");
    let client = Client::new(vec![endpoint], Limits::default());
    let topic = client.topic("orders").await.expect("the topic exists");
    let writing = Writing { partition: None, compression: Codec::None };
    let mut producer = Producer::new(&client, topic, writing).await.expect("a producer");
    let timestamp = TimestampMs(1);
    producer.send(&NewRecord { timestamp, key: None, value: Some(b"v"), headers: &[] }).await?;
    producer.flush().await
}

#[tokio::test]
async fn a_batch_is_repeated_while_the_metadata_lists_its_topic() {
    write_a_record(Cause::TopicIsNew).await.expect("the second attempt succeeds");
}

#[tokio::test]
async fn a_batch_is_not_repeated_after_its_topic_is_deleted() {
    let why = write_a_record(Cause::TopicIsDeleted).await.expect_err("the topic is deleted");
    assert_eq!(why.code(), Some(UNKNOWN), "{why}");
}
