//! The tabs of a topic, the tree of a record, and the versions of a subject.

use crossterm::event::{KeyCode, KeyEvent};
use walrus_admin_api::finding::ObjectKind;
use walrus_config::topic::ENTRIES;
use walrus_tui::{
    app::{App, Effect, Location, Message, records::RECORDS_MAX, topic::ChosenConfig},
    format::export::Export,
    input::keymap::Key,
    model::configs::Origin,
    once,
    source::{
        Update,
        latest::{Item, ReadError},
        newest::NEWEST_RECORDS,
        simulated::{Simulated, Size},
    },
    ui::theme::Theme,
};

struct Console {
    app: App,
    simulated: Simulated,
}

impl Console {
    fn after(keys: &str) -> Self {
        let mut app = App::new(Theme::default());
        let mut simulated = Simulated::new(7, Size::default());
        once::play(&mut app, &mut simulated, 3, None).unwrap();
        let mut console = Self { app, simulated };
        console.press(keys);
        console
    }

    fn press(&mut self, keys: &str) {
        let key = |sign| match sign {
            '\n' => Key::Code(KeyCode::Enter),
            '\x1b' => Key::Code(KeyCode::Esc),
            sign => Key::Char(sign),
        };
        once::press(&mut self.app, &mut self.simulated, &Vec::from_iter(keys.chars().map(key)));
    }

    /// The effects of a key, which are not carried out.
    fn effects_of(&mut self, key: char) -> Vec<Effect> {
        self.send(Message::Key(KeyEvent::from(KeyCode::Char(key))))
    }

    fn send(&mut self, message: Message) -> Vec<Effect> {
        self.app.update(message, self.app.clock())
    }

    fn rows(&self) -> Vec<&Item> {
        let records = self.app.records.as_ref().unwrap();
        (0..records.rows.len()).map(|row| records.at(row).unwrap()).collect()
    }

    fn shows(&mut self) -> String {
        once::text(&once::picture(&mut self.app, (160, 50)))
    }
}

#[test]
fn a_topic_opens_on_the_newest_records_of_all_partitions() {
    for keys in [":orders\n", "3/orders\n\n"] {
        let console = Console::after(keys);
        let rows = console.rows();
        assert_eq!(rows.len(), NEWEST_RECORDS);
        assert!(rows.is_sorted_by(|newer, older| newer.timestamp >= older.timestamp));
        assert!(rows.iter().any(|item| item.partition != rows[0].partition));
    }
}

#[test]
fn a_step_below_the_last_record_adds_older_ones_up_to_the_limit() {
    let mut console = Console::after(":orders\nG");
    let chosen = console.app.chosen_record();
    console.press("j");
    assert_eq!(console.rows().len(), 2 * NEWEST_RECORDS);
    assert_eq!(console.app.chosen_record(), chosen);
    console.press(&"Gj".repeat(30));
    let mut places =
        Vec::from_iter(console.rows().iter().map(|item| (item.partition, item.offset)));
    places.sort_unstable();
    places.dedup();
    assert_eq!(places.len(), RECORDS_MAX);
    assert!(console.shows().contains("walrusctl consume orders"));
}

#[test]
fn a_partition_and_an_end_limit_the_newest_records_until_the_search_is_left() {
    let mut console = Console::after(":orders\nFpartition=2 until=1m\n");
    let end = console.app.wall().unwrap().0 - 60_000;
    assert_eq!(console.rows().len(), NEWEST_RECORDS);
    assert!(console.rows().iter().all(|item| item.partition == 2 && item.timestamp.0 <= end));
    console.press("\x1b");
    assert!(console.rows()[0].timestamp.0 > end);
}

#[test]
fn unread_partitions_are_named_with_and_without_records() {
    for kept in [0, 5] {
        let mut console = Console::after(":orders\n");
        let Some(Effect::Read(reading)) = console.effects_of('r').pop() else { panic!("no read") };
        let mut page = console.simulated.read(&reading).unwrap();
        page.items.truncate(kept);
        page.notes.push("1 partition not read (3): there is no leader".to_owned());
        console.send(Message::Read(reading, Ok(page)));
        let shown = console.shows();
        assert!(shown.contains("not read (3)") && !shown.contains("has no records"), "{shown}");
    }
}

#[test]
fn a_topic_whose_records_cannot_be_read_shows_the_reason_and_its_figures() {
    let mut console = Console::after(":orders\nl");
    let Some(Effect::Read(reading)) = console.effects_of('h').pop() else { panic!("no read") };
    console.send(Message::Read(reading, Err(ReadError { why: "no ACL".to_owned(), next: None })));
    let shown = console.shows();
    assert!(shown.contains("no ACL") && shown.contains("Writers and readers"), "{shown}");
    assert_eq!(console.app.export_records(Export::Csv).unwrap_err().to_string(), "no ACL");
}

#[test]
fn the_past_of_a_topic_has_its_partitions_and_the_present_its_records_again() {
    let mut console = Console::after(":orders\n ");
    assert!(console.app.records.is_none());
    let shown = console.shows();
    assert!(shown.contains("only be read in the present") && shown.contains("LEADER"), "{shown}");
    console.press("L");
    assert_eq!(console.rows().len(), NEWEST_RECORDS);
}

#[test]
fn the_arrow_keys_go_through_the_tabs_and_back_leaves_the_topic() {
    let mut console = Console::after(":orders\n");
    for (_, tab) in Location::topic_tabs("orders") {
        assert_eq!(*console.app.place(), tab);
        assert_eq!(console.app.records.is_some(), matches!(tab, Location::Topic(_)));
        if matches!(tab, Location::Topic(_) | Location::Configs(_)) {
            assert_eq!(console.app.chosen_object(), Some(ObjectKind::Topic.named("orders")));
        }
        console.press("l");
    }
    console.press("\x1b");
    assert_eq!(console.app.place().topic_of_tab(), None);
}

#[test]
fn keys_fold_and_unfold_the_tree_of_the_open_record() {
    let mut console = Console::after(":orders\n\n");
    // The key, two headers, the bracket and two fields stand above the array.
    for (keys, is_folded) in [("jjjjjj\n", true), ("\n", false), ("h", true), ("l", false)] {
        console.press(keys);
        let shown = console.shows();
        assert_eq!(shown.contains(r#""items": [ 1 item ]"#), is_folded, "{keys:?}: {shown}");
        assert_eq!(shown.contains(r#""count""#), !is_folded, "{keys:?}: {shown}");
    }
}

#[test]
fn a_file_has_the_records_that_pass_the_filter_oldest_first() {
    let console = Console::after(":orders\n/honey\n");
    let file = console.app.export_records(Export::JsonLines).unwrap();
    let offset = |line| serde_json::from_str::<serde_json::Value>(line).unwrap()["offset"].as_i64();
    let listed = Vec::from_iter(console.rows().iter().rev().map(|item| Some(item.offset)));
    assert!((2..NEWEST_RECORDS).contains(&listed.len()));
    assert_eq!(Vec::from_iter(file.lines().map(offset)), listed);
}

#[test]
fn the_chosen_record_has_the_bytes_of_the_selected_row() {
    let console = Console::after(":orders\njj");
    let record = console.app.chosen_record().unwrap();
    let item = console.rows()[2];
    assert_eq!((record.partition, record.offset), (item.partition, item.offset));
    assert_eq!(record.value.unwrap().bytes, item.value.as_ref().unwrap().bytes);
    assert_eq!(record.headers[1], (b"source".to_vec(), Some(b"shop".to_vec())));
}

#[test]
fn every_config_is_listed_with_its_origin() {
    let mut console = Console::after(":orders\nll");
    let configs = console.app.model.topic_configs();
    assert_eq!(configs.len(), ENTRIES.iter().filter(|entry| !entry.is_of_some_versions).count());
    for (name, origin) in [
        ("min.insync.replicas", Origin::Topic),
        ("retention.ms", Origin::ClusterSetting),
        ("compression.gzip.level", Origin::Default),
    ] {
        assert_eq!(configs.iter().find(|config| config.name == name).unwrap().origin, origin);
    }
    console.press("j");
    let value = Some("7200000".to_owned());
    let chosen =
        ChosenConfig { topic: "orders".to_owned(), name: "retention.ms".to_owned(), value };
    assert_eq!(console.app.chosen_config(), Some(chosen));
    assert!(console.shows().contains("2 h (7200000)"));
}

#[test]
fn configs_that_cannot_be_read_leave_those_of_the_topic_and_the_reason() {
    let mut console = Console::after(":orders\nl");
    assert!(console.effects_of('l').contains(&Effect::ReadConfigs("orders".to_owned())));
    let error = ReadError { why: "no ACL".to_owned(), next: None };
    console.send(Message::Configs("orders".to_owned(), Err(error)));
    let shown = console.shows();
    assert!(shown.contains("min.insync.replicas") && shown.contains("is shown: no ACL"), "{shown}");
    let snapshot = Update::Snapshot(console.simulated.shared());
    assert_eq!(console.send(Message::Update(snapshot)), [], "new data causes no further read");
}

#[test]
fn a_version_is_compared_with_the_one_before_or_with_a_chosen_one() {
    let mut console = Console::after(":schemas\n\n");
    assert_eq!(console.app.chosen_subject().unwrap().latest.unwrap().version, 3);
    let shown = console.shows();
    assert!(shown.contains(r#"+     {"name": "paid""#) && !shown.contains("float"), "{shown}");
    console.press("G\ng");
    let shown = console.shows();
    assert!(shown.contains("from version 1 to 3"), "{shown}");
    assert!(shown.contains(r#"-     {"name": "total", "type": "float"}"#), "{shown}");
}
