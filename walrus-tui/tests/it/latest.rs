//! Records of a partition: which keys read them, and when they are forgotten.

use crossterm::event::{KeyCode, KeyEvent};
use walrus_schema_client::{Decoded, Format, Label, Parsed, Part, Undecoded};
use walrus_tui::{
    app::{App, Effect, Location, Message, records::RECORDS_MAX},
    once,
    source::{
        Update,
        latest::{PAGE_OFFSETS, Page, Payload, ReadError, Reading},
        simulated::{Simulated, Size},
    },
    ui::theme::{Colors, Theme},
};
use walrus_types::{UptimeMs, time::Utc};

struct World {
    app: App,
    simulated: Simulated,
    /// Whether what is asked for is read at once.
    answers: bool,
}

impl World {
    fn new(answers: bool) -> Self {
        let app = App::new(Theme::default());
        let simulated = Simulated::new(7, Size::default());
        let mut world = Self { app, simulated, answers };
        world.second();
        world
    }

    fn second(&mut self) {
        self.simulated.step();
        let told = Message::Update(Update::Snapshot(self.simulated.shared()));
        assert_eq!(self.app.update(told, UptimeMs(self.app.clock().0 + 1_000)), []);
    }

    /// What is asked for by these keys beside the cluster.
    fn press(&mut self, keys: &str) -> Vec<Effect> {
        let mut asked = Vec::new();
        for key in keys.chars() {
            let code = match key {
                '\n' => KeyCode::Enter,
                '\x1b' => KeyCode::Esc,
                key => KeyCode::Char(key),
            };
            let now = self.app.clock();
            for effect in self.app.update(Message::Key(KeyEvent::from(code)), now) {
                if let Effect::Read(reading) = &effect
                    && self.answers
                {
                    let read = self.simulated.read(reading);
                    assert_eq!(self.app.update(Message::Read(reading.clone(), read), now), []);
                }
                if !matches!(effect, Effect::Ask(_)) {
                    asked.push(effect);
                }
            }
        }
        asked
    }

    fn shows(&mut self) -> String {
        once::text(&once::picture(&mut self.app, (120, 40)))
    }
}

/// The offsets before which records are read, the latest as `None`.
fn readings(effects: &[Effect]) -> Vec<Option<i64>> {
    let reading = |effect: &Effect| match effect {
        Effect::Read(Reading { of, before, .. }) => {
            assert_eq!(of.to_string(), "orders/3");
            Some(*before)
        }
        _ => None,
    };
    effects.iter().filter_map(reading).collect()
}

#[test]
fn records_are_read_only_when_a_key_asks_for_them() {
    let mut world = World::new(true);
    world.press("4/orders/3\nR");
    let end = world.app.records.as_ref().unwrap().page.as_ref().unwrap().end;
    let before = |pages: i64| Some(end - pages * PAGE_OFFSETS);
    for (keys, expected) in [
        ("4/orders/3\nR", vec![None]),
        ("4/orders/3\n\nR", vec![None]),
        ("4/orders/3\nRR", vec![None]),
        ("4/orders/3\nRr", vec![None, None]),
        ("4/orders/3\nRg", vec![None]),
        ("4/orders/3\nRgk", vec![None, before(1)]),
        ("4/orders/3\nRggkgg", vec![None, before(1), before(2)]),
        ("4/orders/3\nR\nkkkk", vec![None]),
        ("4/orders/3\nRf/x\n", vec![None]),
        ("1R", vec![]),
        ("2R", vec![]),
        (" 3/orders/3\nR", vec![]),
        ("4/orders/3\nR [", vec![None]),
    ] {
        let mut world = World::new(true);
        assert_eq!(readings(&world.press(keys)), expected, "{keys:?}");
        world.second();
    }
}

#[test]
fn records_are_forgotten_when_their_screen_is_left() {
    for (keys, is_left) in [
        ("\x1b", true),
        ("1", true),
        (":audit/1\n", true),
        ("f", false),
        ("?", false),
        ("/a\x1b", false),
        ("t", false),
    ] {
        for answers in [true, false] {
            let mut world = World::new(answers);
            let asked = world.press("4/orders/3\nR");
            let left = world.press(keys);
            let stops = left.contains(&Effect::StopReading);
            assert_eq!(stops, is_left && !answers, "{keys:?}: what is being read is not wanted");
            assert_eq!(world.app.records.is_none(), is_left, "{keys:?}");
            assert_eq!(matches!(world.app.place(), Location::Records(_)), !is_left, "{keys:?}");
            // What comes late is of no use.
            let Some(Effect::Read(reading)) = asked.first() else { panic!("{asked:?}") };
            let late = world.simulated.read(reading);
            let now = world.app.clock();
            assert_eq!(world.app.update(Message::Read(reading.clone(), late), now), []);
            assert_eq!(world.app.records.is_none(), is_left, "{keys:?}");
        }
    }
}

#[test]
fn back_closes_the_record_then_clears_the_filter_then_leaves() {
    let mut world = World::new(true);
    world.press("4/orders/3\nR/paid\n\n");
    let state = |world: &World| {
        let records = world.app.records.as_ref();
        records.map(|records| (records.open.is_some(), !records.filter.is_empty()))
    };
    for expected in [Some((true, true)), Some((false, true)), Some((false, false)), None] {
        assert_eq!(state(&world), expected);
        world.press("\x1b");
    }
}

#[test]
fn the_chosen_record_stays_chosen_while_older_ones_come_and_go() {
    let mut world = World::new(true);
    world.press("4/orders/3\nR");
    let chosen = |world: &World| world.app.records.as_ref().unwrap().chosen().unwrap().offset;
    let end = world.app.records.as_ref().unwrap().page.as_ref().unwrap().end;
    // Keys, and how far before the end the chosen record is then.
    for (keys, before_end) in [("", 1), ("kk", 3), ("g", 100), ("k", 101), ("G", 1), ("kr", 2)] {
        world.press(keys);
        assert_eq!(end - chosen(&world), before_end, "{keys:?}");
    }
}

#[test]
fn there_is_a_most_of_records_and_the_console_says_so() {
    let mut world = World::new(true);
    world.press("4/orders/3\nR");
    let pages = (0..99).map(|_| readings(&world.press("gk")).len()).sum::<usize>();
    assert_eq!(world.app.records.as_ref().unwrap().items().len(), RECORDS_MAX);
    assert_eq!(pages + 1, RECORDS_MAX / 100);
    assert!(world.shows().contains("walrusctl consume orders --partition 3"));
}

#[test]
fn a_reading_that_fails_leaves_what_was_read() {
    let mut world = World::new(false);
    let answer = |world: &mut World, keys: &str, read: Result<Page, ReadError>| {
        let asked = world.press(keys);
        let Some(Effect::Read(reading)) = asked.first() else { panic!("{asked:?}") };
        let now = world.app.clock();
        world.app.update(Message::Read(reading.clone(), read), now);
        world.shows()
    };
    let failed = || Err(ReadError { why: "node 2 is gone".to_owned(), next: Some("Start it.") });
    let shows = answer(&mut world, "4/orders/3\nR", failed());
    assert!(shows.contains("node 2 is gone") && shows.contains("Start it."), "{shows}");
    let of = world.app.records.as_ref().unwrap().of.clone();
    let reading = Reading { number: 0, of, before: None, search: None, newest: None };
    let page = world.simulated.read(&reading);
    let shows = answer(&mut world, "r", page);
    assert!(!shows.contains("gone") && shows.contains("customer-"), "{shows}");
    let shows = answer(&mut world, "r", failed());
    assert!(shows.contains("RELOAD FAILED: node 2 is gone") && shows.contains("customer-"));
}

#[test]
fn a_recording_has_no_records() {
    let mut world = World::new(true);
    world.app.replay("1".parse().unwrap());
    assert_eq!(world.press("3R"), []);
    assert!(world.app.records.is_none());
    assert!(
        world.app.says().is_some_and(|says| says.contains("recordings do not contain the records"))
    );
}

#[test]
fn records_with_a_schema_are_json_and_hex_shows_their_bytes() {
    let avro = r#"{"type": "record", "name": "Order", "fields": [{"name": "item", "type": "string"},
        {"name": "amount", "type": "int"}, {"name": "at", "type": {"type": "long", "logicalType": "timestamp-millis"}}]}"#;
    let protobuf = "syntax = 'proto3'; import 'google/protobuf/timestamp.proto';
        message Order { string item = 1; int32 amount = 2; google.protobuf.Timestamp at = 3; }";
    for (format, text) in [(Format::Avro, avro), (Format::Protobuf, protobuf)] {
        let mut world = World::new(false);
        let schema = Parsed::new(format, text, &[]).unwrap();
        let Some(Effect::Read(reading)) = world.press("4/orders/3\nR").pop() else {
            panic!("nothing is read")
        };
        let mut page = world.simulated.read(&reading).unwrap();
        let label = Label {
            id: 7,
            format: format.to_string(),
            subject: Some("orders-value".into()),
            version: Some(2),
        };
        for (item, name) in page.items.iter_mut().zip(["tea", "jam", "rye bread"].iter().cycle()) {
            let at = Utc::from(item.timestamp).to_string().replace(" UTC", "Z").replace(' ', "T");
            let record = serde_json::json!({ "item": name, "amount": item.offset % 40, "at": at });
            let bytes = schema.encode(7, None, record.to_string().as_bytes()).unwrap();
            let mut json = Vec::new();
            schema.decode(Part::Value.split(&bytes, [].into_iter()).unwrap().1, &mut json).unwrap();
            item.value = Some(Payload::of(&bytes).decoded(Some(Ok(Decoded {
                json,
                schema: label.clone().into(),
                doubt: None,
                message: None,
            }))));
        }
        assert_eq!(world.app.update(Message::Read(reading, Ok(page)), world.app.clock()), []);
        world.app.theme = Theme { colors: Colors::True, ascii: false };
        let picture = once::svg::svg(&once::picture(&mut world.app, (120, 24)));
        let file = format!(
            "{}/../docs/pictures/{}.svg",
            env!("CARGO_MANIFEST_DIR"),
            format.name().to_lowercase()
        );
        if std::env::var_os("WALRUS_PICTURES").is_some() {
            std::fs::write(&file, &picture).unwrap();
        }
        assert!(
            std::fs::read_to_string(&file).unwrap() == picture,
            "docs/pictures/draw makes {file} again"
        );
        world.press("ff");
        assert!(world.shows().contains("00 00 00 00 07"));
    }
}

#[test]
fn a_record_is_shown_with_its_doubt_whether_it_is_decoded_or_not() {
    let doubt = "two readings".to_owned();
    let schema = Label::default().into();
    let decoded =
        Decoded { json: b"{}".to_vec(), schema, doubt: Some(doubt.clone()), message: None };
    for outcome in [Ok(decoded), Err(Undecoded::Ambiguous(doubt))] {
        let mut world = World::new(false);
        let Some(Effect::Read(reading)) = world.press("4/orders/3\nR").pop() else {
            panic!("nothing is read")
        };
        let mut page = world.simulated.read(&reading).unwrap();
        for item in &mut page.items {
            item.value = Some(Payload::of(b"\0\0\0\0\x01").decoded(Some(outcome.clone())));
        }
        assert_eq!(world.app.update(Message::Read(reading, Ok(page)), world.app.clock()), []);
        assert!(world.shows().contains("two readings"));
        assert!(world.shows().contains("[doubt] "));
    }
}
