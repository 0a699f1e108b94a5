//! Prepares the cluster and its topics.

use std::{collections::BTreeMap, ops::RangeInclusive, path::Path, time::Duration};

use futures::future::join_all;
use walrus_admin_api::{
    bucket::TaskRequest,
    cluster::{ClusterStatus, SelfStatus},
};
use walrus_admin_client::Client;
use walrus_kafka_client::{
    Client as KafkaClient, Endpoint, Limits, NewTopic, ResponseError, Security,
};
use walrus_playbook::spec::{Commands, Existing, Fault, Kafka, Local, Playbook, Target, Topic};
use walrus_types::NodeId;

use crate::{
    admin,
    cluster::{Cluster, Member},
    error::{Error, Kind},
    local::{Needs, Node, NodeEnvironment, Ports, secured::USER},
    login,
    needs::{self, Injector},
    node_process::{NodeProcess, Remote},
    programs,
    undo::{Undo, Undos},
};

/// Time limit for the nodes to form a healthy cluster.
const JOINED_MAX: Duration = Duration::from_secs(180);
const HEALTHY_MAX: Duration = Duration::from_secs(30);
/// How long requests are retried while nodes are down.
const RETRY: Duration = Duration::from_secs(60);
const ANSWER_MAX: Duration = Duration::from_secs(10);

/// Starts or finds the cluster.
///
/// # Errors
/// The cluster is not found, or does not start.
pub async fn cluster(
    playbook: &Playbook,
    folder: &Path,
    admin: Option<Client>,
    ports: Option<RangeInclusive<u16>>,
) -> Result<Cluster, Error> {
    match &playbook.cluster {
        Target::Local(local) => {
            let ports = ports.map_or_else(Ports::usual, Ports::within);
            let uses =
                |who| needs::actions(playbook).any(|action| needs::injector(&action.fault) == who);
            let upgrade = needs::actions(playbook)
                .any(|action| matches!(action.fault, Fault::Upgrade { .. }));
            let needs =
                Needs { network: uses(Injector::Network), hooks: uses(Injector::Hooks), upgrade };
            start(local, folder, ports, needs).await
        }
        Target::Existing(Existing { commands, .. }) => {
            let admin = admin.ok_or_else(|| {
                Error::new(
                    Kind::Usage,
                    "cannot find the cluster",
                    "neither the playbook nor the command line names it",
                )
            })?;
            // Includes all nodes, as this one may be down later.
            let admin = admin.with_registered().await;
            let bootstrap = admin.kafka_addresses().await?;
            let bootstrap = bootstrap.iter().map(ToString::to_string).collect();
            found(bootstrap, Some(admin), commands).await
        }
        Target::Kafka(Kafka { bootstrap, commands }) => {
            found(bootstrap.clone(), None, commands).await
        }
    }
}

/// Connects to a running cluster.
async fn found(
    bootstrap: Vec<String>,
    admin: Option<Client>,
    commands: &BTreeMap<NodeId, Commands>,
) -> Result<Cluster, Error> {
    let security = login::of(admin.as_ref()).for_kafka();
    let kafka = kafka(&bootstrap)?.secured(security.clone());
    let racks: BTreeMap<NodeId, Option<String>> = match &admin {
        Some(admin) => {
            let status: ClusterStatus = admin.get("/v1/cluster").await?;
            status.members().map(|node| (node.node, node.rack.clone())).collect()
        }
        None => BTreeMap::new(),
    };
    let nodes = kafka.nodes().await?;
    if let Some(id) = commands.keys().find(|id| !nodes.contains_key(&id.0)) {
        let why = "this node is not in the cluster, or is not running";
        return Err(Error::new(
            Kind::Usage,
            format_args!("cannot use the playbook's commands for {id}"),
            why,
        ));
    }
    // The admin API names every listener of a node, also those with another security protocol. The
    // workloads get only the one that has just responded.
    let bootstrap = match &admin {
        Some(_) => nodes.values().map(ToString::to_string).collect(),
        None => bootstrap,
    };
    let members = nodes.into_iter().map(|(id, client)| {
        let id = NodeId(id);
        let commands = commands.get(&id).cloned().unwrap_or_default();
        let rack = racks.get(&id).cloned().flatten();
        let remote = Remote { id, commands, client, security: security.clone() };
        Member { id, rack, process: NodeProcess::Remote(Box::new(remote)).into() }
    });
    Ok(Cluster::new(kafka, bootstrap, admin, None, members.collect()))
}

async fn start(local: &Local, folder: &Path, ports: Ports, needs: Needs) -> Result<Cluster, Error> {
    let program = match &local.walrusd {
        Some(path) => path.into(),
        None => programs::find("walrusd")?,
    };
    let mut place = NodeEnvironment::new(folder, local, program, ports, needs)?;
    let places = (0..local.nodes).map(|_| place.one_more()).collect::<Result<Vec<_>, _>>()?;
    let peers: Vec<String> = places.iter().map(|(_, at)| place.advertised(*at)).collect();
    let peers = peers.join(",");
    let mut nodes = Vec::new();
    for (id, at) in &places {
        let others = ["--peers".to_owned(), peers.clone()];
        let mut node = Node::new(place.setup(*id, *at, others));
        node.spawn()?;
        nodes.push(node);
    }
    let ready = join_all(nodes.iter_mut().map(Node::ready)).await;
    ready.into_iter().collect::<Result<Vec<()>, _>>()?;
    let admin = Client::new(nodes.iter().map(Node::admin).collect(), ANSWER_MAX)
        .with_credentials(place.credentials());
    joined(&admin, places.len()).await?;
    let bootstrap: Vec<String> = places.iter().map(|(_, at)| place.bootstrap(*at)).collect();
    let mut kafka = kafka(&bootstrap)?;
    if let Some(secured) = &place.secured {
        secured.create_user(&admin).await?;
        kafka =
            kafka.secured(Security::new(None, Some((USER.to_owned(), secured.password.clone()))));
    }
    let members = nodes.into_iter().map(|node| member(node, &place)).collect();
    let bucket = place.bucket.clone();
    let cluster = Cluster::new(kafka, bootstrap, Some(admin), Some(place), members);
    // A small cluster may have permanent health findings.
    drop(cluster.healthy(HEALTHY_MAX).await);
    if let Some(url) = bucket {
        admin::bucket_task(cluster.admin()?, &TaskRequest::Add { url }).await?;
    }
    for (client, quotas) in &local.quotas {
        cluster.kafka.set_quotas(client, quotas).await?;
    }
    Ok(cluster)
}

/// Waits until all nodes have joined the cluster, and all voters are known.
pub(crate) async fn joined(admin: &Client, nodes: usize) -> Result<(), Error> {
    const POLL_EVERY: Duration = Duration::from_millis(100);
    let began = std::time::Instant::now();
    loop {
        let status = admin.get::<ClusterStatus>("/v1/cluster").await;
        let found = status.map(|status| {
            let serving = status.members().filter(|node| node.state.serves()).count();
            (serving, status.group)
        });
        match found {
            Ok((serving, group))
                if serving == nodes && (group.voters >= nodes as u64 || !group.lacks_voters()) =>
            {
                return Ok(());
            }
            found if began.elapsed() > JOINED_MAX => {
                let why = match found {
                    Ok((serving, group)) => {
                        let voters = group.voters;
                        format!("{serving} of {nodes} nodes are running, {voters} of them voters")
                    }
                    Err(why) => why.to_string(),
                };
                return Err(Error::failed("the nodes did not form a cluster", why));
            }
            _ => tokio::time::sleep(POLL_EVERY).await,
        }
    }
}

pub fn member(node: Node, place: &NodeEnvironment) -> Member {
    let id = node.setup.id;
    let rack = place.rack(id).map(str::to_owned);
    Member { id, rack, process: NodeProcess::Local(Box::new(node)).into() }
}

fn kafka(bootstrap: &[String]) -> Result<KafkaClient, Error> {
    let parsed = bootstrap.iter().map(|at| at.parse::<Endpoint>());
    let parsed = parsed.collect::<Result<Vec<_>, _>>();
    let parsed = parsed.map_err(|why| Error::new(Kind::Usage, "invalid bootstrap servers", why))?;
    if parsed.is_empty() {
        return Err(Error::new(
            Kind::Usage,
            "cannot find bootstrap servers",
            "the cluster reports none",
        ));
    }
    let limits = Limits { answer: ANSWER_MAX, retry: RETRY, ..Limits::default() };
    Ok(KafkaClient::new(parsed, limits))
}

/// The versions of the nodes, as far as known.
pub async fn versions(cluster: &Cluster) -> BTreeMap<NodeId, String> {
    let Some(admin) = &cluster.admin else { return BTreeMap::new() };
    let asking = admin.endpoints().iter().map(|at| admin.get_at::<SelfStatus>(at, "/v1/self"));
    let statuses = join_all(asking).await.into_iter().flatten();
    statuses.filter_map(|status| Some((status.identity?.node, status.version))).collect()
}

/// Creates the topics. After the run they are deleted, unless the whole cluster is.
///
/// # Errors
/// A topic exists, or cannot be created.
pub async fn topics(cluster: &Cluster, undos: &Undos, playbook: &Playbook) -> Result<(), Error> {
    let mirror =
        if let Target::Local(local) = &playbook.cluster { local.mirror.as_ref() } else { None };
    if let Some(name) =
        mirror.filter(|name| playbook.topics.iter().all(|topic| topic.name != **name))
    {
        return Err(Error::new(
            Kind::Usage,
            format_args!("cannot mirror {name}"),
            "the playbook has no such topic",
        ));
    }
    for topic in &playbook.topics {
        let Topic { name, partitions, replication_factor, config } = topic;
        let what = format!("cannot create topic {name}");
        let new = NewTopic {
            name: name.clone(),
            partitions: i32::try_from(*partitions).ok(),
            replication_factor: replication_factor.and_then(|copies| i16::try_from(copies).ok()),
            configs: config.clone(),
        };
        if mirror == Some(name) {
            crate::mirror::create(cluster, new).await?;
            continue;
        }
        match cluster.kafka.create_topic(&new, false).await {
            // Saved only after the creation: a topic that existed before must never be deleted.
            Ok(()) if cluster.place.is_none() => {
                let bootstrap = cluster.bootstrap.clone();
                let topic = name.clone();
                undos.add(Undo::Topic { bootstrap, topic })?;
            }
            Ok(()) => {}
            Err(why) if why.code() == Some(ResponseError::TopicAlreadyExists) => {
                let why =
                    "the topic exists, and its records would be mistaken for those of this run";
                let next = format!(
                    "use another topic in the playbook; last resort (loses all records of {name}): \
                     walrusctl topic delete {name}"
                );
                return Err(Error::new(Kind::Refused, what, why).next(next));
            }
            Err(why) => return Err(Error::new(Kind::Failed, what, why)),
        }
    }
    Ok(())
}
