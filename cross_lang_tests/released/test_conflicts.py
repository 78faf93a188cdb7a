"""Where releases 0.3 and 0.4 conflict, a program gets the result of the release that it names.

Each program in test_programs/ uses only the API of 0.3, and is named after its row of capi/defaults.toml. It runs in
an empty directory. $ASPEN is the command, and $ASPEN_TICKET names a new cluster if the program mentions it. Its
comments say what it prints:

    0.3: TEXT     on the real 0.3, and today with that release named
    0.4: TEXT     likewise; also for a program that names no release, unless there is a line `none: TEXT`
    warns: TEXT   on standard error, only if no release is named
"""

import contextlib
import json
import os
import random
import re
import shutil
import subprocess
import tomllib
from pathlib import Path

import pytest
from release_trees import ENVIRONMENT, TODAY, as_released, compile_program

PROGRAMS = sorted(path for path in (Path(__file__).parent / "test_programs").iterdir() if path.is_file())
LANGUAGES = {".py": "python", ".js": "node", ".go": "go", ".cpp": "cpp", ".sh": "shell"}
SECONDS_MAX = 300
SCRIPTS = [path for path in PROGRAMS if path.suffix in (".py", ".js")]
SAMPLE = random.Random(os.environ.get("ASPEN_SAMPLE_SEED", "1")).sample(SCRIPTS, min(len(SCRIPTS), 2))


def stated(program):
    lines = dict(re.findall(r"^(?:#|//) (0\.\d|none|warns): (.*)$", program.read_text(), re.MULTILINE))
    return {"none": lines["0.4"], **lines}


def compiled(program, tree, folder):
    if program.suffix == ".sh":
        return ["bash", program]
    (folder / f"main{program.suffix}").write_text(program.read_text().replace("//go:build ignore\n", ""))
    return compile_program(tree, LANGUAGES[program.suffix], folder)


def run(program, command, tree, folder, column):
    aspen = tree / "build/release/bin/aspen"
    environment = ENVIRONMENT | {"ASPEN": str(aspen)} | ({} if column == "none" else {"ASPEN_DEFAULTS": column})
    work = folder / f"as-{column}"
    work.mkdir()
    with contextlib.ExitStack() as cleanup:
        cleanup.callback(shutil.rmtree, work)
        if "ASPEN_TICKET" in program.read_text():
            data = folder / f"member-{column}"
            cleanup.callback(shutil.rmtree, data, ignore_errors=True)
            node = [aspen, "node", "--dir", data, "--listen", "127.0.0.1:0", "--bootstrap"]
            member = cleanup.enter_context(subprocess.Popen(node, env=environment, stdout=subprocess.PIPE))
            cleanup.callback(member.kill)
            environment["ASPEN_TICKET"] = json.loads(member.stdout.readline())["ticket"]
        done = subprocess.run(
            command, cwd=work, env=environment, capture_output=True, text=True, timeout=SECONDS_MAX, check=False
        )
    assert (done.returncode, done.stdout.strip()) == (0, stated(program)[column]), f"as {column}: {done.stderr}"
    return done.stderr


def test_each_conflict_of_the_table_has_a_program():
    rows = tomllib.loads((TODAY / "capi/defaults.toml").read_text())["options"]
    assert {name for name, row in rows.items() if "none" in row["since"]} == {
        path.stem.partition("-")[0] for path in PROGRAMS
    }


@pytest.mark.parametrize(
    "program", [pytest.param(path, id=path.name, marks=() if path in SAMPLE else pytest.mark.long) for path in PROGRAMS]
)
def test_today_gives_the_result_of_the_named_release(program, tmp_path):
    command, warning = compiled(program, TODAY, tmp_path), stated(program).get("warns")
    for column in "0.3", "none", "0.4":
        errors = run(program, command, TODAY, tmp_path, column)
        assert warning is None or (warning in errors) == (column == "none"), f"as {column}: {errors}"


@pytest.mark.long
@pytest.mark.parametrize(("release", "column"), [("0.3", "0.3"), ("0.4", "none")])
@pytest.mark.parametrize("program", PROGRAMS, ids=lambda path: path.name)
def test_the_real_release_gives_that_result(program, release, column, tmp_path):
    tree = as_released(release, LANGUAGES[program.suffix])
    run(program, compiled(program, tree, tmp_path), tree, tmp_path, column)
