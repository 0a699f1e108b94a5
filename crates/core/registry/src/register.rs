//! The requests that carry a schema: register it, look it up, test its compatibility.

use std::sync::Arc;

use serde::Deserialize;
use serde_json::{Value, json};
use walrus_metadata::{
    limits::SCHEMA_BYTES_MAX,
    schemas::{Place, Reference, Schema, SchemaChange, context_of, qualified},
    security::Operation,
};
use walrus_schema::{Format, Parsed, Policy};

use crate::{
    compile::{identified, imported, json_of, parsed, text_of},
    error::{Code, Error},
    request::{Request, check_subject},
    settings::{COMPATIBILITY, MODE},
    view::{Outcome, Registry},
};

#[derive(Deserialize, Default)]
#[serde(rename_all = "camelCase", default)]
struct Body {
    schema: Option<String>,
    schema_type: Option<String>,
    references: Option<Vec<Reference>>,
    metadata: Value,
    rule_set: Value,
    id: Option<i32>,
    version: Option<i32>,
}

/// The schema of a request.
struct Candidate {
    parsed: Parsed,
    as_sent: Schema,
    /// With the metadata and rules that it inherits.
    whole: Schema,
    normalizes: bool,
}

impl Registry<'_> {
    pub(crate) fn register(self, request: &Request, subject: &str) -> Result<Outcome, Error> {
        check_subject(subject, false)?;
        self.need(Operation::Write, subject)?;
        let body: Body = request.body()?;
        let [id, version] = [body.id, body.version].map(|it| it.filter(|it| *it > 0));
        let next = self
            .state
            .versions_of(subject)
            .next()
            .map_or(1, |((_, last), _)| last.saturating_add(1));
        let sent = self.sent(subject, body)?;
        let is_import = self.setting(subject, MODE) == "IMPORT";
        if let Some(id) = id.filter(|_| is_import) {
            let known = self
                .state
                .version_with(subject, &walrus_metadata::schemas::SchemaId::new(subject, id));
            return self.import(
                request,
                (subject.into(), version.or(known).unwrap_or(next)),
                id,
                sent,
            );
        }
        let new = self.candidate(request, subject, sent)?;
        let live = self.places(subject, false);
        // An imported schema lacks what this registry would add.
        let as_sent = || (self.frozen)().and_then(|_| self.find(&live, &new.as_sent, true));
        if let Some(known) = self.find(&live, &new.whole, new.normalizes).or_else(as_sent) {
            let shown = self.shown_at(request, known)?;
            return match id.filter(|id| shown["id"] != *id) {
                Some(id) => Err(Code::OtherId
                    .because(format_args!("the schema has the id {}, not {id}", shown["id"]))),
                None => Ok(Outcome::Json(shown)),
            };
        }
        self.need_writable(subject)?;
        if is_import || id.is_some() {
            return Err(Code::NotPermitted.because(
                "a new schema needs an id in the mode IMPORT, and cannot have one in the others",
            ));
        }
        if version.is_some_and(|it| it != next) {
            return Err(Code::InvalidSchema
                .because(format_args!("the next version of {subject} is {next}")));
        }
        if let Some(why) = self.conflict(subject, &new, &live)? {
            return Err(Code::Incompatible.because(why));
        }
        let change = SchemaChange::Register {
            subject: subject.into(),
            schema: Arc::new(new.whole),
            normalizes: new.normalizes,
        };
        Ok(Outcome::Change(vec![change], None))
    }

    fn import(
        self,
        request: &Request,
        place: Place,
        id: i32,
        sent: Schema,
    ) -> Result<Outcome, Error> {
        let schema = Arc::new(imported(self.state, &place.0, sent, None)?);
        if self.state.at(&place).is_some_and(|(it, known)| {
            it.id == id && !it.is_deleted && known.is_same(&schema, true)
        }) {
            return self.shown_at(request, &place).map(Outcome::Json);
        }
        self.need_writable(&place.0)?;
        Ok(Outcome::Change(
            vec![SchemaChange::Import { place, id, is_deleted: false, schema }],
            None,
        ))
    }

    pub(crate) fn look_up(self, request: &Request, subject: &str) -> Result<Value, Error> {
        self.need_sight(subject)?;
        let all = self.existing(subject, request.shows(true))?;
        let Candidate { as_sent, whole, .. } =
            self.candidate(request, subject, self.sent(subject, request.body()?)?)?;
        let tries = [(&as_sent, false), (&whole, false), (&as_sent, true), (&whole, true)];
        let found =
            tries.into_iter().find_map(|(schema, normalizes)| self.find(&all, schema, normalizes));
        self.shown_at(request, found.ok_or_else(|| Code::NoSchema.because("Schema not found"))?)
    }

    pub(crate) fn test(
        self,
        request: &Request,
        subject: &str,
        version: Option<&str>,
    ) -> Result<Value, Error> {
        self.need_sight(subject)?;
        let mut earlier = self.places(subject, false);
        if let Some(version) =
            version.filter(|it| !earlier.is_empty() || !["latest", "-1"].contains(it))
        {
            earlier = vec![self.place(subject, version, false)?];
        }
        let new = self.candidate(request, subject, self.sent(subject, request.body()?)?)?;
        let conflict = if self.find(&earlier, &new.whole, new.normalizes).is_some() {
            None
        } else {
            self.conflict(subject, &new, &earlier)?
        };
        let mut verdict = json!({ "is_compatible": conflict.is_none() });
        if request.flag("verbose") {
            verdict["messages"] = json!(conflict.as_slice());
        }
        Ok(verdict)
    }

    fn sent(self, subject: &str, body: Body) -> Result<Schema, Error> {
        let mut schema = Schema {
            format: body
                .schema_type
                .filter(|it| !it.is_empty())
                .map_or(Ok(Format::Avro), |it| it.parse())?
                .to_string(),
            text: body.schema.unwrap_or_default(),
            references: body.references.unwrap_or_default(),
            metadata: text_of(body.metadata),
            rules: text_of(body.rule_set),
            ..Schema::default()
        };
        if schema.bytes() > SCHEMA_BYTES_MAX {
            return Err(Code::TooLarge
                .because(format_args!("a schema has {SCHEMA_BYTES_MAX} bytes at most")));
        }
        // A request without a text changes only metadata or rules.
        if schema.text.is_empty()
            && (schema.metadata.is_some() || schema.rules.is_some())
            && let Some(latest) = self.latest(subject)
        {
            schema =
                Schema { metadata: schema.metadata, rules: schema.rules, ..Schema::clone(&latest) };
        }
        for reference in schema.references.iter_mut().filter(|it| it.version == -1) {
            let latest =
                self.place(&qualified(context_of(subject), &reference.subject), "latest", false);
            reference.version = latest.map_or(-1, |(_, version)| version);
        }
        schema.needs(subject).try_for_each(|place| self.need_sight_of(&place))?;
        Ok(schema)
    }

    fn latest(self, subject: &str) -> Option<Arc<Schema>> {
        Some(Arc::clone(self.state.at(self.places(subject, false).first()?)?.1))
    }

    fn candidate(self, request: &Request, subject: &str, sent: Schema) -> Result<Candidate, Error> {
        let normalizes = request.flag("normalize") || self.setting(subject, "normalize") == "true";
        let parsed = parsed(self.state, subject, &sent)?;
        let text = parsed.stored(&sent.text, normalizes).to_owned();
        let latest = self.latest(subject).unwrap_or_default();
        let is_normal = text == parsed.normal;
        let inherited = |kind: &str, own: Option<&str>| {
            let configured =
                |which: &str| json_of(Some(self.setting(subject, &format!("{which}{kind}"))));
            text_of(
                [configured("default"), json_of(own), configured("override")]
                    .into_iter()
                    .fold(Value::Null, merged),
            )
        };
        let metadata =
            inherited("Metadata", sent.metadata.as_deref().or(latest.metadata.as_deref()));
        let rules = inherited("RuleSet", sent.rules.as_deref().or(latest.rules.as_deref()));
        let whole =
            identified(Schema { text, metadata, rules, ..sent.clone() }, Some(&parsed), is_normal);
        Ok(Candidate { as_sent: identified(sent, Some(&parsed), false), whole, parsed, normalizes })
    }

    fn find<'p>(self, among: &'p [Place], schema: &Schema, normalizes: bool) -> Option<&'p Place> {
        among.iter().find(|place| {
            self.state.at(place).is_some_and(|(_, it)| it.is_same(schema, normalizes))
        })
    }

    /// Why `new` cannot follow these versions, of which the newest is the first.
    fn conflict(
        self,
        subject: &str,
        new: &Candidate,
        earlier: &[Place],
    ) -> Result<Option<String>, Error> {
        new.parsed.flaw.clone().map_or(Ok(()), Err)?;
        let level = self.setting(subject, COMPATIBILITY);
        let policy = if self.setting(subject, "compatibilityPolicy") == "LENIENT" {
            Policy::Lenient
        } else {
            Policy::Strict
        };
        let group = |of: &Schema| {
            json_of(of.metadata.as_deref())["properties"]
                [self.setting(subject, "compatibilityGroup")]
            .clone()
        };
        let earlier = earlier.iter().filter_map(|place| Some((place.1, self.state.at(place)?.1)));
        let count =
            if level.ends_with("_TRANSITIVE") { usize::MAX } else { usize::from(level != "NONE") };
        for (version, old) in earlier.filter(|(_, it)| group(it) == group(&new.whole)).take(count) {
            let why = match parsed(self.state, subject, old) {
                Err(why) => format!(
                    "version {version} cannot be compared; delete it, or use the level NONE. {why}"
                ),
                Ok(old)
                    if !level.starts_with("FORWARD")
                        && let Err(why) = new.parsed.reads(&old, policy) =>
                {
                    format!("it cannot read what version {version} writes: {why}")
                }
                Ok(old)
                    if !level.starts_with("BACKWARD")
                        && let Err(why) = old.reads(&new.parsed, policy) =>
                {
                    format!("version {version} cannot read what it writes: {why}")
                }
                Ok(_) => continue,
            };
            return Ok(Some(format!("the schema is incompatible with {subject} ({level}): {why}")));
        }
        Ok(None)
    }
}

/// `over` wins. In lists, rules with the same name replace each other.
fn merged(under: Value, over: Value) -> Value {
    match (under, over) {
        (Value::Object(mut under), Value::Object(over)) => {
            for (key, value) in over {
                let slot = under.entry(key).or_insert(Value::Null);
                *slot = merged(slot.take(), value);
            }
            under.into()
        }
        (Value::Array(under), Value::Array(over)) => {
            let name = |it: &Value| it.get("name").unwrap_or(it).to_string();
            let replaced: std::collections::BTreeSet<_> = over.iter().map(name).collect();
            under.into_iter().filter(|it| !replaced.contains(&name(it))).chain(over).collect()
        }
        (only, Value::Null) | (_, only) => only,
    }
}
