"""A firewall that denies a member's port isolates it, unless it names release 0.5."""

import contextlib
import json
import os
import select
import subprocess
import sys

import pytest
from conftest import BUILD

pytestmark = [pytest.mark.long, pytest.mark.skipif(os.geteuid() != 0, reason="network namespaces need root")]

DENIED_PORT = 7002
JOIN_SECONDS = {"0.4": 4, "0.5": 60}  # a spare port is tried after 1 s


def joins(folder: str, release: str) -> bool:
    """Requires: a network namespace of its own."""
    rules = f"""link set lo up
        rule add priority 1 ipproto udp sport {DENIED_PORT} blackhole
        rule add priority 2 lookup local
        rule delete priority 0"""
    subprocess.run(["ip", "-batch", "-"], input=rules, text=True, check=True)
    with contextlib.ExitStack() as cleanup:

        def start(port: int, *options: str) -> subprocess.Popen[bytes]:
            arguments = [f"{BUILD}/bin/aspen", "node", "--dir", f"{folder}/{port}", "--listen", f"127.0.0.1:{port}"]
            environment = os.environ | {"ASPEN_DEFAULTS": release}
            node = subprocess.Popen([*arguments, *options], env=environment, stdout=subprocess.PIPE)
            cleanup.enter_context(node)
            cleanup.callback(node.kill)
            return node

        ticket = json.loads(start(7001, "--bootstrap").stdout.readline())["ticket"]
        output = start(DENIED_PORT, "--join", ticket, "--data-only").stdout
        return bool(select.select([output], [], [], JOIN_SECONDS[release])[0] and output.readline())


@pytest.mark.parametrize(("release", "expected"), [("0.4", "False"), ("0.5", "True")])
def test_a_member_leaves_its_port_only_in_the_new_release(release, expected, tmp_path):
    inside = ["unshare", "--net", sys.executable, "-B", __file__, tmp_path, release]
    assert subprocess.check_output(inside, text=True).strip() == expected


if __name__ == "__main__":
    print(joins(*sys.argv[1:]))
