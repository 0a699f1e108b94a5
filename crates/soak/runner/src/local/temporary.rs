//! One node on this machine that goes with its directory.

use std::{
    collections::BTreeMap, env, fs, os::unix::fs::DirBuilderExt as _, path::PathBuf, process,
    time::Duration,
};

use walrus_admin_client::Client;
use walrus_playbook::spec::Local;

use super::{Needs, Node, NodeEnvironment, Ports};
use crate::{
    error::{Error, Kind},
    programs,
};

/// A cluster of one node on loopback. Dropping it kills the node and deletes its directory.
#[derive(Debug)]
pub struct TemporaryNode {
    node: Node,
    _folder: Folder,
}

#[derive(Debug)]
struct Folder(PathBuf);

impl Drop for Folder {
    fn drop(&mut self) {
        // It is in the directory for temporary files, which the system empties.
        drop(fs::remove_dir_all(&self.0));
    }
}

impl TemporaryNode {
    /// Starts the node, and waits until it is ready.
    ///
    /// # Errors
    /// This is not Linux, or `walrusd` is not found or does not start.
    pub async fn start() -> Result<Self, Error> {
        if !cfg!(target_os = "linux") {
            let what = "cannot start a temporary node";
            let why = "walrusd runs only on Linux";
            let next = "run this command on a Linux machine or in a container";
            return Err(Error::new(Kind::Refused, what, why).next(next));
        }
        let path = env::temp_dir().join(format!("walrus-node-{}", process::id()));
        let created = fs::DirBuilder::new().mode(0o700).create(&path);
        created
            .map_err(|why| Error::failed(format_args!("cannot create {}", path.display()), why))?;
        let folder = Folder(path);
        let settings = BTreeMap::from([("storage.wal-ring-bytes".into(), "64MiB".into())]);
        let local = Local { settings, ..Local::new(1) };
        let program = programs::find("walrusd")?;
        let ports = Ports::usual();
        let mut place = NodeEnvironment::new(&folder.0, &local, program, ports, Needs::default())?;
        let (id, addresses) = place.one_more()?;
        let peers = ["--peers".to_owned(), place.advertised(addresses)];
        let mut node = Node::new(place.setup(id, addresses, peers));
        node.spawn()?;
        node.ready().await?;
        Ok(Self { node, _folder: folder })
    }

    /// A client of its admin port.
    pub fn admin(&self, answer_max: Duration) -> Client {
        Client::new(vec![self.node.admin()], answer_max)
    }

    /// The last lines of its log.
    pub fn last_log_lines(&self) -> String {
        self.node.last_log_lines()
    }
}
