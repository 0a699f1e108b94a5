//! Judges the records of one batch.

use std::{collections::BTreeSet, sync::Arc};

use walrus_broker::TopicView;
use walrus_config::topic::validation::{Depth, Validation};
use walrus_metadata::schemas::{SchemaId, Schemas};
use walrus_schema::{
    Parsed,
    wire::{Body, Part, Tag},
};
use walrus_wire::{
    kafka_protocol::error::ResponseError,
    records::{Record, Records, RecordsError},
};

use super::cache::Cache;
use crate::{Refusal, codes::RECORDS_NAMED_MAX};

/// A batch is decompressed as a whole.
const INFLATED_BYTES_MAX: usize = 64 << 20;

#[derive(Default)]
pub(super) struct Verdict {
    pub used: BTreeSet<(Part, i32)>,
    /// How many records have failed, and why the first one has.
    pub invalid: Option<(u64, String)>,
    pub refusal: Option<Refusal>,
    /// Whether newer metadata could change it.
    pub may_be_outdated: bool,
}

pub(super) fn parts(topic: &TopicView) -> [(Part, Validation); 2] {
    [(Part::Key, topic.config.key_validation), (Part::Value, topic.config.value_validation)]
}

pub(super) fn walk(schemas: &Schemas, cache: &Cache, topic: &TopicView, batch: &[u8]) -> Verdict {
    let mut judges = parts(topic).map(|(part, how)| {
        let counts = how.counts();
        let refuses = how.refuses();
        let topic = &*topic.topic.name;
        Judge {
            schemas,
            cache,
            part,
            counts,
            refuses,
            topic,
            record_prefix: how.record_prefix(topic),
            last: None,
        }
    });
    let is_on = judges.iter().any(|it| it.counts > Depth::Nothing);
    let mut verdict = Verdict::default();
    let walked = Records::decode(batch, INFLATED_BYTES_MAX).and_then(|records| {
        for (record, at) in records.iter().zip(0..if is_on { i32::MAX } else { 1 }) {
            let record = record?;
            let mut is_counted = false;
            for judge in judges.iter_mut().filter(|it| at == 0 || it.counts > Depth::Nothing) {
                if let Err((depth, why)) = judge.check(&record, &mut verdict) {
                    verdict.add(
                        at,
                        !is_counted,
                        depth <= judge.refuses,
                        format!("the {} {why}", judge.part.name()),
                    );
                    is_counted = true;
                }
            }
        }
        Ok::<_, RecordsError>(())
    });
    if let (Err(why), true) = (walked, is_on) {
        verdict.add(
            0,
            true,
            judges.iter().any(|it| it.refuses > Depth::Nothing),
            format!("the batch cannot be read: {why}"),
        );
    }
    verdict
}

impl Verdict {
    fn add(&mut self, at: i32, counts: bool, refuses: bool, why: String) {
        if refuses {
            let first = || {
                Refusal::new(
                    ResponseError::InvalidRecord,
                    format!(
                        "record {at} of the batch fails the schema validation of the topic: {why}"
                    ),
                )
            };
            let named = &mut self.refusal.get_or_insert_with(first).records;
            named.extend(
                (named.len() < RECORDS_NAMED_MAX && named.last() != Some(&at)).then_some(at),
            );
        }
        self.invalid.get_or_insert((0, why)).0 += u64::from(counts);
    }
}

struct Judge<'a> {
    schemas: &'a Schemas,
    cache: &'a Cache,
    topic: &'a str,
    part: Part,
    counts: Depth,
    refuses: Depth,
    record_prefix: Option<String>,
    /// The last schema that belonged to the subject. It is parsed if payloads are checked.
    last: Option<(Tag, Option<Arc<Parsed>>)>,
}

impl Judge<'_> {
    fn check(&mut self, record: &Record<'_>, verdict: &mut Verdict) -> Result<(), (Depth, String)> {
        let Some(bytes) = (if self.part == Part::Key { record.key } else { record.value }) else {
            return Ok(());
        };
        let split = self.part.split(bytes, record.headers().flatten());
        if self.counts == Depth::Nothing {
            verdict
                .used
                .extend(split.and_then(|(tag, _)| Some((self.part, self.ids(tag).pop()?.number))));
            return Ok(());
        }
        let (tag, body) = split.ok_or_else(|| {
            (Depth::Id, "has no schema id; use a serializer of the registry".to_owned())
        })?;
        if self.record_prefix.is_some() || self.last.as_ref().is_none_or(|(last, _)| *last != tag) {
            let id = self
                .of_subject(tag, body)
                .inspect_err(|_| verdict.may_be_outdated = true)
                .map_err(|why| (Depth::Id, why))?;
            verdict.used.insert((self.part, id.number));
            let parsed = (self.counts == Depth::Payload).then(|| self.cache.get(self.schemas, &id));
            self.last = Some((tag, parsed.transpose().map_err(|why| (Depth::Payload, why))?));
        }
        let Some((_, Some(parsed))) = &self.last else { return Ok(()) };
        parsed.check(body).map_err(|why| (Depth::Payload, format!("does not fit {tag}: {why}")))
    }

    /// Those that exist in the default context.
    fn ids(&self, tag: Tag) -> Vec<SchemaId> {
        let mut all = match tag {
            Tag::Id(id) => vec![SchemaId::new("", id)],
            Tag::Guid(guid) => self.schemas.with_guid(guid.as_bytes()).cloned().collect(),
        };
        all.retain(|id| id.context.is_empty() && self.schemas.get(id).is_some());
        all
    }

    fn of_subject(&self, tag: Tag, body: Body<'_>) -> Result<SchemaId, String> {
        let ids = self.ids(tag);
        let first =
            ids.first().ok_or_else(|| format!("has {tag}, which the registry does not know"))?;
        let subject = match &self.record_prefix {
            Some(prefix) => {
                prefix.clone()
                    + &self.cache.get(self.schemas, first)?.record_name(body).unwrap_or_default()
            }
            None => format!("{}-{}", self.topic, self.part.name()),
        };
        let found = ids.into_iter().find(|id| self.schemas.version_with(&subject, id).is_some());
        found.ok_or_else(|| {
            format!("has {tag}, which is no version of {subject}; register it there")
        })
    }
}
