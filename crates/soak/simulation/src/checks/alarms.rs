//! Crashes, partitions and an operator's work are no damage, so Walrus must not take them for it.

use crate::{
    operator::{act::eventually, quarantine},
    outcome::{Failure, Rule},
    run::Run,
};

/// These events take a drive away, and may bring it back older than its node.
const LOSSES: [&str; 2] = ["lose-drive", "empty-drive"];

pub(crate) async fn finish(run: &Run) -> Result<(), Failure> {
    if run.was_damaged() || LOSSES.iter().any(|event| run.has_happened(event)) {
        return Ok(());
    }
    for node in run.cluster.nodes() {
        if let Some(why) = node.doubt() {
            return Err(Rule::NoFalseAlarm.broken(format!("{} was unproven: {why}", node.id)));
        }
    }
    let attempt = async || quarantine::entries(&run.cluster).await;
    let entries = eventually(run, Rule::Recovery, "the quarantine is listed", attempt).await?;
    if let Some((node, entry)) = entries.first() {
        return Err(Rule::NoFalseAlarm.broken(format!("{node} has {entry:?} in its quarantine")));
    }
    run.count("runs without damage and without an alarm", 1);
    Ok(())
}
