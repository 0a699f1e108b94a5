//! How the client connects and logs in with a file of properties. The node is a listener of the
//! test, on loopback.

use std::{
    fs, io,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use p12_keystore::{Certificate, KeyStore, KeyStoreEntry, PrivateKey, PrivateKeyChain};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    task::JoinSet,
    time::{Instant, sleep},
};
use walrus_authority::{Wanted, client_files, make_authorities};
use walrus_host::net::TcpListener;
use walrus_kafka_client::{Client, Limits, Purpose, ResponseError};
use walrus_tls::{Acceptor, Clients, Stream, folder};
use walrus_wire::{
    kafka_protocol::{
        messages::{
            ApiKey, MetadataResponse, RequestHeader, SaslAuthenticateRequest,
            SaslAuthenticateResponse, SaslHandshakeResponse,
            metadata_response::MetadataResponseBroker,
        },
        protocol::{Decodable as _, StrBytes},
    },
    response::encode,
    versions::api_versions,
};

const PLAIN: &str = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n";

/// A node that closes a connection as Kafka does: after a wrong login, at a request after the end
/// of the session, and at a request within a login.
#[derive(Default)]
struct Node {
    tls: Option<Acceptor>,
    /// The only message of a login that it accepts.
    login: &'static str,
    session: Option<Duration>,
    lacks: Option<ApiKey>,
    connections: AtomicUsize,
    logins: AtomicUsize,
}

impl Node {
    /// Starts it, and returns a client with these properties, which are written into `directory`.
    async fn client(
        self: &Arc<Self>,
        directory: &Path,
        properties: &[u8],
    ) -> Result<Client, String> {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("an address");
        let node = Arc::clone(self);
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                node.connections.fetch_add(1, Ordering::Relaxed);
                let node = Arc::clone(&node);
                tokio::spawn(async move {
                    let stream = match &node.tls {
                        Some(acceptor) => acceptor.accept(stream).await?.0,
                        None => stream.into(),
                    };
                    node.serve(stream, address.port()).await
                });
            }
        });
        let file = directory.join("client.properties");
        fs::write(&file, properties).expect("a file");
        Client::of_source(&address.to_string(), Some(&file), Limits::default())
    }

    async fn serve(&self, mut stream: Stream, port: u16) -> io::Result<()> {
        let mut ends_at = None;
        let mut is_logging_in = false;
        loop {
            let mut frame = vec![0; stream.read_u32().await?.try_into().expect("a length")];
            stream.read_exact(&mut frame).await?;
            let key = ApiKey::try_from(i16::from_be_bytes([frame[0], frame[1]])).expect("a key");
            let version = i16::from_be_bytes([frame[2], frame[3]]);
            let mut body = Bytes::from(frame);
            let header = RequestHeader::decode(&mut body, key.request_header_version(version));
            let id = header.expect("a header").correlation_id;
            let response = match key {
                ApiKey::ApiVersions => {
                    let mut versions = api_versions(0);
                    versions
                        .api_keys
                        .retain(|api| Some(api.api_key) != self.lacks.map(|key| key as i16));
                    encode(id, version, &versions)
                }
                ApiKey::SaslHandshake if !is_logging_in => {
                    is_logging_in = true;
                    encode(id, version, &SaslHandshakeResponse::default())
                }
                ApiKey::SaslAuthenticate => {
                    let request = SaslAuthenticateRequest::decode(&mut body, version);
                    let response = self.authenticate(&request.expect("a request").auth_bytes);
                    is_logging_in = response.error_code != 0;
                    ends_at = self.session.map(|session| Instant::now() + session);
                    encode(id, version, &response)
                }
                _ if is_logging_in || ends_at.is_some_and(|at| at < Instant::now()) => {
                    return Ok(());
                }
                _ => encode(id, version, &metadata(port)),
            };
            stream.write_all(&response.expect("it can be encoded")).await?;
            stream.flush().await?;
        }
    }

    fn authenticate(&self, message: &[u8]) -> SaslAuthenticateResponse {
        self.logins.fetch_add(1, Ordering::Relaxed);
        let response = SaslAuthenticateResponse::default();
        if message != self.login.as_bytes() {
            return response.with_error_code(ResponseError::SaslAuthenticationFailed.code());
        }
        let lifetime_ms = self.session.unwrap_or_default().as_millis();
        response.with_session_lifetime_ms(lifetime_ms.try_into().expect("a short session"))
    }
}

fn metadata(port: u16) -> MetadataResponse {
    let broker = MetadataResponseBroker::default()
        .with_node_id(7.into())
        .with_host(StrBytes::from_static_str("127.0.0.1"))
        .with_port(port.into());
    MetadataResponse::default().with_brokers(vec![broker])
}

#[tokio::test]
async fn a_session_is_renewed_on_its_connection_and_no_request_fails() {
    let directory = tempfile::tempdir().unwrap();
    let session = Some(Duration::from_secs(3));
    let node = Arc::new(Node { login: "\0a\0b", session, ..Node::default() });
    let properties = format!("{PLAIN}sasl.username=a\nsasl.password=b");
    let client = node.client(directory.path(), properties.as_bytes()).await.unwrap();
    let until = Instant::now() + Duration::from_secs(4);
    let mut callers = JoinSet::new();
    for _ in 0..4 {
        let client = client.clone();
        callers.spawn(async move {
            while Instant::now() < until {
                client.topics().await.unwrap();
                sleep(Duration::from_millis(2)).await;
            }
        });
    }
    callers.join_all().await;
    assert_eq!(node.connections.load(Ordering::Relaxed), 1);
    assert!((2..=3).contains(&node.logins.load(Ordering::Relaxed)));
}

#[tokio::test]
async fn the_reading_of_a_password_that_the_node_accepts_is_remembered() {
    let directory = tempfile::tempdir().unwrap();
    let properties = format!("{PLAIN}sasl.jaas.config=M required username=a password=\"b\\c\";");
    for (login, attempts) in [("\0a\0bc", 2), ("\0a\0b\\c", 3)] {
        let node = Arc::new(Node { login, ..Node::default() });
        let client = node.client(directory.path(), properties.as_bytes()).await.unwrap();
        client.topics().await.unwrap();
        client.apart().topics().await.unwrap();
        assert_eq!(node.logins.load(Ordering::Relaxed), attempts, "{login:?}");
    }
    let node = Arc::new(Node { login: "\0a\0other", ..Node::default() });
    let client = node.client(directory.path(), properties.as_bytes()).await.unwrap();
    let why = client.topics().await.unwrap_err();
    assert_eq!(why.code(), Some(ResponseError::SaslAuthenticationFailed), "{why}");
}

#[tokio::test]
async fn a_file_may_have_a_byte_order_mark_or_the_encoding_of_java() {
    let directory = tempfile::tempdir().unwrap();
    let node = Arc::new(Node { login: "\0a\0\u{e4}", ..Node::default() });
    let start = format!("{PLAIN}sasl.username=a\nsasl.password=").replace('\n', "\r\n");
    let with_mark = format!("\u{feff}{start}\u{e4}\r\n").into_bytes();
    let in_latin_1 = [start.as_bytes(), b"\xe4"].concat();
    for properties in [with_mark, in_latin_1] {
        node.client(directory.path(), &properties).await.unwrap().topics().await.unwrap();
    }
    assert_eq!(node.logins.load(Ordering::Relaxed), 2);
    let why = node.client(directory.path(), b"\xff\xfes\0").await.unwrap_err();
    assert!(why.contains("UTF-16"), "{why}");
}

#[tokio::test]
async fn a_token_is_sent_with_its_extensions() {
    let directory = tempfile::tempdir().unwrap();
    let token = directory.path().join("token");
    fs::write(&token, "t\n").unwrap();
    let login = "n,,\x01auth=Bearer t\x01cluster=c-1\x01pool=p 2\x01\x01";
    let node = Arc::new(Node { login, ..Node::default() });
    for extensions in [
        "sasl.jaas.config=M required extension_cluster='c-1' extension_pool = \"p 2\";",
        "sasl.oauthbearer.extensions=cluster=c-1,pool=p 2",
    ] {
        let properties = format!(
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n{extensions}\n\
             sasl.oauthbearer.token.endpoint.url=file\\:{}",
            token.display()
        );
        let client = node.client(directory.path(), properties.as_bytes()).await.unwrap();
        client.topics().await.unwrap();
        assert!(client.warnings().is_empty(), "{:?}", client.warnings());
    }
}

#[tokio::test]
async fn a_node_without_describe_producers_is_too_old_for_the_way_back_only() {
    let directory = tempfile::tempdir().unwrap();
    let new = Arc::new(Node::default()).client(directory.path(), b"").await.unwrap();
    assert_eq!(new.too_old_for(Purpose::WayBack).await, Ok(None));
    let node = Arc::new(Node { lacks: Some(ApiKey::DescribeProducers), ..Node::default() });
    let old = node.client(directory.path(), b"").await.unwrap();
    assert_eq!(old.too_old_for(Purpose::Copy).await, Ok(None));
    assert_eq!(
        old.too_old_for(Purpose::WayBack).await.unwrap().unwrap().to_string(),
        "the way back needs Kafka 2.8 or later, and broker 7 of the source does not support \
         DescribeProducers"
    );
}

/// Writes a CA and a server's certificate that lacks the address of the node. The client's key is in
/// `key.p12` and the CA also in `trust.p12`, both with the password `b\c`.
fn make_certificates(directory: &Path) {
    let (authority, _) = make_authorities(directory).expect("authorities");
    let hosts = ["elsewhere".to_owned()];
    let purpose = walrus_authority::Purpose::Server;
    let server = Wanted { purpose, name: "node", organisation: None, hosts: &hosts, days: 1 };
    authority.issue(&server, &folder::server(directory)).expect("a certificate");
    let own = client_files(directory, "link");
    let client = Wanted { purpose: walrus_authority::Purpose::Client, hosts: &[], ..server };
    authority.issue(&client, &own).expect("a certificate");

    let certificate = |path: &Path| {
        Certificate::from_der(&CertificateDer::from_pem_file(path).expect("PEM")).expect("DER")
    };
    let key = PrivateKeyDer::from_pem_file(&own.key).expect("PEM");
    let key = PrivateKey::from_der(key.secret_der()).expect("DER");
    let chain = PrivateKeyChain::new("link", key, [certificate(&own.certificate)]);
    for (name, entry) in [
        ("key.p12", KeyStoreEntry::PrivateKeyChain(chain)),
        ("trust.p12", KeyStoreEntry::Certificate(certificate(&own.authority))),
    ] {
        let mut store = KeyStore::new();
        store.add_entry("entry", entry);
        let writer = store.writer("b\\c").encryption_iterations(10).mac_iterations(10);
        fs::write(directory.join(name), writer.write().expect("a store")).expect("a file");
    }
}

#[tokio::test]
async fn tls_follows_the_passwords_and_the_check_of_names_in_the_file() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    make_certificates(directory);
    make_authorities(&directory.join("other")).unwrap();
    let acceptor = Acceptor::load(folder::server(directory), Clients::MustShow).unwrap();
    let node = Arc::new(Node { tls: Some(acceptor), ..Node::default() });
    let working = "security.protocol=SSL\nssl.endpoint.identification.algorithm=\n\
                   ssl.truststore.location=trust.p12\nssl.truststore.password=b\\\\c\n\
                   ssl.keystore.location=key.p12\nssl.keystore.password=b\\\\c\n";
    for (change, expected) in [
        ("", "connected []"),
        ("ssl.keystore.password=b\\c", "connected []"),
        ("ssl.endpoint.identification.algorithm=none", "connected []"),
        ("ssl.cipher.suites=a", "connected [\"ssl.cipher.suites has no effect"),
        ("ssl.endpoint.identification.algorithm=https", "not valid for the name 127.0.0.1"),
        ("ssl.endpoint.identification.algorithm=typo", "not valid for the name 127.0.0.1"),
        ("ssl.ca.location=other/ca.pem", "no chain to a trusted CA"),
        ("ssl.keystore.password=wrong", "correct ssl.key.password or ssl.keystore.password"),
        ("ssl.truststore.password=wrong", "check ssl.truststore.password"),
    ] {
        let outcome = match node.client(directory, format!("{working}{change}").as_bytes()).await {
            Ok(client) => match client.topics().await {
                Ok(_) => format!("connected {:?}", client.warnings()),
                Err(why) => why.to_string(),
            },
            Err(why) => why,
        };
        assert!(outcome.contains(expected), "{change}: {outcome}");
    }
}
