//! The plan that gives up lost sealed segments.

use std::collections::BTreeSet;

use walrus_admin_api::{ApiError, Code};
use walrus_metadata::{GiveUp, Metadata, Steer, Work};

use super::{Judged, whole};
use crate::operations::documents::place;

/// Gaps that a plan names in a sentence of their own.
const NAMED_MAX: usize = 20;

/// `found` is what the running nodes lack.
pub(super) fn give_up(metadata: &Metadata, found: &Result<GiveUp, ApiError>) -> Judged {
    let refused = |why: ApiError| Judged { refusals: vec![why], ..Judged::default() };
    let give_up = match found {
        Ok(give_up) => give_up,
        Err(why) => return refused(why.clone()),
    };
    let name = place(metadata, give_up.partition);
    if give_up.segments.is_empty() {
        let what = format!("every sealed segment of {name} is on a running node or was uploaded");
        let hint = format!(
            "if the bucket has lost one: walrusctl bucket skip {name}; if the open segment is lost: \
             walrusctl segment unsafe-seal {name}"
        );
        return refused(ApiError::new(Code::NotBlocked, what).hint(hint));
    }
    let mut judged = Judged { changes: true, ..Judged::default() };
    let mut offsets = 0;
    let mut absent = BTreeSet::new();
    for (number, lost) in give_up.segments.iter().enumerate() {
        offsets += lost.gap.to.since(lost.gap.from);
        if number < NAMED_MAX {
            let last = lost.gap.to.plus(-1);
            judged
                .effects
                .push(format!("offsets {} to {last} of {name} are given up", lost.gap.from));
        }
        let chain = metadata.partition(give_up.partition);
        absent.extend(
            chain.iter().flat_map(|chain| chain.members(lost.key)).map(|member| member.node),
        );
    }
    absent.retain(|node| give_up.asked.iter().all(|asked| asked.node != *node));
    if let Some(more) = give_up.segments.len().checked_sub(NAMED_MAX).filter(|more| *more > 0) {
        judged
            .effects
            .push(format!("offsets of {more} more segments are given up; -o json lists all"));
    }
    judged.effects.push("consumers pass these offsets, and all other records stay".to_owned());
    judged.warnings.push(format!("the records at {offsets} offsets are lost for good"));
    for node in absent {
        judged
            .warnings
            .push(format!("{node} is down; if it returns first, its records are not lost"));
    }
    judged.segments = whole(give_up.segments.len());
    judged.work = Some(Work::Steer(Steer::GiveUp(give_up.clone())));
    judged
}
