//! A node to which nobody can open a connection gives up its roles, and the others serve.

use std::{rc::Rc, slice};

use crate::{
    node::Node,
    operator::target::others,
    outcome::{Failure, Rule},
    run::Run,
};

/// Judges the cluster after `shut` has been unreachable for a long time.
pub(super) async fn judge(run: &Run, shut: &Rc<Node>) -> Result<(), Failure> {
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
    let metadata =
        run.cluster.metadata().await.ok_or_else(|| broken("no node serves".to_owned()))?;
    for (id, chain) in metadata.partitions().filter(|(_, chain)| chain.open().replicas.len() > 1) {
        if chain.open().leader.node == shut.id || !metadata.is_led(chain) {
            return Err(broken(format!("no other node leads {id}")));
        }
        run.count("unreachable: partitions with another leader", 1);
    }
    Ok(())
}
