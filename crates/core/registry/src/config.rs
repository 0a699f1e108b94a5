//! Which settings apply to a scope, and the requests `/config` and `/mode` that read and change
//! them. A setting of a subject wins over that of its context, and that over the registry's.

use serde_json::{Map, Value, json};
use walrus_metadata::{
    schemas::{SchemaChange, Settings, context_of},
    security::Operation,
};
use walrus_schema::Policy;

use crate::{
    error::{Code, Error},
    request::{Request, check_subject, is_subject},
    settings::{Key, Level, MODE, Mode, policy_name, with},
    view::{Outcome, Registry},
};

/// The scope of the whole registry.
const REGISTRY: &str = "";

impl<'a> Registry<'a> {
    /// The value that applies to `scope`. It is empty if the key is not set and has no default.
    pub(crate) fn setting(self, scope: &str, key: Key) -> &'a str {
        self.values_around(scope, key).next().unwrap_or(key.default_value())
    }

    /// The value that is set for exactly this scope.
    pub(crate) fn own_setting(self, scope: &str, key: Key) -> Option<&'a str> {
        self.state.settings().get(scope)?.get(key.name()).map(String::as_str)
    }

    /// The values that are set for `scope` and for the scopes around it, the innermost first.
    fn values_around(self, scope: &str, key: Key) -> impl Iterator<Item = &'a str> + use<'a> {
        let values = [scope, context_of(scope), REGISTRY].map(|scope| self.own_setting(scope, key));
        values.into_iter().flatten()
    }

    fn own_settings(self, scope: &str) -> Settings {
        self.state.settings().get(scope).map(|own| Settings::clone(own)).unwrap_or_default()
    }

    pub(crate) fn level(self, subject: &str) -> Level {
        Level::of(self.setting(subject, Key::Compatibility))
    }

    pub(crate) fn policy(self, subject: &str) -> Policy {
        let stored = self.setting(subject, Key::CompatibilityPolicy);
        if stored == policy_name(Policy::Lenient) { Policy::Lenient } else { Policy::Strict }
    }

    pub(crate) fn mode(self, scope: &str) -> Mode {
        let mut modes = self.values_around(scope, Key::Mode).map(Mode::of);
        if modes.any(|mode| mode == Mode::ReadOnlyOverride) {
            return Mode::ReadOnlyOverride;
        }
        Mode::of(self.setting(scope, Key::Mode))
    }

    /// Checks that the versions and the config of `scope` can be changed. Its mode always can.
    pub(crate) fn check_writable(self, scope: &str) -> Result<(), Error> {
        if let Some(why) = (self.frozen)() {
            return Err(Code::NotPermitted.because(why));
        }
        match self.mode(scope) {
            Mode::ReadWrite | Mode::Import => Ok(()),
            Mode::ReadOnly | Mode::ReadOnlyOverride => {
                Err(Code::NotPermitted.because("the mode is READONLY; set it to READWRITE first"))
            }
        }
    }

    /// `GET /config/SCOPE`
    pub(crate) fn get_config(self, request: &Request, scope: &str) -> Result<Outcome, Error> {
        self.authorize_read_settings(scope)?;
        self.check_has_config(request, scope)?;
        Ok(Outcome::Json(self.config_document(scope)))
    }

    /// `PUT /config/SCOPE` changes only the keys that it names. The response repeats them.
    pub(crate) fn put_config(self, request: &Request, scope: &str) -> Result<Outcome, Error> {
        let mut body: Map<String, Value> = request.body()?;
        // The mode needs another permission, so it cannot be set here.
        let is_config = |name: &str| Key::named(name).is_some_and(|key| key != Key::Mode);
        body.retain(|name, value| is_config(name) && !value.is_null());
        self.authorize(Operation::AlterConfigs, scope)?;
        self.check_writable(scope)?;
        let mut given = Settings::new();
        for (name, value) in &body {
            let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            given.insert(name.clone(), text);
        }
        let settings = with(self.own_settings(scope), &given)?;
        self.replace_settings(scope, settings, Value::Object(body))
    }

    /// `DELETE /config/SCOPE` responds with the config as it was.
    pub(crate) fn delete_config(self, request: &Request, scope: &str) -> Result<Outcome, Error> {
        self.authorize(Operation::AlterConfigs, scope)?;
        self.check_writable(scope)?;
        self.check_has_config(request, scope)?;
        let mut settings = self.own_settings(scope);
        settings.retain(|name, _| name == MODE);
        self.replace_settings(scope, settings, self.config_document(scope))
    }

    /// `GET /mode/SCOPE`
    pub(crate) fn get_mode(self, request: &Request, scope: &str) -> Result<Outcome, Error> {
        self.authorize_read_settings(scope)?;
        self.check_has_mode(request, scope)?;
        Ok(Outcome::Json(self.mode_document(scope)))
    }

    /// `PUT /mode/SCOPE`
    pub(crate) fn put_mode(self, request: &Request, scope: &str) -> Result<Outcome, Error> {
        self.authorize_change_of_mode()?;
        let body: Value = request.body()?;
        // An empty value would remove the mode. The question mark gets the error that lists the modes.
        let given = body[MODE].as_str().filter(|name| !name.is_empty()).unwrap_or("?");
        let given = Settings::from([(MODE.to_owned(), given.to_owned())]);
        let settings = with(self.own_settings(scope), &given)?;
        let mode = Mode::of(&settings[MODE]);

        let begins_import = mode == Mode::Import && self.mode(scope) != Mode::Import;
        if begins_import && !request.flag("force") && self.has_live_version(scope) {
            let why = "there are schemas already, so the mode IMPORT needs force=true";
            return Err(Code::NotPermitted.because(why));
        }
        self.replace_settings(scope, settings, json!({ MODE: mode.name() }))
    }

    /// `DELETE /mode/SCOPE` responds with the mode as it was.
    pub(crate) fn delete_mode(self, request: &Request, scope: &str) -> Result<Outcome, Error> {
        self.authorize_change_of_mode()?;
        self.check_has_mode(request, scope)?;
        let mut settings = self.own_settings(scope);
        settings.remove(MODE);
        self.replace_settings(scope, settings, self.mode_document(scope))
    }

    /// Every client may read the settings of a context and of the registry.
    fn authorize_read_settings(self, scope: &str) -> Result<(), Error> {
        if !is_subject(scope) || self.may_read(scope) {
            return Ok(());
        }
        self.authorize(Operation::DescribeConfigs, scope)
    }

    /// Even the mode of one subject concerns the registry: whoever imports chooses ids, which all
    /// subjects share.
    fn authorize_change_of_mode(self) -> Result<(), Error> {
        self.authorize(Operation::Alter, REGISTRY)
    }

    fn check_has_config(self, request: &Request, scope: &str) -> Result<(), Error> {
        let has_own = self.own_settings(scope).keys().any(|name| name != MODE);
        if has_own || accepts_inherited(request, scope) {
            return Ok(());
        }
        Err(Code::NoConfig.because(format_args!("Subject '{scope}' has no config of its own")))
    }

    fn check_has_mode(self, request: &Request, scope: &str) -> Result<(), Error> {
        if self.own_setting(scope, Key::Mode).is_some() || accepts_inherited(request, scope) {
            return Ok(());
        }
        Err(Code::NoMode.because(format_args!("Subject '{scope}' has no mode of its own")))
    }

    /// Whether a subject or a context has a version that is not deleted. The empty scope stands for
    /// the default context here.
    fn has_live_version(self, scope: &str) -> bool {
        self.state.versions().iter().any(|((subject, _), version)| {
            !version.is_deleted && (**subject == *scope || context_of(subject) == scope)
        })
    }

    /// The compatibility level, and all other keys of the config that are set around `scope`.
    fn config_document(self, scope: &str) -> Value {
        // Only responses have this name for the level.
        let mut document = json!({ "compatibilityLevel": self.setting(scope, Key::Compatibility) });
        for key in Key::ALL {
            if !matches!(key, Key::Compatibility | Key::Mode)
                && let Some(stored) = self.values_around(scope, key).next()
            {
                document[key.name()] = key.to_json(stored);
            }
        }
        document
    }

    /// To a client, a frozen registry is read-only.
    fn mode_document(self, scope: &str) -> Value {
        let mode = if (self.frozen)().is_some() { Mode::ReadOnly } else { self.mode(scope) };
        json!({ MODE: mode.name() })
    }

    /// Settings that do not change cause no command.
    fn replace_settings(
        self,
        scope: &str,
        settings: Settings,
        response: Value,
    ) -> Result<Outcome, Error> {
        check_subject(scope, true)?;
        if settings == self.own_settings(scope) {
            return Ok(Outcome::Json(response));
        }
        Ok(Outcome::Change(vec![SchemaChange::Set(scope.to_owned(), settings)], Some(response)))
    }
}

/// Whether a request is answered although `scope` has no setting of its own. If not, it gets a 404,
/// from which clients learn that the setting is inherited.
fn accepts_inherited(request: &Request, scope: &str) -> bool {
    scope == REGISTRY || request.flag("defaultToGlobal")
}
