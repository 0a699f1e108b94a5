//! `walrusctl why`.

use walrus_admin_api::{finding::Object, printable, why::Why};
use walrus_admin_client::Client;

use crate::{failure::Failure, out::Console};

pub(super) async fn run(
    object: &Object,
    client: &Client,
    console: &Console,
) -> Result<(), Failure> {
    let why: Why = client.get(&object.path()).await?;
    console.show(&why, |Why { cause, evidence }| {
        let mut lines = vec![cause.message.clone()];
        lines.extend(evidence.iter().map(|line| format!("  {line}")));
        lines.extend(cause.next.iter().map(|next| format!("next: {next}")));
        lines.iter().map(|line| printable(line) + "\n").collect()
    })
}
