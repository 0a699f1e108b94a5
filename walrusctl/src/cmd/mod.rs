//! The commands, one file per noun.

mod addresses;
mod brokers;
mod bucket;
mod bucket_list;
mod bundle;
mod client;
mod cluster;
pub(crate) mod completions;
mod config;
mod consume;
pub(crate) mod context;
mod context_file;
pub(crate) mod definition;
mod disk;
mod drill;
pub(crate) mod edit;
mod event;
mod features;
mod follow;
mod gate;
mod gc;
mod group;
pub(crate) mod history;
mod impact;
mod instances;
mod join_token;
mod kafka;
mod keys;
mod link;
pub(crate) mod login;
mod logs;
mod node;
pub(crate) mod observed;
mod one;
mod operation;
mod passwords;
mod pins;
pub(crate) mod playbook;
pub(crate) mod playbook_run;
mod playbook_runs;
mod playbook_sim;
mod principals;
mod produce;
mod produce_one;
mod quarantine;
mod quota;
mod raft;
mod rejections;
mod resize;
mod restart;
pub(crate) mod rollover;
mod schema;
mod security;
mod segment;
pub(crate) mod shell;
mod timeline;
pub(crate) mod tls;
mod topic;
mod trace;
mod txn;
mod undo;
pub(crate) mod version;
mod whoami;
mod why;

use walrus_admin_api::plan::Wanted;
use walrus_admin_client::Client;
use walrus_types::PartitionIndex;

use self::operation::Asked;

use crate::{
    cli::{Cluster, Command, Event, Gc, Group, Node, Playbook, Raft, Segment, Tls},
    failure::Failure,
    man,
    out::Console,
};

/// Runs a command that talks to the cluster.
///
/// # Errors
/// The command failed.
pub async fn run(command: Command, client: &Client, console: &Console) -> Result<(), Failure> {
    if client.observer().is_none() {
        return Box::pin(dispatch(command, client, console)).await;
    }
    match command {
        Command::Version { .. } => version::of_client(console),
        _ if !command.works_on_kafka() => Err(observed::only_walrus()),
        // The errors of a registry are not those of a broker.
        Command::Schema { verb } => Box::pin(schema::run_on_kafka(verb, client, console)).await,
        _ => Box::pin(dispatch(command, client, console)).await.map_err(observed::fitted),
    }
}

async fn dispatch(command: Command, client: &Client, console: &Console) -> Result<(), Failure> {
    match command {
        Command::Topic { verb } => topic::run(verb, client, console).await,
        Command::Produce(what) => produce::run(what, client, console).await,
        Command::Consume(what) => consume::run(what, client, console).await,
        Command::Why(question) => why::run(question, client, console).await,
        Command::Timeline(question) => timeline::run(question, client, console).await,
        Command::Follow(what) => Box::pin(follow::run(what, client, console)).await,
        Command::Trace(what) => trace::run(what, client, console).await,
        Command::Undo { entry, consent } => undo::run(entry, &consent, client, console).await,
        Command::Bundle { file, since } => bundle::run(&file, since, client, console).await,
        Command::Cluster { verb } => cluster::run(verb, client, console).await,
        Command::Node { verb } => node::run(verb, client, console).await,
        Command::Rollover(what) => rollover::run(what, client, console).await,
        Command::Segment { verb } => of_segment(verb, client, console).await,
        Command::Op { verb } => operation::op(verb, client, console).await,
        Command::Group { verb } => of_group(verb, client, console).await,
        Command::Config { verb } => config::run(verb, client, console).await,
        Command::Quota { verb } => quota::run(verb, client, console).await,
        Command::Export(what) => definition::export(what, client, console).await,
        Command::Diff(files) => definition::diff(files, client, console).await,
        Command::Apply(what) => definition::apply(what, client, console).await,
        Command::Impact(what) => impact::run(what, client, console).await,
        Command::Health(how) => cluster::run(Cluster::Health(how), client, console).await,
        Command::Status => cluster::run(Cluster::Status, client, console).await,
        Command::Bootstrap(how) => cluster::run(Cluster::Bootstrap(how), client, console).await,
        Command::Join(how) => cluster::run(Cluster::Join(how), client, console).await,
        Command::Remove(what) => node::run(Node::Remove(what), client, console).await,
        Command::Bucket { verb } => bucket::run(verb, client, console).await,
        Command::Txn { verb } => txn::run(verb, client, console).await,
        Command::Client { verb } => client::run(verb, client, console).await,
        Command::Link { verb } => Box::pin(link::run(verb, client, console)).await,
        Command::Schema { verb } => Box::pin(schema::run(verb, client, console)).await,
        Command::Disk { verb } => disk::run(client, console, verb).await,
        Command::Quarantine { verb } => Box::pin(quarantine::run(verb, client, console)).await,
        Command::Gc { verb: Gc::Status } => gc::status(client, console).await,
        Command::Gc { verb: Gc::Resume { node, consent } } => {
            gc::resume(client, console, node, &consent).await
        }
        Command::Event { verb: Event::List(which) } => event::list(client, console, which).await,
        Command::Event { verb: Event::Watch(which) } => {
            event::watch(client, console, which, client.answer_max()).await
        }
        Command::Raft { verb } => of_raft(verb, client, console).await,
        Command::Playbook { verb: Playbook::List } => playbook_runs::list(client, console).await,
        Command::Playbook { verb: Playbook::Stop { run, consent } } => {
            playbook_runs::stop(client, console, run, &consent).await
        }
        Command::User { verb } => security::user(verb, client, console).await,
        Command::Acl { verb } => security::acl(verb, client, console).await,
        Command::Tls { verb } => of_tls(verb, client, console).await,
        Command::Whoami => whoami::run(client, console).await,
        Command::Token { verb } => security::token(verb, client, console).await,
        Command::Version { client: true } => version::of_client(console),
        Command::Version { client: false } => version::of_all(client, console).await,
        Command::Man { dir } => man::write(dir.as_deref(), console),
        // `crate::run` has run these.
        Command::Context { .. }
        | Command::Login(_)
        | Command::Logout
        | Command::History { .. }
        | Command::Playbook { .. }
        | Command::Shell(_)
        | Command::Completions { .. }
        | Command::Complete(_) => Ok(()),
    }
}

async fn of_tls(verb: Tls, client: &Client, console: &Console) -> Result<(), Failure> {
    match verb {
        Tls::Revoke { serial, undo, consent } => {
            security::revoke(serial, !undo, &consent, client, console).await
        }
        Tls::Revoked => console.list(&client.get("/v1/revocations").await?, security::revocations),
        // `crate::run` has run the others, which need no cluster.
        _ => Ok(()),
    }
}

async fn of_raft(verb: Raft, client: &Client, console: &Console) -> Result<(), Failure> {
    match verb {
        Raft::Status => raft::status(client, console).await,
        Raft::Voters { nodes, how, .. } => {
            Asked::new(Wanted::SetVoters { nodes }, how).run(client, console).await
        }
        Raft::Transfer { node, how } => raft::transfer(client, console, node, how).await,
    }
}

async fn of_group(verb: Group, client: &Client, console: &Console) -> Result<(), Failure> {
    match verb {
        Group::List => group::list(client, console).await,
        Group::Get { group } => group::get(client, console, &group).await,
        Group::Reset { group, to, places, consent, bootstrap } => {
            group::reset(client, console, &group, &bootstrap, to, &places, &consent).await
        }
        Group::Delete { group, consent, bootstrap } => {
            group::delete(client, console, &group, &bootstrap, &consent).await
        }
        Group::DeleteOffsets(args) => group::delete_offsets::run(&args, client, console).await,
        Group::Release { group, place, offsets, consent } => {
            group::release(client, console, &group, place, offsets, &consent).await
        }
        Group::Resend { group, since, again, unverified, consent, bootstrap } => {
            let selection = group::Selection { since, again, unverified };
            group::resend(client, console, &group, &bootstrap, selection, &consent).await
        }
        Group::Copy { from, to, consent, bootstrap } => {
            group::copy(client, console, &from, &to, &bootstrap, &consent).await
        }
    }
}

async fn of_segment(verb: Segment, client: &Client, console: &Console) -> Result<(), Failure> {
    let one = |place, command| {
        segment::one(place, command).map(|(topic, index)| (topic.to_owned(), PartitionIndex(index)))
    };
    let asked = match verb {
        Segment::Chain { partition, limit } => {
            return segment::chain(client, console, &partition, limit).await;
        }
        Segment::Pins { topic } => return pins::show(client, console, topic.as_deref()).await,
        Segment::Unpin { partitions, all: _, consent } => {
            return pins::release(client, console, partitions, &consent).await;
        }
        Segment::MoveLeader { ref partition, to, how } => {
            let (topic, partition) = one(partition, "segment move-leader")?;
            Asked::new(Wanted::MoveLeader { topic, partition, to }, how)
        }
        Segment::GiveUp { ref partition, confirm, how } => {
            let (topic, partition) = one(partition, "segment give-up")?;
            let wanted = Wanted::GiveUpSegments { topic, partition };
            Asked::by_name(wanted, confirm, how)
        }
        Segment::UnsafeSeal { ref partition, node, confirm, how } => {
            let wanted = match partition {
                Some(partition) => {
                    let (topic, partition) = one(partition, "segment unsafe-seal")?;
                    Wanted::UnsafeSeal { topic, partition }
                }
                None => {
                    Wanted::UnsafeSealWithout { node: node.expect("clap asks for one of them") }
                }
            };
            Asked::by_name(wanted, confirm, how)
        }
    };
    asked.run(client, console).await
}
