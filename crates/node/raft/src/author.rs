//! Who asks for the commands that a task proposes. The port that takes a request says it once, so
//! that no handler can forget it.

use walrus_metadata::journal::Author;

tokio::task_local! {
    static NAME: String;
}

/// Runs `work`. The journal has `name` as the author of its commands.
pub fn on_behalf_of<F: Future>(name: String, work: F) -> impl Future<Output = F::Output> {
    NAME.scope(name, work)
}

/// Who has asked for the work of this task.
pub fn current() -> Author {
    Author {
        name: NAME.try_with(String::clone).unwrap_or_default(),
        at: walrus_host::clock::wall().into(),
    }
}
