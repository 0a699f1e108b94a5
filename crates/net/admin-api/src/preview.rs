//! The plan of any change, in the one form that `walrusctl` and the console show.
//!
//! Each route that plans a change has a response of its own, whose fields are released. All of them
//! are converted here. A program that plans a change itself fills in a [`Preview`] directly.

use serde::Serialize;

use crate::{
    ApiError,
    bucket::BucketTask,
    cut,
    disk::DiskChanged,
    edit::{Edit, EditPlan},
    link::{LinkAction, LinkPlan},
    plan::{Danger, Plan},
};

/// What a change would do. Each text is one line.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Preview {
    /// What is changed. It is empty if there is nothing to do.
    pub changes: Vec<String>,
    /// What happens to records and clients.
    pub effects: Vec<String>,
    /// Consequences that an operator may not expect.
    pub warnings: Vec<String>,
    /// What was not checked, or could not be found out.
    pub unknowns: Vec<String>,
    /// Why the change cannot be made.
    pub refusals: Vec<ApiError>,
    pub danger: Danger,
}

impl Preview {
    /// A plan that has nothing to do yet.
    pub const fn empty(danger: Danger) -> Self {
        Self {
            changes: Vec::new(),
            effects: Vec::new(),
            warnings: Vec::new(),
            unknowns: Vec::new(),
            refusals: Vec::new(),
            danger,
        }
    }

    /// A plan with one change.
    pub fn new(danger: Danger, change: impl Into<String>) -> Self {
        Self { changes: vec![change.into()], ..Self::empty(danger) }
    }

    #[must_use]
    pub fn effect(mut self, effect: impl Into<String>) -> Self {
        self.effects.push(effect.into());
        self
    }

    #[must_use]
    pub fn warning(mut self, warning: impl Into<String>) -> Self {
        self.warnings.push(warning.into());
        self
    }

    #[must_use]
    pub fn unknown(mut self, unknown: impl Into<String>) -> Self {
        self.unknowns.push(unknown.into());
        self
    }

    /// All changes in one line, for the journal.
    pub fn summary(&self) -> String {
        match self.changes.as_slice() {
            [] => "nothing".to_owned(),
            [only] => only.clone(),
            [first, rest @ ..] => format!("{first} (and {} more)", rest.len()),
        }
    }

    pub fn of_operation(plan: &Plan) -> Self {
        let mut preview = Self {
            effects: plan.effects.clone(),
            warnings: plan.warnings.clone(),
            refusals: plan.refusals.clone(),
            ..Self::empty(plan.danger)
        };
        if plan.changes {
            preview.changes.push(plan.wanted.title());
        }
        preview
    }

    pub fn of_edits(plan: &EditPlan) -> Self {
        let mut changes = plan.changes.clone();
        // An edit has to be sent even if the node has no line for it.
        if changes.is_empty() {
            changes.extend(plan.edits.iter().map(Edit::subject));
        }
        Self {
            changes,
            effects: plan.effects.clone(),
            warnings: plan.warnings.clone(),
            unknowns: plan.unknown.clone(),
            refusals: plan.refusals.clone(),
            danger: plan.danger,
        }
    }

    pub fn of_link(plan: &LinkPlan, action: &LinkAction) -> Self {
        let danger = match action {
            LinkAction::Promote { .. } | LinkAction::Failover | LinkAction::Rewind { .. } => {
                Danger::Severe
            }
            _ => Danger::Moderate,
        };
        let waits = plan.waits_for.iter().map(|what| format!("it has to wait: {what}"));
        Self {
            changes: plan.changes.clone(),
            effects: plan.effects.clone(),
            warnings: waits.chain(plan.warnings.clone()).collect(),
            ..Self::empty(danger)
        }
    }

    pub fn of_disk(plan: &DiskChanged) -> Self {
        let danger = if plan.cuts.is_empty() { Danger::Low } else { Danger::Severe };
        let mut preview = Self::new(danger, &plan.effect);
        for cut in &plan.cuts {
            let offsets = match cut.to {
                Some(to) => format!("{} to {}", cut.from, to.plus(-1)),
                None => format!("from {} on", cut.from),
            };
            let partition = format!("{}/{}", cut.topic, cut.partition);
            preview.effects.push(format!("Offsets {offsets} of {partition} are given up."));
        }
        preview.effects.extend(cut::sentences(&plan.cuts));
        preview
    }

    /// Adds the findings of a task of the bucket. A task does not say what it changes, so the
    /// caller does.
    #[must_use]
    pub fn with_task(mut self, plan: &BucketTask) -> Self {
        self.effects.extend(plan.notes.iter().cloned());
        self.effects.extend(cut::sentences(&plan.cuts));
        self
    }
}

#[cfg(test)]
mod tests {
    use walrus_types::Offset;

    use super::*;
    use crate::cut::PlannedCut;

    #[test]
    fn a_disk_whose_records_are_given_up_is_a_severe_change_that_names_them() {
        let mut plan =
            DiskChanged { effect: "n1 gives up /a".to_owned(), dry_run: true, cuts: Vec::new() };
        assert_eq!(Preview::of_disk(&plan), Preview::new(Danger::Low, "n1 gives up /a"));

        let topic = "t".to_owned();
        plan.cuts.push(PlannedCut { topic, to: Some(Offset(5)), ..PlannedCut::default() });
        let expected = Preview::new(Danger::Severe, "n1 gives up /a")
            .effect("Offsets 0 to 4 of t/0 are given up.");
        assert_eq!(Preview::of_disk(&plan), expected);
    }

    #[test]
    fn the_summary_names_the_first_change_and_counts_the_others() {
        let mut preview = Preview::new(Danger::Low, "delete topic a");
        assert_eq!(preview.summary(), "delete topic a");
        preview.changes.push("delete topic b".to_owned());
        assert_eq!(preview.summary(), "delete topic a (and 1 more)");
    }
}
