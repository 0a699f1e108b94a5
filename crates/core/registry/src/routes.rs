//! Which path is what.

use serde_json::json;
use walrus_metadata::schemas::{context_of, qualified};
use walrus_schema::Format;

use crate::{
    error::Error,
    request::Request,
    view::{Outcome, Registry},
};

impl Registry<'_> {
    pub fn decide(self, request: &Request) -> Result<Outcome, Error> {
        let outcome = self.route(request)?;
        if let Outcome::Change(changes, _) = &outcome {
            // What the state refuses causes no command.
            self.state.changed(None, changes)?;
        }
        Ok(outcome)
    }

    fn route(self, request: &Request) -> Result<Outcome, Error> {
        let path: Vec<&str> = request.path.iter().map(String::as_str).collect();
        let scope = |given: &[&str]| qualified(&request.context, &given.concat());
        let subject = |given| {
            let name = scope(&[given]);
            let alias = self.state.settings().get(&name).and_then(|it| it.get("alias"));
            alias.map(|it| qualified(context_of(&name), it)).unwrap_or(name)
        };
        let json = match (&*request.method, &path[..]) {
            ("GET" | "HEAD", []) => json!({}),
            ("GET", ["contexts"]) => self.contexts(request),
            ("GET", ["schemas"]) => self.schemas(request)?,
            ("GET", ["schemas", "types"]) => json!(Format::ALL.map(Format::name)),
            ("GET", ["schemas", "ids", id, rest @ ..]) => return self.by_id(request, id, rest),
            ("GET", ["schemas", "guids", guid, rest @ ..]) => self.by_guid(request, guid, rest)?,
            ("GET", ["subjects"]) => self.subjects(request),
            ("GET", ["subjects", name, "versions"]) => self.versions(request, &subject(name))?,
            ("GET", ["subjects", name, "versions", version, rest @ ..]) => {
                return self.version(request, &subject(name), version, rest);
            }
            ("GET", ["subjects", name, "metadata"]) => {
                self.with_metadata(request, &subject(name))?
            }
            ("POST", ["subjects", name]) => self.look_up(request, &subject(name))?,
            ("POST", ["subjects", name, "versions"]) => {
                return self.register(request, &subject(name));
            }
            ("POST", ["compatibility", "subjects", name, "versions", version @ ..])
                if version.len() < 2 =>
            {
                self.test(request, &subject(name), version.first().copied())?
            }
            ("DELETE", ["subjects", name]) => return self.delete(request, &subject(name), None),
            ("DELETE", ["subjects", name, "versions", version]) => {
                return self.delete(request, &subject(name), Some(version));
            }
            ("GET" | "PUT" | "DELETE", ["config", name @ ..]) if name.len() < 2 => {
                return self.config(request, &scope(name));
            }
            ("GET" | "PUT" | "DELETE", ["mode", name @ ..]) if name.len() < 2 => {
                return self.mode(request, &scope(name));
            }
            // Serializers try paths of newer registries, and go on only after a 404.
            _ => return Err(crate::read::no_path(request)),
        };
        Ok(Outcome::Json(json))
    }
}
