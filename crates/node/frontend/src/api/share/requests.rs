//! ShareFetch and ShareAcknowledge, versions 1 and 2.
//!
//! Acknowledgements are applied in the order of the requests, and answered when the coordinator has
//! committed them. Records are acquired after that.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use bytes::Bytes;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};
use walrus_admin_api::rack::Cause;
use walrus_broker::partition::registry::Unavailable;
use walrus_groups::GROUP_NAME_BYTES_MAX;
use walrus_queues::{Demand, Refused, Verdicts};
use walrus_quotas::Kind;
use walrus_types::{PartitionIndex, TopicId, TopicPartition};
use walrus_wire::{
    Api,
    kafka_protocol::error::ResponseError,
    share::{Acknowledgement, ShareAcknowledgeRequest, ShareFetchRequest},
};

use super::{
    gather::{AcquiredRecords, Gathered, Gathering},
    queue::peers::{leader_of, outcome_unknown},
    response::{self, ResponseBuilder},
};
use crate::{
    Frontend, Refusal,
    api::{
        Head,
        fetch::{ANSWER_BYTES_MAX, WAIT_MAX},
        groups::coordinator,
    },
    net::{
        client::Client,
        local_endpoint::LocalEndpoint,
        replies::{Frames, Reply},
    },
    share::{FIRST_EPOCH, LiveQueue, Session, SessionId},
};

/// How long acknowledgements wait for the coordinator. This is enough for its failover.
const SAVE_MAX: Duration = Duration::from_secs(10);
/// How long a fetch that has only errors waits, because clients repeat it at once.
const FAILED_FETCH_PAUSE: Duration = Duration::from_millis(100);
/// The acquire mode in which `max_records` also holds within a batch (KIP-1206).
const RECORD_LIMIT_MODE: i8 = 1;

/// One request on its way to its response.
struct Exchange {
    frontend: Arc<Frontend>,
    head: Head,
    local: LocalEndpoint,
    request: ShareFetchRequest,
}

/// A request that has found its session, and whose acknowledgements are applied.
struct Begun {
    session: Arc<Session>,
    acknowledged: Vec<(TopicPartition, Result<PendingSave, Refusal>)>,
}

/// Acknowledgements that the leader has applied. They are committed when the serial is saved.
struct PendingSave {
    live: Arc<LiveQueue>,
    serial: u64,
}

/// Handles ShareAcknowledge as a ShareFetch that fetches nothing and adds no partition to the
/// session.
pub(crate) fn acknowledge(
    frontend: &Arc<Frontend>,
    client: &Client,
    head: Head,
    request: ShareAcknowledgeRequest,
) -> Reply {
    let ShareAcknowledgeRequest { group, member, session_epoch, is_renewal, topics } = request;
    let request = ShareFetchRequest {
        group,
        member,
        session_epoch,
        is_renewal,
        topics,
        ..ShareFetchRequest::default()
    };
    fetch(frontend, client, head, request)
}

/// Handles ShareFetch.
pub(crate) fn fetch(
    frontend: &Arc<Frontend>,
    client: &Client,
    head: Head,
    request: ShareFetchRequest,
) -> Reply {
    let wait = Duration::from_millis(request.max_wait_ms.try_into().unwrap_or(0)).min(WAIT_MAX);
    let deadline = Instant::now() + wait;
    let exchange = Exchange { frontend: Arc::clone(frontend), head, local: client.local, request };
    // This runs before the next request of the connection is handled, which keeps their order.
    let begun = exchange.begin(client);
    Reply::later(async move {
        match begun {
            Ok(begun) => exchange.finish(begun, deadline).await,
            Err(why) => exchange.refuse(why, wait).await,
        }
    })
}

impl Exchange {
    /// Does everything that needs no waiting.
    fn begin(&self, client: &Client) -> Result<Begun, Refusal> {
        let session = self.update_session(client)?;
        let mut by_partition: BTreeMap<_, Vec<&Acknowledgement>> = BTreeMap::new();
        for (id, acknowledgements) in self.named_partitions() {
            if !acknowledgements.is_empty() {
                by_partition.entry(id).or_default().extend(acknowledgements);
            }
        }
        let acknowledged = by_partition
            .into_iter()
            .map(|(id, acknowledgements)| (id, self.acknowledge(&session, id, &acknowledgements)))
            .collect();
        // The last request of a session acknowledges first, and releases only what is left.
        if self.request.session_epoch < FIRST_EPOCH {
            self.frontend.shares.close_session(&session);
        }
        Ok(Begun { session, acknowledged })
    }

    /// Checks the request, finds or opens its session, and updates the partitions of the session.
    fn update_session(&self, client: &Client) -> Result<Arc<Session>, Refusal> {
        let request = &self.request;
        let id = SessionId {
            group: checked_id(request.group.as_deref())?,
            member: checked_id(request.member.as_deref())?,
        };
        coordinator::check(&self.frontend, &self.head, &id.group)?;
        self.check_first_request()?;
        self.check_renewal()?;

        let session =
            self.frontend.shares.session(id, request.session_epoch, &client.connection)?;
        if self.is_fetch() {
            let forgotten = request.forgotten.iter().flat_map(|topic| {
                topic.partitions.iter().map(|index| partition_id(topic.id, *index))
            });
            session.update(self.named_partitions().map(|(id, _)| id), forgotten)?;
        }
        Ok(session)
    }

    /// Only a ShareFetch without acknowledgements can open a session.
    fn check_first_request(&self) -> Result<(), Refusal> {
        if self.request.session_epoch != FIRST_EPOCH {
            return Ok(());
        }
        let why = "the first request of a share session cannot acknowledge";
        if !self.is_fetch() {
            return Err(Refusal::new(ResponseError::InvalidShareSessionEpoch, why));
        }
        if self.named_partitions().any(|(_, acknowledgements)| !acknowledgements.is_empty()) {
            return Err(Refusal::new(ResponseError::InvalidRequest, why));
        }
        Ok(())
    }

    fn check_renewal(&self) -> Result<(), Refusal> {
        let request = &self.request;
        let fetch_limits =
            [request.max_wait_ms, request.min_bytes, request.max_bytes, request.max_records];
        if request.is_renewal && fetch_limits != [0; 4] {
            return Err(Refusal::invalid("a request that renews locks cannot fetch"));
        }
        Ok(())
    }

    /// Applies the acknowledgements for one partition, of which there is at least one.
    fn acknowledge(
        &self,
        session: &Session,
        id: TopicPartition,
        acknowledgements: &[&Acknowledgement],
    ) -> Result<PendingSave, Refusal> {
        self.frontend.topic_for_id(&self.head.access, id.topic)?;
        let mut verdicts = Verdicts::default();
        for range in acknowledgements {
            verdicts.push(range.first, range.last, &range.types)?;
        }
        if verdicts.renews() && !self.request.is_renewal {
            return Err(Refusal::invalid("RENEW needs IsRenewAck"));
        }
        if leader_of(&self.frontend, id)? != self.frontend.broker.identity.node {
            return Err(Refusal::from(&Unavailable::NotLeader));
        }

        // A member holds no records of a queue that is not loaded.
        let not_held = Refused::NotHeld(acknowledgements[0].first);
        let live = self.frontend.shares.find(&session.group, id).ok_or(not_held)?;
        live.check_leadership().map_err(|why| Refusal::from(&why))?;
        let applied = live.with_queue(|queue, now| {
            queue.acknowledge(&session.member, &verdicts, now).map(|()| queue.serial())
        });
        let serial = applied.unwrap_or(Err(not_held))?;
        Ok(PendingSave { live, serial })
    }

    /// Responds to a request that has failed as a whole.
    async fn refuse(&self, why: Refusal, wait: Duration) -> Frames {
        // Clients repeat such a request at once, so the response is delayed to slow them down.
        if why.code == ResponseError::ShareSessionLimitReached {
            sleep(wait.min(SAVE_MAX)).await;
        }
        response::encode(&self.head, response::refused(why))
    }

    /// Waits until the acknowledgements are committed, fetches records, and responds.
    async fn finish(&self, begun: Begun, deadline: Instant) -> Frames {
        let Begun { session, acknowledged } = begun;
        let mut builder =
            ResponseBuilder::new(&self.frontend, self.named_partitions().map(|(id, _)| id));

        let save_deadline = Instant::now() + SAVE_MAX;
        for (id, applied) in acknowledged {
            let saved = match applied {
                Ok(pending) => pending.wait(save_deadline).await,
                Err(why) => Err(why),
            };
            if let Err(why) = saved {
                builder.acknowledgement_failed(id, why);
            }
        }
        let charges = self.fetch_records(&session, deadline, &mut builder).await;

        let response = builder.finish(&self.head, self.local, &session.group);
        response::encode(&self.head, response).charged(charges)
    }

    /// Acquires records and adds them to the response. Returns the charges for their memory.
    async fn fetch_records(
        &self,
        session: &Session,
        deadline: Instant,
        builder: &mut ResponseBuilder<'_>,
    ) -> Vec<walrus_broker::pool::Charge> {
        let Self { frontend, head, request, .. } = self;
        let demand = Demand {
            member: Arc::clone(&session.member),
            records: request.max_records.try_into().unwrap_or(0),
            is_strict: request.acquire_mode == RECORD_LIMIT_MODE,
            has_some: false,
        };
        let bytes_left = usize::try_from(request.max_bytes)
            .unwrap_or(0)
            .min(ANSWER_BYTES_MAX)
            .min(head.throttle.fetch_bytes_max());
        if demand.records == 0 || session.is_closed() {
            return Vec::new();
        }

        let mut gathering =
            Gathering { frontend, head, session, demand, bytes_left, charges: Vec::new() };
        let gathered = gathering.run(deadline).await;
        if has_only_lasting_errors(&gathered) {
            sleep_until(deadline.min(Instant::now() + FAILED_FETCH_PAUSE)).await;
        }
        for (id, result) in gathered {
            match result {
                Ok(records) => {
                    self.count_fetched(session, id, &records);
                    builder.add_records(id, records, request.batch_size);
                }
                Err(why) => {
                    session.connection.tally().read_failed(id, why.code);
                    frontend.broker.metrics.fetch_refused(why.code);
                    builder.fetch_failed(id, why);
                }
            }
        }
        gathering.charges
    }

    /// Counts records for the connection, the metrics and the quota of the client.
    fn count_fetched(&self, session: &Session, id: TopicPartition, acquired: &AcquiredRecords) {
        let bytes = acquired.batches.iter().map(Bytes::len).sum();
        let ranges = acquired.deliveries.iter().map(|delivery| &delivery.offsets);
        let records = ranges.map(|offsets| offsets.end.since(offsets.start)).sum();
        session.connection.tally().read(id, records, bytes);
        self.frontend.broker.metrics.fetched(bytes);
        session.connection.rack.count(&self.frontend.broker, Cause::Fetch, bytes);
        self.head.throttle.charge(Kind::Fetch, bytes);
    }

    fn is_fetch(&self) -> bool {
        self.head.api == Api::ShareFetch
    }

    /// The partitions that the request names, each with its acknowledgements.
    fn named_partitions(&self) -> impl Iterator<Item = (TopicPartition, &[Acknowledgement])> {
        self.request.topics.iter().flat_map(|topic| {
            topic.partitions.iter().map(|partition| {
                (partition_id(topic.id, partition.index), &partition.acknowledgements[..])
            })
        })
    }
}

impl PendingSave {
    /// Waits until the coordinator has committed the acknowledgements.
    async fn wait(self, deadline: Instant) -> Result<(), Refusal> {
        if timeout_at(deadline, self.live.wait_until_saved(self.serial)).await == Ok(true) {
            return Ok(());
        }
        Err(outcome_unknown(
            "the coordinator has not confirmed the acknowledgement; it may still take effect",
        ))
    }
}

/// Whether a fetch has failed everywhere, and no other leader would help the client.
fn has_only_lasting_errors(gathered: &Gathered) -> bool {
    let is_lasting = |why: &Refusal| why.code != ResponseError::NotLeaderOrFollower;
    !gathered.is_empty() && gathered.values().all(|result| result.as_ref().is_err_and(is_lasting))
}

/// Checks the id of a group or a member.
fn checked_id(id: Option<&str>) -> Result<Arc<str>, Refusal> {
    match id {
        Some(id) if (1..=GROUP_NAME_BYTES_MAX).contains(&id.len()) => Ok(Arc::from(id)),
        _ => Err(Refusal::invalid(format!(
            "the ids of group and member have 1 to {GROUP_NAME_BYTES_MAX} bytes"
        ))),
    }
}

const fn partition_id(topic: TopicId, index: i32) -> TopicPartition {
    TopicPartition { topic, partition: PartitionIndex(index) }
}
