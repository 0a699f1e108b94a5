//! What the selection stands for, on any screen.

use walrus_admin_api::finding::{Finding, Object, ObjectKind, RecordAt};

use super::{
    App, Location,
    lists::{self, Listing, RowOf},
};
use crate::{
    draft::Editable,
    model::{PartitionName, flow, verdict::verdict},
    place,
    screen::Screen,
};

impl App {
    pub(super) fn chosen_row(&self) -> Option<&RowOf> {
        self.lists.of(self.listing()?).chosen.as_ref()
    }

    /// The index of the selected row in the data of its list.
    pub(super) fn chosen_index(&self) -> Option<usize> {
        Some(self.lists.of(self.listing()?).chosen_row()?.0)
    }

    /// On the overview, the selection goes through the findings and then through the topics.
    fn chosen_stream(&self) -> Option<Object> {
        if *self.place() != Location::Screen(Screen::Overview) {
            return None;
        }
        let at = self.link.checked_sub(verdict(&self.model, self.now).facts.len())?;
        Some(ObjectKind::Topic.named(&flow::topics(&self.model).get(at)?.topic))
    }

    /// What the edit key opens.
    pub(super) fn chosen_editable(&self) -> Option<Editable> {
        let at = self.chosen_index();
        let defined = self.model.defined();
        Some(match self.place() {
            Location::Screen(Screen::Acls) => {
                let rule = at.and_then(|at| defined?.acls.iter().nth(at));
                Editable::Acls(rule.map(|rule| rule.principal.clone()))
            }
            Location::Screen(Screen::Settings) => {
                let setting =
                    at.and_then(|at| self.model.settings.as_ref()?.known()?.items.get(at));
                let dynamic = setting.filter(|setting| setting.is_dynamic);
                Editable::Settings(dynamic.map(|setting| setting.key.clone()))
            }
            Location::Screen(Screen::Schemas) => {
                Editable::Subject(defined?.schemas.keys().nth(at?)?.clone())
            }
            Location::Versions(subject) => Editable::Subject(subject.name.clone()),
            Location::Screen(Screen::Quotas) => Editable::Quotas,
            Location::Screen(Screen::Timeline) | Location::Timeline(_) | Location::Moment(_) => {
                return None;
            }
            Location::Screen(Screen::Security) => Editable::Users,
            Location::Screen(Screen::Links) => Editable::Links,
            Location::Screen(Screen::Rejections) => Editable::Acls(None),
            _ => {
                let Object { kind, name } = self.chosen_object()?;
                match kind {
                    ObjectKind::Topic => Editable::Topic(name),
                    ObjectKind::Partition => Editable::Topic(place::partition(&name)?.topic),
                    ObjectKind::Group => Editable::Group(name),
                    ObjectKind::Client => Editable::Quotas,
                    ObjectKind::Node => Editable::Settings(None),
                }
            }
        })
    }

    pub(super) fn chosen_finding(&self) -> Option<Finding> {
        match (self.place(), self.chosen_row()) {
            (Location::Screen(Screen::Overview), _) => {
                verdict(&self.model, self.now).facts.get(self.link)?.finding.clone()
            }
            (Location::Why(_), _) => Some(self.model.why.as_ref()?.known()?.cause.clone()),
            (Location::Group(_), _) => self.model.group.as_ref()?.known()?.group.cause.clone(),
            (_, Some(RowOf::Group(name))) => {
                let groups = &self.model.group_list()?.items;
                groups.iter().find(|group| group.group == *name)?.cause.clone()
            }
            _ => None,
        }
    }

    #[must_use]
    pub fn chosen_partition(&self) -> Option<PartitionName> {
        match (self.place(), self.chosen_row()) {
            (Location::Partition(name) | Location::Records(name), _)
            | (_, Some(RowOf::Partition(name) | RowOf::Deletions(_, _, Some(name)))) => {
                Some(name.clone())
            }
            _ if let Some(topic) = self.partitions_of() => {
                let partition = self.model.topic_entry(topic)?.partitions.get(self.link)?.partition;
                Some(PartitionName { topic: topic.clone(), partition })
            }
            (Location::Group(_), _) => {
                let lag = self.model.group.as_ref()?.known()?.items.get(self.link)?;
                Some(PartitionName { topic: lag.topic.clone(), partition: lag.partition })
            }
            (_, Some(RowOf::Change(_))) => lists::leads_to(
                &self.lists.of(Listing::Changes).change(&self.model, self.chosen_index()?)?,
            ),
            _ => match self.chosen_finding()?.object? {
                Object { kind: ObjectKind::Partition, name } => place::partition(&name),
                _ => None,
            },
        }
    }

    #[must_use]
    pub fn chosen_object(&self) -> Option<Object> {
        if let Some(topic) = self.chosen_stream() {
            return Some(topic);
        }
        Some(match (self.place(), self.chosen_row()) {
            (Location::Group(name), _) | (_, Some(RowOf::Group(name))) => {
                ObjectKind::Group.named(name)
            }
            (Location::Topic(name), _) if self.past.is_none() => ObjectKind::Topic.named(name),
            (Location::Configs(name), _) => ObjectKind::Topic.named(name),
            (Location::Timeline(object), _) => object.clone(),
            (Location::Moment(moment), _) => moment.of.clone()?,
            (Location::Screen(Screen::Timeline), _) => self.chosen_line()?.objects.first()?.clone(),
            (Location::Instances(_) | Location::Screen(Screen::Instances), _) => {
                ObjectKind::Client.named(&self.chosen_instance()?.client_id)
            }
            (_, Some(RowOf::Topic(name))) => ObjectKind::Topic.named(name),
            (Location::Impact(node), _) | (_, Some(RowOf::Node(node))) => Object::node(*node),
            (Location::Screen(Screen::Rejections), _) => {
                let ledger = self.model.rejections.as_ref()?.known()?;
                ledger.items.get(self.chosen_index()?)?.caller.as_ref()?.object()
            }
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
        if !matches!(self.place(), Location::Group(_)) {
            return None;
        }
        let lag = self.model.group.as_ref()?.known()?.items.get(self.link)?;
        if lag.lag_records? == 0 {
            return None;
        }
        Some(RecordAt { topic: lag.topic.clone(), partition: lag.partition, offset: lag.next()? })
    }
}
