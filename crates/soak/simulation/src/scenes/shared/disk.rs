//! A further drive of a node, which breaks and is given up.

use std::{path::Path, sync::Arc};

use walrus_admin_api::{
    cut::PlannedCut,
    disk::{DiskChange, DiskChanged, DiskList, DiskRequest, DiskState},
};
use walrus_machines::{Drive, DriveFaults};
use walrus_metadata::Chain;
use walrus_types::NodeId;

use crate::{
    node::{DRIVE_BYTES, Node},
    outcome::Failure,
    scenes::site::Site,
};

const ROUTE: &str = "/v1/disks";
const PATH: &str = "/disk1";

pub(in crate::scenes) struct Disk<'a> {
    site: &'a Site,
    node: NodeId,
    drive: Arc<Drive>,
}

impl<'a> Disk<'a> {
    pub(super) async fn add(site: &'a Site, node: &Node) -> Result<Self, Failure> {
        let drive = node.machine.mount(Path::new(PATH), DRIVE_BYTES);
        let disk = Self { site, node: node.id, drive };
        disk.change(DiskChange::Add, Some(DiskState::Online)).await?;
        Ok(disk)
    }

    pub(super) fn break_drive(&self) {
        self.drive.set_faults(DriveFaults { is_broken: true, ..DriveFaults::default() });
    }

    /// Returns the result of the dry run, because the response to the removal itself may be lost.
    pub(super) async fn give_up(&self) -> Result<DiskChanged, Failure> {
        let plan = async || {
            self.has_state(Some(DiskState::Failed)).await?;
            self.send(&DiskRequest { dry_run: true, ..self.request(DiskChange::Remove) }).await
        };
        let planned = self.site.until("the loss of a disk is planned", plan).await?;
        let before = self.site.chains().await?;
        self.change(DiskChange::Remove, None).await?;
        if planned.cuts.is_empty() {
            // The node needs the producer state of segments that repair has not brought back yet.
            self.site.lead(self.node).await;
        } else {
            wait_until_made(self.site, &before, &planned.cuts).await?;
        }
        Ok(planned)
    }

    fn request(&self, change: DiskChange) -> DiskRequest {
        DiskRequest {
            node: self.node,
            path: PATH.to_owned(),
            change,
            accept_data_loss: change == DiskChange::Remove,
            dry_run: false,
        }
    }

    async fn send(&self, request: &DiskRequest) -> Result<DiskChanged, String> {
        let admin = self.site.cluster.admin();
        Box::pin(admin.send(ROUTE, request)).await.map_err(|why| why.to_string())
    }

    async fn change(&self, change: DiskChange, wanted: Option<DiskState>) -> Result<(), Failure> {
        let attempt = async || {
            if self.has_state(wanted).await.is_err() {
                self.send(&self.request(change)).await?;
                self.has_state(wanted).await?;
            }
            Ok(())
        };
        self.site.until(&format!("{change:?} of a disk of {} is done", self.node), attempt).await
    }

    /// Whether the node reports this state. `None` means that it does not have the disk.
    async fn has_state(&self, wanted: Option<DiskState>) -> Result<(), String> {
        let admin = self.site.cluster.admin();
        let list = Box::pin(admin.get::<DiskList>(ROUTE)).await.map_err(|why| why.to_string())?;
        let report = list.items.into_iter().find(|report| report.node == self.node);
        let report = report.ok_or("the list of disks lacks the node")?;
        if let Some(why) = report.silent {
            return Err(why);
        }
        let disk = report.disks.iter().find(|disk| disk.path == PATH);
        if disk.map(|disk| disk.state) == wanted { Ok(()) } else { Err(format!("it is {disk:?}")) }
    }
}

/// A node makes the cuts of a disk after its response, and until then a transaction may commit.
async fn wait_until_made(
    site: &Site,
    before: &[Arc<Chain>],
    cuts: &[PlannedCut],
) -> Result<(), Failure> {
    let attempt = async || {
        let chains = site.chains_now().await?;
        for cut in cuts.iter().filter(|cut| cut.topic == site.topic.name) {
            let index = usize::try_from(cut.partition.0).map_err(|why| why.to_string())?;
            if !is_made(&before[index], &chains[index], cut) {
                return Err(format!("{cut:?} is not made"));
            }
        }
        Ok(())
    };
    site.until("the records of the disk are given up", attempt).await
}

/// Compaction may already have replaced a gap.
fn is_made(before: &Chain, chain: &Chain, cut: &PlannedCut) -> bool {
    let Some(to) = cut.to else { return chain.open().key.epoch > before.open().key.epoch };
    let is_gap = chain.gaps().iter().any(|(_, gaps)| gaps.iter().any(|gap| gap.to == to));
    let is_compacted = chain.compaction_run() > before.compaction_run();
    to == cut.from || is_gap || is_compacted
}
