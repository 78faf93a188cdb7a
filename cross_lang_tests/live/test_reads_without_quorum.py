"""What a new client can read from the one member that is left."""

import shutil
import time
from pathlib import Path

import pytest

import aspen

WAIT = 60


def eventually(read, expected):
    deadline = time.monotonic() + WAIT
    while read() != expected:
        assert time.monotonic() < deadline
        time.sleep(0.1)


def test_a_named_store_serves_stale_reads(own_cluster):
    with aspen.connect(own_cluster.ticket) as node:
        node.create_store("settings")
        node.store("settings").kv.put("colour", "green")
        # Every member has applied the first write by the end of these.
        for _ in range(10):
            node.store("settings").kv.put("later", "")
            time.sleep(0.2)
    for member in own_cluster.nodes[1:]:
        member.kill()
    with aspen.connect(own_cluster.ticket, timeout=WAIT) as node:
        assert node.store("settings").kv.get("colour", stale=True, timeout=WAIT).value == b"green"
        with pytest.raises(aspen.DeadlineExceeded):  # only a quorum can say that there is none
            node.store("other").kv.get("colour", stale=True, timeout=5)


def test_a_collection_is_not_empty_after_a_crash_that_loses_the_hints(own_cluster):
    with aspen.connect(own_cluster.ticket) as node:
        node.map("settings").put("colour", "green")
    last, *others = own_cluster.nodes
    for member in own_cluster.nodes:
        member.kill()
    shutil.rmtree(Path(last.directory, "hints"), ignore_errors=True)
    last.start([])
    with aspen.connect(own_cluster.ticket, timeout=WAIT) as node:
        with pytest.raises(aspen.DeadlineExceeded):
            node.map("settings").get("colour", local=True, timeout=3)
        for member in others:
            member.start([])
        eventually(lambda: node.map("settings").get("colour", local=True, timeout=WAIT), b"green")
