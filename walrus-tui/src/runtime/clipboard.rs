//! Copies text to the desktop's clipboard with a program such as `xclip`.
//!
//! Terminals with OSC 52 can set the clipboard too, also over SSH. But many do not support it, and
//! there is no way to detect that. On a local desktop one of these programs works and reports
//! success.

use std::{
    io::{self, Write as _},
    process::{Child, Command, Stdio},
    thread,
    time::{Duration, Instant},
};

/// Timeout for the program.
const PATIENCE: Duration = Duration::from_secs(2);
/// Interval for checking whether the program has ended.
const LOOK_EVERY: Duration = Duration::from_millis(10);
/// Maximum length of the text.
pub(super) const TEXT_MAX: usize = 8 << 20;

/// A program that copies its standard input to the clipboard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Program {
    name: &'static str,
    arguments: &'static [&'static str],
}

const WAYLAND: &[Program] = &[Program { name: "wl-copy", arguments: &[] }];
const X11: &[Program] = &[
    Program { name: "xclip", arguments: &["-selection", "clipboard", "-in"] },
    Program { name: "xsel", arguments: &["--clipboard", "--input"] },
];
const MACOS: &[Program] = &[Program { name: "pbcopy", arguments: &[] }];

/// The programs to try, in this order, depending on the environment. None over SSH, because they
/// would set the clipboard of the remote machine.
pub(super) fn programs(is_set: impl Fn(&str) -> bool) -> Vec<Program> {
    if is_set("SSH_CONNECTION") || is_set("SSH_TTY") {
        return Vec::new();
    }
    let of = |is_there: bool, programs: &[Program]| {
        if is_there { programs.to_vec() } else { Vec::new() }
    };
    [
        of(is_set("WAYLAND_DISPLAY"), WAYLAND),
        of(is_set("DISPLAY"), X11),
        of(cfg!(target_os = "macos"), MACOS),
    ]
    .concat()
}

/// Copies `text` with the first program that works. Returns its name.
pub(super) fn give(text: &str, programs: &[Program]) -> Option<&'static str> {
    let took = programs.iter().find(|program| give_to(text, program).is_ok())?;
    Some(took.name)
}

fn give_to(text: &str, program: &Program) -> io::Result<()> {
    let mut child = Command::new(program.name)
        .args(program.arguments)
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()?;
    // Writing happens on another thread, because a program that does not read would block it. The
    // write ends when the program is killed.
    let mut input = child.stdin.take().ok_or(io::ErrorKind::BrokenPipe)?;
    let text = text.to_owned();
    let writes = move || input.write_all(text.as_bytes());
    let writing = thread::Builder::new().name("copied".to_owned()).spawn(writes);
    let ended = ended(&mut child);
    writing?.join().map_err(|_panic| io::ErrorKind::Other)??;
    if ended? { Ok(()) } else { Err(io::ErrorKind::Other.into()) }
}

/// Waits for the program, and kills it after the timeout. Returns whether it succeeded.
fn ended(child: &mut Child) -> io::Result<bool> {
    let began = Instant::now();
    while began.elapsed() < PATIENCE {
        if let Some(status) = child.try_wait()? {
            return Ok(status.success());
        }
        thread::sleep(LOOK_EVERY);
    }
    child.kill()?;
    child.wait()?;
    Ok(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_desktop_says_which_programs_there_may_be() {
        for (set, expected) in [
            (&["DISPLAY", "WAYLAND_DISPLAY"][..], &["wl-copy", "xclip", "xsel"][..]),
            (&["DISPLAY"], &["xclip", "xsel"]),
            (&["WAYLAND_DISPLAY"], &["wl-copy"]),
            (&["DISPLAY", "SSH_CONNECTION"], &[]),
            (&["WAYLAND_DISPLAY", "SSH_TTY"], &[]),
        ] {
            let programs = programs(|name| set.contains(&name));
            let names: Vec<&str> = programs
                .iter()
                .map(|program| program.name)
                .filter(|name| *name != "pbcopy")
                .collect();
            assert_eq!(names, expected, "{set:?}");
        }
    }

    /// `cat` reads all, `false` reads nothing and fails, and what is not there is passed over.
    #[test]
    fn the_first_program_that_takes_the_text_is_told() {
        let program = |name, arguments| Program { name, arguments };
        let cat = program("cat", &[]);
        let no = program("false", &[]);
        let missing = program("walrus-has-no-such-program", &[]);
        let large = "x".repeat(1 << 20);
        for (programs, expected) in [
            (&[cat][..], Some("cat")),
            (&[missing, no, cat], Some("cat")),
            (&[missing, no], None),
            (&[], None),
        ] {
            assert_eq!(give(&large, programs), expected);
        }
        let text = program("sh", &["-c", "test \"$(cat)\" = orders/0"]);
        assert_eq!((give("orders/0", &[text]), give("orders/1", &[text])), (Some("sh"), None));
    }

    #[test]
    fn a_program_that_never_reads_is_ended() {
        let stuck = Program { name: "sleep", arguments: &["600"] };
        assert_eq!(give(&"x".repeat(1 << 20), &[stuck]), None);
    }
}
