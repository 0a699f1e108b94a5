//! Checks a few objects in the background, and follows up those that could not be read: they are
//! uploaded again if a node has them, and stay a finding until the store gives them.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use rand::seq::IteratorRandom as _;
use tokio::time::sleep;
use walrus_backup::names::{Object, ObjectName};
use walrus_broker::{
    Broker,
    backup::common::propose,
    bucket::{BucketFailure, Unreadable, entry_at},
};
use walrus_bucket::Listed;
use walrus_host::random;
use walrus_metadata::BucketChange;
use walrus_types::{Offset, SegmentId};

use super::reader::{read, touch};

const FOLLOW_UP_EVERY: Duration = Duration::from_secs(5);

/// Runs until the broker stops.
pub(crate) async fn run(broker: Arc<Broker>) {
    let every = Duration::from_millis(broker.config.bucket.sample_ms);
    let samples = async {
        loop {
            sleep(every).await;
            sample(&broker).await;
        }
    };
    let follow_ups = async {
        let mut damaged = BTreeMap::new();
        loop {
            sleep(FOLLOW_UP_EVERY).await;
            let all = broker.bucket.unreadable();
            damaged.retain(|name, _| all.iter().any(|unreadable| unreadable.object.name == *name));
            for unreadable in &all {
                // An object whose follow-up fails stays a finding.
                if follow_up(&broker, unreadable, &mut damaged).await.is_ok() {
                    broker.bucket.forget_unreadable(unreadable);
                }
            }
        }
    };
    tokio::select! {
        () = samples, if !every.is_zero() => {}
        () = follow_ups => {}
        () = broker.draining() => {}
    }
}

/// Checks the oldest object and a random one of a partition that this node leads.
///
/// A store that is down is reported by the uploads, which use it every minute.
async fn sample(broker: &Broker) -> Option<()> {
    let bucket = broker.bucket.store().ok()?;
    let metadata = broker.metadata();
    let led = metadata.led_by(|leader| leader.node == broker.identity.node);
    let uploaded = led
        .filter(|(_, chain)| chain.sealed().first().is_some_and(|(_, oldest)| oldest.folder > 0));
    let (id, _) = uploaded.choose(&mut random::rng())?;
    let chain = metadata.partition(id)?;
    let start = chain.log_start();
    let end = chain.bucket_end();
    for offset in [start, Offset(random::range(start.0..end.0.max(start.0 + 1)))] {
        let chain = broker.bucket.unfolded(id, chain, entry_at(offset)).await.ok()?;
        let object = Object::at(&metadata, id, &chain, offset)?;
        let read = touch(&bucket, object).await;
        broker.bucket.note_read(id, object, &read);
        broker.bucket.count(|view| view.sampled += u64::from(read.is_ok()));
    }
    Some(())
}

/// Succeeds if the object is readable again, or is marked for another upload. `damaged` has the
/// versions that were read whole and found damaged, so that none of them is downloaded twice.
async fn follow_up(
    broker: &Broker,
    Unreadable { partition, object, why }: &Unreadable,
    damaged: &mut BTreeMap<ObjectName, Listed>,
) -> Result<(), BucketFailure> {
    let bucket = broker.bucket.store()?;
    let id = SegmentId { partition: *partition, ..object.name.segment };
    let mut outcome = touch(&bucket, *object).await;
    if outcome.is_ok() && matches!(why, BucketFailure::Damaged { .. }) {
        let version = bucket.head(&object.name.to_string()).await?;
        outcome = if damaged.get(&object.name) == Some(&version) {
            Err(why.clone())
        } else {
            read(&bucket, *object).await
        };
        if matches!(outcome, Err(BucketFailure::Damaged { .. })) {
            damaged.insert(object.name, version);
        }
    }
    let metadata = broker.metadata();
    let sealed = metadata.partition(*partition).and_then(|chain| chain.sealed().get(&id.into()));
    let has_replicas = sealed.is_some_and(|segment| !segment.replicas.is_empty());
    match outcome {
        Err(why) if why.of_object().is_some() && has_replicas => {
            propose(broker, BucketChange::Lost(id)).await
        }
        outcome => outcome,
    }
}
