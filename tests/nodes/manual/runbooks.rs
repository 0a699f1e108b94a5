//! The commands of the runbooks, each in its incident. No acknowledged record is lost on the way.

use walrus_tests::{
    Cluster,
    load::{self, Load},
};

use super::*;

/// These nodes have the real lease.
mod timing {
    use super::*;

    #[test]
    #[ignore = "takes seconds: .ci/run runs it"]
    fn each_runbook_ends_its_incident() -> Result<()> {
        let folder = folder()?;
        let pages = pages()?;
        let blocks = pages["docs/runbooks.md"].iter().chain(&pages["docs/recovery.md"]);
        let mut scripts =
            blocks.filter(|block| block.info == "sh runbook").map(|block| &block.text);
        let mut next = |cluster: &Cluster| {
            let script = scripts.next().context("one more block")?;
            let node = cluster.node(3);
            let script = script.replace("/var/lib/walrus", &node.data_dir().to_string_lossy());
            run(&script, node.admin_address()).with_context(|| cluster.last_words())
        };
        let mut cluster = Cluster::start_each(folder.path(), 4, |id| {
            let rack = if id < 3 {
                "a"
            } else if id == 3 {
                "b"
            } else {
                "c"
            };
            NodeSettings::default()
                .real_lease()
                .env("WALRUS_MAX_SEGMENT_ENTRIES", 200)
                .flag("--rack", rack)
        })?;
        cluster.ctl(&["cluster", "health", "--wait"])?;
        let load = Load::with_rate(&cluster.client(), "orders", 3, 1_000)?;
        load.until_more(2_000)?;
        let (history, topics) = load.stop()?;

        // A full disk.
        next(&cluster)?;
        // A lost disk.
        cluster.node_mut(2).kill()?;
        fs::remove_dir_all(cluster.node(2).data_dir())?;
        next(&cluster)?;
        cluster.node_mut(2).restart()?;
        next(&cluster)?;
        // A lost zone.
        cluster.node_mut(4).kill()?;
        next(&cluster)?;
        // A lost quorum.
        cluster.kill(1..=3)?;
        next(&cluster)?;
        cluster.node_mut(3).restart()?;
        ensure!(scripts.next().is_none(), "a block of the runbooks was not run");
        load::read(&cluster.node(3).cluster(), &topics, &history).map(drop)
    }
}
