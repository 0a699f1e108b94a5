//! The data directory, and what an earlier container has left there.

use walrus_host::fs;
use walrus_types::NodeId;

use super::given::{DATA_DIRECTORY, Given, text_of};
use crate::import::translation::Translation;

const DEFAULT: &str = "/var/lib/redpanda/data";
/// Redpanda keeps its metadata and its topics in these directories.
const OF_REDPANDA: [&str; 2] = ["redpanda", "kafka"];

/// Sets the data directory. Returns the id of the node whose data is there, if it is only one.
pub(super) fn translate(translation: &mut Translation, given: &mut Given) -> Option<NodeId> {
    let chosen =
        given.take(DATA_DIRECTORY).and_then(|entry| Some((text_of(&entry.value)?, entry.label)));
    let (directory, label) =
        chosen.unwrap_or_else(|| (DEFAULT.into(), "Redpanda's default".into()));
    translation.set("node.data-dir", &directory, &label);
    let mut ids = Vec::new();
    let mut has_redpandas_data = false;
    // If the directory cannot be listed, the start of the node fails with a better error.
    for entry in fs::read_dir(&directory).into_iter().flatten().flatten() {
        let name = entry.file_name();
        let name = name.to_string_lossy();
        has_redpandas_data |= OF_REDPANDA.contains(&&*name);
        if let Some(Ok(id)) = name.strip_prefix("node_").map(str::parse::<NodeId>) {
            ids.push(id);
        }
    }
    if has_redpandas_data {
        let remark = "it has data of Redpanda, which Walrus neither reads nor changes, so this node \
                      does not have those topics; to copy them from a running Redpanda, see \
                      walrusctl link --help";
        translation.remark(&directory, remark);
    }
    if let [id] = ids[..] { Some(id) } else { None }
}
