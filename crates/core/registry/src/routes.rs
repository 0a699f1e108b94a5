//! The table of routes: which method and path lead to which function.

use serde_json::json;
use walrus_metadata::schemas::qualified;
use walrus_schema::Format;

use crate::{
    error::Error,
    names::SubjectName,
    request::{Method, Request, context_prefix},
    view::{Outcome, Registry},
};

impl Registry<'_> {
    /// Answers a request, or says how it changes the metadata.
    pub fn decide(self, request: &Request) -> Result<Outcome, Error> {
        let outcome = self.route(request)?;
        if let Outcome::Change(changes, _) = &outcome {
            // This trial keeps a command that would be rejected out of the Raft log.
            self.state.changed(None, changes)?;
        }
        Ok(outcome)
    }

    fn route(self, request: &Request) -> Result<Outcome, Error> {
        let path: Vec<&str> = request.path.iter().map(String::as_str).collect();
        let scope = |name: &str| qualified(&request.context, name);
        match &path[..] {
            ["config"] => self.route_config(request, &scope("")),
            ["config", name] => self.route_config(request, &scope(name)),
            ["mode"] => self.route_mode(request, &scope("")),
            ["mode", name] => self.route_mode(request, &scope(name)),
            path => match request.method {
                Method::Get => self.route_get(request, path),
                Method::Post => self.route_post(request, path),
                Method::Delete => self.route_delete(request, path),
                Method::Head if path.is_empty() => Ok(Outcome::Json(json!({}))),
                Method::Head | Method::Put | Method::Other(_) => Err(request.no_path()),
            },
        }
    }

    fn route_get(self, request: &Request, path: &[&str]) -> Result<Outcome, Error> {
        let subject = |name| self.subject_named(request, name);
        match path {
            [] => Ok(Outcome::Json(json!({}))),
            ["contexts"] => Ok(self.list_contexts(request)),
            ["schemas"] => self.list_schemas(request),
            ["schemas", "types"] => Ok(Outcome::Json(json!(Format::ALL.map(Format::name)))),
            ["schemas", "ids", id, rest @ ..] => self.get_by_id(request, id, rest),
            ["schemas", "guids", guid, rest @ ..] => self.get_by_guid(request, guid, rest),
            ["subjects"] => Ok(self.list_subjects(request)),
            ["subjects", name, "versions"] => self.list_versions(request, &subject(name)),
            ["subjects", name, "versions", version, rest @ ..] => {
                self.get_version(request, &self.subject_to_read(request, name), version, rest)
            }
            ["subjects", name, "metadata"] => self.get_by_metadata(request, &subject(name)),
            _ => Err(request.no_path()),
        }
    }

    fn route_post(self, request: &Request, path: &[&str]) -> Result<Outcome, Error> {
        let subject = |name| self.subject_named(request, name);
        match path {
            ["subjects", name] => self.look_up(request, &self.subject_to_read(request, name)),
            ["subjects", name, "versions"] => self.register(request, &subject(name)),
            ["compatibility", "subjects", name, "versions"] => {
                self.test_compatibility(request, &subject(name), None)
            }
            ["compatibility", "subjects", name, "versions", version] => {
                self.test_compatibility(request, &subject(name), Some(version))
            }
            _ => Err(request.no_path()),
        }
    }

    fn route_delete(self, request: &Request, path: &[&str]) -> Result<Outcome, Error> {
        let subject = |name| self.subject_named(request, name);
        match path {
            ["contexts", name] => self.delete_context(&qualified(&context_prefix(name), "")),
            ["subjects", name] => self.delete_subject(request, &subject(name)),
            ["subjects", name, "versions", version] => {
                self.delete_version(request, &subject(name), version)
            }
            _ => Err(request.no_path()),
        }
    }

    fn route_config(self, request: &Request, scope: &str) -> Result<Outcome, Error> {
        match request.method {
            Method::Get => self.get_config(request, scope),
            Method::Put => self.put_config(request, scope),
            Method::Delete => self.delete_config(request, scope),
            Method::Head | Method::Post | Method::Other(_) => Err(request.no_path()),
        }
    }

    fn route_mode(self, request: &Request, scope: &str) -> Result<Outcome, Error> {
        match request.method {
            Method::Get => self.get_mode(request, scope),
            Method::Put => self.put_mode(request, scope),
            Method::Delete => self.delete_mode(request, scope),
            Method::Head | Method::Post | Method::Other(_) => Err(request.no_path()),
        }
    }

    /// The subject that a name in a path stands for. If that name has the setting `alias`, it stands
    /// for the subject that the setting names.
    fn subject_named(self, request: &Request, name: &str) -> String {
        SubjectName::new(self.state, &qualified(&request.context, name)).subject().to_owned()
    }

    /// As [`Self::subject_named`], but a subject that the default context lacks is read in the only
    /// context that has it. A request that names the default context gets no other one.
    fn subject_to_read(self, request: &Request, name: &str) -> String {
        let stored_name = qualified(&request.context, name);
        let names_no_context = request.context.is_empty() && stored_name == name;
        let name = SubjectName::new(self.state, &stored_name);
        match name.homes() {
            [only] if names_no_context && self.may_read(only) => only.clone(),
            _ => name.subject().to_owned(),
        }
    }
}
