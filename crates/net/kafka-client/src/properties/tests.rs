//! How files of Java and of librdkafka are read.

use super::*;
use crate::{login::Login, token::TokenSource};

fn read(text: &str) -> Result<Security, String> {
    security(&Properties::parse(text, Path::new("/x")), None)
}

/// The logins that are tried, in their order.
fn login(text: &str) -> Result<String, String> {
    let shown = |login: &Login| match login {
        Login::Scram(mechanism, user, password) => {
            format!("{} {user} {}", mechanism.name(), password.expose())
        }
        Login::Plain(user, password) => format!("PLAIN {user} {}", password.expose()),
        Login::Token { source: TokenSource::File(file), .. } => file.display().to_string(),
        Login::Token { source: TokenSource::Command(_), .. } => "a command".to_owned(),
        Login::Token { source: TokenSource::Supplied(_), .. } => unreachable!("no file has one"),
    };
    Ok(read(text)?.logins.iter().map(shown).collect::<Vec<_>>().join(" | "))
}

#[test]
fn files_of_java_and_librdkafka_are_read_as_people_write_them() {
    for (rest, expected) in [
        ("sasl.mechanisms=plain\r\nsasl.username=a\r\nsasl.password=b=:#\r\n", "PLAIN a b=:#"),
        (
            "sasl.mechanism: SCRAM-SHA-512\nsasl.jaas.config=M required \\\r\n  username='a' \\\n  password=\"b; c\";",
            "SCRAM-SHA-512 a b; c",
        ),
        ("sasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=file:/t", "/t"),
    ] {
        assert_eq!(
            login(&format!("# a\\\nSecurity.Protocol = sasl_plaintext\n{rest}")).unwrap(),
            expected
        );
    }
}

#[test]
fn an_error_names_the_property_and_repeats_no_value() {
    for (text, property) in [
        ("security.protocol=secret", "security.protocol"),
        ("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=secret", "sasl.mechanism"),
        (
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.password=secret",
            "sasl.username",
        ),
    ] {
        let why = login(text).unwrap_err();
        assert!(why.contains(property) && !why.contains("secret"), "{why}");
    }
}

#[test]
fn keys_and_values_are_read_as_java_reads_them() {
    for (text, expected) in [
        ("k v", "v"),
        ("  k \t:  v = w  ", "v = w"),
        ("k==v", "=v"),
        ("k", ""),
        ("j=1\rk=v\rl=2", "v"),
        (r"k=a\=b\:c\\d\qe\tf", "a=b:c\\dqe\tf"),
        (r"k=\u00e4\ud83d\ude00", "\u{e4}\u{1f600}"),
        (r"\u006b=v", "v"),
        ("k=v\nk\\ =w", "v"),
        ("k=a\\\r\n   b\\\n  #c", "ab#c"),
        ("j=a\\\\\nk=v", "v"),
        ("! a\\\nk=v\\", "v"),
        ("k=a\\\n\nb", "a"),
        ("k=\\u00\u{e4}\u{e4}", "u00\u{e4}\u{e4}"),
    ] {
        let properties = Properties::parse(text, Path::new(""));
        assert_eq!(properties.get(&["k"]), Some(expected), "{text:?}");
    }
}

#[test]
fn jaas_is_read_as_kafka_reads_it() {
    for (text, expected) in [
        (r#"a.B$C REQUIRED username = "a" password = 'b"c' ;"#, Some("b\"c")),
        ("M required /* password=x */ password=b-c_1; // rest", Some("b-c_1")),
        (r#"M optional password="\"\\\t\101\q//";"#, Some("\"\\\tAq//")),
        (r#"M required password="b""#, None),
        (r#"M password="b";"#, None),
        ("M required password=b!c;", None),
        ("M required password=b; N required password=c;", None),
    ] {
        let options = jaas::as_in_java(text);
        assert_eq!(options.as_ref().map(|options| &*options["password"]), expected, "{text}");
    }
}

#[test]
fn a_password_with_a_backslash_is_tried_in_both_readings() {
    let jaas = "sasl.jaas.config=M required username=a";
    for (rest, expected) in [
        (format!(r#"{jaas} password="b\\\\c";"#), r"PLAIN a b\c"),
        (format!(r#"{jaas} password\="bc\=\=";"#), r"PLAIN a bc== | PLAIN a bc\=\="),
        (format!(r#"{jaas} password="b\c";"#), r"PLAIN a bc | PLAIN a b\c"),
        (format!(r#"{jaas} password="b\\c";"#), r"PLAIN a bc | PLAIN a b\c"),
        (format!("{jaas} password=b/c!"), "PLAIN a b/c!"),
        ("sasl.username=a\nsasl.password=b\\user".to_owned(), r"PLAIN a b\user | PLAIN a buser"),
        ("sasl.username=a\nsasl.password=b\\\n".to_owned(), r"PLAIN a b\ | PLAIN a b"),
    ] {
        let text = format!("security.protocol SASL_PLAINTEXT\nsasl.mechanism PLAIN\n{rest}");
        assert_eq!(login(&text).unwrap(), expected, "{rest}");
    }
}

#[test]
fn the_password_of_a_registry_keeps_its_backslashes_unless_java_has_written_it() {
    for (value, password) in [(r"a:b\c", r"b\c"), (r"a\:b\\c\=", r"b\c=")] {
        let text = format!("basic.auth.user.info={value}");
        let header = authorization(&Properties::parse(&text, Path::new(""))).unwrap();
        let encoded = walrus_login::plain::to_basic("a", &Secret::new(password.to_owned()));
        assert_eq!(header.expose(), format!("Basic {encoded}"), "{value}");
    }
}

#[test]
fn the_default_protocol_is_plaintext() {
    let security = read("bootstrap.servers=a:1\nroot:secret").unwrap();
    assert!(security.tls.is_none() && security.logins.is_empty() && security.warnings.is_empty());
}

#[test]
fn a_property_without_effect_is_named_and_its_value_is_not() {
    let plain = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=a\n\
                 sasl.password=secret";
    let token = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n\
                 sasl.oauthbearer.token.endpoint.url=file:/t";
    assert!(read(plain).unwrap().warnings.is_empty());
    for (start, rest, expected) in [
        ("", "sasl.password=secret", "sasl.password has no effect, because security.protocol"),
        (plain, "ssl.key.password=secret", "ssl.key.password has no effect, because security."),
        (plain, "sasl.login.class=secret", "sasl.login.class has no effect, because Walrus"),
        (plain, "config.providers=secret", "config.providers has no effect"),
        (plain, "sasl.jaas.config=M required tokenauth=secret;", "tokenauth has no effect"),
        (token, "sasl.jaas.config=M required extension_a1=secret;", "extension_a1 has no effect"),
        (token, "sasl.jaas.config=M required extension_a=\"secret", "it cannot be read"),
        (token, "sasl.oauthbearer.extensions=auth=secret", "a part of sasl.oauthbearer.ext"),
    ] {
        let warnings = read(&format!("{start}\n{rest}")).unwrap().warnings.join("\n");
        assert!(warnings.contains(expected) && !warnings.contains("secret"), "{rest}: {warnings}");
    }
}

#[test]
fn a_token_command_is_never_silently_ignored() {
    let with_command = |text| security(&Properties::parse(text, Path::new("/x")), Some("true"));
    let accepted = with_command("security.protocol=SASL_PLAINTEXT").unwrap();
    assert_eq!(accepted.logins[0].mechanism(), "OAUTHBEARER");
    for text in ["", "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN"] {
        assert!(with_command(text).unwrap_err().starts_with("a token command needs"), "{text}");
    }
}
