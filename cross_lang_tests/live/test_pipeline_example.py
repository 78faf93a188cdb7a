"""Runs examples/pipeline as its README describes."""

import shutil
import subprocess
from typing import Any

import aspen
from running.demo_support import ROOT, WORK, checked
from test_sensors_example import WAIT, read_line

EXAMPLE = f"{ROOT}/examples/pipeline"
PYTHON = f"{WORK}/venv/bin/python"


def test_a_killed_stage_restarts_with_those_after_it(programs: Any) -> None:
    def start(*command: str) -> subprocess.Popen[str]:
        process = subprocess.Popen(command, env=programs.environment, stdout=subprocess.PIPE, encoding="utf-8")
        programs.started.append(process)
        return process

    go, binary = shutil.which("go") or "/usr/local/go/bin/go", f"{WORK}/pipeline-total"
    checked([go, "build", "-buildvcs=false", "-o", binary, "."], "go build", cwd=EXAMPLE)
    square = shutil.copy(f"{EXAMPLE}/square.mjs", f"{WORK}/node")
    start(PYTHON, f"{EXAMPLE}/count.py")
    stuck, total, run = start("node", square, "3600000"), start(binary), start(PYTHON, f"{EXAMPLE}/run.py")
    first_total = read_line(total).removesuffix(" started")
    stuck.kill()
    start("node", square, "0")

    assert run.communicate(timeout=2 * WAIT)[0].splitlines() == [
        "pipeline/count: 0 restarts",
        "pipeline/square: 1 restarts",
        "pipeline/total: 1 restarts",
        "result: 2870",
    ]
    with aspen.connect(programs.environment["ASPEN_TICKET"]) as node:
        assert 'its supervisor "pipeline" has shut it down' in node.jobs.get(first_total).info().error
        assert "pipeline" not in [group.name for group in node.daemons.groups()]
