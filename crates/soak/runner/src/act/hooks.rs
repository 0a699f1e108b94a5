//! Disk and clock faults, which local nodes inject into themselves on request. They expire unless
//! the runner renews them.

use std::{io, sync::Arc, time::Duration};

use futures::future::join_all;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, sleep_until};
use walrus_admin_api::Endpoint;
use walrus_admin_client::{AdminPort, Credentials, Method};
use walrus_playbook::spec::Fault;

use super::underway::Act;
use crate::{
    cluster::Member,
    disks::Disk,
    error::{Error, Kind},
    local::how,
    node_process::NodeProcess,
};

/// The admin port of a node, and the login for it.
type AdminAccess = (Endpoint, Credentials);

/// A fault expires after this time unless it is renewed.
const EXPIRES: Duration = Duration::from_secs(15);
const RENEW: Duration = Duration::from_secs(4);

/// The body of the request. `POST /test/fault` replaces all faults of a node.
fn wanted(fault: &Fault) -> Option<Value> {
    let ms = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    let mut faults = match fault {
        Fault::SlowDisk { by } => json!({ "disk": { "flush_delay_ms": ms(*by) } }),
        Fault::FullDisk => json!({ "disk": { "full": true } }),
        Fault::FailingDisk => json!({ "disk": { "fail_next_flush": true } }),
        Fault::Clock { seconds } => json!({ "clock": { "ahead_s": seconds } }),
        _ => return None,
    };
    faults["expires_ms"] = ms(EXPIRES).into();
    Some(faults)
}

/// Injects a disk or clock fault until the action ends.
pub(super) async fn inject(
    act: &mut Act<'_>,
    members: &[Arc<Member>],
    fault: &Fault,
) -> Result<(), Error> {
    let wanted = wanted(fault).ok_or_else(|| {
        Error::new(Kind::Refused, fault.name(), "this is not a disk or clock fault")
    })?;
    // The locks keep other actions from ending these processes.
    let mut processes = act.lock_processes(members).await?;
    let mut places = Vec::new();
    for process in &processes {
        let NodeProcess::Local(node) = &**process else {
            let why = "disk and clock faults need local nodes, which the runner starts";
            return Err(Error::new(Kind::Refused, fault.name(), why));
        };
        places.push((node.admin(), node.setup.credentials.clone()));
    }
    if *fault == Fault::FailingDisk {
        return failing(act, &mut processes, &places, &wanted).await;
    }
    let begun = set(&places, &wanted).await;
    if begun.is_ok() {
        act.took_effect(proof(fault, &places, &wanted).await?);
        let until = act.until.unwrap_or(act.phase_ends);
        while Instant::now() < until && !act.run.is_stopped() {
            tokio::select! {
                () = sleep_until(until.min(Instant::now() + RENEW)) => {}
                () = act.run.stopped() => {}
            }
            // After a failed request the fault is still active, and the next renewal comes before
            // it expires.
            drop(set(&places, &wanted).await);
        }
    }
    let ended = set(&places, &json!({})).await;
    begun.and(ended)
}

/// Gives each node a further disk, which stays or goes through its whole life.
pub(super) async fn disks(
    act: &Act<'_>,
    members: &[Arc<Member>],
    fault: &Fault,
) -> Result<(), Error> {
    let mut added = None;
    for process in &act.lock_processes(members).await? {
        let NodeProcess::Local(node) = &**process else { continue };
        let folder = node.setup.data_dir.join(format!("disk-{}", act.id));
        let path = std::path::absolute(&folder).unwrap_or(folder).display().to_string();
        let disk = Disk { admin: act.run.cluster.admin()?, node: node.setup.id, path };
        if *fault == Fault::AddDisk {
            added.insert(disk).add().await?;
            continue;
        }
        let places = &[(node.admin(), node.setup.credentials.clone())];
        let life = disk.life(|wanted| async move { set(places, &wanted).await });
        let Some(proof) = act.unless_stopped(Box::pin(life)).await else { break };
        act.took_effect(proof?);
    }
    if let Some(disk) = added {
        disk.roll().await?;
        act.took_effect("each of the nodes has opened a further disk");
    }
    Ok(())
}

/// Lets the next flush fail, which ends the node.
async fn failing(
    act: &mut Act<'_>,
    processes: &mut [tokio::sync::MutexGuard<'_, NodeProcess>],
    places: &[AdminAccess],
    wanted: &Value,
) -> Result<(), Error> {
    let begun = set(places, wanted).await;
    let mut proofs = Vec::new();
    for process in &mut *processes {
        if let (NodeProcess::Local(node), Ok(())) = (&mut **process, &begun) {
            let status = node.ended().await?;
            proofs.push(format!(
                "{} ended with {} after a flush failed",
                node.setup.id,
                how(status)
            ));
        }
    }
    if begun.is_ok() {
        act.took_effect(proofs.join("; "));
        act.hold().await;
    }
    for process in &mut *processes {
        process.undo(crate::node_process::ProcessAction::Kill).await?;
    }
    act.ended();
    let served = join_all(processes.iter_mut().map(|process| process.ready())).await;
    begun.and(served.into_iter().collect::<Result<Vec<()>, _>>().map(drop))
}

/// Sets the faults of a node, or only reads them.
async fn ask(place: &AdminAccess, wanted: Option<&Value>) -> io::Result<String> {
    const ANSWER_MAX: Duration = Duration::from_secs(10);
    let (at, credentials) = place;
    let method = if wanted.is_some() { Method::POST } else { Method::GET };
    let body = wanted.map(|wanted| wanted.to_string().into());
    let response = AdminPort { at, credentials }.exchange(method, "/test/fault", body, ANSWER_MAX);
    let (status, body) = response.await.map_err(io::Error::other)?;
    let body = String::from_utf8_lossy(&body);
    match status {
        200..300 => Ok(body.into_owned()),
        _ => Err(io::Error::other(format!("status {status}: {}", body.trim()))),
    }
}

async fn set(places: &[AdminAccess], wanted: &Value) -> Result<(), Error> {
    let asked = join_all(places.iter().map(|at| ask(at, Some(wanted)))).await;
    for answer in asked {
        answer.map_err(|why| Error::failed("cannot inject the fault into a node", why))?;
    }
    Ok(())
}

/// Checks that the nodes report the fault, and describes it.
async fn proof(fault: &Fault, places: &[AdminAccess], wanted: &Value) -> Result<String, Error> {
    // The nodes check their disks periodically.
    sleep(Duration::from_millis(200)).await;
    let failed = |why| Error::failed("cannot read the active faults of a node", why);
    for at in places {
        let response = ask(at, None).await.map_err(failed)?;
        let response: Value = serde_json::from_str(&response).unwrap_or_default();
        for section in ["disk", "clock"] {
            for (name, value) in wanted[section].as_object().into_iter().flatten() {
                if response[section][name] != *value {
                    let why =
                        format!("{section}.{name} is {}, not {value}", response[section][name]);
                    return Err(Error::failed(
                        format_args!("the node at {} did not inject the fault", at.0),
                        why,
                    ));
                }
            }
        }
    }
    Ok(match fault {
        Fault::SlowDisk { by } => format!("flushes take {} ms longer", by.as_millis()),
        Fault::FullDisk => "the disk is full".to_owned(),
        Fault::Clock { seconds } => format!("the wall clock is wrong by {seconds} s"),
        other => other.name().to_owned(),
    })
}
