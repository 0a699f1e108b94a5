//! `walrusctl shell` against a real node, from a pipe and at a terminal.

use std::path::Path;

use anyhow::{Result, ensure};
use serde_json::Value;
use walrus_testing::process::Outcome;
use walrus_tests::{
    Node, NodeSettings,
    terminal::{Left, Terminal},
};

use crate::tool::{WALRUSCTL, run};

const CTRL_C: &str = "\u{3}";
const CTRL_D: &str = "\u{4}";
const UP: &str = "\u{1b}[A";

fn node(folder: &Path) -> Result<Node> {
    Node::start(&folder.join("data"), NodeSettings::default())
}

/// Pipes lines through a shell that finds the client port by the admin port.
fn pipe(node: &Node, args: &[&str], lines: &[u8]) -> Result<Outcome> {
    run(node.admin_address(), &[&["shell"], args].concat(), lines)
}

#[test]
fn each_line_of_a_pipe_has_one_answer_and_a_failure_shows_in_the_exit_status() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let node = node(folder.path())?;
    let lines = b"\xef\xbb\xbfregister jobs\nPUT jobs  a\t\xff\r\n\nput jobs\nGet jobs\nGET jobs\nGET jobs\n";
    let ran = pipe(&node, &[], lines)?;
    let error = &ran.err;
    assert_eq!(ran.out_bytes, b"OK\nOK\nOK\nOK  a\t\xff\nOK \nEMPTY\n", "{error}");
    assert_eq!((ran.status, error.as_str()), (0, ""));

    let ran = pipe(&node, &[], b"GET none\nFETCH jobs\nSTATE jobs")?;
    let out = ran.out;
    let answers: Vec<&str> = out.lines().collect();
    ensure!(answers.len() == 3, "{out}");
    assert!(answers[0].starts_with("ERR unknown topic none"), "{out}");
    assert!(answers[1].starts_with("ERR unknown command"), "{out}");
    assert!(answers[2].starts_with("OK {"), "{out}");
    let error = ran.err;
    assert_eq!(ran.status, 1, "{error}");
    assert!(error.contains("2 of 3 commands failed: line 1: unknown topic none"), "{error}");

    let ran = pipe(&node, &["-o", "json"], b"PUT jobs x\nGET jobs\nMETRICS\n")?;
    let documents = ran.out.lines().filter(|line| !line.is_empty());
    let documents: Vec<Value> = documents.map(serde_json::from_str).collect::<Result<_, _>>()?;
    assert_eq!((&documents[1]["topic"], &documents[1]["payload"]), (&"jobs".into(), &"x".into()));
    assert_eq!(documents[2]["payload"]["id"], 1, "{}", documents[2]);
    Ok(())
}

#[test]
fn a_port_that_is_no_client_port_is_named() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let node = node(folder.path())?;
    let admin = node.admin_address().to_string();
    let ran = pipe(&node, &["--addr", &admin], b"METRICS\n")?;
    let error = ran.err;
    assert_eq!(ran.status, 1, "{error}");
    assert!(error.contains("does not use the text protocol"), "{error}");

    let closed = walrus_tests::Addresses::free(1)?[0].client.to_string();
    let ran = pipe(&node, &["--addr", &closed], b"METRICS\n")?;
    let error = ran.err;
    assert_eq!(ran.status, 5, "{error}");
    assert!(error.contains(&closed) && error.contains("--addr"), "{error}");

    // Another cluster than the one that was named would take the commands.
    let ran = run(closed.parse()?, &["shell"], b"")?;
    let error = ran.err;
    assert_eq!(ran.status, 5, "{error}");
    assert!(error.contains(&closed), "{error}");
    Ok(())
}

/// A shell in a terminal, which keeps its history below `state`.
fn shell(node: &Node, state: &Path) -> Result<Terminal> {
    let arguments = [
        format!("XDG_STATE_HOME={}", state.display()),
        WALRUSCTL.to_owned(),
        "--endpoint".to_owned(),
        node.admin_address().to_string(),
        "shell".to_owned(),
    ];
    let terminal = Terminal::start(Path::new("/usr/bin/env"), &arguments, (100, 40))?;
    terminal.until("the prompt", |shows| shows.contains("walrus>"))?;
    Ok(terminal)
}

/// Types, and waits for a line that is just `answer`.
fn ask(terminal: &mut Terminal, keys: &str, answer: &str) -> Result<()> {
    terminal.types(keys)?;
    terminal.until(answer, |shows| {
        let lines: Vec<&str> = shows.lines().filter(|line| !line.is_empty()).collect();
        lines.ends_with(&[answer, "walrus>"])
    })?;
    Ok(())
}

#[test]
fn the_prompt_completes_clears_and_connects_again() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut node = node(folder.path())?;
    let mut terminal = shell(&node, &folder.path().join("state"))?;
    ask(&mut terminal, "reg\tgreetings\r", "OK")?;
    ask(&mut terminal, "Get gr\t\r", "EMPTY: greetings has no more records")?;
    ask(&mut terminal, "put gr\thello, \u{e4}\r", "OK")?;
    terminal.types(&format!("nonsense{CTRL_C}"))?;
    terminal.until("a new line", |shows| shows.trim_end().ends_with("nonsense\nwalrus>"))?;
    ask(&mut terminal, "get gr\t\r", "hello, \u{e4}")?;
    node.terminate()?;
    node.restart()?;
    ask(&mut terminal, "put greetings again\r", "OK")?;
    ensure!(terminal.shows().contains("reconnected to"), "{}", terminal.shows());
    terminal.types(CTRL_D)?;
    let (status, _) = terminal.ended()?;
    assert!(status.success(), "{status}: {}", terminal.shows());
    assert_eq!(terminal.left()?, Left::AS_BEFORE);
    Ok(())
}

#[test]
fn the_history_outlives_the_shell_and_is_not_needed() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let node = node(folder.path())?;
    let state = folder.path().join("state");
    ask(&mut shell(&node, &state)?, "register history\r", "OK")?;
    let mut next = shell(&node, &state)?;
    next.types(UP)?;
    next.until("the last line", |shows| shows.contains("walrus> register history"))?;
    // No folder can be made below a file.
    let mut without = shell(&node, Path::new("/dev/null"))?;
    ask(&mut without, "put history x\r", "OK")
}
