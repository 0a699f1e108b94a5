//! Harms one replica of a segment amid the other faults, and waits until Walrus has healed it.
//!
//! The checks of the clients allow no loss, so another node must have all bytes of the file. The
//! scene `damage-files` has no such limit.

use std::path::Path;

use super::{
    damage::scrub_until,
    files::Victim,
    redundancy::{self, Files, intact_bytes},
};
use crate::{
    node::Node,
    operator::{
        act::{Act, sleep_ms, some_metadata},
        drives, partitions,
    },
    outcome::Failure,
    run::Run,
    scenario::{
        damage::{FileDamage, FileHarm},
        operations::Target,
    },
};

/// The files of open segments grow at different moments, so the other replica may be behind.
const ATTEMPTS_MAX: u32 = 10;
const ATTEMPT_EVERY_MS: u64 = 100;

pub(super) async fn harm(
    act: &Act<'_>,
    target: &Target,
    damage: FileDamage,
    for_ms: u64,
    down_ms: Option<u64>,
) -> Result<(), Failure> {
    if damage.all || damage.harm == FileHarm::MisdirectedWrite {
        act.skip("this damage may hit more than one file");
        return Ok(());
    }
    let run = act.run;
    let _redundancy = run.redundancy.lock().await;
    let node = target.node(&run.cluster).await;
    let earlier = drives::first_of(&node).snapshot();
    sleep_ms(for_ms).await;
    let metadata = redundancy::complete(run).await?;
    // A running node would continue to write to a deleted file, perhaps as the only replica.
    let may_delete = matches!(damage.harm, FileHarm::Missing | FileHarm::Older);
    let down = if down_ms.is_some() || may_delete { Some(node.kill()) } else { None };
    let drive = drives::first_of(&node);
    let victim = Victim { drive: &drive, earlier: &earlier, metadata: &metadata };
    let mut harmed = Vec::new();
    for _ in 0..ATTEMPTS_MAX {
        if victim.aim(damage).is_some_and(|path| is_elsewhere(run, &node, &path)) {
            harmed = victim.suffer(damage);
            break;
        }
        sleep_ms(ATTEMPT_EVERY_MS).await;
    }
    if harmed.is_empty() {
        act.skip("the node has no such segment that another node has too");
        return Ok(());
    }
    act.took_effect_on(&node);
    sleep_ms(down_ms.unwrap_or(0)).await;
    drop(down);
    sleep_ms(for_ms).await;
    // Damage that no read has met is found only by the scrub, which checks only sealed segments.
    partitions::roll_all(run).await?;
    let rolled = some_metadata(run).await?;
    let wanted = format!("{} has healed {harmed:?}", node.id);
    scrub_until(run, &wanted, async || redundancy::check_intact(&run.cluster, &rolled).await).await
}

/// Whether this is an intact segment, all of which another node has too.
fn is_elsewhere(run: &Run, node: &Node, path: &Path) -> bool {
    let content = drives::first_of(node).content(path).unwrap_or_default();
    if content.is_empty() || intact_bytes(&content) < content.len() {
        return false;
    }
    let name = redundancy::name_of(path);
    let mut others = run.cluster.nodes();
    others.retain(|other| other.id != node.id);
    others.iter().any(|other| {
        let files = Files::of(other);
        let copy = files.named(&name).and_then(|file| file.content());
        copy.is_some_and(|copy| copy.starts_with(&content))
    })
}
