//! Incidents on three real nodes with real clients. In each, the console, `walrusctl`, the API, the
//! probe and the metrics agree, the first line names the cause, and it goes when the cause goes.
//!
//! `--nocapture` shows how long that took. With `WALRUS_PICTURES=FOLDER` the screens are kept.

#![expect(clippy::print_stdout, reason = "a run tells how long it took")]

mod bundle;
mod outlets;
mod world;

use std::{fs, time::Instant};

use anyhow::{Context as _, Result};
use walrus_tests::lab;

use self::{
    outlets::Told::{self, Cause, Nothing, Trouble},
    world::{Reads, World},
};

const PROGRAMS: [&str; 3] = ["walrusd", "walrusctl", "walrus-tui"];

type Step = fn(&mut World) -> Result<()>;

struct Incident {
    name: &'static str,
    begin: Step,
    told: Told,
    /// The arguments of `walrusctl why`, and a part of its first line.
    why: (&'static str, &'static str),
    end: Step,
}

const fn fenced(name: &'static str, begin: Step, end: Step) -> Incident {
    Incident {
        name,
        begin,
        told: Cause("degraded", "node_fenced", "n3 is fenced"),
        why: ("node 3", "n3 is fenced"),
        end,
    }
}

const NODES: &[Incident] = &[
    Incident {
        name: "nothing",
        begin: |it| it.consume("billing", Reads::All),
        told: Nothing,
        why: ("group billing", "billing is up to date"),
        end: |_| Ok(()),
    },
    fenced("killed", |it| it.cluster.node_mut(3).kill(), World::restart),
    fenced(
        "stopped",
        |it| it.never_failed(|it| it.cluster.node_mut(3).terminate().map(drop)),
        World::restart,
    ),
    fenced("paused", |it| it.cluster.node(3).freeze(), |it| it.cluster.node(3).thaw()),
    fenced("cut-one-way", |it| it.lab.shape(|from, _| from == 3), |it| it.lab.heal_all()),
    Incident {
        name: "drained",
        begin: |it| it.ctl("node drain 3 --yes --wait").map(drop),
        told: Cause("ok", "node_draining", "n3 is drained"),
        why: ("node n3", "n3 is drained"),
        end: |it| it.ctl("node undrain 3 --yes").map(drop),
    },
    Incident {
        name: "quorum-lost",
        begin: |it| [2, 3].into_iter().try_for_each(|id| it.cluster.node_mut(id).kill()),
        told: Cause("failed", "quorum_lost", "no quorum (n2, n3"),
        why: ("topic orders", "no quorum"),
        end: World::restart,
    },
];

const DISKS: &[Incident] = &[
    Incident {
        name: "disk-filling",
        begin: |it| it.produce("bulk", 200_000),
        told: Trouble("disk_filling", "the disk of n3 will be full"),
        why: ("node 3", "will be full"),
        end: World::end_clients,
    },
    Incident {
        name: "disk-slow",
        begin: |it| [2, 3].into_iter().try_for_each(|id| it.disk(id, r#""flush_delay_ms": 400"#)),
        told: Cause("degraded", "disk_slow", "the disk of n2 is slow"),
        why: ("client checkout", "checkout waits"),
        end: |it| [2, 3].into_iter().try_for_each(|id| it.disk(id, "")),
    },
    Incident {
        name: "disk-full",
        begin: World::fill,
        told: Cause("degraded", "disk_full", "the disk of n3 is full"),
        why: ("node 3", "is full"),
        end: |it| Ok(fs::remove_file(it.path("n3/ballast"))?),
    },
    Incident {
        name: "bucket-down",
        begin: |it| {
            fs::create_dir(it.path("bucket"))?;
            it.ctl(&format!("bucket add file://{}", it.path("bucket").display()))?;
            fs::rename(it.path("bucket"), it.path("away"))?;
            // An upload may have made the folder again.
            while fs::write(it.path("bucket"), "not a folder").is_err() {
                drop(fs::remove_dir_all(it.path("bucket")));
            }
            it.ctl("rollover orders --yes --wait").map(drop)
        },
        told: Cause("degraded", "bucket_failing", "cannot use the bucket"),
        why: ("topic orders", "cannot use the bucket"),
        end: |it| {
            fs::remove_file(it.path("bucket"))?;
            Ok(fs::rename(it.path("away"), it.path("bucket"))?)
        },
    },
];

const CLIENTS: &[Incident] = &[
    Incident {
        name: "group-stuck",
        begin: |it| it.consume("mailer", Reads::StuckAt(7)),
        told: Trouble("group_stuck", "mailer is stuck at offset 7 of orders/1"),
        why: ("group mailer", "is stuck at offset 7"),
        end: World::mend_clients,
    },
    Incident {
        name: "group-slow",
        begin: |it| it.consume("search", Reads::Slowly),
        told: Trouble("group_slow", "search reads too slowly"),
        why: ("group search", "too slowly"),
        end: World::mend_clients,
    },
    Incident {
        name: "group-rebalancing",
        begin: |it| {
            it.consume("shipping", Reads::All)
                .and_then(|()| it.consume("shipping", Reads::Flapping))
        },
        told: Trouble("group_rebalancing", "shipping has rebalanced"),
        why: ("group shipping", "client shipping-Flapping keeps leaving"),
        end: World::mend_clients,
    },
    Incident {
        name: "open-transaction",
        begin: |it| {
            it.end_clients()?;
            it.consume("audit", Reads::All)?;
            it.open_transaction()
        },
        told: Trouble("group_held", "audit waits for transaction ledger-1 of client ledger-writer"),
        why: ("group audit", "waits for transaction ledger-1"),
        end: World::mend_clients,
    },
    Incident {
        name: "throttled",
        begin: |it| it.quota(Some(100.0)),
        told: Trouble("client_throttled", "checkout is throttled"),
        why: ("client checkout", "producer_byte_rate"),
        end: |it| it.quota(None),
    },
];

fn run(incidents: &[Incident]) -> Result<()> {
    lab::inside(&PROGRAMS, || {
        let mut world = World::start()?;
        outlets::agree(&world, Nothing)?;
        for Incident { name, begin, told, why, end } in incidents {
            begin(&mut world).context(*name)?;
            let began = Instant::now();
            outlets::agree(&world, *told).context(*name)?;
            let shown = began.elapsed();
            let said = outlets::why(&world, why.0, why.1).context(*name)?;
            outlets::keep_pictures(&world, name)?;
            end(&mut world).context(*name)?;
            let ended = Instant::now();
            outlets::agree(&world, Nothing).with_context(|| format!("after {name}"))?;
            println!("{name}: shown after {shown:.1?}, gone after {:.1?}\n{said}", ended.elapsed());
        }
        world.end_clients()
    })
}

#[test]
#[ignore = "takes minutes: .ci/run runs it"]
fn all_outlets_name_the_same_cause_for_nodes() -> Result<()> {
    run(NODES)
}

#[test]
#[ignore = "takes minutes: .ci/run runs it"]
fn all_outlets_name_the_same_cause_for_disks() -> Result<()> {
    run(DISKS)
}

#[test]
#[ignore = "takes minutes: .ci/run runs it"]
fn all_outlets_name_the_same_cause_for_clients() -> Result<()> {
    run(CLIENTS)
}
