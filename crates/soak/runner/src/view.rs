//! Shows the progress of a run.

use std::{
    io::{self, Write as _},
    sync::Arc,
    time::Duration,
};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use tokio::{sync::oneshot, task::JoinHandle};
use walrus_admin_api::{printable, printable_lines};
use walrus_playbook::timeline::Span;

use crate::{log::Log, state::State};

/// Time between two updates at a terminal.
const DRAW: Duration = Duration::from_millis(500);
const PRINT_EVERY: Duration = Duration::from_secs(10);

/// How progress is shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum View {
    Quiet,
    /// As plain lines on standard error.
    Lines,
    /// As a live view on a terminal.
    Live,
}

impl View {
    /// Prints a note before the run begins.
    pub fn note(self, what: &str) {
        if self != Self::Quiet {
            print(what);
        }
    }
}

fn print(what: &str) {
    // Ignored if standard error is closed.
    drop(writeln!(io::stderr(), "{}", printable_lines(what)));
}

/// A view of a run in progress.
#[derive(Debug)]
pub struct Watcher {
    over: oneshot::Sender<()>,
    task: JoinHandle<()>,
}

impl Watcher {
    pub fn start(view: View, log: Arc<Log>, phases: Vec<Span>) -> Self {
        let (over, is_over) = oneshot::channel();
        let task = tokio::spawn(async move {
            tokio::pin!(is_over);
            let mut shown = Shown::new(view, phases);
            loop {
                let last = tokio::time::timeout(DRAW, &mut is_over).await.is_ok();
                shown.draw(log.now(), &log.state(), last);
                if last {
                    return;
                }
            }
        });
        Self { over, task }
    }

    /// Prints the remaining lines and stops.
    pub async fn end(self) {
        // Fails if it has already ended.
        self.over.send(()).unwrap_or_default();
        drop(self.task.await);
    }
}

#[derive(Debug)]
struct Shown {
    view: View,
    phases: Vec<Span>,
    bar: Option<ProgressBar>,
    lines: u64,
    printed_ms: u64,
}

impl Shown {
    fn new(view: View, phases: Vec<Span>) -> Self {
        let bar = (view == View::Live).then(|| {
            let bar = ProgressBar::with_draw_target(None, ProgressDrawTarget::stderr());
            let style = ProgressStyle::with_template("{msg}");
            bar.set_style(style.expect("the template is a constant"));
            bar
        });
        Self { view, phases, bar, lines: 0, printed_ms: 0 }
    }

    fn draw(&mut self, now: u64, state: &State, is_last: bool) {
        if self.view == View::Quiet {
            return;
        }
        let new = usize::try_from(state.lines_total - self.lines).unwrap_or(usize::MAX);
        self.lines = state.lines_total;
        let skipped = state.lines.len().saturating_sub(new);
        for (t, text) in state.lines.iter().skip(skipped) {
            let line = format!("{}  {text}", clock(*t));
            match &self.bar {
                Some(bar) => bar.println(printable_lines(&line)),
                None => print(&line),
            }
        }
        let status = status(time_left(now, &self.phases, state), state);
        match &self.bar {
            Some(bar) if is_last => bar.finish_and_clear(),
            Some(bar) => bar.set_message(status.join("\n")),
            None if now
                >= self.printed_ms + u64::try_from(PRINT_EVERY.as_millis()).unwrap_or(u64::MAX) =>
            {
                self.printed_ms = now;
                print(&format!("{}  {}", clock(now), status.join("; ")));
            }
            None => {}
        }
    }
}

/// Minutes and seconds since the run began.
fn clock(ms: u64) -> String {
    format!("{:3}:{:02}", ms / 60_000, ms / 1_000 % 60)
}

/// The planned time of the phases that is left. A phase with `until` may last longer than planned,
/// which delays those after it.
fn time_left(now: u64, phases: &[Span], state: &State) -> Duration {
    let current = phases.get(state.phases.saturating_sub(1));
    let (Some(current), Some(last)) = (current, phases.last()) else { return Duration::ZERO };
    let reached = current.begins + Duration::from_millis(now.saturating_sub(state.phase_began));
    last.ends.saturating_sub(reached.min(current.ends))
}

/// Progress, current load, active faults and problems in a few lines.
fn status(left: Duration, state: &State) -> Vec<String> {
    let phase = printable(&state.phase);
    let place = if left.is_zero() {
        "all phases are over; waiting for recovery, then all records are read back".to_owned()
    } else {
        format!("phase {phase}, {}:{:02} left", left.as_secs() / 60, left.as_secs() % 60)
    };
    let mut lines = vec![format!("{place}; {} of {} faults took effect", state.took, state.begun)];
    for (name, last) in &state.last {
        let ms = |us: u64| us.div_ceil(1_000);
        let mut parts = Vec::new();
        if last.sent > 0 || last.acked > 0 {
            parts.push(format!("{}/s acknowledged", last.acked));
        }
        if last.read > 0 {
            parts.push(format!("{}/s read", last.read));
        }
        if last.max_us > 0 {
            parts.push(format!("p50 {} ms, p99 {} ms", ms(last.p50_us), ms(last.p99_us)));
        }
        parts.push(format!("pause {} ms", last.pause_ms));
        lines.push(format!("{}: {}", printable(name), parts.join(", ")));
    }
    for fault in state.faults.values().filter(|fault| fault.ended.is_none()) {
        let how = if fault.took { "active" } else { "begins" };
        lines.push(format!("{how}: {}", printable(&fault.what)));
    }
    lines.push(format!(
        "{} acknowledged, {} read, {} errors, longest pause {} ms",
        state.acked,
        state.read,
        state.refused + state.unknown,
        state.longest_pause_ms
    ));
    lines
}

#[cfg(test)]
mod tests {
    use walrus_playbook::run::RunEntry;

    use super::*;

    #[test]
    fn a_phase_that_lasts_longer_than_planned_takes_no_time_from_the_next() {
        let span = |begins, ends| Span {
            name: String::new(),
            begins: Duration::from_secs(begins),
            ends: Duration::from_secs(ends),
        };
        // The seconds at which phases began, the second now, and the seconds left.
        for (began, now, left) in
            [(&[0][..], 4, 16), (&[0], 50, 10), (&[0, 50], 53, 7), (&[0, 50], 61, 0)]
        {
            let mut state = State::default();
            for second in began {
                state.update(&RunEntry::Phase { t: second * 1_000, name: String::new() });
            }
            let found = time_left(now * 1_000, &[span(0, 10), span(10, 20)], &state);
            assert_eq!(found.as_secs(), left, "{began:?} {now}");
        }
    }

    #[test]
    fn an_action_with_two_proofs_has_taken_effect_once() {
        let mut state = State::default();
        let kind = "replace".into();
        let what = String::new();
        state.update(&RunEntry::Began { t: 0, id: 1, kind, what, nodes: Vec::new() });
        for proof in ["n4 has joined", "n1 has left"] {
            state.update(&RunEntry::Took { t: 1, id: 1, proof: proof.into() });
        }
        assert!(status(Duration::ZERO, &state)[0].ends_with("1 of 1 faults took effect"));
    }
}
