"""The release whose defaults apply, in the command and in stored runs."""

import os
import subprocess
import time

import aspen
import pytest
from running.demo_support import ASPEN


def run(cluster, *arguments, **variables):
    environment = {**os.environ, "ASPEN_TICKET": cluster.ticket, **variables}
    return subprocess.run(
        [ASPEN, *arguments], env=environment, capture_output=True, text=True, timeout=120, check=False
    )


def test_the_flag_wins_over_the_variable_and_children_inherit_it(cluster):
    child = "--", "printenv", "ASPEN_DEFAULTS"
    assert run(cluster, "lock", "a", "--defaults", "0.4", *child, ASPEN_DEFAULTS="none").stdout == "0.4\n"
    assert run(cluster, "--defaults", "0.2", "lock", "a", *child).stdout == "0.2\n"


def test_an_unknown_release_is_refused_with_the_known_ones(cluster, tmp_path):
    member = "node", "--bootstrap", "--dir", tmp_path / "data", "--listen", "127.0.0.1:0"
    for command in member, ("status",):
        for done in run(cluster, *command, "--defaults", "9.9"), run(cluster, *command, ASPEN_DEFAULTS="9.9"):
            assert done.returncode != 0
            assert "9.9" in done.stderr
            assert "0.2,0.3,0.4" in done.stderr.replace(" ", "")


@pytest.mark.parametrize(
    ("first", "later", "options", "pauses"),
    [
        ("0.4", "0.4", {}, True),
        ("0.4", "0.3", {}, True),
        ("0.3", "0.4", {}, False),
        ("0.2", "0.4", {}, False),
        ("0.4", "0.4", {"strict": False}, False),
        ("0.3", "0.3", {"strict": True}, True),
    ],
)
def test_a_run_keeps_its_defaults_unless_an_option_is_explicit(tmp_path, first, later, options, pauses):
    def code(step):
        return lambda _, flow: [flow.step(step, int), flow.wait("go")]

    def until(condition):
        deadline = time.monotonic() + 120
        while not condition():
            assert time.monotonic() < deadline
            time.sleep(0.01)

    with aspen.open(tmp_path, defaults=first) as node, node.jobs.workflow("order", code("charge")):
        job = node.jobs.submit("order")
        until(lambda: job.info().state == "delayed")
    with aspen.open(tmp_path, defaults=later) as node, node.jobs.workflow("order", code("pay"), **options):
        job = node.jobs.get(job.id)
        job.signal("go", 1)
        until(lambda: job.info().error or job.info().finished)
        assert job.info().state == ("delayed" if pauses else "succeeded")
