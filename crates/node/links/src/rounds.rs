//! The task of a link on each node. It copies what is not records: topics, configs, schemas and
//! access on the controller, and committed offsets on their coordinators.

use std::{
    mem::{replace, take},
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use tokio::time::{Instant, sleep};
use walrus_broker::disk;
use walrus_host::spawn_blocking;
use walrus_link::roles::RoleTrouble;

use crate::{
    access, compaction, groups, markers, role, schemas,
    source::{Halt, Source},
    state::{Links, Round},
    survey::{Mismatched, survey},
    topics::{self, Scope},
};

/// The interval for new topics and partitions, and for committed offsets.
const ROUND_EVERY: Duration = Duration::from_secs(5);
const CONFIGS_EVERY: Duration = Duration::from_secs(30);
/// The copies of the schemas begin this many times their duration apart, to spare the registry.
const SCHEMAS_SPACING: u32 = 10;

struct Rounds<'a> {
    links: &'a Links,
    source: &'a Source,
    configs_due: Instant,
    schemas_due: Instant,
    /// How long the last copy of the schemas took.
    schemas_took: Duration,
    /// What the last round has found, in the order of the names.
    mismatched: Vec<Mismatched>,
    /// What was wrong with the roles in the last round.
    role_trouble: Option<RoleTrouble>,
}

/// Runs until the task is aborted.
pub(crate) async fn run(links: &Links, source: &Source) {
    let now = Instant::now();
    let mut rounds = Rounds {
        links,
        source,
        configs_due: now,
        schemas_due: now,
        schemas_took: Duration::ZERO,
        mismatched: Vec::new(),
        role_trouble: None,
    };
    loop {
        check_disk(links).await;
        let mut round = links.rounds.lock().entry(source.name.clone()).or_default().clone();
        let problem = rounds.copy(&mut round).await.err();
        round.problem.set(&source.name, &"topics and groups", problem);
        links.rounds.lock().insert(source.name.clone(), round);
        sleep(ROUND_EVERY).await;
    }
}

/// Mirrors stop at twice the reserve of the disk, so that they do not take the room of clients.
async fn check_disk(links: &Links) {
    let broker = Arc::clone(&links.broker);
    let is_short = spawn_blocking(move || {
        let reserve_bytes = broker.config.storage.disk_reserve_bytes;
        disk::space(&broker.store).is_some_and(|space| space.free_bytes / 2 < reserve_bytes)
    });
    links.is_disk_short.store(is_short.await.unwrap_or(true), Ordering::Relaxed);
}

impl Rounds<'_> {
    /// Runs one round. A step that fails does not hold up the others; the first error is returned.
    async fn copy(&mut self, round: &mut Round) -> Result<(), Halt> {
        // What an earlier round has found may be over, also if this round cannot reach the source.
        round.mismatched.clear();
        round.role_trouble = None;
        let Self { links, source, .. } = *self;
        let is_controller = links.broker.controller.is_controller();
        if source.settings.is_paused || !is_controller {
            round.left_out.clear();
            round.access_left_out.clear();
            round.conflicts.clear();
        }
        if source.settings.is_paused {
            round.groups.pause();
            return Ok(());
        }
        let mut of_controller = Ok(());
        if is_controller {
            let of_topics = self.copy_topics(round).await;
            let of_access = access::copy(links, source).await;
            let of_access = of_access.map(|left_out| round.access_left_out = left_out);
            let of_schemas = self.copy_schemas(round).await;
            of_controller = of_topics.and(of_access).and(of_schemas);
        }
        let of_compaction = compaction::allow(&links.broker, source).await;
        let of_groups = groups::copy_all(links, source).await;
        of_controller.and(of_groups).and(of_compaction)
    }

    async fn copy_topics(&mut self, round: &mut Round) -> Result<(), Halt> {
        let Self { links, source, .. } = *self;
        let before = take(&mut self.mismatched);
        let trouble_before = self.role_trouble.take();
        let metadata = links.broker.metadata();
        let contact = source.contact(&links.broker).await?;
        let found = survey(&links.broker, source, &contact).await?;
        round.mismatched = lasting(&found.mismatched, &before);

        let of_role = role::settle(links, source, &contact, &found, &metadata).await;
        self.role_trouble = of_role.clone().unwrap_or_default();
        round.role_trouble = self.role_trouble.filter(|now| trouble_before == Some(*now));
        self.mismatched.clone_from(&found.mismatched);

        if Instant::now() < self.configs_due {
            // The list of the configs that are left out stays, because this copy reads none.
            topics::copy(links, source, &contact, &found, Scope::NewPartitions).await?;
        } else {
            round.left_out =
                topics::copy(links, source, &contact, &found, Scope::WithConfigs).await?;
            self.configs_due = Instant::now() + CONFIGS_EVERY;
            markers::trust(self.links, self.source).await?;
        }
        of_role.map(drop)
    }

    async fn copy_schemas(&mut self, round: &mut Round) -> Result<(), Halt> {
        let began = Instant::now();
        if began >= self.schemas_due {
            round.conflicts = schemas::copy(self.links, self.source).await?;
            // A single long copy, like the first, says nothing about the cost of the next.
            let before = replace(&mut self.schemas_took, began.elapsed());
            self.schemas_due = began + before.min(self.schemas_took) * SCHEMAS_SPACING;
        }
        Ok(())
    }
}

/// Leaves out what a planned switch passes through, unless the round `before` has found it too.
fn lasting(found: &[Mismatched], before: &[Mismatched]) -> Vec<Mismatched> {
    let mut lasting = Vec::new();
    for current in found {
        let earlier = before.binary_search_by_key(&&current.topic, |earlier| &earlier.topic);
        let has_lasted = earlier.is_ok_and(|index| before[index] == *current);
        if has_lasted || !current.mismatch.is_part_of_switch() {
            lasting.push(current.clone());
        }
    }
    lasting
}
