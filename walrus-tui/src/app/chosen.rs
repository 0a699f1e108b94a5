//! What the selection stands for, on any screen.

use walrus_admin_api::finding::{Finding, Object, ObjectKind, RecordAt};

use super::{
    App, Place, command,
    lists::{self, RowOf},
};
use crate::{
    model::{PartitionName, verdict::verdict},
    screen::Screen,
};

impl App {
    fn chosen_row(&self) -> Option<&RowOf> {
        self.lists.of(self.listing()?).chosen.as_ref()
    }

    pub(super) fn chosen_finding(&self) -> Option<Finding> {
        match (self.place(), self.chosen_row()) {
            (Place::Screen(Screen::Overview), _) => {
                let facts = verdict(&self.model, self.now).facts;
                // The list may have become shorter since the line was selected.
                facts.get(self.link).or(facts.last())?.finding.clone()
            }
            (Place::Why(_), _) => Some(self.model.why.as_ref()?.known()?.cause.clone()),
            (Place::Group(_), _) => self.model.group.as_ref()?.known()?.group.cause.clone(),
            (_, Some(RowOf::Group(name))) => {
                let groups = &self.model.group_list()?.items;
                groups.iter().find(|group| group.group == *name)?.cause.clone()
            }
            _ => None,
        }
    }

    pub(super) fn chosen_partition(&self) -> Option<PartitionName> {
        match (self.place(), self.chosen_row()) {
            (Place::Partition(name) | Place::Records(name), _)
            | (_, Some(RowOf::Partition(name) | RowOf::Deletions(_, _, Some(name)))) => {
                Some(name.clone())
            }
            (Place::Topic(topic), _) => {
                let partition = self.model.topic_entry(topic)?.partitions.get(self.link)?.partition;
                Some(PartitionName { topic: topic.clone(), partition })
            }
            (Place::Group(_), _) => {
                let lag = self.model.group.as_ref()?.known()?.items.get(self.link)?;
                Some(PartitionName { topic: lag.topic.clone(), partition: lag.partition })
            }
            (_, Some(RowOf::Change(number))) => {
                let index =
                    usize::try_from(number.checked_sub(self.model.changes_dropped)?).ok()?;
                lists::leads_to(self.model.changes.get(index)?)
            }
            _ => match self.chosen_finding()?.object? {
                Object { kind: ObjectKind::Partition, name } => command::partition(&name),
                _ => None,
            },
        }
    }

    pub(super) fn chosen_object(&self) -> Option<Object> {
        Some(match (self.place(), self.chosen_row()) {
            (Place::Group(name), _) | (_, Some(RowOf::Group(name))) => {
                ObjectKind::Group.named(name)
            }
            (_, Some(RowOf::Topic(name))) => ObjectKind::Topic.named(name),
            (_, Some(RowOf::Node(node))) => Object::node(*node),
            (_, Some(RowOf::Client(node, number))) => {
                let mut clients = self.model.client_list().iter();
                let client =
                    clients.find(|client| client.node == *node && client.connection == *number)?;
                ObjectKind::Client.named(client.client_id.as_ref()?)
            }
            _ => match self.chosen_partition() {
                Some(name) => ObjectKind::Partition.named(name.to_string()),
                None => self.chosen_finding()?.object?,
            },
        })
    }

    /// The record that the selected group has to read next: in the selected partition if it lags
    /// there, else where it lags most.
    pub fn next_record(&self) -> Option<RecordAt> {
        self.next_record_of_chosen_partition().or_else(|| self.chosen_finding()?.record)
    }

    fn next_record_of_chosen_partition(&self) -> Option<RecordAt> {
        if !matches!(self.place(), Place::Group(_)) {
            return None;
        }
        let lag = self.model.group.as_ref()?.known()?.items.get(self.link)?;
        if lag.lag_records? == 0 {
            return None;
        }
        Some(RecordAt { topic: lag.topic.clone(), partition: lag.partition, offset: lag.next()? })
    }
}
