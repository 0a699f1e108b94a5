//! Events with a topic of their own, most of which cut its log on purpose.
//!
//! A witness takes drawn steps before and after the cut, and its ledger says what consumers must get
//! then. Forks, undeletes and retention play amid the faults of the scenario. A scene that destroys
//! replicas has a small cluster of its own, on which the witness kills nodes between its steps.
//!
//! | file | job |
//! |---|---|
//! | `site.rs` | the cluster and the topic of a scene, and the operator's commands there |
//! | `witness.rs` | writes, ends transactions, rolls and reads |
//! | `ledger.rs` | remembers what was written, for the checker |
//! | `shared/` | the scenes that playbooks play too: fork, undelete, lost nodes, disks and objects |
//! | `restore.rs` | a restore from the bucket |
//! | `objects.rs` | harms objects of the bucket |
//! | `takeover.rs` | takes the bucket away from a cluster that still runs |
//! | `recover.rs` | a recovery from one node |
//! | `damage/` | damaged, missing and older files |
//! | `deposed.rs` | a leader that is replaced while its lease lasts |
//! | `overload.rs` | slow links, slow flushes and a CPU limit |
//! | `careless.rs` | a client that freezes, floods, reconnects or invents groups |
//! | `retention.rs` | retention, DeleteRecords, and a new topic with an old name |
//! | `growth.rs` | large metadata |
//! | `links/` | mirrors, promotions and failovers between two clusters |

mod careless;
mod damage;
mod deposed;
mod growth;
mod ledger;
mod links;
mod objects;
mod overload;
mod recover;
mod restore;
mod retention;
mod shared;
mod site;
mod takeover;
mod witness;

use std::rc::Rc;

use futures::FutureExt as _;
use walrus_scenes::Story;

use self::{site::Site, witness::Witness};
use crate::{
    checks::{readable, replica_lists},
    operator::act::Act,
    outcome::Failure,
    run::Run,
    scenario::scenes::{Scene, Script},
};

impl Scene {
    /// No scene holds `Run::stage`, because none is a fault of the scenario's cluster.
    pub(crate) async fn play(&self, run: &Rc<Run>) -> Result<(), Failure> {
        let act = &Act::new(run, self);
        let shared = |script, story| shared::play(run, act, script, story).boxed_local();
        let playing = match self {
            Self::NodesDown => readable::with_nodes_down(run).boxed_local(),
            Self::Uncut { script } => uncut(run, act, script).boxed_local(),
            Self::Fork { script } => shared(script, Story::Fork),
            Self::Undelete { script } => shared(script, Story::Undelete),
            Self::Retention { script, limit, recreates } => {
                retention::play(run, act, script, *limit, *recreates).boxed_local()
            }
            Self::UnsafeSeal { script } => shared(script, Story::UnsafeSeal),
            Self::GiveUpSegments { script } => shared(script, Story::LostSegments),
            Self::GiveUpDisk { script } => shared(script, Story::LostDisk),
            Self::SkipObject { script, harm } => shared(script, Story::SkippedObject(*harm)),
            Self::Restore { script, damage } => {
                restore::play(run, act, script, *damage).boxed_local()
            }
            Self::Recover { script, missed_steps } => {
                recover::play(run, act, script, *missed_steps).boxed_local()
            }
            Self::SecondFailure { script } => shared(script, Story::SecondFailure),
            Self::DamageFiles { script, plan } => {
                damage::play(run, act, script, plan).boxed_local()
            }
            Self::DeposedLeader { script, second_cut_ms } => {
                deposed::play(run, act, script, *second_cut_ms).boxed_local()
            }
            Self::Overload { script, strain } => {
                overload::play(run, act, script, *strain).boxed_local()
            }
            Self::GrowMetadata { seed, newcomer } => {
                growth::catch_up(run, act, *seed, *newcomer).boxed_local()
            }
            Self::ReplicaLists { seed, steps } => {
                replica_lists::play(run, act, *seed, *steps).boxed_local()
            }
            Self::Link { link } => link.play(run).boxed_local(),
        };
        playing.await
    }
}

async fn uncut(run: &Rc<Run>, act: &Act<'_>, script: &Script) -> Result<(), Failure> {
    let Some(site) = Site::shared(run, act, script).await? else { return Ok(()) };
    let mut witness = Witness::start(&site, script).await?;
    witness.play(script.steps).await?;
    act.took_effect(&[]);
    witness.finish().await
}
