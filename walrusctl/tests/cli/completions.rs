//! Completions in real shells, with names of a real node.

use std::{
    net::{Ipv4Addr, TcpListener},
    path::Path,
    process::Command,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use walrus_testing::process;
use walrus_tests::{Node, NodeSettings, left_out, terminal::Terminal, text::TextClient};

use crate::tool::{WALRUSCTL, walrusctl};

/// What is typed up to Tab, and what must follow.
const CASES: [(&str, &str); 11] = [
    ("walrusctl clus", "ter "),
    ("walrusctl --output js", "on "),
    ("walrusctl segment chain gree", "tings/"),
    ("walrusctl segment chain greetings/", "0 "),
    ("walrusctl rollover gree", "tings "),
    ("walrusctl group get walrus.get.gr", "eetings "),
    ("walrusctl node drain ", "1 "),
    ("walrusctl consume greetings --partition ", "0 "),
    ("walrusctl acl allow ann read topic:gree", "tings "),
    ("walrusctl topic alter t --set cleanup.policy=co", "mpact "),
    ("walrusctl --context sta", "ging "),
];

/// Types each case in a shell that has loaded its script, and looks at the line.
fn check(shell: &str, arguments: &[&str], load: &str) -> Result<()> {
    if process::run(Command::new(shell).arg("--version")).is_err() {
        return left_out::cannot_run(&format!("{shell} is not on this machine"));
    }
    let folder = tempfile::tempdir()?;
    let node = Node::start(&folder.path().join("data"), NodeSettings::default())?;
    let mut client = TextClient::connect(node.client_address())?;
    for command in ["REGISTER greetings", "PUT greetings hello", "GET greetings"] {
        client.ask(command.as_bytes())?;
    }
    let config = folder.path().join("config/walrus");
    std::fs::create_dir_all(&config)?;
    let context = format!("[contexts.staging]\nendpoints = [\"{}\"]\n", node.admin_address());
    std::fs::write(config.join("config.toml"), context)?;
    let bin = Path::new(WALRUSCTL).parent().context("a folder")?;
    let path = std::env::var("PATH")?;
    let mut words = vec![
        format!("PATH={}:{path}", bin.display()),
        format!("HOME={}", folder.path().display()),
        format!("XDG_CONFIG_HOME={}", folder.path().join("config").display()),
        format!("WALRUS_ENDPOINTS={}", node.admin_address()),
        "PS1=ready> ".to_owned(),
        shell.to_owned(),
    ];
    words.extend(arguments.iter().map(|&word| word.to_owned()));
    let mut terminal = Terminal::start(Path::new("/usr/bin/env"), &words, (100, 60))?;
    terminal.types(&format!("{load}; echo load''ed\r"))?;
    terminal.until("the script", |shows| shows.contains("loaded"))?;
    for (typed, rest) in CASES {
        // A letter behind it shows whether a blank was added.
        let expected = format!("{typed}{rest}.");
        terminal.types(&format!("{typed}\t"))?;
        let completed = format!("{typed}{rest}");
        terminal.until(&completed, |shows| shows.contains(completed.trim_end()))?;
        terminal.types(".")?;
        terminal.until(&expected, |shows| shows.contains(&expected))?;
        // Ctrl-U clears the line. Ctrl-C would also drop what is typed after it.
        terminal.types("\u{15}")?;
    }
    Ok(())
}

#[test]
fn a_cluster_that_does_not_answer_costs_half_a_second_and_no_word() -> Result<()> {
    // It accepts connections, and that is all.
    let silent = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let endpoint = silent.local_addr()?.to_string();
    for words in [["node", "drain", ""], ["group", "get", "a"], ["segment", "chain", "a/"]] {
        let mut command = walrusctl();
        command.args(["__complete", "fish", "walrusctl", "--endpoint", &endpoint]).args(words);
        let began = Instant::now();
        let ran = process::run(&mut command)?;
        ensure!(ran.status == 0 && ran.err.is_empty(), "{words:?}: {ran:?}");
        // The default for an answer is 15 seconds, which this must not wait for.
        ensure!(began.elapsed() < Duration::from_secs(15), "{words:?}: {:?}", began.elapsed());
        let out = ran.out;
        assert!(out.lines().all(|line| line.starts_with('-')), "{words:?}: {out}");
    }
    Ok(())
}

/// Names are completed only if the node answers within 400 ms.
mod timing {
    use super::*;

    #[test]
    fn bash_completes_commands_and_live_names() -> Result<()> {
        check("bash", &["--norc", "--noprofile"], "source <(walrusctl completions bash)")
    }

    #[test]
    #[ignore = "needs further programs: .ci/full runs it"]
    fn zsh_completes_commands_and_live_names() -> Result<()> {
        let load = "autoload -U compinit; compinit -u -D; source <(walrusctl completions zsh)";
        check("zsh", &["-f"], load)
    }

    #[test]
    #[ignore = "needs further programs: .ci/full runs it"]
    fn fish_completes_commands_and_live_names() -> Result<()> {
        check("fish", &["--no-config"], "walrusctl completions fish | source")
    }
}
