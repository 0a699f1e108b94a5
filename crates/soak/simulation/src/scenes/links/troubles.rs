//! The two clusters of the scene, and the faults that only this scene causes.
//!
//! No other event touches the network between two clusters, so this needs no `Run::layers`.

use std::{cell::Cell, convert::Infallible, future::pending, net::IpAddr, rc::Rc, time::Duration};

use walrus_machines::Link;

use super::site::Site;
use crate::{
    cluster::Cluster,
    node::{Guard, Node},
    operator::act::sleep_ms,
    run::Run,
    scenario::links::{Harm, Trouble},
};

pub(super) struct Sites {
    pub(super) main: Site,
    pub(super) second: Site,
    /// What a trouble does to the network between the clusters.
    by_trouble: Cell<Link>,
    /// What the story does to it. That comes first, because it is always a cut.
    by_story: Cell<Link>,
}

/// Disturbs the network between the clusters until it is dropped.
#[must_use]
pub(super) struct Disturbance<'a> {
    sites: &'a Sites,
    cause: &'a Cell<Link>,
}

impl Sites {
    pub(super) fn new(run: &Rc<Run>, second: &Rc<Cluster>) -> Self {
        Self {
            main: Site::new(run, &run.cluster),
            second: Site::new(run, second),
            by_trouble: Cell::new(Link::Healthy),
            by_story: Cell::new(Link::Healthy),
        }
    }

    /// Plays the troubles, and then waits for ever.
    pub(super) async fn suffer(&self, troubles: &[Trouble]) -> Infallible {
        for trouble in troubles {
            sleep_ms(trouble.after_ms).await;
            tracing::info!(?trouble, "the scene of links has a trouble");
            let mut held = Vec::new();
            let mut disturbance = None;
            let event = match trouble.harm {
                Harm::Kill { position } => {
                    held.extend(self.victims(position).iter().map(|node| node.kill()));
                    "links: kill"
                }
                Harm::PowerCut { position } => {
                    held.extend(self.cut_power(position));
                    "links: power cut"
                }
                Harm::Cut => {
                    disturbance = Some(self.disturb(&self.by_trouble, Link::Cut));
                    "links: cut"
                }
                Harm::Slow { delay_ms } => {
                    let slow = Link::Slow(Duration::from_millis(delay_ms));
                    disturbance = Some(self.disturb(&self.by_trouble, slow));
                    "links: slow network"
                }
                Harm::Reset => {
                    for [first, second] in self.pairs() {
                        self.main.run.world.reset_connections(first, second);
                    }
                    "links: reset"
                }
            };
            self.main.run.happened(event);
            sleep_ms(trouble.for_ms).await;
            drop(disturbance);
            drop(held);
        }
        pending().await
    }

    /// Cuts the clusters apart. Clients still reach both, and so does a node that joins later.
    pub(super) fn part(&self) -> Disturbance<'_> {
        self.disturb(&self.by_story, Link::Cut)
    }

    /// Cuts the power of a node of the second cluster, or of all its nodes.
    pub(super) fn cut_power(&self, position: Option<usize>) -> Vec<Guard> {
        self.victims(position).iter().map(|node| node.cut_power()).collect()
    }

    fn victims(&self, position: Option<usize>) -> Vec<Rc<Node>> {
        let nodes = self.second.cluster.nodes();
        match position {
            Some(position) => nodes.into_iter().cycle().skip(position).take(1).collect(),
            None => nodes,
        }
    }

    fn disturb<'a>(&'a self, cause: &'a Cell<Link>, link: Link) -> Disturbance<'a> {
        cause.set(link);
        self.renew_network();
        Disturbance { sites: self, cause }
    }

    fn renew_network(&self) {
        let link = match self.by_story.get() {
            Link::Healthy => self.by_trouble.get(),
            disturbed => disturbed,
        };
        let world = self.main.run.world;
        for [first, second] in self.pairs() {
            world.set_link(first, second, link);
            world.set_link(second, first, link);
        }
    }

    /// Each machine of the main cluster with each of the second one.
    fn pairs(&self) -> Vec<[IpAddr; 2]> {
        let mut pairs = Vec::new();
        for first in self.main.cluster.nodes() {
            for second in self.second.cluster.nodes() {
                pairs.push([first.machine.address(), second.machine.address()]);
            }
        }
        pairs
    }
}

impl Drop for Disturbance<'_> {
    fn drop(&mut self) {
        self.cause.set(Link::Healthy);
        self.sites.renew_network();
    }
}
