"""What an operator sees of daemons with problems, and `aspen daemon accept`."""

import json
import re
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from operator_support import run, until


class Shell:
    def __init__(self, ticket: str) -> None:
        self.ticket = ticket

    def __call__(self, *words: object, status: int | None = 0) -> str:
        return run("aspen", *words, status=status, ASPEN_TICKET=self.ticket)

    def json(self, *words: object) -> Any:
        return json.loads(self(*words, "-o", "json", status=None).splitlines()[0])

    def findings(self) -> list[tuple[str, str]]:
        rows = self.json("doctor")["findings"]
        return [(row["verdict"], row["detail"]) for row in rows if row["check"] == "daemons"]

    def wait_for_phase(self, name: str, phase: str) -> Any:
        return until(lambda: self.json("daemon", "info", name), lambda info: info["phase"] == phase)

    def wait_for_gauge(self, gauge: str, values: list[int]) -> None:
        pattern = re.compile(rf"^aspen_daemon_{gauge}{{.*}} (\d+)$", re.MULTILINE)
        until(lambda: list(map(int, pattern.findall(self("metrics")))), values.__eq__)


@pytest.fixture
def shell(cluster: Any) -> Shell:
    return Shell(cluster.ticket)


def test_a_diverged_daemon_is_reported_until_it_is_accepted(shell: Shell, programs: Any) -> None:
    assert "NOT_FOUND" in shell("daemon", "spawn", "till", "shop", status=None)
    with ThreadPoolExecutor(1) as threads:
        spawned = threads.submit(shell, "daemon", "spawn", "till", "shop", "--wait", "--timeout", "50s")
        old = programs.start("python", "till_host", 1)
    assert old.stdout.readline().strip() in spawned.result()
    assert shell("daemon", "call", "shop", 100) == "99"
    assert shell.findings() == [("ok", "1 checked, and none has a problem")]
    assert "INVALID_ARGUMENT" in shell("daemon", "accept", "shop", status=None)

    old.kill()
    until(shell.findings, lambda rows: rows[0][0] == "warning" and "it has no host" in rows[0][1])
    new = programs.start("python", "till_host", 2)
    problem = shell.wait_for_phase("shop", "diverged")["problem"]
    assert shell.findings() == [("failure", problem)] and problem.startswith('daemon "shop" has diverged')
    assert shell("health") == "healthy\n"
    head, row = shell("daemon", "list").splitlines()
    assert head.split() == ["NAME", "KIND", "PHASE", "EPOCH", "HOST", "SUBSCRIPTIONS", "VERSION", "PROBLEM"]
    assert problem[:20] in row
    shell.wait_for_gauge("diverged", [1] * 4)  # three members and the host
    assert 'daemon="shop"} 1' in shell("metrics")
    run("promtool", "check", "metrics", stdin=shell("metrics"))
    assert [(row["name"], row["problem"]) for row in shell.json("top")["problems"]] == [("shop", problem)]
    assert re.search(r"8 PROBLEMS .*\n +shop +diverged +\d \w", shell("top", "--interval", "100ms"))

    outsider = Shell(shell("ticket", "create", "--allow", "publish:x").split()[0])
    assert outsider.findings() == [("ok", "not checked: the ticket lacks the permission daemon")]
    assert "shop" not in outsider("metrics")
    assert "PERMISSION_DENIED" in outsider("daemon", "accept", "shop", status=1)

    assert shell("force", "accept", "shop", "--dry-run").startswith("would ")
    assert shell.json("daemon", "info", "shop")["phase"] == "diverged"
    assert shell("daemon", "accept", "shop").startswith("done: ")
    info = shell.wait_for_phase("shop", "running")
    assert (info["version"], info["problem"]) == (2, None)
    assert shell("daemon", "call", "shop", 100) == "196"
    assert [row["target"] for row in shell.json("audit")["entries"] if row["action"] == "accept"] == ["shop"]
    shell.wait_for_gauge("diverged", [0] * 4)
    shell("daemon", "stop", "shop")
    new.communicate(timeout=60)


@pytest.mark.long
def test_a_stuck_daemon_is_a_warning(shell: Shell, programs: Any) -> None:
    host = programs.start("python", "till_host", 2).stdout.readline().strip()
    shell("daemon", "spawn", "till", "kiosk", "--on", host)
    shell("daemon", "send", "kiosk", "hang")
    shell.wait_for_phase("kiosk", "stuck")
    [(verdict, detail)] = shell.findings()
    assert verdict == "warning" and detail.startswith('daemon "kiosk" is stuck: ')
    until(lambda: re.search(r"^aspen_daemon_stuck{.*} 1$", shell("metrics"), re.MULTILINE))
    shell("daemon", "stop", "kiosk")


def test_a_rebalance_gives_a_later_host_its_share(shell: Shell, programs: Any) -> None:
    first = programs.start("python", "till_host", 1).stdout.readline().strip()
    for name in "abcd":
        shell("daemon", "spawn", "till", name)
    programs.start("python", "till_host", 1).stdout.readline()
    assert shell("daemon", "rebalance", "till") == "moved 2 of 4 daemons\n"
    assert [shell.json("daemon", "info", name)["host"] for name in "abcd"].count(first) == 2
    assert shell.json("daemon", "rebalance") == {"daemons": 4, "moved": 0}
    assert "NOT_FOUND" in shell("daemon", "rebalance", "tills", status=None)
