//! What feature level 5 has added to the data: late writes, names, user groups, timelines and the
//! quarantine.

use anyhow::{Result, ensure};
use walrus_testing::wait::eventually;
use walrus_tests::{NodeSettings, released::V0_5};

use super::{Data, in_own_network, prints};

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn batches_that_only_the_log_of_version_0_5_has_open_whole() -> Result<()> {
    in_own_network(|| {
        let data = Data::unpack(V0_5, "late")?;
        let cluster = data.open(NodeSettings::default())?;
        for (line, part) in [
            ("config get cluster.name", "harbour"),
            ("acl list", "Group:payments"),
            ("timeline billing --since 3650d", "mailer"),
        ] {
            let printed = prints(&cluster, line)?;
            ensure!(printed.contains(part), "{line}: {printed}");
        }
        Ok(())
    })
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn the_quarantine_of_version_0_5_gives_its_records_back() -> Result<()> {
    let data = Data::unpack(V0_5, "quarantine")?;
    let cluster = data.open(NodeSettings::default())?;
    prints(&cluster, "quarantine recover orders --to orders --yes")?;
    let all: String = (1..=150).map(|number| format!("order {number}\n")).collect();
    eventually("all records", || {
        let read = prints(&cluster, "consume orders")?;
        ensure!(read == all, "{read}");
        Ok(())
    })
}
