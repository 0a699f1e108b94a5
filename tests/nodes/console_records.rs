//! The console reads records of a real node, and says why where there are none.

use anyhow::{Context as _, Result, ensure};
use walrus_tests::{
    Addresses, Node, NodeSettings, folder, program, terminal::Terminal, text::TextClient,
    transactions::RawProducer,
};

/// Every column has room here.
const LARGE: (u16, u16) = (200, 60);
const RECORDS: usize = 250;

fn console(node: &Node, more: &[&str]) -> Result<Terminal> {
    let admin = node.admin_address().to_string();
    let arguments = ["--endpoint", &admin].into_iter().chain(more.iter().copied());
    let arguments: Vec<String> = arguments.map(str::to_owned).collect();
    let terminal = Terminal::start(&program("walrus-tui")?, &arguments, LARGE)?;
    terminal.until("a node", |shows| shows.contains("1/1 nodes"))?;
    Ok(terminal)
}

#[test]
fn the_latest_records_of_a_partition_are_read_in_three_formats_and_never_recorded() -> Result<()> {
    let folder = folder()?;
    let node = Node::start(&folder.path().join("data"), NodeSettings::default())?;
    let lines = folder.path().join("lines");
    let line = |number| format!("note-{number}:{{\"number\":{number}}}\n");
    std::fs::write(&lines, (0..RECORDS).map(line).collect::<String>())?;
    let lines = lines.to_str().context("a path of text")?;
    for topic in ["notes", "quiet"] {
        node.ctl(&["topic", "create", topic, "--partitions", "1"])?.text()?;
    }
    let file = ["produce", "notes", "--file", lines, "--key-separator", ":"];
    node.ctl(&[&file[..], &["--header", "pen=blue", "--compression", "lz4"]].concat())?.text()?;

    let recording = folder.path().join("notes.rec");
    let recording = recording.to_str().context("a path of text")?;
    let mut terminal = console(&node, &["--record", recording])?;
    terminal.types(":notes/0\r")?;
    terminal.until("a chain", |shows| shows.contains("write quorum"))?;
    terminal.types("R")?;
    terminal.until("the latest records", |shows| {
        shows.contains("note-249")
            && shows.contains("{\"number\":249}")
            && shows.contains("pen=blue")
    })?;
    terminal.types("f")?;
    terminal
        .until("JSON", |shows| shows.lines().any(|line| line.contains("│   \"number\": 249")))?;
    terminal.types("f")?;
    terminal.until("hex", |shows| shows.contains("000000  7b 22 6e 75 6d 62 65 72"))?;
    terminal.types("fgk")?;
    terminal.until("older records", |shows| {
        shows.contains("200 records") && shows.contains("{\"number\":149}")
    })?;
    terminal.types("/note-17\r")?;
    terminal.until("those that pass", |shows| shows.contains("10 of 200 records with note-17"))?;

    // An empty partition, and one that is gone.
    terminal.types(":quiet/0\r")?;
    terminal.until("its chain", |shows| shows.contains("quiet/0  leader"))?;
    terminal.types("R")?;
    terminal.until("that it is empty", |shows| shows.contains("This partition has no records"))?;
    node.ctl(&["topic", "delete", "quiet", "--yes"])?.text()?;
    terminal.types("r")?;
    terminal
        .until("that it is gone", |shows| shows.contains("Partition quiet/0 does not exist"))?;
    terminal.types("\x03")?;
    let (status, _) = terminal.ended()?;
    ensure!(status.success(), "it ended with {status}");

    let replay = ["replay", recording].map(str::to_owned);
    let mut terminal = Terminal::start(&program("walrus-tui")?, &replay, LARGE)?;
    terminal.until("a replay", |shows| shows.contains("REPLAY"))?;
    terminal.types("R")?;
    terminal.until("that it has none", |shows| {
        shows.contains("recordings do not contain the records")
    })?;
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_client_port_that_cannot_be_reached_is_named_with_what_to_do() -> Result<()> {
    let folder = folder()?;
    // Nobody listens there.
    let nowhere = Addresses::free(1)?.remove(0).client.to_string();
    let settings = NodeSettings::default().flag("--client-advertise", &nowhere);
    let node = Node::start(&folder.path().join("data"), settings)?;
    let answer = TextClient::connect(node.client_address())?.ask(b"REGISTER jobs")?;
    ensure!(answer.starts_with(b"OK"), "{}", String::from_utf8_lossy(&answer));
    let mut terminal = console(&node, &[])?;
    terminal.types(":jobs/0\r")?;
    terminal.until("a chain", |shows| shows.contains("write quorum"))?;
    terminal.types("R")?;
    terminal.until("why there are none, and what next", |shows| {
        shows.contains(&format!("cannot connect to {nowhere}"))
            && shows.contains("--client-advertise")
            && shows.contains("r reload")
    })?;
    Ok(())
}

#[test]
fn records_of_aborted_and_open_transactions_are_marked() -> Result<()> {
    let folder = folder()?;
    let node = Node::start(&folder.path().join("data"), NodeSettings::default())?;
    node.ctl(&["topic", "create", "paid", "--partitions", "1"])?.text()?;
    let mut producer = RawProducer::init(node.client_address(), "one", "paid", true, 600_000)?;
    ensure!(
        [producer.send("k", "pay-1")?, producer.end(false)?, producer.send("k", "pay-2")?]
            == [0; 3]
    );
    ensure!([producer.end(true)?, producer.send("k", "pay-3")?] == [0; 2]);
    let mut terminal = console(&node, &[])?;
    terminal.types(":paid/0\r")?;
    terminal.until("a chain", |shows| shows.contains("write quorum"))?;
    terminal.types("R")?;
    let marked = ["[aborted] pay-1", "  pay-2", "[open] pay-3", "offset 4  open transaction"];
    terminal.until("the marks", |shows| marked.iter().all(|mark| shows.contains(mark)))?;
    Ok(())
}
