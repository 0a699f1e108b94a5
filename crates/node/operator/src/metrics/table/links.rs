//! Links, for the 100 topics of this node that need the most attention, and for its groups.

use std::time::Duration;

use walrus_admin_api::link::LinkState;

use crate::metrics::family::Family;

const LABELS: &[&str] = &["link", "topic"];

pub(super) const LINKS: &[Family] = &[
    Family::gauge(
        "walrus_link_lag_offsets",
        "Offsets that a link has not copied yet, in partitions that this node leads",
        |node, out| {
            for (mirror, lag) in
                node.facts.links.iter().filter_map(|mirror| Some((mirror, mirror.lag?)))
            {
                out.of(&[&mirror.link, &mirror.topic], lag);
            }
        },
    )
    .by(LABELS),
    Family::gauge(
        "walrus_link_lag_seconds",
        "How long the mirror has been behind its source",
        |node, out| {
            for mirror in &node.facts.links {
                out.of(
                    &[&mirror.link, &mirror.topic],
                    Duration::from_millis(mirror.lag_ms).as_secs_f64(),
                );
            }
        },
    )
    .by(LABELS),
    Family::gauge(
        "walrus_link_problem",
        "1 if a mirrored partition fails, has stopped or is stale",
        |node, out| {
            for mirror in &node.facts.links {
                out.of(
                    &[&mirror.link, &mirror.topic],
                    u64::from(mirror.state > LinkState::Unknown),
                );
            }
        },
    )
    .by(LABELS),
    Family::gauge(
        "walrus_link_groups_differing",
        "Groups of this node whose offsets differ from the source's and are not overwritten",
        |node, out| {
            for groups in &node.facts.link_groups {
                out.of(&[&groups.link], groups.differing);
            }
        },
    )
    .by(&["link"]),
    Family::gauge(
        "walrus_link_groups_waiting",
        "Groups of this node whose members the link keeps from joining",
        |node, out| {
            for groups in &node.facts.link_groups {
                out.of(&[&groups.link], groups.waiting);
            }
        },
    )
    .by(&["link"]),
];
