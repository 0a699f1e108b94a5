//! Configs and modes. That of a subject wins over that of its context, and that over the registry's.

use serde_json::{Map, Value, json};
use walrus_metadata::{
    schemas::{SchemaChange, Settings, context_of},
    security::Operation,
};

use crate::{
    compile::{json_of, text_of},
    error::{Code, Error},
    request::{Request, check_subject},
    view::{Outcome, Registry},
};

pub const COMPATIBILITY: &str = "compatibility";
pub const MODE: &str = "mode";
const VALUE_BYTES_MAX: usize = 64 << 10;

enum Values {
    /// The first one is the default.
    Words(&'static [&'static str]),
    Switch,
    Text,
    Json,
}

const KEYS: [(&str, Values); 10] = [
    (
        COMPATIBILITY,
        Values::Words(&[
            "BACKWARD",
            "BACKWARD_TRANSITIVE",
            "FORWARD",
            "FORWARD_TRANSITIVE",
            "FULL",
            "FULL_TRANSITIVE",
            "NONE",
        ]),
    ),
    (MODE, Values::Words(&["READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT"])),
    ("compatibilityPolicy", Values::Words(&["STRICT", "LENIENT"])),
    ("compatibilityGroup", Values::Text),
    ("alias", Values::Text),
    ("normalize", Values::Switch),
    ("defaultMetadata", Values::Json),
    ("overrideMetadata", Values::Json),
    ("defaultRuleSet", Values::Json),
    ("overrideRuleSet", Values::Json),
];

fn entry(key: &str) -> Option<&'static (&'static str, Values)> {
    KEYS.iter().find(|(name, _)| name.eq_ignore_ascii_case(key))
}

/// Whether this registry has such a config. Others have more.
pub fn is_known(key: &str) -> bool {
    entry(key).is_some()
}

/// `settings` with these values as they are stored. An empty value removes its key.
pub fn with(mut settings: Settings, given: &Settings) -> Result<Settings, Error> {
    for (key, value) in given {
        let code = if key == MODE { Code::InvalidMode } else { Code::InvalidConfig };
        let unknown = || {
            code.because(format_args!(
                "{key:?} is not one of {}",
                KEYS.map(|(name, _)| name).join(", ")
            ))
        };
        let (name, values) = entry(key).ok_or_else(unknown)?;
        let not = |expected: &str| code.because(format_args!("{name} must be {expected}"));
        let word = |all: &[&str]| {
            all.iter()
                .find(|it| it.eq_ignore_ascii_case(value.trim()))
                .map(ToString::to_string)
                .ok_or_else(|| not(&all.join(" or ")))
        };
        let stored = match values {
            _ if value.is_empty() => None,
            _ if value.len() > VALUE_BYTES_MAX => {
                return Err(not(&format!("at most {VALUE_BYTES_MAX} bytes")));
            }
            Values::Words(all) => Some(word(all)?),
            Values::Switch => Some(word(&["true", "false"])?),
            Values::Text => Some(value.clone()),
            Values::Json => text_of(
                Some(json_of(Some(value)))
                    .filter(Value::is_object)
                    .ok_or_else(|| not("a JSON object"))?,
            ),
        };
        settings.remove(*name);
        settings.extend(stored.map(|value| ((*name).to_owned(), value)));
    }
    Ok(settings)
}

impl<'a> Registry<'a> {
    /// Empty if it is not set and has no default.
    pub(crate) fn setting(self, subject: &str, key: &str) -> &'a str {
        let set = [subject, context_of(subject), ""]
            .map(|scope| self.state.settings().get(scope)?.get(key));
        let mut set = set.into_iter().flatten().map(String::as_str);
        let default = if let Some((_, Values::Words(all))) = entry(key) { all[0] } else { "" };
        set.clone()
            .find(|it| key == MODE && *it == "READONLY_OVERRIDE")
            .or(set.next())
            .unwrap_or(default)
    }

    pub(crate) fn need_writable(self, scope: &str) -> Result<(), Error> {
        let by_mode = || {
            self.setting(scope, MODE)
                .starts_with("READONLY")
                .then(|| "the mode is READONLY; set it to READWRITE first".to_owned())
        };
        (self.frozen)().or_else(by_mode).map_or(Ok(()), |why| Err(Code::NotPermitted.because(why)))
    }

    fn own(self, scope: &str) -> Settings {
        self.state.settings().get(scope).map(|it| Settings::clone(it)).unwrap_or_default()
    }

    /// Checks a request that reads or deletes. Clients need the 404 for a subject without its own.
    fn need_own(
        self,
        request: &Request,
        scope: &str,
        has: bool,
        (code, what): (Code, &str),
    ) -> Result<(), Error> {
        if request.method == "GET" && scope != context_of(scope) && !self.sees(scope) {
            self.need(Operation::DescribeConfigs, scope)?;
        }
        if has || scope.is_empty() || request.flag("defaultToGlobal") {
            return Ok(());
        }
        Err(code.because(format_args!("Subject '{scope}' has no {what} of its own")))
    }

    pub(crate) fn config(self, request: &Request, scope: &str) -> Result<Outcome, Error> {
        let mut own = self.own(scope);
        if request.method == "PUT" {
            let mut body: Map<String, Value> = request.body()?;
            body.retain(|key, value| {
                is_known(key) && !key.eq_ignore_ascii_case(MODE) && !value.is_null()
            });
            let given = body.iter().map(|(key, it)| {
                (key.clone(), it.as_str().map_or_else(|| it.to_string(), str::to_owned))
            });
            self.need(Operation::AlterConfigs, scope).and_then(|()| self.need_writable(scope))?;
            return self.set(scope, with(own, &given.collect())?, body.into());
        }
        if request.method == "DELETE" {
            self.need(Operation::AlterConfigs, scope).and_then(|()| self.need_writable(scope))?;
        }
        self.need_own(
            request,
            scope,
            own.keys().any(|key| key != MODE),
            (Code::NoConfig, "config"),
        )?;
        let is_shown = |key: &str| {
            key == COMPATIBILITY
                || key != MODE
                    && [scope, context_of(scope), ""]
                        .iter()
                        .any(|it| self.own(it).contains_key(key))
        };
        let shown = KEYS.iter().filter(|(key, _)| is_shown(key)).map(|(key, values)| {
            let text = self.setting(scope, key);
            let value = if matches!(values, Values::Switch | Values::Json) {
                json_of(Some(text))
            } else {
                json!(text)
            };
            (if *key == COMPATIBILITY { "compatibilityLevel" } else { key }, value)
        });
        own.retain(|key, _| key == MODE);
        if request.method == "GET" {
            Ok(Outcome::Json(shown.collect()))
        } else {
            self.set(scope, own, shown.collect())
        }
    }

    pub(crate) fn mode(self, request: &Request, scope: &str) -> Result<Outcome, Error> {
        let mut own = self.own(scope);
        let was = self.setting(scope, MODE);
        // Whoever imports chooses ids, which all subjects share.
        if request.method != "GET" {
            self.need(Operation::Alter, "")?;
        }
        if request.method != "PUT" {
            self.need_own(request, scope, own.remove(MODE).is_some(), (Code::NoMode, MODE))?;
            let shown = json!({ MODE: (self.frozen)().map_or(was, |_| "READONLY") });
            return if request.method == "GET" {
                Ok(Outcome::Json(shown))
            } else {
                self.set(scope, own, shown)
            };
        }
        let given = request.body::<Value>()?[MODE]
            .as_str()
            .filter(|it| !it.is_empty())
            .unwrap_or("?")
            .to_owned();
        let own = with(own, &[(MODE.to_owned(), given)].into())?;
        let mut live = self
            .state
            .versions()
            .iter()
            .filter(|(_, it)| !it.is_deleted)
            .map(|((subject, _), _)| &**subject);
        if own[MODE] == "IMPORT"
            && was != "IMPORT"
            && !request.flag("force")
            && live.any(|it| [it, context_of(it)].contains(&scope))
        {
            return Err(Code::NotPermitted
                .because("there are schemas already, so the mode IMPORT needs force=true"));
        }
        let response = json!({ MODE: own[MODE] });
        self.set(scope, own, response)
    }

    fn set(self, scope: &str, settings: Settings, response: Value) -> Result<Outcome, Error> {
        check_subject(scope, true)?;
        if settings == self.own(scope) {
            return Ok(Outcome::Json(response));
        }
        Ok(Outcome::Change(vec![SchemaChange::Set(scope.to_owned(), settings)], Some(response)))
    }
}
