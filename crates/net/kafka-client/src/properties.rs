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
        let each = addresses.split(',').map(|given| {
            let address = given.rsplit("://").next().and_then(|it| it.trim().parse().ok());
            address
                .filter(Endpoint::is_reachable)
                .ok_or_else(|| format!("{given:?} is not an address like kafka-1:9092"))
        });
        let client = Self::new(each.collect::<Result<_, _>>()?, limits);
        let Some(file) = properties else { return Ok(client) };
        let security = Properties::parse(read(file)?.expose(), file).security();
        Ok(client.secured(security.map_err(|why| format!("{}: {why}", file.display()))?))
    }
}

/// TLS and the header `Authorization` for a schema registry. Blocks on the disk.
pub fn registry_login(
    file: Option<&Path>,
    has_tls: bool,
) -> Result<(Option<Connector>, Option<Secret>), String> {
    let text = file.map(read).transpose()?;
    let mut all =
        Properties::parse(text.as_ref().map_or("", Secret::expose), file.unwrap_or(Path::new("")));
    let own = all.values.iter().filter_map(|(key, it)| {
        Some((key.strip_prefix("schema.registry.")?.to_owned(), it.clone()))
    });
    all.values.extend(own.collect::<Vec<_>>());
    let basic = all.get(&["basic.auth.user.info"]).map(|both| {
        let (user, password) = both.split_once(':').unwrap_or((both, ""));
        format!("Basic {}", walrus_login::plain::to_basic(user, &Secret::new(password.to_owned())))
    });
    let login = basic.or(all.get(&["bearer.auth.token"]).map(|it| format!("Bearer {it}")));
    Ok((has_tls.then(|| all.tls()).transpose()?, login.map(Secret::new)))
}

pub(crate) fn read(path: &Path) -> Result<Secret, String> {
    let mut text = String::new();
    let read =
        File::open(path).and_then(|file| file.take(FILE_BYTES_MAX).read_to_string(&mut text));
    read.map_err(|why| format!("cannot read {}: {why}", path.display()))?;
    Ok(Secret::new(text.trim_start_matches('\u{feff}').to_owned()))
}

struct Properties<'a> {
    values: BTreeMap<String, String>,
    file: &'a Path,
}

impl<'a> Properties<'a> {
    fn parse(text: &str, file: &'a Path) -> Self {
        let lines = text.lines().map(str::trim).filter(|line| !line.starts_with(['#', '!']));
        let joined = lines.collect::<Vec<_>>().join("\n").replace("\\\n", "");
        let pairs = joined.lines().filter_map(|line| line.split_once(['=', ':']));
        Self {
            values: pairs
                .map(|(key, it)| (key.trim().to_lowercase(), it.trim().to_owned()))
                .collect(),
            file,
        }
    }

    fn get(&self, names: &[&str]) -> Option<&str> {
        names.iter().find_map(|name| self.values.get(*name)).map(String::as_str)
    }

    fn path(&self, names: &[&str]) -> Option<PathBuf> {
        self.get(names).map(|path| self.file.with_file_name(path))
    }

    fn security(&self) -> Result<Security, String> {
        let (has_tls, has_login) =
            match self.get(&["security.protocol"]).unwrap_or_default().to_uppercase().as_str() {
                "PLAINTEXT" => (false, false),
                "SSL" => (true, false),
                "SASL_PLAINTEXT" => (false, true),
                "SASL_SSL" => (true, true),
                _ => {
                    return Err(
                        "set security.protocol to PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL"
                            .into(),
                    );
                }
            };
        Ok(Security {
            tls: has_tls.then(|| self.tls()).transpose()?,
            login: has_login.then(|| self.login()).transpose()?,
        })
    }

    fn tls(&self) -> Result<Connector, String> {
        if self
            .get(&["ssl.truststore.certificates", "ssl.keystore.key", "ssl.ca.pem", "ssl.key.pem"])
            .is_some()
        {
            return Err("certificates must be files: set ssl.ca.location, ssl.certificate.location and ssl.key.location".into());
        }
        let system = || SYSTEM_CAS.iter().map(PathBuf::from).find(|path| path.is_file());
        let authority = self.path(&["ssl.ca.location", "ssl.truststore.location"]).or_else(system);
        let authority = authority.ok_or("set ssl.ca.location to a PEM file")?;
        let connector = match self.path(&["ssl.certificate.location", "ssl.keystore.location"]) {
            Some(certificate) => {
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
        Ok(match self.get(&["sasl.mechanism", "sasl.mechanisms"]).unwrap_or_default().to_uppercase().as_str() {
            "PLAIN" => Login::Plain(user?, password?),
            "SCRAM-SHA-256" => Login::Scram(Mechanism::ScramSha256, user?, password?),
            "SCRAM-SHA-512" => Login::Scram(Mechanism::ScramSha512, user?, password?),
            "OAUTHBEARER" => {
                let url = self.get(&["sasl.oauthbearer.token.endpoint.url"]);
                let path = url.and_then(|url| url.strip_prefix("file:"));
                Login::Token(path.ok_or("tokens are read from a file: set sasl.oauthbearer.token.endpoint.url=file:/PATH")?.into())
            }
            _ => return Err("set sasl.mechanism to PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER; Kerberos and AWS_MSK_IAM are not supported".into()),
        })
    }

    fn credential(&self, name: &str) -> Result<String, String> {
        let own = self.get(&[&format!("sasl.{name}")]).map(str::to_owned);
        let found = own.or_else(|| {
            let line = self.get(&["sasl.jaas.config"])?.replace("\\\\", "\\");
            let words = shlex::split(line.trim_end_matches(';'))?;
            words
                .iter()
                .find_map(|word| Some(word.strip_prefix(name)?.strip_prefix('=')?.to_owned()))
        });
        found.ok_or_else(|| format!("set sasl.{name}, or {name}=\"...\" in sasl.jaas.config"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn login(text: &str) -> Result<String, String> {
        Ok(match Properties::parse(text, Path::new("/x")).security()?.login.unwrap() {
            Login::Scram(mechanism, user, it) => {
                format!("{} {user} {}", mechanism.name(), it.expose())
            }
            Login::Plain(user, it) => format!("PLAIN {user} {}", it.expose()),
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
