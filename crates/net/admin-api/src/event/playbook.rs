//! Events of playbook runs, from two consecutive reports: the run and its faults begin and end. All
//! nodes receive the reports and give the events the same ids.

use walrus_types::{NodeId, TimestampMs};

use super::{Event, EventKind, Seen, Severity};
use crate::playbook::{PlaybookRun, PlaybookVerdict, RunFault, RunState};

/// Events for the changes since the report `before`.
#[must_use]
pub fn reported(seen: Seen, before: Option<&PlaybookRun>, now: &PlaybookRun) -> Vec<Event> {
    let PlaybookRun { run, name, seed, .. } = now;
    let mut out = Vec::new();
    let mut add = |at_ms: TimestampMs, severity, what: String, nodes: &[NodeId], text: String| {
        let seen = Seen { at_ms, ..seen };
        let id = format!("playbook/{run}/{what}");
        let event = Event::new(seen, EventKind::Playbook, severity, id, subject(nodes), text);
        let node = if let [only] = nodes { Some(*only) } else { None };
        out.push(Event { node, ..event });
    };
    if before.is_none() {
        let text = format!("playbook {name} began (run {run}, seed {seed})");
        add(now.began_at_ms, Severity::Info, "began".to_owned(), &[], text);
    }
    for fault in &now.faults {
        let RunFault { id, what, nodes, began_at_ms, ended_at_ms, .. } = fault;
        let known = before.and_then(|before| before.faults.iter().find(|known| known.id == *id));
        if known.is_none() {
            let text = format!("fault of playbook {name}: {what}");
            add(*began_at_ms, Severity::Warn, format!("fault/{id}/began"), nodes, text);
        }
        let was_over = known.is_some_and(|known| known.ended_at_ms.is_some());
        if !was_over && let Some(ended) = *ended_at_ms {
            let took = ended.0.saturating_sub(began_at_ms.0).max(0) / 1_000;
            let text = format!("fault of playbook {name} is over after {took} s: {what}");
            add(ended, Severity::Info, format!("fault/{id}/ended"), nodes, text);
        }
    }
    let was_open = before.is_none_or(|before| before.state.is_open());
    if was_open && !now.state.is_open() {
        let severity = match (now.verdict, now.state) {
            (PlaybookVerdict::Fail, _) | (_, RunState::Broken) => Severity::Error,
            (PlaybookVerdict::Pass, _) => Severity::Info,
            (PlaybookVerdict::Open | PlaybookVerdict::NotProven | PlaybookVerdict::Other, _) => {
                Severity::Warn
            }
        };
        let state = now.state.name();
        let verdict = now.verdict.words();
        let text = format!("playbook {name} is {state}, verdict: {verdict} (run {run})");
        let at_ms = now.ended_at_ms.unwrap_or(seen.at_ms);
        add(at_ms, severity, "ended".to_owned(), &[], text);
    }
    out
}

fn subject(nodes: &[NodeId]) -> String {
    if nodes.is_empty() {
        return "cluster".to_owned();
    }
    nodes.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(state: RunState, faults: &[(u32, Option<i64>)]) -> PlaybookRun {
        let fault = |&(id, ended): &(u32, Option<i64>)| RunFault {
            id,
            what: format!("kill n{id}"),
            nodes: vec![NodeId(i32::try_from(id).unwrap())],
            began_at_ms: TimestampMs(1_000),
            ended_at_ms: ended.map(TimestampMs),
            ..RunFault::default()
        };
        PlaybookRun {
            run: 7,
            name: "smoke".into(),
            state,
            faults: faults.iter().map(fault).collect(),
            ..PlaybookRun::default()
        }
    }

    #[test]
    fn each_beginning_and_end_is_one_event() {
        use RunState::{Finished, Running};
        let seen = Seen { version: 5, at_ms: TimestampMs(9_000) };
        let first = run(Running, &[]);
        for (before, now, ids) in [
            (None, run(Running, &[]), &["began"][..]),
            (Some(&first), run(Running, &[]), &[]),
            (Some(&first), run(Running, &[(1, None)]), &["fault/1/began"]),
            (Some(&first), run(Running, &[(1, Some(3_000))]), &["fault/1/began", "fault/1/ended"]),
            (Some(&run(Running, &[(1, None)])), run(Running, &[(1, None)]), &[]),
            (
                Some(&run(Running, &[(1, None)])),
                run(Running, &[(1, Some(3_000)), (2, None)]),
                &["fault/1/ended", "fault/2/began"],
            ),
            (Some(&run(Running, &[(1, Some(1))])), run(Finished, &[(1, Some(1))]), &["ended"]),
            (Some(&run(Finished, &[])), run(Finished, &[]), &[]),
        ] {
            let events = reported(seen, before, &now);
            let ids: Vec<String> = ids.iter().map(|id| format!("playbook/7/{id}")).collect();
            assert_eq!(events.iter().map(|event| event.id.clone()).collect::<Vec<_>>(), ids);
        }
        let events = reported(seen, Some(&first), &run(Running, &[(1, Some(3_000))]));
        assert_eq!(events[1].message, "fault of playbook smoke is over after 2 s: kill n1");
        assert_eq!((events[1].at_ms, &*events[1].subject), (TimestampMs(3_000), "n1"));
    }
}
