//! The state of the console. [`App::update`] takes a [`Message`] and returns [`Effect`]s.
//!
//! No clock, terminal or socket is used here. [`crate::ui`] draws the state, [`crate::runtime`]
//! carries out the effects.

pub mod abilities;
pub mod actions;
pub mod charts;
mod chosen;
pub mod command;
mod connected;
pub mod deletions;
pub mod dialog;
pub mod finder;
mod finding;
pub mod guard;
mod hints;
pub mod lists;
pub mod menu;
mod message;
mod mouse;
mod navigation;
mod offers;
mod old_spellings;
pub mod past;
mod player;
pub mod record;
pub mod records;
pub mod seek;
mod step;
mod story;
pub mod subject;
pub mod topic;
mod typing;
pub mod usage;

use crossterm::event::KeyEvent;
use walrus_admin_client::context::{Chosen, Colour};
use walrus_charts::Range;
use walrus_recording::Record;
use walrus_types::{TimestampMs, UptimeMs};

use self::{
    abilities::ClusterKind,
    dialog::Dialog,
    guard::{Guard, Permit, Refused, Shown},
    lists::{Listed, Lists},
    past::Past,
    records::Records,
    seek::Seeks,
    step::Step,
};
pub use self::{
    message::{Effect, Message},
    typing::Typing,
};
pub use crate::place::Location;
use crate::{
    format::payload::Format,
    input::{
        hits::Hits,
        keymap::{Action, Keymap},
    },
    model::Model,
    screen::Screen,
    source::{
        Update,
        tape::{Direction, Ended, Tape},
    },
    theme::Theme,
};

/// Rows per page key.
const PAGE: usize = 10;
/// How long the footer shows a message.
const TOLD_MS: u64 = 5_000;

/// A box over the current screen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Overlay {
    /// The keymap.
    Help,
}

/// The cluster that the console shows.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Target {
    /// Name of the context, if one is used.
    pub context: Option<String>,
    /// The first address that the user has named; `None` for a demo or a recording.
    pub endpoint: Option<String>,
    /// What the context says about it. [`App::kind`] also knows that of a recording.
    pub kind: ClusterKind,
    /// Whether the context is marked as production.
    pub is_production: bool,
    /// Colour of the header.
    pub colour: Option<Colour>,
    /// The shell command with which a rolling restart restarts one node.
    pub restart_command: Option<String>,
}

impl Target {
    /// The cluster of a context.
    #[must_use]
    pub fn to(chosen: &Chosen) -> Self {
        Self {
            context: chosen.name.clone(),
            endpoint: chosen.context.addresses().first().map(ToString::to_string),
            kind: ClusterKind::of(&chosen.context),
            is_production: chosen.context.production,
            colour: chosen.context.colour,
            restart_command: chosen.context.restart_command.clone(),
        }
    }

    /// Whether the console starts read-only.
    #[must_use]
    pub const fn starts_locked(&self) -> bool {
        self.is_production || self.kind.is_kafka()
    }

    /// The lock that a console of this cluster starts with.
    #[must_use]
    pub const fn guard(&self) -> Guard {
        Guard::new(self.starts_locked())
    }
}

/// The state of the console.
#[derive(Debug)]
pub struct App {
    /// Data of the cluster at the shown time.
    pub model: Model,
    /// The shown time on the console's clock: the present, unless the past is shown.
    pub now: UptimeMs,
    pub theme: Theme,
    /// The navigation path, with the current screen last. Never empty.
    pub places: Vec<Location>,
    pub lists: Lists,
    /// The selected row on a screen without a [`lists::Listing`].
    pub link: usize,
    /// Data of the records screen.
    pub records: Option<Records>,
    /// Those records while another screen is open above theirs.
    covered_records: Option<Records>,
    configs_request: Option<crate::model::configs::ConfigsRequest>,
    /// The first visible line of the text of a schema.
    pub schema_top: usize,
    /// Format of records.
    pub format: Format,
    /// The range of the charts; `None` for the last ten minutes.
    pub range: Option<Range>,
    /// The open text input.
    pub typing: Option<Typing>,
    /// The match of the finder that the user has moved to.
    pub chosen_match: Option<usize>,
    pub overlay: Option<Overlay>,
    /// The open dialog for a change.
    pub dialog: Option<Dialog>,
    pub keys: Keymap,
    /// Recorded data, to look back.
    pub tape: Tape,
    /// Set while the past is shown.
    pub past: Option<Past>,
    pub target: Target,
    /// Names of all contexts, for completion.
    pub contexts: Vec<String>,
    /// Whether changes are allowed.
    pub guard: Guard,
    /// Whether the mouse is enabled.
    pub mouse: bool,
    /// Positions of tables in the last frame, for the mouse.
    pub hits: Hits,
    /// Seeks to other times.
    pub seeks: Seeks,
    /// The message in the footer, and when it was set.
    said: Option<(String, UptimeMs)>,
    /// The last clicked row, for double clicks.
    click: Option<(usize, UptimeMs)>,
    clock: UptimeMs,
    refreshes: u64,
    readings: u64,
}

impl App {
    /// A console without data.
    #[must_use]
    pub fn new(theme: Theme) -> Self {
        Self {
            model: Model::default(),
            now: UptimeMs(0),
            theme,
            places: vec![Location::Screen(Screen::Overview)],
            lists: Lists::default(),
            link: 0,
            records: None,
            covered_records: None,
            configs_request: None,
            schema_top: 0,
            format: Format::Text,
            range: None,
            typing: None,
            chosen_match: None,
            overlay: None,
            dialog: None,
            keys: Keymap::default(),
            tape: Tape::ring(),
            past: None,
            target: Target::default(),
            contexts: Vec::new(),
            guard: Guard::new(false),
            mouse: false,
            hits: Hits::default(),
            seeks: Seeks::default(),
            said: None,
            click: None,
            clock: UptimeMs(0),
            refreshes: 0,
            readings: 0,
        }
    }

    /// The shown time by the cluster's clock; `None` without data.
    #[must_use]
    pub fn wall(&self) -> Option<TimestampMs> {
        self.model.wall(self.now)
    }

    /// The present time by the cluster's clock, also while the past is shown; `None` for a
    /// recording.
    #[must_use]
    pub fn wall_now(&self) -> Option<TimestampMs> {
        match &self.past {
            None => self.wall(),
            Some(past) => past.live.as_ref()?.wall(self.clock),
        }
    }

    /// Handles an input at `clock` and returns the effects. After every message except
    /// [`Message::Tick`] the screen must be redrawn.
    pub fn update(&mut self, message: Message, clock: UptimeMs) -> Vec<Effect> {
        self.clock = clock;
        match self.past {
            Some(_) => self.play(),
            None => self.now = clock,
        }
        let wanted = self.details();
        // The runtime carries out no reads after these messages.
        let may_read =
            !matches!(message, Message::Tick | Message::Said(_) | Message::SeekResult(_));
        let mut effects = self.happens(message);
        // A preview and the finder need other data without a change of the screen.
        if self.details() != wanted
            && !effects.iter().any(|effect| matches!(effect, Effect::Ask(_)))
        {
            self.look_up();
            effects.push(self.ask());
        }
        effects.extend(self.forget_records());
        if may_read {
            effects.extend(self.read_missing_records());
            effects.extend(self.read_configs());
        }
        effects.extend(self.seeks.leaving.take().map(Effect::Seek));
        effects
    }

    fn happens(&mut self, message: Message) -> Vec<Effect> {
        match message {
            Message::Key(key) => return self.key(&key),
            Message::Mouse(event) => return self.moused(event),
            Message::Paste(text) if let Some(Dialog::Form(form)) = &mut self.dialog => {
                form.insert(&text);
            }
            Message::Paste(text) if self.typing.is_some() => self.typed(&text),
            Message::Paste(_) | Message::Resized | Message::Tick => {}
            Message::Update(update) => self.take_update(update),
            Message::Edited(draft) => return self.edited(*draft),
            Message::Said(what) => self.tell(what),
            Message::ChangeResponse(response) => return self.response(response),
            Message::Read(reading, read) => return self.read(&reading, read).into_iter().collect(),
            Message::Configs(topic, read) => self.take_configs(topic, read),
            Message::SeekResult(seek_result) => self.seek_result(*seek_result),
        }
        Vec::new()
    }

    fn take_update(&mut self, update: Update) {
        match update {
            Update::Kept(record) => return self.kept(record),
            Update::Collected(all) => return self.tape.collected = all,
            Update::Ended(how) if self.is_replay() => return self.tape.end(how),
            Update::Ended(Ended::Short(why)) => return self.tell(why),
            Update::Ended(Ended::Whole) => return,
            _ => {}
        }
        let details = self.details();
        match &mut self.past {
            None => {
                self.model.hear(update, self.clock, &details);
                self.relist();
            }
            Some(past) => {
                past.arrived += u64::from(matches!(update, Update::Snapshot(_)));
                if let Some(live) = &mut past.live {
                    live.hear(update, self.clock, &details);
                }
            }
        }
    }

    /// Shows a message in the footer for [`TOLD_MS`].
    pub fn tell(&mut self, what: String) {
        self.said = Some((what, self.clock));
    }

    /// The current message in the footer.
    #[must_use]
    pub fn says(&self) -> Option<&str> {
        let (what, since) = self.said.as_ref()?;
        (self.clock.since(*since) < TOLD_MS).then_some(what)
    }

    /// The present time on the console's clock, also while the past is shown.
    #[must_use]
    pub const fn clock(&self) -> UptimeMs {
        self.clock
    }

    /// Returns a permit for one change.
    ///
    /// # Errors
    /// See [`Guard::permit`].
    pub fn permit(&self) -> Result<Permit, Refused> {
        let shown = Shown {
            is_past: self.past.is_some(),
            is_recording: self.is_replay(),
            // The data of a Kafka cluster is current until the next round is due.
            age_ms: self
                .model
                .age_ms(self.clock)
                .map(|age| age.saturating_sub(self.model.round_ms())),
        };
        self.guard.permit(self.clock, shown)
    }

    /// Switches to another cluster and drops all data.
    pub fn set_target(&mut self, target: Target) {
        self.guard = target.guard();
        self.target = target;
        self.model = Model::default();
        self.past = None;
        self.tape = Tape::ring();
        self.dialog = None;
        self.records = None;
        self.covered_records = None;
        self.now = self.clock;
        self.places = vec![Location::Screen(Screen::Overview)];
        self.lists = Lists::default();
        self.link = 0;
    }

    fn key(&mut self, key: &KeyEvent) -> Vec<Effect> {
        if let Some(effects) = self.dialog_key(key) {
            return effects;
        }
        if let Some(typing) = &self.typing {
            let typing = typing.clone();
            if let Some(effects) = self.type_key(&typing, key) {
                return effects;
            }
        }
        let Some(action) = self.keys.action(key) else { return Vec::new() };
        self.said = None;
        if self.overlay == Some(Overlay::Help) {
            // Every key closes the help. Help and back do nothing else.
            self.overlay = None;
            if matches!(action, Action::Help | Action::Back) {
                return Vec::new();
            }
        }
        if let Some(why) = self.kind().why_no_key(action) {
            self.tell(why);
            return Vec::new();
        }
        self.fold(action)
            .or_else(|| self.act_on_subject(action))
            .unwrap_or_else(|| self.act(action))
    }

    fn act(&mut self, action: Action) -> Vec<Effect> {
        self.chosen_match = None;
        match action {
            Action::Quit => return vec![Effect::Quit],
            Action::Help => self.overlay = Some(Overlay::Help),
            Action::Go(screen) => return self.go(screen),
            Action::NextTab => return self.go_to_tab(Direction::On),
            Action::PreviousTab => return self.go_to_tab(Direction::Back),
            Action::NextScreen => return self.go_within_tab(Direction::On),
            Action::PreviousScreen => return self.go_within_tab(Direction::Back),
            Action::Edit => return self.edit_chosen(),
            Action::Undo => return self.undo_chosen(),
            Action::Context => self.ask_context(),
            Action::Impact => return self.ask_impact(),
            Action::Bundle => self.typing = Some(Typing::Command(self.bundle_command())),
            Action::Open => return self.open(),
            Action::Back => return self.back(),
            Action::Filter => self.typing = self.can_filter().then_some(Typing::Filter),
            Action::Command => self.typing = Some(Typing::Command(String::new())),
            Action::Do => self.offer(),
            Action::Sort => self.next_order(),
            Action::Reverse => self.reorder(|listed, _| listed.reversed = !listed.reversed),
            Action::Why => return self.explain(),
            Action::Timeline => return self.open_new(Location::timeline(self.subject())),
            Action::Instances => return self.open_new(self.instances_place()),
            Action::Trace => return self.trace(),
            Action::Range => self.next_range(),
            Action::Moment => return self.open_peak(),
            Action::Internal => self.reorder(|listed, _| listed.is_toggled = !listed.is_toggled),
            Action::Find => self.ask_what_to_find(),
            Action::Live if self.records.is_some() => return self.find("follow"),
            Action::Freeze
            | Action::SampleBack
            | Action::SampleOn
            | Action::EventBack
            | Action::EventOn
            | Action::Slower
            | Action::Faster
            | Action::Live => self.act_on_time(action),
            Action::Time if !matches!(self.place(), Location::Records(_)) => {
                self.typing = Some(Typing::Time(String::new()));
            }
            Action::Time => self.act_on_time(action),
            Action::Copy => return self.copy(),
            Action::Write => self.typing = Some(Typing::File(String::new())),
            Action::Mouse => {
                self.mouse = !self.mouse;
                return vec![Effect::Mouse(self.mouse)];
            }
            Action::Theme => {
                self.theme = self.theme.next();
                self.tell(format!("colours: {}", self.theme.name()));
            }
            Action::Refresh => {
                self.refreshes += 1;
                return std::iter::once(self.ask()).chain(self.read_records(None)).collect();
            }
            Action::Records => return self.open_records(),
            Action::Format => self.format = self.format.next(),
            Action::Down => return self.step(Step::Down(1)),
            Action::Up => return self.step(Step::Up(1)),
            Action::PageDown => return self.step(Step::Down(PAGE)),
            Action::PageUp => return self.step(Step::Up(PAGE)),
            Action::First => return self.step(Step::First),
            Action::Last => return self.step(Step::Last),
        }
        Vec::new()
    }

    fn act_on_time(&mut self, action: Action) {
        if let Location::Records(_) = self.place() {
            let back = self.keys.key_of(Action::Back);
            return self
                .tell(format!("records have no history; leave this screen with {back} first"));
        }
        match action {
            Action::SampleBack => self.step_time(Direction::Back, Record::is_sample, "sample"),
            Action::SampleOn => self.step_time(Direction::On, Record::is_sample, "sample"),
            Action::EventBack => self.step_time(Direction::Back, happened, "event"),
            Action::EventOn => self.step_time(Direction::On, happened, "event"),
            Action::Slower => self.pace(Direction::Back),
            Action::Faster => self.pace(Direction::On),
            Action::Live => self.live(),
            _ => self.freeze(),
        }
    }

    /// Copies the name of the selected row.
    fn copy(&mut self) -> Vec<Effect> {
        match self.chosen_name() {
            Some(name) => vec![Effect::Copy(name)],
            None => {
                self.tell("nothing to copy here".to_owned());
                Vec::new()
            }
        }
    }

    fn can_filter(&self) -> bool {
        self.listing().is_some()
            || self.records.as_ref().is_some_and(|records| records.open.is_none())
    }

    fn next_order(&mut self) {
        let kind = self.kind();
        self.reorder(|listed, orders| {
            let mut following = (1..=orders.len()).map(|step| (listed.order + step) % orders.len());
            listed.order = following.find(|order| kind.has_order(orders[*order])).unwrap_or(0);
        });
    }

    fn reorder(&mut self, change: impl FnOnce(&mut Listed, &[&str])) {
        if let Some(listing) = self.listing() {
            change(self.lists.of_mut(listing), listing.orders());
            self.relist();
        }
    }
}

/// Whether a record has an event.
const fn happened(record: &Record) -> bool {
    record.mark.is_some()
}
