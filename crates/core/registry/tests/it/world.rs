//! A registry on the real metadata, which plays scripts of requests.

use serde_json::{Value, json};
use walrus_metadata::{Command, ConfigResource, Metadata, Reply, SetConfigs, features};
use walrus_registry::{Error, Everything, Outcome, Registry, Request, Rights};

pub(crate) struct World(pub(crate) Metadata);

impl World {
    pub(crate) fn new() -> Self {
        let mut metadata = Metadata::default();
        let changes = vec![(features::CONFIG.into(), Some("3".into()))];
        metadata.apply(
            1,
            &Command::SetConfigs(vec![SetConfigs { resource: ConfigResource::Cluster, changes }]),
        );
        Self(metadata)
    }

    /// `line` is a method, a path, and a body or the name of an Avro type.
    pub(crate) fn decide(&self, rights: &dyn Rights, line: &str) -> Result<Outcome, Error> {
        let mut words = line.split_whitespace();
        let method = words.next().unwrap_or_default();
        let path = words.next().unwrap_or_default();
        let body = words.next().unwrap_or_default();
        let body = if body.starts_with('{') {
            body.replace('\'', "\"").replace('`', "\\\"")
        } else {
            json!({ "schema": format!("{body:?}") }).to_string()
        };
        let registry = Registry { state: self.0.schemas(), rights, frozen: &|| None };
        registry.decide(&Request::new(method, path, body.into()))
    }

    pub(crate) fn apply(&mut self, command: &Command) -> bool {
        let reply = self.0.apply(self.0.applied() + 1, command);
        assert_eq!(Metadata::decode(&self.0.encode()).as_ref(), Ok(&self.0));
        reply == Reply::SchemasChanged(Ok(()))
    }

    pub(crate) fn ask(&mut self, rights: &dyn Rights, line: &str) -> Value {
        match self.decide(rights, line) {
            Ok(Outcome::Json(json) | Outcome::Warned(json, _)) => json,
            Ok(Outcome::Text(text)) => text.into(),
            Ok(Outcome::Change(changes, response)) => {
                assert!(self.apply(&Command::Schemas(Some(self.0.schemas().revision()), changes)));
                response.unwrap_or_else(|| self.ask(rights, line))
            }
            Err(why) => why.body(),
        }
    }

    /// Each line is a request, `=>`, and parts of the response.
    pub(crate) fn play(mut self, rights: &dyn Rights, script: &str) -> Self {
        for (line, expected) in script.lines().filter_map(|line| line.split_once("=>")) {
            let response = self.ask(rights, line).to_string().replace('"', "'");
            assert!(
                expected.split_whitespace().all(|part| response.contains(part)),
                "{line}: {response}"
            );
        }
        self
    }
}

pub(crate) fn play(script: &str) -> World {
    World::new().play(&Everything, script)
}
