"""What `aspen job get` and `aspen job history` show of a workflow."""

import contextlib
import json
import os
import re
import subprocess
import time

import aspen
from running.demo_support import BUILD


@aspen.actor("bell")
class Bell:
    def ring(self):
        return "rung"


def test_a_workflows_waits_values_and_events_are_shown_as_text(cluster):
    def command(*words):
        environment = {**os.environ, "ASPEN_TICKET": cluster.ticket}
        return subprocess.check_output([f"{BUILD}/bin/aspen", "job", *words], env=environment, text=True)

    def fail():
        raise ValueError("busy\x1b[2J")

    def order(other, flow):
        with contextlib.suppress(aspen.StepError):
            flow.step("charge", fail, policy=aspen.StepPolicy(attempts_max=2, backoff=0.001))
        flow.actor("bell", "door").ring()
        flow.signal(other, "hello", 1)
        flow.set("status", b"packing\x1b[2J")
        flow.set("photo", b"\xff")
        flow.wait("approval", timeout=3600)

    with aspen.connect(cluster.ticket) as node, node.actors.register(Bell), node.jobs.workflow("order", order):
        other = node.jobs.submit("unserved")
        job = node.jobs.submit("order", other.id)
        deadline = time.monotonic() + 120
        while [wait.kind for wait in job.waits()] != ["signal"]:
            assert time.monotonic() < deadline
            time.sleep(0.02)

    shown = json.loads(command("get", job.id, "-o", "json"))
    assert [(wait["name"], bool(wait["until"])) for wait in shown["waits"]] == [("approval", True)]
    assert {value["name"]: value["value"] for value in shown["values"]} == {"status": "packing\x1b[2J", "photo": None}
    text = command("get", job.id) + command("history", job.id)
    assert "\x1b" not in text
    for line in (
        r"signal +approval +\d{4}-",
        r"status +packing\\x1b\[2J",
        r"photo +base64:/w==",
        r"retry +charge +.*busy",
        r"call +.*ring.* +\"rung\"",
        r"send +.*hello",
    ):
        assert re.search(line, text), text
    assert "WAITS" not in command("get", other.id)
