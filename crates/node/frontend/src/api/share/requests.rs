//! ShareFetch and ShareAcknowledge, versions 1 and 2. Acknowledgements are applied in the order of the
//! requests, and answered when the coordinator has committed them. Records are acquired after that.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use tokio::{
    sync::OwnedSemaphorePermit,
    time::{Instant, sleep, timeout_at},
};
use walrus_broker::partition::registry::Unavailable;
use walrus_groups::GROUP_NAME_BYTES_MAX;
use walrus_queues::{Delivery, Demand, Refused, Verdicts};
use walrus_quotas::Kind;
use walrus_types::{Offset, PartitionIndex, TopicId, TopicPartition};
use walrus_wire::{
    Api,
    flexible::{self, Batches},
    kafka_protocol::error::ResponseError,
    share::{
        AcknowledgedPartition, AcknowledgedTopic, Acknowledgement, Acquired, FetchedPartition,
        FetchedTopic, Leader, Node, ShareAcknowledgeRequest, ShareAcknowledgeResponse,
        ShareFetchRequest, ShareFetchResponse,
    },
};

use super::gather::Gathering;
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
    share::{
        Live, Session,
        peers::{leader, unknown},
    },
};

/// A failover of the coordinator fits into it.
const SAVE_MAX: Duration = Duration::from_secs(10);
const RECORD_LIMIT: i8 = 1;

/// The queue and the serial that has the acknowledgements.
type Applied = Result<(Arc<Live>, u64), Refusal>;

struct Exchange {
    frontend: Arc<Frontend>,
    head: Head,
    local: LocalEndpoint,
    request: ShareFetchRequest,
}

/// A ShareFetch that fetches nothing, and leaves the partitions of the session alone.
pub(crate) fn acknowledge(
    frontend: &Arc<Frontend>,
    client: &Client,
    head: Head,
    request: ShareAcknowledgeRequest,
) -> Reply {
    let ShareAcknowledgeRequest { group, member, session_epoch, is_renewal, topics } = request;
    fetch(
        frontend,
        client,
        head,
        ShareFetchRequest {
            group,
            member,
            session_epoch,
            is_renewal,
            topics,
            ..ShareFetchRequest::default()
        },
    )
}

pub(crate) fn fetch(
    frontend: &Arc<Frontend>,
    client: &Client,
    head: Head,
    request: ShareFetchRequest,
) -> Reply {
    let wait = Duration::from_millis(request.max_wait_ms.try_into().unwrap_or(0)).min(WAIT_MAX);
    let deadline = Instant::now() + wait;
    let exchange = Exchange { frontend: Arc::clone(frontend), head, local: client.local, request };
    let begun = exchange.session(client).map(|session| (exchange.apply_all(&session), session));
    Reply::later(async move {
        let (response, charges) = match begun {
            Ok((applied, session)) => exchange.finish(&session, applied, deadline).await,
            Err(why) => {
                // Clients repeat it at once.
                if why.code == ResponseError::ShareSessionLimitReached {
                    sleep(wait.min(SAVE_MAX)).await;
                }
                (
                    ShareFetchResponse {
                        error_code: why.code.code(),
                        error_message: Some(why.message),
                        ..ShareFetchResponse::default()
                    },
                    Vec::new(),
                )
            }
        };
        exchange.encode(response).charged(charges)
    })
}

const fn id(topic: TopicId, index: i32) -> TopicPartition {
    TopicPartition { topic, partition: PartitionIndex(index) }
}

impl Exchange {
    fn named(&self) -> impl Iterator<Item = (TopicPartition, &[Acknowledgement])> {
        self.request.topics.iter().flat_map(|topic| {
            topic.partitions.iter().map(|it| (id(topic.id, it.index), &it.acknowledgements[..]))
        })
    }

    fn session(&self, client: &Client) -> Result<Arc<Session>, Refusal> {
        let request = &self.request;
        let is_fetch = self.head.api == Api::ShareFetch;
        let name = |it: &Option<String>| {
            it.as_deref()
                .filter(|it| (1..=GROUP_NAME_BYTES_MAX).contains(&it.len()))
                .map(Arc::<str>::from)
        };
        let who = name(&request.group).zip(name(&request.member));
        let who = who.ok_or_else(|| {
            Refusal::invalid(format!(
                "the ids of group and member have 1 to {GROUP_NAME_BYTES_MAX} bytes"
            ))
        })?;
        coordinator::check(&self.frontend, &self.head, &who.0)?;
        if request.session_epoch == 0 && (!is_fetch || self.named().any(|(_, all)| !all.is_empty()))
        {
            let code = if is_fetch {
                ResponseError::InvalidRequest
            } else {
                ResponseError::InvalidShareSessionEpoch
            };
            return Err(Refusal::new(
                code,
                "the first request of a share session cannot acknowledge",
            ));
        }
        if request.is_renewal
            && [request.max_wait_ms, request.min_bytes, request.max_bytes, request.max_records]
                != [0; 4]
        {
            return Err(Refusal::invalid("a request that renews locks cannot fetch"));
        }
        let session =
            self.frontend.shares.session(who, request.session_epoch, &client.connection)?;
        let forgotten = request
            .forgotten
            .iter()
            .flat_map(|topic| topic.partitions.iter().map(|index| id(topic.id, *index)));
        session.update(self.named().map(|(id, _)| id).filter(|_| is_fetch), forgotten)?;
        Ok(session)
    }

    fn apply_all(&self, session: &Arc<Session>) -> Vec<(TopicPartition, Applied)> {
        let mut all: BTreeMap<_, Vec<&Acknowledgement>> = BTreeMap::new();
        for (id, ranges) in self.named().filter(|(_, it)| !it.is_empty()) {
            all.entry(id).or_default().extend(ranges);
        }
        let applied =
            all.into_iter().map(|(id, ranges)| (id, self.apply(session, id, &ranges))).collect();
        if self.request.session_epoch < 0 {
            self.frontend.shares.close(|it| Arc::ptr_eq(it, session));
        }
        applied
    }

    fn apply(&self, session: &Session, id: TopicPartition, ranges: &[&Acknowledgement]) -> Applied {
        self.frontend.topic_for_id(&self.head.access, id.topic)?;
        let mut verdicts = Verdicts::default();
        ranges.iter().try_for_each(|it| verdicts.push(it.first, it.last, &it.types))?;
        if verdicts.renews() && !self.request.is_renewal {
            return Err(Refusal::invalid("RENEW needs IsRenewAck"));
        }
        if leader(&self.frontend, id)? != self.frontend.broker.identity.node {
            return Err(Refusal::from(&Unavailable::NotLeader));
        }
        let not_held = Refused::NotHeld(ranges[0].first);
        let live = self.frontend.shares.find(&session.group, id).ok_or(not_held)?;
        live.leads().map_err(|why| Refusal::from(&why))?;
        let serial = live.with(|queue, now| {
            queue.acknowledge(&session.member, &verdicts, now).map(|()| queue.serial())
        });
        Ok((live, serial.ok_or(not_held)??))
    }

    async fn finish(
        &self,
        session: &Session,
        applied: Vec<(TopicPartition, Applied)>,
        deadline: Instant,
    ) -> (ShareFetchResponse, Vec<OwnedSemaphorePermit>) {
        let Self { frontend, head, request, .. } = self;
        // Clients expect every partition that they have named.
        let mut all: BTreeMap<_, _> = self.named().map(|(id, _)| (id, blank(id))).collect();
        let until = Instant::now() + SAVE_MAX;
        for (id, applied) in applied {
            let why = match applied {
                Ok((live, serial)) if timeout_at(until, live.saves(serial)).await == Ok(true) => {
                    continue;
                }
                Ok(_) => unknown(
                    "the coordinator has not confirmed the acknowledgement; it may still take effect",
                ),
                Err(why) => why,
            };
            let it = self.refused(&mut all, id, &why);
            (it.acknowledge_error_code, it.acknowledge_error_message) =
                (why.code.code(), Some(why.message));
        }
        let demand = Demand {
            member: Arc::clone(&session.member),
            records: request.max_records.try_into().unwrap_or(0),
            is_strict: request.acquire_mode == RECORD_LIMIT,
            has_some: false,
        };
        let bytes_left = usize::try_from(request.max_bytes)
            .unwrap_or(0)
            .min(ANSWER_BYTES_MAX)
            .min(head.throttle.fetch_bytes_max());
        let fetches = demand.records > 0 && !session.is_closed();
        let mut gathering =
            Gathering { frontend, head, session, demand, bytes_left, charges: Vec::new() };
        for (id, taken) in if fetches { gathering.run(deadline).await } else { BTreeMap::new() } {
            match taken {
                Ok((given, batches)) => {
                    let bytes = batches.iter().map(bytes::Bytes::len).sum();
                    session.connection.tally().read(
                        id,
                        given.iter().map(|it| it.offsets.end.since(it.offsets.start)).sum(),
                        bytes,
                    );
                    frontend.broker.metrics.fetched(bytes);
                    head.throttle.charge(Kind::Fetch, bytes);
                    let it = all.entry(id).or_insert_with(|| blank(id));
                    (it.acquired, it.records) = (
                        given.iter().flat_map(|it| split(it, request.batch_size)).collect(),
                        Batches(batches),
                    );
                }
                Err(why) => {
                    session.connection.tally().read_failed(id, why.code);
                    frontend.broker.metrics.fetch_refused(why.code);
                    let it = self.refused(&mut all, id, &why);
                    (it.error_code, it.error_message) = (why.code.code(), Some(why.message));
                }
            }
        }
        (self.response(session, all), gathering.charges)
    }

    fn refused<'a>(
        &self,
        all: &'a mut BTreeMap<TopicPartition, FetchedPartition>,
        id: TopicPartition,
        why: &Refusal,
    ) -> &'a mut FetchedPartition {
        let it = all.entry(id).or_insert_with(|| blank(id));
        if let Some((node, epoch)) = self.frontend.leader_hint(why.code, id) {
            it.leader = Leader { id: node.0, epoch: epoch.0 };
        }
        it
    }

    fn response(
        &self,
        session: &Session,
        all: BTreeMap<TopicPartition, FetchedPartition>,
    ) -> ShareFetchResponse {
        let nodes =
            all.values().any(|it| it.leader.id >= 0).then(|| self.frontend.endpoints(self.local));
        let mut topics: BTreeMap<TopicId, Vec<_>> = BTreeMap::new();
        for (id, partition) in all {
            topics.entry(id.topic).or_default().push(partition);
        }
        ShareFetchResponse {
            throttle_time_ms: self.head.throttle.time_ms(),
            lock_ms: self
                .frontend
                .broker
                .settings
                .group(&session.group)
                .queues
                .lock_ms
                .cast_signed(),
            topics: topics
                .into_iter()
                .map(|(id, partitions)| FetchedTopic { id, partitions })
                .collect(),
            nodes: nodes
                .into_iter()
                .flatten()
                .map(|it| Node { id: it.id.0, host: it.host, port: it.port.into(), rack: it.rack })
                .collect(),
            ..ShareFetchResponse::default()
        }
    }

    fn encode(&self, response: ShareFetchResponse) -> Frames {
        if self.head.api == Api::ShareFetch {
            return flexible::frames(self.head.correlation_id, self.head.version, &response)
                .expect("records and partitions have limits far below that")
                .into();
        }
        let ShareFetchResponse {
            throttle_time_ms,
            error_code,
            error_message,
            lock_ms,
            topics,
            nodes,
        } = response;
        let partition = |it: FetchedPartition| AcknowledgedPartition {
            index: it.index,
            error_code: it.acknowledge_error_code,
            error_message: it.acknowledge_error_message,
            leader: it.leader,
        };
        let topics = topics.into_iter().map(|it| AcknowledgedTopic {
            id: it.id,
            partitions: it.partitions.into_iter().map(partition).collect(),
        });
        self.head.frames(&ShareAcknowledgeResponse {
            throttle_time_ms,
            error_code,
            error_message,
            lock_ms,
            topics: topics.collect(),
            nodes,
        })
    }
}

fn blank(id: TopicPartition) -> FetchedPartition {
    FetchedPartition {
        index: id.partition.0,
        leader: Leader { id: -1, epoch: -1 },
        ..FetchedPartition::default()
    }
}

/// Clients give their application one range at a time.
fn split(Delivery { offsets, count }: &Delivery, size: i32) -> impl Iterator<Item = Acquired> {
    let size = u16::try_from(size).ok().filter(|it| *it > 0).unwrap_or(u16::MAX);
    (offsets.start.0..offsets.end.0).step_by(size.into()).map(Offset).map(move |first| Acquired {
        first,
        last: first.plus(size.into()).min(offsets.end).plus(-1),
        delivery_count: (*count).into(),
    })
}
