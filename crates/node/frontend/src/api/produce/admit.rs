//! The first step of a Produce: finds the partition of each batch, and checks the batch.

use std::{collections::BTreeMap, ops::Range, sync::Arc};

use walrus_broker::{
    TopicView,
    partition::{Acks, AppendFailure, Origin, Partition, registry::Unavailable},
};
use walrus_types::{
    PartitionIndex, TimestampMs, TopicId, TopicPartition, batch::BatchHeader, hash::hash_64,
};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{ProduceRequest, produce_request::PartitionProduceData},
};

use super::{
    buffer,
    check::{self, ValidBatch},
    part::Part,
    transactional,
};
use crate::{
    api::{Head, topics},
    codes::Refusal,
    frontend::Frontend,
    net::client::Client,
    validation::{self, Rejected},
};

/// A batch that has passed all checks.
pub(super) struct Admitted {
    pub(super) topic: TopicView,
    pub(super) partition: Arc<Partition>,
    /// Where its bytes are in the frame of the request.
    pub(super) place: Range<usize>,
    pub(super) valid: ValidBatch,
    pub(super) origin: Option<Origin>,
    pub(super) acks: Acks,
}

/// A batch that has not.
pub(super) struct NotAdmitted {
    pub(super) refusal: Refusal,
    /// Set if the next batches of its producer must fail too. That is remembered only for a moment,
    /// so it is noted when this batch would have been appended, after the waits of those before it.
    pub(super) gap: Option<Box<(BatchHeader, AppendFailure)>>,
}

impl From<Refusal> for NotAdmitted {
    fn from(refusal: Refusal) -> Self {
        Self { refusal, gap: None }
    }
}

/// What the batches of a request share.
struct Admission<'a> {
    frontend: &'a Arc<Frontend>,
    client: &'a Client,
    frame: &'a [u8],
    version: i16,
    now: TimestampMs,
    /// Whether its schemas are noted, also in topics without validation.
    is_sampled: bool,
}

/// Checks all batches. This consumes the request, so that no slice of `frame` is left.
pub(super) async fn all(
    frontend: &Arc<Frontend>,
    client: &Client,
    head: &Head,
    request: ProduceRequest,
    frame: &[u8],
) -> Vec<Part<Admitted, NotAdmitted>> {
    let (acks, mut unconfirmed) = match acks_of(&request) {
        Ok(acks) => match transactional::confirm(frontend, head, &request).await {
            Ok(unconfirmed) => (Ok(acks), unconfirmed),
            Err(refusal) => (Err(refusal), BTreeMap::new()),
        },
        Err(refusal) => (Err(refusal), BTreeMap::new()),
    };
    let clock = frontend.broker.clock;
    let admission = Admission {
        frontend,
        client,
        frame,
        version: head.version,
        now: clock.now(),
        is_sampled: client.connection.is_sampled(clock.uptime()),
    };
    let count = request.topic_data.iter().map(|topic| topic.partition_data.len()).sum();
    let mut parts = Vec::with_capacity(count);
    for (at, topic) in request.topic_data.into_iter().enumerate() {
        let view = transactional::topic_of(frontend, head, &topic);
        let named_as = hash_64(topic.name.as_bytes()) ^ hash_64(topic.topic_id.as_bytes());
        let mut id = TopicId::default();
        if let Ok(view) = &view {
            id = view.id();
            let indexes = topic.partition_data.iter().map(|data| data.index);
            frontend.broker.load_partitions(view, indexes).await;
        }
        for data in topic.partition_data {
            let partition = TopicPartition { topic: id, partition: PartitionIndex(data.index) };
            let batch = match (&acks, unconfirmed.remove(&partition)) {
                (Err(refusal), _) => Err(refusal.clone().into()),
                (Ok(_), Some(refusal)) => Err(refusal.into()),
                (Ok(acks), None) => admission.admit(view.as_ref(), named_as, data, *acks).await,
            };
            parts.push(Part { topic: at, partition, batch });
        }
    }
    parts
}

fn acks_of(request: &ProduceRequest) -> Result<Acks, Refusal> {
    match request.acks {
        0 => Ok(Acks::None),
        1 => Ok(Acks::Leader),
        -1 => Ok(Acks::All),
        other => Err(Refusal::new(
            ResponseError::InvalidRequiredAcks,
            format!("invalid acks {other}: use 0, 1 or -1 (all)"),
        )),
    }
}

impl Admission<'_> {
    /// `named_as` is a hash of the topic as the client names it.
    async fn admit(
        &self,
        topic: Result<&TopicView, &Refusal>,
        named_as: u64,
        data: PartitionProduceData,
        acks: Acks,
    ) -> Result<Admitted, NotAdmitted> {
        let Self { frontend, client, .. } = *self;
        let connection = &client.connection;
        let bytes = data.records.unwrap_or_default();
        let request = connection.request_number();
        let origin =
            Origin::of(&connection.pipeline, request, (named_as, data.index), &bytes, acks);
        let topic =
            topic.map_err(|refusal| not_here(frontend, origin.as_ref(), refusal.clone()))?;
        if topics::is_internal(&topic.topic.name) {
            let why = "the topic is internal: only brokers write to it";
            return Err(Refusal::new(ResponseError::InvalidTopicException, why).into());
        }
        let unavailable = |why| NotAdmitted {
            refusal: not_here(frontend, origin.as_ref(), Refusal::from(&why)),
            gap: BatchHeader::parse_prefix(&bytes).ok().zip(failure(&why)).map(Box::new),
        };
        let partition = frontend.broker.partition(topic, data.index).await.map_err(unavailable)?;
        let valid = check::judge(&bytes, self.version, &topic.config, self.now).await?;
        if self.is_sampled || validation::is_on(topic) {
            let validated = frontend.validate(topic, &bytes, |sent| connection.tally().add(sent));
            Box::pin(validated).await.map_err(|why| match why {
                Rejected::Invalid(refusal) => refusal.into(),
                Rejected::Undecided => unavailable(Unavailable::NoLease),
            })?;
        }
        let place = buffer::place_in(self.frame, &bytes);
        Ok(Admitted { topic: topic.clone(), partition, place, valid, origin, acks })
    }
}

/// Records a refusal after which the producer sends the batch again. This node may learn of the
/// topic, or become the leader, before the next batch, which must not overtake this one.
pub(super) fn not_here(frontend: &Frontend, origin: Option<&Origin>, refusal: Refusal) -> Refusal {
    if let Some(origin) = origin
        && refusal.code.is_retriable()
    {
        let now = frontend.broker.clock.uptime();
        origin.note(&origin.before(now).unwrap_or(AppendFailure::NotLeader), now);
    }
    refusal
}

/// The failure of a batch whose partition is unavailable; `None` if the partition does not exist.
const fn failure(why: &Unavailable) -> Option<AppendFailure> {
    match why {
        Unavailable::NotLeader | Unavailable::Sealing | Unavailable::Loading(_) => {
            Some(AppendFailure::NotLeader)
        }
        Unavailable::NoLease => Some(AppendFailure::NoLease),
        Unavailable::Unknown | Unavailable::UnknownId => None,
    }
}
