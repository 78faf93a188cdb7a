"""The commands with which an operator finds holders, dead letters and neglected jobs, on real processes."""

import json
import os
import re
import socket
import subprocess
import time
from collections.abc import Callable
from typing import Any

import aspen
from conftest import ROOT, Programs
from running.demo_support import ASPEN, Cluster


def command(cluster: Cluster, *words: str) -> subprocess.CompletedProcess[str]:
    environment = {**os.environ, "ASPEN_TICKET": cluster.ticket}
    return subprocess.run([ASPEN, *words], env=environment, text=True, capture_output=True, timeout=60, check=False)


def answer(cluster: Cluster, *words: str) -> Any:
    return json.loads(command(cluster, *words, "-o", "json").stdout)


def eventually(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.05)


def test_holders_and_waiters_are_named(cluster: Cluster, programs: Programs) -> None:
    for _ in range(2):
        programs.started.append(subprocess.Popen([ASPEN, "lock", "report"], env=programs.environment, text=True))
        eventually(lambda: len(answer(cluster, "locks")["locks"]) == len(programs.started))
    holder, waiter = (process.pid for process in programs.started[-2:])
    rows = [(row["state"], row["program"], row["pid"]) for row in answer(cluster, "locks", "rep")["locks"]]
    assert rows == [("held", "aspen lock", holder), ("waiting", "aspen lock", waiter)]
    assert re.search(rf"report +lock +held .* {holder} +aspen lock", command(cluster, "locks").stdout)
    named = rf"held by aspen lock \(pid {holder} .* with 1 waiting.*see `aspen locks`"
    eventually(lambda: re.search(named, command(cluster, "lock", "report", "--timeout", "1s").stderr, re.DOTALL))
    peers = {(peer["host"], peer["program"]) for peer in answer(cluster, "peers")["peers"]}
    assert (socket.gethostname(), "aspen node") in peers


def test_dead_letters_and_neglected_jobs_are_reported(cluster: Cluster) -> None:
    command(cluster, "queue", "put", "mail", "a", "--header", "tenant=x")
    assert answer(cluster, "queue", "peek", "mail")["headers"] == {"tenant": "x"}
    with aspen.connect(cluster.ticket) as node:
        node.queue("mail").take().reject("\x1b[2J")
        node.jobs.submit("resize", {})
    assert re.search(r"1 +dead +1 +a +\S+\[2J", shown := command(cluster, "queue", "peek", "mail", "--dead").stdout)
    assert "\x1b" not in shown
    warnings = {row["check"]: row["detail"] for row in answer(cluster, "doctor")["findings"] if row["verdict"] != "ok"}
    assert warnings["queues"] == "queue mail has 1 dead letter" and "resize" in warnings["jobs"]
    row = {"name": "resize", "workers": 0, "ready": 1, "running": 0, "failed": 0, "done/s": 0}
    eventually(lambda: answer(cluster, "top", "--interval", "100ms")["jobs"] == [row])
    deployed = "".join((ROOT / "deploy" / name).read_text() for name in ("alerts.yml", "grafana-dashboard.json"))
    exported = set(re.findall(r"aspen_jobs_\w+", command(cluster, "metrics").stdout))
    only_in_trouble = {"aspen_jobs_results_kept_seconds", "aspen_jobs_revoked", "aspen_jobs_paused_runs"}
    assert set(re.findall(r"aspen_jobs_\w+", deployed)) <= exported | only_in_trouble


def test_a_time_out_blames_a_quorum_that_is_lost(own_cluster: Cluster) -> None:
    with aspen.connect(own_cluster.ticket) as node:
        own_cluster.nodes[0].kill()
        own_cluster.nodes[1].kill()

        def blames(wait: Callable[..., object], *arguments: str) -> bool:
            try:
                wait(*arguments, timeout=0.5)
            except aspen.DeadlineExceeded as error:
                return "no quorum" in str(error)
            return False

        eventually(lambda: blames(node.lock, "a"))
        eventually(lambda: blames(node.queue("q").take))
