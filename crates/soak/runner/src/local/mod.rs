//! Nodes that the runner starts on this machine.

pub(crate) mod files;
pub mod node;
pub mod ports;
pub mod secured;
mod settings;
mod temporary;

use std::{
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::Arc,
};

use walrus_admin_client::Credentials;
use walrus_playbook::spec::{BUCKET_FOLDER, Local};
use walrus_types::NodeId;

pub use self::{
    node::{Node, Setup, how, last_lines},
    ports::{Addresses, PORTS, PROXIED, Ports},
    secured::Secured,
    settings::SettingsFiles,
    temporary::TemporaryNode,
};
use crate::{
    error::Error,
    net::{Net, Pids},
};

/// What the playbook's faults need.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Needs {
    /// Proxies between the nodes.
    pub network: bool,
    /// The nodes' test hooks.
    pub hooks: bool,
    /// Nodes begin with an older program.
    pub upgrade: bool,
}

/// What all local nodes of a run share.
#[derive(Debug)]
pub struct NodeEnvironment {
    pub folder: PathBuf,
    /// `walrusd`.
    pub program: PathBuf,
    /// Free ports for further nodes.
    pub ports: Ports,
    /// Racks, given to the nodes in turn.
    pub racks: Vec<String>,
    /// The proxies between the nodes, if the playbook has network faults.
    pub net: Option<Arc<Net>>,
    pids: Pids,
    last: NodeId,
    /// Whether nodes have test hooks.
    pub has_hooks: bool,
    /// The URL of the nodes' bucket.
    pub bucket: Option<String>,
    pub secured: Option<Secured>,
    /// The source of a mirror.
    pub source: Option<Node>,
    settings: SettingsFiles,
}

impl NodeEnvironment {
    /// Creates the directories and writes the nodes' settings file.
    ///
    /// # Errors
    /// They cannot be written.
    pub fn new(
        folder: &Path,
        local: &Local,
        program: PathBuf,
        ports: Ports,
        needs: Needs,
    ) -> Result<Self, Error> {
        let pids = Pids::default();
        let failed = |why| Error::failed("cannot prepare the local nodes", why);
        for name in ["data", "nodes"] {
            fs::create_dir_all(folder.join(name)).map_err(failed)?;
        }
        let mut settings = local.settings.clone();
        if local.secured {
            settings
                .insert("security.super-users".into(), format!("User:{}", secured::USER).into());
        }
        let older = needs.upgrade.then_some(program.as_path());
        let settings = SettingsFiles::write(&folder.join("nodes"), &settings, older)?;
        let bucket = local.bucket.as_ref().map(|given| match given.as_str() {
            BUCKET_FOLDER => format!("file://{}", bucket_folder(folder).display()),
            url => url.to_owned(),
        });
        Ok(Self {
            bucket,
            secured: local.secured.then(|| Secured::new(&folder.join("data/tls"))).transpose()?,
            source: None,
            folder: folder.to_path_buf(),
            program,
            ports,
            racks: local.racks.clone(),
            net: needs.network.then(|| Arc::new(Net::new(Arc::clone(&pids)))),
            has_hooks: needs.hooks,
            pids,
            last: NodeId(0),
            settings,
        })
    }

    /// The directory of the nodes' data.
    pub fn data(&self) -> PathBuf {
        self.folder.join("data")
    }

    pub fn rack(&self, id: NodeId) -> Option<&str> {
        let at = usize::try_from(id.0 - 1).ok()?.checked_rem(self.racks.len())?;
        self.racks.get(at).map(String::as_str)
    }

    /// How to start a node. `others` are the flags that tell it about the other nodes.
    pub fn setup(&self, id: NodeId, addresses: Addresses, others: [String; 2]) -> Setup {
        let mut flags = Vec::from(others);
        if let Some(rack) = self.rack(id) {
            flags.extend(["--rack".to_owned(), rack.to_owned()]);
        }
        if self.net.is_some() {
            flags.extend(["--raft-advertise-host".to_owned(), PROXIED.to_string()]);
        }
        if self.has_hooks {
            flags.push("--enable-test-hooks".to_owned());
        }
        flags.extend(self.secured.iter().flat_map(|secured| secured.flags(addresses.client)));
        Setup {
            id,
            addresses,
            program: self.program.clone(),
            data_dir: self.data().join(id.to_string()),
            log: self.folder.join(format!("nodes/{id}.log")),
            flags,
            settings: Some(self.settings.clone()),
            pids: Arc::clone(&self.pids),
            credentials: self.credentials(),
        }
    }

    /// The login for the admin ports.
    pub fn credentials(&self) -> Credentials {
        self.secured.as_ref().map(|secured| secured.credentials.clone()).unwrap_or_default()
    }

    /// The address that Kafka clients use.
    pub fn bootstrap(&self, Addresses { client, .. }: Addresses) -> String {
        self.secured.as_ref().map_or(client, |_| secured::entrance(client)).to_string()
    }

    /// The peer address that other nodes use.
    pub fn advertised(&self, addresses: Addresses) -> String {
        let port = addresses.peer.port();
        let ip = if self.net.is_some() { PROXIED.into() } else { addresses.peer.ip() };
        format!("{ip}:{port}")
    }

    /// ID and addresses for one more node.
    ///
    /// # Errors
    /// No ports are free.
    pub fn one_more(&mut self) -> Result<(NodeId, Addresses), Error> {
        let addresses = self.ports.node()?;
        self.last = NodeId(self.last.0 + 1);
        if let Some(net) = &self.net {
            let front = SocketAddr::from((PROXIED, addresses.peer.port()));
            net.front(self.last, front, addresses.peer)?;
        }
        if let Some(secured) = &mut self.secured {
            secured.open(addresses.client)?;
        }
        Ok((self.last, addresses))
    }
}

/// The bucket that goes with the run in `folder`.
pub fn bucket_folder(folder: &Path) -> PathBuf {
    folder.join("data/bucket")
}
