//! A secured node, and clients that do what no library does.

use std::{
    fs,
    net::{SocketAddr, TcpStream},
    path::PathBuf,
    sync::Arc,
    time::{Duration, SystemTime},
};

use anyhow::Result;
use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair as _};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD as BASE64};
use rustls::{
    ClientConfig, ClientConnection, RootCertStore, StreamOwned,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _},
};
use serde_json::{Value, json};
use walrus_tests::{Node, NodeSettings, folder, raw::RawClient};
use walrus_wire::kafka_protocol::messages::{
    MetadataRequest, SaslAuthenticateRequest, SaslHandshakeRequest,
};

use super::{Operator, make_certificates};

pub(crate) type Tls = StreamOwned<ClientConnection, TcpStream>;

pub(crate) struct Secured {
    pub(crate) node: Node,
    pub(crate) admin: Operator,
    pub(crate) key_set: PathBuf,
    pub(crate) certs: PathBuf,
    _dir: tempfile::TempDir,
}

impl Secured {
    /// A node with these settings of the section `security`. It trusts tokens of key 1.
    pub(crate) fn start(security: &str) -> Result<Self> {
        let dir = folder()?;
        let certs = make_certificates(dir.path())?;
        let keys = dir.path().join("keys.json");

        fs::write(&keys, key_set(1))?;
        let oauth = json!({
            "key-set": keys, "issuer": "i", "audience": "a", "clock-skew-ms": 0,
            "groups-claim": "groups",
        });
        let audit = json!({"file": certs.join("audit.log")});
        let yaml = format!("security: {{{security}}}\noauth: {oauth}\naudit: {audit}\n");
        let settings = NodeSettings::with(&yaml).flag("--tls-dir", certs.display());
        let node = Node::start(&dir.path().join("n1"), settings)?;
        let admin = Operator::at(std::slice::from_ref(&node), &[("WALRUS_TLS_DIR", &certs)]);
        Ok(Self { node, admin, key_set: keys, certs, _dir: dir })
    }

    /// A connection after its handshake, in which it has shown the certificate of this name.
    pub(crate) fn connect(&self, at: SocketAddr, certificate: Option<&str>) -> Result<Tls> {
        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from_pem_file(self.certs.join("ca.pem"))?)?;
        #[expect(deprecated, reason = "the workspace has only one provider of cryptography")]
        let config = ClientConfig::builder().with_root_certificates(roots);
        let config = match certificate.map(|name| self.certs.join(name)) {
            None => config.with_no_client_auth(),
            Some(name) => config.with_client_auth_cert(
                vec![CertificateDer::from_pem_file(name.with_extension("pem"))?],
                PrivateKeyDer::from_pem_file(name.with_extension("key"))?,
            )?,
        };
        let mut connection = ClientConnection::new(Arc::new(config), "localhost".try_into()?)?;
        let mut stream = TcpStream::connect(at)?;
        stream.set_read_timeout(Some(Duration::from_secs(40)))?;
        connection.complete_io(&mut stream)?;
        Ok(StreamOwned::new(connection, stream))
    }

    pub(crate) fn client(&self, certificate: Option<&str>) -> Result<RawClient<Tls>> {
        self.connect(self.node.client_address(), certificate).map(RawClient::over)
    }
}

pub(crate) fn is_served(client: &mut RawClient<Tls>) -> bool {
    client.ask(4, &MetadataRequest::default()).is_ok()
}

/// Logs in with one message. Returns the lifetime of the session in milliseconds.
pub(crate) fn log_in(
    client: &mut RawClient<Tls>,
    (mechanism, message): (&'static str, String),
) -> Result<i64> {
    client.ask(1, &SaslHandshakeRequest::default().with_mechanism(mechanism.into()))?;
    let response =
        client.ask(1, &SaslAuthenticateRequest::default().with_auth_bytes(message.into()))?;
    anyhow::ensure!(response.error_code == 0, "{:?}", response.error_message);
    Ok(response.session_lifetime_ms)
}

fn key(number: u8) -> Ed25519KeyPair {
    Ed25519KeyPair::from_seed_unchecked(&[number; 32]).expect("any 32 bytes are a key")
}

/// A key set with one key, as Windows saves it.
pub(crate) fn key_set(number: u8) -> String {
    let x = BASE64.encode(key(number).public_key());
    format!("\u{feff}{}\r\n", json!({"keys": [{"kty": "OKP", "crv": "Ed25519", "x": x}]}))
}

/// The login with a token of this key that is valid for these seconds.
pub(crate) fn token(number: u8, user: &str, seconds: u64) -> (&'static str, String) {
    as_login(&jwt(number, seconds, &json!({"sub": user})))
}

pub(crate) fn as_login(jwt: &str) -> (&'static str, String) {
    ("OAUTHBEARER", format!("n,,\u{1}auth=Bearer {jwt}\u{1}\u{1}"))
}

/// A token of this key. The `further` claims can replace the usual ones.
pub(crate) fn jwt(number: u8, seconds: u64, further: &Value) -> String {
    let expires = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs() + seconds;
    let mut claims = json!({"iss": "i", "aud": "a", "exp": expires});
    for (name, value) in further.as_object().into_iter().flatten() {
        claims[name] = value.clone();
    }
    let signed =
        [json!({"alg": "EdDSA"}), claims].map(|part| BASE64.encode(part.to_string())).join(".");
    let signature = BASE64.encode(key(number).sign(signed.as_bytes()));
    format!("{signed}.{signature}")
}
