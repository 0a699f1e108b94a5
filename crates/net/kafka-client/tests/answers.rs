//! How the client handles responses that are wrong, late or missing. The node is a listener of the
//! test, on loopback.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
};
use walrus_kafka_client::{At, Client, Endpoint, Error, Limits};
use walrus_wire::{
    kafka_protocol::{
        messages::{
            MetadataResponse, TopicName,
            metadata_response::{
                MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
            },
        },
        protocol::StrBytes,
    },
    response::encode,
    versions::api_versions,
};

const LIMITS: Limits = Limits {
    connect: Duration::from_secs(5),
    answer: Duration::from_millis(500),
    retry: Duration::from_millis(200),
};

/// Reads a request; its correlation id.
async fn request(stream: &mut TcpStream) -> std::io::Result<i32> {
    let length = usize::try_from(stream.read_i32().await?).expect("a length");
    let mut frame = vec![0; length];
    stream.read_exact(&mut frame).await?;
    Ok(i32::from_be_bytes(frame[4..8].try_into().expect("four bytes")))
}

/// A node that says what it supports, and then answers everything with what `answer` makes of the
/// correlation id. It closes the connection after an empty answer.
async fn listen(answer: impl Fn(i32) -> Vec<u8> + Send + 'static) -> Endpoint {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = listener.local_addr().expect("an address").to_string();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let Ok(first) = request(&mut stream).await else { continue };
            let hello = encode(first, 3, &api_versions(0)).expect("it can be encoded");
            drop(stream.write_all(&hello).await);
            while let Ok(id) = request(&mut stream).await {
                let bytes = answer(id);
                if bytes.is_empty() || stream.write_all(&bytes).await.is_err() {
                    break;
                }
            }
        }
    });
    address.parse().expect("an address")
}

/// A client of one such node.
async fn node(answer: impl Fn(i32) -> Vec<u8> + Send + 'static) -> Client {
    Client::new(vec![listen(answer).await], LIMITS)
}

fn framed(id: i32, body: &[u8]) -> Vec<u8> {
    let length = i32::try_from(4 + body.len()).expect("a short body");
    [&length.to_be_bytes()[..], &id.to_be_bytes(), body].concat()
}

type Answer = fn(i32) -> Vec<u8>;

#[tokio::test]
async fn a_malformed_response_is_an_error_that_names_the_node() {
    let cases: [(&str, Answer, &str); 6] = [
        ("nothing", |_| Vec::new(), "the node closed it"),
        ("another request", |id| framed(id + 1, &[0; 20]), "a response to another request"),
        ("a huge length", |_| vec![0x7f, 0xff, 0xff, 0xff, 0], "invalid length: 2147483647 bytes"),
        ("a negative length", |_| vec![0xff; 8], "invalid length: -1 bytes"),
        // Metadata 12: no tags, throttle time, and 4 billion nodes.
        (
            "a huge count",
            |id| framed(id, &[0, 0, 0, 0, 0, 0xff, 0xff, 0xff, 0xff, 0x0f, 0, 0]),
            "cannot be decoded: Brokers",
        ),
        ("no body", |id| framed(id, &[]), "cannot be decoded"),
    ];
    for (what, answer, expected) in cases {
        let client = node(answer).await;
        let why = client.topics().await.expect_err(what).to_string();
        assert!(why.contains(expected), "{what}: {why}");
        assert!(why.contains("127.0.0.1:"), "{what}: {why}");
    }
}

#[tokio::test]
async fn a_request_to_a_silent_node_times_out() {
    let client = node(|id| framed(id, &[])[..6].to_vec()).await;
    let why = client.topics().await.expect_err("it never answers");
    assert!(matches!(why, Error::NoAnswer { api: "Metadata", .. }), "{why}");
    assert!(why.is_unreachable());
}

#[tokio::test]
async fn a_node_that_has_failed_is_not_asked_again_while_another_responds() {
    let requests = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&requests);
    let failing = listen(move |_| {
        counter.fetch_add(1, Ordering::SeqCst);
        Vec::new()
    })
    .await;
    let working = listen(|id| {
        encode(id, 12, &MetadataResponse::default()).expect("it can be encoded").to_vec()
    })
    .await;
    let client = Client::new(vec![failing, working], Limits::default());
    for _ in 0..3 {
        client.controller().await.expect("the second node responds");
    }
    assert_eq!(requests.load(Ordering::SeqCst), 1);
}

#[tokio::test]
async fn an_unreachable_leader_is_named_with_its_address() {
    let client = node(|id| {
        // Node 7 is advertised at an address that leads nowhere.
        let broker = MetadataResponseBroker::default()
            .with_node_id(7.into())
            .with_host(StrBytes::from_static_str("0.0.0.0"))
            .with_port(9091);
        let partition = MetadataResponsePartition::default().with_leader_id(7.into());
        let topic = MetadataResponseTopic::default()
            .with_name(Some(TopicName(StrBytes::from_static_str("orders"))))
            .with_partitions(vec![partition]);
        let response =
            MetadataResponse::default().with_brokers(vec![broker]).with_topics(vec![topic]);
        encode(id, 12, &response).expect("it can be encoded").to_vec()
    })
    .await;
    let why = client.offsets("orders", &[0], At::End).await.expect_err("no leader");
    assert!(why.to_string().starts_with("node 7 is not in the metadata"), "{why}");
    let none = client.offsets("orders", &[1], At::End).await.expect_err("no partition");
    assert!(none.to_string().starts_with("orders/1: there is no such"), "{none}");
}
