//! The findings of links.

use walrus_admin_api::{
    finding::{Finding, FindingCode, critical, lasting, note, warning},
    link::{LinkPartition, LinkState},
};

/// Leaders change and brokers restart within this time.
pub const FAILING_MS_MAX: u64 = 10_000;
const OVERTAKEN_IN_MS_MIN: u64 = 3_600_000;

pub fn of_partition(link: &str, topic: &str, one: &LinkPartition) -> Option<Finding> {
    let name = format!("{topic}/{}", one.partition);
    let says = |what: &str| {
        format!("link {link} {what} {name}: {}", one.problem.as_deref().unwrap_or_default())
    };
    let keep = format!("to use the mirror as it is: walrusctl link failover {topic}");
    Some(match one.state {
        LinkState::SourceWrittenAfterCut => critical(FindingCode::SourceWrittenAfterCut, topic, says("has promoted"))
            .next("stop the producers at the source, and produce those records here; then walrusctl link delete"),
        LinkState::Diverged | LinkState::Stopped if one.cut.is_some() => critical(FindingCode::LinkStopped, topic, says("does not send back"))
            .next(format!("walrusctl link verify {link} shows what differs; to end the way back: walrusctl link failover {topic}")),
        LinkState::Diverged => critical(FindingCode::LinkStopped, topic, says("has stopped"))
            .next(format!("to follow the source: walrusctl link rewind {topic}; {keep}")),
        LinkState::Stopped => critical(FindingCode::LinkStopped, topic, says("has stopped"))
            .next(format!("when the cause is gone: walrusctl link retry {topic}; {keep}")),
        LinkState::Stale => warning(FindingCode::LinkStale, topic, says("was late for")).next(format!("walrusctl link verify {link}")),
        _ if one.problem.is_some() && one.failing_ms < FAILING_MS_MAX => return None,
        LinkState::SourceGone | LinkState::SourceRecreated => warning(FindingCode::LinkSourceGone, topic, says("does not copy")).next(keep),
        LinkState::Failing => failing(link, &says("fails at")),
        LinkState::Paused => note(FindingCode::LinkPaused, format!("link {link}"), format!("link {link} is paused")).next(format!("walrusctl link resume {link}")),
        _ => {
            let is_late = |ms: &u64| *ms < OVERTAKEN_IN_MS_MIN && one.catch_up_ms.is_none_or(|it| it > *ms);
            let left = lasting(one.overtaken_in_ms.filter(is_late).filter(|_| one.lag_ms > FAILING_MS_MAX)?);
            warning(FindingCode::LinkBehind, topic, format!("in {left} the source of link {link} may delete records of {name} that are not copied yet"))
                .next("raise retention.ms at the source, or the rate of the link")
        }
    })
}

pub fn failing(link: &str, what: &str) -> Finding {
    warning(FindingCode::LinkFailing, format!("link {link}"), what)
        .next("the link keeps trying; walrusctl link status shows all partitions")
}

pub fn left_out(link: &str, what: &str) -> Finding {
    note(FindingCode::LinkLeftOut, format!("link {link}"), format!("link {link} leaves out {what}"))
}

pub fn group_at_both(link: &str, group: &str) -> Finding {
    warning(FindingCode::LinkGroupAtBoth, group, format!("group {group} has members here and at the source of link {link}: records are processed twice"))
        .next("stop the members at one cluster")
}
