//! Clients of groups that behave badly, by hand, on three nodes while a producer writes: they meet
//! named limits, the producer meets nothing, and a group that behaves continues.

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::Instant,
};

use anyhow::{Result, ensure};
use bytes::Bytes;
use walrus_testing::wait::{PATIENCE, eventually};
use walrus_tests::{
    Cluster, NodeSettings,
    offsets::{VERSION, commit_request, committed},
    raw::RawClient,
    reach::{Reach, load_on, verify},
};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        FindCoordinatorRequest, GroupId, JoinGroupRequest, JoinGroupResponse, OffsetCommitRequest,
        join_group_request::JoinGroupRequestProtocol,
    },
    protocol::StrBytes,
};

const TOPIC: &str = "written";
const MEMBERS_MAX: usize = 20;
const CLIENTS: usize = 8;
/// Members that each client tries to be.
const JOINS: usize = 100;
/// With this version of JoinGroup, a client first gets a member id, and then joins with it.
const WITH_ID: i16 = 7;
/// With this version, the first request makes the client a member.
const WITHOUT_ID: i16 = 3;

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

fn group(name: &str) -> GroupId {
    GroupId(text(name))
}

/// A connection to whoever coordinates the group.
fn to_coordinator(cluster: &Cluster, name: &str) -> Result<(i32, RawClient)> {
    let mut client = RawClient::connect(cluster.node(1).client_address())?;
    let id = eventually("a coordinator", || {
        let answer = client.ask(2, &FindCoordinatorRequest::default().with_key(text(name)))?;
        ensure!(answer.error_code == 0, "{answer:?}");
        Ok(answer.node_id.0)
    })?;
    Ok((id, RawClient::connect(cluster.node(id).client_address())?))
}

fn join_request(name: &str, member: &StrBytes) -> JoinGroupRequest {
    let protocol = JoinGroupRequestProtocol::default()
        .with_name(text("range"))
        .with_metadata(Bytes::from_static(b"\0\0\0\0\0\0\xff\xff\xff\xff"));
    JoinGroupRequest::default()
        .with_group_id(group(name))
        .with_member_id(member.clone())
        .with_protocol_type(text("consumer"))
        .with_protocols(vec![protocol])
        .with_session_timeout_ms(6_000)
        .with_rebalance_timeout_ms(6_000)
}

/// Whether an error code sends the client to look for the coordinator again.
fn is_elsewhere(code: i16) -> bool {
    let elsewhere = [
        ResponseError::NotCoordinator,
        ResponseError::CoordinatorNotAvailable,
        ResponseError::CoordinatorLoadInProgress,
    ];
    elsewhere.map(|error| error.code()).contains(&code)
}

/// Joins until whoever coordinates answers: on a busy machine that may be another one meanwhile.
fn join(
    cluster: &Cluster,
    client: &mut RawClient,
    name: &str,
    member: &StrBytes,
) -> Result<JoinGroupResponse> {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let joined = client.ask(WITH_ID, &join_request(name, member))?;
        if !is_elsewhere(joined.error_code) {
            return Ok(joined);
        }
        ensure!(Instant::now() < deadline, "nobody coordinates: {joined:?}");
        (_, *client) = to_coordinator(cluster, name)?;
    }
}

/// The error codes for [`JOINS`] joins of new members. Joins are answered when the group is ready, in
/// their order, so they are all sent before one is read.
fn join_many(cluster: &Cluster, name: &str, version: i16) -> Result<Vec<i16>> {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let (_, mut client) = to_coordinator(cluster, name)?;
        for _ in 0..JOINS {
            client.send(version, &join_request(name, &StrBytes::default()))?;
        }
        let mut codes = Vec::new();
        for _ in 0..JOINS {
            codes.push(client.answer::<JoinGroupRequest>(version)?.error_code);
        }
        if !codes.iter().copied().any(is_elsewhere) {
            return Ok(codes);
        }
        ensure!(Instant::now() < deadline, "nobody coordinates: {codes:?}");
    }
}

/// A client that takes member ids without using them, becomes as many members as it can, and says
/// nothing more. It joins without the ids, because an id expires after the session timeout, and on a
/// busy machine a client that floods the node waits that long for its turns.
fn storm(cluster: &Cluster, name: &str) -> Result<Vec<i16>> {
    let expected = [ResponseError::MemberIdRequired, ResponseError::GroupMaxSizeReached];
    for code in join_many(cluster, name, WITH_ID)? {
        ensure!(
            expected.map(|error| error.code()).contains(&code),
            "asked for an id: error {code}"
        );
    }
    join_many(cluster, name, WITHOUT_ID)
}

/// Many storm at once; how often each answer was given to their joins.
fn all_storm(cluster: &Cluster) -> Result<BTreeMap<i16, usize>> {
    thread::scope(|scope| {
        let storming: Vec<_> =
            (0..CLIENTS).map(|_| scope.spawn(|| storm(cluster, "storm"))).collect();
        let mut stormed = BTreeMap::new();
        for storm in storming {
            for code in storm.join().expect("no panic")? {
                *stormed.entry(code).or_insert(0) += 1;
            }
        }
        Ok(stormed)
    })
}

/// Commits as fast as it is answered, many at a time, until `stop`; answers the last offset that
/// was acknowledged and how many were refused.
fn flood(cluster: &Cluster, name: &str, stop: &AtomicBool) -> Result<(i64, usize)> {
    const AT_ONCE: i64 = 500;
    let (_, mut client) = to_coordinator(cluster, name)?;
    let mut next = 0;
    let mut acked = -1;
    let mut refused = 0;
    while !stop.load(Ordering::Relaxed) {
        let offsets = next..next + AT_ONCE;
        for offset in offsets.clone() {
            client.send(VERSION, &commit_request(name, TOPIC, offset, -1))?;
        }
        for offset in offsets {
            let answer = client.answer::<OffsetCommitRequest>(VERSION)?;
            match answer.topics[0].partitions[0].error_code {
                0 => acked = offset,
                _ => refused += 1,
            }
        }
        next += AT_ONCE;
    }
    Ok((acked, refused))
}

fn settings() -> NodeSettings {
    NodeSettings::with(&format!("groups: {{ offsets-partitions: 1, members-max: {MEMBERS_MAX} }}"))
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_storm_of_joins_and_a_flood_of_commits_cost_a_producer_nothing() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(folder.path(), 3, &settings())?;
    let load = load_on(&cluster, TOPIC, &[])?;
    load.until_more(2_000)?;
    let since = Reach::of(&cluster, TOPIC)?;
    let stop = AtomicBool::new(false);
    let (stormed, flooded) = thread::scope(|scope| -> Result<_> {
        let flooding: Vec<_> = (0..2)
            .map(|n| {
                scope.spawn({
                    let cluster = &cluster;
                    let stop = &stop;
                    move || flood(cluster, &format!("flood-{n}"), stop)
                })
            })
            .collect();
        let stormed = all_storm(&cluster).and_then(|stormed| {
            load.until_more(2_000)?;
            Ok(stormed)
        });
        // Whatever came of it: those that flood continue until they are told.
        stop.store(true, Ordering::Relaxed);
        let flooded: Result<Vec<_>> =
            flooding.into_iter().map(|flood| flood.join().expect("no panic")).collect();
        Ok((stormed?, flooded?))
    })?;
    println!("joins by answer {stormed:?}; floods (last acked, refused) {flooded:?}");
    let full = ResponseError::GroupMaxSizeReached.code();
    ensure!(stormed.contains_key(&full), "nobody met the limit: {stormed:?}");
    for (n, (acked, _)) in flooded.iter().enumerate() {
        let name = format!("flood-{n}");
        let (_, mut client) = to_coordinator(&cluster, &name)?;
        ensure!(*acked >= 0, "{name} committed nothing");
        ensure!(
            committed(&mut client, &name, TOPIC, true)? == (0, *acked),
            "{name}: a commit is lost"
        );
    }
    // Those that joined and said no more are out when their time is over: there is room again.
    let (_, mut client) = to_coordinator(&cluster, "storm")?;
    let joined = eventually("room in the group", || {
        let given = join(&cluster, &mut client, "storm", &StrBytes::default())?;
        ensure!(given.error_code != full, "it is still full");
        let joined = join(&cluster, &mut client, "storm", &given.member_id)?;
        ensure!(joined.error_code != full, "it is still full");
        Ok(joined)
    })?;
    ensure!(joined.error_code == 0, "nobody may join: {joined:?}");
    verify(load, &cluster, since)?;
    Ok(())
}

/// One try; false when the coordinator was another by the time that it was asked alone.
fn is_told_by_a_quorum_only(cluster: &Cluster) -> Result<bool> {
    let (coordinator, mut client) = to_coordinator(cluster, "readers")?;
    let answer = client.ask(VERSION, &commit_request("readers", TOPIC, 7, -1))?;
    if answer.topics[0].partitions[0].error_code != 0 {
        return Ok(false);
    }
    if committed(&mut client, "readers", TOPIC, true)? != (0, 7) {
        return Ok(false);
    }
    let others: Vec<_> = cluster.ids().into_iter().filter(|id| *id != coordinator).collect();
    for id in &others {
        cluster.node(*id).freeze()?;
    }
    // It still has its lease at the first request, but nobody can say that it is the only one.
    let surely = committed(&mut client, "readers", TOPIC, true)?;
    for id in &others {
        cluster.node(*id).thaw()?;
    }
    ensure!(surely.0 == ResponseError::NotCoordinator.code(), "told without a quorum: {surely:?}");
    Ok(true)
}

mod timing {
    use super::*;

    #[test]
    fn offsets_that_must_be_stable_are_told_by_a_quorum_only() -> Result<()> {
        let folder = tempfile::tempdir()?;
        let cluster = Cluster::start(folder.path(), 3, &settings())?;
        walrus_load::topic::create(
            &cluster.client(),
            &walrus_load::topic::Topics::one(TOPIC, 1),
            3,
            &[],
        )?;
        let deadline = Instant::now() + PATIENCE;
        // The lease of the partition may move while the cluster is young: then it is tried again.
        while !is_told_by_a_quorum_only(&cluster)? {
            ensure!(Instant::now() < deadline, "nobody coordinates for long enough");
        }
        Ok(())
    }
}
