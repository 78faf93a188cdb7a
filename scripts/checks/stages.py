"""The stages of the release check, and the soak's turns, which are all that the stages leave out."""

import json
import os
import re
import shlex
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NamedTuple

from .frozen_tree import Part

SEEDS = 1700
SEEDS_PER_PART = 100
TORTURE_SECONDS = 300
FUZZ_SECONDS = 60
# Besides those of `make test`. docs/reference/packages.md lists them.
VERSIONS = ("python 3.11", "python 3.15", "node 18.18")
VERSIONS_BETWEEN = ("python 3.12", "python 3.13", "node 22", "node 24")
PYTEST = "build/venv/bin/python -B -m pytest -q -ra -p no:cacheprovider"

# Long tests that take well over one CPU-minute. The soak runs them whole, and the check runs only the cases named here.
# Where none is named, `make test` or an earlier stage has a smaller size of the test.
LARGE = {
    "all_headers": "",
    "bench_all": "",
    "bench_mesh": "",
    "explorer_long": "",
    "full_disk": "one_of_them",
    "kv_long": "",
    "lab_long": "",
    "layer_ci_projects_long_test": "static_site",
    "layer_ci_pushes_long_test": "",
    "layer_deploy_sequences_long_test": "",
    "layer_dns_random_zone_long_test": "",
    "layer_forge_forge_long_test": "no_acknowledged_push during_a_merge",
    "layer_fuse_judges_long_test": "pjdfstest fsx",
    "layer_fuse_two_mounts_long_test": "killed_mount wal_mode",
    "layer_mirror_deletions_long_test": "ring",
    "layer_mirror_distance_long_test": "chain_of_three",
    "layer_mirror_failovers_long_test": "",
    "layer_offsite_minio_long_test": "contract odd_paths object_lock",
    "layer_offsite_races_long_test": "small_packs",
    "layer_secrets_random_long_test": "",
    "layer_sql_random_long_test": "",
    "released_tests": "",
    "simulated_year": "",
    "test_cache_example": "readme restore",
    "test_daemons": "frozen_host quarantined timers_resume",
    "test_mass_restore": "",
    "test_races": "",
    "test_seats_example": "readme restore",
    "test_simulation": "finds_a_bug test_go",
    "test_wasmtime_releases": "",
}
# Likewise for tables, of which the check runs so many cases. The commit chooses them.
TABLES = {
    "test_bursts": 6,
    "test_damage": 8,
    "test_lasting_faults": 8,
    "test_random_backups": 2,
    "test_random_failures": 2,
    "test_random_workflows": 2,
    "test_without_udp": 4,
}


def build(preset: str, targets: str) -> tuple[str, ...]:
    return "scripts/setup --lint", f"cmake --preset {preset}", f"cmake --build --preset {preset} --target {targets}"


CONFIGURED = build("release", "")[:2]
LAB = build("release", "aspen_sim")
PACKAGES = (*build("release", "aspen_command example_print_counts"), "scripts/demo")  # the demo installs them
ALL = ("scripts/setup --long", *build("release", "all benchmarks fuzzers"), "scripts/demo")


class Stage(NamedTuple):
    name: str
    budget_min: int  # of CPU time, with the builds of its parts
    needs: tuple[str, ...]  # builds that stages share, or that are made once for all commits
    parts: Callable[[Path, int], Iterator[Part]]  # from the tree, once it has those, and a seed
    parts_at_once: int = 1


def simulation(first: int, count: int = SEEDS_PER_PART) -> Part:
    seeds = f"{first}..{first + count - 1}"
    return Part(seeds, f"build/release/bin/aspen sim --scenario all --seeds {seeds} --faults all", LAB)


def long_ctests(tree: Path) -> dict[str, str]:
    """Each entry's own command, whose output tells how many of its tests were skipped."""
    listing = ["ctest", "--test-dir", "build/release", "-C", "long", "-L", "^long$", "--show-only=json-v1"]
    commands = {}
    for test in json.loads(subprocess.check_output(listing, cwd=tree))["tests"]:
        settings = {one["name"]: one["value"] for one in test["properties"]}
        unbuilt = ["ctest", "-C", "long", "--verbose", "--no-tests=error", "-R", f"^{test['name']}$"]
        words = [
            "env",
            "-C",
            settings["WORKING_DIRECTORY"],
            *settings.get("ENVIRONMENT", ()),
            *test.get("command", unbuilt),
        ]
        command = " ".join('"' + re.sub(r'(["$`\\])', r"\\\1", word) + '"' for word in words)
        commands[test["name"]] = command.replace(str(tree), "$PWD").replace(f"{Path.home()}/", "$HOME/")
    # The first two stages cover these.
    return {name: command for name, command in commands.items() if not re.match(r"sim_|upgrade(_|$)", name)}


def long_pytests(tree: Path) -> dict[str, str]:
    files = (path for path in sorted(tree.glob("cross_lang_tests/live/test_*.py")) if "mark.long" in path.read_text())
    return {path.stem: f"{PYTEST} -m long {path.relative_to(tree)}" for path in files}


def seeds(_: Path, seed: int) -> Iterator[Part]:
    return map(simulation, range(seed, seed + SEEDS, SEEDS_PER_PART))


def upgrades(tree: Path, _: int) -> Iterator[Part]:
    for release in subprocess.check_output([tree / "scripts/upgrade_test", "--list"], text=True).split():
        yield Part(release, f"scripts/upgrade_test --release {release}", is_one_test=True)


def torture(_: Path, seed: int, nodes: int = 3) -> Iterator[Part]:
    command = f"scripts/torture --nodes {nodes} --seconds {TORTURE_SECONDS} --seed {seed}"
    yield Part(f"{nodes}-voters", command, build("release", "aspen_command torture_tools"), is_one_test=True)


def proofs(_tree: Path, _seed: int) -> Iterator[Part]:
    yield Part("all", "build/venv/bin/python -B proofs/run")


def mutants(tree: Path, _: int) -> Iterator[Part]:
    for letter in sorted(set(re.findall(r"^[a-z]", (tree / "scripts/mutants.txt").read_text(), re.MULTILINE))):
        yield Part(letter, f"scripts/mutants '{letter}*'")


def tested_folders(tree: Path, *patterns: str) -> list[str]:
    folders = sorted(path.parent for path in tree.glob("core/**/CMakeLists.txt") if "aspen_module(" in path.read_text())
    tested = (folder for folder in folders if any(any(folder.rglob(pattern)) for pattern in patterns))
    return [*(str(folder.relative_to(tree)) for folder in tested), "capi", "cross_lang_tests"]


def asan(tree: Path, _: int) -> Iterator[Part]:
    layers = sorted({f"layers/{path.relative_to(tree).parts[1]}" for path in tree.glob("layers/*/**/*_test.*")})
    for folder in *tested_folders(tree, "*_test.cc", "*_fuzz.cc"), *layers, "guests":
        yield Part(folder, f"scripts/sanitize asan {folder}")


def tsan(tree: Path, _: int) -> Iterator[Part]:
    for folder in *tested_folders(tree, "*_test.cc"), "layers":
        if folder != "core/lab":  # it has one thread
            yield Part(folder, f"scripts/sanitize tsan {folder}")


def long_tests(tree: Path, seed: int) -> Iterator[Part]:
    for step in "live", "python", "commands", "docs", "cpp", "go", "node":
        yield Part(f"repeats/{step}", f"scripts/test --full {step}")
    yield Part("released", f"{PYTEST} -m long cross_lang_tests/released/test_generated.py")
    yield Part("released/libraries", f"{PYTEST} -m long cross_lang_tests/released/test_libraries.py")
    yield Part("released/daemons", f"{PYTEST} -m long cross_lang_tests/released/test_mixed_daemons.py")
    yield Part("conflicts", f"{PYTEST} -m long cross_lang_tests/released/test_conflicts.py")
    for name, command in long_ctests(tree).items():
        if LARGE.get(name) != "" and not name.endswith("_in_store"):
            yield Part(name, command + "".join(f" -k {case}" for case in LARGE.get(name, "").split()), is_one_test=True)
    for name, command in long_pytests(tree).items():
        if name in TABLES:
            sample = f"grep :: | ASPEN_SAMPLE_SEED={seed} scripts/testing/store_sample {TABLES[name]}"
            yield Part(name, f"{command} --collect-only | {sample} | xargs -rd '\\n' {PYTEST}")
        elif LARGE.get(name) != "":
            yield Part(name, f"{command} -k {shlex.quote(' or '.join(LARGE.get(name, '').split()))}")


def package_test(name: str, *builds: str) -> Part:
    return Part(name, f"{PYTEST} packaging/tests/test_{name}.py", ("make command", *(builds or ["make packages"])))


def packages(tree: Path, _: int) -> Iterator[Part]:
    names = {path.stem.removeprefix("test_") for path in tree.glob("packaging/tests/test_*.py")}
    yield from map(package_test, sorted(names - {"arm64", "source"}))
    yield Part("fresh-debian", "scripts/fresh_debian 'make demo'", ("scripts/setup --packages",), is_one_test=True)


RELEASES = "scripts/upgrade_test --list | xargs -n1 scripts/upgrade_test --build-only --release"
STAGES = [
    Stage("seeds", 11, LAB, seeds),
    Stage("upgrades", 8, ("scripts/setup --long", *PACKAGES, RELEASES), upgrades, parts_at_once=2),
    Stage("torture", 10, LAB, torture),
    Stage("proofs", 12, build("release", "product"), proofs),
    Stage("mutants", 20, build("release", "all"), mutants),
    Stage("asan", 68, PACKAGES, asan),
    Stage("long", 56, (*ALL, RELEASES), long_tests, parts_at_once=(os.cpu_count() or 1) + 1),
    Stage("packages", 40, PACKAGES, packages),
    Stage("tsan", 35, CONFIGURED, tsan),
]
AFTER_EVERY_FIX = [stage.name for stage in STAGES[:3]]


def turns(tree: Path, seed: int) -> Iterator[Part]:
    """Requires: the tree is CONFIGURED."""
    for name, command in (long_ctests(tree) | long_pytests(tree)).items():
        if name in LARGE or name in TABLES:
            yield Part(f"full/{name}", command, ALL, is_one_test=True)
        elif name.endswith("_in_store") and name != "layer_deploy_members_test_in_store":  # members have no store
            yield Part(f"in-store/{name.removesuffix('_in_store')}", command, ALL)
    yield Part("full/released", f"{PYTEST} -m long cross_lang_tests/released/test_documented.py", ALL)
    yield Part("full/actor-classes", "scripts/test classes", ALL)
    yield Part("in-store/suites", "scripts/test in-store", ALL)
    for path in sorted(path for top in ("core", "tools", "layers") for path in tree.glob(f"{top}/**/*_fuzz.c*")):
        yield Part(f"fuzz/{path.stem}", f"scripts/fuzz {FUZZ_SECONDS} {path.stem}", is_one_test=True)
    for version in *VERSIONS, *VERSIONS_BETWEEN:
        command = f"scripts/test_version {version}{' --quick' if version in VERSIONS_BETWEEN else ''}"
        yield Part(f"versions/{version.replace(' ', '-')}", command, ALL)
    yield from (part._replace(name=f"torture/{part.name}") for part in torture(tree, seed, nodes=5))
    yield Part("site", "make site", is_one_test=True)
    yield Part("benchmarks", "bench/publish --quick", ("scripts/setup --bench", *ALL), is_one_test=True)
    yield Part("fresh-debian", "scripts/fresh_debian", ("scripts/setup --packages", *ALL))
    for place in "trixie", "conda":
        command = f"scripts/fresh_debian --in {place} 'make demo'"
        yield Part(f"fresh-{place}", command, ("scripts/setup --packages",), is_one_test=True)
    yield package_test("source")
    yield package_test("arm64", "make packages ARCH=arm64", "cmake --build --preset arm64 --target fixtures_test")
