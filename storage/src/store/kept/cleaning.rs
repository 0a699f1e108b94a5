//! Cleans a kept file when it leaves the write-ahead log.
//!
//! The file also has the bodies of all other entries of its time, which were written to their own
//! files. They are overwritten with zeros. So the deletion of a quiet segment never concerns a kept
//! file, and a file has deleted batches exactly if it has fewer live bytes than its name says.

use std::{io, ops::Range};

use super::files::{KeptFiles, if_found};
use crate::{
    disk::{ALIGN_BYTES, DiskFile, OpenMode},
    wal::{KeptTurn, Stage},
};

/// The size of one write of zeros.
const ZEROS_BYTES: usize = 64 << 10;

/// Cleans and renames a file whose groups no recovery will read. One that cannot be cleaned is
/// mixed, and is copied out.
pub(super) fn leave_log(files: &KeptFiles, turn: &KeptTurn) -> io::Result<()> {
    let path = turn.id.path(&files.dir, Stage::InLog);
    let claimed = files.ledger.lock().claimed(turn.id);
    let mut stage = Stage::Mixed;
    let mut bytes = 0;
    if let Some(file) = if_found(files.disk.open(&path, OpenMode::ReadWrite))? {
        // A file that no log uses is deleted next, so it needs no zeros.
        if let Some(bodies) = &turn.bodies
            && !claimed.is_empty()
        {
            match clean(&*file, bodies, &claimed) {
                Ok(batch_bytes) => stage = Stage::Clean { batch_bytes },
                Err(error) => {
                    let file = path.display();
                    tracing::warn!(%file, %error, "cannot clean a kept file; it is copied out");
                }
            }
        }
        bytes = file.len_bytes()?;
    }
    files.leave_log(turn.id, stage)?;
    files.ledger.lock().measured(turn.id, bytes);
    Ok(())
}

/// Leaves only the `claimed` ones of the `bodies`, and returns their bytes.
fn clean(file: &dyn DiskFile, bodies: &[Range<u32>], claimed: &[Range<u32>]) -> io::Result<u64> {
    let zeros = vec![0; ZEROS_BYTES];
    for range in unclaimed(bodies, claimed) {
        for at in range.clone().step_by(ZEROS_BYTES) {
            file.write_at(&zeros[..ZEROS_BYTES.min((range.end - at) as usize)], at.into())?;
        }
    }
    let used = bodies.last().map_or(0, |last| u64::from(last.end));
    file.set_len_bytes(used.next_multiple_of(ALIGN_BYTES as u64))?;
    file.sync()?;
    Ok(claimed.iter().map(|range| u64::from(range.end - range.start)).sum())
}

/// The parts of `bodies` that are not in `claimed`. Both are sorted, and each claimed range lies
/// within one of the bodies.
fn unclaimed(bodies: &[Range<u32>], claimed: &[Range<u32>]) -> Vec<Range<u32>> {
    let mut claimed = claimed.iter().peekable();
    let mut others = Vec::new();
    for group in bodies {
        let mut from = group.start;
        while let Some(next) = claimed.next_if(|next| next.end <= group.end) {
            assert!(from <= next.start, "{next:?} is claimed twice, or is no body");
            others.push(from..next.start);
            from = next.end;
        }
        others.push(from..group.end);
    }
    assert!(claimed.next().is_none(), "a claimed range lies behind the last group");
    others.retain(|range| !range.is_empty());
    others
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_bodies_that_no_log_has_claimed_are_found_and_no_others() {
        let bodies = [10..50, 60..60, 70..90, 100..120];
        let claimed = [20..30, 30..40, 70..90];
        assert_eq!(unclaimed(&bodies, &claimed), [10..20, 40..50, 100..120]);
    }
}
