//! The records of `__transaction_state`, with the same bytes as Kafka's.
//!
//! ```text
//! key    i16 version (0) · string transactional id
//! value  i16 version · i64 producer id · i16 epoch · i32 timeout · i8 state
//!        [string topic · [i32 partition]] · i64 updated at · i64 started at
//!        tags of version 1: 0 previous producer id · 1 next producer id · 2 transaction version
//!                           100 previous epoch, which Kafka keeps only in memory
//!                           101 i64 process · i64 connection, which Kafka does not have
//!                           102 postcard of the `History`, which Kafka does not have
//! ```
//!
//! Versions 0 and 1 are read, 1 is written. A record without a value deletes the id. Source:
//! `TransactionLogKey` and `TransactionLogValue`.

use std::collections::BTreeSet;

use walrus_types::{
    ProducerEpoch, ProducerId, TimestampMs,
    fields::{DecodeError, Reader, Writer, put_text},
    marker::Producer,
};

use crate::{
    connections::RecordedConnection,
    history::History,
    transaction::{NamedPartition, Protocol, State, Transaction},
};

const KEY_VERSION: i16 = 0;
const FLEXIBLE: i16 = 1;
const PREVIOUS_ID: u8 = 0;
const NEXT_ID: u8 = 1;
const PROTOCOL: u8 = 2;
const PREVIOUS_EPOCH: u8 = 100;
const CONNECTION: u8 = 101;
const HISTORY: u8 = 102;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    pub transactional_id: String,
    /// `None` when the id has expired.
    pub value: Option<Transaction>,
}

impl Record {
    /// The key and the value.
    #[must_use]
    pub fn encode(&self) -> (Vec<u8>, Option<Vec<u8>>) {
        let mut key = KEY_VERSION.to_be_bytes().to_vec();
        put_text(&mut key, &self.transactional_id);
        (key, self.value.as_ref().map(encode_value))
    }

    /// Decodes key and value.
    ///
    /// # Errors
    /// [`DecodeError`].
    pub fn decode(key: &[u8], value: Option<&[u8]>) -> Result<Self, DecodeError> {
        let mut rest = Reader::new(key, "key");
        match rest.i16()? {
            KEY_VERSION => {}
            other => return Err(DecodeError::Version(other)),
        }
        Ok(Self { transactional_id: rest.text()?, value: value.map(decode_value).transpose()? })
    }
}

fn encode_value(value: &Transaction) -> Vec<u8> {
    let mut out = Writer::default();
    out.fixed(FLEXIBLE.to_be_bytes());
    out.fixed(value.producer.id.0.to_be_bytes());
    out.fixed(value.producer.epoch.0.to_be_bytes());
    out.fixed(value.timeout_ms.to_be_bytes());
    out.fixed([value.state.number()]);
    let partitions: Vec<&NamedPartition> = value.partitions.iter().collect();
    let topics: Vec<_> = partitions.chunk_by(|a, b| a.0 == b.0).collect();
    out.array(topics, |out, of_topic| {
        out.text(&of_topic[0].0);
        out.array(of_topic, |out, (_, index)| out.fixed(index.to_be_bytes()));
        out.tags(&[]);
    });
    out.fixed(value.updated_at.0.to_be_bytes());
    out.fixed(value.started_at.0.to_be_bytes());
    let previous_id =
        value.previous.map(|previous| previous.id).filter(|id| *id != value.producer.id);
    let tags = [
        previous_id.map(|id| (PREVIOUS_ID, id.0.to_be_bytes().to_vec())),
        value.next_id.map(|id| (NEXT_ID, id.0.to_be_bytes().to_vec())),
        (value.protocol == Protocol::V2).then(|| (PROTOCOL, 2_i16.to_be_bytes().to_vec())),
        value.previous.map(|previous| (PREVIOUS_EPOCH, previous.epoch.0.to_be_bytes().to_vec())),
        value.connection.map(|connection| {
            (CONNECTION, [connection.process, connection.number].map(u64::to_be_bytes).concat())
        }),
        (value.history != History::default())
            .then(|| (HISTORY, postcard::to_vec(&value.history).expect("plain data"))),
    ];
    out.tags(&tags.into_iter().flatten().collect::<Vec<_>>());
    out.0
}

fn decode_value(value: &[u8]) -> Result<Transaction, DecodeError> {
    let mut rest = Reader::new(value, "value");
    match rest.i16()? {
        0 => {}
        FLEXIBLE => rest.set_flexible(),
        other => return Err(DecodeError::Version(other)),
    }
    let producer = Producer::new(rest.i64()?, rest.i16()?);
    let timeout_ms = u32::try_from(rest.i32()?).unwrap_or(0);
    let [state] = rest.fixed()?;
    let state = *State::ALL.get(usize::from(state)).ok_or(rest.cut())?;
    let mut partitions = BTreeSet::new();
    rest.array(|rest| {
        let topic = rest.text()?;
        partitions.extend(rest.array(Reader::i32)?.into_iter().map(|index| (topic.clone(), index)));
        rest.tags()
    })?;
    let updated_at = TimestampMs(rest.i64()?);
    let started_at = TimestampMs(rest.i64()?);
    let mut previous_id = producer.id;
    let mut previous_epoch = None;
    let mut next_id = None;
    let mut protocol = Protocol::V1;
    let mut connection = None;
    let mut history = History::default();
    rest.each_tag(|tag, mut field| {
        match u8::try_from(tag) {
            Ok(PREVIOUS_ID) => previous_id = ProducerId(field.i64()?),
            Ok(NEXT_ID) => next_id = Some(ProducerId(field.i64()?)).filter(|id| id.is_some()),
            Ok(PROTOCOL) if field.i16()? >= 2 => protocol = Protocol::V2,
            Ok(PREVIOUS_EPOCH) => previous_epoch = Some(ProducerEpoch(field.i16()?)),
            Ok(CONNECTION) => {
                let [process, number] = [field.fixed()?, field.fixed()?].map(u64::from_be_bytes);
                connection = Some(RecordedConnection { process, number });
            }
            Ok(HISTORY) => {
                history = postcard::from_bytes(field.rest()).map_err(|_damaged| field.cut())?;
            }
            Ok(_) | Err(_) => {}
        }
        Ok(())
    })?;
    let previous = previous_epoch.map(|epoch| Producer { id: previous_id, epoch });
    Ok(Transaction {
        producer,
        previous,
        next_id,
        timeout_ms,
        state,
        partitions,
        updated_at,
        started_at,
        protocol,
        connection,
        history,
    })
}
