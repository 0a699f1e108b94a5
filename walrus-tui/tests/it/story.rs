//! The screens about what has happened: what they ask for, and what recordings keep of them.

use std::sync::Arc;

use crossterm::event::KeyCode;
use walrus_admin_api::{finding::ObjectKind, follow::SENT_IS_NOT_PROCESSED};
use walrus_recording::Recorder;
use walrus_tui::{
    app::{App, Location, Message},
    input::keymap::Key,
    once,
    source::{
        Detail, Update,
        simulated::{Simulated, Size},
    },
    ui::theme::Theme,
};
use walrus_types::UptimeMs;

fn console() -> (App, Simulated) {
    let mut app = App::new(Theme::default());
    let mut simulated = Simulated::new(7, Size::default());
    once::play(&mut app, &mut simulated, 3, None).expect("the demo has an overview");
    (app, simulated)
}

fn keys(typed: &str) -> Vec<Key> {
    let key = |sign| if sign == '\n' { Key::Code(KeyCode::Enter) } else { Key::Char(sign) };
    typed.chars().map(key).collect()
}

fn shown(app: &mut App) -> String {
    once::text(&once::picture(app, (200, 60)))
}

#[test]
fn only_the_overview_asks_for_the_journeys_and_not_every_second() {
    let (mut app, mut simulated) = console();
    assert!(app.details().contains(&Detail::Journeys));
    assert!(Detail::Journeys.every_ms() >= 5_000);
    for typed in ["2", "3", "7", "K", ":orders\n"] {
        once::press(&mut app, &mut simulated, &keys(typed));
        let details = app.details();
        assert!(!details.contains(&Detail::Journeys), "{typed}");
        assert!(!details.contains(&Detail::Instances(None)), "{typed}");
    }
}

#[test]
fn the_records_are_as_they_were_after_one_is_followed() {
    let (mut app, mut simulated) = console();
    once::press(&mut app, &mut simulated, &keys(":orders/1\nRkk"));
    let before = shown(&mut app);
    once::press(&mut app, &mut simulated, &keys("X"));
    let followed = shown(&mut app);
    assert!(followed.contains("group billing: sent to billing-1@"), "{followed}");
    assert!(followed.contains(SENT_IS_NOT_PROCESSED), "{followed}");
    once::press(&mut app, &mut simulated, &keys("q"));
    assert_eq!(shown(&mut app), before);
}

#[test]
fn the_timeline_of_a_selected_instance_is_not_that_of_its_whole_client_id() {
    let (mut app, mut simulated) = console();
    once::press(&mut app, &mut simulated, &keys(":instances topic orders\njH"));
    let Location::Timeline(object) = app.place() else { panic!("{:?}", app.place()) };
    assert!(object.name.starts_with("refunds@10.0.4."), "{object:?}");
}

#[test]
fn a_recording_shows_each_screen_that_was_looked_at() {
    for (typed, expected) in [
        ("1", "waiting for the next Fetch"),
        (":timeline\n", "n1 starts"),
        (":timeline group archive\n", "the consumer is being closed"),
        (":instances topic orders\n", "differ in partitioner"),
        (":follow orders/1 7\n", "written by checkout-1@"),
        (":trace checkout-1\n", "> Produce v12"),
    ] {
        let (mut live, mut simulated) = console();
        once::press(&mut live, &mut simulated, &keys(typed));
        let mut updates = vec![Update::Snapshot(simulated.shared())];
        updates.extend(live.details().iter().map(|detail| simulated.tell(detail)));
        let mut recorder = Recorder::default();
        let mut app = App::new(Theme::default());
        app.replay("1".parse().unwrap());
        for update in updates {
            let record = recorder.take(&update, UptimeMs(0)).unwrap();
            app.update(Message::Update(Update::Kept(record)), UptimeMs(0));
        }
        app.show_at(None).unwrap();
        for key in keys(typed) {
            app.update(Message::Key(key.event()), UptimeMs(0));
        }
        let picture = shown(&mut app);
        assert!(picture.contains(expected), "{typed}: {picture}");
    }
}

#[test]
fn a_screen_without_its_facts_has_the_reason() {
    for typed in ["1", ":timeline\n", ":instances\n", ":follow orders/1 7\n", ":trace shop\n"] {
        let (mut app, _) = console();
        app.model.forget_beside();
        for key in keys(typed) {
            app.update(Message::Key(key.event()), app.clock());
        }
        let detail = app.details().pop().expect("it needs one");
        let failed = Update::failed(detail, "an older version".to_owned());
        app.update(Message::Update(failed), app.clock());
        let picture = shown(&mut app);
        assert!(picture.contains("an older version"), "{typed}: {picture}");
    }
}

#[test]
fn the_reason_that_a_member_gave_cannot_control_the_terminal() {
    let (mut app, mut simulated) = console();
    once::press(&mut app, &mut simulated, &keys(":timeline group archive\n"));
    let mut timeline = app.timeline().expect("it is loaded").clone();
    timeline.items[0].text = "its reason: \x1b[2J\x07bye".to_owned();
    let update = Update::Timeline(Some(ObjectKind::Group.named("archive")), Ok(Arc::new(timeline)));
    app.update(Message::Update(update), app.clock());
    let picture = shown(&mut app);
    assert!(picture.contains("bye") && !picture.contains(['\x1b', '\x07']), "{picture}");
}
