//! Charts of an hour, a day and a week, and the moment that one opens.

use std::sync::Arc;

use crossterm::event::{KeyCode, KeyModifiers, MouseButton, MouseEvent, MouseEventKind};
use walrus_admin_api::group::Missing;
use walrus_charts::{Charts, Range, Subject};
use walrus_tui::{
    app::{App, Location, Message, past::Speed},
    input::keymap::Key,
    once,
    source::{
        Detail, Moment, Update,
        simulated::{Simulated, Size},
    },
    ui::theme::Theme,
};
use walrus_types::NodeId;

struct Console {
    app: App,
    simulated: Simulated,
}

impl Console {
    fn new() -> Self {
        let mut app = App::new(Theme::default());
        let mut simulated = Simulated::new(7, Size::default()).calm();
        once::play(&mut app, &mut simulated, 3, None).expect("the demo has an overview");
        Self { app, simulated }
    }

    fn hear(&mut self, update: Update) {
        drop(self.app.update(Message::Update(update), self.app.clock()));
    }

    /// Sends an input, and then the data that the console wants. A list brings further wants.
    fn send(&mut self, message: Message) -> String {
        drop(self.app.update(message, self.app.clock()));
        for _twice in 0..2 {
            for detail in self.app.details() {
                self.hear(self.simulated.tell(&detail));
            }
        }
        self.shown()
    }

    fn press(&mut self, keys: &str) -> String {
        for key in keys.chars() {
            self.send(Message::Key(Key::Char(key).event()));
        }
        self.shown()
    }

    fn shown(&mut self) -> String {
        once::text(&once::picture(&mut self.app, (200, 60)))
    }

    fn moment(&self) -> Moment {
        let Location::Moment(moment) = self.app.place() else { panic!("{:?}", self.app.place()) };
        moment.clone()
    }
}

#[test]
fn the_range_goes_round_and_stays_on_other_screens() {
    let mut console = Console::new();
    assert_eq!(console.app.charts_name(), None);
    for title in ["Bytes in, 1 hour", "Bytes in, 1 day", "Bytes in, 1 week"] {
        assert!(console.press("z").contains(title), "{title}");
    }
    for (key, title) in
        [("2", "Fullest disk, 1 week"), ("3", "Size, 1 week"), ("7", "records, 1 week")]
    {
        assert!(console.press(key).contains(title), "{title}");
    }
    assert!(matches!(console.app.chart_subject(), Some(Subject::Group(_))));
    assert!(!console.press("z").contains("1 week"));
}

#[test]
fn a_click_opens_that_moment_with_its_timeline_and_keys_move_it() {
    let mut console = Console::new();
    console.press("mzz");
    let area = console.app.hits.charts[0].area;
    let click = MouseEvent {
        kind: MouseEventKind::Down(MouseButton::Left),
        column: area.x + area.width / 2,
        row: area.y,
        modifiers: KeyModifiers::NONE,
    };
    let shown = console.send(Message::Mouse(click));
    let clicked = console.moment();
    let ago_ms = console.app.wall().unwrap().since(clicked.at);
    assert!(ago_ms.abs_diff(12 * 3_600_000) < 3_600_000, "{ago_ms}");
    assert!(shown.contains("Timeline of the cluster up to 2026-01-01 0"), "{shown}");
    assert!(shown.contains("no turning point before it") && shown.contains('┃'), "{shown}");
    console.send(Message::Key(Key::Code(KeyCode::Left).event()));
    assert_eq!(clicked.at.0 - console.moment().at.0, Range::Day.step_ms());
    console.press("q");
    assert_eq!(console.app.places.len(), 1);
}

#[test]
fn a_key_opens_the_peak_of_the_selected_object() {
    let mut console = Console::new();
    let shown = console.press("7zzZ");
    assert!(shown.contains("Timeline of group ") && shown.contains("Lag in time"), "{shown}");
    let hours_ago = console.app.wall().unwrap().since(console.moment().at) / 3_600_000;
    assert!((6..10).contains(&hours_ago), "the outage of the demo, not {hours_ago} h ago");
}

#[test]
fn a_chart_says_what_it_lacks() {
    let mut console = Console::new();
    console.press("z");
    let name = console.app.charts_name().unwrap();
    let missing = vec![Missing { node: NodeId(2), why: "it is not in service".to_owned() }];
    let charts = Charts { missing, ..console.app.long_charts().unwrap().clone() };
    console.hear(Update::Charts(name.clone(), Ok(Arc::new(charts))));
    assert!(console.shown().contains("the figures of n2 are missing: it is not in service"));

    console.app.model.charts = None;
    console.hear(Update::failed(Detail::Charts(name), "an older version".to_owned()));
    assert!(console.shown().contains("an older version"));

    console.app.replay(Speed::ONE);
    assert!(console.shown().contains("A recording and a look back"));
}
