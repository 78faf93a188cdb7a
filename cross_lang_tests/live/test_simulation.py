"""The simulation library as users run it: under pytest and `node --test`, with the installed packages."""

import json
import os
import re
import shlex
import shutil
import subprocess
from contextlib import ExitStack
from pathlib import Path

import pytest
from conftest import NODE, PYTHON, ROOT, WORK

SOURCES = Path(__file__).parent / "simulated"
PYTEST = [PYTHON, "-B", "-m", "pytest", "-q", "-p", "no:cacheprovider"]
ONE_TRACE = {
    "python": [*PYTEST, "-s", "test_features.py::test_a_seed_gives_one_trace"],
    "node": [NODE, "--test", "--test-name-pattern=one trace", "features.test.mjs"],
}
WEB = {"python": [*PYTEST, "test_web.py"], "node": [NODE, "--test", "web.test.mjs"]}
BUGS = ["test_every_deposit_counts", "test_a_refund_is_paid_once", "test_every_order_has_one_invoice"]


@pytest.fixture
def run(tmp_path):
    """Runs a command in a user's project, which has these tests and the example."""
    for source in (*SOURCES.glob("*.*"), *ROOT.glob("examples/bank/*.py")):
        shutil.copy(source, tmp_path)
    (tmp_path / "node_modules").mkdir()
    (tmp_path / "node_modules/aspen").symlink_to(f"{WORK}/node/node_modules/aspen")
    (tmp_path / "node_modules/fastify").symlink_to(f"{ROOT}/build/node_modules/fastify")

    def run(*command, status=0, **variables):
        options = {"cwd": tmp_path, "env": {**os.environ, **variables}, "timeout": 3000}
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, **options)
        assert done.returncode == status, done.stdout
        return done.stdout

    return run


def traces_in(output):
    return re.search(r"traces (\[.+\])", output)[1]


@pytest.mark.parametrize("language", ONE_TRACE)
def test_features(run, language):
    everything = {
        "python": [*PYTEST, "-s", "-W", "error", "test_features.py", "test_sources.py"],
        "node": [NODE, "--test", "features.test.mjs", "sources.test.mjs"],
    }
    assert traces_in(run(*everything[language])) == traces_in(run(*ONE_TRACE[language]))


@pytest.mark.parametrize("language", WEB)
def test_web_frameworks(run, language):
    if language == "python" and "ASPEN_TEST_PYTHON" in os.environ:
        pytest.skip("only the demo's Python has the frameworks")
    run(*WEB[language])


@pytest.mark.long
@pytest.mark.parametrize(("language", "runs_per_client"), [("python", 84), ("node", 168)])
def test_correct_applications_pass_500_runs_on_a_busy_machine(run, language, runs_per_client):
    spin = f"import os\nwhile os.getppid() == {os.getpid()}: pass"
    with ExitStack() as stack:
        for _ in range(len(os.sched_getaffinity(0)) - int(os.getloadavg()[0])):  # the idle cores
            stack.callback(stack.enter_context(subprocess.Popen([PYTHON, "-c", spin])).kill)
        run(*WEB[language], RUNS=str(runs_per_client))


def test_idle_time(run):
    run(*PYTEST, "test_idle.py", "--aspen-seeds", "1:none", "-k", "by_daemon or not (over_a_year or among_faults)")


@pytest.mark.long
def test_idle_time_with_default_options(run):
    run(*PYTEST, "test_idle.py")


def test_actors_over_days(run):
    run(*PYTEST, "test_actor_time.py", "--aspen-seeds", "1..2")


@pytest.mark.long
@pytest.mark.parametrize("language", ONE_TRACE)
def test_a_seed_gives_one_trace_in_100_processes(run, language):
    assert len({traces_in(run(*ONE_TRACE[language], SEEDS="2")) for _ in range(100)}) == 1


def find_and_replay(run, tmp_path, bug):
    output = run(*PYTEST, f"test_bank.py::{bug}[buggy]", "--aspen-seeds", "1..200", status=1)
    failure = re.search(r"seed \d+ failed: AssertionError: assert .*", output)[0]
    timeline = json.loads((tmp_path / re.search(r"timeline: (\S+)", output)[1]).read_text())
    assert timeline["events"][-1]["kind"] == "failure" and timeline["replay"] in output
    program, *arguments = shlex.split(timeline["replay"][timeline["replay"].index("pytest ") :])
    assert program == "pytest" and failure in run(*PYTEST, *arguments, status=1)


def test_the_example_passes_ordinary_tests_and_its_fixed_version_some_seeds(run):
    assert "6 passed" in run(*PYTEST, "test_bank.py", "-k", "ordinary or fixed", "--aspen-seeds", "1..2")


@pytest.mark.parametrize("bug", [BUGS[1], *(pytest.param(bug, marks=pytest.mark.long) for bug in BUGS[::2])])
def test_the_simulator_finds_a_bug_of_the_example(run, tmp_path, bug):
    find_and_replay(run, tmp_path, bug)


@pytest.mark.long
@pytest.mark.parametrize("bug", BUGS)
def test_the_fixed_example_passes_1000_seeds(run, bug):
    run(*PYTEST, f"test_bank.py::{bug}[fixed]", "--aspen-seeds", "1..1000")


@pytest.mark.long  # the build tag compiles the package once more
def test_go(run):
    go = shutil.which("go") or "/usr/local/go/bin/go"
    output = run(go, "-C", f"{ROOT}/bindings/go", "test", "-buildvcs=false", "-tags=aspensim", "./simulationtest")
    assert output.startswith("ok")


@pytest.mark.long
def test_all_examples_of_the_guide(run):
    assert "(go): ok" in run(f"{ROOT}/scripts/check_docs", f"{ROOT}/docs/guides/simulation.md")
