//! The further drives of a node: `walrusctl disk add`, `drain` and `remove`.

use std::{path::Path, rc::Rc, sync::Arc};

use walrus_admin_api::{
    disk::{DiskChange, DiskChanged, DiskList, DiskRequest, DiskState},
    plan::Wanted,
};
use walrus_admin_client::ClientError;
use walrus_machines::Drive;

use super::{
    act::{Act, eventually, sleep_ms},
    admin,
    partitions::roll_all,
};
use crate::{
    node::{DATA, DRIVE_BYTES, Node},
    outcome::{Failure, Rule},
    run::Run,
    scenario::operations::Target,
};

const ROUTE: &str = "/v1/disks";

/// A drive beside that of the data directory.
pub(crate) struct FurtherDrive<'a> {
    pub(crate) drive: Arc<Drive>,
    run: &'a Run,
    node: Rc<Node>,
    path: String,
}

pub(super) async fn use_for(act: &Act<'_>, target: &Target, for_ms: u64) -> Result<(), Failure> {
    let run = act.run;
    let _redundancy = run.redundancy.lock().await;
    let node = target.node(&run.cluster).await;
    let further = FurtherDrive::put_to_use(run, &node).await?;
    act.took_effect_on(&node);
    sleep_ms(for_ms).await;
    further.drain_and_remove().await
}

/// The drive with the data directory.
pub(crate) fn first_of(node: &Node) -> Arc<Drive> {
    node.machine.drive(Path::new(DATA)).expect("every node has a data drive")
}

/// The drives on which a node has or had segments.
pub(crate) fn all_of(node: &Node) -> Vec<Arc<Drive>> {
    let mut drives = Vec::new();
    while let Some(drive) = node.machine.drive(Path::new(&mount_point(drives.len()))) {
        drives.push(drive);
    }
    drives
}

/// No path is used twice, so that a request which arrives late cannot change a later drive.
fn mount_point(number: usize) -> String {
    if number == 0 { DATA.to_owned() } else { format!("/disk{number}") }
}

impl<'a> FurtherDrive<'a> {
    /// Mounts and adds a drive. Only new segments go there, so this also rolls all partitions.
    pub(crate) async fn put_to_use(run: &'a Run, node: &Rc<Node>) -> Result<Self, Failure> {
        let path = mount_point(all_of(node).len());
        let drive = node.machine.mount(Path::new(&path), DRIVE_BYTES);
        let further = Self { drive, run, node: Rc::clone(node), path };
        further.add().await?;
        roll_all(run).await?;
        Ok(further)
    }

    /// Has the node use the drive, also after it has failed.
    pub(crate) async fn add(&self) -> Result<(), Failure> {
        self.change(DiskChange::Add, Some(DiskState::Online)).await
    }

    pub(crate) async fn drain_and_remove(&self) -> Result<(), Failure> {
        let wanted = Wanted::DrainDisk { node: self.node.id, path: self.path.clone() };
        admin::carry_out(self.run, &wanted).await?;
        self.change(DiskChange::Remove, None).await
    }

    /// Repeats a change until the drive has the wanted state. A node that is killed may forget that
    /// it was about to open a failed drive again.
    async fn change(&self, change: DiskChange, wanted: Option<DiskState>) -> Result<(), Failure> {
        let attempt = async || {
            if self.has_state(wanted).await.is_err() {
                self.request(change).await.map_err(|why| why.to_string())?;
                self.has_state(wanted).await?;
            }
            Ok(())
        };
        let done = format!("{change:?} of {} on {} is done", self.path, self.node.id);
        eventually(self.run, Rule::OperationsEnd, &done, attempt).await
    }

    pub(crate) async fn request(&self, change: DiskChange) -> Result<DiskChanged, ClientError> {
        let node = self.node.id;
        let path = self.path.clone();
        let request = DiskRequest { node, path, change, accept_data_loss: false, dry_run: false };
        admin::send(self.run, ROUTE, &request).await
    }

    /// Whether the node reports this state. `None` means that it does not have the drive.
    pub(crate) async fn has_state(&self, wanted: Option<DiskState>) -> Result<(), String> {
        let list: DiskList = admin::get(self.run, ROUTE).await?;
        let report = list.items.into_iter().find(|report| report.node == self.node.id);
        let report = report.ok_or("the list of disks lacks the node")?;
        if let Some(why) = report.silent {
            return Err(why);
        }
        let disk = report.disks.iter().find(|disk| disk.path == self.path);
        if disk.map(|disk| disk.state) == wanted { Ok(()) } else { Err(format!("it is {disk:?}")) }
    }
}
