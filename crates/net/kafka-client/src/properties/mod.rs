//! TLS and login from the file that Kafka's tools take as `--command-config`, or one of librdkafka.
//!
//! No error repeats a value of the file, except a path.

use std::{
    collections::BTreeMap,
    fs::File,
    io::Read as _,
    path::{Path, PathBuf},
};

use walrus_admin_api::Endpoint;
use walrus_login::{Mechanism, Secret};
use walrus_tls::{Connector, Files};

use crate::{
    Client, Limits,
    security::{Login, Security},
};

/// The rest of a longer file is not read.
const FILE_BYTES_MAX: u64 = 1 << 20;
/// Where Debian and Red Hat have the public CAs.
const SYSTEM_CAS: [&str; 2] =
    ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt"];

impl Client {
    /// A client of another cluster, for addresses with commas between them. Blocks on the disk.
    ///
    /// # Errors
    /// What is wrong with an address or with the file.
    pub fn of_source(
        addresses: &str,
        properties: Option<&Path>,
        limits: Limits,
    ) -> Result<Self, String> {
        let addresses = addresses.split(',').map(parse_address).collect::<Result<_, _>>()?;
        let client = Self::new(addresses, limits);
        let Some(file) = properties else { return Ok(client) };
        let security = Properties::read(file)?.security();
        let security = security.map_err(|why| format!("{}: {why}", file.display()))?;
        Ok(client.secured(security))
    }
}

/// Parses `host:port`. Like Kafka's clients, it ignores a prefix such as `SASL_SSL://`.
fn parse_address(given: &str) -> Result<Endpoint, String> {
    let without_protocol = given.rsplit_once("://").map_or(given, |(_, address)| address);
    match without_protocol.trim().parse::<Endpoint>() {
        Ok(address) if address.is_reachable() => Ok(address),
        _ => Err(format!("{given:?} is not an address like kafka-1:9092")),
    }
}

/// TLS and the header `Authorization` for a schema registry. Blocks on the disk.
///
/// # Errors
/// What is wrong with the file, or with one that it names.
pub fn registry_login(
    file: Option<&Path>,
    has_tls: bool,
) -> Result<(Option<Connector>, Option<Secret>), String> {
    let mut properties = match file {
        Some(file) => Properties::read(file)?,
        None => Properties::parse("", Path::new("")),
    };
    // A serializer may share its file with a producer, and then marks its own keys with this
    // prefix.
    properties.prefer("schema.registry.");
    let tls = if has_tls { Some(properties.tls()?) } else { None };
    Ok((tls, properties.authorization()))
}

/// The text of a file that may contain a password, without a byte order mark.
pub(crate) fn read(path: &Path) -> Result<Secret, String> {
    let failed = |why| format!("cannot read {}: {why}", path.display());
    let mut text = String::new();
    let file = File::open(path).map_err(failed)?;
    file.take(FILE_BYTES_MAX).read_to_string(&mut text).map_err(failed)?;
    Ok(Secret::new(text.trim_start_matches('\u{feff}').to_owned()))
}

/// The content of a properties file. It has no `Debug`, because it contains passwords.
struct Properties<'a> {
    /// The keys are in lower case.
    values: BTreeMap<String, String>,
    file: &'a Path,
}

impl<'a> Properties<'a> {
    fn read(file: &'a Path) -> Result<Self, String> {
        Ok(Self::parse(read(file)?.expose(), file))
    }

    fn parse(text: &str, file: &'a Path) -> Self {
        let is_comment = |line: &str| line.starts_with(['#', '!']);
        let lines: Vec<&str> =
            text.lines().map(str::trim).filter(|line| !is_comment(line)).collect();
        // A backslash at the end of a line continues it, unless the line is a comment.
        let joined = lines.join("\n").replace("\\\n", "");
        let mut values = BTreeMap::new();
        for line in joined.lines() {
            if let Some((key, value)) = line.split_once(['=', ':']) {
                values.insert(key.trim().to_lowercase(), value.trim().to_owned());
            }
        }
        Self { values, file }
    }

    /// Lets each key with `prefix` replace the same key without it.
    fn prefer(&mut self, prefix: &str) {
        let mut preferred = Vec::new();
        for (key, value) in &self.values {
            if let Some(key) = key.strip_prefix(prefix) {
                preferred.push((key.to_owned(), value.clone()));
            }
        }
        self.values.extend(preferred);
    }

    /// The value of the first of `keys` that is set. Java and librdkafka often differ in their
    /// keys.
    fn get(&self, keys: &[&str]) -> Option<&str> {
        keys.iter().find_map(|key| self.values.get(*key)).map(String::as_str)
    }

    /// The value in upper case; empty if it is not set.
    fn word(&self, keys: &[&str]) -> String {
        self.get(keys).unwrap_or_default().to_uppercase()
    }

    /// A relative path begins at the directory of the file.
    fn path(&self, keys: &[&str]) -> Option<PathBuf> {
        self.get(keys).map(|path| self.file.with_file_name(path))
    }

    fn security(&self) -> Result<Security, String> {
        match self.word(&["security.protocol"]).as_str() {
            "PLAINTEXT" => Ok(Security { tls: None, login: None }),
            "SSL" => Ok(Security { tls: Some(self.tls()?), login: None }),
            "SASL_PLAINTEXT" => Ok(Security { tls: None, login: Some(self.login()?) }),
            "SASL_SSL" => Ok(Security { tls: Some(self.tls()?), login: Some(self.login()?) }),
            _ => Err("set security.protocol to PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL".into()),
        }
    }

    fn tls(&self) -> Result<Connector, String> {
        let inline_pem =
            ["ssl.truststore.certificates", "ssl.keystore.key", "ssl.ca.pem", "ssl.key.pem"];
        if self.get(&inline_pem).is_some() {
            let why = "certificates must be files: set ssl.ca.location, ssl.certificate.location \
                       and ssl.key.location";
            return Err(why.into());
        }
        let system = || SYSTEM_CAS.iter().map(PathBuf::from).find(|path| path.is_file());
        let authority = self.path(&["ssl.ca.location", "ssl.truststore.location"]).or_else(system);
        let authority = authority.ok_or("set ssl.ca.location to a PEM file")?;
        let connector = match self.path(&["ssl.certificate.location", "ssl.keystore.location"]) {
            Some(certificate) => {
                // A key store has the key beside the certificate.
                let key = self.path(&["ssl.key.location"]).unwrap_or_else(|| certificate.clone());
                Connector::load(&Files { certificate, key, authority })
            }
            None => Connector::trusting(&authority),
        };
        connector.map_err(|why| why.to_string())
    }

    fn login(&self) -> Result<Login, String> {
        let user = self.credential("username");
        let password = self.credential("password").map(Secret::new);
        match self.word(&["sasl.mechanism", "sasl.mechanisms"]).as_str() {
            "PLAIN" => Ok(Login::Plain(user?, password?)),
            "SCRAM-SHA-256" => Ok(Login::Scram(Mechanism::ScramSha256, user?, password?)),
            "SCRAM-SHA-512" => Ok(Login::Scram(Mechanism::ScramSha512, user?, password?)),
            "OAUTHBEARER" => Ok(Login::Token(self.token_file()?)),
            _ => {
                let why = "set sasl.mechanism to PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or \
                           OAUTHBEARER; Kerberos and AWS_MSK_IAM are not supported";
                Err(why.into())
            }
        }
    }

    fn token_file(&self) -> Result<PathBuf, String> {
        let url = self.get(&["sasl.oauthbearer.token.endpoint.url"]).unwrap_or_default();
        let why = "tokens are read from a file: set sasl.oauthbearer.token.endpoint.url=file:/PATH";
        let path = url.strip_prefix("file:").ok_or(why)?;
        Ok(path.into())
    }

    /// The user name or the password, where librdkafka or else Java has it.
    fn credential(&self, name: &str) -> Result<String, String> {
        if let Some(value) = self.get(&[&format!("sasl.{name}")]) {
            return Ok(value.to_owned());
        }
        self.jaas_option(name)
            .ok_or_else(|| format!("set sasl.{name}, or {name}=\"...\" in sasl.jaas.config"))
    }

    /// An option of `sasl.jaas.config`, which looks like `Module required name="value";`.
    fn jaas_option(&self, name: &str) -> Option<String> {
        // A properties file doubles each backslash. What remains is quoted much as in a shell.
        let line = self.get(&["sasl.jaas.config"])?.replace("\\\\", "\\");
        let words = shlex::split(line.trim_end_matches(';'))?;
        let prefix = format!("{name}=");
        words.iter().find_map(|word| word.strip_prefix(&prefix)).map(str::to_owned)
    }

    /// The value of the HTTP header `Authorization`.
    fn authorization(&self) -> Option<Secret> {
        if let Some(user_info) = self.get(&["basic.auth.user.info"]) {
            let (user, password) = user_info.split_once(':').unwrap_or((user_info, ""));
            let encoded = walrus_login::plain::to_basic(user, &Secret::new(password.to_owned()));
            return Some(Secret::new(format!("Basic {encoded}")));
        }
        let token = self.get(&["bearer.auth.token"])?;
        Some(Secret::new(format!("Bearer {token}")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn login(text: &str) -> Result<String, String> {
        Ok(match Properties::parse(text, Path::new("/x")).security()?.login.unwrap() {
            Login::Scram(mechanism, user, password) => {
                format!("{} {user} {}", mechanism.name(), password.expose())
            }
            Login::Plain(user, password) => format!("PLAIN {user} {}", password.expose()),
            Login::Token(path) => path.display().to_string(),
        })
    }

    #[test]
    fn files_of_java_and_librdkafka_are_read_as_people_write_them() {
        for (rest, expected) in [
            ("sasl.mechanisms=plain\r\nsasl.username=a\r\nsasl.password=b=:#\r\n", "PLAIN a b=:#"),
            (
                "sasl.mechanism: SCRAM-SHA-512\nsasl.jaas.config=M required \\\r\n  username='a' \\\n  password=\"b; c\";",
                "SCRAM-SHA-512 a b; c",
            ),
            ("sasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=file:/t", "/t"),
        ] {
            assert_eq!(
                login(&format!("# a\\\nSecurity.Protocol = sasl_plaintext\n{rest}")).unwrap(),
                expected
            );
        }
    }

    #[test]
    fn an_error_names_the_property_and_repeats_no_value() {
        for (text, property) in [
            ("root:secret", "security.protocol"),
            ("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=secret", "sasl.mechanism"),
            (
                "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.password=secret",
                "sasl.username",
            ),
        ] {
            let why = login(text).unwrap_err();
            assert!(why.contains(property) && !why.contains("secret"), "{why}");
        }
    }
}
