"""The same programs on gRPC and on aspen. Whatever they see differently must be a row of the guide's table."""

import json
import os
import subprocess
import sys
from pathlib import Path

from running import grpc_programs
import pytest
from running.demo_support import ROOT, WORK

FOLDER = "cross_lang_tests/live/grpc_middleware"
# A part of an observation's name, and the subject of its row.
ROWS = {
    "a handler's metadata": "`user-agent`, `:authority` and `content-type`",
    "abort_ok": "`abort` with `OK` in grpc.aio",
    "an unknown service": "a service that nobody serves",
    "authz": "grpc-go's `authz`",
    "health while not serving": "a health check of a server that is not serving",
    "raise: details": "the message for an exception of a Python handler",
}


@pytest.fixture(scope="module")
def environment(cluster):
    packages = f"{WORK}/grpc-middleware"
    install = [sys.executable, "-m", "pip", "install", "--quiet", "--no-deps", "--upgrade", "--target", packages]
    subprocess.run([*install, "-r", f"{ROOT}/{FOLDER}/requirements.txt"], check=True)
    own = {"ASPEN_TICKET": cluster.ticket, "ASPEN_DEFAULTS": "0.5", "PYTHONDONTWRITEBYTECODE": "1"}
    return os.environ | own | {"PYTHONPATH": os.pathsep.join([packages, os.environ.get("PYTHONPATH", "")])}


@pytest.mark.long
@pytest.mark.parametrize("program", ["observe.py blocking", "observe.py asyncio", "go"])
def test_every_difference_is_a_row_of_the_guide(environment, program):
    file, *arguments = program.split()
    command = grpc_programs.command(f"{FOLDER}/{file}")
    real, moved = (
        json.loads(subprocess.check_output([*command, transport, *arguments], env=environment, timeout=120))
        for transport in ("grpc", "aspen")
    )
    assert len(real) > 50
    guide = Path(ROOT, "docs/guides/grpc.md").read_text()
    stated = tuple(name for name, subject in ROWS.items() if f"\n| {subject} |" in guide)
    differing = {name: (real.get(name), moved.get(name)) for name in real | moved if real.get(name) != moved.get(name)}
    unstated = [f"{name}: {both}" for name, both in sorted(differing.items()) if not any(map(name.count, stated))]
    assert not unstated, "\n".join(unstated)
