//! Reads one schema with its references, or all that a registry has.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::atomic::{AtomicUsize, Ordering},
};

use futures::{StreamExt as _, stream};
use serde::Deserialize;
use serde_json::Value;
use walrus_admin_api::{
    escape,
    schema::{SchemaReference, SchemaVersion, SubjectDefinition, Subjects},
};
use walrus_schema::{Format, IMPORTS_DEPTH_MAX, IMPORTS_MAX, Import, Parsed, TEXT_BYTES_MAX};

use crate::registry::{Error, Registry};

const AT_ONCE: usize = 8;
/// Of a whole registry. Each subject and version counts as [`ENTRY_BYTES`] more.
const BYTES_MAX: usize = 256 << 20;
const ENTRY_BYTES: usize = 512;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Response {
    schema: String,
    schema_type: Option<String>,
    references: Option<Vec<SchemaReference>>,
    version: Option<i32>,
    id: Option<i32>,
    guid: Option<String>,
    metadata: Option<Value>,
    rule_set: Option<Value>,
}

impl Registry {
    pub(crate) async fn schema(&self, path: &str) -> Result<SchemaVersion, Error> {
        let Response { schema, schema_type, references, version, id, guid, metadata, rule_set } =
            self.get(path).await?;
        Ok(SchemaVersion {
            version: version.unwrap_or(0),
            id,
            guid,
            format: schema_type.unwrap_or_else(|| Format::Avro.to_string()),
            schema,
            references: references.unwrap_or_default(),
            metadata: metadata.map(|it| it.to_string()),
            rules: rule_set.map(|it| it.to_string()),
            deleted: false,
        })
    }

    /// Without a number, the latest one. With one, it may be soft-deleted.
    pub async fn version(
        &self,
        subject: &str,
        number: Option<i32>,
    ) -> Result<SchemaVersion, Error> {
        let which = number.map_or_else(|| "latest".to_owned(), |it| format!("{it}?deleted=true"));
        self.schema(&format!("/subjects/{}/versions/{which}", escape(subject))).await
    }

    pub async fn parsed(&self, subject: &str, schema: &SchemaVersion) -> Result<Parsed, Error> {
        let mut imports = Vec::new();
        let mut seen = BTreeSet::new();
        self.imports(subject, schema, (&mut imports, &mut seen), 0).await?;
        let parsed =
            schema.format.parse().and_then(|format| Parsed::new(format, &schema.schema, &imports));
        parsed.map_err(|why| Error::Unusable(format!("the schema is invalid: {why}")))
    }

    async fn imports(
        &self,
        from: &str,
        of: &SchemaVersion,
        (all, seen): (&mut Vec<Import>, &mut BTreeSet<(String, String, i32)>),
        depth: usize,
    ) -> Result<(), Error> {
        let bytes = all.iter().map(|it| it.text.len()).sum::<usize>() + of.schema.len();
        if depth > IMPORTS_DEPTH_MAX || seen.len() > IMPORTS_MAX || bytes > TEXT_BYTES_MAX {
            return Err(Error::Unusable(
                "the schema has too many references, or too large ones".into(),
            ));
        }
        for reference in &of.references {
            let name = reference.name.clone();
            let subject = reference.subject_from(from);
            if seen.insert((name.clone(), subject.clone(), reference.version)) {
                let found = self.version(&subject, Some(reference.version)).await?;
                Box::pin(self.imports(&subject, &found, (all, seen), depth + 1)).await?;
                all.push(Import { name, text: found.schema });
            }
        }
        Ok(())
    }

    /// All subjects with this prefix, and their configs without the mode. Of versions that are `known`,
    /// only the newest is read again. `progress` gets the subjects that are done, and their number.
    pub async fn all(
        &self,
        prefix: &str,
        known: &Subjects,
        mut progress: impl FnMut(usize, usize),
    ) -> Result<Subjects, Error> {
        let mut names: BTreeSet<String> = self.get("/subjects?deleted=true").await?;
        let contexts: Option<Vec<String>> = self.find("/contexts").await?;
        let scopes = contexts
            .into_iter()
            .flatten()
            .filter(|it| it.starts_with('.') && it != ".")
            .map(|it| format!(":{it}:"));
        names.extend(scopes.chain([String::new()]));
        names.retain(|it| it.starts_with(prefix));
        let mut all = Subjects::new();
        let count = names.len();
        let bytes = &AtomicUsize::new(0);
        let read = |name: String| async move {
            self.subject(&name, known.get(&name), bytes).await.map(|it| (name, it))
        };
        let mut reads = stream::iter(names).map(read).buffer_unordered(AT_ONCE);
        while let Some(subject) = reads.next().await {
            all.extend([subject?]);
            progress(all.len(), count);
        }
        Ok(all)
    }

    async fn subject(
        &self,
        name: &str,
        known: Option<&SubjectDefinition>,
        bytes: &AtomicUsize,
    ) -> Result<SubjectDefinition, Error> {
        let charge = |json: Value| match bytes
            .fetch_add(json.to_string().len() + ENTRY_BYTES, Ordering::Relaxed)
        {
            ..BYTES_MAX => Ok(()),
            _ => Err(Error::Unusable(format!("the registry has more than {BYTES_MAX} bytes"))),
        };
        let config = self.config(name).await?;
        charge(serde_json::json!(config))?;
        let numbers = |query: &'static str| async move {
            let found = if name.is_empty() {
                None
            } else {
                self.find(&format!("/subjects/{}/versions{query}", escape(name))).await?
            };
            Ok::<BTreeSet<i32>, Error>(found.unwrap_or_default())
        };
        // In this order, or a version that is added meanwhile would count as deleted.
        let all = numbers("?deleted=true").await?;
        let live = numbers("").await?;
        let mut versions = Vec::new();
        for &number in &all {
            let known = known.and_then(|it| it.versions.iter().find(|it| it.version == number));
            let found = match known.filter(|_| all.last() != Some(&number)) {
                Some(known) => known.clone(),
                None => self.version(name, Some(number)).await?,
            };
            found
                .id
                .ok_or_else(|| Error::Unusable(format!("version {number} of {name} has no id")))?;
            charge(found.body())?;
            versions.push(SchemaVersion { deleted: !live.contains(&number), ..found });
        }
        Ok(SubjectDefinition { config, versions })
    }

    /// Only what is set for this subject, with the names of a request.
    pub async fn config(&self, subject: &str) -> Result<BTreeMap<String, String>, Error> {
        let all: Option<BTreeMap<String, Value>> =
            self.find(format!("/config/{}", escape(subject)).trim_end_matches('/')).await?;
        let set = all.into_iter().flatten().filter(|(_, it)| !it.is_null());
        Ok(set
            .map(|(key, it)| {
                (
                    key.replace("compatibilityLevel", "compatibility"),
                    it.as_str().map_or_else(|| it.to_string(), str::to_owned),
                )
            })
            .collect())
    }
}
