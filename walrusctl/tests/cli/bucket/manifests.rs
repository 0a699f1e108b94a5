//! Everything that reads a chain works when its old segments are listed in manifests.

use super::*;

const SEGMENTS: usize = 40;

fn values(world: &World, topic: &str) -> Result<Vec<String>> {
    let read = reading::committed(&world.cluster.client(), topic, 1)?;
    Ok(read.into_iter().filter_map(|record| record.value).collect())
}

fn manifests(world: &World) -> Vec<PathBuf> {
    let mut all = world.objects("seg");
    all.retain(|path| path.to_string_lossy().contains(".4294967295."));
    all
}

/// Each segment has a record and its marker; every third is aborted. Returns the committed values.
fn folded() -> Result<(World, Vec<String>)> {
    let world = World::new(1, NO_TAILS)?;
    world.ctl("topic create t -p 1 --set remote.storage.enable=true --set local.retention.bytes=1 --set message.timestamp.type=LogAppendTime")?.text()?;
    let address = world.cluster.node(1).client_address();
    let mut producer = RawProducer::init(address, "writer", "t", false, 60_000)?;
    for (number, end) in (0..SEGMENTS).zip((2..).step_by(2)) {
        ensure!(producer.add()? == 0 && producer.send("key", &number.to_string())? == 0);
        ensure!(producer.end(number % 3 > 0)? == 0);
        until("its marker", || {
            offsets::listed(address, "t", -1).is_ok_and(|listed| listed == end)
        })?;
        world.ctl("rollover t --yes --wait")?.text()?;
    }
    until("two manifests", || manifests(&world).len() == 2)?;
    world.until_planned("t", 80)?;
    let committed = (0..SEGMENTS).filter(|number| number % 3 > 0);
    Ok((world, committed.map(|number| number.to_string()).collect()))
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_new_bucket_gets_the_manifests_and_their_segments() -> Result<()> {
    let (world, committed) = folded()?;
    world.ctl(&format!("bucket replace {}-new --yes", world.url()))?.text()?;
    fs::rename(world.bucket(), world.folder.path().join("away"))?;
    assert_eq!(values(&world, "t")?, committed);
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn reads_lookups_forks_restores_and_retention_find_the_segments() -> Result<()> {
    let (mut world, committed) = folded()?;
    let address = world.cluster.node(1).client_address();
    assert_eq!(values(&world, "t")?, committed);
    let chain = world.ctl("segment chain t/0 -o json")?.json()?;
    let items = chain["items"].as_array().context("a list")?;
    assert_eq!((items.len(), &chain["segments"]), (SEGMENTS + 1, &(SEGMENTS + 1).into()));
    let record = world.ctl("consume t --partition 0 --from 44 --count 1 --format json")?.json()?;
    assert_eq!(offsets::listed(address, "t", record["timestamp"].as_i64().context("a time")?)?, 44);
    world.ctl("bucket verify --all")?.text()?;

    world.ctl("topic fork t copy --yes")?.text()?;
    world.ctl("topic delete t --yes")?.text()?;
    world.ctl("topic undelete t --yes")?.text()?;
    assert_eq!(values(&world, "t")?, committed);
    world.ctl("topic delete t --yes --purge")?.text()?;
    world.until_planned("copy", 80)?;
    world.lose_all(NO_TAILS)?;
    world.restore(" --verify --hold-retention 1s")?;
    assert_eq!(values(&world, "copy")?, committed);

    let bytes: u64 =
        items[25..SEGMENTS].iter().filter_map(|segment| segment["bytes"].as_u64()).sum();
    world.ctl(&format!("topic alter copy --set retention.bytes={bytes} --yes"))?.text()?;
    until("retention", || offsets::listed(address, "copy", -2).is_ok_and(|start| start == 50))?;
    assert_eq!(values(&world, "copy")?, committed[16..]);
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_damaged_manifest_is_an_error_and_a_fork_gets_its_records_back() -> Result<()> {
    let (world, committed) = folded()?;
    flip(&manifests(&world)[0])?;
    let read = || fetch(world.cluster.node(1).client_address(), "t", 10, false);
    until("an error", || read().is_ok_and(|answer| answer.error_code != 0))?;
    fails(&world.ctl("bucket verify")?, "damaged")?;
    world.ctl("topic fork t copy --yes")?.text()?;
    assert_eq!(values(&world, "copy")?, committed);
    Ok(())
}
