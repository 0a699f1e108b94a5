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
                verdict(&self.model, self.now)
                    .facts
                    .into_iter()
                    .take(self.link + 1)
                    .next_back()?
                    .finding
            }
            (Place::Why(_), _) => Some(self.model.why.as_ref()?.known()?.cause.clone()),
            (Place::Group(_), _) => self.model.group.as_ref()?.known()?.group.cause.clone(),
            (_, Some(RowOf::Group(name))) => {
                self.model.group_list()?.items.iter().find(|one| one.group == *name)?.cause.clone()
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
            _ => command::partition(
                &self.chosen_finding()?.object.filter(|it| it.kind == ObjectKind::Partition)?.name,
            ),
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
                let client = self
                    .model
                    .client_list()
                    .iter()
                    .find(|it| (it.node, it.connection) == (*node, *number))?;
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
        let selected = || {
            let group =
                self.model.group.as_ref().filter(|_| matches!(self.place(), Place::Group(_)))?;
            let lag =
                group.known()?.items.get(self.link).filter(|lag| lag.lag_records > Some(0))?;
            Some(RecordAt {
                topic: lag.topic.clone(),
                partition: lag.partition,
                offset: lag.next()?,
            })
        };
        selected().or_else(|| self.chosen_finding()?.record)
    }
}
