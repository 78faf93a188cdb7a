"""Typed streams between languages, and channels between processes that stop and die."""

import json
import signal
import subprocess

import pytest
from conftest import interrupt
from running.demo_support import ASPEN, ROOT

LANGUAGES = ["go", "node", "python"]
VALUES = {
    '{"items": []}': 'field "name": missing',
    '{"name": null, "items": []}': 'field "name": expected a string, got null',
    '{"name": "a", "items": {}}': 'field "items": expected a list, got an object',
    '{"name": "a", "items": [{"count": 1.5}]}': 'field "items[0].count": expected an integer, got a number',
    '{"name": "a", "items": [{"count": true}]}': 'field "items[0].count": expected an integer, got a boolean',
    '{"name": "a", "items": [], "code": "?"}': 'field "code": expected base64 text, got a string',
    "[]": "the value: expected an object, got a list",
    "{} x": "the value: not valid JSON",
    "[" * 1000: "the value: nested more than 128 levels deep",
    '{"name": "a", "items": null, "code": null, "new": 1}': "live a 0",
    '{"name": "a", "items": [{"count": 1.0, "price": 2}]}': "live a 1",
}


def start(programs, line):
    pipes = dict.fromkeys(["stdin", "stdout", "stderr"], subprocess.PIPE)
    process = subprocess.Popen([ASPEN, *line.split(), "-o", "json"], env=programs.environment, text=True, **pipes)
    programs.started.append(process)
    if line.startswith("sub"):
        assert "subscribed" in process.stderr.readline()
    return process


def finish(process, text=None):
    output, errors = process.communicate(text, timeout=90)
    assert process.returncode == 0, errors
    return output


def messages(process):
    return [json.loads(line) for line in finish(process).splitlines()]


def test_a_policy_retains_the_messages_of_publishers_that_have_exited(programs):
    finish(start(programs, "channel set kept/* --retain 2 --publish-tag sensor"))
    assert json.loads(finish(start(programs, "channel list")))["policies"][0]["publish_tags"] == ["sensor"]
    assert "PERMISSION_DENIED" in "".join(start(programs, "pub kept/a 0").communicate(timeout=60))
    finish(start(programs, "pub --tag sensor -H unit=C kept/a"), "1\n2\n3\n")
    late = start(programs, "sub kept/> --count 3")
    report = json.loads(finish(start(programs, "pub kept/a 4 --tag sensor --report")))
    assert report == {"attempted": 1, "delivered": 1, "refused": []}
    expected = [("2", "retained", {"unit": "C"}), ("3", "retained", {"unit": "C"}), ("4", "live", {})]
    assert [(one["data"], one["kind"], one["headers"]) for one in messages(late)] == expected
    finish(start(programs, "channel remove kept/*"))


def test_every_language_decodes_the_same_way(programs):
    running = [programs.start(language, "orders") for language in LANGUAGES]
    for process in running:
        snapshots = sorted(process.stdout.readline() for _ in LANGUAGES)
        assert snapshots == [f"snapshot {language} ✓ 1 00ff\n" for language in LANGUAGES]
    finish(start(programs, "pub orders"), "\n".join(VALUES))
    for process in running:
        assert [process.stdout.readline().strip() for _ in VALUES] == list(VALUES.values())


def test_a_stopped_node_loses_its_group_messages_to_another_and_fails_a_reliable_flush(programs):
    stopped, healthy = (start(programs, "sub jobs --group g --delivery reliable --count 10") for _ in range(2))
    auditor = start(programs, "sub audit --delivery reliable")
    for process in stopped, auditor:
        interrupt(process, signal.SIGSTOP)
    unflushed = start(programs, "pub audit x --timeout 60")
    finish(start(programs, "pub jobs --handled --timeout 60"), "\n".join("0123456789"))
    assert sorted(one["data"] for one in messages(healthy)) == list("0123456789")
    assert "reliable subscription" in "".join(unflushed.communicate(timeout=90))
    assert unflushed.returncode != 0


@pytest.mark.long
def test_a_new_publisher_finds_a_subscriber_right_after_all_members_restarted(cluster, programs):
    subscriber = start(programs, "sub news --count 1")
    for node in cluster.nodes:
        node.kill()
    cluster.nodes[0].start([])
    assert json.loads(finish(start(programs, "pub news x --report --timeout 60")))["delivered"] == 1
    assert messages(subscriber)[0]["data"] == "x"


@pytest.mark.long
def test_ten_thousand_subscriptions_cost_linear_time_and_memory():
    subprocess.run([f"{ROOT}/bench/run", "subscriptions"], check=True)
