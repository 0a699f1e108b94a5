//! One lost or damaged object costs its own partition some records, and fails nothing.

use super::*;

fn compacted_files(world: &World, extension: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut folders = vec![world.cluster.node(1).data_dir().to_owned()];
    while let Some(folder) = folders.pop() {
        for path in fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path()) {
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            if path.is_dir() {
                folders.push(path);
            } else if name.contains(".r") && name.ends_with(extension) {
                found.push(path);
            }
        }
    }
    found
}

/// Topic `t` has one compacted segment with the key `a`, and the bucket has it too.
fn compacted() -> Result<World> {
    let world = World::new(1, NO_TAILS)?;
    let configs = "--set cleanup.policy=compact --set min.cleanable.dirty.ratio=0";
    world.ctl(&format!("topic create t -p 1 {configs}"))?.text()?;
    let address = world.cluster.node(1).client_address();
    let mut producer = RawProducer::init(address, "writer", "t", false, 60_000)?;
    ensure!(producer.add()? == 0 && producer.send("a", "1")? == 0 && producer.end(true)? == 0);
    until("its marker", || offsets::listed(address, "t", -1).is_ok_and(|end| end == 2))?;
    world.ctl("rollover t --yes --wait")?.text()?;
    until("the compaction", || compacted_files(&world, ".state").len() == 1)?;
    until("both revisions", || {
        revisions(&world).len() == 1 && world.status()["waiting"]["segments"] == 0
    })?;
    Ok(world)
}

/// The objects of compacted segments.
fn revisions(world: &World) -> Vec<PathBuf> {
    let mut objects = world.objects("seg");
    objects.retain(|path| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        name.split('.').nth(2) != Some("0")
    });
    objects
}

fn flip_end(path: &Path) -> Result<()> {
    let mut bytes = fs::read(path)?;
    let in_footer = bytes.len() - 20;
    bytes[in_footer] ^= 1;
    Ok(fs::write(path, bytes)?)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_damaged_footer_ends_its_partition_and_the_plan_names_the_offsets() -> Result<()> {
    let mut world = World::new(1, NO_TAILS)?;
    world.ctl("topic create t -p 1")?.text()?;
    ["a", "b", "c"].iter().try_for_each(|line| world.seal_with("t", line))?;
    world.until_planned("t", 3)?;
    world.lose_all(NO_TAILS)?;
    flip_end(&world.objects("seg")[2])?;
    let restored = world.restore("")?;
    ensure!(restored["notes"].to_string().contains("Offsets 2 to 2 of t/0"), "{restored}");
    world.feed("produce t", "new")?.text()?;
    assert_eq!(world.ctl("consume t")?.text()?, "a\nb\nnew\n");
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_damaged_tail_ends_its_partition_and_the_plan_names_the_offsets() -> Result<()> {
    let mut world = World::new(1, "tail-ms: 100")?;
    world.ctl("topic create t -p 1")?.text()?;
    world.feed("produce t", "a")?.text()?;
    world.until_planned("t", 1)?;
    world.feed("produce t", "b")?.text()?;
    world.until_planned("t", 2)?;
    world.lose_all(NO_TAILS)?;
    flip(world.objects("tails").last().context("a tail")?)?;
    let restored = world.restore("")?;
    ensure!(restored["notes"].to_string().contains("Offsets 1 to 1 of t/0"), "{restored}");
    assert_eq!(world.ctl("consume t")?.text()?, "a\n");
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_damaged_claim_and_an_empty_snapshot_fail_no_restore() -> Result<()> {
    let mut world = World::new(1, NO_TAILS)?;
    world.ctl("topic create t -p 1")?.text()?;
    world.seal_with("t", "a")?;
    world.until_planned("t", 1)?;
    world.lose_all(NO_TAILS)?;
    fs::write(&world.objects("claims")[0], "damaged")?;
    let newest = world.objects("meta").pop().context("a snapshot")?;
    fs::write(newest.with_file_name("09999999999999999999"), "")?;
    world.restore("")?;
    assert_eq!(world.ctl("consume t")?.text()?, "a\n");
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn the_original_replaces_a_compacted_segment_that_the_bucket_has_lost() -> Result<()> {
    let world = compacted()?;
    fs::remove_file(&revisions(&world)[0])?;
    world.ctl("topic fork t copy --yes")?.text()?;
    assert_eq!(reading::committed(&world.cluster.client(), "copy", 1)?.len(), 1);
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn the_only_state_file_of_a_compacted_segment_is_healed_from_the_bucket() -> Result<()> {
    let mut world = compacted()?;
    world.cluster.node_mut(1).terminate()?;
    let path = compacted_files(&world, ".state").pop().context("a state file")?;
    let intact = fs::read(&path)?;
    flip_end(&path)?;
    world.cluster.node_mut(1).restart()?;
    assert_eq!(reading::committed(&world.cluster.client(), "t", 1)?.len(), 1);
    until("the healing", || fs::read(&path).is_ok_and(|now| now == intact)).map(drop)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_partition_goes_on_without_any_copy_of_a_state_and_health_says_so() -> Result<()> {
    let mut world = compacted()?;
    world.ctl("bucket remove --yes")?.text()?;
    world.cluster.node_mut(1).terminate()?;
    flip_end(&compacted_files(&world, ".state")[0])?;
    fs::write(&compacted_files(&world, ".index")[0], "damaged")?;
    world.cluster.node_mut(1).restart()?;
    let address = world.cluster.node(1).client_address();
    assert_eq!(reading::committed(&world.cluster.client(), "t", 1)?.len(), 1);
    let mut producer = RawProducer::init(address, "writer", "t", false, 60_000)?;
    ensure!(producer.add()? == 0 && producer.send("b", "2")? == 0 && producer.end(true)? == 0);
    world.cluster.node(1).admin().until_contains("/v1/cluster/health", "producer_state_lost")?;
    let index = compacted_files(&world, ".index").pop().context("an index")?;
    until("a new index", || fs::read(&index).is_ok_and(|now| now.starts_with(b"WLIX"))).map(drop)
}
