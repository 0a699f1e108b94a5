//! The range of the charts, and the moment that a click on one opens.

use walrus_admin_api::finding::{Object, ObjectKind};
use walrus_charts::{Charts, Range, Subject};
use walrus_types::TimestampMs;

use super::{App, Effect, Location, lists::RowOf};
use crate::{
    input::keymap::Action,
    model::Fetched,
    screen::Screen,
    source::{ChartsName, Detail, Moment, tape::Direction},
};

/// The ranges that a user can choose. `None` is the ten minutes that the console follows itself.
pub const RANGES: [Option<Range>; 4] =
    [None, Some(Range::Hour), Some(Range::Day), Some(Range::Week)];

#[must_use]
pub const fn range_title(range: Option<Range>) -> &'static str {
    match range {
        None => "10 min",
        Some(Range::Hour) => "1 hour",
        Some(Range::Day) => "1 day",
        Some(Range::Week) => "1 week",
    }
}

/// The object of a subject; `None` for the cluster.
#[must_use]
pub fn object_of(subject: &Subject) -> Option<Object> {
    match subject {
        Subject::Cluster => None,
        Subject::Node(node) => Some(Object::node(*node)),
        Subject::Topic(name) => Some(ObjectKind::Topic.named(name)),
        Subject::Group(name) => Some(ObjectKind::Group.named(name)),
    }
}

/// `None` if the nodes keep no charts of such an object.
fn subject_of(object: Option<&Object>) -> Option<Subject> {
    let Some(Object { kind, name }) = object else { return Some(Subject::Cluster) };
    match kind {
        ObjectKind::Node => Some(Subject::Node(name.parse().ok()?)),
        ObjectKind::Topic => Some(Subject::Topic(name.clone())),
        ObjectKind::Group => Some(Subject::Group(name.clone())),
        ObjectKind::Client | ObjectKind::Partition => None,
    }
}

impl App {
    /// What the charts of the current screen are about, if they can have a long range.
    #[must_use]
    pub fn chart_subject(&self) -> Option<Subject> {
        match (self.place(), self.chosen_row()) {
            (Location::Screen(Screen::Overview), _) => Some(Subject::Cluster),
            (Location::Screen(Screen::Nodes), Some(RowOf::Node(node))) => {
                Some(Subject::Node(*node))
            }
            (Location::Partitions(name), _)
            | (Location::Screen(Screen::Topics), Some(RowOf::Topic(name))) => {
                Some(Subject::Topic(name.clone()))
            }
            (Location::Group(name), _)
            | (Location::Screen(Screen::Groups), Some(RowOf::Group(name))) => {
                Some(Subject::Group(name.clone()))
            }
            (Location::Moment(moment), _) => subject_of(moment.of.as_ref()),
            _ => None,
        }
    }

    /// The range of the current screen. A moment has a long one, which reaches back to it unless the
    /// user has chosen another.
    #[must_use]
    pub fn shown_range(&self) -> Option<Range> {
        if !self.kind().has_key(Action::Range) {
            return None;
        }
        let (None, Location::Moment(moment)) = (self.range, self.place()) else {
            return self.range;
        };
        let now = self.wall_now().unwrap_or(moment.at);
        let reaching = Range::ALL.into_iter().find(|range| range.start(now) < moment.at);
        Some(reaching.unwrap_or(Range::Week))
    }

    /// The long charts that the current screen shows.
    #[must_use]
    pub fn charts_name(&self) -> Option<ChartsName> {
        Some(ChartsName { range: self.shown_range()?, subject: self.chart_subject()? })
    }

    /// Those charts, once they have arrived.
    #[must_use]
    pub fn long_charts(&self) -> Option<&Charts> {
        Fetched::about(self.model.charts.as_ref(), &self.charts_name()?)
    }

    pub(super) fn charts_detail(&self) -> Option<Detail> {
        self.charts_name().map(Detail::Charts)
    }

    pub(super) fn next_range(&mut self) {
        if self.chart_subject().is_none() {
            let places = "the overview, a node, a topic and a group";
            return self.tell(format!("only {places} have charts with a choice of range"));
        }
        let shown = RANGES.iter().position(|range| *range == self.shown_range()).unwrap_or(0);
        self.range = RANGES[(shown + 1) % RANGES.len()];
        if let (None, Location::Moment(_)) = (self.range, self.place()) {
            self.range = Some(Range::Hour);
        }
        self.tell(format!("charts: {}", range_title(self.range)));
    }

    /// Opens the highest point of the first chart on the screen.
    pub(super) fn open_peak(&mut self) -> Vec<Effect> {
        let first = self.hits.charts.first();
        match first.map(|chart| Moment { of: chart.of.clone(), at: chart.peak }) {
            Some(moment) => self.open_moment(moment),
            None => {
                self.tell("this screen shows no chart".to_owned());
                Vec::new()
            }
        }
    }

    pub(super) fn open_moment(&mut self, moment: Moment) -> Vec<Effect> {
        if self.is_replay() || self.kind().is_kafka() {
            // These have no timeline of a moment, but the tape has the moment itself.
            self.show_wall(moment.at);
            return Vec::new();
        }
        self.live();
        self.places.pop_if(|place| matches!(place, Location::Moment(_)));
        vec![self.open_place(Location::Moment(moment))]
    }

    /// Moves the open moment by one step of its charts. `None` on other screens.
    pub(super) fn move_moment(&mut self, way: Direction) -> Option<Vec<Effect>> {
        let Location::Moment(moment) = self.place() else { return None };
        let moved = Moment { at: self.beside_moment(moment, way), of: moment.of.clone() };
        Some(self.open_moment(moved))
    }

    /// The time one step of the charts before or after a moment, but not beyond the present step.
    #[must_use]
    pub fn beside_moment(&self, moment: &Moment, way: Direction) -> TimestampMs {
        let step_ms = self.shown_range().unwrap_or(Range::Hour).step_ms();
        match way {
            Direction::Back => TimestampMs(moment.at.0.saturating_sub(step_ms)),
            Direction::On if self.wall_now().is_some_and(|now| moment.at >= now) => moment.at,
            Direction::On => TimestampMs(moment.at.0.saturating_add(step_ms)),
        }
    }
}
