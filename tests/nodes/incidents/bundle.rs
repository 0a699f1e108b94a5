//! What is left of an incident afterwards: the journal, the history, and a bundle.

use std::{fs, process::Command, time::SystemTime};

use anyhow::{Context as _, Result, ensure};
use walrus_testing::{process, wait::eventually};
use walrus_tests::{NodeSettings, lab};
use walrus_types::{TimestampMs, time::Utc};

use super::{
    PROGRAMS,
    outlets::{self, Told},
    world::{CONTENT, Reads, World},
};

const PASSWORD: &str = "a-password-of-alice";

/// Returns the secrets.
fn change_everything(world: &mut World) -> Result<Vec<String>> {
    world.consume("billing", Reads::All)?;
    world.ctl("consume orders --group readers -n 1")?;
    world.quota(Some(1e9))?;
    for command in [
        "topic create old --set retention.ms=1000",
        "topic alter old --set retention.ms=2000 --yes",
        "topic delete old --yes",
        "acl allow alice read topic:orders",
        "group reset readers --to earliest --yes",
        "group delete readers --yes",
    ] {
        world.ctl(command)?;
    }
    fs::write(world.path("password"), PASSWORD)?;
    world.ctl("user create alice --password-file password")?;
    let token = world.ctl("-q token create scraper --role viewer")?;
    let token = token.split_whitespace().max_by_key(|word| word.len()).context("no token")?;
    Ok([CONTENT, PASSWORD, token].map(str::to_owned).into())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn an_incident_is_seen_after_a_restart_and_without_a_cluster_and_shows_no_secret() -> Result<()> {
    lab::inside(&PROGRAMS, || {
        let mut world = World::start(NodeSettings::default())?;
        let secrets = change_everything(&mut world)?;
        world.cluster.node_mut(3).kill()?;
        outlets::agree(&world, Told::Cause("degraded", "node_fenced", "n3"))?;
        // Coordinators measure their groups from time to time, and one may be new.
        eventually("the group in a bundle", || {
            drop(fs::remove_file(world.path("night.tar.gz")));
            world.ctl("bundle night.tar.gz")?;
            let shown = replay(&world, "groups")?;
            ensure!(shown.contains("billing"), "{shown}");
            Ok(())
        })?;
        let Utc { hour, minute, second, .. } =
            TimestampMs(TimestampMs::from(SystemTime::now()).0 + 1_000).into();
        world.end_clients()?;
        world.cluster.kill([1, 2])?;

        for (screen, words) in
            [("overview", "n3 is fenced"), ("groups", "billing"), ("topics", "checkout")]
        {
            let shown = replay(&world, screen)?;
            ensure!(shown.contains(words), "{shown}");
        }
        let all = unpacked(&world)?;
        for there in ["wal-ring-bytes", "walrus_topic_size_bytes", "\"every_ms\"", " INFO ", "n3: "]
        {
            ensure!(all.contains(there), "the bundle lacks {there}");
        }
        for secret in &secrets {
            ensure!(!all.contains(secret), "the bundle has {secret}");
        }

        world.restart()?;
        world.delete_groups(&["billing"])?;
        // Health has a note while nodes without a login ignore these.
        world.ctl("acl remove alice read topic:orders --yes")?;
        world.ctl("user delete alice --yes")?;
        outlets::agree(&world, Told::Nothing)?;
        let shown = world
            .run("walrus-tui", &format!("--at {hour}:{minute:02}:{second:02} --once"))?
            .printed();
        ensure!(shown.contains("DEGRADED") && shown.contains("n3 is fenced"), "{shown}");
        let journal = world.ctl("event list --since 1h --limit 1000")?;
        for (subject, words) in [
            ("old", "retention.ms changed from 1000 to 2000, by walrus at"),
            ("old", "deleted, by walrus at"),
            ("User:alice", "added, by walrus at"),
            ("alice", "password for SCRAM-SHA-512 added, by"),
            ("readers", "changed from 1 to 0, by walrus"),
            ("readers", "group removed, by walrus"),
            ("client-id", "producer_byte_rate set to 1000000000, by walrus-tests"),
            ("n3", "is fenced"),
        ] {
            ensure!(
                journal.lines().any(|line| line.contains(subject) && line.contains(words)),
                "{words}:\n{journal}"
            );
        }
        Ok(())
    })
}

/// A screen of the console as it plays the bundle.
fn replay(world: &World, screen: &str) -> Result<String> {
    let line = format!("replay night.tar.gz --once --size 200x60 --screen {screen}");
    Ok(world.run("walrus-tui", &line)?.printed())
}

/// All files of the bundle as one text, with the records of its recordings decompressed.
fn unpacked(world: &World) -> Result<String> {
    let bytes =
        process::run(Command::new("tar").arg("-xOzf").arg(world.path("night.tar.gz")))?.out_bytes;
    let mut all = bytes.clone();
    for at in (0..bytes.len()).filter(|at| bytes[*at..].starts_with(&[0x28, 0xb5, 0x2f, 0xfd])) {
        std::io::copy(&mut zstd::Decoder::new(&bytes[at..])?.single_frame(), &mut all)?;
    }
    Ok(String::from_utf8_lossy(&all).into_owned())
}
