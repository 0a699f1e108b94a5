//! Parses the file of contexts and reports errors with line and key.

use std::{collections::BTreeMap, fmt::Display, ops::Range, path::Path};

use toml::{
    Spanned,
    de::{DeTable, DeValue},
};

use super::{Config, ConfigError, Context, Kafka, NoContext, Theme};
use crate::LoginSettings;
use walrus_admin_api::{Endpoint, settings};

type Value<'i> = Spanned<DeValue<'i>>;

/// Parses the file. `path` is only used in errors.
///
/// # Errors
/// The text is not TOML, has an unknown key or an invalid value.
pub fn parse(path: &Path, text: &str) -> Result<Config, ConfigError> {
    let at = SourceFile { path, text };
    let table = at.table(text)?;
    let mut config = Config::default();
    for (key, value) in table.get_ref() {
        let name = key.get_ref().as_ref();
        match name {
            "current" => config.current = Some(at.word(name, value)?.to_owned()),
            "theme" => config.theme = Some(at.theme(name, value)?),
            "contexts" => {
                for (key, value) in at.entries(name, value)? {
                    let context = key.get_ref().to_string();
                    let full = format!("contexts.{context}");
                    config.contexts.insert(context, at.context(&full, value, key.span())?);
                }
            }
            "keys" => config.keys = at.keys(name, value)?,
            other => return Err(at.wrong(&key.span(), other, "unknown key")),
        }
    }
    if let Some((name, value)) = config.current.as_ref().zip(table.get_ref().get("current"))
        && !config.contexts.contains_key(name)
    {
        let known: Vec<String> = config.contexts.keys().cloned().collect();
        let why = NoContext::Unknown { name: name.clone(), known };
        return Err(at.wrong(&value.span(), "current", why));
    }
    Ok(config)
}

/// Changes the current context in the text and keeps everything else.
///
/// # Errors
/// The text is not TOML.
pub fn with_current(path: &Path, text: &str, name: &str) -> Result<String, ConfigError> {
    let table = SourceFile { path, text }.table(text)?;
    // JSON strings are valid TOML strings.
    let quoted = serde_json::Value::from(name).to_string();
    Ok(match table.get_ref().get("current") {
        Some(value) => {
            let Range { start, end } = value.span();
            format!("{}{quoted}{}", &text[..start], &text[end..])
        }
        None => format!("current = {quoted}\n{text}"),
    })
}

/// The position for error messages.
#[derive(Clone, Copy)]
struct SourceFile<'a> {
    path: &'a Path,
    text: &'a str,
}

impl<'a> SourceFile<'a> {
    fn wrong(self, span: &Range<usize>, key: &str, why: impl Display) -> ConfigError {
        let before = self.text.get(..span.start).unwrap_or(self.text);
        ConfigError::Wrong {
            path: self.path.to_owned(),
            line: 1 + before.matches('\n').count(),
            key: key.to_owned(),
            why: why.to_string(),
        }
    }

    fn table(self, text: &'a str) -> Result<Spanned<DeTable<'a>>, ConfigError> {
        DeTable::parse(text).map_err(|why| {
            let span = why.span().unwrap_or(0..0);
            let before = text.get(..span.start).and_then(|before| before.rfind('\n'));
            let line = &text[before.map_or(0, |end| end + 1)..];
            self.wrong(&span, "not TOML", settings::stray(line).unwrap_or(why.message()))
        })
    }

    fn entries<'v>(self, key: &str, value: &'v Value<'a>) -> Result<&'v DeTable<'a>, ConfigError> {
        let table = value.get_ref().as_table();
        table.ok_or_else(|| self.wrong(&value.span(), key, "expected a table"))
    }

    fn word<'v>(self, key: &str, value: &'v Value<'a>) -> Result<&'v str, ConfigError> {
        let word = value.get_ref().as_str();
        word.ok_or_else(|| self.wrong(&value.span(), key, "expected a string"))
    }

    fn theme(self, key: &str, value: &Value<'a>) -> Result<Theme, ConfigError> {
        let given = self.word(key, value)?;
        Ok(match given.to_ascii_lowercase().as_str() {
            "auto" => Theme::Auto,
            "none" => Theme::None,
            "sixteen" => Theme::Sixteen,
            "true" => Theme::True,
            _ => {
                let why = format!("{given:?} is not a theme: give auto, none, sixteen or true");
                return Err(self.wrong(&value.span(), key, why));
            }
        })
    }

    /// A string or a list of strings.
    fn words(
        self,
        key: &str,
        value: &Value<'a>,
    ) -> Result<Vec<(String, Range<usize>)>, ConfigError> {
        if value.get_ref().is_str() {
            return Ok(vec![(self.word(key, value)?.to_owned(), value.span())]);
        }
        let all = value.get_ref().as_array();
        let all =
            all.ok_or_else(|| self.wrong(&value.span(), key, "expected a list of strings"))?;
        all.iter()
            .map(|element| Ok((self.word(key, element)?.to_owned(), element.span())))
            .collect()
    }

    fn keys(
        self,
        key: &str,
        value: &Value<'a>,
    ) -> Result<BTreeMap<String, Vec<String>>, ConfigError> {
        let mut keys = BTreeMap::new();
        for (action, value) in self.entries(key, value)? {
            let name = action.get_ref().to_string();
            let words = self.words(&format!("keys.{name}"), value)?;
            keys.insert(name, words.into_iter().map(|(word, _)| word).collect());
        }
        Ok(keys)
    }

    fn context(
        self,
        full: &str,
        value: &Value<'a>,
        named: Range<usize>,
    ) -> Result<Context, ConfigError> {
        let mut context = Context::default();
        for (key, value) in self.entries(full, value)? {
            let name = format!("{full}.{}", key.get_ref());
            let span = value.span();
            match key.get_ref().as_ref() {
                "endpoints" => context.endpoints = self.addresses(&name, value)?,
                "bootstrap" => {
                    context.kafka.get_or_insert_default().bootstrap =
                        self.addresses(&name, value)?;
                }
                "client-config" => {
                    let file = self.word(&name, value)?.into();
                    context.kafka.get_or_insert_default().client_config = Some(file);
                }
                "token-command" => {
                    let line = self.word(&name, value)?.to_owned();
                    context.kafka.get_or_insert_default().token_command = Some(line);
                }
                "production" => {
                    let is = value.get_ref().as_bool();
                    context.production =
                        is.ok_or_else(|| self.wrong(&span, &name, "expected true or false"))?;
                }
                "colour" => {
                    let colour = self.word(&name, value)?.parse();
                    context.colour = Some(colour.map_err(|why| self.wrong(&span, &name, why))?);
                }
                "restart-command" => {
                    context.restart_command = Some(self.word(&name, value)?.to_owned());
                }
                "exec" => {
                    let words = self.words(&name, value)?;
                    context.login.exec = words.into_iter().map(|(word, _)| word).collect();
                }
                other => {
                    let login = &mut context.login;
                    let slot = match other {
                        "tls-dir" => &mut login.tls_dir,
                        "ca" => &mut login.ca,
                        "certificate" => &mut login.certificate,
                        "key" => &mut login.key,
                        "token-file" => &mut login.token_file,
                        "user" => &mut login.user,
                        "registry" => &mut login.registry,
                        "registry-config" => &mut login.registry_config,
                        "password-file" => &mut login.password_file,
                        _ => return Err(self.wrong(&key.span(), &name, "unknown key")),
                    };
                    *slot = Some(self.word(&name, value)?.to_owned());
                }
            }
        }
        match flaw_of(&context) {
            Some((key, why)) => Err(self.wrong(&named, &format!("{full}.{key}"), why)),
            None => Ok(context),
        }
    }

    fn addresses(self, key: &str, value: &Value<'a>) -> Result<Vec<Endpoint>, ConfigError> {
        let mut addresses = Vec::new();
        for (word, span) in self.words(key, value)? {
            addresses.push(word.parse::<Endpoint>().map_err(|why| self.wrong(&span, key, why))?);
        }
        Ok(addresses)
    }
}

/// The key that a context lacks or must not have, and why.
fn flaw_of(context: &Context) -> Option<(&'static str, &'static str)> {
    let Some(Kafka { bootstrap, .. }) = &context.kafka else {
        let why = "a context needs an endpoint, like endpoints = [\"host:7071\"]";
        return context.endpoints.is_empty().then_some(("endpoints", why));
    };
    let LoginSettings { registry, registry_config, .. } = context.login.clone();
    let only_registry = LoginSettings { registry, registry_config, ..LoginSettings::default() };
    if bootstrap.is_empty() {
        Some(("bootstrap", "a Kafka cluster needs an address, like bootstrap = [\"host:9092\"]"))
    } else if !context.endpoints.is_empty() {
        Some(("endpoints", "a context has either endpoints or bootstrap"))
    } else if context.login != only_registry {
        Some(("client-config", "with bootstrap, TLS and login come only from this file"))
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_says_all_that_it_may() {
        let text = "theme = \"Sixteen\"\ncurrent = 'one'\n[contexts.one]\n\
                    endpoints = [\"n1:7071\", \"[::1]:7\"]\nproduction = true\ncolour = \"#123456\"\n\
                    [contexts.\"two words\"]\nendpoints = \"n2:1\"\n[keys]\nsort = \"o\"\nopen = [\"f2\", \"x\"]\n";
        let config = parse(Path::new("f"), text).unwrap();
        assert_eq!(config.theme, Some(Theme::Sixteen));
        assert_eq!(config.current.as_deref(), Some("one"));
        let context = &config.contexts["one"];
        assert_eq!((context.endpoints.len(), context.production), (2, true));
        assert_eq!(context.colour.map(|colour| colour.to_string()).as_deref(), Some("#123456"));
        assert_eq!(config.contexts["two words"].endpoints[0].port(), 1);
        assert_eq!(config.keys["open"], ["f2", "x"]);
        assert_eq!(parse(Path::new("f"), "").unwrap(), Config::default());
    }

    #[test]
    fn what_is_wrong_is_named_with_its_file_line_and_key() {
        let cases = [
            ("a = ", "f:1: not TOML: "),
            ("```toml\ntheme = \"auto\"\n```", "f:1: not TOML: the line marks a block of code"),
            ("theme = \"auto\"\n```", "f:2: not TOML: the line marks a block of code"),
            ("x = 1", "f:1: x: unknown key"),
            ("\ntheme = 3", "f:2: theme: expected a string"),
            ("theme = \"Dark\"", "f:1: theme: \"Dark\" is not a theme: give auto"),
            ("current = \"a\"", "f:1: current: there is no context \"a\""),
            ("contexts = 1", "f:1: contexts: expected a table"),
            ("[contexts.a]\n", "f:1: contexts.a.endpoints: a context needs an endpoint"),
            ("[contexts.a]\nendpoints = []", "contexts.a.endpoints: a context needs"),
            (
                "[contexts.a]\nendpoints = [\n\"n:1\",\n\"n\"]",
                "f:4: contexts.a.endpoints: \"n\" is not an endpoint",
            ),
            ("[contexts.a]\nendpoints = [1]", "f:2: contexts.a.endpoints: expected a string"),
            ("[contexts.a]\nclient-config = \"c\"", "contexts.a.bootstrap: a Kafka cluster needs"),
            ("[contexts.a]\nbootstrap = \"k:1\"\nendpoints = \"n:1\"", "either endpoints or"),
            ("[contexts.a]\nbootstrap = \"k:1\"\nca = \"c\"", "login come only from this file"),
            ("[contexts.a]\nproduction = 1", "f:2: contexts.a.production: expected true or"),
            (
                "[contexts.a]\ncolour = \"mud\"",
                "f:2: contexts.a.colour: \"mud\" is not a colour: give one of red",
            ),
            ("[contexts.a]\nreadonly = true", "f:2: contexts.a.readonly: unknown key"),
            ("[keys]\nsort = { a = 1 }", "f:2: keys.sort: expected a list of strings"),
        ];
        for (text, expected) in cases {
            let why = parse(Path::new("f"), text).unwrap_err().to_string();
            assert!(why.contains(expected), "{text:?}: {why}");
        }
    }

    #[test]
    fn another_current_context_leaves_all_else_as_it_is() {
        let rest = "[contexts.a] # mine\nendpoints = [\"n:1\"]\n[contexts.'b\"c']\nendpoints = [\"n:2\"]\n";
        let file = Path::new("f");
        let rewritten = with_current(file, rest, "a").unwrap();
        assert_eq!(rewritten, format!("current = \"a\"\n{rest}"));
        let other = with_current(file, &rewritten, "b\"c").unwrap();
        assert_eq!(other, format!("current = \"b\\\"c\"\n{rest}"));
        assert_eq!(parse(file, &other).unwrap().current.as_deref(), Some("b\"c"));
    }
}
