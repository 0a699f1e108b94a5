//! Somebody who may use the console: the holder of the token, or a user who has logged in.

use std::{
    collections::VecDeque,
    io,
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use subtle::ConstantTimeEq as _;
use uuid::Uuid;
use walrus_login::Secret;

use super::{configs::ConfigReads, hub::Hub, searches::Searches};
use crate::{
    app::{App, Target, guard::Guard},
    source::{ClusterAccess, Detail, Source as _, Update, change::Proposal, live::Cluster},
};

/// The plans that wait for a confirmation; the oldest is dropped. Each has a thread.
const PLANS_MAX: usize = 8;
/// An older plan may say little about the cluster.
const PLAN_AGE_MAX: Duration = Duration::from_secs(10 * 60);

pub(super) struct Visitor {
    /// `None` for the holder of the token.
    pub(super) user: Option<String>,
    /// Users who have logged in share one. [`Visitor::fill`] asks it only for what all may see.
    pub(super) hub: Arc<Hub>,
    /// `None` for the holder of the token, whose hub has its own login.
    own: Option<Own>,
    /// Sends changes and reads records as this visitor; `None` for a recording.
    pub(super) access: Option<Arc<dyn ClusterAccess>>,
    pub(super) searches: Searches,
    pub(super) configs: ConfigReads,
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

/// Loads the detail data that depends on who asks.
struct Own {
    cluster: Cluster,
    /// It runs only while a page needs it.
    hub: Mutex<Option<Arc<Hub>>>,
}

struct KeptPlan {
    id: Uuid,
    made_at: Instant,
    proposal: Proposal,
}

impl Visitor {
    pub(super) fn of_token(
        hub: Arc<Hub>,
        access: Option<Arc<dyn ClusterAccess>>,
        target: Target,
    ) -> Self {
        let guard = Mutex::new(target.guard());
        Self {
            user: None,
            hub,
            own: None,
            access,
            searches: Searches::default(),
            configs: ConfigReads::default(),
            target,
            contexts: Vec::new(),
            first_endpoint: None,
            guard,
            plans: Mutex::default(),
            bundling: Mutex::default(),
        }
    }

    /// `cluster` has the login of the user.
    pub(super) fn of_user(
        user: String,
        shared: Arc<Hub>,
        cluster: Cluster,
        target: Target,
    ) -> Self {
        let access = cluster.access();
        let own = Some(Own { cluster, hub: Mutex::default() });
        Self { user: Some(user), own, ..Self::of_token(shared, access, target) }
    }

    /// As [`Hub::fill`], with each detail from the hub that may load it.
    pub(super) fn fill(&self, app: &mut App, details: &[Detail], deadline: Instant) -> bool {
        let Some(own) = &self.own else { return self.hub.fill(app, details, deadline) };
        let (shared, personal): (Vec<_>, Vec<_>) =
            details.iter().cloned().partition(Detail::is_for_all_viewers);
        let is_whole = self.hub.fill(app, &shared, deadline);
        if personal.is_empty() {
            return is_whole;
        }
        match own.hub(&self.hub) {
            Ok(hub) => hub.fill(app, &personal, deadline) && is_whole,
            Err(why) => {
                for detail in &personal {
                    let failed = Update::failed(detail.clone(), why.to_string());
                    app.model.hear(failed, self.hub.clock(), &personal);
                }
                is_whole
            }
        }
    }

    /// Loads all detail data again, after a change.
    pub(super) fn refresh(&self) {
        self.configs.forget();
        self.hub.refresh();
        if let Some(hub) = self.own.as_ref().and_then(|own| own.hub.lock().clone()) {
            hub.refresh();
        }
    }

    /// Frees what no page has needed for a while.
    pub(super) fn drop_idle(&self) {
        self.searches.drop_idle();
        if let Some(own) = &self.own {
            drop(own.hub.lock().take_if(|hub| hub.is_idle()));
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

impl Own {
    fn hub(&self, shared: &Hub) -> io::Result<Arc<Hub>> {
        let mut hub = self.hub.lock();
        if let Some(running) = &*hub {
            return Ok(Arc::clone(running));
        }
        Ok(Arc::clone(hub.insert(shared.for_details(self.cluster.clone())?)))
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
