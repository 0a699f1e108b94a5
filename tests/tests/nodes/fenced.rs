//! A node that the controller has fenced restarts inside its process. Nothing of its earlier broker
//! epoch may write to the disk after that.

use std::{
    fs,
    io::{Read as _, Write as _},
    net::TcpStream,
};

use anyhow::{Context as _, Result, ensure};
use walrus_tests::{
    Cluster, Node, NodeSettings, folder,
    load::{PATIENCE, until},
};

/// How often the process has the first file of its metadata log open.
fn metadata_log_handles(node: &Node) -> Result<usize> {
    let handles = fs::read_dir(format!("/proc/{}/fd", node.pid()?))?;
    let files = handles.filter_map(|handle| fs::read_link(handle.ok()?.path()).ok());
    Ok(files.filter(|file| file.ends_with("raft_meta/wal/0000.wal")).count())
}

/// Sends a request without its body, and waits until its handler asks for that.
fn begin_request(node: &Node) -> Result<TcpStream> {
    let mut stream = TcpStream::connect(node.admin_address())?;
    stream.set_read_timeout(Some(PATIENCE))?;
    let headers = "Content-Type: application/json\r\nContent-Length: 2\r\nExpect: 100-continue";
    write!(stream, "POST /v1/plans HTTP/1.1\r\nHost: localhost\r\n{headers}\r\n\r\n")?;
    let mut status = [0; 12];
    stream.read_exact(&mut status)?;
    ensure!(&status == b"HTTP/1.1 100", "{}", String::from_utf8_lossy(&status));
    Ok(stream)
}

/// Two writers of the metadata log overwrite each other's entries.
#[test]
fn a_fenced_node_closes_its_metadata_log_although_a_request_is_in_progress() -> Result<()> {
    let folder = folder()?;
    let cluster = Cluster::start(folder.path(), 3, &NodeSettings::default())?;
    let controller = cluster.controller()?;
    let victim = cluster.ids().into_iter().find(|id| *id != controller).context("three nodes")?;
    let node = cluster.node(victim);
    let (before, starts) = (metadata_log_handles(node)?, node.log().matches("ready after").count());
    ensure!(before > 0, "the log is open");
    let _request = begin_request(node)?;

    node.freeze()?;
    until("the fence", || cluster.shown_by(controller).is_ok_and(|shown| shown.nodes.len() == 2))?;
    node.thaw()?;
    until("the restart", || node.log().matches("ready after").count() > starts)?;
    let after = metadata_log_handles(node)?;
    ensure!(after == before, "{before} handles before, {after} now:\n{}", node.log());
    Ok(())
}
