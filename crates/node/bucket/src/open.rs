//! Finds the store of a URL, and its credentials.

use std::{collections::BTreeMap, fmt, path::Path, sync::Arc, time::Duration};

use object_store::{
    Certificate, ObjectStore, RetryConfig,
    aws::{AmazonS3Builder, AmazonS3ConfigKey},
    azure::MicrosoftAzureBuilder,
    client::HttpConnector as _,
    gcp::GoogleCloudStorageBuilder,
};
use walrus_host::fs;

use crate::{
    BucketError,
    http::{Connector, default_options},
    lifecycle,
    prefix::Prefixed,
    url::{Scheme, Url},
};

/// Other names of variables, with the usual ones.
const ALIASES: [(&str, &str); 5] = [
    ("S3_ACCESS_KEY", "AWS_ACCESS_KEY_ID"),
    ("S3_SECRET_KEY", "AWS_SECRET_ACCESS_KEY"),
    ("S3_ENDPOINT", "AWS_ENDPOINT_URL"),
    ("S3_REGION", "AWS_REGION"),
    ("AZURE_ACCOUNT_NAME", "AZURE_STORAGE_ACCOUNT_NAME"),
];

/// With one of these groups of variables the library does not ask the machine's metadata service.
const S3_CREDENTIALS: &[&[&str]] = &[
    &["AWS_ACCESS_KEY_ID"],
    &["AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN"],
    &["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"],
    &["AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"],
];
const GCS_CREDENTIALS: &[&[&str]] = &[
    &["GOOGLE_APPLICATION_CREDENTIALS"],
    &["GOOGLE_SERVICE_ACCOUNT"],
    &["GOOGLE_SERVICE_ACCOUNT_KEY"],
];
const AZURE_CREDENTIALS: &[&[&str]] = &[
    &["AZURE_STORAGE_ACCOUNT_KEY"],
    &["AZURE_STORAGE_SAS_TOKEN"],
    &["AZURE_CLIENT_SECRET", "AZURE_CLIENT_ID", "AZURE_TENANT_ID"],
    &["AZURE_FEDERATED_TOKEN_FILE", "AZURE_CLIENT_ID", "AZURE_TENANT_ID"],
];

/// Where credentials come from.
#[derive(Clone, Default)]
pub struct Access {
    variables: BTreeMap<String, String>,
    /// Whether the metadata service of the cloud's machine may be asked.
    instance: bool,
}

impl Access {
    /// Takes the variables of the stores from `environment`. Empty ones count as not set.
    pub fn new(environment: impl Iterator<Item = (String, String)>, instance: bool) -> Self {
        let is_ours = |name: &str| {
            ["AWS_", "S3_", "GOOGLE_", "AZURE_", "SSL_CERT_FILE"]
                .iter()
                .any(|prefix| name.starts_with(prefix))
        };
        let mut variables: BTreeMap<_, _> = environment
            .map(|(name, value)| (name, value.trim().to_owned()))
            .filter(|(name, value)| is_ours(name) && !value.is_empty())
            .collect();
        for (alias, name) in ALIASES {
            if let Some(value) = variables.remove(alias) {
                variables.entry(name.into()).or_insert(value);
            }
        }
        Self { variables, instance }
    }

    /// The variables with this prefix that the library knows, if they have credentials.
    fn options<K: std::str::FromStr>(
        &self,
        prefix: &str,
        credentials: &[&[&str]],
    ) -> Result<Vec<(K, &String)>, BucketError> {
        let is_set = |names: &&[&str]| names.iter().all(|name| self.variables.contains_key(*name));
        if !self.instance && !credentials.iter().any(is_set) {
            let names: Vec<_> = credentials.iter().map(|names| names[0]).collect();
            return Err(BucketError::Setup(format!(
                "walrusd has no credentials for the bucket: start it with one of {} in its \
                 environment, or set bucket.instance-credentials to use those of the machine",
                names.join(", ")
            )));
        }
        let ours = self.variables.iter().filter(|(name, _)| name.starts_with(prefix));
        let known = ours.filter_map(|(name, value)| {
            let key = name.to_lowercase().parse().ok()?;
            Some(check_value(name, value).map(|()| (key, value)))
        });
        known.collect()
    }

    fn connector(&self) -> Result<Connector, BucketError> {
        let read = |name: &str| {
            let Some(path) = self.variables.get(name) else { return Ok(None) };
            let unusable = |why: &dyn fmt::Display| {
                BucketError::Setup(format!("cannot use {path} as {name}: {why}"))
            };
            #[expect(clippy::disallowed_methods, reason = "certificates are real files")]
            let pem = std::fs::read(path).map_err(|why| unusable(&why))?;
            let pem = pem.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&pem);
            let trusted = Certificate::from_pem_bundle(pem).unwrap_or_default();
            if trusted.is_empty() {
                Err(unusable(&"it has no certificate in PEM format"))
            } else {
                Ok(Some(trusted))
            }
        };
        Ok(Connector {
            trusted: read("SSL_CERT_FILE")?,
            further: read("AWS_CA_BUNDLE")?.unwrap_or_default(),
        })
    }

    fn s3(&self, url: &Url) -> Result<AmazonS3Builder, BucketError> {
        let options = self.options("AWS_", S3_CREDENTIALS)?.into_iter();
        if self.variables.contains_key("AWS_ACCESS_KEY_ID")
            && !self.variables.contains_key("AWS_SECRET_ACCESS_KEY")
        {
            return Err(BucketError::Setup(
                "walrusd has AWS_ACCESS_KEY_ID: set AWS_SECRET_ACCESS_KEY too".into(),
            ));
        }
        let new = AmazonS3Builder::new().with_client_options(default_options());
        let new = options.fold(new, |builder, (key, value)| builder.with_config(key, value));
        Ok(new.with_bucket_name(&url.bucket).with_http_connector(self.connector()?))
    }

    /// The lifecycle rules that would delete or archive objects in this folder of the bucket.
    ///
    /// # Errors
    /// They cannot be read.
    pub async fn harmful_rules(&self, url: &Url, folder: &str) -> Result<Vec<String>, BucketError> {
        if url.scheme != Scheme::S3 {
            return Err(BucketError::Setup("Walrus reads only those of S3".into()));
        }
        if walrus_host_bucket::provided(&url.bucket).is_some() {
            return Ok(Vec::new());
        }
        let store = self.s3(url)?;
        let client = self.connector()?.connect(&default_options())?;
        let region = store.get_config_value(&AmazonS3ConfigKey::Region);
        let xml =
            lifecycle::read(&store.build()?, region.as_deref().unwrap_or("us-east-1"), &client)
                .await?;
        lifecycle::harms(&xml, &url.key(folder))
    }

    pub(crate) fn open(&self, url: &Url) -> Result<Arc<Prefixed>, BucketError> {
        // Retries repeat a signature, which expires. The caller tries again later.
        let retry_timeout = Duration::from_secs(120);
        let retry = RetryConfig { max_retries: 4, retry_timeout, ..RetryConfig::default() };
        let invalid = |why: object_store::Error| {
            let cause = std::error::Error::source(&why).unwrap_or(&why);
            BucketError::Setup(format!(
                "the variables of walrusd for {url} are wrong ({cause}): docs/bucket.md lists them"
            ))
        };
        let store: Arc<dyn ObjectStore> = match url.scheme {
            Scheme::Folder => {
                let path = Path::new("/").join(&url.prefix);
                if let Err(why) = fs::read_dir(&path) {
                    let what = format!("the directory {} cannot be read: {why}", path.display());
                    return Err(BucketError::Setup(what));
                }
                return Ok(Prefixed::new(walrus_host_bucket::in_dir(&path).map_err(invalid)?, ""));
            }
            _ if let Some(provided) = walrus_host_bucket::provided(&url.bucket) => provided,
            Scheme::S3 => Arc::new(self.s3(url)?.with_retry(retry).build().map_err(invalid)?),
            Scheme::Gcs => {
                let options = self.options("GOOGLE_", GCS_CREDENTIALS)?.into_iter();
                let new = GoogleCloudStorageBuilder::new().with_client_options(default_options());
                // Only a bulk deletion would need Google's JSON API, which compatible stores lack.
                let new = new.with_disable_bulk_delete(true);
                let new =
                    options.fold(new, |builder, (key, value)| builder.with_config(key, value));
                let new = new.with_bucket_name(&url.bucket).with_retry(retry);
                Arc::new(new.with_http_connector(self.connector()?).build().map_err(invalid)?)
            }
            Scheme::Azure => {
                let options = self.options("AZURE_", AZURE_CREDENTIALS)?.into_iter();
                let new = MicrosoftAzureBuilder::new().with_client_options(default_options());
                let new =
                    options.fold(new, |builder, (key, value)| builder.with_config(key, value));
                let new = new.with_container_name(&url.bucket).with_retry(retry);
                Arc::new(new.with_http_connector(self.connector()?).build().map_err(invalid)?)
            }
        };
        Ok(Prefixed::new(store, &url.prefix))
    }
}

/// The message never has the value, which may be a secret.
fn check_value(name: &str, value: &str) -> Result<(), BucketError> {
    let is_url = |uri: http::Uri| matches!(uri.scheme_str(), Some("http" | "https"));
    let is_endpoint = name.contains("ENDPOINT") && !name.contains("_USE_");
    let why =
        if ['"', '\''].iter().any(|quote| value.starts_with(*quote) && value.ends_with(*quote)) {
            "stands in quotes: remove them"
        } else if is_endpoint && !value.parse().is_ok_and(is_url) {
            "is no URL: write https://HOST:PORT, or http://HOST:PORT for a store without TLS"
        } else {
            return Ok(());
        };
    let alias =
        ALIASES.iter().find(|(_, usual)| *usual == name).map(|(alias, _)| format!(" (or {alias})"));
    Err(BucketError::Setup(format!("{name}{} of walrusd {why}", alias.unwrap_or_default())))
}

impl fmt::Debug for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.variables.keys()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_credentials_a_store_is_refused_before_any_request() {
        for (url, variables, refusal) in [
            ("s3://b", &[][..], Some("AWS_ACCESS_KEY_ID")),
            ("s3://b", &[("AWS_ACCESS_KEY_ID", "")], Some("no credentials")),
            ("s3://b", &[("AWS_WEB_IDENTITY_TOKEN_FILE", "/t")], Some("no credentials")),
            ("s3://b", &[("AWS_ACCESS_KEY_ID", "hunter2")], Some("AWS_SECRET_ACCESS_KEY")),
            ("s3://b", &[("AWS_ACCESS_KEY_ID", "'hunter2'")], Some("in quotes")),
            (
                "s3://b",
                &[("S3_ACCESS_KEY", "a"), ("S3_ENDPOINT", "host:9000")],
                Some("S3_ENDPOINT"),
            ),
            ("s3://b", &[("S3_ACCESS_KEY", "a"), ("S3_SECRET_KEY", "hunter2")], None),
            (
                "s3://b",
                &[("S3_ACCESS_KEY", "a"), ("S3_SECRET_KEY", "b"), ("SSL_CERT_FILE", "/dev/null")],
                Some("PEM"),
            ),
            ("gs://b", &[("AWS_ACCESS_KEY_ID", "a")], Some("GOOGLE_APPLICATION_CREDENTIALS")),
            ("az://b", &[("AZURE_CLIENT_SECRET", "hunter2")], Some("no credentials")),
        ] {
            let variables = variables.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned()));
            let access = Access::new(variables, false);
            let found = access.open(&url.parse().unwrap()).err().map(|why| why.to_string());
            assert!(!format!("{access:?} {found:?}").contains("hunter2"));
            assert_eq!(found.is_some(), refusal.is_some(), "{access:?}: {found:?}");
            assert!(found.zip(refusal).is_none_or(|(why, text)| why.contains(text)), "{access:?}");
        }
    }
}
