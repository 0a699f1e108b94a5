//! The encoding of a [`Saved`] queue.
//!
//! ```text
//! without resent letters                      epoch · at · end · runs · totals
//! with them               EXTENDED · resent · epoch · at · end · runs · totals
//! ```
//!
//! Records and messages have further fields after a queue, and all are encoded by position. So the
//! longer form announces itself with an epoch that no segment has. Nodes before feature level 4
//! know only the shorter one.

use std::fmt;

use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{Error as _, SeqAccess, Visitor},
};
use walrus_types::Epoch;

use super::Saved;
use crate::resent::Resent;

const EXTENDED: Epoch = Epoch(i32::MIN);
/// The number of fields of the longer form.
const FIELDS_MAX: usize = 7;

impl Serialize for Saved {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { epoch, at, end, runs, totals, resent } = self;
        if resent.is_empty() {
            (epoch, at, end, runs, totals).serialize(serializer)
        } else {
            (EXTENDED, resent, epoch, at, end, runs, totals).serialize(serializer)
        }
    }
}

impl<'de> Deserialize<'de> for Saved {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_tuple(FIELDS_MAX, SavedVisitor)
    }
}

struct SavedVisitor;

impl<'de> Visitor<'de> for SavedVisitor {
    type Value = Saved;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a saved queue")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut fields: A) -> Result<Saved, A::Error> {
        let mut epoch: Epoch = next_field(&mut fields)?;
        let mut resent = Resent::default();
        if epoch == EXTENDED {
            resent = next_field(&mut fields)?;
            epoch = next_field(&mut fields)?;
        }
        Ok(Saved {
            epoch,
            at: next_field(&mut fields)?,
            end: next_field(&mut fields)?,
            runs: next_field(&mut fields)?,
            totals: next_field(&mut fields)?,
            resent,
        })
    }
}

fn next_field<'de, A: SeqAccess<'de>, T: Deserialize<'de>>(fields: &mut A) -> Result<T, A::Error> {
    fields.next_element()?.ok_or_else(|| A::Error::custom("a saved queue lacks a field"))
}
