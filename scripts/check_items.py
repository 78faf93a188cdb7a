"""The items of scripts/check. They are read from the sources below the working directory, so they need no build."""

import functools
import re
import runpy
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

SEEDS_PER_ITEM = 25
SEEDS_APART = 1_000_000  # the parts of a scenario, so that their later rounds do not meet
MUTANTS_PER_ITEM = 20
FUZZ_SECONDS = 15
TORTURE_SECONDS = 300
# Items that run in several parts. Each part of a scenario adds seeds; the others divide their tests.
PARTS = {"sim/operations": 9, "sim/scaling": 9, "sim/bursts": 9, "live/bursts": 16}
PARTS |= {"asan/node": 4, "asan/lab": 4, "tsan/node": 4}
# Besides those of `make test`. docs/start/install.md lists them.
VERSIONS = ("python 3.15", "node 18.18", "node 26")
VERSIONS_BETWEEN = ("python 3.12", "python 3.13", "python 3.14", "node 22", "node 24")

BUILD_FILES = ("CMakeLists.txt", "CMakePresets.json", "cmake")
ENGINE = (*BUILD_FILES, "core", "capi")
COMMAND = (*ENGINE, "tools")
BINDINGS = (*COMMAND, "scripts", "bindings", "packaging", "pyproject.toml", "package.json", "package-lock.json")
PROGRAMS = (*BINDINGS, "cross_lang_tests", "torture", "bench", "examples", "deploy")
EVERYTHING = (*PROGRAMS, "layers", "Makefile", "LICENSE", ".ci")
# What a folder's tests or an item read besides the usual inputs.
ALSO_READS = {
    "core/modules/blob": ("cross_lang_tests/reedsolomon",),
    "live/bursts": ("layers/sql", "layers/support"),
    "live/simulation": ("docs/guides/simulation.md",),
}
# These count only where an item names the very file. What matters of the scripts here is in the items themselves.
INCIDENTAL = re.compile(r".*\.md|scripts/(check|check_(items|results|test)\.\w+|mutants\.txt)")

PYTEST = "build/venv/bin/python -B -m pytest -q -ra -p no:cacheprovider"


class Item(NamedTuple):
    name: str
    command: str  # for bash
    inputs: tuple[str, ...]  # files and folders
    builds: tuple[str, ...] = ()  # commands that must succeed first
    seeds: range = range(0)  # of a search's first round; they replace {first} and {last} in the command
    detail: str = ""  # whatever else the result depends on
    may_skip: bool = False  # it passes even if some of its tests are skipped

    @property
    def kind(self) -> str:
        return self.name.partition("/")[0]

    def command_of_round(self, number: int) -> str:
        first = self.seeds.start + number * len(self.seeds)
        return self.command.replace("{first}", str(first)).replace("{last}", str(first + len(self.seeds) - 1))


def select(paths: Iterable[str], inputs: tuple[str, ...]) -> list[str]:
    folders = tuple(f"{name}/" for name in inputs)
    return [path for path in paths if path in inputs or (path.startswith(folders) and not INCIDENTAL.fullmatch(path))]


def find(*patterns: str) -> list[Path]:
    return sorted(path for pattern in patterns for path in Path().glob(pattern) if "node_modules" not in path.parts)


def parts(name: str) -> list[tuple[str, int, int]]:
    """Each part's name, its index from 0, and the number of parts."""
    count = PARTS.get(name, 1)
    return [(f"{name}/{index + 1}" if count > 1 else name, index, count) for index in range(count)]


def build(preset: str, targets: str) -> tuple[str, ...]:
    return "scripts/setup --lint", f"cmake --preset {preset}", f"cmake --build --preset {preset} --target {targets}"


# The demo installs the packages that tests import.
DEMO = (*build("release", "aspen_command example_print_counts aspen_plugins aspen_test_plugins"), "scripts/demo")
LONG = ("scripts/setup --long", *DEMO, *build("release", "product"))


@functools.cache
def tidy() -> dict[str, Any]:
    """The globals of scripts/tidy, which enforces its table of the folders' dependencies."""
    script = runpy.run_path("scripts/tidy")
    script["add_modules"](script["Tree"](".", None, None, None, False))
    return script


def linked_by(folder: str) -> tuple[str, ...]:
    """The inputs of a folder's C++ tests."""
    if folder.startswith("layers"):
        return *ENGINE, "tools/support", "layers/CMakeLists.txt", "layers/support", folder
    folders = tidy()["reach"](folder)
    if folder.startswith(tidy()["TESTED_ON_NODES"]):
        folders |= tidy()["reach"]("core/node")
    if folder == "capi":
        folders |= tidy()["reach"]("capi/simulation")
    return *BUILD_FILES, *sorted(folders), *ALSO_READS.get(folder, ())


def has_tests(folder: str) -> bool:
    return bool(find(f"{folder}/**/*_test.c*"))


def modules() -> dict[str, str]:
    """The engine's folders that have tests, by name."""
    folders = [path.parent for path in find("core/**/CMakeLists.txt") if "aspen_module(" in path.read_text()]
    return {path.name: str(path) for path in folders if find(f"{path}/**/*_test.cc", f"{path}/**/*_fuzz.cc")}


def simulations() -> Iterator[Item]:
    for scenario in re.findall(r'\.info =\s*\{\s*"([\w-]+)"', Path("core/lab/scenario.cc").read_text()):
        command = f"build/release/bin/aspen sim --scenario {scenario} --seeds {{first}}..{{last}} --faults all"
        for name, index, _ in parts(f"sim/{scenario}"):
            first = 1 + index * SEEDS_APART
            yield Item(name, command, COMMAND, build("release", "aspen_sim"), range(first, first + SEEDS_PER_ITEM))


def long_test(name: str, inputs: tuple[str, ...], builds: tuple[str, ...]) -> Item:
    command = f"ctest --test-dir build/release -C long --verbose --no-tests=error -R '^{name}$'"
    # bench_all compares with other systems only where `scripts/setup --bench` has installed them.
    return Item(f"long/{name}", command, inputs, builds, may_skip=name == "bench_all")


def long_tests() -> Iterator[Item]:
    """The ctest entries of `make test-long`, but for its simulations. check_test.py compares them with ctest's list."""
    for name, folder in modules().items():
        if "LONG_TESTS" in Path(folder, "CMakeLists.txt").read_text():
            yield long_test(f"{name}_long", linked_by(folder), build("release", f"{folder}/all"))
    for path in find("*/CMakeLists.txt"):
        for name, command in re.findall(r"aspen_long_test\((?!sim_)(\w+)\s([^)]*)", path.read_text()):
            if name == "all_headers":
                yield long_test(name, (*ENGINE, "scripts/tidy"), build("release", "aspen_commit"))
            elif "upgrade_test" in command:
                old = " ".join(["scripts/upgrade_test --build-only", *re.findall(r"--release \w+", command)])
                yield long_test(name, (*BINDINGS, "torture", "cross_lang_tests/live/programs"), (*DEMO, old))
            elif "}/tests/" in command and path.parent.name == "tools":
                yield long_test(name, (*COMMAND, "scripts"), DEMO)
            else:
                yield long_test(name, EVERYTHING if path.parent.name == "bench" else PROGRAMS, LONG)
    for path in find("layers/*/**/*_long_test.py"):  # layers load each other
        layer = "" if path.parts[1] == "support" else f"{path.parts[1]}_"
        yield long_test(f"layer_{layer}{path.stem}", EVERYTHING, LONG)


def in_store() -> Iterator[Item]:
    """The ordinary suites in a named store, where they skip the tests of the default store."""
    for path in find("layers/*/**/*_test.py"):
        if path.parts[1] != "support" and not path.stem.endswith("_long_test"):
            item = long_test(f"layer_{path.parts[1]}_{path.stem}_in_store", EVERYTHING, LONG)
            yield item._replace(may_skip=True)
    suites = {path.parent.name: f"bash {path}" for path in find("bindings/*/test.sh")}
    if commands := "|".join(path.stem.removesuffix("_test") for path in find("tools/tests/*_cli_test.py")):
        suites["command"] = f"ctest --test-dir build/release -C long --output-on-failure -j 2 -R '^({commands})$'"
    for name, command in suites.items():
        switched = f"PATH=$PATH:/usr/local/go/bin ASPEN_TEST_STORE=tested {command}"
        yield Item(f"in-store/{name}", switched, EVERYTHING, LONG, may_skip=True)


def versions() -> Iterator[Item]:
    for version in (*VERSIONS, *VERSIONS_BETWEEN) if find("scripts/test_version") else ():
        command = f"scripts/test_version {version}{' --quick' if version in VERSIONS_BETWEEN else ''}"
        # The suites end with a sample in a named store, which skips the tests of the default store.
        yield Item(f"versions/{version.replace(' ', '-')}", command, EVERYTHING, DEMO, may_skip=True)


def proofs() -> Iterator[Item]:
    if find("proofs/run"):
        yield Item("proofs/models", "make proofs", ("proofs", *COMMAND))


def benchmarks() -> Iterator[Item]:
    if find("bench/publish"):
        yield Item("bench/publish", "bench/publish --quick", EVERYTHING, ("scripts/setup --bench", *LONG))


def site() -> Iterator[Item]:
    if find("scripts/site/run"):
        pages = map(str, find("*.md", "docs/**/*.md", "layers/*/*.md", "bindings/*/*.md", "examples/*/*.md"))
        builds = ("scripts/setup --site", *DEMO, *build("release", "product"))
        yield Item("docs/site", "scripts/site/run", (*EVERYTHING, "docs", *pages), builds)


def live_tests() -> Iterator[Item]:
    for path in find("cross_lang_tests/live/test_*.py"):
        if "mark.long" in path.read_text():
            whole = f"live/{path.stem.removeprefix('test_')}"
            for name, index, count in parts(whole):
                command = f"{PYTEST} -m long {path}"
                if count > 1:
                    command += f" --collect-only | grep :: | split -n r/{index + 1}/{count} | xargs -rd '\\n' {PYTEST}"
                yield Item(name, command, (*PROGRAMS, *ALSO_READS.get(whole, ())), LONG)


def torture() -> Iterator[Item]:
    builds = build("release", "aspen_command torture_tools")
    for nodes in 3, 5:
        command = f"scripts/torture --nodes {nodes} --seconds {TORTURE_SECONDS} --seed {{first}}"
        yield Item(f"torture/{nodes}-nodes", command, (*BINDINGS, "torture"), builds, range(1, 2))


def mutants() -> Iterator[Item]:
    rows_of: dict[str, list[tuple[str, str]]] = {}
    for mutant in runpy.run_path("scripts/mutants")["read_table"]():
        rows_of.setdefault(mutant.catcher.split()[0], []).append((mutant.name, mutant.catcher))
    folders = modules() | {"sim": "tools"}
    for program, rows in rows_of.items():
        name = program.removesuffix("_test")
        inputs = (*(linked_by(folders[name]) if name in folders else EVERYTHING), "scripts/mutants")
        builds = build("release", "aspen_sim" if program == "sim" else program)
        for number, start in enumerate(range(0, len(rows), MUTANTS_PER_ITEM), 1):
            catchers = dict(rows[start : start + MUTANTS_PER_ITEM])
            command = f"scripts/mutants {' '.join(catchers)}"
            yield Item(f"mutants/{name}/{number}", command, inputs, builds, detail=repr(catchers))


def sanitizers() -> Iterator[Item]:
    folders = modules() | {folder: folder for folder in ("capi", "layers", "cross_lang_tests")}
    for preset in "asan", "tsan":
        for module, folder in folders.items():
            if f"{preset}/{module}" in ("asan/layers", "tsan/lab") or not (preset == "asan" or has_tests(folder)):
                continue  # the layers follow, and the lab and the fuzzers' corpora run on one thread
            inputs = (*linked_by(folder), "scripts/sanitize", "scripts/tsan.supp")
            for name, index, count in parts(f"{preset}/{module}"):
                shard = f"GTEST_TOTAL_SHARDS={count} GTEST_SHARD_INDEX={index} " if count > 1 else ""
                yield Item(name, f"{shard}scripts/sanitize {preset} {folder}", inputs, build(preset, f"{folder}/all"))
    for layer in dict.fromkeys(path.parts[1] for path in find("layers/*/**/*_test.*")):  # layers load each other
        builds = (*(DEMO if layer == "console" else ()), *build("asan", "aspen_command layers/all aspen_test_plugins"))
        yield Item(f"asan/layers/{layer}", f"scripts/sanitize asan layers/{layer}", (*BINDINGS, "layers"), builds)
    yield Item("asan/guests", "scripts/sanitize asan guests", PROGRAMS, (*DEMO, *build("asan", "aspen")))


def fuzzers() -> Iterator[Item]:
    for path in find(*(f"{top}/**/*_fuzz.c*" for top in ("core", "tools", "layers"))):
        folder = next(parent for parent in path.parents if (parent / "CMakeLists.txt").exists())
        target, inputs = path.stem, (*linked_by(str(folder)), "scripts/fuzz")
        # libFuzzer draws its own seed, so a second run would miss an earlier finding unless it replayed the input.
        replay = f"find build/fuzz/findings -name '{target}-*' -exec build/asan/bin/{target} -timeout=10 {{}} +"
        command = f"scripts/fuzz {FUZZ_SECONDS} {target}; {replay}"
        yield Item(f"fuzz/{target.removesuffix('_fuzz')}", command, inputs, build("asan", target), range(1))


def packages() -> Iterator[Item]:
    for path in find("packaging/tests/test_*.py"):
        name = path.stem.removeprefix("test_")
        cross = ("make packages ARCH=arm64", "cmake --build --preset arm64 --target fixtures_test")
        builds = ("make command", *cross) if name == "arm64" else ("scripts/setup --lint", "make packages")
        yield Item(f"packages/{name}", f"{PYTEST} {path}", (*EVERYTHING, "README.md"), builds)
    if find("scripts/fresh_debian"):  # the builds fill the compiler cache; tests that need root skip themselves
        whole = ("scripts/setup --packages", *DEMO, *build("release", "all"))
        yield Item("packages/fresh-debian", "scripts/fresh_debian", (*EVERYTHING, "proofs"), whole, may_skip=True)


def items() -> list[Item]:
    kinds = simulations, long_tests, live_tests, in_store, proofs, torture, mutants, sanitizers, fuzzers, packages
    every = [item for kind in (*kinds, versions, benchmarks, site) for item in kind()]
    return sorted(every, key=lambda item: item.name == "packages/arm64")  # last, as it needs a build tree of its own
