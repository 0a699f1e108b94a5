//! The findings of links.

use walrus_admin_api::{
    LastResort,
    finding::{Finding, FindingCode, critical, lasting, note, warning},
    in_shell,
    link::{LinkPartition, LinkState},
};

/// A shorter problem is no finding, because leaders change and brokers restart within this time.
pub const FAILING_MS_MAX: u64 = 10_000;
/// A link that retention at the source overtakes later than this is no finding.
const OVERTAKEN_IN_MS_MIN: u64 = 3_600_000;

pub fn of_partition(link: &str, topic: &str, partition: &LinkPartition) -> Option<Finding> {
    if let Some(finding) = needs_operator(link, topic, partition) {
        return Some(finding);
    }
    if partition.problem.is_some() && partition.failing_ms < FAILING_MS_MAX {
        return None;
    }
    let says = |verb| sentence(link, verb, topic, partition);
    match partition.state {
        LinkState::SourceRecreated => {
            let gone = warning(FindingCode::LinkSourceGone, topic, says("does not copy"));
            let gone =
                gone.next(format!("decide which topic to keep: walrusctl link status {link}"));
            Some(gone.with_last_resort(fail_over(topic)).last_resort(
                format!(
                    "to copy the new topic instead: walrusctl topic delete {topic}, and then \
                     walrusctl link retry {topic}"
                ),
                format!("all records of the mirror {topic}"),
            ))
        }
        LinkState::SourceGone => {
            let gone = warning(FindingCode::LinkSourceGone, topic, says("does not copy"));
            let next = format!("check at the source whether {topic} was deleted on purpose");
            Some(gone.next(next).with_last_resort(fail_over(topic)))
        }
        LinkState::Failing => Some(failing(link, &says("fails at"))),
        LinkState::Paused => Some(paused(link)),
        _ => behind(link, topic, partition),
    }
}

/// The states that do not end by themselves, and are therefore a finding at once.
fn needs_operator(link: &str, topic: &str, partition: &LinkPartition) -> Option<Finding> {
    let says = |verb| sentence(link, verb, topic, partition);
    let stopped = |verb| critical(FindingCode::LinkStopped, topic, says(verb));
    match partition.state {
        LinkState::SourceWrittenAfterCut => {
            let what = says("has promoted");
            let next = "stop the producers at the source, and produce those records here; then \
                        walrusctl link delete";
            Some(critical(FindingCode::SourceWrittenAfterCut, topic, what).next(next))
        }
        LinkState::Diverged | LinkState::Stopped if partition.cut.is_some() => {
            let next = format!("walrusctl link verify {link} shows what differs");
            let fail_over = LastResort::link_failover("to stop sending records back", topic);
            Some(stopped("does not send back").next(next).with_last_resort(fail_over))
        }
        LinkState::Diverged => {
            let rewind = format!("to follow the source: walrusctl link rewind {topic}");
            Some(stopped("has stopped").next(rewind).with_last_resort(fail_over(topic)))
        }
        LinkState::Stopped => {
            let retry = format!("when the cause is gone: walrusctl link retry {topic}");
            Some(stopped("has stopped").next(retry).with_last_resort(fail_over(topic)))
        }
        LinkState::Stale => {
            let next = format!("walrusctl link verify {link}");
            Some(warning(FindingCode::LinkStale, topic, says("was late for")).next(next))
        }
        _ => None,
    }
}

/// Retention at the source may delete records before the link has copied them.
fn behind(link: &str, topic: &str, partition: &LinkPartition) -> Option<Finding> {
    let overtaken_in_ms = partition.overtaken_in_ms?;
    let is_soon = overtaken_in_ms < OVERTAKEN_IN_MS_MIN;
    let lags = partition.lag_ms > FAILING_MS_MAX;
    let catches_up = partition.catch_up_ms.is_some_and(|ms| ms <= overtaken_in_ms);
    if !is_soon || !lags || catches_up {
        return None;
    }
    let what = format!(
        "in {} the source of link {link} may delete records of {topic}/{} that are not copied yet",
        lasting(overtaken_in_ms),
        partition.partition
    );
    let next = "raise retention.ms at the source, or the rate of the link";
    Some(warning(FindingCode::LinkBehind, topic, what).next(next))
}

/// `link east has stopped orders/0: ` and the problem.
fn sentence(link: &str, verb: &str, topic: &str, partition: &LinkPartition) -> String {
    let problem = partition.problem.as_deref().unwrap_or_default();
    format!("link {link} {verb} {topic}/{}: {problem}", partition.partition)
}

fn fail_over(topic: &str) -> LastResort {
    LastResort::link_failover("to use the mirror as it is", topic)
}

/// The next step for records that were written after the cut at a source that is to follow.
pub fn fail_back(topic: &str) -> String {
    format!(
        "stop the producers at the source; with a link back, run there walrusctl link demote \
         {topic} and walrusctl link rewind {topic}, which saves those records in {topic}.diverged; \
         without one, produce them here"
    )
}

fn paused(link: &str) -> Finding {
    note(FindingCode::LinkPaused, format!("link {link}"), format!("link {link} is paused"))
        .next(format!("walrusctl link resume {link}"))
}

pub fn failing(link: &str, what: &str) -> Finding {
    warning(FindingCode::LinkFailing, format!("link {link}"), what)
        .next("the link keeps trying; walrusctl link status shows all partitions")
}

pub fn left_out(link: &str, what: &str) -> Finding {
    note(FindingCode::LinkLeftOut, format!("link {link}"), format!("link {link} leaves out {what}"))
}

/// `topics` is a list. The schemas of a registry that `is_builtin` at the source fail with that site.
pub fn without_schemas(link: &str, topics: &str, is_builtin: bool) -> Finding {
    let what = format!(
        "link {link} copies records with schema ids, but not their registry: the registry here \
         cannot decode {topics}"
    );
    let subject = format!("registry of {link}");
    let next =
        format!("walrusctl link alter {link} --registry URL, with the registry of the source");
    if is_builtin {
        return warning(FindingCode::LinkWithoutSchemas, subject, what).next(next);
    }
    note(FindingCode::LinkWithoutSchemas, subject, what)
        .next(format!("nothing, if the clients keep their registry; otherwise {next}"))
}

/// `ids` is a list.
pub fn colliding_ids(link: &str, ids: &str) -> Finding {
    let what = format!(
        "these ids mean other schemas here than at the source of link {link}, so clients that ask \
         this registry misread copied records: {ids}"
    );
    warning(FindingCode::LinkSchemaConflict, format!("schema ids of {link}"), what)
        .next("let the consumers of the mirrors use the registry of the source")
}

pub fn schema_conflict(link: &str, subject: &str, why: &str) -> Finding {
    let what = format!("link {link} cannot copy the subject {subject}: {why}");
    warning(FindingCode::LinkSchemaConflict, format!("subject {subject}"), what)
        .next(without_subject(link, subject))
}

/// The way out of a conflict.
pub fn without_subject(link: &str, subject: &str) -> String {
    let patterns = in_shell(&format!("*,!{subject}")).to_string();
    format!("to continue without that subject: walrusctl link alter {link} --subjects {patterns}")
}

/// Both sites have the same role: both change schemas and access, or neither does.
pub fn same_role(link: &str, are_active: bool) -> Finding {
    let subject = format!("role of {link}");
    if are_active {
        let what =
            format!("schemas and access are changed both here and at the source of link {link}");
        return warning(FindingCode::LinkTwoWriters, subject, what)
            .next("at the site that should be the standby: walrusctl link demote '*'");
    }
    let what =
        format!("schemas and access can be changed neither here nor at the source of link {link}");
    warning(FindingCode::LinkNoWriter, subject, what)
        .next("at the site that should accept writes: walrusctl link promote '*'")
}

/// `demoted` is a mirror of the link, or the name of a link that has none.
pub fn role_needs_consent(link: &str, demoted: &str) -> Finding {
    let what = format!(
        "link {link} copies no access yet, because that would replace the ACLs or users of a \
         cluster that may be in use"
    );
    warning(FindingCode::LinkTwoWriters, format!("role of {link}"), what).next(format!(
        "if this is the standby, read the plan of: walrusctl link demote {} --link {link}; if \
         this site has the clients, create the link of the other site",
        in_shell(demoted)
    ))
}

pub fn access_left_out(link: &str, sentences: &[String]) -> Option<Finding> {
    let first = sentences.first()?;
    let more = match sentences.len() - 1 {
        0 => String::new(),
        others => format!("; and {others} more"),
    };
    let what = format!("link {link} leaves out {first}{more}");
    let finding = note(FindingCode::LinkLeftOut, format!("access of {link}"), what);
    Some(finding.next(format!("walrusctl link compare {link}")))
}

pub fn group_at_both(link: &str, group: &str) -> Finding {
    let what = format!(
        "group {group} has members here and at the source of link {link}: records are processed \
         twice"
    );
    warning(FindingCode::LinkGroupAtBoth, group, what).next("stop the members at one cluster")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn code(partition: &LinkPartition) -> Option<FindingCode> {
        of_partition("east", "orders", partition)?.known_code()
    }

    #[test]
    fn a_problem_that_may_pass_is_a_finding_only_after_ten_seconds() {
        use FindingCode::{LinkFailing, LinkSourceGone, LinkStale, LinkStopped};
        for (state, failing_ms, expected) in [
            (LinkState::Failing, 9_999, None),
            (LinkState::Failing, 10_000, Some(LinkFailing)),
            (LinkState::SourceGone, 0, None),
            (LinkState::SourceRecreated, 10_000, Some(LinkSourceGone)),
            (LinkState::Diverged, 0, Some(LinkStopped)),
            (LinkState::Stale, 0, Some(LinkStale)),
        ] {
            let problem = Some("refused".to_owned());
            let partition = LinkPartition { state, failing_ms, problem, ..Default::default() };
            assert_eq!(code(&partition), expected, "{state:?} for {failing_ms} ms");
        }
    }

    #[test]
    fn a_link_is_behind_if_retention_overtakes_it_within_an_hour() {
        for (lag_ms, overtaken_in_ms, catch_up_ms, is_behind) in [
            (60_000, Some(600_000), None, true),
            (60_000, Some(600_000), Some(600_001), true),
            (60_000, Some(600_000), Some(600_000), false),
            (60_000, Some(3_600_000), None, false),
            (60_000, None, None, false),
            (10_000, Some(600_000), None, false),
        ] {
            let state = LinkState::Copying;
            let partition =
                LinkPartition { state, lag_ms, overtaken_in_ms, catch_up_ms, ..Default::default() };
            let expected = is_behind.then_some(FindingCode::LinkBehind);
            assert_eq!(code(&partition), expected, "{partition:?}");
        }
    }
}
