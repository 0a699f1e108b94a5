//! The metadata of the node that recovers, as far as it is intact.

use std::sync::Arc;

use anyhow::{Context as _, Result, bail};
use walrus_admin_api::finding::count;
use walrus_config::Config;
use walrus_metadata::{Address, Addresses, Command, Register, Reply};
use walrus_raft::Stored;
use walrus_storage::disk::Disk;
use walrus_types::{BrokerEpoch, TimestampMs};

use crate::{data_dir::marks::Marks, tools::folder::Folder};

pub(super) struct OwnMetadata {
    pub(super) stored: Stored,
    /// The term and the index up to which no entry is missing.
    pub(super) last_entry: (u64, u64),
    /// Whether the files cannot be opened, so that the recovery has to set them aside.
    pub(super) is_damaged: bool,
    /// Why the node cannot start with this metadata by itself, for the plan.
    pub(super) problems: Vec<String>,
}

impl OwnMetadata {
    pub(super) fn read(folder: &Folder, config: &Config, now: TimestampMs) -> Result<Self> {
        let mut own = match folder.metadata() {
            Ok(Some(stored)) if stored.metadata.applied() > 0 => {
                let last_entry = (stored.term, stored.metadata.applied());
                Self { stored, last_entry, is_damaged: false, problems: Vec::new() }
            }
            Ok(_) if folder.identity.registered => {
                Self::salvage(folder, "its metadata log is missing")?
            }
            Ok(_) => bail!("this node has no metadata\n  next: use another one"),
            Err(why) if why.is_damage() => Self::salvage(folder, &why.to_string())?,
            Err(why) => return Err(why.into()),
        };
        let applied = own.stored.metadata.applied();
        if let Some(marks) = Marks::of_node(&folder.dir) {
            if marks.metadata_index > applied {
                let missing = count(marks.metadata_index - applied, "change");
                own.problems.push(format!("its metadata lacks at least the last {missing}"));
                // Versions of the metadata name objects in the bucket, so none is used again.
                own.stored.metadata.skip(marks.metadata_index);
            }
            if marks.doubt.metadata {
                own.problems.push(format!("its disk has gone back in time: {}", marks.doubt.why));
            }
        }
        own.register_if_unknown(folder, config, now)?;
        Ok(own)
    }

    /// A start or an interrupted recovery may have set the directory aside already.
    fn salvage(folder: &Folder, why: &str) -> Result<Self> {
        let dir = folder.dir.join("raft_meta");
        let disk: Arc<dyn Disk> = Arc::new(folder.disk.clone());
        disk.create_dir_all(&dir)?;
        let mut stored = Stored::salvage(&folder.disk, &dir)?;
        let mut problems = vec![why.to_owned()];
        for aside in walrus_raft::kept_aside(&disk, &dir)? {
            if stored.metadata.applied() == 0 {
                stored = Stored::salvage(&folder.disk, &aside)?;
                problems.push(format!("its metadata is read from {}", aside.display()));
            }
        }
        if stored.metadata.applied() == 0 {
            let all = "none of its metadata is left: all topics, users, ACLs and configs are lost";
            problems.push(all.to_owned());
        }
        let mut last_entry = (stored.term, stored.metadata.applied());
        if let Some(gaps) = stored.gaps {
            last_entry = gaps.after;
            problems.push(format!(
                "its metadata lacks {} after version {}, the later ones that depend on them, and \
                 all later changes of schemas",
                count(gaps.entries, "change"),
                gaps.after.1
            ));
        }
        Ok(Self { stored, last_entry, is_damaged: true, problems })
    }

    /// Only a member can recover, and the damage may have taken the registration of this node. Its
    /// next start corrects the addresses.
    fn register_if_unknown(
        &mut self,
        folder: &Folder,
        config: &Config,
        now: TimestampMs,
    ) -> Result<()> {
        let identity = &folder.identity;
        let metadata = &mut self.stored.metadata;
        if self.problems.is_empty() || metadata.node(identity.node_id).is_some() {
            return Ok(());
        }
        let advertised = config.raft.advertised();
        let peer = Address { host: advertised.host.as_str().to_owned(), port: advertised.port };
        let register = Command::Register(Register {
            node: identity.node_id,
            storage: identity.storage_id,
            broker_epoch: BrokerEpoch(1),
            cluster: identity.cluster_id.context("this node has never joined a cluster")?,
            rack: None,
            addresses: Addresses { client: peer.clone(), admin: peer.clone(), peer },
            at: now,
        });
        if let Reply::Registered(Err(why)) = metadata.apply(metadata.applied() + 1, &register) {
            bail!("what is left of the metadata does not belong to this node: {why}");
        }
        Ok(())
    }
}
