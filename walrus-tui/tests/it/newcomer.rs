//! What somebody finds who has not read the manual, in the smallest usual terminal.

use std::collections::BTreeSet;

use clap::ValueEnum as _;
use crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use ratatui::style::Color;
use walrus_admin_api::{
    event::{Event, EventKind, Seen, Severity},
    plan::Danger,
    preview::Preview,
};
use walrus_tui::{
    app::{
        App, Location, Message,
        dialog::{ChangeResponse, Dialog, Job, Origin, Proposal},
    },
    once,
    screen::{Screen, TABS},
    source::{
        Update,
        change::{DemoWork, Work},
        simulated::{Simulated, Size},
    },
    ui::theme::{Colors, Theme},
};

/// A console of the demo, in which the group `search-index` reads too slowly.
struct Console {
    app: App,
    simulated: Simulated,
}

impl Console {
    fn new() -> Self {
        let mut app = App::new(Theme { colors: Colors::True, ascii: false });
        let mut simulated = Simulated::new(7, Size::default());
        once::play(&mut app, &mut simulated, 60, None).unwrap();
        Self { app, simulated }
    }

    fn press(&mut self, code: KeyCode) {
        let now = self.app.clock();
        self.app.update(Message::Key(KeyEvent::new(code, KeyModifiers::NONE)), now);
        for detail in self.app.details() {
            self.app.update(Message::Update(self.simulated.tell(&detail)), now);
        }
    }

    fn find(&mut self, letters: &str) {
        for letter in format!(":{letters}").chars() {
            self.press(KeyCode::Char(letter));
        }
        self.press(KeyCode::Enter);
    }

    /// The colours in which a word stands on the screen.
    fn colours_of(&mut self, word: &str) -> Vec<Color> {
        let picture = once::picture(&mut self.app, (200, 60));
        let spells = |cells: &&[ratatui::buffer::Cell]| {
            cells.iter().map(|cell| cell.symbol()).collect::<String>() == word
        };
        picture.content.windows(word.len()).filter(spells).map(|cells| cells[0].fg).collect()
    }
}

#[test]
fn tab_and_right_reach_every_screen_and_its_name_is_visible_before() {
    let mut console = Console::new();
    let mut reached = BTreeSet::new();
    for tab in TABS {
        let picture = once::text(&once::picture(&mut console.app, (80, 24)));
        let top: String = picture.lines().skip(1).take(2).collect();
        assert!(TABS.iter().all(|tab| top.contains(tab.title)), "{picture}");
        for at in 0..tab.screens.len() {
            if at > 0 {
                console.press(KeyCode::Right);
            }
            assert!(top.contains(console.app.screen().title()), "{picture}");
            reached.insert(console.app.screen());
        }
        console.press(KeyCode::Tab);
    }
    assert_eq!(reached, Screen::value_variants().iter().copied().collect());
}

#[test]
fn the_same_change_of_many_topics_is_one_line() {
    let mut console = Console::new();
    let seen = Seen { version: 1, at_ms: console.app.wall().unwrap() };
    let deleted = |number| {
        let topic = format!("old-{number}");
        Event::new(seen, EventKind::Topic, Severity::Info, String::new(), topic, "deleted")
    };
    let update = Update::Events(Some((0..600).map(deleted).collect()));
    console.app.update(Message::Update(update), console.app.clock());
    let picture = once::text(&once::picture(&mut console.app, (200, 60)));
    assert!(
        picture.contains("old-0 and 599 more") && picture.matches("old-").count() == 1,
        "{picture}"
    );
}

#[test]
fn a_long_plan_begins_with_its_warnings_and_scrolls_to_its_last_change() {
    let mut console = Console::new();
    let mut preview = Preview::empty(Danger::Moderate).warning("records are deleted");
    preview.changes.extend((1..=40).map(|number| format!("change number {number}.")));
    let job = Job::Edits(Vec::new());
    let plan = Proposal::new(&job, preview, Some(Work::Demo(DemoWork::Stop(1))));
    console.app.dialog = Some(Dialog::Proposing(job.clone(), Origin::Command));
    let response = ChangeResponse::Proposed(job, Ok(Box::new(plan)));
    console.app.update(Message::ChangeResponse(response), console.app.clock());
    for size in [(80, 24), (50, 12)] {
        let picture = once::text(&once::picture(&mut console.app, size));
        for part in ["records are deleted", "number 1.", "more lines below", "y carries out"] {
            assert!(picture.contains(part), "{part}\n{picture}");
        }
    }
    for _ in 0..4 {
        console.press(KeyCode::PageDown);
    }
    assert!(once::text(&once::picture(&mut console.app, (80, 24))).contains("number 40."));
}

#[test]
fn a_few_letters_find_a_screen_or_an_object() {
    for (letters, place) in [
        ("quo", Location::Screen(Screen::Quotas)),
        ("storage", Location::Screen(Screen::Storage)),
        ("invcs", Location::Topic("invoices".to_owned())),
        ("SRCHIND", Location::Group("search-index".to_owned())),
    ] {
        let mut console = Console::new();
        console.find(letters);
        assert_eq!(console.app.place(), &place, "{letters}");
    }
}

#[test]
fn a_group_in_trouble_has_one_colour_wherever_it_stands_and_no_node_has_it() {
    let mut console = Console::new();
    let warning = console.colours_of("too slowly")[0];
    for screen in ["overview", "topics", "clicks", "groups"] {
        console.find(screen);
        if let Location::Topic(_) = console.app.place() {
            // The readers of a topic are on its second tab.
            console.press(KeyCode::Right);
        }
        assert!(console.colours_of("search-index").contains(&warning), "{screen}");
        for well in ["billing", "n1", "n2", "n3"] {
            assert!(!console.colours_of(well).contains(&warning), "{well} on {screen}");
        }
    }
}
