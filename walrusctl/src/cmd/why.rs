//! `walrusctl why`: shows the cause that the cluster finds for the state of an object.

use walrus_admin_api::{finding::Object, printable, why::Why};
use walrus_admin_client::Client;

use crate::{failure::Failure, out::Console};

pub(super) async fn run(
    object: &Object,
    client: &Client,
    console: &Console,
) -> Result<(), Failure> {
    let why: Why = client.get(&object.path()).await?;
    console.show(&why, text)
}

fn text(why: &Why) -> String {
    let mut text = format!("{}\n", printable(&why.cause.message));
    for line in &why.evidence {
        text += &format!("  {}\n", printable(line));
    }
    if let Some(next) = &why.cause.next {
        text += &format!("next: {}\n", printable(next));
    }
    text
}
