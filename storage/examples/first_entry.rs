//! Appends an entry and reads it back: the example of the README.
//!
//! `cargo run -p walrus-storage --example first_entry`

#![expect(clippy::print_stdout, reason = "an example shows what it does")]

use walrus_storage::{Walrus, WalrusError};

fn main() -> Result<(), WalrusError> {
    let log = Walrus::builder().data_dir("shop-data").open()?;

    let offset = log.append_for_topic("orders", b"two teapots")?;
    println!("stored at offset {offset}");

    while let Some(entry) = log.read_next("orders", true)? {
        println!("{}: {}", entry.offset, String::from_utf8_lossy(&entry.data));
    }
    log.close()
}
