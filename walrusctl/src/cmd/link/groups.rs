//! The groups in `walrusctl link status`, and the offsets that differ between the two clusters.

use walrus_admin_api::link::LinkGroup;
use walrus_types::Offset;

use crate::out::{
    Flush::{Left, Right},
    table,
};

/// The most differences in the table. The JSON has more.
const DIFFERENCES_MAX: usize = 50;

pub(super) fn tables(groups: &[LinkGroup]) -> String {
    let head = [("GROUP", Left), ("MEMBERS", Left), ("OFFSETS", Left), ("NOTE", Left)];
    let mut rows = Vec::new();
    for group in groups {
        let offsets = group.agreement().to_owned();
        rows.push(vec![group.group.clone(), group.works_at.clone(), offsets, note(group)]);
    }
    table(&head, &rows) + &differences(groups)
}

fn note(group: &LinkGroup) -> String {
    match group.reason_to_wait() {
        Some(reason) if group.waiting_ms.is_some() => format!("members wait here: {reason}"),
        Some(reason) => format!("it cannot join here: {reason}"),
        None => group.problem.clone().unwrap_or_default(),
    }
}

/// Empty if no offsets differ.
fn differences(groups: &[LinkGroup]) -> String {
    let mut all = Vec::new();
    for group in groups {
        all.extend(group.differences.iter().map(|difference| (group, difference)));
    }
    if all.is_empty() {
        return String::new();
    }
    all.sort_by_key(|(_, difference)| !difference.needs_operator());
    let cell = |offset: Option<Offset>| offset.map(|offset| offset.to_string()).unwrap_or_default();
    let mut rows = Vec::new();
    for (group, difference) in all.into_iter().take(DIFFERENCES_MAX) {
        rows.push(vec![
            group.group.clone(),
            format!("{}/{}", difference.topic, difference.partition),
            cell(difference.here),
            cell(difference.source),
            format!("{}: {}", difference.why(), difference.effect()),
        ]);
    }
    let head =
        [("GROUP", Left), ("PARTITION", Left), ("HERE", Right), ("SOURCE", Right), ("WHY", Left)];
    let mut text = format!("\n{}", table(&head, &rows));
    let differing = groups.iter().map(|group| group.differing).fold(0, u64::saturating_add);
    let others = differing.saturating_sub(rows.len() as u64);
    if others > 0 {
        text += &format!("and {others} more; next: walrusctl why group GROUP\n");
    }
    text
}
