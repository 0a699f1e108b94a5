//! Judges the records of one batch.
//!
//! Keys and values each have two depths: to the first, failures are counted, and to the second,
//! they also reject the batch.

use std::{cell::OnceCell, collections::BTreeSet, sync::Arc};

use walrus_broker::TopicView;
use walrus_config::topic::validation::{self, Depth, Validation};
use walrus_metadata::schemas::{SchemaId, Schemas, context_of};
use walrus_registry::{Meaning, SubjectName};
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

/// The limit for a decompressed batch, which is in memory as a whole.
const INFLATED_BYTES_MAX: usize = 64 << 20;

/// What the validation has found in a batch.
#[derive(Default)]
pub(super) struct BatchValidation {
    /// The known schemas that keys and values name.
    pub used: BTreeSet<(Part, Tag)>,
    pub invalid: Option<InvalidRecords>,
    /// The error for the producer, if the batch is rejected.
    pub refusal: Option<Refusal>,
    /// Whether newer metadata could change the verdict.
    pub may_be_outdated: bool,
}

/// The records of a batch that have failed, whether or not the batch is rejected for them.
pub(super) struct InvalidRecords {
    pub count: u64,
    pub first_reason: String,
}

/// How a topic validates its keys and its values.
pub(super) fn validations(topic: &TopicView) -> [(Part, Validation); 2] {
    [(Part::Key, topic.config.key_validation), (Part::Value, topic.config.value_validation)]
}

/// Judges all records of a batch. If the topic has no validation, it only samples the first.
pub(super) fn walk(
    schemas: &Schemas,
    cache: &Cache,
    topic: &TopicView,
    batch: &[u8],
) -> BatchValidation {
    let name = &*topic.topic.name;
    let mut judges = validations(topic).map(|(part, validation)| Judge {
        schemas,
        cache,
        topic: name,
        part,
        counts: validation.counts(),
        refuses: validation.refuses(),
        record_prefix: validation.record_prefix(name),
        topic_subject: OnceCell::new(),
        last_schema: None,
    });
    let is_on = judges.iter().any(Judge::is_on);
    let records_max = if is_on { i32::MAX } else { 1 };

    let mut verdict = BatchValidation::default();
    if let Err(why) = judge_records(&mut judges, batch, records_max, &mut verdict)
        && is_on
    {
        let why = format!("the batch cannot be read: {why}");
        if judges.iter().any(|judge| judge.refuses > Depth::Nothing) {
            verdict.reject(0, &why);
        }
        verdict.count_invalid(why);
    }
    verdict
}

fn judge_records(
    judges: &mut [Judge<'_>],
    batch: &[u8],
    records_max: i32,
    verdict: &mut BatchValidation,
) -> Result<(), RecordsError> {
    let records = Records::decode(batch, INFLATED_BYTES_MAX)?;
    for (record, index) in records.iter().zip(0..records_max) {
        judge_record(judges, &record?, index, verdict);
    }
    Ok(())
}

/// Judges the key and the value of a record. It counts as one invalid record if both fail.
fn judge_record(
    judges: &mut [Judge<'_>],
    record: &Record<'_>,
    index: i32,
    verdict: &mut BatchValidation,
) {
    let mut is_counted = false;
    for judge in judges {
        if !judge.is_on() {
            if index == 0 {
                judge.sample(record, verdict);
            }
            continue;
        }
        let Err(failure) = judge.check(record, verdict) else { continue };
        let why = format!("the {} {}", judge.part.name(), failure.why);
        if failure.depth <= judge.refuses {
            verdict.reject(index, &why);
        }
        if !is_counted {
            verdict.count_invalid(why);
            is_counted = true;
        }
    }
}

impl BatchValidation {
    /// Rejects the batch for the record at `index`. The message is about the first such record.
    fn reject(&mut self, index: i32, why: &str) {
        let refusal = self.refusal.get_or_insert_with(|| {
            let message = format!(
                "record {index} of the batch fails the schema validation of the topic: {why}"
            );
            Refusal::new(ResponseError::InvalidRecord, message).decided_by(validation::CONFIGS)
        });
        let named = &mut refusal.records;
        if named.len() < RECORDS_NAMED_MAX && named.last() != Some(&index) {
            named.push(index);
        }
    }

    fn count_invalid(&mut self, why: String) {
        let invalid = self.invalid.get_or_insert(InvalidRecords { count: 0, first_reason: why });
        invalid.count += 1;
    }
}

/// Judges either the keys or the values of one batch.
struct Judge<'a> {
    schemas: &'a Schemas,
    cache: &'a Cache,
    topic: &'a str,
    part: Part,
    /// The depth to which records are checked.
    counts: Depth,
    /// The depth to which a failure rejects the batch.
    refuses: Depth,
    /// If subjects are named after the type of the record, the text before that name.
    record_prefix: Option<String>,
    /// `TOPIC-key` or `TOPIC-value`, which is looked up once for a batch.
    topic_subject: OnceCell<SubjectName<'a>>,
    /// The records of a batch usually have the same schema, so the last one is remembered.
    last_schema: Option<AcceptedSchema>,
}

/// A schema that belongs to the subject of the topic.
struct AcceptedSchema {
    tag: Tag,
    /// `None` unless payloads are checked.
    parsed: Option<Arc<Parsed>>,
}

/// Why a key or a value is invalid.
struct Failure {
    /// The depth of the check that has failed.
    depth: Depth,
    /// The rest of a sentence that begins with "the key" or "the value".
    why: String,
}

impl Failure {
    const fn of_id(why: String) -> Self {
        Self { depth: Depth::Id, why }
    }

    const fn of_payload(why: String) -> Self {
        Self { depth: Depth::Payload, why }
    }
}

impl<'a> Judge<'a> {
    fn is_on(&self) -> bool {
        self.counts > Depth::Nothing
    }

    fn bytes_of<'r>(&self, record: &Record<'r>) -> Option<&'r [u8]> {
        if self.part == Part::Key { record.key } else { record.value }
    }

    /// Notes the schema of a record if the registry knows it, and checks nothing.
    fn sample(&self, record: &Record<'_>, verdict: &mut BatchValidation) {
        let Some(bytes) = self.bytes_of(record) else { return };
        let Some((tag, _)) = self.part.split(bytes, record.headers().flatten()) else { return };
        // The meaning can take a step for each context, so a known tag is looked up only once.
        if !verdict.used.contains(&(self.part, tag))
            && self.topic_subject().meaning(tag) != Meaning::Unknown
        {
            verdict.used.insert((self.part, tag));
        }
    }

    fn check(&mut self, record: &Record<'_>, verdict: &mut BatchValidation) -> Result<(), Failure> {
        // A null key or value has no schema, and is always valid.
        let Some(bytes) = self.bytes_of(record) else { return Ok(()) };
        let Some((tag, body)) = self.part.split(bytes, record.headers().flatten()) else {
            let why = "has no schema id; use a serializer of the registry";
            return Err(Failure::of_id(why.to_owned()));
        };
        // One schema can have several types of records. So if the subject is named after the
        // type, an equal tag does not mean an equal subject.
        let is_same_subject = self.record_prefix.is_none()
            && self.last_schema.as_ref().is_some_and(|last| last.tag == tag);
        if !is_same_subject {
            self.last_schema = Some(self.accept_schema(tag, body, verdict)?);
        }
        let Some(AcceptedSchema { parsed: Some(parsed), .. }) = &self.last_schema else {
            return Ok(());
        };
        parsed.check(body).map_err(|why| Failure::of_payload(format!("does not fit {tag}: {why}")))
    }

    /// Checks that a schema belongs to the subject, and parses it if payloads are checked.
    fn accept_schema(
        &self,
        tag: Tag,
        body: Body<'_>,
        verdict: &mut BatchValidation,
    ) -> Result<AcceptedSchema, Failure> {
        let id = match self.id_in_subject(tag, body) {
            Ok(id) => id,
            Err(why) => {
                verdict.may_be_outdated = true;
                return Err(Failure::of_id(why));
            }
        };
        verdict.used.insert((self.part, tag));
        if self.counts != Depth::Payload {
            return Ok(AcceptedSchema { tag, parsed: None });
        }
        let parsed = self.cache.get(self.schemas, &id).map_err(Failure::of_payload)?;
        Ok(AcceptedSchema { tag, parsed: Some(parsed) })
    }

    /// The id under which the schema with this tag is a version of the subject of the record.
    fn id_in_subject(&self, tag: Tag, body: Body<'_>) -> Result<SchemaId, String> {
        let Some(prefix) = &self.record_prefix else { return id_in(self.topic_subject(), tag) };
        // Only the schema has the name of the subject, so nothing can name another context for an id.
        let Meaning::Unrelated(id) = SubjectName::new(self.schemas, "").meaning(tag) else {
            return Err(format!("has {tag}, which the registry does not know"));
        };
        let parsed = self.cache.get(self.schemas, &id)?;
        let subject = prefix.clone() + &parsed.record_name(body).unwrap_or_default();
        let name = SubjectName::new(self.schemas, &subject);
        let found = id_in(&name, tag)?;
        if matches!(tag, Tag::Id(_)) && found != id {
            return Err(not_a_version(&name, tag));
        }
        Ok(found)
    }

    fn topic_subject(&self) -> &SubjectName<'a> {
        self.topic_subject.get_or_init(|| {
            SubjectName::new(self.schemas, &format!("{}-{}", self.topic, self.part.name()))
        })
    }
}

/// The id under which the schema of `tag` is a version of the subject `name`.
fn id_in(name: &SubjectName<'_>, tag: Tag) -> Result<SchemaId, String> {
    // A subject of the same name in another context does not count beside one that exists.
    let is_home = |subject: &str| name.homes().iter().any(|home| home == subject);
    match name.meaning(tag) {
        Meaning::Version((subject, _), id) if is_home(&subject) => Ok(id),
        Meaning::Ambiguous(places) if places.iter().all(|(subject, _)| is_home(subject)) => {
            Err(format!(
                "has {tag}, which is another schema in each context that has {0}; choose one with \
                 walrusctl schema config {0} --set alias=:.CONTEXT:{0}",
                name.subject()
            ))
        }
        Meaning::Unknown if is_in_default_context(name) => {
            Err(format!("has {tag}, which the registry does not know"))
        }
        Meaning::Version(..) | Meaning::Ambiguous(_) | Meaning::Unrelated(_) | Meaning::Unknown => {
            Err(not_a_version(name, tag))
        }
    }
}

/// For a subject of another context, an id is also unknown if only other subjects have it.
fn is_in_default_context(name: &SubjectName<'_>) -> bool {
    let home = name.homes().first().map_or(name.subject(), String::as_str);
    context_of(home).is_empty()
}

fn not_a_version(name: &SubjectName<'_>, tag: Tag) -> String {
    let subject = match name.homes() {
        [only] => only.as_str(),
        _ => name.subject(),
    };
    format!("has {tag}, which is no version of {subject}; register it there")
}
