//! Incidents on three real nodes with real clients. In each, the console, `walrusctl`, the API, the
//! probe and the metrics agree, the first line names the cause, and it goes when the cause goes.
//!
//! `--nocapture` shows how long that took. With `WALRUS_PICTURES=FOLDER` the screens are kept.

mod bundle;
mod outlets;
mod world;

use std::{fs, time::Instant};

use anyhow::{Context as _, Result};
use walrus_tests::{NodeSettings, lab};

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
        begin: |world| world.consume("billing", Reads::All),
        told: Nothing,
        why: ("group billing", "billing is up to date"),
        end: |_| Ok(()),
    },
    fenced("killed", |world| world.cluster.node_mut(3).kill(), World::restart),
    fenced(
        "stopped",
        |world| world.never_failed(|world| world.cluster.node_mut(3).terminate().map(drop)),
        World::restart,
    ),
    fenced("paused", |world| world.cluster.node(3).freeze(), |world| world.cluster.node(3).thaw()),
    fenced(
        "cut-one-way",
        |world| world.lab.shape(|from, _| from == 3),
        |world| world.lab.heal_all(),
    ),
    Incident {
        name: "drained",
        begin: |world| world.ctl("node drain 3 --yes --wait").map(drop),
        told: Cause("ok", "node_draining", "n3 is drained"),
        why: ("node n3", "n3 is drained"),
        end: |world| world.ctl("node undrain 3 --yes").map(drop),
    },
    Incident {
        name: "quorum-lost",
        begin: |world| world.cluster.kill([2, 3]),
        told: Cause("failed", "quorum_lost", "no quorum (n2, n3"),
        why: ("topic orders", "no quorum"),
        end: World::restart,
    },
];

const DISKS: &[Incident] = &[
    Incident {
        name: "disk-filling",
        begin: |world| world.produce("bulk", 200_000),
        told: Trouble("disk_filling", "the disk of n3 will be full"),
        why: ("node 3", "will be full"),
        end: World::end_clients,
    },
    Incident {
        name: "disk-slow",
        begin: |world| {
            [2, 3].into_iter().try_for_each(|id| world.disk(id, r#""flush_delay_ms": 400"#))
        },
        told: Cause("degraded", "disk_slow", "the disk of n2 is slow"),
        why: ("client checkout", "checkout waits"),
        end: |world| [2, 3].into_iter().try_for_each(|id| world.disk(id, "")),
    },
    Incident {
        name: "disk-full",
        begin: World::fill,
        told: Cause("degraded", "disk_full", "the disk of n3 is full"),
        why: ("node 3", "is full"),
        end: |world| Ok(fs::remove_file(world.path("n3/ballast"))?),
    },
    Incident {
        name: "bucket-down",
        begin: |world| {
            fs::create_dir(world.path("bucket"))?;
            world.ctl(&format!("bucket add file://{}", world.path("bucket").display()))?;
            fs::rename(world.path("bucket"), world.path("away"))?;
            // An upload may have made the directory again.
            while fs::write(world.path("bucket"), "not a folder").is_err() {
                drop(fs::remove_dir_all(world.path("bucket")));
            }
            world.ctl("rollover orders --yes --wait").map(drop)
        },
        told: Cause("degraded", "bucket_failing", "cannot use the bucket"),
        why: ("topic orders", "cannot use the bucket"),
        end: |world| {
            fs::remove_file(world.path("bucket"))?;
            Ok(fs::rename(world.path("away"), world.path("bucket"))?)
        },
    },
];

const CLIENTS: &[Incident] = &[
    Incident {
        name: "group-stuck",
        begin: |world| world.consume("mailer", Reads::StuckAt(7)),
        told: Trouble("group_stuck", "mailer is stuck at offset 7 of orders/1"),
        why: ("group mailer", "is stuck at offset 7"),
        end: World::mend_clients,
    },
    Incident {
        name: "group-slow",
        begin: |world| world.consume("search", Reads::Slowly),
        told: Trouble("group_slow", "search reads too slowly"),
        why: ("group search", "too slowly"),
        end: World::mend_clients,
    },
    Incident {
        name: "group-rebalancing",
        begin: |world| {
            world.consume("shipping", Reads::All)?;
            world.consume("shipping", Reads::Flapping)
        },
        told: Trouble("group_rebalancing", "shipping has rebalanced"),
        // Depending on its number of short lives so far, the lag rule or the timeline names it.
        why: ("group shipping", "shipping-Flapping"),
        end: World::mend_clients,
    },
    Incident {
        name: "consumers-gone",
        begin: World::end_clients,
        told: Trouble("group_no_members", "has no members"),
        // For mailer, its earlier seeks come first.
        why: ("search", "search has no members"),
        end: |world| world.delete_groups(&["mailer", "search", "shipping"]),
    },
    Incident {
        name: "open-transaction",
        begin: |world| {
            world.consume("audit", Reads::All)?;
            world.open_transaction()
        },
        told: Trouble("group_held", "audit waits for transaction ledger-1 of client ledger-writer"),
        why: ("group audit", "waits for transaction ledger-1"),
        end: World::mend_clients,
    },
    Incident {
        name: "throttled",
        begin: |world| world.quota(Some(100.0)),
        told: Trouble("client_throttled", "checkout is throttled"),
        why: ("client checkout", "producer_byte_rate"),
        end: |world| world.quota(None),
    },
];

const CHANGES: &[Incident] = &[
    Incident {
        name: "limit-lowered",
        begin: |world| {
            world.produce("uploader", 2_000)?;
            world.ctl("topic alter orders --set max.message.bytes=1500 --yes").map(drop)
        },
        told: Trouble("client_rejected", "cannot write to topic orders (MessageTooLarge"),
        why: ("uploader", "orders: max.message.bytes set to 1500, by walrus"),
        end: |world| world.ctl("undo --yes").map(drop),
    },
    Incident {
        name: "clock-ahead",
        begin: |world| {
            world.consume("billing", Reads::All)?;
            world.clock(2, 7_200)
        },
        told: Trouble("clock_differs", "the clock of n2 is 2 h ahead"),
        why: ("n2", "the clock of n2"),
        end: |world| world.clock(2, 0),
    },
];

fn run(incidents: &[Incident], settings: NodeSettings) -> Result<()> {
    lab::inside(&PROGRAMS, || {
        let mut world = World::start(settings)?;
        outlets::agree(&world, Nothing)?;
        for Incident { name, begin, told, why: (object, words), end } in incidents {
            begin(&mut world).context(*name)?;
            let began = Instant::now();
            outlets::agree(&world, *told).context(*name)?;
            let shown = began.elapsed();
            let said = outlets::why(&world, object, words).context(*name)?;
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
#[ignore = "takes minutes: .ci/full runs it"]
fn all_outlets_name_the_same_cause_for_disks() -> Result<()> {
    run(DISKS, NodeSettings::default())
}

#[test]
#[ignore = "takes minutes: .ci/full runs it"]
fn all_outlets_name_the_same_cause_for_clients() -> Result<()> {
    run(CLIENTS, NodeSettings::default())
}

#[test]
#[ignore = "takes minutes: .ci/full runs it"]
fn all_outlets_name_the_same_cause_for_a_change_and_a_clock() -> Result<()> {
    run(CHANGES, NodeSettings::default())
}

mod timing {
    use super::*;

    #[test]
    #[ignore = "takes minutes: .ci/full runs it"]
    fn all_outlets_name_the_same_cause_for_nodes() -> Result<()> {
        run(NODES, NodeSettings::default())
    }
}
