//! Every screen at three sizes on a made-up cluster, against the pictures in `tests/pictures`.
//! `WALRUS_PICTURES=tests/pictures` writes them to that directory instead: look at the difference
//! before you commit it.

use std::{
    path::PathBuf,
    sync::{Arc, Mutex},
};

use crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use walrus_admin_api::playbook::PlaybookList;
use walrus_recording::{Recorder, file::Writer};
use walrus_testing::docs;
use walrus_tui::{
    app::{App, Effect, Location, Message, Target, abilities::ClusterKind, guard::Guard},
    model::PartitionName,
    once,
    screen::Screen,
    source::{
        DataRequest, Update,
        latest::{Page, ReadError},
        replay::Replay,
        simulated::{Simulated, Size},
    },
    ui::{
        keymap::{Key, Keymap},
        theme::{Colors, Theme},
    },
};
use walrus_types::{NodeId, PartitionIndex, UptimeMs};

const SIZES: [(u16, u16); 3] = [(80, 24), (120, 40), (200, 60)];

/// A console of a made-up cluster after so many seconds.
fn console(seconds: u64, theme: Theme) -> (App, Simulated, UptimeMs) {
    let mut simulated = Simulated::new(7, Size::default());
    let mut app = App::new(theme);
    let mut now = UptimeMs(0);
    let mut recorder = Recorder::default();
    for _ in 0..seconds {
        simulated.step();
        now = UptimeMs(now.0 + 1_000);
        let told = Update::Snapshot(simulated.shared());
        let record = recorder.take(&told, now).expect("it is small");
        app.update(Message::Update(told), now);
        app.update(Message::Update(Update::Kept(record)), now);
        for detail in app.details() {
            app.update(Message::Update(simulated.tell(&detail)), now);
        }
    }
    (app, simulated, now)
}

fn partition(topic: &str, index: i32) -> PartitionName {
    PartitionName { topic: topic.to_owned(), partition: PartitionIndex(index) }
}

fn press(app: &mut App, simulated: &Simulated, keys: &str) {
    let now = app.now;
    for key in keys.chars() {
        let code = if key == '\n' { KeyCode::Enter } else { KeyCode::Char(key) };
        let key = Message::Key(KeyEvent::new(code, KeyModifiers::NONE));
        for effect in app.update(key, now) {
            match effect {
                Effect::Ask(DataRequest { details, .. }) => {
                    for detail in &details {
                        app.update(Message::Update(simulated.tell(detail)), now);
                    }
                }
                Effect::Read(reading) => {
                    let read = simulated.read(&reading);
                    app.update(Message::Read(reading, read), now);
                }
                Effect::ReadConfigs(topic) => {
                    let configs = simulated.all_configs(&topic);
                    app.update(Message::Configs(topic, Ok(configs)), now);
                }
                _ => {}
            }
        }
    }
}

#[track_caller]
fn compare(name: &str, app: &mut App) {
    for (columns, rows) in SIZES {
        let picture = once::text(&once::picture(app, (columns, rows)));
        let file = format!("{name}-{columns}x{rows}.txt");
        if let Some(folder) = std::env::var_os("WALRUS_PICTURES") {
            std::fs::write(PathBuf::from(folder).join(&file), &picture).expect("it is a folder");
            continue;
        }
        let path: PathBuf =
            [env!("CARGO_MANIFEST_DIR"), "tests", "pictures", &file].iter().collect();
        let kept = std::fs::read_to_string(&path).unwrap_or_default();
        assert!(kept == picture, "{file} is another picture now:\n{picture}");
    }
}

#[test]
fn an_overview_says_first_whether_the_cluster_is_well() {
    let (mut app, _, _) = console(60, Theme::default());
    compare("overview", &mut app);
}

#[test]
fn leases_show_who_leads_every_partition() {
    let (mut app, simulated, _) = console(60, Theme::default());
    press(&mut app, &simulated, "4");
    compare("leases", &mut app);
}

#[test]
fn topics_their_records_and_causes_are_a_few_keys_away() {
    for (name, keys) in [
        ("topics", "3s"),
        ("topic", ":orders\nlj"),
        ("topic-records", ":orders\nj"),
        ("topic-configs", ":orders\nllj"),
        ("versions", ":schemas\n\n"),
        ("why-group", "jy"),
        ("why-client", "Ky"),
        ("why-node", "2y"),
        ("found", "3jjjFhoney where @.customer > 9000\n"),
        ("next-record", "7R"),
    ] {
        let (mut app, simulated, _) = console(60, Theme::default());
        press(&mut app, &simulated, keys);
        compare(name, &mut app);
    }
}

#[test]
fn what_has_happened_is_one_key_away_from_its_object() {
    for (name, keys) in [
        ("timeline", ":timeline\n"),
        ("timeline-group", "7jjH"),
        ("instances-topic", ":orders\nC"),
        ("instances-group", ":instances search\n"),
        ("followed", "4/orders/1\nRX"),
        ("trace", "KXj"),
    ] {
        let (mut app, simulated, _) = console(60, Theme::default());
        press(&mut app, &simulated, keys);
        compare(name, &mut app);
    }
}

#[test]
fn a_partition_is_a_chain_of_segments() {
    let (mut app, simulated, _) = console(60, Theme::default());
    press(&mut app, &simulated, "4/orders/1\n\njj");
    compare("partition", &mut app);
}

#[test]
fn records_are_rows_above_the_chosen_one() {
    let keys = [
        ("records", "4/orders/1\nRkk"),
        ("records-json", "4/orders/1\nRfk"),
        ("records-hex", "4/clicks/1\nRff/12\n"),
        ("records-none-pass", "4/audit/1\nR/nobody"),
        ("record-alone", "4/orders/1\nRf\n"),
    ];
    for (name, keys) in keys {
        let (mut app, simulated, _) = console(60, Theme::default());
        press(&mut app, &simulated, keys);
        compare(name, &mut app);
    }
}

#[test]
fn where_no_records_are_read_there_is_why_and_what_to_do() {
    let unreachable = ReadError {
        why: "node 2 cannot be reached at kafka-2:9092, which it advertises: failed to lookup \
              address information: Name or service not known (tried for 3s)"
            .to_owned(),
        next: Some("This machine must know the name."),
    };
    let deleted = Page { from: 1_234, begin: 1_234, end: 1_234, ..Page::default() };
    for (name, read) in [
        ("records-empty", Ok(Page::default())),
        ("records-deleted", Ok(deleted)),
        ("records-unreachable", Err(unreachable)),
    ] {
        let (mut app, simulated, now) = console(60, Theme::default());
        press(&mut app, &simulated, "4/orders/1\nR");
        let records = app.records.as_mut().expect("they are looked at");
        records.page = None;
        let effects = app.update(Message::Key(KeyEvent::from(KeyCode::Char('r'))), now);
        let reading = effects.into_iter().find_map(|effect| match effect {
            Effect::Read(reading) => Some(reading),
            _ => None,
        });
        app.update(Message::Read(reading.expect("they are read again"), read), now);
        compare(name, &mut app);
    }
}

#[test]
fn every_other_screen_is_as_it_was() {
    let keys = [
        ("nodes", "2j"),
        ("raft", "5"),
        ("storage", "6"),
        ("groups", "7sj"),
        ("group", "7\n"),
        ("events", "8/led by n2\n"),
        ("events-folded", "8"),
        ("gc", "D"),
        ("clients", "K"),
        ("security", "U"),
        ("operations", "0"),
        ("playbooks", "9"),
        ("playbook-failed", "9j"),
        ("playbook-stop", "9a\n"),
        ("command", ":or"),
        ("segments", ":segments\nj"),
        ("schemas", ":schemas\n"),
        ("rejections", "Kl"),
        ("acls", ":acls\n"),
        ("quotas", ":quotas\n"),
        ("settings", ":settings\n"),
        ("impact", "2jI"),
    ];
    for (name, keys) in keys {
        let (mut app, simulated, _) = console(60, Theme::default());
        press(&mut app, &simulated, keys);
        compare(name, &mut app);
    }
}

#[test]
fn where_no_playbook_was_run_there_is_how_to_run_one() {
    let (mut app, _, now) = console(2, Theme::default());
    app.places = vec![Location::Screen(Screen::Playbooks)];
    let none = PlaybookList { answered_by: NodeId(1), items: Vec::new() };
    app.update(Message::Update(Update::Playbooks(Ok(Arc::new(none)))), now);
    compare("playbooks-none", &mut app);
}

/// Presses keys, and has the made-up cluster do what they come to.
fn act(app: &mut App, simulated: &mut Simulated, keys: &str) {
    let now = app.clock();
    for key in keys.chars() {
        let code = match key {
            '\n' => KeyCode::Enter,
            '>' => KeyCode::Right,
            key => KeyCode::Char(key),
        };
        let key = Message::Key(KeyEvent::new(code, KeyModifiers::NONE));
        for effect in app.update(key, now) {
            match effect {
                Effect::ChangeRequest(act) => {
                    drop(app.update(Message::ChangeResponse(simulated.act(&act)), now));
                }
                Effect::Read(reading) => {
                    let read = simulated.read(&reading);
                    app.update(Message::Read(reading, read), now);
                }
                _ => {}
            }
        }
    }
}

#[test]
fn what_is_done_is_planned_agreed_to_and_followed() {
    let (mut app, mut simulated, _) = console(60, Theme::default());
    act(&mut app, &mut simulated, "2ja");
    compare("actions", &mut app);
    act(&mut app, &mut simulated, "jj\nn");
    compare("plan-drain", &mut app);
    act(&mut app, &mut simulated, "2\n");
    let later = |app: &mut App, simulated: &mut Simulated, seconds| {
        for _ in 0..seconds {
            simulated.step();
            let told = Message::Update(Update::Snapshot(simulated.shared()));
            app.update(told, UptimeMs(app.clock().0 + 1_000));
        }
    };
    later(&mut app, &mut simulated, 2);
    compare("operation-under-way", &mut app);
    later(&mut app, &mut simulated, 9);
    act(&mut app, &mut simulated, ":rollover orders\n");
    compare("plan-rollover", &mut app);
    act(&mut app, &mut simulated, ">\n");
    later(&mut app, &mut simulated, 12);
    compare("operations-done", &mut app);
    act(&mut app, &mut simulated, ":drain n1\n");
    app.theme.ascii = true;
    compare("plan-ascii", &mut app);
}

#[test]
fn what_was_is_shown_on_a_line_of_time_that_says_where_something_happened() {
    let (mut app, simulated, _) = console(200, Theme::default());
    press(&mut app, &simulated, " ");
    compare("frozen", &mut app);
    press(&mut app, &simulated, "4t-90s\n{");
    compare("stepped-back", &mut app);
    press(&mut app, &simulated, "t99");
    compare("time", &mut app);
    press(&mut app, &simulated, "\n");
    compare("no-time", &mut app);
    let mut app = App::new(Theme { ascii: true, ..Theme::default() });
    app.replay("4".parse().unwrap());
    compare("replay-reading", &mut app);
    let (_, mut simulated, _) = console(0, Theme::default());
    let mut recorder = Recorder::default();
    for second in 0..120 {
        simulated.step();
        let told = Update::Snapshot(simulated.shared());
        let record = recorder.take(&told, UptimeMs(second * 1_000)).unwrap();
        app.update(Message::Update(Update::Kept(record)), UptimeMs(500));
    }
    app.update(Message::Tick, UptimeMs(20_500));
    compare("replay-ascii", &mut app);
}

#[test]
fn a_cluster_in_production_says_so_and_is_locked() {
    let (mut app, simulated, now) = console(60, Theme::default());
    app.target = Target {
        kind: ClusterKind::Walrus,
        restart_command: None,
        context: Some("prod-eu".to_owned()),
        endpoint: None,
        is_production: true,
        colour: Some("red".parse().unwrap()),
    };
    app.guard = Guard::new(true);
    compare("production", &mut app);
    press(&mut app, &simulated, ":rw\n");
    app.update(Message::Tick, UptimeMs(now.0 + 61_000));
    compare("production-unlocked", &mut app);
}

#[test]
fn a_mouse_that_is_taken_is_in_the_footer() {
    let (mut app, simulated, _) = console(60, Theme::default());
    press(&mut app, &simulated, "2m");
    compare("mouse", &mut app);
}

#[test]
fn help_names_every_key() {
    let (mut app, simulated, _) = console(60, Theme::default());
    press(&mut app, &simulated, "?");
    compare("help", &mut app);
}

#[test]
fn the_pictures_of_the_readme_are_what_the_program_writes() {
    let places = [
        ("overview.svg", Location::Screen(Screen::Overview), ""),
        ("leases.svg", Location::Screen(Screen::Leases), ""),
        ("chain.svg", Location::Partition(partition("clicks", 1)), ""),
        ("records.svg", Location::Screen(Screen::Overview), ":orders\njj"),
        ("plan.svg", Location::Screen(Screen::Overview), ":drain n2\nn"),
    ];
    for (file, place, keys) in places {
        let theme = Theme { colors: Colors::True, ascii: false };
        let mut app = App::new(theme);
        app.places = vec![Location::Screen(Screen::Topics), place];
        if matches!(app.place(), Location::Screen(_)) {
            app.places.remove(0);
        }
        let mut simulated = Simulated::new(7, Size::default());
        once::play(&mut app, &mut simulated, once::DEMO_SECONDS, None).unwrap();
        let key = |sign| if sign == '\n' { Key::Code(KeyCode::Enter) } else { Key::Char(sign) };
        once::press(&mut app, &mut simulated, &Vec::from_iter(keys.chars().map(key)));
        let picture = once::svg::svg(&once::picture(&mut app, (120, 32)));
        let path: PathBuf = [env!("CARGO_MANIFEST_DIR"), "../docs/pictures", file].iter().collect();
        assert!(
            std::fs::read_to_string(path).is_ok_and(|kept| kept == picture),
            "docs/pictures/draw makes {file} again"
        );
    }
}

#[test]
fn the_docs_have_every_key() {
    docs::check("console.md", &[("keys", Keymap::default().markdown())]);
}

#[test]
fn a_recording_of_what_is_made_up_shows_what_the_readme_shows() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("demo.rec");
    let file = Mutex::new(Writer::create(&path).unwrap());
    let mut simulated = Simulated::new(7, Size::default());
    let mut live = App::new(Theme::default());
    once::play(&mut live, &mut simulated, once::DEMO_SECONDS, Some(&file)).unwrap();
    let mut app = App::new(Theme { colors: Colors::True, ascii: false });
    app.places = vec![Location::Screen(Screen::Leases)];
    app.replay("1".parse().unwrap());
    let mut recording = Replay::open(&path).unwrap();
    once::at(&mut app, &mut recording, Some("12:40:50")).unwrap();
    let picture = once::svg::svg(&once::picture(&mut app, (120, 32)));
    let kept: PathBuf =
        [env!("CARGO_MANIFEST_DIR"), "../docs/pictures", "replay.svg"].iter().collect();
    assert!(
        std::fs::read_to_string(kept).is_ok_and(|kept| kept == picture),
        "docs/pictures/draw makes replay.svg again"
    );
}

#[test]
fn no_node_that_answers_is_a_screen() {
    let mut app = App::new(Theme::default());
    let why = "127.0.0.1:7071: connection refused".to_owned();
    app.update(Message::Update(Update::Lost { why, next_at: UptimeMs(2_500) }), UptimeMs(1_000));
    compare("nobody", &mut app);
}

#[test]
fn a_cluster_that_is_lost_stays_on_the_screen_with_its_age() {
    let (mut app, _, now) = console(60, Theme { ascii: true, ..Theme::default() });
    let now = UptimeMs(now.0 + 12_000);
    let why = "127.0.0.1:7071: connection refused".to_owned();
    app.update(Message::Update(Update::Lost { why, next_at: UptimeMs(now.0 + 4_000) }), now);
    compare("lost-ascii", &mut app);
}

#[test]
fn storage_lists_the_disks_of_a_node_with_several_and_a_failed_one_first() {
    use walrus_admin_api::disk::{DiskState, NodeDisk};
    let (mut app, simulated, now) = console(60, Theme::default());
    let mut snapshot = Arc::unwrap_or_clone(simulated.shared());
    let online = NodeDisk {
        path: "/mnt/1".into(),
        state: DiskState::Online,
        total_bytes: Some(4 << 40),
        free_bytes: Some(1 << 40),
        segments: Some(3000),
        ..NodeDisk::default()
    };
    let failed = NodeDisk {
        path: "/mnt/2".into(),
        problem: Some("Input/output error".into()),
        ..NodeDisk::default()
    };
    snapshot.nodes[1].vitals.as_mut().expect("it responds").disks = vec![online, failed];
    app.update(Message::Update(Update::Snapshot(snapshot.into())), now);
    press(&mut app, &simulated, "6");
    compare("storage-disks", &mut app);
}

#[test]
fn storage_shows_the_kept_and_dead_bytes_of_a_node_that_has_kept_files() {
    use walrus_admin_api::gc::WalFiles;
    let (mut app, simulated, now) = console(60, Theme::default());
    let mut snapshot = Arc::unwrap_or_clone(simulated.shared());
    let stats = snapshot.nodes[1].vitals.as_mut().expect("it responds");
    stats.gc.as_mut().expect("it is of this version").wal_files =
        Some(WalFiles { files: 48, bytes: 3 << 30, dead_bytes: 5 << 20 });
    app.update(Message::Update(Update::Snapshot(snapshot.into())), now);
    press(&mut app, &simulated, "6");
    let picture = once::text(&once::picture(&mut app, (120, 40)));
    let mut from_titles = picture.lines().skip_while(|line| !line.contains("WAL FILES"));
    let row = from_titles.nth(1).unwrap_or_default();
    assert!(
        ["n2", " 48 ", "3.0 GiB", "5.0 MiB"].iter().all(|cell| row.contains(cell)),
        "{picture}"
    );
}

#[test]
fn links_add_up_the_nodes_and_put_a_stopped_topic_first() {
    use walrus_admin_api::link::{LinkState, LinkSum};
    let (mut app, simulated, now) = console(60, Theme::default());
    let mut snapshot = Arc::unwrap_or_clone(simulated.shared());
    let orders = LinkSum {
        link: "old".into(),
        topic: "orders".into(),
        state: LinkState::Copying,
        lag: Some(700),
        lag_ms: 4_000,
    };
    let stopped = LinkSum {
        topic: "payments".into(),
        state: LinkState::Diverged,
        lag: None,
        ..orders.clone()
    };
    for (node, links) in
        snapshot.nodes.iter_mut().zip([vec![orders.clone()], vec![orders, stopped]])
    {
        node.vitals.as_mut().expect("it responds").links = links;
    }
    app.update(Message::Update(Update::Snapshot(snapshot.into())), now);
    press(&mut app, &simulated, "M");
    compare("links", &mut app);
}
