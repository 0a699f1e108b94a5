//! The table of `docs/kafka.md`, written from the table of served APIs. To renew it:
//! `WALRUS_DOCS=write cargo test -p walrus-wire the_docs`.

use std::fmt::Write as _;

use walrus_testing::docs;
use walrus_wire::Api;

#[test]
fn the_docs_have_every_api() {
    let mut table = "| Key | API | Versions |\n|---|---|---|\n".to_owned();
    for api in Api::ALL {
        let served = api.served();
        let versions = if served.min == served.max {
            served.min.to_string()
        } else {
            format!("{} to {}", served.min, served.max)
        };
        writeln!(table, "| {} | {api:?} | {versions} |", api.key()).unwrap();
    }
    docs::check("kafka.md", &[("apis", table)]);
}
