//! The clusters that the holder of the token can look at: the one that the console was started
//! with, and those of the contexts in the configuration file.
//!
//! Each has a [`Visitor`] of its own, and so its own data, plans and production lock.

use std::{
    io,
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use walrus_admin_client::context::{Config, NoContext};

use super::{
    hub::{Feed, Hub, Started},
    visitor::Visitor,
};
use crate::{
    app::Target,
    source::live::{Cluster, LoginError},
};

/// The clusters that are followed besides the first.
const OPEN_MAX: usize = 8;
/// A cluster without requests is closed after this time. Its plans have expired by then.
const IDLE_MAX: Duration = Duration::from_secs(15 * 60);
/// A visible page asks every second. A cluster without requests for this time makes room for another.
const IN_USE: Duration = Duration::from_secs(10);

#[derive(Debug, thiserror::Error)]
pub(super) enum OpenError {
    #[error(transparent)]
    Unknown(#[from] NoContext),
    #[error("The login of this context cannot be used: {0}")]
    Login(#[from] LoginError),
    #[error(
        "{OPEN_MAX} other contexts are in use, which is the limit of one console. Close the tabs \
         of one, and try again in 10 seconds."
    )]
    TooMany,
    #[error("The console cannot follow another cluster: {0}")]
    Start(#[from] io::Error),
}

pub(super) struct Clusters {
    first: Arc<Visitor>,
    first_target: Target,
    config: Config,
    others: Mutex<Vec<Open>>,
    /// It is held while a context is opened, which may run its login program.
    opening: Mutex<()>,
}

struct Open {
    context: String,
    visitor: Arc<Visitor>,
    used_at: Instant,
}

impl Clusters {
    pub(super) fn start(feed: Feed, target: Target, config: &Config) -> io::Result<Self> {
        // Whoever shows a demo or a recording does not expect it to lead to real clusters.
        let config = if matches!(feed, Feed::Live(_)) { config.clone() } else { Config::default() };
        Ok(Self {
            first: visitor(feed, target.clone(), &config, &target)?,
            first_target: target,
            config,
            others: Mutex::default(),
            opening: Mutex::default(),
        })
    }

    /// The visitor of a context; without one, that of the first cluster.
    pub(super) fn visitor(&self, context: Option<&str>) -> Result<Arc<Visitor>, OpenError> {
        match context {
            Some(name) if context != self.first_target.context.as_deref() => {
                self.find(name).map_or_else(|| self.open(name), Ok)
            }
            _ => Ok(Arc::clone(&self.first)),
        }
    }

    pub(super) fn close_idle(&self) {
        let mut others = self.others.lock();
        others.retain(|open| open.used_at.elapsed() < IDLE_MAX);
        for visitor in others.iter().map(|open| &open.visitor).chain([&self.first]) {
            visitor.drop_idle();
        }
    }

    fn find(&self, context: &str) -> Option<Arc<Visitor>> {
        let mut others = self.others.lock();
        let open = others.iter_mut().find(|open| open.context == context)?;
        open.used_at = Instant::now();
        Some(Arc::clone(&open.visitor))
    }

    /// A context gets only its own login, and not that of the flags or the environment.
    fn open(&self, context: &str) -> Result<Arc<Visitor>, OpenError> {
        let chosen = self.config.named(context)?;
        let _one_at_a_time = self.opening.lock();
        if let Some(opened_meanwhile) = self.find(context) {
            return Ok(opened_meanwhile);
        }
        self.make_room(Instant::now())?;
        let feed = Feed::Live(Cluster::of(&chosen)?);
        let visitor = visitor(feed, Target::to(&chosen), &self.config, &self.first_target)?;
        self.others.lock().push(Open {
            context: context.to_owned(),
            visitor: Arc::clone(&visitor),
            used_at: Instant::now(),
        });
        Ok(visitor)
    }

    fn make_room(&self, now: Instant) -> Result<(), OpenError> {
        let mut others = self.others.lock();
        if others.len() < OPEN_MAX {
            return Ok(());
        }
        others.sort_by_key(|open| open.used_at);
        if now.saturating_duration_since(others[0].used_at) < IN_USE {
            return Err(OpenError::TooMany);
        }
        others.remove(0);
        Ok(())
    }
}

fn visitor(
    feed: Feed,
    target: Target,
    config: &Config,
    first: &Target,
) -> io::Result<Arc<Visitor>> {
    let Started { hub, access } = Hub::start(feed)?;
    let mut visitor = Visitor::of_token(hub, access, target);
    visitor.contexts = config.contexts.keys().cloned().collect();
    if first.context.is_none() {
        visitor.first_endpoint.clone_from(&first.endpoint);
    }
    Ok(Arc::new(visitor))
}

#[cfg(test)]
mod tests {
    use walrus_admin_client::context::Context;

    use super::*;
    use crate::source::tape::Tape;

    fn of_recording() -> Clusters {
        let mut config = Config::default();
        config.contexts.insert("prod".to_owned(), Context::default());
        Clusters::start(Feed::Recording(Tape::ring(), None), Target::default(), &config).unwrap()
    }

    #[test]
    fn a_recording_leads_to_no_context() {
        let clusters = of_recording();
        assert!(clusters.first.contexts.is_empty());
        assert!(matches!(clusters.visitor(Some("prod")), Err(OpenError::Unknown(_))));
    }

    #[test]
    fn only_a_cluster_that_is_not_in_use_makes_room_for_another() {
        let clusters = of_recording();
        let began = Instant::now();
        for number in (0..OPEN_MAX).rev() {
            clusters.others.lock().push(Open {
                context: number.to_string(),
                visitor: Arc::clone(&clusters.first),
                used_at: began + Duration::from_millis(number as u64),
            });
        }
        assert!(matches!(clusters.make_room(began + IN_USE / 2), Err(OpenError::TooMany)));
        clusters.make_room(began + IN_USE).unwrap();
        assert!(clusters.find("0").is_none());
        assert_eq!(clusters.others.lock().len(), OPEN_MAX - 1);
    }
}
