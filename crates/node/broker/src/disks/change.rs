//! An operator adds, drains or removes a disk. Repeating a change does no harm.

use std::{path::Path, sync::atomic::Ordering};

use walrus_admin_parts::{
    ApiError, Code,
    disk::{DiskChange, DiskRequest},
};
use walrus_host::fs;
use walrus_metadata::{Feature, Metadata};
use walrus_types::{ReplicaId, text::listed};

use super::{
    DiskError, Disks, Locks,
    delete::delete,
    has_empty_quarantine,
    list::{Entry, absolute},
    lost::only_replicas,
};

impl From<DiskError> for ApiError {
    fn from(why: DiskError) -> Self {
        refused(why.0)
    }
}

fn refused(why: impl Into<String>) -> ApiError {
    ApiError::new(Code::Refused, why.into())
}

impl Disks {
    /// Returns what was done, or for a dry run what would be. Blocks on the disks.
    ///
    /// # Errors
    /// Why not.
    pub fn change(
        &self,
        request: &DiskRequest,
        metadata: &Metadata,
        me: ReplicaId,
    ) -> Result<String, ApiError> {
        let DiskRequest { node, path: name, .. } = request;
        if !metadata.features().allows(Feature::Disks) {
            let why = "further disks need feature level 3";
            return Err(
                ApiError::new(Code::OlderNodes, why).hint("walrusctl cluster upgrade finish")
            );
        }
        if !Path::new(name).is_absolute() {
            return Err(ApiError::new(
                Code::BadRequest,
                format!("{name:?} is no absolute path on {node}"),
            ));
        }
        let mut locks = self.changing.lock();
        let locks =
            locks.as_mut().ok_or_else(|| ApiError::new(Code::Stopping, "the node is stopping"))?;
        self.change_locked(request, metadata, me, locks)
    }

    fn change_locked(
        &self,
        request: &DiskRequest,
        metadata: &Metadata,
        me: ReplicaId,
        locks: &mut Locks,
    ) -> Result<String, ApiError> {
        let DiskRequest { node, path: name, change, dry_run, .. } = request;
        let path = absolute(name.as_ref());
        let list = self.list();
        let Some(at) = list.find(&path) else { return self.change_unknown(request, &path, locks) };
        let entry = &list.disks[at];
        let members = self.stores.members();
        let member = members.iter().find(|member| member.path == path);
        let set = |change: &dyn Fn(&mut Entry)| {
            if *dry_run { Ok(()) } else { self.update(|list| change(&mut list.disks[at])) }
        };
        match (change, member) {
            (DiskChange::Remove, _) if at == 0 => {
                Err(refused(format!("{name} has the metadata of {node}"))
                    .hint("drain it, or replace the node"))
            }
            (DiskChange::Remove, Some(member)) => {
                let store = &member.store;
                if !member.drains
                    || store.segment_count() != Some(0)
                    || !has_empty_quarantine(store)
                {
                    return Err(refused(format!("{name} is not drained"))
                        .hint(format!("walrusctl disk drain {node} PATH")));
                }
                if !dry_run {
                    self.remove_drained(entry, locks)?;
                }
                Ok(format!("{node} no longer uses {name}, and deletes its directory there"))
            }
            (DiskChange::Remove, None) => {
                let lost = entry
                    .lost
                    .iter()
                    .flatten()
                    .copied()
                    .filter(|id| self.stores.loss(*id).is_some());
                self.remove_failed(request, entry, &only_replicas(metadata, me, lost))
            }
            (DiskChange::Drain, None) => Err(refused(format!("{name} has failed"))
                .hint(format!("walrusctl disk remove {node} PATH"))),
            (DiskChange::Drain, Some(_))
                if members.iter().all(|member| member.drains || member.path == path) =>
            {
                Err(refused(format!("{node} has no other disk that takes segments"))
                    .hint("add one, or drain the node"))
            }
            (DiskChange::Drain | DiskChange::Add, Some(member)) => {
                let drains = *change == DiskChange::Drain;
                set(&|entry| entry.drains = drains)?;
                self.stores.set_drains(&path, if *dry_run { member.drains } else { drains });
                Ok(if drains {
                    format!("{node} moves the segments of {name} to its other disks")
                } else {
                    takes(request)
                })
            }
            (DiskChange::Add, None) => {
                let next = format!("if it was replaced, first: walrusctl disk remove {node} PATH");
                let checked = entry.check_before_start(&self.site.dir, *node);
                checked.map_err(|why| refused(why).hint(next))?;
                set(&|entry| entry.failed = None)?;
                self.wants_restart.fetch_or(!dry_run, Ordering::Relaxed);
                Ok(format!(
                    "{node} hands its leaders over, and restarts within its process to open {name} again"
                ))
            }
        }
    }

    fn change_unknown(
        &self,
        request: &DiskRequest,
        path: &Path,
        locks: &mut Locks,
    ) -> Result<String, ApiError> {
        let DiskRequest { node, path: name, change, dry_run, .. } = request;
        match change {
            DiskChange::Add if !fs::is_dir(path) => {
                Err(refused(format!("{name} is not a directory on {node}"))
                    .hint("mount the disk there, and let the user of walrusd write to it"))
            }
            DiskChange::Add => {
                if !dry_run {
                    self.create(path, locks)?;
                    self.stores.each().for_each(|store| store.make_all_files());
                }
                Ok(takes(request))
            }
            DiskChange::Remove if self.list().removed.iter().any(|removed| removed == path) => {
                Ok(format!("{node} no longer uses {name}"))
            }
            DiskChange::Remove | DiskChange::Drain => {
                let why = format!("{node} has never used a disk {name}");
                Err(ApiError::new(Code::NotFound, why)
                    .hint("see walrusctl disk list, and the setting storage.more-data-dirs"))
            }
        }
    }

    fn remove_drained(&self, entry: &Entry, locks: &mut Locks) -> Result<(), ApiError> {
        let busy = || refused("one of its segments is still in use").hint("try again in a moment");
        let store = self.stores.remove(&entry.path).ok_or_else(busy)?;
        // It has nothing that a clean close would save.
        drop(store.close());
        locks.remove(&entry.path);
        self.forget(entry)?;
        delete(&self.site.folders(entry).0);
        Ok(())
    }

    fn remove_failed(
        &self,
        request: &DiskRequest,
        entry: &Entry,
        only: &[String],
    ) -> Result<String, ApiError> {
        let DiskRequest { node, path: name, dry_run, accept_data_loss, .. } = request;
        let names = listed(only.iter().cloned(), "");
        if !only.is_empty() && !accept_data_loss {
            let why = format!("{name} may have the only replicas of records of {names}");
            return Err(refused(why).hint("bring it back with walrusctl disk add").last_resort(
                "give them up with --accept-data-loss",
                format!("the records of {names} that only this disk has"),
            ));
        }
        if !dry_run {
            self.forget(entry)?;
        }
        let loss = if only.is_empty() {
            String::new()
        } else {
            format!("; its records of {names} are lost for good")
        };
        Ok(format!("{node} gives up {name}{loss}"))
    }

    fn forget(&self, entry: &Entry) -> Result<(), DiskError> {
        self.update(|list| {
            list.disks.retain(|listed| listed.id != entry.id);
            list.given_up.extend(entry.lost.iter().flatten());
            list.removed.push(entry.path.clone());
            list.removed_ids.insert(entry.id);
        })?;
        self.set_problem(&entry.path, None);
        if let Some(wal) = &entry.wal {
            delete(wal);
        }
        Ok(())
    }
}

fn takes(DiskRequest { node, path, .. }: &DiskRequest) -> String {
    format!("{node} puts new segments on {path}")
}
