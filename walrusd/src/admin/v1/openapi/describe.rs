//! Generates the OpenAPI description from the table of routes and the schemas of the models.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};
use utoipa::{
    PartialSchema as _, ToSchema,
    openapi::{RefOr, schema::Schema},
};
use walrus_admin_api::{API_VERSION, Code, ErrorDocument, Kind};
use walrus_host::fs;
use walrus_testing::docs;

use crate::admin::v1::described_routes;

/// The command that writes the file.
const RENEW: &str = "WALRUS_OPENAPI=write cargo test -p walrusd --lib openapi";

type Schemas = BTreeMap<String, Value>;

/// A query parameter.
pub(in crate::admin::v1) struct Query {
    name: &'static str,
    /// The least and the greatest value; `None` for a string.
    bounds: Option<(u64, u64)>,
    what: &'static str,
}

/// The bounds of a metadata version.
pub(in crate::admin::v1) const VERSION: (u64, u64) = (0, u64::MAX);

pub(in crate::admin::v1) const fn number(
    name: &'static str,
    bounds: (u64, u64),
    what: &'static str,
) -> Query {
    Query { name, bounds: Some(bounds), what }
}

pub(in crate::admin::v1) const fn text(name: &'static str, what: &'static str) -> Query {
    Query { name, bounds: None, what }
}

enum Returns {
    Nothing,
    Document(String),
    Stream(Vec<(&'static str, String)>),
    Itself,
}

/// A route with its parameters, request body and response.
pub(in crate::admin::v1) struct Route {
    method: &'static str,
    path: &'static str,
    summary: &'static str,
    query: Vec<Query>,
    takes: Option<String>,
    returns: Returns,
    schemas: Schemas,
}

impl Route {
    /// `method` is in upper case, as in the table of routes.
    pub(in crate::admin::v1) fn new(
        method: &str,
        path: &'static str,
        summary: &'static str,
    ) -> Self {
        let known =
            ["get", "post", "put"].into_iter().find(|known| known.eq_ignore_ascii_case(method));
        let method = known.expect("the table has only these methods");
        let query = Vec::new();
        let takes = None;
        let returns = Returns::Nothing;
        Self { method, path, summary, query, takes, returns, schemas: Schemas::new() }
    }

    pub(in crate::admin::v1) fn query(mut self, query: Query) -> Self {
        self.query.push(query);
        self
    }

    /// Sets the request body.
    pub(in crate::admin::v1) fn takes<T: ToSchema>(mut self) -> Self {
        self.takes = Some(model::<T>(&mut self.schemas));
        self
    }

    /// Sets the document of the response.
    pub(in crate::admin::v1) fn returns<T: ToSchema + Kind>(mut self) -> Self {
        self.returns = Returns::Document(document::<T>(&mut self.schemas));
        self
    }

    /// Adds a message type of the response stream.
    pub(in crate::admin::v1) fn streams<T: ToSchema + Kind>(mut self, name: &'static str) -> Self {
        let document = document::<T>(&mut self.schemas);
        match &mut self.returns {
            Returns::Stream(messages) => messages.push((name, document)),
            _ => self.returns = Returns::Stream(vec![(name, document)]),
        }
        self
    }

    pub(in crate::admin::v1) fn returns_itself(mut self) -> Self {
        self.returns = Returns::Itself;
        self
    }

    /// The `operationId`, like `postNodesDrain`. Client generators make method names from it.
    fn operation(&self) -> String {
        let parts = self.path.trim_start_matches("/v1/").split(['/', '-', '.']);
        let parts = parts.filter(|part| !part.starts_with('{'));
        let big = parts.map(|part| {
            let (first, rest) = part.split_at(1);
            first.to_uppercase() + rest
        });
        let suffix = if self.path.ends_with('}') { "One" } else { "" };
        format!("{}{}{suffix}", self.method, big.collect::<String>())
    }

    /// The path parameters with their schemas.
    fn places(&self) -> Vec<(&'static str, Value)> {
        let names = self
            .path
            .split('/')
            .filter_map(|part| part.strip_prefix('{').and_then(|part| part.strip_suffix('}')));
        let of = |name: &'static str| {
            let schema = match name {
                "partition" => json!({ "type": "integer", "format": "int32", "minimum": 0 }),
                "operation" | "run" | "part" => {
                    json!({ "type": "integer", "format": "int64", "minimum": 0 })
                }
                "kind" => {
                    json!({ "type": "string", "enum": walrus_admin_api::finding::ObjectKind::ALL })
                }
                "plan" => json!({ "type": "string", "pattern": "^[0-9a-fA-F]{12}$" }),
                _ => json!({ "type": "string", "minLength": 1 }),
            };
            (name, schema)
        };
        names.map(of).collect()
    }

    fn parameters(&self) -> Vec<Value> {
        let in_path = self.places().into_iter().map(|(name, schema)| {
            let what = match name {
                "node" => "node id, like 1 or n1",
                "topic" => "topic name",
                "partition" => "partition number",
                "group" => "group.id",
                "id" => "transactional.id",
                "plan" => "plan id: 12 hex digits",
                "operation" => "operation id",
                "run" => "run number",
                "task" => "the `id` of a task",
                "user" => "user name",
                "token" => "name of a token",
                "part" => "its start, as the list of parts has it",
                "kind" => "what the name stands for",
                "name" => "group.id, client.id, topic name, TOPIC/PARTITION or node id",
                other => panic!("describe the path parameter {other} here"),
            };
            json!({
                "name": name, "in": "path", "required": true, "description": what,
                "schema": schema,
            })
        });
        let behind = self.query.iter().map(|query| {
            let schema = match query.bounds {
                Some((least, most)) if most <= i64::MAX.unsigned_abs() => {
                    json!({ "type": "integer", "minimum": least, "maximum": most })
                }
                Some((least, _)) => {
                    json!({ "type": "integer", "format": "uint64", "minimum": least })
                }
                None => json!({ "type": "string" }),
            };
            json!({
                "name": query.name, "in": "query", "description": query.what, "schema": schema,
            })
        });
        in_path.chain(behind).collect()
    }

    fn answers(&self) -> Value {
        let reference = |name: &str| json!({ "$ref": format!("#/components/schemas/{name}") });
        let content = match &self.returns {
            Returns::Nothing => panic!("{} has no response", self.path),
            Returns::Document(name) => json!({ "application/json": { "schema": reference(name) } }),
            Returns::Itself => json!({ "application/json": { "schema": { "type": "object" } } }),
            Returns::Stream(messages) => {
                let all: Map<String, Value> = messages
                    .iter()
                    .map(|(name, document)| ((*name).to_owned(), reference(document)))
                    .collect();
                // The schema of the data, by message type.
                let schema = json!({ "type": "string", "x-messages": all });
                json!({ "text/event-stream": { "schema": schema } })
            }
        };
        let mut answers = Map::new();
        answers.insert("200".into(), json!({ "description": self.summary, "content": content }));
        if matches!(self.returns, Returns::Itself) {
            return Value::Object(answers);
        }
        let mut statuses = BTreeSet::from([400, 500, 503]);
        if !self.places().is_empty() {
            statuses.insert(404);
        }
        if self.method != "get" {
            statuses.extend([403, 404, 409, 413, 415, 421, 504]);
        }
        for status in statuses {
            let codes: Vec<String> = codes()
                .into_iter()
                .filter(|code| code.status() == status && *code != Code::Other)
                .map(Code::name)
                .collect();
            let content = json!({ "application/json": { "schema": reference("ErrorDocument") } });
            let description = codes.join(", ");
            answers.insert(
                status.to_string(),
                json!({ "description": description, "content": content }),
            );
        }
        Value::Object(answers)
    }

    fn describe(&self) -> Value {
        let mut all = json!({
            "operationId": self.operation(),
            "summary": self.summary,
            "parameters": self.parameters(),
            "responses": self.answers(),
        });
        if let Some(takes) = &self.takes {
            let schema = json!({ "$ref": format!("#/components/schemas/{takes}") });
            let content = json!({ "application/json": { "schema": schema } });
            all["requestBody"] = json!({ "required": true, "content": content });
        }
        all
    }
}

/// All error codes, from the schema.
fn codes() -> Vec<Code> {
    let schema = serde_json::to_value(Code::schema()).expect("plain data");
    let names = schema["enum"].as_array().expect("codes are names").clone();
    names.into_iter().map(|name| serde_json::from_value(name).expect("a code")).collect()
}

/// Adds the schema of a model and those that it refers to.
fn model<T: ToSchema>(schemas: &mut Schemas) -> String {
    let mut named: Vec<(String, RefOr<Schema>)> = Vec::new();
    T::schemas(&mut named);
    named.push((T::name().into_owned(), T::schema()));
    for (name, schema) in named {
        let schema = serde_json::to_value(schema).expect("plain data");
        let known = schemas.insert(name.clone(), schema.clone());
        assert!(known.is_none_or(|known| known == schema), "two models have the name {name}");
    }
    T::name().into_owned()
}

/// Adds the schema of a document in its envelope.
fn document<T: ToSchema + Kind>(schemas: &mut Schemas) -> String {
    let of = model::<T>(schemas);
    let name = format!("{of}Document");
    let frame = json!({
        "type": "object",
        "required": ["apiVersion", "kind"],
        "properties": {
            "apiVersion": { "type": "string", "const": API_VERSION },
            "kind": { "type": "string", "const": T::KIND },
        },
    });
    let reference = json!({ "$ref": format!("#/components/schemas/{of}") });
    schemas.insert(name.clone(), json!({ "allOf": [reference, frame] }));
    name
}

fn description() -> String {
    let mut schemas = Schemas::new();
    model::<ErrorDocument>(&mut schemas);
    let mut paths: BTreeMap<&str, Map<String, Value>> = BTreeMap::new();
    for route in described_routes() {
        for (name, schema) in &route.schemas {
            let known = schemas.insert(name.clone(), schema.clone());
            assert!(
                known.is_none_or(|known| known == *schema),
                "two models have the name {name}: rename one with schema(as = …)"
            );
        }
        paths.entry(route.path).or_default().insert(route.method.into(), route.describe());
    }
    let description = json!({
        "openapi": "3.1.0",
        "info": {
            "title": "Walrus admin API",
            "version": "v1",
            "description": "State and operations of a Walrus cluster. Fields are added, never \
                renamed or removed; clients ignore fields that they do not know.",
            "license": { "name": "Apache-2.0", "identifier": "Apache-2.0" },
        },
        "servers": [{ "url": "/" }],
        "paths": paths,
        "components": { "schemas": schemas },
    });
    serde_json::to_string_pretty(&description).expect("plain data") + "\n"
}

#[test]
fn every_route_has_an_operation_id_of_its_own() {
    let all = described_routes();
    let names: BTreeSet<String> = all.iter().map(Route::operation).collect();
    assert_eq!(names.len(), all.len(), "two operations have one name: {names:?}");
}

#[test]
fn what_is_served_is_what_the_models_say() {
    let now = description();
    if walrus_host::process::var_os("WALRUS_OPENAPI").is_some_and(|what| what == "write") {
        let path = docs::package().join("openapi.json");
        fs::write(path, &now).expect("the checkout can be written to");
        return;
    }
    let served = super::DESCRIPTION;
    let line = served.lines().zip(now.lines()).position(|(served, now)| served != now);
    let line = line.map_or_else(String::new, |at| format!(", from line {} on", at + 1));
    assert!(served == now, "openapi.json is not what the models say{line}. Renew it: {RENEW}");
}

#[test]
fn the_docs_have_every_route() {
    let mut table = "| Request | What it does | Parameters |\n|---|---|---|\n".to_owned();
    for route in described_routes() {
        let method = route.method.to_uppercase();
        let path = route.path;
        let summary = route.summary;
        let query: Vec<String> =
            route.query.iter().map(|query| format!("`{}`", query.name)).collect();
        table += &format!("| `{method} {path}` | {summary} | {} |\n", query.join(", "));
    }
    docs::check("admin-api.md", &[("routes", table)]);
}
