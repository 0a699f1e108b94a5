//! Reads one schema with its references, or one config.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use serde_json::Value;
use walrus_admin_api::{
    escape,
    schema::{SchemaReference, SchemaVersion},
};
use walrus_schema::{Format, IMPORTS_DEPTH_MAX, IMPORTS_MAX, Import, Parsed, TEXT_BYTES_MAX};

use crate::registry::{Error, Registry};

/// A schema as the REST API sends it. Registries differ in what they leave out.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct SchemaResponse {
    subject: Option<String>,
    schema: String,
    schema_type: Option<String>,
    references: Option<Vec<SchemaReference>>,
    version: Option<i32>,
    id: Option<i32>,
    guid: Option<String>,
    metadata: Option<Value>,
    rule_set: Option<Value>,
}

/// A schema, and where the registry has found it.
#[derive(Debug)]
pub struct Located {
    /// It may be in another context than the name that was asked for. The references of the schema
    /// are meant in this one.
    pub subject: String,
    pub schema: SchemaVersion,
}

/// The schemas that one schema refers to, directly or not.
#[derive(Default)]
struct Imports {
    /// Each import stands after those that it refers to.
    ordered: Vec<Import>,
    seen: BTreeSet<ImportKey>,
}

/// A version is imported once for each name under which it is referred to.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ImportKey {
    name: String,
    subject: String,
    version: i32,
}

impl Registry {
    /// Reads a version of a subject, even a soft-deleted one. Without a `number` it reads the latest
    /// version that is not deleted.
    pub async fn version(
        &self,
        subject: &str,
        number: Option<i32>,
    ) -> Result<SchemaVersion, Error> {
        Ok(self.locate(subject, number).await?.schema)
    }

    /// As [`Self::version`], with the subject that has the version.
    pub async fn locate(&self, subject: &str, number: Option<i32>) -> Result<Located, Error> {
        let versions = format!("/subjects/{}/versions", escape(subject));
        let path = match number {
            Some(number) => format!("{versions}/{number}?deleted=true"),
            None => format!("{versions}/latest"),
        };
        self.schema(&path, subject).await
    }

    /// Reads the schema at `path`, which names the subject or the context `asked`. A response
    /// without a version gives the version 0.
    pub(crate) async fn schema(&self, path: &str, asked: &str) -> Result<Located, Error> {
        let response: SchemaResponse = self.get(path).await?;
        let schema = SchemaVersion {
            version: response.version.unwrap_or(0),
            id: response.id,
            guid: response.guid,
            format: response.schema_type.unwrap_or_else(|| Format::Avro.to_string()),
            schema: response.schema,
            references: response.references.unwrap_or_default(),
            metadata: response.metadata.as_ref().map(Value::to_string),
            rules: response.rule_set.as_ref().map(Value::to_string),
            deleted: false,
        };
        Ok(Located { subject: response.subject.unwrap_or_else(|| asked.to_owned()), schema })
    }

    /// Reads what `schema` refers to, in the context of `subject`, and parses it.
    pub async fn parsed(&self, subject: &str, schema: &SchemaVersion) -> Result<Parsed, Error> {
        let mut imports = Imports::default();
        self.read_imports(subject, schema, &mut imports, 0).await?;
        let invalid = |why| Error::Unusable(format!("the schema is invalid: {why}"));
        let format: Format = schema.format.parse().map_err(invalid)?;
        Parsed::new(format, &schema.schema, &imports.ordered).map_err(invalid)
    }

    /// Adds what `schema` refers to. `depth` is the number of references that have led to it.
    async fn read_imports(
        &self,
        subject: &str,
        schema: &SchemaVersion,
        imports: &mut Imports,
        depth: usize,
    ) -> Result<(), Error> {
        imports.check_limits(schema, depth)?;
        for reference in &schema.references {
            let target_subject = reference.subject_from(subject);
            let key = ImportKey {
                name: reference.name.clone(),
                subject: target_subject.clone(),
                version: reference.version,
            };
            if !imports.seen.insert(key) {
                continue;
            }
            let target = self.version(&target_subject, Some(reference.version)).await?;
            Box::pin(self.read_imports(&target_subject, &target, imports, depth + 1)).await?;
            imports.ordered.push(Import { name: reference.name.clone(), text: target.schema });
        }
        Ok(())
    }

    /// The schema that a deserializer gets for an id in a record of `subject`.
    pub async fn meant_by(&self, id: i32, subject: &str) -> Result<Located, Error> {
        self.schema(&format!("/schemas/ids/{id}?subject={}", escape(subject)), subject).await
    }

    /// The config `alias` of a subject. A name without a context is meant in that of the subject.
    pub async fn alias(&self, subject: &str) -> Result<Option<String>, Error> {
        Ok(self.config(subject).await?.remove("alias").filter(|alias| !alias.is_empty()))
    }

    /// The config of a subject, or with the empty name that of the registry. It is empty if the
    /// subject has none of its own. The keys are those with which a request sets it.
    pub async fn config(&self, subject: &str) -> Result<BTreeMap<String, String>, Error> {
        let path = format!("/config/{}", escape(subject));
        let response: Option<BTreeMap<String, Value>> =
            self.find(path.trim_end_matches('/')).await?;
        let mut config = BTreeMap::new();
        for (key, value) in response.unwrap_or_default() {
            let text = match value {
                Value::Null => continue,
                Value::String(text) => text,
                other => other.to_string(),
            };
            config.insert(key.replace("compatibilityLevel", "compatibility"), text);
        }
        Ok(config)
    }
}

impl Imports {
    /// Another registry may send references without end, so the limits apply while they are read.
    fn check_limits(&self, next: &SchemaVersion, depth: usize) -> Result<(), Error> {
        let imported_bytes: usize = self.ordered.iter().map(|import| import.text.len()).sum();
        let is_within_limits = depth <= IMPORTS_DEPTH_MAX
            && self.seen.len() <= IMPORTS_MAX
            && imported_bytes + next.schema.len() <= TEXT_BYTES_MAX;
        if !is_within_limits {
            let why = "the schema has too many references, or too large ones";
            return Err(Error::Unusable(why.to_owned()));
        }
        Ok(())
    }
}
