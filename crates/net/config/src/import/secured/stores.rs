//! The keystore and the truststore of a listener with TLS, in the spellings of Kafka and of its
//! three images.

use std::path::{Path, PathBuf};

use super::{
    NO_CLASSES, Store, Stores,
    settings::{Settings, bitnami_file, read, read_text},
};
use crate::{
    ClientAuth,
    import::{
        given::Entry,
        listeners::{Protocol, words},
        translation::Translation,
    },
};

/// Apache's and Confluent's images look here for each `_FILENAME` and `_CREDENTIALS`.
const SECRETS_DIR: &str = "/etc/kafka/secrets";
const CLIENT_AUTH: &str = "ssl.client.auth";

/// Whether the clients of a listener are asked for a certificate.
pub(super) fn client_auth(
    translation: &mut Translation,
    settings: &mut Settings,
    listener: &str,
    protocol: Protocol,
) -> ClientAuth {
    let mut parse = |entry: Entry| {
        entry.value.parse().unwrap_or_else(|()| {
            translation.reject(&entry.label, "it is invalid", "use none, requested or required");
            ClientAuth::Required
        })
    };
    let own = settings.only_of_listener(listener, CLIENT_AUTH);
    let own = own.or_else(|| settings.get(&format!("tls.{listener}.client.auth"))).map(&mut parse);
    let default = if settings.is_bitnami { ClientAuth::Required } else { ClientAuth::None };
    let of_broker = settings.get(CLIENT_AUTH).or_else(|| settings.get("tls.client.auth"));
    let mut of_broker = of_broker.map_or(default, parse);
    // Kafka applies the setting without a prefix only to listeners without SASL.
    if protocol.has_sasl() {
        of_broker = ClientAuth::None;
    }
    match own {
        Some(own) if settings.is_exact(listener, CLIENT_AUTH) => own,
        // Kafka would overlook this spelling, so it must not take any protection away.
        Some(own) => own.max(of_broker),
        None => of_broker,
    }
}

/// `None` after an obstacle.
pub(super) fn of_listener(
    translation: &mut Translation,
    settings: &mut Settings,
    listener: &str,
    client_auth: ClientAuth,
) -> Option<Stores> {
    let mut finder = Finder { translation, settings, listener };
    finder.reject_restrictions();
    if !finder.has("keystore") {
        let next = format!("set {}", finder.translation.label("ssl.keystore.location"));
        let why = "it uses TLS and has no keystore";
        finder.translation.reject(&format!("the listener {listener}"), why, &next);
        return None;
    }
    let own = finder.store("keystore")?;
    if client_auth == ClientAuth::None {
        return Some(Stores { own, trusted: None });
    }
    if !finder.has("truststore") {
        let next = format!("set {}", finder.translation.label("ssl.truststore.location"));
        let why = "it asks clients for certificates, and has no truststore";
        finder.translation.reject(&format!("the listener {listener}"), why, &next);
        return None;
    }
    Some(Stores { own, trusted: Some(finder.store("truststore")?) })
}

/// Both stores of the listener by which Kafka's nodes reach each other, if it has both.
pub(super) fn of_nodes(
    translation: &mut Translation,
    settings: &mut Settings,
    listener: &str,
) -> Option<Stores> {
    let mut finder = Finder { translation, settings, listener };
    finder.reject_restrictions();
    if !finder.has("keystore") || !finder.has("truststore") {
        return None;
    }
    Some(Stores { own: finder.store("keystore")?, trusted: Some(finder.store("truststore")?) })
}

/// Where a store, or a part of it, is.
enum StoreLocation {
    Inline(Entry),
    /// A file, after the setting that names it.
    File(String, PathBuf),
}

struct Finder<'a> {
    translation: &'a mut Translation,
    settings: &'a mut Settings,
    listener: &'a str,
}

impl Finder<'_> {
    fn get(&mut self, name: &str) -> Option<Entry> {
        self.settings.of_listener(self.listener, name)
    }

    /// Rejects what would admit fewer clients than Walrus does.
    fn reject_restrictions(&mut self) {
        if let Some(entry) = self.get("ssl.engine.factory.class") {
            self.translation.reject(&entry.label, NO_CLASSES, "remove it");
        }
        if let Some(entry) = self.get("ssl.trustmanager.algorithm")
            && !["PKIX", "SUNX509"].contains(&entry.value.to_ascii_uppercase().as_str())
        {
            self.translation.reject(&entry.label, NO_CLASSES, "remove it");
        }
        if let Some(entry) = self.get("ssl.cipher.suites") {
            let why = "Walrus always offers AES-GCM and ChaCha20 with ECDHE, and no others";
            self.translation.reject(&entry.label, why, "remove it, if these are acceptable");
        }
        if let Some(entry) = self.get("ssl.enabled.protocols")
            && !words(&entry.value).iter().any(|version| version == "TLSV1.2")
        {
            let why = "Walrus always offers TLS 1.2 and 1.3, and no others";
            self.translation.reject(&entry.label, why, "add TLSv1.2, if it is acceptable");
        }
        let mut options = self.translation.given.entries.values();
        if let Some(entry) = options.find(|entry| entry.value.contains("checkRevocation=true")) {
            let label = entry.label.clone();
            let why = "Walrus does not ask CAs whether a certificate is revoked";
            self.translation.reject(&label, why, "remove checkRevocation");
        }
    }

    /// `kind` is `keystore` or `truststore`.
    fn has(&mut self, kind: &str) -> bool {
        !self.places(kind).is_empty()
    }

    fn store(&mut self, kind: &str) -> Option<Store> {
        let mut labels = Vec::new();
        let mut bytes = Vec::new();
        for place in self.places(kind) {
            if !bytes.is_empty() {
                bytes.push(b'\n');
            }
            match place {
                StoreLocation::Inline(entry) => {
                    bytes.extend(entry.value.bytes());
                    labels.push(entry.label);
                }
                StoreLocation::File(label, path) => {
                    bytes.extend(read(self.translation, &label, &path)?);
                    labels.push(path.display().to_string());
                }
            }
        }
        let key_password = if kind == "keystore" { self.password("key") } else { None };
        Some(Store {
            label: labels.join(" with "),
            bytes,
            password: self.password(kind),
            key_password,
        })
    }

    fn places(&mut self, kind: &str) -> Vec<StoreLocation> {
        let parts: &[&str] =
            if kind == "keystore" { &["key", "certificate.chain"] } else { &["certificates"] };
        let location = format!("ssl.{kind}.location");
        let file = |entry: Entry| StoreLocation::File(entry.label, entry.value.into());
        let has_inline = |finder: &mut Self| {
            let name = format!("ssl.{kind}.{}", parts[0]);
            finder.settings.only_of_listener(finder.listener, &name).is_some()
        };
        if !has_inline(self)
            && let Some(own) = self.settings.only_of_listener(self.listener, &location)
        {
            return vec![file(own)];
        }
        let inline = parts.iter().filter_map(|part| self.get(&format!("ssl.{kind}.{part}")));
        let inline: Vec<StoreLocation> = inline.map(StoreLocation::Inline).collect();
        if !inline.is_empty() {
            return inline;
        }
        match self.of_broker(&location, &format!("ssl.{kind}.filename")) {
            Some(StoreLocation::Inline(location)) => vec![file(location)],
            Some(in_secrets_dir) => vec![in_secrets_dir],
            None if self.settings.is_bitnami => self.of_bitnami(kind),
            None => Vec::new(),
        }
    }

    /// Kafka's setting `name`, or the file that the variable `of_image` names instead.
    fn of_broker(&mut self, name: &str, of_image: &str) -> Option<StoreLocation> {
        let in_secrets_dir = |entry: Entry| {
            StoreLocation::File(entry.label, Path::new(SECRETS_DIR).join(entry.value))
        };
        let of_image = self.settings.get(of_image).map(in_secrets_dir);
        let of_kafka = self.settings.get(name).map(StoreLocation::Inline);
        if self.settings.prefers_secrets_dir {
            of_image.or(of_kafka)
        } else {
            of_kafka.or(of_image)
        }
    }

    fn of_bitnami(&mut self, kind: &str) -> Vec<StoreLocation> {
        let format = self.settings.get("tls.type");
        let is_pem = format.is_some_and(|entry| entry.value.eq_ignore_ascii_case("PEM"));
        if kind == "truststore"
            && let Some(entry) = self.settings.get("tls.truststore.file")
        {
            return vec![StoreLocation::File(entry.label, entry.value.into())];
        }
        let endings: &[&str] = match (is_pem, kind) {
            (true, "keystore") => &["key", "pem"],
            (true, _) => &["pem"],
            (false, _) => &["jks"],
        };
        let paths =
            endings.iter().filter_map(|end| bitnami_file(&format!("certs/kafka.{kind}.{end}")));
        paths.map(|path| StoreLocation::File(format!("Bitnami's {kind}"), path)).collect()
    }

    /// `kind` is `keystore`, `truststore` or `key`.
    fn password(&mut self, kind: &str) -> Option<String> {
        let name = format!("ssl.{kind}.password");
        if let Some(own) = self.settings.only_of_listener(self.listener, &name) {
            return Some(own.value);
        }
        match self.of_broker(&name, &format!("ssl.{kind}.credentials")) {
            Some(StoreLocation::Inline(entry)) => Some(entry.value),
            Some(StoreLocation::File(label, path)) => read_text(self.translation, &label, &path),
            None => Some(self.settings.of_bitnami(self.translation, "certificate.password")?.value),
        }
    }
}
