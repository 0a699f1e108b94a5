//! Links between the main cluster and a second one, through the admin API.
//!
//! ```text
//!  mirror, journey     two stories about records and group offsets
//!  application/        the story that also has schemas, retention, configs, a queue and access
//!  witness             the clients of one topic, with a ledger of what they were promised
//!  compare             a mirror against its source
//!  link, site          the requests to one link and to one cluster
//!  troubles            the faults of the second cluster, and those between the clusters
//! ```
//!
//! The scene does not take `Run::stage`, so each of its waits outlasts the other events.

mod application;
mod compare;
mod journey;
mod link;
mod mirror;
mod site;
mod troubles;
mod witness;

use std::rc::Rc;

use self::troubles::Sites;
use crate::{
    outcome::Failure,
    run::Run,
    scenario::{
        ClusterPlan,
        links::{LinkPlan, Story},
    },
};

impl LinkPlan {
    pub(crate) async fn play(&self, run: &Rc<Run>) -> Result<(), Failure> {
        let like_main = run.cluster.plan.clone();
        let plan = ClusterPlan { nodes: self.nodes, racks: Vec::new(), bucket: false, ..like_main };
        let second = run.add_cluster(plan);
        Box::pin(second.set_up(&[])).await?;
        let sites = Sites::new(run, &second);
        let story = async {
            match &self.story {
                Story::Mirror { pauses_ms } => Box::pin(mirror::play(&sites, pauses_ms)).await,
                Story::Journey(journey) => Box::pin(journey.play(&sites)).await,
                Story::Application(application) => Box::pin(application.play(&sites)).await,
            }
        };
        // A trouble that still lasts ends when its future is dropped.
        tokio::select! {
            biased;
            ended = story => ended?,
            never = Box::pin(sites.suffer(&self.troubles)) => match never {},
        }
        Box::pin(second.healthy()).await?;
        for node in second.nodes() {
            node.retire();
        }
        Ok(())
    }
}
