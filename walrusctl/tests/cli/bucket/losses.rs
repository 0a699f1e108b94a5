//! What the store loses is reported, and there is always a way to continue.

use walrus_types::batch::BatchHeader;

use super::*;

const TIERED: &str = "--set remote.storage.enable=true --set local.retention.bytes=1";

/// Topic `t` has the records a to d in a segment each. Only the last one is on the node too.
fn tiered(settings: &str) -> Result<World> {
    let world = World::new(1, settings)?;
    world.ctl(&format!("topic create t -p 1 {TIERED}"))?.text()?;
    ["a", "b", "c", "d"].iter().try_for_each(|line| world.seal_with("t", line))?;
    world.until_planned("t", 4)?;
    until("the tiering", || world.status()["only_stored"]["segments"] == 3)?;
    until("their deletion from the node", || files::files(&world.cluster, 1).len() <= 6)?;
    Ok(world)
}

fn health(world: &World) -> Result<String> {
    Ok(world.ctl("cluster health")?.out)
}

fn until_health(world: &World, text: &str) -> Result<()> {
    eventually(text, || {
        let health = health(world)?;
        ensure!(health.contains(text), "{health}");
        Ok(())
    })
}

/// Makes the bucket unreachable, by putting a file in the place of its directory.
fn take_bucket_away(world: &World) -> Result<()> {
    fs::rename(world.bucket(), world.folder.path().join("away"))?;
    Ok(fs::write(world.bucket(), "not a folder")?)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_missing_segment_is_a_finding_from_the_first_read_until_it_is_back_or_skipped() -> Result<()> {
    let world = tiered("sample-ms: 0")?;
    fails(&world.ctl("bucket skip t/0 --yes")?, "can be read")?;
    let object = &world.objects("seg")[1];
    let kept = world.folder.path().join("kept");
    fs::rename(object, &kept)?;
    let read = || fetch(world.cluster.node(1).client_address(), "t", 1, false);
    until("an error", || read().is_ok_and(|answer| answer.error_code == KAFKA_STORAGE_ERROR))?;
    let name = object.strip_prefix(world.bucket())?.display().to_string();
    for said in [health(&world)?, world.ctl("bucket status")?.text()?, world.cluster.node(1).log()]
    {
        ensure!(said.contains("offsets 1 to 1 of t/0") && said.contains(&name), "{said}");
    }
    fs::rename(&kept, object)?;
    until_health(&world, "OK")?;

    fs::remove_file(object)?;
    fails(&world.ctl("bucket verify")?, "bucket skip")?;
    until_health(&world, "bucket skip t/0")?;
    let plan = world.ctl("bucket skip t/0 --dry-run")?.text()?;
    ensure!(plan.contains("of which 1 can still be read"));
    world.ctl("bucket skip t/0 --yes")?.text()?;
    assert_eq!(world.ctl("consume t")?.text()?, "c\nd\n");
    until_health(&world, "OK")
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_truncated_segment_is_a_finding_and_can_be_skipped() -> Result<()> {
    let world = tiered("sample-ms: 20")?;
    fs::write(&world.objects("seg")[1], "")?;
    until_health(&world, "offsets 1 to 1 of t/0")?;
    world.ctl("bucket skip t/0 --yes")?.text()?;
    assert_eq!(world.ctl("consume t")?.text()?, "c\nd\n");
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn samples_find_what_nobody_reads_and_a_replica_is_uploaded_again() -> Result<()> {
    let world = tiered("sample-ms: 20")?;
    let objects = world.objects("seg");
    fs::remove_file(&objects[0])?;
    fs::remove_file(&objects[3])?;
    until_health(&world, "offsets 0 to 0 of t/0")?;
    until("the second upload", || objects[3].is_file()).map(drop)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_lost_claim_is_taken_again_but_not_from_a_restored_cluster() -> Result<()> {
    let mut world = tiered("")?;
    world.objects("claims").iter().try_for_each(fs::remove_file)?;
    until("the claim", || world.objects("claims").len() == 1)?;
    let mut old = world.lose_all("")?;
    world.restore("")?;
    let folders = || world.objects("meta").chunk_by(|a, b| a.parent() == b.parent()).count();
    until("a snapshot of the restored cluster", || folders() == 2)?;
    world.cluster.node_mut(1).kill()?;
    world.objects("claims").iter().try_for_each(fs::remove_file)?;
    old.node_mut(1).restart()?;
    fails(&world.ctl("bucket check")?, "taken it over")?;
    ensure!(world.objects("claims").is_empty());
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn verify_has_every_leader_upload_again_what_lost_tails_had() -> Result<()> {
    let world = World::new(3, "tail-ms: 100")?;
    world.ctl("topic create t --partitions 3")?.text()?;
    for partition in 0..3 {
        world.feed(&format!("produce t/{partition}"), "a")?.text()?;
    }
    let plan = format!("cluster restore {} --plan -o json", world.url());
    let until_ends = |expected: [i64; 3]| {
        eventually("the records in the bucket", || {
            let ends = ends(&world.ctl(&plan)?.json()?, "t");
            ensure!(ends == expected, "the plan has the ends {ends:?}");
            Ok(())
        })
    };
    until_ends([1, 1, 1])?;
    let intact = world.ctl("bucket verify")?.text()?;
    ensure!(!intact.contains("has lost") && !intact.contains("not checked"), "{intact}");

    // Only partition 0 gets a later tail, which shows a gap. The others leave no trace.
    world.objects("tails").iter().try_for_each(fs::remove_file)?;
    world.feed("produce t/0", "b")?.text()?;
    until("the next tail", || !world.objects("tails").is_empty())?;
    let said = world.ctl("bucket verify")?.text()?;
    ensure!(said.contains("uploads them again"), "{said}");
    until_ends([2, 1, 1])
}

/// Topic `t` has a record in an uploaded segment, and one in a tail.
fn sealed_and_open() -> Result<World> {
    let world = World::new(1, "tail-ms: 100, sample-ms: 0")?;
    world.ctl("topic create t --partitions 1")?.text()?;
    world.seal_with("t", "sealed")?;
    world.feed("produce t", "open")?.text()?;
    until("the upload", || world.status()["stored"]["segments"] == 1)?;
    world.until_planned("t", 2)?;
    Ok(world)
}

/// When the status says that all is uploaded, a restore must get both records back.
fn is_complete_again(world: &World) -> Result<()> {
    tool::until_said(world.cluster.node(1), "bucket status", "All records")?;
    let plan = world.ctl(&format!("cluster restore {} --plan -o json", world.url()))?.json()?;
    let restored = &plan["plan"]["topics"][0]["partitions"][0];
    ensure!(restored["start"] == 0 && restored["end"] == 2, "{plan}");
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn an_emptied_bucket_is_filled_again_after_a_check() -> Result<()> {
    let world = sealed_and_open()?;
    fs::rename(world.bucket(), world.folder.path().join("away"))?;
    fs::create_dir_all(world.bucket())?;
    world.ctl("bucket check")?.text()?;
    is_complete_again(&world)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_node_that_takes_a_lost_claim_again_also_uploads_what_was_lost_with_it() -> Result<()> {
    let world = sealed_and_open()?;
    for area in ["seg", "tails", "meta", "claims"] {
        world.objects(area).iter().try_for_each(fs::remove_file)?;
    }
    until("the claim", || world.objects("claims").len() == 1)?;
    is_complete_again(&world)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn segments_that_only_an_emptied_bucket_had_are_a_finding_after_a_check() -> Result<()> {
    let world = tiered("sample-ms: 0")?;
    fs::rename(world.bucket(), world.folder.path().join("away"))?;
    fs::create_dir_all(world.bucket())?;
    world.ctl("bucket check")?.text()?;
    until_health(&world, "bucket skip t/0")
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_bucket_is_replaced_under_load_and_the_old_one_is_not_needed_again() -> Result<()> {
    let world = World::new(3, "tail-ms: 200")?;
    let writing = Load::start(&world.cluster, "orders", 1)?;
    world.ctl(&format!("topic alter orders {TIERED} --yes"))?.text()?;
    until("the tiering", || world.status()["only_stored"]["segments"].as_u64() >= Some(10))?;
    world.ctl(&format!("bucket replace {}-new --yes", world.url()))?.text()?;
    writing.goes_on("with the new bucket")?;
    take_bucket_away(&world)?;
    assert_eq!(writing.verify(&world.cluster.client())?.below_log_start, 0);
    until("the uploads", || world.status()["waiting"]["segments"] == 0)?;
    let verified = world.ctl("bucket verify --all")?.text()?;
    ensure!(!verified.contains("it is missing"), "{verified}");
    until_health(&world, "OK")
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_lost_bucket_is_removed_only_by_giving_up_its_records() -> Result<()> {
    let world = tiered("")?;
    take_bucket_away(&world)?;
    fails(&world.ctl(&format!("bucket replace {}-new --yes", world.url()))?, "stays in use")?;
    fails(&world.ctl("bucket remove --yes")?, "is tiered")?;
    world.ctl("topic alter t --set remote.storage.enable=false --yes")?.text()?;
    fails(&world.ctl("bucket remove --yes")?, "--discard")?;
    let plan = world.ctl("bucket remove --discard --dry-run")?.text()?;
    ensure!(plan.contains("t loses its oldest 3 offsets"));
    world.ctl("bucket remove --discard --yes")?.text()?;
    assert_eq!(world.ctl("consume t")?.text()?, "d\n");
    until_health(&world, "OK")?;
    fs::remove_file(world.bucket())?;
    world.ctl(&format!("bucket add {}", world.url()))?.text()?;
    world.until_planned("t", 4)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn restored_and_forked_partitions_take_writes_while_the_store_is_down() -> Result<()> {
    let mut world = tiered("")?;
    world.lose_all("")?;
    world.restore("")?;
    world.ctl("topic fork t f --yes")?.text()?;
    world.cluster.node_mut(1).kill()?;
    take_bucket_away(&world)?;
    world.cluster.node_mut(1).restart()?;
    for topic in ["t", "f"] {
        world.seal_with(topic, "e")?;
        assert_eq!(world.ctl(&format!("consume {topic} --from 4"))?.text()?, "e\n");
    }
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn an_only_replica_that_is_missing_or_short_is_completed_from_the_bucket() -> Result<()> {
    let mut world = World::new(1, NO_TAILS)?;
    world.ctl("topic create t --partitions 1")?.text()?;
    world.seal_with("t", "a")?;
    world.feed("produce t", "b")?.text()?;
    world.seal_with("t", "c")?;
    world.until_planned("t", 3)?;
    world.cluster.node_mut(1).terminate()?;

    let segments = files::files(&world.cluster, 1);
    let path_at = |base: u64| {
        let segment = segments.keys().find(|(_, first, _)| *first == base);
        segment.map(|segment| files::path(&world.cluster, 1, segment)).context("it has a file")
    };
    let missing = path_at(0)?;
    let short = path_at(1)?;
    let one_batch = fs::read(&missing)?;
    let two_batches = fs::read(&short)?;
    fs::remove_file(&missing)?;
    let first_bytes = BatchHeader::parse(&two_batches)?.batch_bytes;
    fs::write(&short, &two_batches[..first_bytes])?;

    world.cluster.node_mut(1).restart()?;
    eventually("the records from the bucket", || {
        ensure!(fs::read(&missing)? == one_batch && fs::read(&short)? == two_batches);
        Ok(())
    })?;
    until_health(&world, "OK")
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn an_object_that_is_put_back_is_not_given_up_and_is_used_again() -> Result<()> {
    let mut world = World::new(1, NO_TAILS)?;
    world.ctl("topic create t --partitions 1")?.text()?;
    world.seal_with("t", "a")?;
    world.seal_with("t", "b")?;
    until("the uploads", || world.status()["stored"]["segments"] == 2)?;
    world.cluster.node_mut(1).terminate()?;

    let segments = files::files(&world.cluster, 1);
    let first = segments.keys().find(|(_, base, _)| *base == 0).context("it has a file")?;
    fs::remove_file(files::path(&world.cluster, 1, first))?;
    let object = &world.objects("seg")[0];
    let kept = world.folder.path().join("kept");
    fs::rename(object, &kept)?;
    world.cluster.node_mut(1).restart()?;
    eventually("the missing object in the status", || {
        world.ctl("bucket verify")?;
        ensure!(world.status()["stored"]["segments"] == 1);
        Ok(())
    })?;

    fs::rename(&kept, object)?;
    fails(&world.ctl("segment give-up t/0 --confirm=t/0")?, "the bucket has the offsets of t/0")?;
    eventually("the recorded upload", || {
        world.ctl("bucket verify")?;
        ensure!(world.status()["stored"]["segments"] == 2);
        Ok(())
    })
}
