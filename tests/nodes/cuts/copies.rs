//! Topics that take their records from the bucket.

use anyhow::{Result, ensure};
use walrus_testing::wait::eventually;
use walrus_tests::folder;

use super::{
    TOPIC, Writer, add_bucket, affected, commit, expect_committed, expect_keys, roll_into_bucket,
    start,
};

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_transaction_that_is_open_at_a_fork_does_not_join_the_next_one() -> Result<()> {
    let folder = folder()?;
    let cluster = start(folder.path(), 1, 1, "")?;
    add_bucket(&cluster, folder.path())?;
    let writer = Writer::transactional(&cluster, "writer")?;
    writer.begin(TOPIC, "aborted")?;
    roll_into_bucket(&cluster)?;
    let plan = cluster.ctl_json(&["topic", "fork", TOPIC, "copy", "--plan"])?;
    ensure!(affected(&plan) == ["null unknown"], "{plan}");
    cluster.ctl(&["topic", "fork", TOPIC, "copy", "--yes"])?;
    writer.abort()?;
    writer.begin("copy", "committed")?;
    writer.commit()?;
    expect_keys(&cluster, "copy", &["committed"])
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_topic_that_is_brought_back_has_the_positions_of_its_readers() -> Result<()> {
    let folder = folder()?;
    let mut cluster = start(folder.path(), 1, 1, "")?;
    add_bucket(&cluster, folder.path())?;
    let writer = Writer::plain(&cluster)?;
    for key in ["first", "second"] {
        writer.write(TOPIC, key)?;
    }
    drop(writer);
    roll_into_bucket(&cluster)?;
    commit(&cluster, "behind", 1)?;
    commit(&cluster, "ahead", 9)?;
    eventually("a snapshot with the topic", || {
        let plan = cluster.ctl_json(&["topic", "fork", TOPIC, "copy", "--at", "1s", "--plan"])?;
        ensure!(plan["plan"]["topics"][0]["partitions"][0]["end"] == 2, "{plan}");
        Ok(())
    })?;
    cluster.ctl(&["topic", "delete", TOPIC, "--yes"])?;
    cluster.node_mut(1).kill()?;
    cluster.node_mut(1).restart()?;

    let plan = cluster.ctl_json(&["topic", "undelete", TOPIC, "--as", "back", "--plan"])?;
    ensure!(affected(&plan) == ["ahead 9", "behind 1"], "{plan}");
    cluster.ctl(&["topic", "undelete", TOPIC, "--as", "back", "--yes"])?;
    expect_committed(&cluster, "behind", "back", 1)?;
    expect_committed(&cluster, "ahead", "back", 2)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn the_plan_of_a_restore_names_open_transactions_and_the_groups_that_go_back() -> Result<()> {
    let folder = folder()?;
    let cluster = start(folder.path(), 1, 1, "")?;
    add_bucket(&cluster, folder.path())?;
    let writer = Writer::transactional(&cluster, "writer")?;
    writer.begin(TOPIC, "open")?;
    commit(&cluster, "behind", 0)?;
    commit(&cluster, "ahead", 9)?;
    let url = format!("file://{}/bucket", folder.path().display());
    eventually("the tails", || {
        let named = affected(&cluster.ctl_json(&["cluster", "restore", &url, "--plan"])?);
        ensure!(named == ["ahead 9", "null unknown"], "the plan names {named:?}");
        Ok(())
    })
}
