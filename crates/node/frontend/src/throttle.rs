//! Applies client quotas to requests (KIP-219).
//!
//! A request over its quota is served and answered at once. Its response says how long the client
//! should wait, and the node reads nothing from the connection for that long, or until that quota
//! changes.

use std::{
    future::poll_fn,
    net::IpAddr,
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use walrus_broker::clock::Clock;
use walrus_quotas::{Applied, Client, Kind, Meters, Quotas};
use walrus_wire::{Api, kafka_protocol::error::ResponseError};

use crate::{codes::Refusal, net::clients::Connection};

/// A new connection waits this long for its quota; one that would wait longer is closed.
const CONNECTION_WAIT_MAX: Duration = Duration::from_secs(1);

/// What the clients of this node have used of their quotas.
#[derive(Debug)]
pub struct Usage {
    clock: Clock,
    meters: Mutex<Meters>,
    /// Requests and connections that were over a quota, in the order of [`Kind::ALL`].
    throttled: [AtomicU64; Kind::ALL.len()],
}

impl Usage {
    pub fn new(clock: Clock) -> Arc<Self> {
        Arc::new(Self { clock, meters: Mutex::default(), throttled: Default::default() })
    }

    fn charge(&self, applied: &Applied, amount: f64) -> Duration {
        let wait = self.meters.lock().charge(applied.clone(), amount, self.clock.uptime());
        if !wait.is_zero() {
            self.throttled[applied.kind as usize].fetch_add(1, Relaxed);
        }
        wait
    }

    /// How often each quota was exceeded.
    pub fn throttled(&self) -> [(Kind, u64); Kind::ALL.len()] {
        Kind::ALL.map(|kind| (kind, self.throttled[kind as usize].load(Relaxed)))
    }

    /// The quotas of one request.
    pub fn throttle(
        self: &Arc<Self>,
        quotas: &Quotas,
        client: Client<'_>,
        connection: &Arc<Connection>,
    ) -> Throttle {
        let of_requests =
            Kind::ALL.into_iter().filter(|kind| *kind != Kind::Connections && !quotas.is_empty());
        let applied: Vec<Applied> =
            of_requests.filter_map(|kind| quotas.of(client, kind)).collect();
        let limited = |applied| Limited {
            usage: Arc::clone(self),
            connection: Arc::clone(connection),
            client_id: client.client_id.into(),
            applied,
        };
        Throttle((!applied.is_empty()).then(|| Arc::new(limited(applied))))
    }

    /// How long a new connection has to wait; `None` if it is closed instead.
    pub fn admit(&self, quotas: &Quotas, ip: IpAddr) -> Option<Duration> {
        let client = Client { user: "", client_id: "", ip };
        let Some(applied) = quotas.of(client, Kind::Connections) else {
            return Some(Duration::ZERO);
        };
        // Connections that are closed do not count, or a storm would shut its address out for long.
        (self.charge(&applied, 0.0) < CONNECTION_WAIT_MAX)
            .then(|| self.charge(&applied, 1.0).min(CONNECTION_WAIT_MAX))
    }
}

/// The quotas that apply to one request. The default has none.
#[derive(Debug, Clone, Default)]
pub struct Throttle(Option<Arc<Limited>>);

#[derive(Debug)]
struct Limited {
    usage: Arc<Usage>,
    connection: Arc<Connection>,
    client_id: Arc<str>,
    applied: Vec<Applied>,
}

fn milliseconds(wait: Duration) -> i32 {
    i32::try_from(wait.as_millis()).unwrap_or(i32::MAX)
}

impl Throttle {
    fn find(&self, kind: Kind) -> Option<(&Limited, &Applied)> {
        let limited = self.0.as_deref()?;
        Some((limited, limited.applied.iter().find(|applied| applied.kind == kind)?))
    }

    /// Whether exactly this quota applies.
    pub fn has(&self, quota: &Applied) -> bool {
        self.find(quota.kind).is_some_and(|(_, applied)| applied == quota)
    }

    /// Counts bytes or partitions, and pauses the connection if that exceeds the quota.
    pub fn charge(&self, kind: Kind, amount: usize) {
        self.charge_share(kind, amount as f64);
    }

    fn charge_share(&self, kind: Kind, amount: f64) {
        let Some((Limited { usage, connection, client_id, .. }, applied)) = self.find(kind) else {
            return;
        };
        connection.pause(applied, client_id, usage.charge(applied, amount), usage.clock.uptime());
    }

    /// The `throttle_time_ms` of the response: how much longer the connection is paused.
    pub fn time_ms(&self) -> i32 {
        milliseconds(self.pause())
    }

    /// For how long the client has to pause now.
    pub fn pause(&self) -> Duration {
        self.0.as_ref().map_or(Duration::ZERO, |account| {
            account.connection.paused_for(account.usage.clock.uptime())
        })
    }

    /// The most bytes of a Fetch response: those of one second, so that its pause is short.
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "a rate is positive, and the cast saturates"
    )]
    pub fn fetch_bytes_max(&self) -> usize {
        self.find(Kind::Fetch).map_or(usize::MAX, |(_, applied)| applied.rate.get() as usize)
    }

    /// Checks the quota before partitions are created or deleted. Clients that know the error
    /// (`is_strict`) get it instead of a paused connection (KIP-599).
    ///
    /// # Errors
    /// `THROTTLING_QUOTA_EXCEEDED`.
    pub fn may_mutate(&self, is_strict: bool) -> Result<(), Refusal> {
        let wait_ms = if is_strict { self.mutated(0, true) } else { 0 };
        if wait_ms == 0 {
            return Ok(());
        }
        let why = format!(
            "controller_mutation_rate of this client is exceeded: try again in {wait_ms} ms"
        );
        Err(Refusal::new(ResponseError::ThrottlingQuotaExceeded, why))
    }

    /// Counts partitions that were created or deleted, and returns the `throttle_time_ms`.
    pub fn mutated(&self, partitions: usize, is_strict: bool) -> i32 {
        match self.find(Kind::Mutations) {
            Some((limited, applied)) if is_strict => {
                milliseconds(limited.usage.charge(applied, partitions as f64))
            }
            Some(_) | None => {
                self.charge(Kind::Mutations, partitions);
                self.time_ms()
            }
        }
    }

    /// Whether the client's connections together are so far over a quota that this request has to
    /// wait before it is served.
    pub(crate) fn is_overdrawn(&self, api: Api) -> bool {
        let Some(Limited { usage, applied, .. }) = self.0.as_deref() else { return false };
        let concerns_request = |quota: &&Applied| match quota.kind {
            Kind::Produce => api == Api::Produce,
            Kind::Fetch => matches!(api, Api::Fetch | Api::ShareFetch),
            Kind::Requests => true,
            Kind::Mutations | Kind::Connections => false,
        };
        let meters = usage.meters.lock();
        applied
            .iter()
            .filter(concerns_request)
            .any(|quota| meters.is_overdrawn(quota, usage.clock.uptime()))
    }

    /// Whether [`Throttle::timed`] measures anything.
    pub fn is_timed(&self) -> bool {
        self.find(Kind::Requests).is_some()
    }

    /// Runs a part of a request, and counts the time that it computes. Waiting is free.
    pub async fn timed<T>(&self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        let mut spent = Duration::ZERO;
        let done = poll_fn(|context| {
            let began = Instant::now();
            let polled = work.as_mut().poll(context);
            spent += began.elapsed();
            polled
        })
        .await;
        self.charge_share(Kind::Requests, spent.as_secs_f64() * 100.0);
        done
    }
}
