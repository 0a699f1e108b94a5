//! The console changes what `walrusctl` changes, each after its plan.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use walrus_tests::{
    Cluster, NodeSettings, folder, program, terminal::Terminal, transactions::RawProducer,
};

/// The keys that confirm a harmless plan.
const CHOOSE: &str = "\x1b[C\r";

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn each_command_shows_its_plan_and_acts_only_when_it_is_confirmed() -> Result<()> {
    let folder = folder()?;
    let cluster = Cluster::start(folder.path(), 1, &NodeSettings::default())?;
    let node = cluster.node(1);
    cluster.ctl(&["topic", "create", "a"])?;
    cluster.ctl(&["user", "create", "u"])?;
    cluster.ctl(&["group", "reset", "g", "--topic", "a", "--to", "0", "--yes"])?;
    let mut producer = RawProducer::init(node.client_address(), "tx", "a", false, 600_000)?;
    ensure!(producer.add()? == 0 && producer.send("k", "v")? == 0);
    let arguments = ["--endpoint".to_owned(), node.admin_address().to_string()];
    let mut terminal = Terminal::start(&program("walrus-tui")?, &arguments, (160, 50))?;
    terminal.until("the cluster", |shows| shows.contains("OK"))?;
    terminal.types(":ro\r:topic delete a\r")?;
    terminal.until("a refusal", |shows| shows.contains("unlocks it for 10 minutes"))?;
    terminal.types(":rw\r")?;
    for (command, plan, keys, path, after) in [
        ("topic create b partitions=2", "create topic b", CHOOSE, "definition", "\"partitions\":2"),
        ("topic alter b retention.ms=1h", "deletes no records now", "y", "definition", "3600000"),
        ("config topics.partitions=7", "not set -> 7", "y", "definition", "topics.partitions"),
        ("quota user=u producer_byte_rate=1KiB", "-> 1024", "y", "definition", "1024"),
        ("acl allow u write topic:b", "add ACL", "y", "definition", "User:u"),
        ("user role u viewer", "the role viewer", "y", "definition", "viewer"),
        ("produce b/1 key=k 'x y'", "write a record to b/1", "y", "topics/b", "\"records\":1"),
        ("group reset g latest", "skip 1", "g\r", "groups/g", "\"committed\":1"),
        ("txn abort tx", "its records are lost", "tx\r", "transactions/tx", "CompleteAbort"),
        ("group delete g", "COMMITTED OFFSET", "g\r", "groups/g", "not_found"),
        ("topic delete b", "deletes 1 record", "b\r", "topics/b", "not_found"),
    ] {
        let path = format!("/v1/{path}");
        terminal.types(&format!(":{command}\r"))?;
        terminal.until(plan, |shows| shows.contains(plan) && shows.contains("walrusctl"))?;
        // No key confirms a plan that nobody can have read.
        std::thread::sleep(Duration::from_millis(600));
        ensure!(!node.admin().get(&path)?.body.contains(after), "{command}");
        terminal.types(keys)?;
        node.admin().until_contains(&path, after).context(command)?;
        terminal.until("its end", |shows| !shows.contains("Plan:") && !shows.contains("Sent"))?;
        // This closes a result of several lines, and does nothing otherwise.
        terminal.types("\x1b[27u")?;
    }
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_row_is_edited_in_the_editor_and_the_journal_undoes_the_change() -> Result<()> {
    let folder = folder()?;
    let cluster = Cluster::start(folder.path(), 1, &NodeSettings::default())?;
    let admin = cluster.node(1).admin();
    cluster.ctl(&["topic", "create", "orders", "--set", "retention.ms=1d"])?;
    let console = program("walrus-tui")?.display().to_string();
    // The editor sends what Ctrl-C would, and ignores it itself.
    let editor = "VISUAL=kill -INT 0; sed -i s/1d/2d/";
    let arguments = [editor, &console, "--endpoint", &admin.0.to_string(), "--screen", "topics"];
    let mut terminal = Terminal::start("env".as_ref(), &arguments.map(str::to_owned), (160, 50))?;
    let confirm = |terminal: &mut Terminal, keys: &str, after: &str| {
        terminal
            .until("the plan", |shows| shows.contains("Plan:") && shows.contains("retention.ms"))?;
        std::thread::sleep(Duration::from_millis(600));
        ensure!(
            !admin.get("/v1/definition")?.body.contains(after),
            "{after} before the confirmation"
        );
        terminal.types(keys)?;
        admin.until_contains("/v1/definition", after)?;
        terminal.until("its end", |shows| !shows.contains("Plan:") && !shows.contains("Sent"))
    };
    terminal.until("the topic", |shows| shows.contains("orders"))?;
    terminal.types("e")?;
    confirm(&mut terminal, CHOOSE, "172800000")?;

    terminal.types(":journal\r/172800000\r")?;
    terminal.until("the change", |shows| shows.contains("it can be undone"))?;
    terminal.types("u")?;
    confirm(&mut terminal, "y", "86400000").map(drop)
}
