//! The directories of a node that have a copy of its marks.

use std::path::PathBuf;

use super::{Disks, FLUSH_HANGS};
use crate::data_dir::marks::MarkDirectory;

#[derive(Debug)]
pub(crate) struct Directory {
    pub(crate) place: MarkDirectory,
    /// `None` while its disk is missing, has failed or hangs.
    pub(crate) path: Option<PathBuf>,
    /// Whether the node cannot start without it.
    pub(crate) is_essential: bool,
}

impl Disks {
    /// Those of the first disk come first.
    pub(crate) fn directories(&self) -> Vec<Directory> {
        let members = self.stores.members();
        let path = Some(self.site.dir.clone());
        let mut all = vec![Directory { place: MarkDirectory::Node, path, is_essential: true }];
        for entry in &self.known.lock().list.disks {
            let is_essential = entry.number == 0;
            let member = members.iter().find(|member| member.path == entry.path);
            let works = is_essential
                || member.is_some_and(|member| {
                    let flush_age = member.store.stats().wal.oldest_flush_age.unwrap_or_default();
                    member.store.failed().is_none() && flush_age < FLUSH_HANGS
                });
            let (segments, log) = self.site.folders(entry);
            let path = works.then_some(segments);
            all.push(Directory { place: MarkDirectory::Segments(entry.id), path, is_essential });
            if entry.wal.is_some() {
                let path = works.then_some(log);
                all.push(Directory { place: MarkDirectory::Log(entry.id), path, is_essential });
            }
        }
        all
    }
}
