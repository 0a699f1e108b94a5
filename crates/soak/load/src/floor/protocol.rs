//! As much of Kafka's protocol as a producer needs.

use std::{net::SocketAddr, time::UNIX_EPOCH};

use anyhow::{Context as _, Result, bail};
use bytes::{Buf as _, BufMut as _};
use walrus_types::Offset;

use super::partitions::Partitions;

const PARTITIONS_MAX: i32 = 1000;

const PRODUCE: i16 = 0;
const METADATA: i16 = 3;
const API_VERSIONS: i16 = 18;
const INIT_PRODUCER_ID: i16 = 22;
/// The one version of each request: the last ones without tagged fields that Java's client knows.
const VERSIONS: [(i16, i16); 4] =
    [(PRODUCE, 7), (METADATA, 4), (API_VERSIONS, 0), (INIT_PRODUCER_ID, 0)];
const UNSUPPORTED_VERSION: i16 = 35;

/// The response to `request`, without its length.
pub(super) fn respond(
    mut request: &[u8],
    brokers: &[SocketAddr],
    partitions: Option<&Partitions>,
) -> Result<Vec<u8>> {
    let request = &mut request;
    let mut out = Vec::with_capacity(128);
    let key = request.try_get_i16()?;
    let version = request.try_get_i16()?;
    out.put_i32(request.try_get_i32()?);
    let _client_id = text(request)?;
    match key {
        API_VERSIONS => {
            out.put_i16(if version == 0 { 0 } else { UNSUPPORTED_VERSION });
            out.put_u32(VERSIONS.len().try_into()?);
            for (key, only_version) in VERSIONS {
                out.put_i16(key);
                // The oldest and the newest version.
                out.put_i16(only_version);
                out.put_i16(only_version);
            }
        }
        INIT_PRODUCER_ID => {
            // No throttle and no error. The time is an id that no other producer has; its epoch is 0.
            out.put_bytes(0, 6);
            out.put_i64(UNIX_EPOCH.elapsed()?.as_nanos().try_into()?);
            out.put_i16(0);
        }
        METADATA => metadata(request, brokers, &mut out)?,
        PRODUCE => produce(request, partitions, &mut out)?,
        _ => bail!("the floor does not serve requests with the API key {key}"),
    }
    Ok(out)
}

/// The brokers are numbered from 0, and each has every topic. They lead its partitions in turn,
/// which is as even as in Walrus.
fn metadata(request: &mut &[u8], brokers: &[SocketAddr], out: &mut Vec<u8>) -> Result<()> {
    let put = |out: &mut Vec<u8>, numbers: &[i32]| {
        for number in numbers {
            out.put_i32(*number);
        }
    };
    let broker_count = i32::try_from(brokers.len())?;
    let ids: Vec<i32> = (0..broker_count).collect();
    // No throttle.
    put(out, &[0, broker_count]);
    for (id, address) in ids.iter().zip(brokers) {
        out.put_i32(*id);
        put_text(out, address.ip().to_string().as_bytes())?;
        out.put_i32(address.port().into());
        // No rack.
        out.put_i16(-1);
    }
    // No cluster id, and broker 0 as the controller.
    out.put_i16(-1);
    out.put_i32(0);
    for _ in 0..count(request, out)? {
        let name = text(request)?;
        let last = str::from_utf8(name)?.rsplit('-').next();
        let partitions = last.and_then(|count| count.parse().ok()).unwrap_or(1).min(PARTITIONS_MAX);
        out.put_i16(0);
        put_text(out, name)?;
        out.put_u8(0);
        out.put_i32(partitions);
        for partition in 0..partitions {
            let leader = partition % broker_count;
            out.put_i16(0);
            put(out, &[partition, leader]);
            // The replicas, and those that are in sync.
            for _ in 0..2 {
                out.put_i32(broker_count);
                put(out, &ids);
            }
        }
    }
    Ok(())
}

fn produce(request: &mut &[u8], partitions: Option<&Partitions>, out: &mut Vec<u8>) -> Result<()> {
    let _transaction_acks_timeout = (text(request)?, take(request, 6)?);
    for _ in 0..count(request, out)? {
        let topic = text(request)?;
        put_text(out, topic)?;
        for _ in 0..count(request, out)? {
            let index = request.try_get_i32()?;
            let bytes = request.try_get_i32()?;
            let batch = take(request, bytes)?;
            let offset = match partitions {
                Some(partitions) => partitions.append(topic, index, batch)?,
                None => Offset::ZERO,
            };
            out.put_i32(index);
            // No error, and zero for the time and the log start.
            out.put_i16(0);
            out.put_i64(offset.0);
            out.put_bytes(0, 16);
        }
    }
    out.put_i32(0);
    Ok(())
}

/// The length of a list, which the response repeats.
fn count(request: &mut &[u8], out: &mut Vec<u8>) -> Result<i32> {
    let count = request.try_get_i32()?.max(0);
    out.put_i32(count);
    Ok(count)
}

fn take<'a>(request: &mut &'a [u8], bytes: i32) -> Result<&'a [u8]> {
    request.split_off(..usize::try_from(bytes).unwrap_or(0)).context("a request ends early")
}

fn text<'a>(request: &mut &'a [u8]) -> Result<&'a [u8]> {
    let bytes = request.try_get_i16()?;
    take(request, bytes.into())
}

fn put_text(out: &mut Vec<u8>, text: &[u8]) -> Result<()> {
    out.put_u16(text.len().try_into()?);
    out.put_slice(text);
    Ok(())
}
