//! The console of a Kafka cluster. Its documents are those of the demo, marked as observed. So they
//! have values in the fields that mean nothing on Kafka, and a screen that shows one is noticed.

use std::sync::Arc;

use clap::ValueEnum as _;
use crossterm::event::{KeyCode, KeyEvent};
use walrus_admin_api::{
    definition::Definition,
    finding::ObjectKind,
    group::GroupSummary,
    observed::{Fact, Gap, LogDir, NO_LEADER, Observed, ObservedBroker, Unmeasured},
    snapshot::{NodeEntry, Snapshot},
    topic::TopicStatus,
};
use walrus_recording::Recorder;
use walrus_tui::{
    app::{App, Effect, Location, Message, Target, abilities::ClusterKind, dialog::Dialog},
    model::unread::Part,
    once, place,
    screen::Screen,
    source::{
        Detail, Update,
        simulated::{Simulated, Size},
    },
    theme::Theme,
};
use walrus_types::UptimeMs;

const LARGE: (u16, u16) = (200, 60);
const ROUND_MS: u64 = 20_000;
const NO_SIZES: &str = "this needs the permission Describe on the cluster";
const NO_COMMITS: &str = "this needs the permission Describe on the group";

struct World {
    app: App,
    simulated: Simulated,
    /// Whether the user lacks the permissions for sizes and commits.
    is_denied: bool,
}

impl World {
    fn at(place: Location, is_denied: bool) -> Self {
        let mut app = App::new(Theme::default());
        let kind = ClusterKind::Kafka { has_registry: false };
        app.set_target(Target { kind, ..Target::default() });
        app.places = vec![place];
        let mut simulated = Simulated::new(7, Size::default());
        for _ in 0..30 {
            simulated.step();
        }
        let mut world = Self { app, simulated, is_denied };
        world.tell(Update::Snapshot(world.snapshot().into()));
        // The details of a preview are known only when the list has arrived.
        for _ in 0..2 {
            for detail in world.app.details() {
                world.tell(world.detail(&detail));
            }
        }
        world
    }

    fn snapshot(&self) -> Snapshot {
        let mut snapshot = self.simulated.snapshot();
        let gap = Gap { fact: Fact::Sizes, why: NO_SIZES.to_owned() };
        snapshot.observed = Some(Observed {
            viewer: "user alice".to_owned(),
            every_ms: ROUND_MS,
            gaps: Vec::from_iter(self.is_denied.then_some(gap)),
            brokers: snapshot.nodes.iter().map(|entry| self.broker(entry)).collect(),
            ..Observed::default()
        });
        for topic in &mut snapshot.topics {
            for partition in &mut Arc::make_mut(topic).partitions {
                partition.in_sync = Some(partition.members.clone());
            }
        }
        snapshot
    }

    fn broker(&self, entry: &NodeEntry) -> ObservedBroker {
        let path = "/var/lib/kafka".to_owned();
        let dir = LogDir { path, bytes: 5 << 20, total_bytes: None, free_bytes: None, error: None };
        ObservedBroker {
            node: entry.node.node,
            is_listed: true,
            address: Some(entry.node.addresses.client.clone()),
            rack: None,
            silent: None,
            leads: 16,
            replicas: 48,
            log_dirs: Vec::from_iter((!self.is_denied).then_some(dir)),
        }
    }

    fn detail(&self, detail: &Detail) -> Update {
        let topic = |status: &mut TopicStatus| {
            let size = self.is_denied.then(|| NO_SIZES.to_owned());
            status.unmeasured = Some(Unmeasured { size, ..Unmeasured::default() });
        };
        let group = |group: &mut GroupSummary| {
            let gap = Gap { fact: Fact::Commits, why: NO_COMMITS.to_owned() };
            group.gaps.extend(self.is_denied.then_some(gap));
            group.lag_bytes = None;
            group.risk = None;
            group.cause = None;
            group.lag_ms_is_minimum = true;
        };
        let mut update = self.simulated.tell(detail);
        match &mut update {
            Update::Topics(Ok(list)) => Arc::make_mut(list).items.iter_mut().for_each(topic),
            Update::Topic(_, Ok(status)) => topic(Arc::make_mut(status)),
            Update::Groups(Ok(list)) => Arc::make_mut(list).items.iter_mut().for_each(group),
            Update::Group { group: Ok(status), .. } => group(&mut Arc::make_mut(status).group),
            Update::Timeline(_, Ok(timeline)) => Arc::make_mut(timeline).items.clear(),
            _ => {}
        }
        update
    }

    fn tell(&mut self, update: Update) {
        self.app.update(Message::Update(update), self.app.clock());
    }

    /// Returns the effects of the last key.
    fn types(&mut self, keys: &str) -> Vec<Effect> {
        let mut effects = Vec::new();
        for key in keys.chars() {
            let code = if key == '\r' { KeyCode::Enter } else { KeyCode::Char(key) };
            effects = self.app.update(Message::Key(KeyEvent::from(code)), self.app.clock());
        }
        effects
    }

    fn text(&mut self) -> String {
        once::text(&once::picture(&mut self.app, LARGE))
    }
}

fn screen(screen: Screen) -> Location {
    Location::Screen(screen)
}

fn partition() -> Location {
    Location::Partition(place::partition("orders/0").unwrap())
}

#[test]
fn no_screen_shows_what_only_walrus_knows() {
    let hidden = [
        "segment",
        "lease",
        "raft",
        "wal ",
        "cpu",
        "b/s",
        "bytes",
        "p99",
        "writer",
        "journal",
        "instances",
        "bundle",
        "playbook",
        "internals",
        "schemas",
        "range",
        "undo",
        "checkout",
    ];
    let places = [
        (screen(Screen::Overview), "3 brokers"),
        (screen(Screen::Topics), "RECORDS/s"),
        (screen(Screen::Groups), ">55 min"),
        (screen(Screen::Timeline), "the console has watched since"),
        (Location::Partitions("orders".to_owned()), "IN SYNC"),
        (partition(), "in sync"),
        (Location::Group("billing".to_owned()), "COMMITTED"),
    ];
    for (place, expected) in places {
        let text = World::at(place, false).text();
        assert!(text.contains("KAFKA") && text.contains("as user alice sees it"), "{text}");
        assert!(text.contains(expected), "{expected} is missing:\n{text}");
        for word in hidden {
            assert!(!text.to_lowercase().contains(word), "{word} is shown:\n{text}");
        }
    }
}

#[test]
fn each_broker_is_listed_with_whether_it_is_safe_to_stop() {
    let mut world = World::at(screen(Screen::Nodes), false);
    let text = world.text();
    let rows = Vec::from_iter(text.lines().filter(|line| line.contains("running")));
    assert_eq!(rows.len(), 3, "{text}");
    assert!(rows.iter().all(|row| row.contains(" yes ") || row.contains(" no ")), "{text}");
    assert!(text.contains("/var/lib/kafka") && !text.contains("WAL"), "{text}");
}

#[test]
fn a_figure_that_lacks_a_permission_is_replaced_by_the_reason() {
    let cases = [
        (screen(Screen::Overview), NO_SIZES),
        (screen(Screen::Nodes), NO_SIZES),
        (screen(Screen::Topics), NO_SIZES),
        (Location::Partitions("orders".to_owned()), NO_SIZES),
        (partition(), NO_SIZES),
        (screen(Screen::Groups), NO_COMMITS),
        (Location::Group("archive".to_owned()), NO_COMMITS),
    ];
    for (place, why) in cases {
        let text = World::at(place, true).text();
        assert!(text.contains(why), "{text}");
        for figure in ["KiB", "MiB", "55 min"] {
            assert!(!text.contains(figure), "{figure} is shown:\n{text}");
        }
    }
}

#[test]
fn acls_that_cannot_be_read_are_not_an_empty_list_and_do_not_hide_the_quotas() {
    let mut definition = Definition::default();
    Part::Acls.leave_out(&mut definition, NO_SIZES);
    for (shown, expected) in [(Screen::Acls, NO_SIZES), (Screen::Quotas, "there are no quotas")] {
        let mut world = World::at(screen(shown), false);
        world.tell(Update::Definition(Ok(Arc::new(definition.clone()))));
        let text = world.text();
        assert!(text.contains(expected) && !text.contains("no ACLs"), "{text}");
    }
}

#[test]
fn the_state_of_a_partition_follows_from_its_in_sync_replicas() {
    let cases = [(2, "under-replicated"), (1, "below min ISR"), (0, "offline")];
    for (in_sync, expected) in cases {
        let mut world = World::at(partition(), false);
        let mut snapshot = world.snapshot();
        let orders = snapshot.topics.iter_mut().find(|topic| topic.topic == "orders").unwrap();
        let entry = &mut Arc::make_mut(orders).partitions[0];
        entry.write_quorum = 2;
        entry.in_sync = Some(entry.members[..in_sync].to_vec());
        if in_sync == 0 {
            entry.leader = NO_LEADER;
        }
        world.tell(Update::Snapshot(snapshot.into()));
        let text = world.text();
        assert!(text.contains(expected) && !text.contains("n-1"), "{text}");
    }
}

#[test]
fn there_is_no_verdict_before_the_first_round_is_complete() {
    let mut world = World::at(screen(Screen::Overview), false);
    world.tell(Update::Snapshot(Snapshot { health: None, ..world.snapshot() }.into()));
    let text = world.text();
    assert!(text.contains("UNKNOWN") && !text.contains("OK"), "{text}");
}

#[test]
fn a_hidden_screen_is_not_offered_and_its_name_says_that_only_walrus_has_it() {
    use Screen::*;
    let shown = [Overview, Topics, Groups, Acls, Quotas, Nodes, Timeline, Schemas];
    for hidden in Screen::value_variants().iter().filter(|screen| !shown.contains(screen)) {
        let name = hidden.title().to_lowercase();
        let mut world = World::at(screen(Overview), false);
        assert!(world.app.matches(&name).iter().all(|found| found.name != name), "{name}");
        world.types(&format!(":{name}\r"));
        assert_eq!(*world.app.place(), screen(Overview));
        assert!(world.app.says().unwrap().contains("only a Walrus cluster has"), "{name}");

        let mut world = World::at(screen(*hidden), false);
        assert!(world.text().contains("only a Walrus cluster has"), "{name}");
        assert_eq!(world.app.details(), []);
    }
    let client = Location::Why(ObjectKind::Client.named("checkout"));
    assert!(World::at(client, false).text().contains("only a Walrus cluster has"));
    assert!(World::at(screen(Schemas), false).text().contains("add registry"));
}

#[test]
fn the_finder_causes_no_request_for_acls() {
    let mut world = World::at(screen(Screen::Topics), false);
    world.types(":");
    assert_eq!(world.app.details(), [Detail::Topics, Detail::Groups]);
}

#[test]
fn it_is_read_only_at_first_and_then_offers_only_what_kafka_can_do() {
    let is_request = |effect: &Effect| matches!(effect, Effect::ChangeRequest(_));
    let mut world = World::at(screen(Screen::Topics), false);
    assert!(!world.types(":topic delete orders\r").iter().any(is_request));
    assert!(world.app.says().unwrap().contains("read-only"));

    world.types(":rw\r");
    let commands = Vec::from_iter(world.app.actions().iter().filter_map(|item| item.command()));
    let commands = commands.join("\n");
    assert!(commands.contains("topic alter") && commands.contains("topic delete"), "{commands}");
    for absent in ["rollover", "replication-factor", "edit ", "schema"] {
        assert!(!commands.contains(absent), "{commands}");
    }
    for refused in [":node drain n1\r", ":edit acls\r", ":bundle b.tar.gz\r", "u"] {
        assert!(!world.types(refused).iter().any(is_request), "{refused}");
        assert!(world.app.says().unwrap().contains("only a Walrus cluster has"), "{refused}");
    }
    // The data is as current as it can be until the next round.
    world.app.update(Message::Tick, UptimeMs(ROUND_MS));
    assert!(world.types(":topic delete orders\r").iter().any(is_request));
}

#[test]
fn the_edit_key_opens_the_form_of_topic_alter() {
    let mut world = World::at(screen(Screen::Topics), false);
    world.types(":rw\re");
    let Some(Dialog::Form(form)) = &world.app.dialog else { panic!("{:?}", world.app.says()) };
    assert_eq!((form.action.name.as_str(), form.value("topic")), ("topic alter", Some("audit")));
}

#[test]
fn a_recording_of_a_kafka_cluster_replays_as_one() {
    let world = World::at(screen(Screen::Overview), false);
    let mut updates = vec![Update::Snapshot(world.snapshot().into())];
    updates.extend(world.app.details().iter().map(|detail| world.detail(detail)));
    let mut app = App::new(Theme::default());
    app.replay("1".parse().unwrap());
    let mut recorder = Recorder::default();
    for update in updates {
        app.tape.push(recorder.take(&update, UptimeMs(1_000)).unwrap());
    }
    app.show_at(None).unwrap();
    let text = once::text(&once::picture(&mut app, LARGE));
    assert!(text.contains("as user alice sees it") && text.contains("3 brokers"), "{text}");
    assert!(text.contains("search-index") && !text.contains("Internals"), "{text}");
}
