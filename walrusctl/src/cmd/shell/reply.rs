//! Formats replies of the text protocol. No I/O.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::{Value, json};
use walrus_admin_api::{API_VERSION, printable, printable_bytes};
use walrus_wire::text::{Command, Reply};

/// Format of the replies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    /// For a terminal: text and indented JSON, with control characters escaped.
    Terminal,
    /// For a pipe: each reply on a line, as the node sent it.
    Lines,
    /// With `-o json`: one document per line.
    Json,
}

/// Formats a reply, with a line end.
pub(super) fn show(form: Form, command: &Command<'_>, reply: &Reply<'_>) -> Vec<u8> {
    let mut shown = match form {
        Form::Terminal => for_people(command, reply).into_bytes(),
        Form::Lines => match *reply {
            Reply::Ok => b"OK".to_vec(),
            Reply::Payload(payload) => [b"OK ", payload].concat(),
            Reply::Empty => b"EMPTY".to_vec(),
            Reply::Err(why) => format!("ERR {why}").into_bytes(),
        },
        Form::Json => document(command, reply).to_string().into_bytes(),
    };
    shown.push(b'\n');
    shown
}

/// Formats the reason why a line was not sent.
pub(super) fn refused(form: Form, why: &str) -> Vec<u8> {
    match form {
        Form::Terminal => format!("error: {why}\n  next: enter help for a list of commands\n"),
        Form::Lines => format!("ERR {why}\n"),
        Form::Json => {
            let kind = "TextReply";
            let refused =
                json!({ "apiVersion": API_VERSION, "kind": kind, "status": "ERR", "message": why });
            format!("{refused}\n")
        }
    }
    .into_bytes()
}

fn for_people(command: &Command<'_>, reply: &Reply<'_>) -> String {
    match (reply, command) {
        (Reply::Ok, _) => "OK".to_owned(),
        (Reply::Payload(json), Command::State { .. } | Command::Metrics) => {
            match serde_json::from_slice::<Value>(json) {
                Ok(value) => format!("{value:#}"),
                Err(_not_json) => line(json),
            }
        }
        (Reply::Payload(b""), _) => "(an empty record)".to_owned(),
        (Reply::Payload(payload), _) => line(payload),
        (Reply::Empty, Command::Get { topic }) => {
            format!("EMPTY: {topic} has no more records")
        }
        (Reply::Empty, _) => "EMPTY".to_owned(),
        (Reply::Err(why), _) => format!("error: {}", printable(why)),
    }
}

fn document(command: &Command<'_>, reply: &Reply<'_>) -> Value {
    let (name, topic) = match command {
        Command::Register { topic } => ("REGISTER", Some(topic)),
        Command::Put { topic, .. } => ("PUT", Some(topic)),
        Command::Get { topic } => ("GET", Some(topic)),
        Command::State { topic } => ("STATE", Some(topic)),
        Command::Metrics => ("METRICS", None),
        Command::Auth { .. } => ("AUTH", None),
    };
    let mut document = json!({ "apiVersion": API_VERSION, "kind": "TextReply", "command": name });
    if let Some(topic) = topic {
        document["topic"] = json!(topic);
    }
    document["status"] = json!(match reply {
        Reply::Ok | Reply::Payload(_) => "OK",
        Reply::Empty => "EMPTY",
        Reply::Err(_) => "ERR",
    });
    match reply {
        Reply::Ok | Reply::Empty => {}
        Reply::Err(why) => document["message"] = json!(why),
        Reply::Payload(payload) => {
            let is_json = matches!(command, Command::State { .. } | Command::Metrics);
            let value = if is_json { serde_json::from_slice::<Value>(payload).ok() } else { None };
            match (value, str::from_utf8(payload)) {
                (Some(value), _) => document["payload"] = value,
                (None, Ok(text)) => document["payload"] = json!(text),
                (None, Err(_binary)) => {
                    document["payload_base64"] = json!(BASE64_STANDARD.encode(payload));
                }
            }
        }
    }
    document
}

/// Formats a payload as one line, with control characters escaped.
fn line(bytes: &[u8]) -> String {
    printable_bytes(bytes).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    const GET: Command<'static> = Command::Get { topic: "jobs" };

    #[track_caller]
    fn check(form: Form, command: &Command<'_>, reply: &Reply<'_>, expected: &str) {
        assert_eq!(String::from_utf8(show(form, command, reply)).unwrap(), expected);
    }

    #[test]
    fn a_terminal_gets_words_and_nothing_that_controls_it() {
        check(
            Form::Terminal,
            &GET,
            &Reply::Payload(b"a\x1b[2J\xff\tb\n"),
            "a\\u{1b}[2J\\xff\tb\\n\n",
        );
        check(Form::Terminal, &GET, &Reply::Payload(b""), "(an empty record)\n");
        check(Form::Terminal, &GET, &Reply::Empty, "EMPTY: jobs has no more records\n");
        check(Form::Terminal, &GET, &Reply::Err("no"), "error: no\n");
        check(
            Form::Terminal,
            &Command::Metrics,
            &Reply::Payload(b"{\"a\":[1]}"),
            "{\n  \"a\": [\n    1\n  ]\n}\n",
        );
    }

    #[test]
    fn a_program_gets_the_reply_as_it_came() {
        for (reply, expected) in [
            (Reply::Ok, &b"OK\n"[..]),
            (Reply::Payload(b""), b"OK \n"),
            (Reply::Payload(b"\x1b\xff"), b"OK \x1b\xff\n"),
            (Reply::Empty, b"EMPTY\n"),
            (Reply::Err("no"), b"ERR no\n"),
        ] {
            assert_eq!(show(Form::Lines, &GET, &reply), expected);
        }
    }

    #[test]
    fn json_says_what_was_asked_and_keeps_every_byte() {
        let read = |command: &Command<'_>, reply: &Reply<'_>| -> Value {
            serde_json::from_slice(&show(Form::Json, command, reply)).unwrap()
        };
        let got = read(&GET, &Reply::Payload(b"x\n"));
        assert_eq!((&got["command"], &got["payload"]), (&json!("GET"), &json!("x\n")));
        assert_eq!(read(&GET, &Reply::Payload(b"\x00\xff"))["payload_base64"], "AP8=");
        let metrics = read(&Command::Metrics, &Reply::Payload(b"{\"id\":1}"));
        assert_eq!(metrics["payload"]["id"], 1);
        assert_eq!(read(&GET, &Reply::Err("no"))["message"], "no");
    }
}
