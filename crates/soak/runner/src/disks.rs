//! The life of a further disk of a local node.

use std::{fs, time::Duration};

use serde_json::{Value, json};
use tokio::time::{Instant, sleep};
use walrus_admin_api::{
    disk::{DiskChange, DiskChanged, DiskList, DiskRequest, DiskState, NodeDisk},
    plan::{Wanted, Which},
};
use walrus_admin_client::Client;
use walrus_types::NodeId;

use crate::{
    admin::{carry_out, repeated},
    error::Error,
};

const ROUTE: &str = "/v1/disks";
const STEP_MAX: Duration = Duration::from_secs(60);
const LOOK_EVERY: Duration = Duration::from_millis(200);
/// Long enough for the node to roll its open segments away.
const FULL_FOR: Duration = Duration::from_secs(2);

/// A directory that is to be a disk of a node.
pub(crate) struct Disk<'a> {
    pub(crate) admin: &'a Client,
    pub(crate) node: NodeId,
    pub(crate) path: String,
}

impl Disk<'_> {
    /// It is added, fills and fails, by faults that `inject` sets. An empty one replaces it, and is
    /// drained and removed.
    pub(crate) async fn life<F: Future<Output = Result<(), Error>>>(
        &self,
        inject: impl Fn(Value) -> F,
    ) -> Result<String, Error> {
        self.add().await?;
        let number = self.used().await?.number;
        inject(json!({ "disk": { "number": number, "full": true } })).await?;
        self.is(DiskState::Full).await?;
        sleep(FULL_FOR).await;
        inject(json!({})).await?;
        self.is(DiskState::Online).await?;
        let lost = self.used().await?.segments.unwrap_or(0);
        inject(json!({ "disk": { "number": number, "fail_next_flush": true } })).await?;
        self.rolling("failed", |disk| disk.state == DiskState::Failed && disk.segments.is_none())
            .await?;
        self.change(DiskChange::Remove).await?;
        fs::remove_dir_all(&self.path)
            .map_err(|why| Error::failed("cannot empty the disk", why))?;
        self.add().await?;
        let moved = self.used().await?.segments.unwrap_or(0);
        self.change(DiskChange::Drain).await?;
        self.is(DiskState::Drained).await?;
        self.change(DiskChange::Remove).await?;
        Ok(format!(
            "a disk of {} was full, and failed with {lost} segments; the next was drained of {moved}",
            self.node
        ))
    }

    pub(crate) async fn add(&self) -> Result<(), Error> {
        fs::create_dir_all(&self.path)
            .map_err(|why| Error::failed("cannot create the disk", why))?;
        self.change(DiskChange::Add).await
    }

    /// Waits until batches are written to it.
    async fn used(&self) -> Result<NodeDisk, Error> {
        let before = self.is(DiskState::Online).await?.written_bytes;
        self.roll().await?;
        self.rolling("in use", |disk| {
            disk.segments > Some(0) && disk.written_bytes > before + (32 << 10)
        })
        .await
    }

    /// Only new segments come to the disk, and it may get idle ones: so this rolls again and again.
    async fn rolling(
        &self,
        what: &str,
        is_there: impl Fn(&NodeDisk) -> bool,
    ) -> Result<NodeDisk, Error> {
        let rolls = async {
            loop {
                sleep(2 * FULL_FOR).await;
                // The node may be restarting. What counts is whether the disk gets there.
                drop(self.roll().await);
            }
        };
        tokio::select! {
            disk = self.until(what, is_there) => disk,
            never = rolls => never,
        }
    }

    pub(crate) async fn roll(&self) -> Result<(), Error> {
        let wanted = Wanted::Rollover { which: Which::All, per_minute: 60_000 };
        carry_out(self.admin, wanted, "a playbook has added a disk").await?;
        Ok(())
    }

    async fn change(&self, change: DiskChange) -> Result<(), Error> {
        let node = self.node;
        let path = self.path.clone();
        let request = DiskRequest { node, path, change, accept_data_loss: false, dry_run: false };
        repeated(async || self.admin.send::<DiskChanged>(ROUTE, &request).await).await?;
        Ok(())
    }

    /// Forgets a failed disk with the only replicas that it has. Returns what the node says is lost.
    pub(crate) async fn give_up(&self) -> Result<DiskChanged, Error> {
        self.is(DiskState::Failed).await?;
        let request = DiskRequest {
            node: self.node,
            path: self.path.clone(),
            change: DiskChange::Remove,
            accept_data_loss: true,
            dry_run: false,
        };
        Ok(repeated(async || self.admin.send::<DiskChanged>(ROUTE, &request).await).await?)
    }

    async fn is(&self, state: DiskState) -> Result<NodeDisk, Error> {
        self.until(state.word(), |disk| disk.state == state).await
    }

    async fn until(
        &self,
        what: &str,
        is_there: impl Fn(&NodeDisk) -> bool,
    ) -> Result<NodeDisk, Error> {
        let until = Instant::now() + STEP_MAX;
        loop {
            let list = self.admin.get::<DiskList>(ROUTE).await;
            let own = list.map(|list| {
                list.items
                    .into_iter()
                    .flat_map(|node| node.disks)
                    .find(|disk| disk.path == self.path)
            });
            match own {
                Ok(Some(disk)) if is_there(&disk) => return Ok(disk),
                last if Instant::now() >= until => {
                    return Err(Error::failed(
                        format_args!("the disk of {} is not {what} after {STEP_MAX:?}", self.node),
                        format!("{last:?}"),
                    ));
                }
                _ => sleep(LOOK_EVERY).await,
            }
        }
    }
}
