//! The URL of a page: everything that decides what it shows.

use std::fmt;

use clap::ValueEnum as _;
use walrus_admin_api::{
    escape,
    finding::{Object, ObjectKind},
    follow::RecordPlace,
    unescape,
};
use walrus_charts::Range;
use walrus_types::{Offset, PartitionIndex, TimestampMs, time::Utc};

use super::http::{Fields, url};
use crate::{
    format::{payload::Format, text},
    model::PartitionName,
    place::{Link, Location, Subject},
    screen::Screen,
    source::{Moment, RecordName, TraceName},
};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Address {
    pub(super) link: Link,
    pub(super) filter: String,
    /// The name of the list's order; empty for its first.
    pub(super) order: String,
    pub(super) is_reversed: bool,
    /// Whether internal topics and routine events are shown.
    pub(super) shows_all: bool,
    /// From 1 on. Without it, the page with the selected row is shown.
    pub(super) page: Option<usize>,
    pub(super) format: Format,
    /// A time in the past, as [`walrus_types::units::past`] reads it; empty for the present.
    pub(super) at: String,
    /// The range of the charts; `None` for ten minutes.
    pub(super) range: Option<Range>,
}

impl Address {
    pub(super) fn of(link: impl Into<Link>) -> Self {
        Self::with(link.into(), &Fields::default())
    }

    fn with(link: Link, fields: &Fields) -> Self {
        let formats = [Format::Text, Format::Hex];
        Self {
            link,
            filter: fields.text("filter").to_owned(),
            order: fields.text("sort").to_owned(),
            is_reversed: fields.given("reverse").is_some(),
            shows_all: fields.given("all").is_some(),
            page: fields.text("page").parse().ok(),
            format: formats
                .into_iter()
                .find(|format| format.name().eq_ignore_ascii_case(fields.text("format")))
                .unwrap_or(Format::Json),
            at: fields.text("at").trim().to_owned(),
            range: fields.text("range").parse().ok(),
        }
    }

    pub(super) fn parse(path: &str, fields: &Fields) -> Option<Self> {
        let link =
            Link { place: place(path)?, row: fields.given("row"), find: fields.given("find") };
        Some(Self::with(link, fields))
    }

    /// The page that a form returns to. Anything but a page of the console means the overview.
    pub(super) fn back(url: &str) -> Self {
        let (path, query) = url.split_once('?').unwrap_or((url, ""));
        let address = Self::parse(path, &Fields::parse(query.as_bytes()));
        address.unwrap_or_else(|| Self::of(Location::Screen(Screen::Overview)))
    }

    /// Another page at the same time, with the same range of its charts.
    pub(super) fn to(&self, link: impl Into<Link>) -> Self {
        Self { at: self.at.clone(), range: self.range, ..Self::of(link) }
    }

    /// The same page at another time.
    pub(super) fn at(&self, time: TimestampMs) -> Self {
        Self { at: format!("{:#}T{}Z", Utc::from(time), text::clock(time)), ..self.clone() }
    }

    /// The same page with another row selected.
    pub(super) fn selecting(&self, row: Option<String>) -> Self {
        Self { link: Link { row, ..self.link.clone() }, page: None, ..self.clone() }
    }

    pub(super) fn path(&self) -> String {
        let partition =
            |name: &PartitionName| format!("/topics/{}/{}", part(&name.topic), name.partition);
        let object = |object: &Object| format!("{}/{}", object.kind.name(), part(&object.name));
        match &self.link.place {
            Location::Screen(Screen::Overview) => "/".to_owned(),
            Location::Screen(screen) => format!("/{}", screen.title().to_lowercase()),
            Location::Topic(name) => format!("/topics/{}", part(name)),
            Location::Partitions(name) => format!("/topics/{}/partitions", part(name)),
            Location::Configs(name) => format!("/topics/{}/configs", part(name)),
            Location::Versions(Subject { name, base }) => {
                let base = base.map(|base| format!("/since/{base}")).unwrap_or_default();
                format!("/schemas/{}{base}", part(name))
            }
            Location::Partition(name) => partition(name),
            Location::Records(name) => format!("{}/records", partition(name)),
            Location::Group(name) => format!("/groups/{}", part(name)),
            Location::Why(of) => format!("/why/{}", object(of)),
            Location::Timeline(of) => format!("/timeline/{}", object(of)),
            Location::Instances(of) => format!("/instances/{}", object(of)),
            Location::Followed(RecordName { topic, place }) => {
                let producer = place.producer_id.map(|id| format!("/{id}")).unwrap_or_default();
                format!("/follow/{}/{}/{}{producer}", part(topic), place.partition, place.offset)
            }
            Location::Trace(TraceName { client, run }) => format!("/trace/{}/{run}", part(client)),
            Location::Moment(Moment { of: None, at }) => format!("/moment/{}", at.0),
            Location::Moment(Moment { of: Some(of), at }) => {
                format!("/moment/{}/{}", at.0, object(of))
            }
            Location::Impact(node) => format!("/nodes/{node}/impact"),
        }
    }

    /// The fields of the query; those that are empty are not set.
    pub(super) fn fields(&self) -> [(&'static str, String); 10] {
        let flag = |is_set: bool| if is_set { "1" } else { "" }.to_owned();
        let format = Some(self.format).filter(|format| *format != Format::Json);
        [
            ("find", self.link.find.clone().unwrap_or_default()),
            ("filter", self.filter.clone()),
            ("sort", self.order.clone()),
            ("reverse", flag(self.is_reversed)),
            ("all", flag(self.shows_all)),
            ("page", self.page.map(|page| page.to_string()).unwrap_or_default()),
            ("row", self.link.row.clone().unwrap_or_default()),
            ("format", format.map_or("", Format::name).to_owned()),
            ("range", self.range.map_or("", Range::name).to_owned()),
            ("at", self.at.clone()),
        ]
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let fields = self.fields();
        let fields = fields.each_ref().map(|(name, value)| (*name, value.as_str()));
        f.write_str(&url(&self.path(), &fields))
    }
}

/// A name as a part of a path. Browsers resolve `.` and `..` even if they are escaped, so such a
/// name, and an empty one, gets a `~` before it.
fn part(name: &str) -> String {
    let mark = if matches!(name, "" | "." | "..") { "~" } else { "" };
    format!("{mark}{}", escape(name).replace("%2E", "."))
}

fn place(path: &str) -> Option<Location> {
    let parts: Vec<&str> = path.strip_prefix('/')?.split_terminator('/').collect();
    let name = |part: &str| unescape(part.strip_prefix('~').unwrap_or(part));
    let partition = |topic, index: &str| {
        Some(PartitionName { topic: name(topic)?, partition: PartitionIndex(index.parse().ok()?) })
    };
    let object = |kind: &str, part| Some(kind.parse::<ObjectKind>().ok()?.named(name(part)?));
    let followed = |topic, index, offset: &str, producer_id| {
        let PartitionName { topic, partition } = partition(topic, index)?;
        let place = RecordPlace { partition, offset: Offset(offset.parse().ok()?), producer_id };
        Some(Location::Followed(RecordName { topic, place }))
    };
    let moment =
        |at: &str, of| Some(Location::Moment(Moment { of, at: TimestampMs(at.parse().ok()?) }));
    Some(match parts[..] {
        [] => Location::Screen(Screen::Overview),
        [screen] => Location::Screen(Screen::from_str(screen, true).ok()?),
        ["topics", topic] => Location::Topic(name(topic)?),
        ["topics", topic, "partitions"] => Location::Partitions(name(topic)?),
        ["topics", topic, "configs"] => Location::Configs(name(topic)?),
        ["schemas", subject] => Location::Versions(Subject::named(name(subject)?)),
        ["schemas", subject, "since", base] => {
            Location::Versions(Subject { name: name(subject)?, base: Some(base.parse().ok()?) })
        }
        ["topics", topic, index] => Location::Partition(partition(topic, index)?),
        ["topics", topic, index, "records"] => Location::Records(partition(topic, index)?),
        ["groups", group] => Location::Group(name(group)?),
        ["why", kind, of] => Location::Why(object(kind, of)?),
        ["timeline", kind, of] => Location::Timeline(object(kind, of)?),
        ["instances", kind, of] => Location::instances(Some(object(kind, of)?)),
        ["follow", topic, index, offset] => followed(topic, index, offset, None)?,
        ["follow", topic, index, offset, producer] => {
            followed(topic, index, offset, Some(producer.parse().ok()?))?
        }
        ["trace", client] => Location::Trace(TraceName::of(name(client)?)),
        ["trace", client, run] => {
            Location::Trace(TraceName { client: name(client)?, run: run.parse().ok()? })
        }
        ["moment", at] => moment(at, None)?,
        ["moment", at, kind, of] => moment(at, Some(object(kind, of)?))?,
        ["nodes", node, "impact"] => Location::Impact(node.parse().ok()?),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use walrus_types::NodeId;

    use super::*;

    #[test]
    fn every_place_and_every_name_comes_back_from_its_url() {
        let mut places =
            Vec::from_iter(Screen::value_variants().iter().copied().map(Location::Screen));
        places.push(Location::Impact(NodeId(2)));
        let place =
            RecordPlace { partition: PartitionIndex(3), offset: Offset(7), producer_id: Some(9) };
        for name in ["orders.eu", "..", "", "~x", "a/b?c=d#e", "100%", "<b>\"'\n", "日本"] {
            let partition = PartitionName { topic: name.to_owned(), partition: PartitionIndex(3) };
            places.extend([
                Location::Topic(name.to_owned()),
                Location::Partitions(name.to_owned()),
                Location::Configs(name.to_owned()),
                Location::Versions(Subject { name: name.to_owned(), base: Some(2) }),
                Location::Group(name.to_owned()),
                Location::Why(ObjectKind::Client.named(name)),
                Location::Timeline(ObjectKind::Group.named(name)),
                Location::Instances(ObjectKind::Topic.named(name)),
                Location::Moment(Moment {
                    of: Some(ObjectKind::Group.named(name)),
                    at: TimestampMs(5),
                }),
                Location::Trace(TraceName { client: name.to_owned(), run: 2 }),
                Location::Followed(RecordName { topic: name.to_owned(), place }),
                Location::Partition(partition.clone()),
                Location::Records(partition),
            ]);
        }
        for place in places {
            let link =
                Link { place, row: Some("a&b".to_owned()), find: Some("key=\"1 +\"".to_owned()) };
            let address = Address { format: Format::Hex, is_reversed: true, ..Address::of(link) };
            let url = address.at(TimestampMs(0)).to_string();
            assert!(!url.contains("/..") && !url.contains("//"), "{url}");
            assert_eq!(Address::back(&url), address.at(TimestampMs(0)), "{url}");
        }
    }

    #[test]
    fn a_form_never_returns_to_another_site() {
        for url in ["//other.example.org", "https://other.example.org/topics", "javascript:1", ""] {
            assert_eq!(Address::back(url).to_string(), "/");
        }
    }
}
