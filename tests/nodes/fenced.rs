//! A node that the controller has fenced restarts inside its process. Nothing of its earlier broker
//! epoch may write to the disk after that.

use std::{
    fs,
    io::{Read as _, Write as _},
    net::TcpStream,
};

use anyhow::{Context as _, Result, ensure};
use walrus_testing::wait::{PATIENCE, eventually, until};
use walrus_tests::{Cluster, Node, NodeSettings, folder, raw::RawClient};
use walrus_wire::kafka_protocol::messages::DescribeClusterRequest;

/// The number of write-ahead logs that the process has open. Each has a thread.
fn open_logs(node: &Node) -> Result<usize> {
    let threads = fs::read_dir(format!("/proc/{}/task", node.pid()?))?;
    let name = |thread: fs::DirEntry| fs::read_to_string(thread.path().join("comm")).ok();
    Ok(threads.flatten().filter_map(name).filter(|name| name.trim() == "wal").count())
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

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn describe_cluster_lists_a_fenced_node_only_on_request() -> Result<()> {
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 3, &NodeSettings::default())?;
    cluster.node_mut(3).kill()?;
    let address = cluster.node(1).client_address();
    let listed = |with_fenced| -> Result<Vec<(i32, bool)>> {
        let request = DescribeClusterRequest::default().with_include_fenced_brokers(with_fenced);
        let brokers = RawClient::connect(address)?.ask(2, &request)?.brokers;
        Ok(brokers.iter().map(|broker| (broker.broker_id.0, broker.is_fenced)).collect())
    };
    let with_fenced: &[_] = &[(1, false), (2, false), (3, true)];
    for (asks_for_fenced, expected) in [(true, with_fenced), (false, &with_fenced[..2])] {
        eventually("the fence", || {
            let all = listed(asks_for_fenced)?;
            ensure!(all == expected, "with fenced nodes {asks_for_fenced}: {all:?}");
            Ok(())
        })?;
    }
    Ok(())
}

mod timing {
    use super::*;

    /// Two writers of the metadata log overwrite each other's entries.
    #[test]
    #[ignore = "takes seconds: .ci/full runs it"]
    fn a_fenced_node_closes_its_metadata_log_although_a_request_is_in_progress() -> Result<()> {
        let folder = folder()?;
        let cluster = Cluster::start(folder.path(), 3, &NodeSettings::default())?;
        let controller = cluster.controller()?;
        let victim =
            cluster.ids().into_iter().find(|id| *id != controller).context("three nodes")?;
        let node = cluster.node(victim);
        let starts = node.log().matches("ready after").count();
        let _request = begin_request(node)?;

        node.freeze()?;
        until("the fence", || {
            cluster.shown_by(controller).is_ok_and(|shown| shown.nodes.len() == 2)
        })?;
        node.thaw()?;
        until("the restart", || node.log().matches("ready after").count() > starts)?;
        let open = open_logs(node)?;
        ensure!(
            open == 2,
            "{open} logs are open, not one of records and one of metadata:\n{}",
            node.log()
        );
        Ok(())
    }
}
