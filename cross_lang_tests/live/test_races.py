"""How well the simulator finds bugs (docs/guides/races.md). The programs are in races/.

Any change of the engine gives a seed another run. So the quick tests allow many seeds, and stop at the first failure.
"""

import json
import os
import re
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest
from conftest import NODE, PYTHON, WORK

Run = Callable[..., str]
BUGS = {"python": (PYTHON, "-B", "bugs.py"), "node": (NODE, "bugs.mjs")}


@pytest.fixture
def run(tmp_path: Path) -> Run:
    shutil.copytree(Path(__file__).parent / "races", tmp_path, dirs_exist_ok=True)
    (tmp_path / "node_modules").symlink_to(f"{WORK}/node/node_modules")

    def run(*command: str, status: int = 0) -> str:
        environment = {**os.environ, "ASPEN_SIMULATION": "1"}
        done = subprocess.run(command, capture_output=True, text=True, cwd=tmp_path, env=environment, timeout=3000)
        assert done.returncode == status, done.stdout + done.stderr
        return done.stderr if status else done.stdout

    return run


@pytest.mark.parametrize(
    ("language", "bug", "seeds", "cause"),
    [
        ("python", "lost_update", "1..100", r"a thread .* before bugs.py:\d+ in add"),
        ("python", "slot_leaked_by_cancellation", "1..100", r"\(fault \d+\)"),
        ("node", "double_charge", "1..100", r"\(fault \d+\)"),
        ("node", "announced_before_stored", "exhaustive", r'test: get "order-1"'),
    ],
)
def test_a_bug_is_found_and_replays(run: Run, language: str, bug: str, seeds: str, cause: str) -> None:
    report = run(*BUGS[language], "find", "buggy", seeds, bug, status=1)
    again = run(*BUGS[language], "find", "buggy", re.findall(r"ASPEN_SIM_SEEDS=(\S+)", report)[0], bug, status=1)
    assert f"{bug} went wrong" in again and re.findall(cause, report) == re.findall(cause, again) != []


def test_the_search(run: Run) -> None:
    output = run(PYTHON, "-B", "-m", "pytest", "-q", "-p", "no:cacheprovider", "test_search.py")
    assert re.search(r"every_order: \d+ distinct schedules in \d+ runs; the search finished\n", output)


def test_the_replay_of_a_nested_node_test_skips_its_siblings(run: Run) -> None:
    report = run("sh", "-c", f"{NODE} --test --test-reporter=tap nested.mjs >&2", status=1)
    command = re.findall(r"replay: (.*)", report)[0].replace(" node ", f" {NODE} --test-reporter=tap ")
    again = run("sh", "-c", f"{command} >&2", status=1)
    assert "second went wrong" in report and "first went wrong" in again and "second went wrong" not in again


@pytest.mark.parametrize("size", ["1 2 4", pytest.param("1 40 5", marks=pytest.mark.long)])
def test_the_exhaustive_search_finds_the_outcomes_of_enumeration(run: Run, size: str) -> None:
    print(run(PYTHON, "-B", "orders.py", *size.split()))


@pytest.mark.long
@pytest.mark.parametrize("language", BUGS)
def test_ten_seeds_find_nine_of_ten_bugs(run: Run, language: str) -> None:
    wrong = json.loads(run(*BUGS[language], "count", "buggy", "1..100"))
    found = [sum(any((seed - 1) // 10 == block for seed in seeds) for seeds in wrong.values()) for block in range(10)]
    print("bugs found by each block of ten seeds:", found)
    assert len(wrong) == 10 and found[0] >= 9 and sum(found) >= 90, wrong


@pytest.mark.long
@pytest.mark.parametrize("language", BUGS)
def test_the_fixed_programs_pass_200_seeds(run: Run, language: str) -> None:
    run(*BUGS[language], "find", "fixed", "1..200")
