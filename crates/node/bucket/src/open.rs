//! Finds the store of a URL, and its credentials.

use std::{collections::BTreeMap, fmt, path::Path, sync::Arc, time::Duration};

use object_store::{
    Certificate, ObjectStore, RetryConfig, aws::AmazonS3Builder, azure::MicrosoftAzureBuilder,
    gcp::GoogleCloudStorageBuilder, local::LocalFileSystem, prefix::PrefixStore,
};

use crate::{
    BucketError,
    http::{Connector, default_options},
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
                .any(|it| name.starts_with(it))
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
        Ok(ours
            .filter_map(|(name, value)| Some((name.to_lowercase().parse().ok()?, value)))
            .collect())
    }

    fn connector(&self) -> Result<Connector, BucketError> {
        let read = |path: &String| {
            let unusable = |why: &dyn fmt::Display| {
                BucketError::Setup(format!("cannot use {path} as SSL_CERT_FILE: {why}"))
            };
            let pem = std::fs::read(path).map_err(|why| unusable(&why))?;
            let pem = pem.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&pem);
            let trusted = Certificate::from_pem_bundle(pem).map_err(|why| unusable(&why))?;
            if trusted.is_empty() {
                Err(unusable(&"it has no certificate in PEM format"))
            } else {
                Ok(trusted)
            }
        };
        Ok(Connector { trusted: self.variables.get("SSL_CERT_FILE").map(read).transpose()? })
    }

    pub(crate) fn open(&self, url: &Url) -> Result<Arc<dyn ObjectStore>, BucketError> {
        // Retries repeat a signature, which expires. The caller tries again later.
        let retry_timeout = Duration::from_secs(120);
        let retry = RetryConfig { max_retries: 4, retry_timeout, ..RetryConfig::default() };
        let invalid = |why: object_store::Error| BucketError::Setup(format!("{url}: {why}"));
        let store: Arc<dyn ObjectStore> = match url.scheme {
            Scheme::Folder => {
                let path = Path::new("/").join(&url.prefix);
                if let Err(why) = std::fs::read_dir(&path) {
                    let what = format!("the folder {} cannot be read: {why}", path.display());
                    return Err(BucketError::Setup(what));
                }
                let folder = LocalFileSystem::new_with_prefix(path).map_err(invalid)?;
                return Ok(Arc::new(folder.with_fsync(true).with_automatic_cleanup(false)));
            }
            Scheme::S3 => {
                let options = self.options("AWS_", S3_CREDENTIALS)?.into_iter();
                let new = options.fold(
                    AmazonS3Builder::new().with_client_options(default_options()),
                    |it, (k, v)| it.with_config(k, v),
                );
                let new = new.with_bucket_name(&url.bucket).with_retry(retry);
                Arc::new(new.with_http_connector(self.connector()?).build().map_err(invalid)?)
            }
            Scheme::Gcs => {
                let options = self.options("GOOGLE_", GCS_CREDENTIALS)?.into_iter();
                let new = GoogleCloudStorageBuilder::new().with_client_options(default_options());
                let new = options.fold(new, |it, (k, v)| it.with_config(k, v));
                let new = new.with_bucket_name(&url.bucket).with_retry(retry);
                Arc::new(new.with_http_connector(self.connector()?).build().map_err(invalid)?)
            }
            Scheme::Azure => {
                let options = self.options("AZURE_", AZURE_CREDENTIALS)?.into_iter();
                let new = MicrosoftAzureBuilder::new().with_client_options(default_options());
                let new = options.fold(new, |it, (k, v)| it.with_config(k, v));
                let new = new.with_container_name(&url.bucket).with_retry(retry);
                Arc::new(new.with_http_connector(self.connector()?).build().map_err(invalid)?)
            }
        };
        Ok(Arc::new(PrefixStore::new(store, url.prefix.as_str())))
    }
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
            ("s3://b", &[("AWS_ACCESS_KEY_ID", "hunter2")], Some("SecretAccessKey")),
            ("s3://b", &[("S3_ACCESS_KEY", "a"), ("S3_SECRET_KEY", "hunter2")], None),
            ("s3://b", &[("S3_ACCESS_KEY", "a"), ("SSL_CERT_FILE", "/dev/null")], Some("PEM")),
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
