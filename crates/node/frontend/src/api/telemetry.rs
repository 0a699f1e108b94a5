//! GetTelemetrySubscriptions and PushTelemetry (KIP-714). `client_metrics/` decides what a client is
//! asked for, and keeps what it pushes.

use std::{collections::BTreeMap, sync::Arc};

use tokio::sync::Semaphore;
use uuid::Uuid;
use walrus_host::{PerProcess, random, spawn_blocking};
use walrus_types::batch::Codec;
use walrus_wire::{
    kafka_protocol::{
        error::ResponseError,
        messages::{
            GetTelemetrySubscriptionsRequest, GetTelemetrySubscriptionsResponse,
            PushTelemetryRequest, PushTelemetryResponse,
        },
        protocol::StrBytes,
    },
    records::{RecordsError, inflate},
};

use crate::{
    Frontend,
    api::Head,
    client_metrics::{Push, otlp, subscriptions::Wanted},
    net::{client::Client, replies::Reply},
};

/// The largest push, before and after its decompression: Kafka's default.
pub(super) const PUSH_BYTES_MAX: usize = 1 << 20;
/// The accepted compression types by their codes, in order of preference. Uncompressed data (0) is
/// always accepted.
const CODECS: [(i8, Codec); 4] =
    [(4, Codec::Zstd), (3, Codec::Lz4), (1, Codec::Gzip), (2, Codec::Snappy)];

/// One push is read at a time, which limits the memory and the CPU that metrics can take.
static READING: PerProcess<Semaphore> = PerProcess::new(|| Semaphore::new(1));
/// Most pushes that are read or wait for that. A push that waits holds back the requests behind it.
const WAITING_MAX: usize = 32;
static WAITING: PerProcess<Semaphore> = PerProcess::new(|| Semaphore::new(WAITING_MAX));

/// Tells a client its id and the metrics that it should push.
pub(super) fn subscriptions(
    frontend: &Frontend,
    client: &Client,
    head: &Head,
    request: &GetTelemetrySubscriptionsRequest,
) -> Reply {
    let known = request.client_instance_id;
    let instance = if known.is_nil() { random::uuid() } else { known };
    let wanted = wanted(frontend, client, instance);
    let response = GetTelemetrySubscriptionsResponse::default()
        .with_client_instance_id(instance)
        .with_subscription_id(wanted.id())
        .with_accepted_compression_types(CODECS.map(|(code, _)| code).to_vec())
        .with_push_interval_ms(wanted.interval_ms.cast_signed())
        .with_telemetry_max_bytes(i32::try_from(PUSH_BYTES_MAX).expect("it is a megabyte"))
        .with_delta_temporality(true)
        .with_requested_metrics(wanted.prefixes.into_iter().map(StrBytes::from_string).collect());
    Reply::Unawaited(head.frames(&response))
}

fn wanted(frontend: &Frontend, client: &Client, instance: Uuid) -> Wanted {
    let software = client.connection.software().unwrap_or_default();
    let (name, version) = software.split_once(' ').unwrap_or_default();
    let traits = [
        // Kafka shows all its ids in this form.
        walrus_types::TopicId(instance).to_string(),
        client.connection.client_id().unwrap_or_default().to_owned(),
        name.to_owned(),
        version.to_owned(),
        client.peer.ip().to_canonical().to_string(),
        client.peer.port().to_string(),
    ];
    frontend.client_metrics.subscriptions(&frontend.broker.metadata()).wanted(&traits)
}

/// Keeps the metrics of a push that a subscription has asked for.
pub(super) async fn push(
    frontend: &Arc<Frontend>,
    client: &Client,
    head: &Head,
    request: PushTelemetryRequest,
) -> Reply {
    let code = take(frontend, client, request).await.err().map_or(0, |error| error.code());
    head.ready(&PushTelemetryResponse::default().with_error_code(code))
}

async fn take(
    frontend: &Frontend,
    client: &Client,
    request: PushTelemetryRequest,
) -> Result<(), ResponseError> {
    let instance = request.client_instance_id;
    let wanted = wanted(frontend, client, instance);
    let codec = judge(&request, wanted.id())?;
    let kept = &frontend.client_metrics;
    if request.terminating || wanted.prefixes.is_empty() {
        kept.forget(instance);
        return Ok(());
    }
    let interval_ms = wanted.interval_ms.into();
    let at = frontend.broker.clock.uptime();
    if kept.is_early(instance, interval_ms, at) {
        return Err(ResponseError::ThrottlingQuotaExceeded);
    }
    // After this error a client keeps its subscription, and pushes again after its interval.
    let place = WAITING.try_acquire().map_err(|_full| ResponseError::ThrottlingQuotaExceeded)?;
    let turn = READING.acquire().await.map_err(|_closed| ResponseError::ThrottlingQuotaExceeded)?;
    let read = spawn_blocking(move || read(codec, &request.metrics, &wanted)).await;
    drop((turn, place));
    let values = read.map_err(|_stopping| ResponseError::ThrottlingQuotaExceeded)??;
    let client_id = client.connection.client_id().unwrap_or_default().to_owned();
    let connection = client.connection.number();
    kept.keep(instance, Push { client_id, connection, at, interval_ms, values });
    Ok(())
}

/// Checks a push against the id of the client's subscription, and returns its compression.
fn judge(request: &PushTelemetryRequest, subscription: i32) -> Result<Codec, ResponseError> {
    if request.client_instance_id.is_nil() {
        return Err(ResponseError::InvalidRequest);
    }
    if request.subscription_id != subscription {
        return Err(ResponseError::UnknownSubscriptionId);
    }
    let mut accepted = CODECS.into_iter().chain([(0, Codec::None)]);
    let Some((_, codec)) = accepted.find(|(code, _)| *code == request.compression_type) else {
        return Err(ResponseError::UnsupportedCompressionType);
    };
    if request.metrics.len() > PUSH_BYTES_MAX {
        return Err(ResponseError::TelemetryTooLarge);
    }
    Ok(codec)
}

fn read(
    codec: Codec,
    pushed: &[u8],
    wanted: &Wanted,
) -> Result<BTreeMap<String, f64>, ResponseError> {
    if pushed.is_empty() {
        return Ok(BTreeMap::new());
    }
    let bytes = inflate(codec, pushed, PUSH_BYTES_MAX).map_err(|why| match why {
        RecordsError::TooLarge { .. } => ResponseError::TelemetryTooLarge,
        _ => ResponseError::InvalidRecord,
    })?;
    otlp::values(&bytes, |name| wanted.has(name)).map_err(|_malformed| ResponseError::InvalidRecord)
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    #[test]
    fn a_push_needs_an_id_the_current_subscription_a_known_compression_and_a_limited_size() {
        let id = Uuid::from_u128(7);
        let too_long = Bytes::from(vec![0; PUSH_BYTES_MAX + 1]);
        for (id, subscription, codec, metrics, expected) in [
            (id, 7, 0, Bytes::new(), None),
            (id, 7, 4, Bytes::new(), None),
            (Uuid::nil(), 7, 0, Bytes::new(), Some(ResponseError::InvalidRequest)),
            (id, 1, 0, Bytes::new(), Some(ResponseError::UnknownSubscriptionId)),
            (id, 7, 5, Bytes::new(), Some(ResponseError::UnsupportedCompressionType)),
            (id, 7, 0, too_long, Some(ResponseError::TelemetryTooLarge)),
        ] {
            let request = PushTelemetryRequest::default()
                .with_client_instance_id(id)
                .with_subscription_id(subscription)
                .with_compression_type(codec)
                .with_metrics(metrics);
            assert_eq!(judge(&request, 7).err(), expected, "{subscription} {codec}");
        }
    }
}
