//! Somebody who may use the console: the holder of the token, or a user who has logged in.

use std::{
    collections::VecDeque,
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use subtle::ConstantTimeEq as _;
use uuid::Uuid;
use walrus_login::Secret;

use super::hub::Hub;
use crate::{
    app::{App, Target, guard::Guard},
    source::change::Proposal,
};

/// The plans that wait for a confirmation; the oldest is dropped. Each has a thread.
const PLANS_MAX: usize = 8;
/// An older plan may say little about the cluster.
const PLAN_AGE_MAX: Duration = Duration::from_secs(10 * 60);

pub(super) struct Visitor {
    /// `None` for the holder of the token.
    pub(super) user: Option<String>,
    pub(super) hub: Arc<Hub>,
    target: Target,
    /// The contexts that this visitor can switch to.
    pub(super) contexts: Vec<String>,
    /// The endpoint of the console's first cluster, if no context names that.
    pub(super) first_endpoint: Option<String>,
    pub(super) guard: Mutex<Guard>,
    plans: Mutex<VecDeque<KeptPlan>>,
    /// It is held while a bundle is written.
    pub(super) bundling: Mutex<()>,
}

struct KeptPlan {
    id: Uuid,
    made_at: Instant,
    proposal: Proposal,
}

impl Visitor {
    pub(super) fn new(user: Option<String>, hub: Arc<Hub>, target: Target) -> Self {
        let guard = Mutex::new(target.guard());
        Self {
            user,
            hub,
            target,
            contexts: Vec::new(),
            first_endpoint: None,
            guard,
            plans: Mutex::default(),
            bundling: Mutex::default(),
        }
    }

    /// A console with the present data and the lock of this visitor.
    pub(super) fn present(&self, deadline: Instant) -> App {
        self.own(self.hub.present(deadline))
    }

    pub(super) fn own(&self, mut app: App) -> App {
        app.target = self.target.clone();
        app.contexts.clone_from(&self.contexts);
        app.guard = self.guard.lock().clone();
        app
    }

    /// Keeps a plan here, so that a form can confirm only what it has shown.
    pub(super) fn keep(&self, proposal: Proposal) -> Uuid {
        let id = Uuid::new_v4();
        let mut plans = self.plans.lock();
        if plans.len() == PLANS_MAX {
            plans.pop_front();
        }
        plans.push_back(KeptPlan { id, made_at: Instant::now(), proposal });
        id
    }

    /// Takes a plan out, so that a form that is sent twice changes nothing twice.
    pub(super) fn take(&self, id: &str) -> Option<Proposal> {
        let mut plans = self.plans.lock();
        let at = plans.iter().position(|plan| Ok(plan.id) == id.parse())?;
        let plan = plans.remove(at)?;
        (plan.made_at.elapsed() < PLAN_AGE_MAX).then_some(plan.proposal)
    }
}

/// 244 random bits from the operating system.
pub(super) fn new_secret() -> Secret {
    Secret::new(format!("{}{}", Uuid::new_v4().simple(), Uuid::new_v4().simple()))
}

/// The time of the comparison does not show how much of a guess is right.
pub(super) fn is_secret(secret: &Secret, given: &str) -> bool {
    secret.expose().as_bytes().ct_eq(given.as_bytes()).into()
}
