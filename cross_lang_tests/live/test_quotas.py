"""A quota that covers all kinds of data, and the limit of all objects, with real processes."""

import json
import os
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

import aspen
import pytest
from running.demo_support import ASPEN, Cluster

QUOTA = 1_000_000
PIECE = 100_000


class Length(aspen.Daemon):
    data = b""

    def process(self, event):
        self.data = event.data[:1]

    def snapshot(self):
        # A refused event makes a checkpoint due, which would free the log while the test looks at it.
        if self.data:
            raise RuntimeError("no checkpoint")
        return self.data

    def restore(self, state):
        self.data = state


def wait_until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.02)


def run(ticket: str, *arguments: str) -> str:
    environment = {**os.environ, "ASPEN_TICKET": ticket}
    return subprocess.run(
        [ASPEN, *arguments],
        env=environment,
        capture_output=True,
        text=True,
        check=False,
    ).stdout


def unpin_all(team: aspen.Node) -> None:
    for blob in team.blobs.list():
        team.blobs.unpin(blob.digest)


def drain(queue) -> None:
    queue.take(timeout=30).ack()


# How a team adds a piece under its prefix, and how it makes room again.
KINDS = {
    "keys": (
        lambda t, p, n: t.kv.put(f"{p}{n}", bytes(PIECE)),
        lambda t, p: t.kv.delete(f"{p}0"),
    ),
    "queues": (
        lambda t, p, n: t.queue(p + "q").put(bytes(PIECE)),
        lambda t, p: drain(t.queue(p + "q")),
    ),
    "collections": (
        lambda t, p, n: t.map(p + "m").put(str(n), bytes(PIECE)),
        lambda t, p: t.map(p + "m").clear(),
    ),
    "jobs": (lambda t, p, n: t.jobs.submit(p + "j", bytes(PIECE)), None),
    "daemons": (
        lambda t, p, n: t.daemons.get(p + "d").call(bytes(PIECE)),
        lambda t, p: t.daemons.get(p + "d").stop(),
    ),
    "logs": (
        lambda t, p, n: t.event_log(p + "l").append(bytes(PIECE)),
        lambda t, p: t.event_log(p + "l").delete(),
    ),
    "blobs": (
        lambda t, p, n: t.blobs.put(os.urandom(PIECE)),
        lambda t, p: unpin_all(t),
    ),
}


@pytest.mark.parametrize("kind", KINDS)
def test_each_kind_of_data_is_counted_refused_and_freed(
    cluster: Cluster, kind: str
) -> None:
    add, free = KINDS[kind]
    prefix = f"{kind}/"
    with (
        aspen.connect(cluster.ticket) as admin,
        aspen.connect(admin.ticket(prefix=prefix)) as team,
    ):
        if kind == "daemons":
            team.daemons.register("length", Length)
            team.daemons.spawn("length", prefix + "d")
        add(team, prefix, 0)
        admin.kv.set_quota(prefix, bytes_max=QUOTA, covers="all")

        def use() -> dict[str, int]:
            return team.kv.quotas()[0].use

        wait_until(lambda: use()[kind] >= PIECE)
        with pytest.raises(
            aspen.QuotaExceeded, match=f'the quota of "{prefix}" is {QUOTA} bytes'
        ):
            for number in range(1, QUOTA // PIECE + 1):
                add(team, prefix, number)
        wait_until(lambda: use()[kind] > QUOTA - 2 * PIECE)
        assert sum(use().values()) <= QUOTA
        with pytest.raises(aspen.QuotaExceeded):
            team.kv.put(prefix + "more", bytes(2 * PIECE))
        if free:
            free(team, prefix)
            (
                team.kv.put(prefix + "more", bytes(PIECE))
                if kind == "daemons"
                else add(team, prefix, 0)
            )


def test_the_command_shows_the_use_by_kind_and_doctor_names_a_quota_of_keys(
    cluster: Cluster,
) -> None:
    run(cluster.ticket, "quota", "set", "shell/", "--bytes", "1MB")
    assert 'the quota of "shell/" counts only keys' in run(cluster.ticket, "doctor")
    run(cluster.ticket, "quota", "set", "shell/", "--bytes", "1MB", "--covers", "all")
    run(cluster.ticket, "kv", "put", "shell/k", "v")
    assert "counts only keys" not in run(cluster.ticket, "doctor")
    (quota,) = (
        one
        for one in json.loads(run(cluster.ticket, "quota", "list", "-o", "json"))
        if one["prefix"] == "shell/"
    )
    assert (quota["covers"], quota["use"]["keys"], quota["use"]["blobs"]) == (
        "all",
        8,
        0,
    )
    assert "all: keys 8" in run(cluster.ticket, "quota", "list")


def test_all_objects_together_stay_within_the_capacity(tmp_path: Path) -> None:
    with aspen.open(
        tmp_path, options=aspen.NodeOptions(object_capacity_bytes=1 << 20)
    ) as node:
        queue = node.queue("q")
        with pytest.raises(aspen.LimitExceeded, match="object-capacity"):
            for _ in range(11):
                queue.put(bytes(PIECE))
        (finding,) = (one for one in node.diagnose() if one.check == "object capacity")
        assert "--object-capacity" in finding.remedy
        node.kv.put("k", bytes(PIECE))
        drain(queue)
        queue.put(bytes(PIECE))
