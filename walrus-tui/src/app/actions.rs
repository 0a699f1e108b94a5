//! Actions for the selected row: offers them, sends them to the cluster and handles the response.

use crossterm::event::{KeyEvent, KeyModifiers};
use walrus_admin_api::{
    finding::ObjectKind,
    in_shell,
    node::{Node, NodeState},
    operation::OperationState,
    plan::{TopicOrPartition as Part, Wanted, Which},
    snapshot::Snapshot,
};

use super::{
    App, Effect, Place, Typing,
    command::rollover,
    dialog::{ChangeResponse, Dialog, DialogResult, MenuItem, Task},
    lists::{Listing, RowOf, told_operations},
    stopping,
};
use crate::{
    draft::{Draft, Editable},
    format::text,
    input::keymap::Action,
    model::{PartitionName, find},
    screen::Screen,
};

impl App {
    /// Opens the menu of actions for the selected row, or explains why there are none.
    pub(super) fn offer(&mut self) {
        if let Err(why) = self.permit() {
            return self.tell(why.to_string());
        }
        let wishes = self.actions();
        if wishes.is_empty() {
            let what = "no actions here: select an object first, or find an action with :";
            return self.tell(what.to_owned());
        }
        self.dialog = Some(Dialog::Menu { wishes, at: 0 });
    }

    /// The actions for the selected row and for the screen.
    #[must_use]
    pub fn actions(&self) -> Vec<MenuItem> {
        let mut actions = self.wishes();
        actions.extend(self.chosen_editable().map(MenuItem::Edit));
        actions.extend(self.commands().into_iter().map(MenuItem::Type));
        if *self.place() == Place::Screen(Screen::Events) {
            actions
                .extend(self.chosen_entry().map(|entry| MenuItem::Task(Task::Undo(Some(entry)))));
            actions.push(MenuItem::Task(Task::Undo(None)));
        }
        actions
    }

    /// The entry of the journal that is selected, if it can be undone.
    fn chosen_entry(&self) -> Option<u64> {
        let changes = self.lists.of(Listing::Changes);
        changes.change(&self.model, changes.chosen_row()?.0)?.entry
    }

    /// Plans to undo the selected entry of the journal, and on other screens the last change.
    pub(super) fn undo_chosen(&mut self) -> Vec<Effect> {
        let is_journal = *self.place() == Place::Screen(Screen::Events);
        let entry = self.chosen_entry().filter(|_| is_journal);
        if is_journal && entry.is_none() {
            self.tell("this line cannot be undone; select a single change of a value".to_owned());
            return Vec::new();
        }
        self.begin(MenuItem::Task(Task::Undo(entry)))
    }

    pub(super) fn edit_chosen(&mut self) -> Vec<Effect> {
        let Some(editable) = self.chosen_editable() else {
            self.tell("select a topic, a group, a setting, an ACL or the like first".to_owned());
            return Vec::new();
        };
        self.begin(MenuItem::Edit(editable))
    }

    /// Plans what the user has written in the editor.
    pub(super) fn edited(&mut self, draft: Draft) -> Vec<Effect> {
        match draft.edits() {
            Ok(edits) if edits.is_empty() => self.tell("nothing was changed".to_owned()),
            // The lock may have closed meanwhile, and the text must not be lost for that.
            Ok(edits) => match self.permit() {
                Ok(_asked_again) => {
                    self.planned_draft = Some((Task::Edit(edits.clone()), Box::new(draft)));
                    return self.begin(MenuItem::Task(Task::Edit(edits)));
                }
                Err(why) => {
                    self.dialog = Some(Dialog::Mistaken(Box::new(draft), vec![why.to_string()]));
                }
            },
            Err(mistakes) => self.dialog = Some(Dialog::Mistaken(Box::new(draft), mistakes)),
        }
        Vec::new()
    }

    /// The command that writes a bundle, with a name for its file.
    pub(super) fn bundle_command(&self) -> String {
        let time = self.wall_now().map(text::clock).unwrap_or_default().replace(':', "");
        format!("bundle walrus-bundle-{time}.tar.gz")
    }

    /// Starts an action that was entered as a command.
    pub(super) fn begin(&mut self, wish: MenuItem) -> Vec<Effect> {
        match self.permit() {
            Ok(_asked_again_when_it_is_sent) => self.came(Dialog::begin(wish, self.clock())),
            Err(why) => {
                self.tell(why.to_string());
                Vec::new()
            }
        }
    }

    /// Handles a key while the dialog is open; `None` if it is closed.
    pub(super) fn dialog_key(&mut self, key: &KeyEvent) -> Option<Vec<Effect>> {
        let dialog = self.dialog.take()?;
        // The user may type any letter as part of a name, so only a key with Ctrl can quit.
        let leaves = key.modifiers.contains(KeyModifiers::CONTROL)
            && self.keys.action(key) == Some(Action::Quit);
        if leaves {
            return Some(vec![Effect::Quit]);
        }
        Some(self.came(dialog.key(key, self.clock())))
    }

    fn came(&mut self, came: DialogResult) -> Vec<Effect> {
        match came {
            DialogResult::Over => Vec::new(),
            DialogResult::Types(start) => {
                self.typing = Some(Typing::Command(start));
                Vec::new()
            }
            DialogResult::Edits(draft) => vec![Effect::Edit(draft)],
            DialogResult::On(dialog) => {
                self.dialog = Some(dialog);
                Vec::new()
            }
            DialogResult::Copies(text, dialog) => {
                self.dialog = Some(dialog);
                vec![Effect::Copy(text)]
            }
            DialogResult::Asks(act, dialog) => match self.permit() {
                Ok(_spent_on_this) => {
                    self.dialog = Some(dialog);
                    vec![Effect::ChangeRequest(act)]
                }
                // The data may have become stale while the user read the plan.
                Err(why) => {
                    self.tell(format!("nothing was changed: {why}"));
                    Vec::new()
                }
            },
        }
    }

    /// Handles the response of the cluster.
    pub(super) fn response(&mut self, response: ChangeResponse) -> Vec<Effect> {
        if let ChangeResponse::Described(Ok(draft)) = response {
            let is_awaited = self.dialog.take_if(|dialog| *dialog == Dialog::Describing).is_some();
            return if is_awaited { vec![Effect::Edit(draft)] } else { Vec::new() };
        }
        if let ChangeResponse::Proposed(task, plan) = &response
            && let Some((_, draft)) = self.planned_draft.take_if(|(planned, _)| planned == task)
            && matches!(self.dialog, Some(Dialog::Proposing(_)))
        {
            let refusals =
                plan.as_ref().map_or_else(std::slice::from_ref, |plan| &plan.preview.refusals);
            if !refusals.is_empty() {
                self.dialog = Some(Dialog::Mistaken(
                    draft,
                    refusals.iter().map(ToString::to_string).collect(),
                ));
                return Vec::new();
            }
        }
        // The screen shows the result of a change at once.
        let has_changed = matches!(response, ChangeResponse::Done(Ok(_)));
        self.refreshes += u64::from(has_changed);
        let begun = match &response {
            ChangeResponse::Begun(Ok(operation)) => Some((operation.id, operation.state)),
            ChangeResponse::Planned(_)
            | ChangeResponse::Begun(Err(_))
            | ChangeResponse::Proposed(..)
            | ChangeResponse::Described(_)
            | ChangeResponse::Done(_)
            | ChangeResponse::Stopped(_) => None,
        };
        if let ChangeResponse::Stopped(Ok(run)) = &response {
            self.tell(format!("run {} of playbook {} is stopping", run.run, run.name));
        }
        if let ChangeResponse::Done(done) = &response {
            self.tell(
                done.as_ref()
                    .map_or_else(|why| format!("failed: {why}"), |what| format!("done: {what}")),
            );
        }
        let was_sent = matches!(self.dialog, Some(Dialog::Sent(_)));
        let now = self.clock();
        let is_production = self.target.is_production;
        self.dialog =
            self.dialog.take().and_then(|dialog| dialog.respond(response, now, is_production));
        let Some((id, state)) = begun else {
            return Vec::from_iter(has_changed.then(|| self.ask()));
        };
        self.tell(format!("operation {id} is {}", state.name()));
        // Shows the operation in the list, unless the user has started something else.
        if was_sent && self.dialog.is_none() { self.go(Screen::Operations) } else { Vec::new() }
    }

    /// The actions for the selected row.
    fn wishes(&self) -> Vec<MenuItem> {
        let Some(snapshot) = self.model.seen() else { return Vec::new() };
        match (self.chosen_row(), self.place()) {
            (Some(RowOf::Partition(name)), _) | (None, Place::Partition(name)) => {
                of_partition(snapshot, name)
            }
            (Some(RowOf::Topic(topic)), _) => {
                vec![rollover(Which::These(vec![Part { topic: topic.clone(), partition: None }]))]
            }
            (None, Place::Topic(_)) => {
                self.chosen_partition().map_or_else(Vec::new, |name| of_partition(snapshot, &name))
            }
            (Some(RowOf::Node(id)), _) => {
                let entry = snapshot.nodes.iter().find(|entry| entry.node.node == *id);
                entry.map_or_else(Vec::new, |entry| of_node(&entry.node))
            }
            (Some(RowOf::Operation(id)), _) => {
                let all = told_operations(&self.model).iter();
                let running = |operation: &&walrus_admin_api::operation::Operation| {
                    operation.id == *id && operation.state == OperationState::Running
                };
                all.filter(running).map(MenuItem::cancel).collect()
            }
            (Some(RowOf::Playbook(number)), _) => {
                let run = self.model.runs().iter().find(|run| run.run == *number);
                run.and_then(stopping::wish).into_iter().collect()
            }
            (None, Place::Screen(Screen::Raft)) => of_raft(snapshot),
            (None, Place::Screen(Screen::Playbooks)) => {
                let first = self.lists.of(Listing::Playbooks).rows.first();
                let run = first.and_then(|row| self.model.runs().get(row.0));
                run.and_then(stopping::wish).into_iter().collect()
            }
            _ => self.first_operation(),
        }
    }

    /// The beginnings of the commands that fit the selected row and the screen.
    fn commands(&self) -> Vec<String> {
        let mut all = self.chosen_object().map_or_else(Vec::new, |object| {
            let name = in_shell(&object.name);
            match object.kind {
                ObjectKind::Topic | ObjectKind::Partition => {
                    let topic = name.split('/').next().unwrap_or_default();
                    vec![format!("produce {name} "), format!("topic delete {topic}")]
                }
                ObjectKind::Group => vec![format!("group reset {name} "), "txn abort ".into()],
                ObjectKind::Client => vec![format!("quota client-id={name} ")],
                ObjectKind::Node => vec![format!("config node={name} ")],
            }
        });
        if *self.place() == Place::Screen(Screen::Settings)
            && let Some(Editable::Settings(Some(key))) = self.chosen_editable()
        {
            all.push(format!("config {key}="));
        }
        let general: &[&str] = match self.place() {
            Place::Screen(Screen::Topics) => &["topic create "],
            Place::Screen(Screen::Security) => {
                &["acl allow ", "acl deny ", "acl remove ", "quota user="]
            }
            Place::Screen(Screen::Acls) => &["acl allow ", "acl deny ", "acl remove "],
            Place::Screen(Screen::Quotas) => &["quota "],
            _ => &[],
        };
        all.extend(general.iter().map(ToString::to_string));
        all
    }

    /// Before a row is selected on the operations screen, actions apply to the newest operation.
    fn first_operation(&self) -> Vec<MenuItem> {
        if *self.place() != Place::Screen(Screen::Operations) {
            return Vec::new();
        }
        let first = told_operations(&self.model).first();
        let running = first.filter(|operation| operation.state == OperationState::Running);
        running.map(MenuItem::cancel).into_iter().collect()
    }
}

fn of_partition(snapshot: &Snapshot, name: &PartitionName) -> Vec<MenuItem> {
    let PartitionName { topic, partition } = name;
    let part = |partition| Part { topic: topic.clone(), partition };
    let mut wishes = vec![
        rollover(Which::These(vec![part(Some(*partition))])),
        rollover(Which::These(vec![part(None)])),
    ];
    let Some((_, entry)) = find(snapshot, name) else { return wishes };
    let topic = topic.clone();
    let partition = *partition;
    let is_down = |node: &Node| node.state != NodeState::Removed && !node.state.serves();
    if !entry.leader_serves {
        wishes.push(MenuItem::Plan(Wanted::UnsafeSeal { topic, partition }));
    } else if entry.segments > 1 && snapshot.nodes.iter().any(|entry| is_down(&entry.node)) {
        // Only the plan knows whether a segment is lost.
        wishes.push(MenuItem::Plan(Wanted::GiveUpSegments { topic, partition }));
    }
    wishes
}

fn of_node(node: &Node) -> Vec<MenuItem> {
    let id = node.node;
    if node.state == NodeState::Removed {
        return Vec::new();
    }
    let mut wishes = vec![rollover(Which::LedBy(id))];
    if node.raft.as_ref().is_some_and(|raft| raft.votes && !raft.leads) {
        wishes.push(MenuItem::Plan(Wanted::TransferRaft { to: id }));
    }
    wishes.push(MenuItem::Plan(if node.drains || node.leaders_drained {
        Wanted::Undrain { node: id }
    } else {
        Wanted::Drain { node: id }
    }));
    wishes.push(MenuItem::Plan(Wanted::Remove { node: id }));
    wishes
}

fn of_raft(snapshot: &Snapshot) -> Vec<MenuItem> {
    let nodes = snapshot.nodes.iter().map(|entry| &entry.node);
    let may = nodes.filter(|node| {
        node.state.serves() && node.raft.as_ref().is_some_and(|raft| raft.votes && !raft.leads)
    });
    may.map(|node| MenuItem::Plan(Wanted::TransferRaft { to: node.node })).collect()
}
