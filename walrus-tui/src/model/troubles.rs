//! The worst finding about each object, so that the object has its colour wherever it appears.

use std::{cmp::Reverse, collections::BTreeMap, sync::Arc};

use walrus_admin_api::{
    finding::{Finding, Object, ObjectKind, Severity},
    health::ClusterHealth,
};

/// The findings of one verdict, by object.
#[derive(Debug, Clone, Default)]
pub struct Troubles {
    health: Option<Arc<ClusterHealth>>,
    /// For each kind of object: the names, each with the number of its finding.
    worst: [BTreeMap<String, usize>; ObjectKind::ALL.len()],
}

impl Troubles {
    pub(super) fn take(&mut self, health: Option<&Arc<ClusterHealth>>) {
        *self = Self { health: health.cloned(), ..Self::default() };
        let Some(health) = health else { return };
        let mut findings: Vec<_> = all(health).enumerate().collect();
        findings.retain(|(_, finding)| finding.severity > Severity::Note);
        findings.sort_by_key(|(_, finding)| Reverse(finding.severity));
        for (number, finding) in findings {
            for object in finding.objects().filter(|object| is_affected(finding, object)) {
                self.worst[object.kind as usize].entry(object.name.clone()).or_insert(number);
                if object.kind == ObjectKind::Partition
                    && let Some((topic, _)) = object.name.rsplit_once('/')
                {
                    let topics = &mut self.worst[ObjectKind::Topic as usize];
                    topics.entry(topic.to_owned()).or_insert(number);
                }
            }
        }
    }

    /// The worst finding about an object. That of a partition is about its topic too.
    #[must_use]
    pub fn of(&self, kind: ObjectKind, name: &str) -> Option<&Finding> {
        let number = *self.worst[kind as usize].get(name)?;
        all(self.health.as_ref()?).nth(number)
    }

    /// The findings of all objects of a kind that have one.
    pub fn of_kind(&self, kind: ObjectKind) -> impl Iterator<Item = &Finding> {
        self.worst[kind as usize].keys().filter_map(move |name| self.of(kind, name))
    }
}

/// A finding also names where it was observed. The topic of a slow group is in order, and so is the
/// node that has rejected a client.
fn is_affected(finding: &Finding, object: &Object) -> bool {
    match finding.object.as_ref().map(|subject| subject.kind) {
        _ if finding.object.as_ref() == Some(object) => true,
        Some(ObjectKind::Group) => false,
        Some(ObjectKind::Node) | None => true,
        Some(_) => object.kind != ObjectKind::Node,
    }
}

fn all(health: &ClusterHealth) -> impl Iterator<Item = &Finding> {
    health.findings.iter().chain(&health.troubles)
}
