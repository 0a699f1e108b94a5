//! Finds the schemas that the id in a record can mean.
//!
//! Each context counts its ids from 1, and a record has only the number. Asked for an id and a
//! subject, registries guess in different ways. So each context is asked by its name here, which
//! all of them answer alike.

use std::sync::Arc;

use futures::{StreamExt as _, TryStreamExt as _, stream};
use serde_json::Value;
use walrus_admin_api::{
    escape,
    schema::{SchemaVersion, TopicIds},
};
use walrus_schema::{Parsed, wire::Tag};

use crate::{
    decoder::DIVERGED,
    label::Label,
    registry::{Error, Registry},
};

const DEFAULT_CONTEXT: &str = ":.:";
/// The number of contexts in which an id is searched.
const CONTEXTS_MAX: usize = 1_024;
/// The number of contexts that are asked at the same time.
const CONCURRENT_CONTEXTS: usize = 8;
/// The number of schemas with which one record is tried.
const CANDIDATES_MAX: usize = 8;
const REMEDY: &str = "name the context with --schema-context NAME, or in a search of the console \
                      with schema-context=NAME";

/// Looks up the ids in the keys or the values of one topic.
#[derive(Debug)]
pub(crate) struct Lookup {
    pub registry: Registry,
    pub topic: String,
    /// `TOPIC-key` or `TOPIC-value`.
    pub subject: String,
    /// The context that the user has named, as `:.NAME:`.
    pub context: Option<String>,
}

/// What an id can mean.
#[derive(Debug)]
pub(crate) struct Candidates {
    /// It is empty if the schemas are too many, or if one of them cannot be used.
    pub schemas: Vec<Candidate>,
    /// Why the schema is not certain, with a remedy.
    pub doubt: Option<String>,
}

#[derive(Debug)]
pub(crate) struct Candidate {
    pub parsed: Parsed,
    pub label: Arc<Label>,
    /// Whether the subject of the topic has the schema, or the user or a GUID has named it.
    pub is_expected: bool,
    stored: SchemaVersion,
}

/// A context that has the id.
struct Holder {
    context: String,
    /// Whether the subject of the topic has the id there.
    has_subject: bool,
}

/// A context as `:.NAME:`. It may be given as `NAME`, `.NAME` or `:.NAME:`, and the default one
/// as `.`.
pub fn context_prefix(name: &str) -> String {
    format!(":.{}:", name.trim_matches([':', '.']))
}

impl Lookup {
    pub(crate) async fn candidates(&self, tag: Tag) -> Result<Candidates, Error> {
        let guid = match tag {
            Tag::Id(id) => return self.unless_foreign(id, self.of_id(id).await?).await,
            Tag::Guid(guid) => guid,
        };
        // All ids of a GUID have the same schema, so the first one will do.
        let ids: Value = self.registry.get(&format!("/schemas/guids/{guid}/ids")).await?;
        let first = &ids[0];
        let Some(id) = first["id"].as_i64().and_then(|id| i32::try_from(id).ok()) else {
            return Err(Error::Unusable("it has no id".into()));
        };
        let context = context_prefix(first["context"].as_str().unwrap_or("."));
        let candidate = Candidate { is_expected: true, ..self.candidate(id, &context).await? };
        Ok(Candidates { schemas: vec![candidate], doubt: None })
    }

    /// A link may have copied the record without its registry. The same id then means another schema
    /// here, unless the schemas were imported.
    async fn unless_foreign(&self, id: i32, mut found: Candidates) -> Result<Candidates, Error> {
        if self.context.is_some() || !matches!(self.registry, Registry::OfCluster(_)) {
            return Ok(found);
        }
        // Older nodes do not have the route.
        let ids: Option<TopicIds> =
            self.registry.find(&format!("/walrus/topics/{}", escape(&self.topic))).await?;
        if id < ids.unwrap_or_default().foreign_below {
            found.schemas.retain(|candidate| candidate.is_expected);
            found.doubt = Some(format!(
                "a link has copied {} without all its schemas, so schema {id} may be another one \
                 there; name that registry with --registry URL, or trust this one with \
                 --schema-context .",
                self.topic
            ));
        }
        Ok(found)
    }

    async fn of_id(&self, id: i32) -> Result<Candidates, Error> {
        if let Some(context) = &self.context {
            return self.certain(id, context).await;
        }
        let contexts: Vec<String> = match self.registry.find("/contexts").await {
            // Not every registry has contexts.
            Ok(contexts) => contexts.unwrap_or_default(),
            Err(why @ Error::Refused { status: 400..500, .. }) => {
                return self.without_contexts(id, &why).await;
            }
            Err(why) => return Err(why),
        };
        let mut contexts: Vec<_> = contexts.iter().map(|name| context_prefix(name)).collect();
        contexts.retain(|context| context != DEFAULT_CONTEXT);
        if contexts.is_empty() {
            return self.certain(id, &self.subject).await;
        }
        if let Some(alias) = self.alias().await? {
            let mut found = self.of_alias(id, &alias, contexts).await?;
            for candidate in &mut found.schemas {
                candidate.is_expected |= is_of(&candidate.label, &alias);
            }
            return Ok(found);
        }
        self.in_any_context(id, &self.subject, contexts).await
    }

    /// An alias settles the context, unless it names a subject of the default one that lacks the id.
    async fn of_alias(
        &self,
        id: i32,
        alias: &str,
        contexts: Vec<String>,
    ) -> Result<Candidates, Error> {
        if alias.starts_with(":.") {
            return self.certain(id, alias).await;
        }
        let default = self.holder(id, DEFAULT_CONTEXT.to_owned(), alias).await?;
        if default.is_some_and(|holder| holder.has_subject) {
            return self.certain(id, alias).await;
        }
        self.in_any_context(id, alias, contexts).await
    }

    /// The default context has no precedence, because a producer may have used any subject of this
    /// name. `contexts` are all others.
    async fn in_any_context(
        &self,
        id: i32,
        subject: &str,
        contexts: Vec<String>,
    ) -> Result<Candidates, Error> {
        if contexts.len() > CONTEXTS_MAX {
            let doubt = format!("the registry has more than {CONTEXTS_MAX} contexts; {REMEDY}");
            return Ok(Candidates { schemas: Vec::new(), doubt: Some(doubt) });
        }
        let default = self.holder(id, DEFAULT_CONTEXT.to_owned(), subject).await?;
        let others: Vec<Option<Holder>> = stream::iter(contexts.clone())
            .map(|context| self.holder(id, context, subject))
            .buffered(CONCURRENT_CONTEXTS)
            .try_collect()
            .await?;
        let mut holders: Vec<_> = default.into_iter().chain(others.into_iter().flatten()).collect();
        if holders.iter().any(|holder| holder.has_subject) {
            holders.retain(|holder| holder.has_subject);
        } else if !holders.is_empty() {
            // A subject that exists only in other contexts does not mean an id of the default one.
            let homes = self.homes(subject, contexts).await?;
            holders.retain(|holder| homes.is_empty() || homes.contains(&holder.context));
        }
        match &holders[..] {
            [] => Err(Error::Unusable(format!("no context that {subject} can mean has this id"))),
            [only] => self.certain(id, &only.context).await,
            several => self.among(id, several).await,
        }
    }

    /// Accepts the registry's choice, which is certain only if the subject has the id.
    async fn without_contexts(&self, id: i32, why: &Error) -> Result<Candidates, Error> {
        let candidate = self.candidate(id, &self.subject).await?;
        let is_certain = candidate.label.subject.as_ref() == Some(&self.subject);
        let doubt = format!(
            "schema {id} may be that of another context, and the registry does not list its \
             contexts ({why}); {REMEDY}"
        );
        Ok(Candidates { schemas: vec![candidate], doubt: (!is_certain).then_some(doubt) })
    }

    /// The subject that the config `alias` names in place of that of the topic.
    async fn alias(&self) -> Result<Option<String>, Error> {
        match self.registry.alias(&self.subject).await {
            Ok(alias) => Ok(alias.map(|alias| stored_name(&alias).to_owned())),
            // The permission to read a schema does not include that for the config.
            Err(Error::Refused { status: 401 | 403, .. }) => Ok(None),
            Err(why) => Err(why),
        }
    }

    /// Returns `None` if `context` lacks the id.
    async fn holder(
        &self,
        id: i32,
        context: String,
        subject: &str,
    ) -> Result<Option<Holder>, Error> {
        let uses: Vec<Label> = match self.registry.find(&path(id, "/versions", &context)).await {
            Ok(Some(uses)) => uses,
            Ok(None) => return Ok(None),
            // The context may have the id, in a subject that this user cannot read.
            Err(Error::Refused { status: 403, .. }) => Vec::new(),
            Err(why) => return Err(why),
        };
        let has_subject = uses.iter().any(|label| is_of(label, subject));
        Ok(Some(Holder { context, has_subject }))
    }

    /// Those of `others` that have the subject. It is empty if the default context has it.
    async fn homes(&self, subject: &str, others: Vec<String>) -> Result<Vec<String>, Error> {
        if self.exists(subject).await? {
            return Ok(Vec::new());
        }
        let mut homes = Vec::new();
        for context in others {
            if self.exists(&format!("{context}{subject}")).await? {
                homes.push(context);
            }
        }
        Ok(homes)
    }

    async fn exists(&self, subject: &str) -> Result<bool, Error> {
        let path = format!("/subjects/{}/versions?deleted=true", escape(subject));
        match self.registry.get::<Value>(&path).await {
            Ok(_) => Ok(true),
            Err(Error::Refused { status: 403 | 404, .. }) => Ok(false),
            Err(why) => Err(why),
        }
    }

    /// The different schemas that several contexts have for one id.
    async fn among(&self, id: i32, holders: &[Holder]) -> Result<Candidates, Error> {
        let shown = holders.iter().take(CANDIDATES_MAX);
        let names: Vec<_> = shown.map(|holder| holder.context.trim_matches(':')).collect();
        let doubt = format!("several contexts have schema {id} ({}); {REMEDY}", names.join(" "));
        let undecided = Candidates { schemas: Vec::new(), doubt: Some(doubt) };
        let mut schemas: Vec<Candidate> = Vec::new();
        for holder in holders {
            let candidate = match self.candidate(id, &holder.context).await {
                Ok(candidate) => candidate,
                Err(Error::Refused { status: 403, .. } | Error::Unusable(_)) => {
                    return Ok(undecided);
                }
                Err(why) => return Err(why),
            };
            if !schemas.iter().any(|known| known.is_like(&candidate)) {
                schemas.push(candidate);
            }
            if schemas.len() > CANDIDATES_MAX {
                return Ok(undecided);
            }
        }
        let doubt = if schemas.len() > 1 { undecided.doubt } else { None };
        Ok(Candidates { schemas, doubt })
    }

    async fn certain(&self, id: i32, scope: &str) -> Result<Candidates, Error> {
        Ok(Candidates { schemas: vec![self.candidate(id, scope).await?], doubt: None })
    }

    /// `scope` is a subject or a context.
    async fn candidate(&self, id: i32, scope: &str) -> Result<Candidate, Error> {
        let found = self.registry.schema(&path(id, "", scope), scope).await?;
        let parsed = self.registry.parsed(&found.subject, &found.schema).await?;
        // Not every registry lists the versions of an id, and a record can be shown without them.
        let uses: Vec<Label> =
            self.registry.get(&path(id, "/versions", scope)).await.unwrap_or_default();
        let preferred = uses.into_iter().max_by_key(|label| is_of(label, &self.subject));
        let format = found.schema.format.clone();
        let label = Arc::new(Label { id, format, ..preferred.unwrap_or_default() });
        let is_expected = self.context.is_some()
            || is_of(&label, &self.subject)
            || is_of(&label, &format!("{}{DIVERGED}", self.subject));
        Ok(Candidate { parsed, label, is_expected, stored: found.schema })
    }
}

impl Candidate {
    /// Equal references do not make two schemas alike, because each names a version of its context.
    fn is_like(&self, other: &Self) -> bool {
        self.stored.format == other.stored.format
            && self.stored.schema == other.stored.schema
            && self.stored.references.is_empty()
            && other.stored.references.is_empty()
    }
}

/// The path of a schema, followed by `rest`. Old records may name a soft-deleted version.
fn path(id: i32, rest: &str, scope: &str) -> String {
    format!("/schemas/ids/{id}{rest}?deleted=true&subject={}", escape(scope))
}

/// A subject of the default context is stored without that context.
fn stored_name(subject: &str) -> &str {
    subject.strip_prefix(DEFAULT_CONTEXT).unwrap_or(subject)
}

/// Whether `label` names a subject of this name, in any context.
fn is_of(label: &Label, name: &str) -> bool {
    let Some(subject) = &label.subject else { return false };
    let qualified = subject.strip_prefix(":.").and_then(|rest| rest.split_once(':'));
    qualified.map_or(subject.as_str(), |(_, unqualified)| unqualified) == name
}
