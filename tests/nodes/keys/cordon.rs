//! `cordoned.log.dirs`, on a node with two disks.

use anyhow::{Result, ensure};
use walrus_testing::wait::eventually;
use walrus_tests::NodeSettings;
use walrus_wire::kafka_protocol::messages::{
    DescribeLogDirsRequest, IncrementalAlterConfigsRequest,
    describe_log_dirs_response::DescribeLogDirsResult,
    incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig},
};

use super::{World, exchange, requests::text, start_with};

const BROKER: i8 = 4;

/// Returns the message of the error, or an empty one.
fn cordon(world: &World, broker: &str, paths: &str) -> Result<String> {
    let config = AlterableConfig::default().with_name(text("cordoned.log.dirs"));
    let resource = AlterConfigsResource::default()
        .with_resource_type(BROKER)
        .with_resource_name(text(broker))
        .with_configs(vec![config.with_value(Some(text(paths)))]);
    let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
    let response = exchange(world, 1, &request)?;
    Ok(response.responses[0].error_message.as_deref().unwrap_or_default().to_owned())
}

fn disks(world: &World) -> Result<Vec<DescribeLogDirsResult>> {
    Ok(exchange(world, 5, &DescribeLogDirsRequest::default().with_topics(None))?.results)
}

#[test]
fn a_cordoned_disk_loses_its_open_segments_and_the_last_disk_cannot_be_cordoned() -> Result<()> {
    let second = tempfile::tempdir()?;
    let settings = format!("storage: {{more-data-dirs: [{:?}]}}", second.path());
    let (_directory, world) = start_with(NodeSettings::with(&settings))?;
    let node = world.node.id().to_string();
    let path = disks(&world)?[1].log_dir.to_string();
    for (broker, paths, why) in [
        ("", path.as_str(), "one broker"),
        (&node, "/nowhere", "no disk of"),
        (&node, "*", "walrusctl node drain"),
    ] {
        let message = cordon(&world, broker, paths)?;
        ensure!(message.contains(why), "{paths}: {message}");
    }

    let expect_partitions = |expected: [(bool, usize); 2]| {
        eventually("the partitions of each disk", || {
            let disks = disks(&world)?;
            let found = disks.iter().map(|disk| {
                (disk.is_cordoned, disk.topics.iter().map(|topic| topic.partitions.len()).sum())
            });
            ensure!(found.eq(expected), "{disks:?}");
            Ok(())
        })
    };
    expect_partitions([(false, 1), (false, 1)])?;
    assert_eq!(cordon(&world, &node, &path)?, "");
    expect_partitions([(false, 2), (true, 0)])
}
