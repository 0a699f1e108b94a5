//! The keys that matter on the current screen, for the footer and the help.

use walrus_admin_api::finding::ObjectKind;

use super::{App, Location, lists::Listing, menu::MenuItem, records::Scope};
use crate::{input::keymap::Action, screen::Screen};

/// An action, with what it does here.
type Hint = (Action, &'static str);

const IN_PAST: [Hint; 8] = [
    (Action::SampleBack, "step back"),
    (Action::SampleOn, "forward"),
    (Action::Live, "now"),
    (Action::EventBack, "previous event"),
    (Action::EventOn, "next"),
    (Action::Time, "time"),
    (Action::Slower, "slower"),
    (Action::Faster, "faster"),
];

const IN_RECORDS: [Hint; 10] = [
    (Action::Find, "search"),
    (Action::Live, "follow"),
    (Action::Refresh, "reload"),
    (Action::Open, "whole record"),
    (Action::Trace, "who got it?"),
    (Action::Format, "text, JSON, hex"),
    (Action::Filter, "filter"),
    (Action::Up, "older"),
    (Action::Copy, "copy the value"),
    (Action::Write, "write to a file"),
];

const IN_TOPIC: [Hint; 10] = [
    (Action::Find, "search"),
    (Action::Live, "follow"),
    (Action::Open, "whole record"),
    (Action::Do, "actions"),
    (Action::Refresh, "reload"),
    (Action::Write, "save"),
    (Action::Filter, "filter"),
    (Action::Format, "JSON, hex, text"),
    (Action::Trace, "who got it?"),
    (Action::Copy, "copy the value"),
];

const IN_OPEN_RECORD: [Hint; 6] = [
    (Action::Back, "back"),
    (Action::Down, "next line"),
    (Action::Open, "fold, unfold"),
    (Action::Format, "text, JSON, hex"),
    (Action::Copy, "copy the value"),
    (Action::Trace, "who got it?"),
];

impl App {
    /// The keys of the current screen, the most useful first.
    #[must_use]
    pub fn hints(&self) -> Vec<Hint> {
        let kind = self.kind();
        let mut hints = self.hints_of_screen();
        hints.retain(|(action, _)| kind.has_key(*action));
        hints
    }

    fn hints_of_screen(&self) -> Vec<Hint> {
        if self.past.is_some() {
            let freeze = (Action::Freeze, if self.is_held() { "play" } else { "pause" });
            return [&[freeze], &IN_PAST[..]].concat();
        }
        if let Some(records) = &self.records {
            if records.open.is_some() {
                return IN_OPEN_RECORD.to_vec();
            }
            let is_searching = records.search().is_some() && records.reading.is_some();
            let back = (Action::Back, if is_searching { "stop" } else { "back" });
            let others = if records.scope == Scope::Topic { IN_TOPIC } else { IN_RECORDS };
            return [&[back], &others[..]].concat();
        }
        let mut hints = vec![(Action::Command, "find")];
        if self.listing().is_some() {
            hints.push((Action::Filter, "filter"));
        }
        hints.push((Action::Do, "actions"));
        hints.extend(self.own_hints());
        let edit = self.chosen_editable().map(MenuItem::Edit);
        if edit.is_some_and(|edit| self.kind().adapt(edit).is_ok()) {
            hints.push((Action::Edit, "edit"));
        }
        if self.chosen_object().is_some() && !matches!(self.place(), Location::Why(_)) {
            hints.push((Action::Why, "why"));
            if !matches!(self.place(), Location::Configs(_)) {
                hints.push((Action::Open, "open"));
            }
        }
        hints.extend(self.story_hints());
        if self.chart_subject().is_some() {
            hints.push((Action::Range, "range"));
        }
        if self.range.is_some() && self.chart_subject().is_some() {
            hints.push((Action::Moment, "peak"));
        }
        if self.places.len() > 1 {
            hints.push((Action::Back, "back"));
        }
        if self.listing().is_some_and(|listing| listing.orders().len() > 1) {
            hints.push((Action::Sort, "sort"));
        }
        if self.listing() == Some(Listing::Topics) {
            hints.push((Action::Internal, "internal topics"));
        }
        if self.has_other_context() {
            hints.push((Action::Context, "switch cluster"));
        }
        hints.extend([(Action::Freeze, "pause"), (Action::SampleBack, "step back")]);
        hints
    }

    /// The keys that lead to the past of the selected object, unless that is shown already.
    fn story_hints(&self) -> Vec<Hint> {
        let Some(subject) = self.subject() else { return Vec::new() };
        let mut hints = Vec::new();
        if !matches!(self.place(), Location::Timeline(_)) {
            hints.push((Action::Timeline, "timeline"));
        }
        if subject.kind != ObjectKind::Node && self.instances().is_none() {
            hints.push((Action::Instances, "instances"));
        }
        if subject.kind == ObjectKind::Client && !matches!(self.place(), Location::Trace(_)) {
            hints.push((Action::Trace, "trace"));
        }
        hints
    }

    fn own_hints(&self) -> &'static [Hint] {
        match self.place() {
            _ if self.next_record().is_some() => &[(Action::Records, "its next record")],
            Location::Screen(Screen::Topics) | Location::Partitions(_) => {
                &[(Action::Records, "records"), (Action::Find, "search")]
            }
            Location::Screen(Screen::Leases | Screen::Segments) | Location::Partition(_) => {
                &[(Action::Records, "records")]
            }
            Location::Moment(_) => {
                &[(Action::PreviousScreen, "earlier"), (Action::NextScreen, "later")]
            }
            Location::Screen(Screen::Schemas) => &[(Action::Open, "versions")],
            Location::Versions(_) => {
                &[(Action::Open, "compare others with this"), (Action::PageDown, "scroll the text")]
            }
            Location::Trace(_) => &[(Action::Refresh, "trace again")],
            Location::Screen(Screen::Nodes) => &[(Action::Impact, "safe to stop?")],
            Location::Screen(Screen::Events) => {
                &[(Action::Undo, "undo"), (Action::Internal, "fold on/off")]
            }
            Location::Screen(Screen::Overview | Screen::Operations) => {
                &[(Action::Bundle, "bundle")]
            }
            _ => &[],
        }
    }
}
