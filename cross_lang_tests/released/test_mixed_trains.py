"""Nodes of the real 0.4 and of today exchange large values as packet trains, in both directions."""

import contextlib
import json
import random
import socket
import struct
import subprocess
import sys
import threading
import time
from collections import Counter
from pathlib import Path

import pytest
from release_trees import ENVIRONMENT, TODAY, as_released

pytestmark = pytest.mark.long

PORT = 7000
TRAINS_MIN = 20  # in each direction
SECONDS_MAX = 120
ETH_P_IP = 0x0800
# The source port of UDP over IPv4, and then a part's packet size, offset and index (docs/reference/wire.md).
PART = struct.Struct("!20x H 6x 15x H H B")


def count_trains(tap: socket.socket, trains: Counter[str]) -> None:
    while True:
        head = tap.recv(PART.size)
        if len(head) == PART.size:
            port, packet_bytes, offset, index = PART.unpack(head)
            if packet_bytes > 1500 and offset == index == 0:
                trains["member" if port == PORT else "client"] += 1


def exchange(member_program: str, client_program: str, folder: str) -> None:
    """Requires: a network namespace of its own."""
    subprocess.run(["ip", "link", "set", "lo", "up", "mtu", "1500"], check=True)
    trains: Counter[str] = Counter()
    tap = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(ETH_P_IP))
    threading.Thread(target=count_trains, args=(tap, trains), daemon=True).start()
    with contextlib.ExitStack() as cleanup:
        command = [member_program, "node", "--dir", folder, "--listen", f"127.0.0.1:{PORT}", "--bootstrap"]
        member = cleanup.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE))
        cleanup.callback(member.kill)
        options = ["--ticket", json.loads(member.stdout.readline())["ticket"], "--timeout", "60s"]
        deadline, draw = time.monotonic() + SECONDS_MAX, random.Random(1)
        while min(trains["member"], trains["client"]) < TRAINS_MIN:
            assert time.monotonic() < deadline, f"too few trains: {trains}"
            value = draw.randbytes(1_000_000)
            subprocess.run([client_program, "kv", "put", *options, "large", "-"], input=value, check=True)
            assert subprocess.check_output([client_program, "kv", "get", *options, "large"]) == value


@pytest.mark.parametrize("old", ["member", "client"])
def test_trains_go_both_ways(old: str, tmp_path: Path) -> None:
    trees = [as_released("0.4", "command"), TODAY]
    programs = [tree / "build/release/bin/aspen" for tree in (trees if old == "member" else reversed(trees))]
    alone = ["unshare", "--map-root-user", "--net", sys.executable, __file__]
    subprocess.run([*alone, *programs, tmp_path / "member"], env=ENVIRONMENT, timeout=3 * SECONDS_MAX, check=True)


if __name__ == "__main__":
    exchange(*sys.argv[1:])
