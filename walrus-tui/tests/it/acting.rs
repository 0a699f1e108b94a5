//! Changing the cluster from the console: what is asked of it by which keys, and when nothing is.

use crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use walrus_admin_api::{ApiError, Code, operation::OperationState};
use walrus_tui::{
    app::{
        App, Effect, Location, Message,
        dialog::{ChangeRequest, ChangeResponse, Dialog, Job},
        guard::Guard,
    },
    once,
    screen::Screen,
    source::{
        Detail, Update,
        simulated::{Simulated, Size},
    },
    ui::theme::Theme,
};
use walrus_types::UptimeMs;

struct World {
    app: App,
    simulated: Simulated,
    now: UptimeMs,
}

impl World {
    fn new() -> Self {
        let app = App::new(Theme::default());
        let simulated = Simulated::new(7, Size::default());
        let mut world = Self { app, simulated, now: UptimeMs(0) };
        world.seconds(20);
        world
    }

    fn seconds(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.now = UptimeMs(self.now.0 + 1_000);
            self.simulated.step();
            let told = Update::Snapshot(self.simulated.shared());
            drop(self.app.update(Message::Update(told), self.now));
        }
    }

    /// Presses keys, and lets the cluster respond. Returns each command that was planned, and
    /// [`CARRIED_OUT`] for each plan that was confirmed.
    fn press(&mut self, keys: &str) -> Vec<String> {
        let mut asked = Vec::new();
        for key in keys.chars() {
            let code = match key {
                '\n' => KeyCode::Enter,
                '\x1b' => KeyCode::Esc,
                '→' => KeyCode::Right,
                key => KeyCode::Char(key),
            };
            let event = Message::Key(KeyEvent::new(code, KeyModifiers::NONE));
            for effect in self.app.update(event, self.now) {
                if let Effect::ChangeRequest(act) = effect {
                    let response = self.simulated.act(&act);
                    drop(self.app.update(Message::ChangeResponse(response), self.now));
                    asked.push(match act {
                        ChangeRequest::Propose { job: Job::Command(command), .. } => {
                            command.command_line()
                        }
                        ChangeRequest::Do(_) => CARRIED_OUT.to_owned(),
                        other => format!("{other:?}"),
                    });
                }
            }
        }
        asked
    }

    fn plan_is_shown(&self) -> bool {
        matches!(self.app.dialog, Some(Dialog::Confirming(_)))
    }
}

const CARRIED_OUT: &str = "carried out";
const NOTHING: [&str; 0] = [];

#[test]
fn what_is_chosen_or_typed_is_planned_first() {
    for (keys, command) in [
        ("2ja\n", "rollover --node n2"),
        ("2jaj\n", "raft transfer n2"),
        ("2jajj\n", "node drain n2"),
        ("2jajjj\n", "node remove n2"),
        ("2jajjjjjjjjjkkkkkkkk\n", "rollover --node n2"),
        ("4/orders/3\na\n", "rollover orders/3"),
        ("4/orders/3\n\na\n", "rollover orders/3"),
        ("4/orders/3\n\naj\n", "rollover orders"),
        ("5a\n", "raft transfer n2"),
        (":node drain 3\n", "node drain 3"),
        (":walrusctl node drain 3 --yes\n", "node drain 3 --yes"),
        (":drain n3\n", "node drain n3"),
        (":rollover all\n", "rollover --all"),
        (":rollover n3\n", "rollover --node n3"),
        (":rollover orders/2\n", "rollover orders/2"),
        (":topic alter orders --set retention.ms=1d\n", "topic alter orders --set retention.ms=1d"),
    ] {
        let mut world = World::new();
        assert_eq!(world.press(keys), [format!("walrusctl {command}")], "{keys:?}");
        assert!(world.plan_is_shown(), "{keys:?}");
        assert_eq!(world.press("\x1b"), NOTHING);
        assert!(world.app.dialog.is_none());
    }
}

#[test]
fn a_command_that_is_not_complete_opens_its_form_and_the_plan_leads_back_to_it() {
    let mut world = World::new();
    assert_eq!(world.press(":topic alter orders\n"), NOTHING);
    let shows = once::text(&once::picture(&mut world.app, (100, 30)));
    assert!(shows.contains("Change configs") && shows.contains("retention.ms ="), "{shows}");
    assert_eq!(world.press("→→\n"), ["walrusctl topic alter orders --set retention.ms=1d"]);
    assert!(world.plan_is_shown());
    world.press("\x1b");
    let shows = once::text(&once::picture(&mut world.app, (100, 30)));
    assert!(shows.contains("retention.ms = 1d"), "{shows}");
}

#[test]
fn nothing_is_asked_for_where_nothing_is_chosen_or_meant() {
    for keys in ["1a\n", "9a\n", "0a\n", "7a\n", ":drain\n", ":drain all\n", ":apply -f x\n"] {
        let mut world = World::new();
        assert_eq!(world.press(keys), NOTHING, "{keys:?}");
        assert!(!world.plan_is_shown(), "{keys:?}");
    }
}

#[test]
fn nothing_is_asked_for_without_leave() {
    for (keys, part) in [
        (":ro\n:drain n2\n", "read-only"),
        (":ro\n2a", "read-only"),
        (" :drain n2\n", "shows the past"),
        (" 2a", "shows the past"),
    ] {
        let mut world = World::new();
        assert_eq!(world.press(keys), NOTHING, "{keys:?}");
        assert!(world.app.dialog.is_none(), "{keys:?}");
        assert!(
            world.app.says().is_some_and(|says| says.contains(part)),
            "{keys:?}: {:?}",
            world.app.says()
        );
    }
    // What was read for too long is of what was.
    let mut world = World::new();
    world.press(":drain n2\nn2");
    world.now = UptimeMs(world.now.0 + 60_000);
    assert_eq!(world.press("\n"), NOTHING);
    assert!(world.app.says().is_some_and(|says| says.contains("nothing was changed")));
    // A lock that shuts meanwhile.
    let mut world = World::new();
    world.press(":drain n2\nn2");
    world.app.guard = Guard::new(true);
    assert_eq!(world.press("\n"), NOTHING);
}

#[test]
fn a_drain_is_agreed_to_by_name_begun_and_followed_to_its_end() {
    let mut world = World::new();
    world.press(":drain n2\n");
    assert_eq!(world.press("n1\n"), NOTHING, "another name");
    assert!(world.plan_is_shown());
    drop(world.app.update(Message::Paste("n2".into()), world.now));
    assert_eq!(world.press("\n"), NOTHING, "a paste types nothing");
    for _ in 0..2 {
        let back = Message::Key(KeyEvent::new(KeyCode::Backspace, KeyModifiers::NONE));
        drop(world.app.update(back, world.now));
    }
    assert_eq!(world.press("n2\n"), [CARRIED_OUT]);
    assert!(world.app.dialog.is_none());
    assert_eq!(world.app.place(), &Location::Screen(Screen::Operations));
    world.seconds(1);
    let shows = once::text(&once::picture(&mut world.app, (160, 40)));
    assert!(shows.contains("drain") && shows.contains("running"), "{shows}");
    world.seconds(20);
    let shows = once::text(&once::picture(&mut world.app, (160, 40)));
    assert!(shows.contains("done"), "{shows}");
}

#[test]
fn an_operation_that_runs_is_taken_back_and_one_that_ended_is_not() {
    let mut world = World::new();
    world.press(":rollover all\n→\n");
    world.seconds(1);
    let id = world.simulated.snapshot().operations.unwrap()[0].id;
    assert_eq!(world.press("a\n"), [format!("walrusctl op cancel {id}")]);
    world.seconds(1);
    assert_eq!(world.press("y"), [CARRIED_OUT]);
    world.seconds(1);
    let state = world.simulated.snapshot().operations.unwrap()[0].state;
    assert_eq!(state, OperationState::Cancelled);
    assert_eq!(world.press("a\n"), NOTHING);
}

#[test]
fn a_run_of_a_playbook_is_stopped_by_a_key_of_its_own_once_it_could_be_read() {
    let mut world = World::new();
    let look = |world: &mut World| {
        let told = world.simulated.tell(&Detail::Playbooks);
        drop(world.app.update(Message::Update(told), world.now));
    };
    world.press("9");
    look(&mut world);
    let run = world.simulated.playbooks().items[0].run;
    for keys in ["a\n\n", "a\n\x1b", "a\nn\x1b", "a\ny\x1b"] {
        assert_eq!(world.press(keys), [format!("walrusctl playbook stop {run}")], "{keys:?}");
        assert!(world.app.dialog.is_none(), "{keys:?}");
    }
    world.press("a\n");
    world.seconds(1);
    assert_eq!(world.press("y"), [CARRIED_OUT]);
    assert!(world.app.dialog.is_none());
    look(&mut world);
    assert_eq!(world.press("a\n"), NOTHING, "it has stopped");
    assert!(world.app.dialog.is_none());
}

#[test]
fn what_the_cluster_refuses_is_shown_with_its_next_step() {
    let mut world = World::new();
    let key = |code| Message::Key(KeyEvent::new(code, KeyModifiers::NONE));
    for c in ":drain n2".chars() {
        drop(world.app.update(key(KeyCode::Char(c)), world.now));
    }
    drop(world.app.update(key(KeyCode::Enter), world.now));
    let refused = ApiError::new(Code::Unavailable, "nobody leads").hint("ask again in a moment");
    let Some(Dialog::Proposing(job, _)) = world.app.dialog.clone() else { panic!("no request") };
    let response = ChangeResponse::Proposed(job, Err(refused));
    drop(world.app.update(Message::ChangeResponse(response), world.now));
    let shows = once::text(&once::picture(&mut world.app, (100, 30)));
    assert!(shows.contains("nobody leads") && shows.contains("ask again in a moment"), "{shows}");
    assert_eq!(world.press("\n"), NOTHING);
    assert!(world.app.dialog.is_none());
}
