"""A release's own tests of its bindings, run against today's bindings and library, one file at a time."""

import html
import json
import re
import shutil
import subprocess
import sys
import xml.etree.ElementTree as ET
from abc import ABC, abstractmethod
from collections.abc import Iterator, Sequence
from pathlib import Path

from release_trees import COMMITS, ENVIRONMENT, LIBRARIES, TODAY, TREES, is_outdated, output_of

FILE_SECONDS_MAX = 1200
LIBRARY = LIBRARIES / "libaspen.so"
WHOLE_FILE = "(the file)"  # the name under which a file fails that does not load, or that ends early

Results = dict[str, bool]  # whether each test has passed; skipped tests are absent
Command = Sequence[str | Path]


def unpack_tests(release: str, tree: Path) -> None:
    folders = "bindings", "capi", "cross_lang_tests/fixtures", "examples", "torture"
    archive = subprocess.check_output(["git", "archive", COMMITS[release], *folders], cwd=TODAY)
    subprocess.run(["tar", "-x"], cwd=tree, input=archive, check=True)
    (tree / "build").symlink_to(TODAY / "build")


def junit_results(element: ET.Element, prefix: str = "") -> Iterator[tuple[str, bool]]:
    for child in element:
        name = html.unescape(child.get("name", ""))  # Node.js escapes it twice
        if child.tag == "testsuite":
            yield from junit_results(child, prefix if name == "pytest" else f"{prefix}{name}/")
        elif child.tag == "testcase" and child.find("skipped") is None:
            yield prefix + name, child.find("failure") is None and child.find("error") is None


class Suite(ABC):
    """The tests of one language in `tree`, which holds the release's files."""

    patterns: tuple[str, ...]

    def __init__(self, tree: Path) -> None:
        self.tree = tree

    def files(self) -> list[Path]:
        return sorted(path.relative_to(self.tree) for pattern in self.patterns for path in self.tree.glob(pattern))

    @abstractmethod
    def prepare(self) -> None:
        """Puts today's binding in the place of the release's."""

    @abstractmethod
    def run(self, file: Path, log: Path, release: str) -> Results:
        """`release` is the one that the tests name, or empty."""

    def call(self, command: Command, folder: Path, log: Path, release: str) -> bool:
        environment = ENVIRONMENT | {
            "ASPEN_BIN": str(TODAY / "build/release/bin/aspen"),
            "ASPEN_FIXTURES": str(self.tree / "cross_lang_tests/fixtures"),
            "ASPEN_PLUGIN_PATH": str(TODAY / "build/release/plugins"),
            "ASPEN_TORTURE": str(self.tree / "torture"),
            "ASPEN_WASMTIME": str(TODAY / "build/venv/lib/libwasmtime.so"),
            **({"ASPEN_DEFAULTS": release} if release else {}),
        }
        limited = ["timeout", "--kill-after=10", str(FILE_SECONDS_MAX), *command]
        with log.open("ab") as out:
            done = subprocess.run(
                limited, cwd=folder, env=environment, stdin=subprocess.DEVNULL, stdout=out, stderr=out, check=False
            )
        return done.returncode == 0

    def call_for_junit(self, command: Command, folder: Path, log: Path, release: str) -> Results:
        """`command` writes its report beside `log`."""
        report = log.with_suffix(".xml")
        report.unlink(missing_ok=True)
        has_passed = self.call(command, folder, log, release)
        results: Results = {}
        try:
            for name, passed in junit_results(ET.parse(report).getroot()):
                results[name] = passed and results.get(name, True)
        except (OSError, ET.ParseError):
            return {WHOLE_FILE: False}
        return results if has_passed or not all(results.values()) else results | {WHOLE_FILE: False}


class PythonSuite(Suite):
    patterns = ("bindings/python/tests/test_*.py",)
    venv = TREES / "python"

    def prepare(self) -> None:
        shutil.rmtree(self.tree / "bindings/python/aspen")
        needed = [*(TODAY / "bindings/python/test-requirements.txt").read_text().split(), "automerge==1.0.0rc1"]
        with is_outdated("python", " ".join(needed)) as outdated:
            if outdated:
                output_of([sys.executable, "-m", "venv", "--clear", self.venv], TODAY)
                output_of([self.venv / "bin/python", "-m", "pip", "install", "--quiet", *needed], TODAY)
        (packages,) = self.venv.glob("lib/*/site-packages")
        todays = list((TODAY / "build/demo/venv" / packages.relative_to(self.venv)).glob("*aspen*"))
        changed = max(path.stat().st_ctime_ns for folder in todays for path in folder.rglob("*.py"))
        with is_outdated("python-package", f"{needed} {changed} {LIBRARY.stat().st_mtime_ns}") as outdated:
            if outdated:
                output_of(["rm", "-rf", *packages.glob("*aspen*")], TODAY)
                output_of(["cp", "-a", *todays, packages], TODAY)

    def run(self, file: Path, log: Path, release: str) -> Results:
        folder = self.tree / "bindings/python"
        pytest: Command = [self.venv / "bin/python", "-m", "pytest", "-q", "-p", "no:cacheprovider", "-p", "no:aspen"]
        options = ["-c", "/dev/null", f"--rootdir={folder}", f"--junitxml={log.with_suffix('.xml')}"]
        return self.call_for_junit([*pytest, *options, f"tests/{file.name}"], folder, log, release)


class NodeSuite(Suite):
    patterns = ("bindings/node/test/*.test.mjs", "bindings/node/test/types/tsconfig.json")

    def prepare(self) -> None:
        needed = json.loads((TODAY / "package.json").read_text())["devDependencies"]
        needed |= json.loads((TODAY / "bindings/node/test-dependencies.json").read_text())
        package, installed = json.dumps({"private": True, "devDependencies": needed}), TREES / "node"
        with is_outdated("node", package) as outdated:
            if outdated:
                installed.mkdir(exist_ok=True)
                (installed / "package.json").write_text(package)
                output_of(["npm", "install", "--no-audit", "--no-fund", "--no-update-notifier"], installed)
        # Not symbolic links: the package must find its peers from its real place.
        project = self.tree / "bindings/node"
        (project / "package.json").write_text(package)
        output_of(["cp", "-al", installed / "node_modules", project], TODAY)
        todays = (TODAY / "build/demo/node/node_modules" / name for name in ("aspen", ".bin"))
        output_of(["cp", "-al", *todays, project / "node_modules"], TODAY)

    def run(self, file: Path, log: Path, release: str) -> Results:
        project = self.tree / "bindings/node"
        if file.suffix == ".json":
            return {WHOLE_FILE: self.call(["node_modules/.bin/tsc", "-p", "test/types"], project, log, release)}
        command = ["node", "--test", "--test-reporter=spec", "--test-reporter-destination=stdout"]
        command += ["--test-reporter=junit", f"--test-reporter-destination={log.with_suffix('.xml')}"]
        results = self.call_for_junit([*command, f"test/{file.name}"], project, log, release)
        return {WHOLE_FILE if name == str(self.tree / file) else name: passed for name, passed in results.items()}


class GoSuite(Suite):
    """The tests are inside the package, so a private name that has gone stops all of them."""

    patterns = ("bindings/go/*_test.go", "bindings/go/otel/*_test.go", "bindings/go/grpc/*_test.go")

    def prepare(self) -> None:
        module = self.tree / "bindings/go"
        for path in list(module.rglob("*")):
            if path.is_file() and not path.name.endswith("_test.go") and "testdata" not in path.parts:
                path.unlink()
        without_tests = shutil.ignore_patterns("*_test.go", "testdata")
        shutil.copytree(TODAY / "bindings/go", module, ignore=without_tests, dirs_exist_ok=True)
        shutil.rmtree(self.tree / "capi/include")
        shutil.copytree(TODAY / "capi/include", self.tree / "capi/include")
        for folder in {self.tree / file.parent for file in self.files()}:
            output_of(["go", "test", "-c", "-vet=off", "-o", "tests"], folder)

    def run(self, file: Path, log: Path, release: str) -> Results:
        source = self.tree / file
        names = re.findall(r"^func ((?:Test|Example)\w*)\((?!m \*testing\.M)", source.read_text(), re.MULTILINE)
        command: Command = [source.with_name("tests"), "-test.v", f"-test.run=^({'|'.join(names)})$"]
        has_passed = self.call(command, source.parent, log, release)
        verdicts = re.findall(r"^--- (PASS|FAIL): (\w+)", log.read_text(errors="replace"), re.MULTILINE)
        results = {name: verdict == "PASS" for verdict, name in verdicts}
        has_ended = has_passed or log.read_bytes().endswith(b"\nFAIL\n")
        return results if has_ended else results | {WHOLE_FILE: False}


class CppSuite(Suite):
    """The tests of aspen.h and aspen.hpp. header_test.c is left out, since it lists one release's sizes."""

    patterns = ("capi/*_test.cc", "capi/capi_test.c", "capi/tests/*_test.c*")

    def prepare(self) -> None:
        output_of(self.compiler(Path("capi/test_member.cc"), "capi_test_member"), self.tree)

    def compiler(self, source: Path, program: str) -> Command:
        standard = "-std=c++20" if source.suffix == ".cpp" else "-std=c++23"  # the users' and the engine's
        language = ["clang-19"] if source.suffix == ".c" else ["clang++-19", standard]
        link = [f"-L{LIBRARIES}", f"-Wl,-rpath,{LIBRARIES}", "-laspen", "-pthread", "-rdynamic", "-fuse-ld=lld"]
        gtest = [] if source.suffix == ".c" else ["-lgtest_main", "-lgmock", "-lgtest"]
        if source.name.endswith("_test.cc"):  # the release's build precompiles that header
            gtest += ["-include", "gmock/gmock.h"]
        return [*language, "-I.", f"-I{TODAY}/capi/include", "-o", program, source, *link, *gtest]

    def run(self, file: Path, log: Path, release: str) -> Results:
        program = self.tree / file.name.replace(".", "_")
        if not program.exists() and not self.call(self.compiler(file, program.name), self.tree, log, release):
            return {WHOLE_FILE: False}
        if file.suffix == ".c":
            return {WHOLE_FILE: self.call([program, f"{program}.data{release}"], self.tree, log, release)}
        return self.call_for_junit([program, f"--gtest_output=xml:{log.with_suffix('.xml')}"], self.tree, log, release)


SUITES: list[type[Suite]] = [PythonSuite, NodeSuite, GoSuite, CppSuite]
