"""A member raises its own limit on open files."""

import re
import resource
import subprocess
from pathlib import Path

from running.demo_support import ASPEN


def test_a_member_raises_its_soft_limit(tmp_path):
    hard = min(resource.getrlimit(resource.RLIMIT_NOFILE)[1], 4096)
    command = ["prlimit", f"--nofile=256:{hard}", ASPEN, "node", "--dir", tmp_path / "n", "--listen", "127.0.0.1:0"]
    with subprocess.Popen([*command, "--bootstrap"], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as member:
        try:
            assert b'"ready"' in member.stdout.readline()
            limits = Path(f"/proc/{member.pid}/limits").read_text()
        finally:
            member.terminate()
    assert int(re.search(r"Max open files +(\d+)", limits)[1]) == hard
