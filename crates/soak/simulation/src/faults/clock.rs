//! Sets wall clocks wrong, and right again.

use walrus_admin_api::gc::{ResumeRequest, Resumed};

use crate::{
    layers::Layer,
    node::ADMIN_PORT,
    operator::act::{Act, eventually, sleep_ms},
    outcome::{Failure, Rule},
    run::Run,
    scenario::operations::Target,
};

/// Within this time a node has looked at its clock again.
const NOTICED_MS: u64 = 1500;

pub(super) async fn jump(act: &Act<'_>, target: &Target, ahead_ms: i64, for_ms: u64) {
    let nodes = target.nodes(&act.run.cluster).await;
    let layers = nodes.iter().map(|node| Layer::Clock { machine: node.machine.clone(), ahead_ms });
    let _laid = act.run.layers.lay(layers);
    act.took_effect(&nodes);
    sleep_ms(for_ms).await;
}

/// `walrusctl gc resume`. To a node whose clock was behind, the right time is a jump ahead.
pub(super) async fn resume_retention(run: &Run) -> Result<(), Failure> {
    sleep_ms(NOTICED_MS).await;
    let admin = run.cluster.admin();
    for node in run.cluster.nodes() {
        let at = node.endpoint(ADMIN_PORT);
        let attempt = async || {
            let resumed = admin.send_at::<Resumed>(&at, "/v1/gc/resume", &ResumeRequest {}).await;
            resumed.map_err(|why| why.to_string())
        };
        let wanted = format!("{} resumes retention", node.id);
        if eventually(run, Rule::OperationsEnd, &wanted, attempt).await?.pause.is_some() {
            run.count("pauses of retention that an operator ended", 1);
        }
    }
    Ok(())
}
