//! A further disk of a node, which gets segments, is taken away and is given up.

use std::{fs, path::PathBuf};

use walrus_admin_api::{cut::PlannedCut, disk::DiskChanged, partition::Segment};
use walrus_types::NodeId;

use crate::{
    act::{
        retry::eventually,
        witnessed::{
            scene::{PARTITION, Scene, SegmentFiles},
            witness::{Halt, Witness},
        },
    },
    disks::Disk,
    error::Error,
};

/// A new disk has the fewest segments in use, so it gets one of the first few.
const ROLLS_MAX: u32 = 10;

pub(in crate::act::witnessed) struct NewDisk<'a> {
    scene: &'a Scene<'a>,
    disk: Disk<'a>,
    files: SegmentFiles,
    /// The segments that it had when it was taken away.
    lost: Vec<Segment>,
}

impl<'a> NewDisk<'a> {
    pub(super) async fn add(scene: &'a Scene<'a>, node: NodeId) -> Result<Self, Error> {
        let path = folder_on(scene, node).display().to_string();
        let disk = Disk { admin: scene.admin, node, path };
        disk.add().await?;
        Ok(Self { scene, disk, files: scene.segment_files().await?, lost: Vec::new() })
    }

    pub(super) async fn take_away(&mut self) -> Result<(), Error> {
        let folder = folder_on(self.scene, self.disk.node);
        for segment in self.scene.chain().await?.items {
            if self.files.has(&folder, &segment)? {
                self.lost.push(segment);
            }
        }
        fs::remove_dir_all(&folder).map_err(|why| Error::failed("cannot take the disk away", why))
    }

    pub(super) async fn give_up(&self) -> Result<DiskChanged, Error> {
        let topic = &self.scene.topic;
        let mut removed = self.disk.give_up().await?;
        // Version 0.3 names only the partition, so the offsets come from the segments on the disk.
        if removed.cuts.is_empty() && removed.effect.contains(&format!("{topic}/{PARTITION}")) {
            for segment in &self.lost {
                removed.cuts.push(PlannedCut {
                    topic: topic.clone(),
                    partition: PARTITION,
                    from: segment.base,
                    to: if segment.open { None } else { segment.end },
                    ..PlannedCut::default()
                });
            }
        }
        Ok(removed)
    }
}

/// Rolls and writes until the open segment is on the new disk.
pub(super) async fn roll_onto_new_disk(
    scene: &Scene<'_>,
    witness: &mut Witness<'_>,
) -> Result<(), Halt> {
    let files = scene.segment_files().await?;
    let what = format!("no segment of {} is on the new disk", scene.topic);
    for _ in 0..ROLLS_MAX {
        scene.roll().await?;
        witness.write().await?;
        let open = scene.open_segment().await?;
        // The records go to the write-ahead log first, so the file appears later.
        eventually(async || {
            if files.has(&scene.data_of(open.leader), &open)? {
                return Ok(());
            }
            Err(Error::failed(&what, "the open one has no file"))
        })
        .await?;
        if files.has(&folder_on(scene, open.leader), &open)? {
            return Ok(());
        }
    }
    Err(Error::failed(what, format_args!("{ROLLS_MAX} new ones went to other disks")).into())
}

fn folder_on(scene: &Scene<'_>, node: NodeId) -> PathBuf {
    scene.data_of(node).join(format!("disk-{}", scene.act.id))
}
