//! What is left of an incident afterwards: the journal, the history, and a bundle.

use std::{fs, process::Command, time::SystemTime};

use anyhow::{Context as _, Result, ensure};
use walrus_tests::{lab, load::until};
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
#[ignore = "takes seconds: .ci/run runs it"]
fn an_incident_is_seen_after_a_restart_and_without_a_cluster_and_shows_no_secret() -> Result<()> {
    lab::inside(&PROGRAMS, || {
        let mut world = World::start()?;
        let secrets = change_everything(&mut world)?;
        world.cluster.node_mut(3).kill()?;
        outlets::agree(&world, Told::Cause("degraded", "node_fenced", "n3"))?;
        // Coordinators measure their groups from time to time, and one may be new.
        until("the group in a bundle", || {
            drop(fs::remove_file(world.path("night.tar.gz")));
            let replay = |_| {
                world.run("walrus-tui", "replay night.tar.gz --once --size 200x60 --screen groups")
            };
            world
                .ctl("bundle night.tar.gz")
                .and_then(replay)
                .is_ok_and(|(_, it)| it.contains("billing"))
        })?;
        let Utc { hour, minute, second, .. } =
            TimestampMs(TimestampMs::from(SystemTime::now()).0 + 1_000).into();
        world.end_clients()?;
        [1, 2].into_iter().try_for_each(|id| world.cluster.node_mut(id).kill())?;

        for (screen, words) in
            [("overview", "n3 is fenced"), ("groups", "billing"), ("topics", "checkout")]
        {
            let (_, shown) = world.run(
                "walrus-tui",
                &format!("replay night.tar.gz --once --size 200x60 --screen {screen}"),
            )?;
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
        outlets::agree(&world, Told::Nothing)?;
        let (_, shown) =
            world.run("walrus-tui", &format!("--at {hour}:{minute:02}:{second:02} --once"))?;
        ensure!(shown.contains("DEGRADED") && shown.contains("n3 is fenced"), "{shown}");
        let journal = world.ctl("event list --since 1h --limit 1000")?;
        for (subject, words) in [
            ("old", "retention.ms changed from 1000 to 2000, by walrus at"),
            ("old", "deleted, by walrus at"),
            ("User:alice", "added, by an operator at"),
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

/// All files of the bundle as one text, with the records of its recordings decompressed.
fn unpacked(world: &World) -> Result<String> {
    let bytes = Command::new("tar").arg("-xOzf").arg(world.path("night.tar.gz")).output()?.stdout;
    let mut all = bytes.clone();
    for at in (0..bytes.len()).filter(|at| bytes[*at..].starts_with(&[0x28, 0xb5, 0x2f, 0xfd])) {
        std::io::copy(&mut zstd::Decoder::new(&bytes[at..])?.single_frame(), &mut all)?;
    }
    Ok(String::from_utf8_lossy(&all).into_owned())
}
