//! The settings of a scope, and the values that each can have. The API calls one of them the mode,
//! and all others together the config. `config.rs` has the requests for both.

use serde_json::{Value, json};
use walrus_metadata::schemas::Settings;
use walrus_schema::Policy;

use crate::{
    compile::{from_stored, to_stored},
    error::{Code, Error},
};

/// The key of the compatibility level.
pub const COMPATIBILITY: &str = "compatibility";
/// The key of the mode.
pub const MODE: &str = "mode";
const VALUE_BYTES_MAX: usize = 64 << 10;

/// Whether this registry has a setting with this key. Other registries have more.
pub fn is_known(key: &str) -> bool {
    Key::named(key).is_some()
}

/// Returns `settings` with the `given` ones, which are checked and brought into their stored form.
/// An empty value removes its key.
pub fn with(mut settings: Settings, given: &Settings) -> Result<Settings, Error> {
    for (name, value) in given {
        let code = if name == MODE { Code::InvalidMode } else { Code::InvalidConfig };
        let Some(key) = Key::named(name) else {
            let known = Key::ALL.map(Key::name).join(", ");
            return Err(code.because(format_args!("{name:?} is not one of {known}")));
        };
        let stored = key
            .stored_form(value)
            .map_err(|expected| code.because(format_args!("{} must be {expected}", key.name())))?;
        match stored {
            Some(value) => settings.insert(key.name().to_owned(), value),
            None => settings.remove(key.name()),
        };
    }
    Ok(settings)
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Key {
    /// See [`Level`].
    Compatibility,
    /// See [`Mode`].
    Mode,
    /// See [`Policy`].
    CompatibilityPolicy,
    /// The property of the metadata that divides the versions into groups.
    CompatibilityGroup,
    /// The subject that is meant wherever a path names this one.
    Alias,
    /// Whether each request counts as if it had `normalize=true`.
    Normalize,
    /// With `false`, a schema with a flaw such as a default of the wrong type can be registered.
    ValidateNewSchemas,
    /// The metadata of a new version is merged over the default, and the override over both.
    DefaultMetadata,
    OverrideMetadata,
    /// Rules are merged in the same way.
    DefaultRuleSet,
    OverrideRuleSet,
}

impl Key {
    pub(crate) const ALL: [Self; 11] = [
        Self::Compatibility,
        Self::Mode,
        Self::CompatibilityPolicy,
        Self::CompatibilityGroup,
        Self::Alias,
        Self::Normalize,
        Self::ValidateNewSchemas,
        Self::DefaultMetadata,
        Self::OverrideMetadata,
        Self::DefaultRuleSet,
        Self::OverrideRuleSet,
    ];

    pub(crate) fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|key| key.name().eq_ignore_ascii_case(name))
    }

    /// The name in requests and in the metadata.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Compatibility => COMPATIBILITY,
            Self::Mode => MODE,
            Self::CompatibilityPolicy => "compatibilityPolicy",
            Self::CompatibilityGroup => "compatibilityGroup",
            Self::Alias => "alias",
            Self::Normalize => "normalize",
            Self::ValidateNewSchemas => "validateNewSchemas",
            Self::DefaultMetadata => "defaultMetadata",
            Self::OverrideMetadata => "overrideMetadata",
            Self::DefaultRuleSet => "defaultRuleSet",
            Self::OverrideRuleSet => "overrideRuleSet",
        }
    }

    /// The value that applies where no scope has one. It is empty for most keys.
    pub(crate) const fn default_value(self) -> &'static str {
        match self {
            Self::Compatibility => Level::Backward.name(),
            Self::Mode => Mode::ReadWrite.name(),
            Self::CompatibilityPolicy => policy_name(Policy::Strict),
            _ => "",
        }
    }

    /// A stored value as a response has it.
    pub(crate) fn to_json(self, stored: &str) -> Value {
        match self {
            Self::Compatibility
            | Self::Mode
            | Self::CompatibilityPolicy
            | Self::CompatibilityGroup
            | Self::Alias => json!(stored),
            Self::Normalize
            | Self::ValidateNewSchemas
            | Self::DefaultMetadata
            | Self::OverrideMetadata
            | Self::DefaultRuleSet
            | Self::OverrideRuleSet => from_stored(Some(stored)),
        }
    }

    /// What is stored for the value `given`, if anything. The error is shown after "must be".
    fn stored_form(self, given: &str) -> Result<Option<String>, String> {
        if given.is_empty() {
            return Ok(None);
        }
        if given.len() > VALUE_BYTES_MAX {
            return Err(format!("at most {VALUE_BYTES_MAX} bytes"));
        }
        match self {
            Self::Compatibility => one_of(&Level::ALL.map(Level::name), given).map(Some),
            Self::Mode => one_of(&Mode::ALL.map(Mode::name), given).map(Some),
            Self::CompatibilityPolicy => {
                one_of(&[Policy::Strict, Policy::Lenient].map(policy_name), given).map(Some)
            }
            Self::Normalize | Self::ValidateNewSchemas => {
                one_of(&["true", "false"], given).map(Some)
            }
            Self::CompatibilityGroup | Self::Alias => Ok(Some(given.to_owned())),
            Self::DefaultMetadata
            | Self::OverrideMetadata
            | Self::DefaultRuleSet
            | Self::OverrideRuleSet => match serde_json::from_str(given) {
                Ok(object @ Value::Object(_)) => Ok(to_stored(object)),
                _ => Err("a JSON object".to_owned()),
            },
        }
    }
}

/// The one of `words` that `given` means, in whatever case it is written. The error lists them.
fn one_of(words: &[&str], given: &str) -> Result<String, String> {
    match words.iter().find(|word| word.eq_ignore_ascii_case(given.trim())) {
        Some(word) => Ok((*word).to_owned()),
        None => Err(words.join(" or ")),
    }
}

/// How a new version must fit the earlier ones. A transitive level compares it with all of them,
/// and the others only with the latest.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Level {
    /// The new version reads what the earlier one writes.
    Backward,
    BackwardTransitive,
    /// The earlier version reads what the new one writes.
    Forward,
    ForwardTransitive,
    /// Each reads what the other writes.
    Full,
    FullTransitive,
    None,
}

impl Level {
    const ALL: [Self; 7] = [
        Self::Backward,
        Self::BackwardTransitive,
        Self::Forward,
        Self::ForwardTransitive,
        Self::Full,
        Self::FullTransitive,
        Self::None,
    ];

    /// Only [`with`] makes stored values. An unknown one would be compared in both directions.
    pub(crate) fn of(stored: &str) -> Self {
        Self::ALL.into_iter().find(|level| level.name() == stored).unwrap_or(Self::Full)
    }

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Backward => "BACKWARD",
            Self::BackwardTransitive => "BACKWARD_TRANSITIVE",
            Self::Forward => "FORWARD",
            Self::ForwardTransitive => "FORWARD_TRANSITIVE",
            Self::Full => "FULL",
            Self::FullTransitive => "FULL_TRANSITIVE",
            Self::None => "NONE",
        }
    }

    /// With how many versions a new one is compared, from the latest one backwards.
    pub(crate) const fn compared_versions(self) -> usize {
        match self {
            Self::None => 0,
            Self::Backward | Self::Forward | Self::Full => 1,
            Self::BackwardTransitive | Self::ForwardTransitive | Self::FullTransitive => usize::MAX,
        }
    }

    pub(crate) const fn new_must_read_old(self) -> bool {
        matches!(
            self,
            Self::Backward | Self::BackwardTransitive | Self::Full | Self::FullTransitive
        )
    }

    pub(crate) const fn old_must_read_new(self) -> bool {
        matches!(self, Self::Forward | Self::ForwardTransitive | Self::Full | Self::FullTransitive)
    }
}

/// Which changes a scope accepts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    ReadWrite,
    ReadOnly,
    /// As `ReadOnly`, but it also wins over the modes of the scopes inside this one.
    ReadOnlyOverride,
    /// A new version brings its id, and is not compared with earlier ones.
    Import,
}

impl Mode {
    const ALL: [Self; 4] = [Self::ReadWrite, Self::ReadOnly, Self::ReadOnlyOverride, Self::Import];

    /// Only [`with`] makes stored values. An unknown one would count as the default.
    pub(crate) fn of(stored: &str) -> Self {
        Self::ALL.into_iter().find(|mode| mode.name() == stored).unwrap_or(Self::ReadWrite)
    }

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::ReadWrite => "READWRITE",
            Self::ReadOnly => "READONLY",
            Self::ReadOnlyOverride => "READONLY_OVERRIDE",
            Self::Import => "IMPORT",
        }
    }
}

/// The value of the setting `compatibilityPolicy`.
pub(crate) const fn policy_name(policy: Policy) -> &'static str {
    match policy {
        Policy::Strict => "STRICT",
        Policy::Lenient => "LENIENT",
    }
}
