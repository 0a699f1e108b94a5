//! Runs of playbooks between a runner, a node and the real `walrusctl`. The runner is this test.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use walrus_testing::wait::eventually;

use crate::tool::World;

/// Reports a run, and returns what the node answers.
fn report(world: &World, run: &Value) -> Result<Value> {
    let path = format!("/v1/playbooks/{}", run["run"]);
    let headers = ["content-type: application/json"];
    world.node.admin().send("PUT", &path, &headers, &run.to_string())?.document()
}

fn run(state: &str, ended: Option<u64>) -> Value {
    let mut fault = json!({ "id": 1, "kind": "kill", "what": "kill n1", "nodes": [1] });
    fault["began_at_ms"] = 1_767_268_800_000_u64.into();
    if let Some(ended) = ended {
        fault["ended_at_ms"] = ended.into();
    }
    json!({ "run": 7, "name": "smoke", "state": state, "faults": [fault] })
}

#[test]
fn a_run_is_listed_stopped_and_remembered_and_its_faults_are_events() -> Result<()> {
    let mut world = World::new()?;
    let list = |world: &World| world.ctl(&["playbook", "list", "-o", "json"])?.json();
    assert_eq!(list(&world)?["items"], json!([]));
    assert_ne!(world.ctl(&["playbook", "stop", "--yes"])?.status, 0, "none runs");
    let answer = report(&world, &run("running", None))?;
    assert_eq!(answer["stop"], Value::Null);
    report(&world, &run("running", None))?;
    assert_eq!(list(&world)?["items"][0]["state"], "running");
    let text = world.ctl(&["playbook", "list"])?.text()?;
    ensure!(text.contains("smoke") && text.contains("running"), "{text}");

    world.ctl(&["playbook", "stop", "--yes"])?.text()?;
    let answer = report(&world, &run("running", None))?;
    ensure!(answer["stop"]["actor"].is_string(), "the runner learns it: {answer}");
    report(&world, &run("stopped", Some(1_767_268_812_000)))?;
    let refused = world.ctl(&["playbook", "stop", "7", "--yes"])?;
    ensure!(refused.status != 0 && refused.err.contains("has ended"), "{}", refused.err);

    let events = || {
        let list = world.ctl(&["event", "list", "--kind", "playbook", "-o", "json"])?.json()?;
        let ids = list["items"].as_array().context("events")?.iter();
        let ids = ids.map(|event| Ok(event["id"].as_str().context("an id")?.to_owned()));
        ids.collect::<Result<Vec<String>>>()
    };
    eventually("four events", || {
        let ids = events()?;
        ensure!(ids.len() >= 4, "{ids:?}");
        Ok(())
    })?;
    let expected = ["began", "fault/1/began", "fault/1/ended", "ended"];
    assert_eq!(events()?, expected.map(|id| format!("playbook/7/{id}")));

    ensure!(world.node.terminate()?.success());
    world.node.restart()?;
    assert_eq!(list(&world)?["items"][0]["state"], "stopped");
    Ok(())
}
