//! A node to which nobody can open a connection gives up its roles, and the others serve.

use std::{rc::Rc, slice};

use walrus_kafka_client::Isolation;

use super::{
    ask::{Asker, Reading},
    partition::Partition,
};
use crate::{
    node::Node,
    operator::target::others,
    outcome::{Failure, Rule},
    run::Run,
};

/// Judges the cluster after `shut` has been unreachable for a long time.
pub(crate) async fn judge(run: &Run, shut: &Rc<Node>) -> Result<(), Failure> {
    let broken = |what: String| {
        Rule::RolesMove.broken(format!("nobody can connect to {}, and {what}", shut.name()))
    };
    for node in others(&run.cluster, slice::from_ref(shut)) {
        let name = node.name();
        let controller = node.inspect(|operator| async move { operator.controller() }).await;
        match controller.flatten() {
            None => return Err(broken(format!("{name} does not serve"))),
            Some(id) if id == shut.id => return Err(broken("it is the controller".to_owned())),
            Some(_) => {}
        }
    }
    let mut asker = Asker::new();
    for partition in Partition::of_scenario(run) {
        let view = partition.view(&run.cluster).await;
        let view = view.ok_or_else(|| broken(format!("no node knows {partition}")))?;
        if view.chain.open().replicas.len() == 1 {
            continue;
        }
        let leader = view.leader(&run.cluster).map_err(broken)?;
        if leader.id == shut.id {
            return Err(broken(format!("it leads {partition}")));
        }
        let reading = Reading::of_leader(view.chain.log_start(), Isolation::Uncommitted);
        let fetched = asker.fetch(&leader, &partition, reading).await;
        fetched.map_err(|why| broken(format!("a new client cannot read {partition}: {why}")))?;
        run.count("unreachable: partitions read elsewhere", 1);
    }
    Ok(())
}
