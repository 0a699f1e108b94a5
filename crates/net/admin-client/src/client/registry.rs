//! The schema registry that belongs to a client's cluster.

use std::{path::Path, sync::Arc};

use futures::future::BoxFuture;
use walrus_admin_api::{
    escape,
    schema::{RegistryRequest, RegistryResponse},
};
use walrus_schema_client::{Error, Registry, Relay};

use crate::{Client, ClientError, Method};

impl Client {
    /// The registry that the settings of this client name, or else that of its cluster.
    ///
    /// # Errors
    /// As [`Registry::at`].
    pub fn registry(&self) -> Result<Registry, Error> {
        let settings = self.credentials().settings();
        match &settings.registry {
            Some(url) => Registry::at(url, settings.registry_config.as_deref().map(Path::new)),
            None => Ok(Registry::OfCluster(Arc::new(self.clone()))),
        }
    }
}

impl Relay for Client {
    fn pass_on(
        &self,
        request: RegistryRequest,
    ) -> BoxFuture<'_, Result<RegistryResponse, ClientError>> {
        Box::pin(async move {
            // Reads have a route of their own at the admin port, which every role may use.
            if request.method == Method::GET.as_str() {
                return self.get(&format!("/v1/schemas?path={}", escape(&request.path))).await;
            }
            self.send("/v1/schemas", &request).await
        })
    }
}
