//! Reads the public keys of the identity provider: at the start, at intervals, and when a token has
//! an unknown key. If that fails, the earlier keys stay in use.

use std::{path::Path, sync::Arc, time::Duration};

use anyhow::{Context as _, Result, anyhow, ensure};
use axum::body::{Body, to_bytes};
use reqwest::{Client, redirect::Policy};
use tokio::time::{sleep, timeout};
use tracing::{info, warn};
use walrus_admin_api::settings;
use walrus_config::{KeySetSource, OauthConfig};
use walrus_frontend::login::Provider;
use walrus_login::oauth::KeySet;
use walrus_tls::Connector;

/// The shortest time between two reads, so that clients cannot make the node flood the provider.
const PAUSE: Duration = Duration::from_secs(5);
const DOWNLOAD_MAX: Duration = Duration::from_secs(5);
const DOWNLOAD_BYTES_MAX: usize = 1 << 20;

/// Reads the keys, and keeps them current until the process ends.
///
/// # Errors
/// A file cannot be used. A provider that is down does not stop the node: other clients need it.
pub(crate) async fn start(config: &OauthConfig) -> Result<Arc<Provider>> {
    let provider = Arc::new(Provider::new(config.clone()));
    let Some(source) = config.key_set.clone() else { return Ok(provider) };
    check(config)?;
    let config = config.clone();
    let reader = Reader { source, config, provider: Arc::clone(&provider) };
    reader.refresh().await;
    tokio::spawn(reader.follow());
    Ok(provider)
}

/// Checks the files that the settings name, without a request to the provider.
///
/// # Errors
/// A file cannot be used.
pub(crate) fn check(config: &OauthConfig) -> Result<()> {
    let Some(source) = &config.key_set else { return Ok(()) };
    let usable = match source {
        KeySetSource::File(path) => read_file(path).map(drop),
        KeySetSource::Https { .. } => client(config).map(drop),
    };
    usable.with_context(|| format!("cannot use {source} as oauth.key-set"))
}

fn read_file(path: &Path) -> Result<KeySet> {
    Ok(KeySet::read(&settings::read(path)?)?)
}

/// Each download gets a new client, so that it has the CAs that are on disk now.
fn client(config: &OauthConfig) -> Result<Client> {
    let client = Client::builder()
        .user_agent(concat!("walrusd/", env!("CARGO_PKG_VERSION")))
        .redirect(Policy::none());
    let trusted = config.ca.as_deref().or_else(|| walrus_tls::system_cas()).context(
        "this machine has no list of trusted CAs; next: install ca-certificates, or set oauth.ca",
    )?;
    Ok(client.tls_backend_preconfigured(Connector::trusting(trusted)?.config()).build()?)
}

struct Reader {
    source: KeySetSource,
    config: OauthConfig,
    provider: Arc<Provider>,
}

impl Reader {
    async fn follow(self) {
        let interval = Duration::from_millis(self.config.refresh_ms).saturating_sub(PAUSE);
        loop {
            sleep(PAUSE).await;
            if self.provider.problem().is_none() {
                let _requested_or_due = timeout(interval, self.provider.refresh_requested()).await;
            }
            self.refresh().await;
        }
    }

    /// Reads the keys, and logs what has changed.
    async fn refresh(&self) {
        let read = self.read().await.map_err(|why| format!("{why:#}"));
        let source = &self.source;
        let have_changed = read.as_ref().is_ok_and(|keys| self.provider.set_keys(keys));
        let earlier = self.provider.set_problem(read.as_ref().err().cloned());
        match read {
            Ok(keys) => {
                if have_changed || earlier.is_some() {
                    info!(%source, keys = ?keys.ids(), "read the keys of the identity provider");
                }
            }
            Err(why) if earlier.as_ref() == Some(&why) => {}
            Err(why) => warn!(
                %source, why,
                "cannot read oauth.key-set: the node accepts only keys that it has read before, and \
                 tries again every {PAUSE:?}"
            ),
        }
    }

    async fn read(&self) -> Result<KeySet> {
        if let KeySetSource::File(path) = &self.source {
            return read_file(path);
        }
        let text = timeout(DOWNLOAD_MAX, self.download()).await.ok();
        let text = text.with_context(|| format!("no response within {DOWNLOAD_MAX:?}"))??;
        Ok(KeySet::read(&text)?)
    }

    async fn download(&self) -> Result<String> {
        let response = client(&self.config)?.get(self.source.to_string()).send().await;
        let response = response.map_err(|why| match walrus_tls::failure_in(&why) {
            Some(tls) if tls.is_unknown_ca() => {
                anyhow!("{}; next: name its CA in oauth.ca", tls.cause())
            }
            Some(tls) => tls.into(),
            None => anyhow!("no connection: {}", anyhow!(why.without_url()).root_cause()),
        })?;
        ensure!(response.status().is_success(), "the server returned {}", response.status());
        let body = to_bytes(Body::new(reqwest::Body::from(response)), DOWNLOAD_BYTES_MAX).await?;
        Ok(settings::text(&body)?)
    }
}
