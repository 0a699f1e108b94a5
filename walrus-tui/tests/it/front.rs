//! What the first screens put first: the name of the cluster, the user's things, and trouble.

use std::sync::Arc;

use clap::ValueEnum as _;
use crossterm::event::{KeyCode, KeyEvent};
use walrus_admin_api::{
    finding::{FindingCode, ObjectKind, Severity},
    group::Deletion,
};
use walrus_tui::{
    app::{App, Effect, Location, Message, Target},
    model::change::Level,
    once,
    screen::{Screen, TABS},
    screens::status,
    source::{
        Update,
        simulated::{Simulated, Size},
    },
    ui::theme::{Colors, Theme},
};
use walrus_types::{Epoch, UptimeMs};

const LARGE: (u16, u16) = (200, 55);

/// The demo, in which `billing` is up to date and `search-index` is a minute behind.
fn console(place: Location) -> (App, Simulated) {
    let mut app = App::new(Theme { colors: Colors::True, ascii: false });
    let mut simulated = Simulated::new(7, Size::default());
    app.places = vec![place];
    once::play(&mut app, &mut simulated, 60, None).unwrap();
    (app, simulated)
}

fn update(app: &mut App, update: Update) {
    app.update(Message::Update(update), app.clock());
}

fn press(app: &mut App, code: KeyCode) -> Vec<Effect> {
    app.update(Message::Key(KeyEvent::from(code)), app.clock())
}

fn text(app: &mut App, size: (u16, u16)) -> String {
    once::text(&once::picture(app, size))
}

/// The green signs of each row.
fn green(app: &mut App) -> Vec<String> {
    let colour = app.theme.level(Level::Info).fg;
    let picture = once::picture(app, LARGE);
    let mut rows = Vec::new();
    for row in picture.content.chunks(LARGE.0.into()) {
        let cells = row.iter().filter(|cell| Some(cell.fg) == colour);
        rows.push(cells.map(ratatui::buffer::Cell::symbol).collect());
    }
    rows
}

#[test]
fn the_title_is_the_context_and_then_the_endpoint_but_not_the_id() {
    let (mut app, _) = console(Location::Screen(Screen::Topics));
    let endpoint = Some("10.0.0.1:7071".to_owned());
    for (context, expected) in [(Some("staging"), "staging"), (None, "10.0.0.1:7071")] {
        let context = context.map(str::to_owned);
        app.target = Target { context, endpoint: endpoint.clone(), ..Target::default() };
        assert_eq!(status::cluster_name(&app), Some(expected));
        let picture = text(&mut app, (80, 24));
        assert!(picture.contains(expected) && !picture.contains("demo"), "{picture}");
    }
}

#[test]
fn the_first_screens_of_the_users_tabs_have_no_internals() {
    for tab in TABS.iter().take_while(|tab| tab.title != "Cluster") {
        let (mut app, _) = console(Location::Screen(tab.screens[0]));
        let picture = text(&mut app, LARGE).to_lowercase();
        for word in ["epoch", " base ", "opened because", "lease", " term ", "segments rolled"] {
            assert!(!picture.contains(word), "{word}\n{picture}");
        }
    }
}

#[test]
fn each_screen_of_the_internals_has_a_key() {
    for (key, screen) in
        [('E', Screen::Segments), ('4', Screen::Leases), ('D', Screen::Gc), ('5', Screen::Raft)]
    {
        let mut app = App::new(Theme::default());
        press(&mut app, KeyCode::Char(key));
        assert_eq!(app.screen(), screen);
    }
}

#[test]
fn the_header_is_green_only_while_no_client_is_in_trouble() {
    for severity in [None, Some(Severity::Note), Some(Severity::Warning)] {
        let (mut app, simulated) = console(Location::Screen(Screen::Overview));
        let mut snapshot = Arc::unwrap_or_clone(simulated.shared());
        let client = ObjectKind::Client.named("checkout-1");
        let trouble = |severity| client.says(severity, FindingCode::ClientErrors, "is rejected");
        Arc::make_mut(snapshot.health.as_mut().unwrap()).troubles =
            Vec::from_iter(severity.map(trouble));
        update(&mut app, Update::Snapshot(snapshot.into()));
        let rows = green(&mut app);
        for row in [&rows[0], &rows[2]] {
            assert_eq!(row.contains("OK"), severity.is_none(), "{severity:?}: {row}");
        }
        let picture = text(&mut app, LARGE);
        assert_eq!(picture.lines().next().unwrap().contains("1 problem"), severity.is_some());
    }
}

#[test]
fn only_a_group_without_lag_has_anything_green() {
    for (group, is_green) in [("billing", true), ("search-index", false), ("archive", false)] {
        let (mut app, _) = console(Location::Group(group.to_owned()));
        let shown = green(&mut app).concat();
        assert_eq!(!shown.is_empty(), is_green, "{group}: {shown}");
    }
}

#[test]
fn a_group_that_is_minutes_behind_is_not_green_even_if_it_commits_rarely() {
    let (mut app, simulated) = console(Location::Screen(Screen::Groups));
    assert!(green(&mut app).concat().contains("up to date"));
    let mut list = simulated.groups();
    for group in &mut list.items {
        group.lag_ms = 180_000;
    }
    update(&mut app, Update::Groups(Ok(list.into())));
    assert_eq!(green(&mut app).concat(), "");
}

#[test]
fn a_topic_that_returns_errors_is_not_green_before_health_reports_it() {
    let (mut app, _) = console(Location::Screen(Screen::Topics));
    assert!(green(&mut app).concat().contains("ok"));
    let mut list = app.model.topics.as_ref().unwrap().known().unwrap().clone();
    for topic in &mut list.items {
        topic.now.errors_in = 50.0;
    }
    update(&mut app, Update::Topics(Ok(list.into())));
    assert_eq!(green(&mut app).concat(), "");
}

#[test]
fn nothing_is_green_while_no_node_responds() {
    for screen in Screen::value_variants() {
        let (mut app, _) = console(Location::Screen(*screen));
        update(&mut app, Update::Lost { why: "refused".to_owned(), next_at: UptimeMs(0) });
        assert_eq!(green(&mut app).concat(), "", "{screen:?}");
    }
}

#[test]
fn no_box_has_many_empty_rows() {
    for screen in Screen::value_variants() {
        let (mut app, _) = console(Location::Screen(*screen));
        let picture = text(&mut app, LARGE);
        let is_empty = |line: &&str| line.starts_with(&format!("│{}", " ".repeat(110)));
        let lines = Vec::from_iter(picture.lines());
        assert!(!lines.windows(5).any(|rows| rows.iter().all(is_empty)), "{picture}");
    }
}

#[test]
fn the_flow_takes_the_width_that_its_names_need() {
    for name in ["mobile-gateway-europe", "mobile-gateway-europe-west-production-canary-7"] {
        let (mut app, _) = console(Location::Screen(Screen::Overview));
        let mut list = app.model.topics.as_ref().unwrap().known().unwrap().clone();
        list.items[0].writers = [name.to_owned()].into();
        update(&mut app, Update::Topics(Ok(list.into())));
        let picture = text(&mut app, (120, 40));
        assert!(picture.contains(name) && picture.contains("▶ search-index "), "{picture}");
    }
}

#[test]
fn a_group_says_when_its_next_record_is_deleted_as_walrusctl_does() {
    let name = "archive".to_owned();
    let (mut app, simulated) = console(Location::Group(name.clone()));
    let mut group = simulated.group(&name).unwrap();
    let in_ms = 14 * 86_400_000 - 60_000;
    group.items[0].deleted = Some(Deletion { in_ms, setting: "retention.ms".to_owned() });
    update(&mut app, Update::Group { name, group: Ok(group.into()) });
    assert!(text(&mut app, LARGE).contains("13 d 23 h"));
}

#[test]
fn gc_says_that_writes_delay_the_deletion_of_an_open_segment() {
    let (mut app, simulated) = console(Location::Screen(Screen::Gc));
    let condition = "if no more is written";
    for (epoch, is_open) in [(Epoch(999), false), (Epoch(1), true)] {
        let mut snapshot = Arc::unwrap_or_clone(simulated.shared());
        for topic in &mut snapshot.topics {
            for partition in &mut Arc::make_mut(topic).partitions {
                partition.epoch = epoch;
            }
        }
        update(&mut app, Update::Snapshot(snapshot.into()));
        assert_eq!(text(&mut app, LARGE).contains(condition), is_open);
    }
}

#[test]
fn the_page_of_a_client_has_its_charts() {
    let (mut app, _) = console(Location::Why(ObjectKind::Client.named("checkout-1")));
    let picture = text(&mut app, (120, 40));
    assert!(picture.contains("Bytes in") && picture.contains('█'), "{picture}");
}

#[test]
fn the_key_for_other_clusters_is_offered_only_if_there_are_some() {
    let (mut app, _) = console(Location::Screen(Screen::Overview));
    assert!(!text(&mut app, (80, 24)).contains("switch cluster"));
    app.contexts = vec!["prod".to_owned(), "staging".to_owned()];
    assert!(text(&mut app, (80, 24)).contains("x switch cluster"));
    press(&mut app, KeyCode::Char('x'));
    press(&mut app, KeyCode::Char('s'));
    assert!(press(&mut app, KeyCode::Enter).contains(&Effect::Switch("staging".to_owned())));
}
