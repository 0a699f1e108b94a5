"""The rules of the pytest fixture in packages/python. `run` beside this file starts these tests."""

import json
import os
import signal
import subprocess
import sys
import time
import urllib.request
from pathlib import Path

import pytest
from confluent_kafka.admin import AdminClient
from walrus_broker import BrokerError, start_broker


def partitions_by_topic(broker):
    client = AdminClient({"bootstrap.servers": broker.bootstrap_servers})
    topics = client.list_topics(timeout=10).topics
    return {name: len(topic.partitions) for name, topic in topics.items() if not name.startswith("__")}


def is_running(pid):
    """A process that has ended stays in /proc as a zombie, until the init process collects it."""
    try:
        return "State:\tZ" not in Path(f"/proc/{pid}/status").read_text()
    except (FileNotFoundError, ProcessLookupError):
        return False


def wait_for_end(pid):
    end = time.monotonic() + 30
    while is_running(pid):
        assert time.monotonic() < end, "the broker still runs"
        time.sleep(0.05)


@pytest.mark.walrus(topics={"orders": 3, "payments": 1})
def test_the_topics_of_the_marker_exist_when_the_test_begins(walrus):
    assert partitions_by_topic(walrus) == {"orders": 3, "payments": 1}


def test_a_test_does_not_see_the_topics_of_another_broker(walrus):
    with start_broker(topics={"orders": 1}) as other:
        assert partitions_by_topic(other) == {"orders": 1}
        assert partitions_by_topic(walrus) == {}


def test_the_registry_stores_a_schema(walrus):
    request = urllib.request.Request(f"{walrus.registry_url}/subjects/orders-value/versions",
                                     data=json.dumps({"schema": '"string"'}).encode(),
                                     headers={"Content-Type": "application/json"})
    with urllib.request.urlopen(request) as response:
        schema_id = json.load(response)["id"]
    with urllib.request.urlopen(f"{walrus.registry_url}/schemas/ids/{schema_id}") as response:
        assert json.load(response)["schema"] == '"string"'


def test_the_admin_url_reaches_the_broker(walrus):
    with urllib.request.urlopen(f"{walrus.admin_url}/readyz") as response:
        assert response.status == 200


def test_the_settings_of_the_shell_do_not_reach_the_broker(monkeypatch, tmp_path):
    monkeypatch.setenv("WALRUS_DATA_DIR", str(tmp_path))
    with start_broker():
        assert list(tmp_path.iterdir()) == []


def test_a_broker_that_cannot_start_gives_its_reason():
    with pytest.raises(BrokerError, match="(?s)has not started.*--no-such-flag"), start_broker(flags=["--no-such-flag"]):
        pytest.fail("the block ran without a broker")


def test_a_broker_that_has_died_fails_the_test(tmp_path):
    with pytest.raises(BrokerError, match="status -9"), start_broker(flags=["--data-dir", str(tmp_path)]) as broker:
        os.kill(broker.pid, signal.SIGKILL)


def test_a_suspended_broker_is_stopped_in_order():
    with start_broker() as broker:
        os.kill(broker.pid, signal.SIGSTOP)
    assert not is_running(broker.pid)


def test_a_failed_test_stops_its_broker():
    with pytest.raises(ZeroDivisionError), start_broker() as broker:
        raise ZeroDivisionError
    assert not is_running(broker.pid)


@pytest.mark.parametrize("before, ending", [
    ("pass", "os.kill(os.getpid(), signal.SIGKILL)"),
    ("os.kill(broker.pid, signal.SIGSTOP)", "os.kill(os.getpid(), signal.SIGKILL)"),
    ("if os.fork() == 0: sys.stdin.read(); os._exit(0)", "os.kill(os.getpid(), signal.SIGKILL)"),
    ("signal.signal(signal.SIGHUP, signal.SIG_DFL)", "os.killpg(0, signal.SIGHUP)"),
], ids=["alone", "suspended", "forked", "hangup"])
def test_a_killed_python_leaves_no_broker(before, ending):
    script = f"""
import os, signal, sys, walrus_broker
with walrus_broker.start_broker() as broker:
    print(broker.pid, flush=True)
    {before}
    {ending}
"""
    with subprocess.Popen([sys.executable, "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          start_new_session=True) as python:
        pid = int(python.stdout.readline())
        assert python.wait() < 0
        wait_for_end(pid)


def test_ctrl_c_in_a_debugger_does_not_reach_the_broker(walrus):
    assert os.getpgid(walrus.pid) != os.getpgid(0)


def test_a_test_may_stop_its_broker():
    with start_broker() as broker:
        os.kill(broker.pid, signal.SIGTERM)
        time.sleep(0.005)
    assert not is_running(broker.pid)


def test_a_broker_that_does_not_stop_is_not_reported_as_crashed(monkeypatch, tmp_path):
    program = tmp_path / "walrusd"
    program.write_text("#!/bin/sh\ntrap '' TERM\necho kafka=a registry=b admin=c\nexec sleep 60\n")
    program.chmod(0o755)
    monkeypatch.setenv("WALRUSD", str(program))
    monkeypatch.setattr("walrus_broker.broker.STOP_TIMEOUT_S", 0.1)
    with pytest.raises(BrokerError, match="has not stopped"), start_broker():
        pass


def test_an_error_of_the_test_names_the_crash_of_its_broker(tmp_path):
    with pytest.raises(ConnectionError, match="status -9"), start_broker(flags=["--data-dir", str(tmp_path)]) as broker:
        os.kill(broker.pid, signal.SIGKILL)
        os.waitid(os.P_PID, broker.pid, os.WEXITED | os.WNOWAIT)
        raise ConnectionError


def test_a_missing_program_is_named_with_its_variable(monkeypatch):
    monkeypatch.setenv("WALRUSD", "/no/walrusd")
    with pytest.raises(BrokerError, match="/no/walrusd.*WALRUSD"), start_broker():
        pytest.fail("the block ran without a broker")


def test_a_broker_can_return_at_its_address_with_its_topics(tmp_path):
    data = ["--data-dir", str(tmp_path)]
    with start_broker(topics={"orders": 2}, flags=data) as first:
        port = first.bootstrap_servers.rpartition(":")[2]
    with start_broker(flags=[*data, f"--port={port}"]) as second:
        assert second.bootstrap_servers == first.bootstrap_servers
        assert partitions_by_topic(second) == {"orders": 2}


def test_a_broker_without_room_for_records_does_not_start():
    script = 'mount -t tmpfs -o size=64m tmpfs "$TMPDIR" && exec timeout 30 "$WALRUSD" --dev --port 0'
    done = subprocess.run(["unshare", "--map-root-user", "--mount", "sh", "-c", script], capture_output=True, text=True)
    assert (done.returncode, done.stdout) == (1, ""), done
    assert "no room for records" in done.stderr


@pytest.mark.walrus(topics={"orders": 3})
class TestMarkers:
    @pytest.mark.walrus(flags=["--topic=payments"])
    def test_a_marker_keeps_what_only_the_marker_of_its_class_sets(self, walrus):
        assert partitions_by_topic(walrus) == {"orders": 3, "payments": 1}

    @pytest.mark.walrus(topics={"payments": 2})
    def test_the_closest_marker_decides(self, walrus):
        assert partitions_by_topic(walrus) == {"payments": 2}


@pytest.mark.parametrize("options", [{"topics": ["orders"]}, {"flags": "--port 1"}])
def test_options_of_the_wrong_type_get_an_example(options):
    with pytest.raises(TypeError, match="as in"), start_broker(**options):
        pytest.fail("the options were accepted")
