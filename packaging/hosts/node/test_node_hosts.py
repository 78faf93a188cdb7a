"""The npm package in JavaScript runtimes, test runners, bundlers and package managers."""

import os
import re
import shutil

import pytest
from host_support import HOSTS

MODULES = HOSTS / "node/node_modules"
BIN = MODULES / ".bin"
RUNTIMES = {
    "node": ["node", "--expose-gc"],
    **{name: [MODULES / name / "bin/node", "--expose-gc"] for name in ("node18", "node22", "node24")},
    "deno": [MODULES / "deno/deno", "run", "-A", "--v8-flags=--expose-gc"],
    "bun": [MODULES / "bun/bin/bun", "--no-install", "--expose-gc"],
}
BUNDLE = [BIN / "esbuild", "tour.mjs", "--bundle", "--minify", "--platform=node"]
FAILED_BRANCH = r"aspen: job \S+ warns: a branch has failed, and nothing has awaited it: .*declined"
# The warnings that these programs provoke.
WARNINGS = {
    "branches.cjs": FAILED_BRANCH,
    "realms.cjs": FAILED_BRANCH,
    "losers.cjs": r"(aspen: job \S+ is paused,|.*\[ASPEN_WORKFLOW\]) .* lost a race.*|\(Use `bun --trace.*",
}


def without(warning, output):
    return re.sub(f"^({warning})\n", "", output, flags=re.MULTILINE) if warning else output


@pytest.mark.parametrize("runtime", RUNTIMES)
@pytest.mark.parametrize(
    "program",
    ["tour.mjs", "branches.cjs", "collection.cjs", "contexts.cjs", "losers.cjs", "realms.cjs", "second_load.cjs"],
)
def test_program(here, runtime, program):
    assert without(WARNINGS.get(program), here(*RUNTIMES[runtime], program)) == "ok\n"


@pytest.mark.parametrize("runtime", RUNTIMES)
def test_every_exit_flushes(here, runtime):
    assert here("node", "exits.cjs", *RUNTIMES[runtime], timeout=300) == "ok\n"


@pytest.mark.parametrize("runtime", ["node", "bun"])
def test_a_rejection_after_a_workflow_ends_the_process(here, runtime):
    assert "of the host" in here(*RUNTIMES[runtime], "branches.cjs", "reject", status=1)


def test_losers_without_call_stacks(here):
    assert without(WARNINGS["losers.cjs"], here("node", "losers.cjs", "frozen")) == "ok\n"


def test_two_installed_copies(here, project, tmp_path):
    copy = shutil.copytree(project / "node_modules/aspen", tmp_path / "copy")
    assert here("node", "second_load.cjs", SECOND_COPY=copy) == "ok\n"


def test_too_few_threads(here, tmp_path):
    here("cc", "-shared", "-fPIC", "few_threads.c", "-o", tmp_path / "few.so")
    for count in range(64):
        outcome = here("node", "few_threads.cjs", count, LD_PRELOAD=tmp_path / "few.so")
        if outcome == "ok\n":
            break
        assert outcome.startswith("AspenError") and "thread" in outcome
    assert count > 0 and outcome == "ok\n"


@pytest.mark.parametrize("mode", ["--runInBand", "--maxWorkers=2"])
def test_jest(here, project, mode):
    shutil.copy(project / "jest.spec.js", project / "jest_again.spec.js")
    setup = ["--globalSetup=./jest_setup.js", "--testTimeout=60000", "--forceExit"]
    output = here(BIN / "jest", mode, *setup, "--", "jest.spec", "jest_again.spec")
    assert "Test Suites: 2 passed" in output and "Warning" not in output


@pytest.mark.parametrize("pool", ["forks", "threads", "vmThreads"])
def test_vitest(here, pool):
    output = here(BIN / "vitest", "run", "vitest.spec", "--globals", f"--pool={pool}", "--testTimeout=60000")
    assert "1 passed" in output


def test_tsx_and_strict_tsc(here):
    types = ["--types", "node", "--typeRoots", MODULES / "@types"]
    here(BIN / "tsc", "--strict", "--noEmit", "--module", "nodenext", *types, "typed.mts")
    assert here(BIN / "tsx", "typed.mts", TMPDIR="/tmp") == "3\n"  # the path of its socket must be short


def test_esbuild_with_aspen_external(here):
    here(*BUNDLE, "--external:aspen", "--outfile=external.cjs")
    assert here("node", "external.cjs") == "ok\n"


@pytest.mark.parametrize("form, file", [("cjs", "bundle.cjs"), ("esm", "bundle.mjs")])
def test_a_bundle_says_what_to_mark_external(here, form, file):
    here(*BUNDLE, f"--format={form}", f"--outfile={file}")
    message = here("node", "-e", f"import('./{file}').catch((error) => console.log(error.message))")
    assert "--external:aspen" in message


def test_the_files_that_vercel_traces_suffice(here, project, tmp_path):
    here(BIN / "nft", "build", "tour.mjs")
    traced = shutil.move(project / "dist", tmp_path)
    assert here("node", "tour.mjs", cwd=traced) == "ok\n"


@pytest.mark.parametrize("manager", ["npm", BIN / "pnpm"], ids=["npm", "pnpm"])
def test_package_manager(here, project, tarball, tmp_path, manager):
    folder = shutil.copytree(project, tmp_path / "project", ignore=shutil.ignore_patterns("node_modules", "package*"))
    (folder / "package.json").write_text("{}")
    simulator = tarball.parent / "simulation" / tarball.name.replace("aspen", "aspen-simulation")
    here(manager, "add", "--offline", "--ignore-scripts", tarball, simulator, cwd=folder, CI=1)
    assert here("node", "tour.mjs", cwd=folder) == "ok\n"
    here("node", "simulated.mjs", cwd=folder)
    path = f"{folder}/node_modules/.bin:{os.environ['PATH']}"
    assert here("bash", "helpers.sh", cwd=folder, PATH=path).endswith("pushed\nsealed\n")
