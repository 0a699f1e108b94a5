//! A majority of the nodes is lost, and `walrusd recover` makes a cluster of the last one.

use std::{collections::BTreeMap, path::Path, rc::Rc};

use serde::Deserialize;
use walrus_admin_api::cut::PlannedCut;
use walrus_config::{RecoverCommand, StorageOutput};
use walrus_types::NodeId;

use super::{
    site::{Site, own_plan},
    witness::Witness,
};
use crate::{
    node::{DATA, DRIVE_BYTES, Node},
    operator::{act::Act, nodes, target::others},
    outcome::{Failure, Rule},
    run::Run,
    scenario::scenes::Script,
};

/// What `walrusd recover -o json` prints.
#[derive(Deserialize)]
struct Recovery {
    topics: BTreeMap<String, Vec<RecoveredRange>>,
    cuts: Vec<PlannedCut>,
}

#[derive(Deserialize)]
struct RecoveredRange {
    start: i64,
    end: i64,
}

pub(super) async fn play(
    run: &Rc<Run>,
    act: &Act<'_>,
    script: &Script,
    missed_steps: u32,
) -> Result<(), Failure> {
    let site = Site::own(run, own_plan(run, script), script).await?;
    let mut witness = Witness::start(&site, script).await?;
    witness.prepare(script).await?;
    let survivor = site.cluster.nodes().swap_remove(witness.random.index(3));
    let lost = others(&site.cluster, std::slice::from_ref(&survivor));
    let stopped = match witness.random.below(3) {
        0 => nodes::stop(&survivor).await?,
        1 => survivor.kill(),
        _ => survivor.cut_power(),
    };
    // With a single replica the witness would wait for the survivor.
    if script.replicas > 1 && missed_steps > 0 {
        witness.play_calmly(missed_steps).await?;
        witness.commit_offsets().await?;
    }
    let down: Vec<_> = lost.iter().map(|node| node.cut_power()).collect();
    for node in &lost {
        node.machine.mount(Path::new(DATA), DRIVE_BYTES);
        node.flags.replace(vec!["--join".to_owned(), site.cluster.peer_of(survivor.id)]);
    }
    let failed = |why: String| {
        Rule::OperationsEnd.broken(format!("{} is not recovered: {why}", survivor.name()))
    };
    recover(&survivor, None).await.map_err(failed)?;
    let plan = recover(&survivor, Some(survivor.id)).await.map_err(failed)?;
    act.took_effect_on(&survivor);
    let kept = plan.topics.get(&site.topic.name);
    let kept = kept.ok_or_else(|| failed(format!("its plan lacks {}", site.topic.name)))?;
    for (partition, RecoveredRange { start, end }) in (0..).zip(kept) {
        witness.keeps(partition, &(*start..*end));
    }
    witness.excuse(&plan.cuts);
    witness.ledger.divide_open();
    drop(stopped);
    site.ready(&survivor).await?;
    drop(down);
    Box::pin(witness.finish()).await?;
    site.close_after_loss().await
}

/// Without `confirm` this is a dry run.
async fn recover(survivor: &Node, confirm: Option<NodeId>) -> Result<Recovery, String> {
    let running = survivor.run_tool(move |config| {
        let command = RecoverCommand {
            dry_run: confirm.is_none(),
            confirm,
            with: Vec::new(),
            export: None,
            skip_bucket: false,
            output: StorageOutput::Json,
        };
        let mut printed = Vec::new();
        walrusd::tools::recover::run(&command, &config, &mut printed)?;
        Ok(serde_json::from_slice::<Recovery>(&printed)?)
    });
    running.await.map_err(|why| format!("{why:#}"))
}
