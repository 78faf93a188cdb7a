"""Proves the theorems of rules/*.cc, which include the shipping source, and refutes the bugs of rules/bugs.toml."""

import re
import subprocess
import tempfile
import tomllib
from dataclasses import dataclass
from pathlib import Path

from solver import UnprovedError
from symbolic.executor import Executor
from symbolic.path import RefutedError
from symbolic.program import Program

ROOT = Path(__file__).resolve().parent.parent
RULES = ROOT / "proofs/rules"
COMPILE = ["clang++-19", "-std=c++23", "-O0", "-w", "-S", "-emit-llvm", "-fno-discard-value-names", "-includeprelude.h"]
COMPILE += ["-fno-access-control", "-fignore-exceptions", "-fno-c++-static-destructors", "-Wno-invalid-constexpr"]
COMPILE += ["-Xclang", "-disable-llvm-passes"]


@dataclass(frozen=True)
class Bug:
    """An edit of the shipping source, and the claim of a theorem that it must break."""

    theorem: str
    breaks: str
    file: str
    old: str
    new: str


def theorems_of(source: Path) -> list[str]:
    return re.findall(r"(?m)^THEOREM\((\w+)\)", source.read_text())


def sources() -> list[Path]:
    return sorted(RULES.glob("*.cc"))


def bugs() -> list[Bug]:
    tables = tomllib.loads((RULES / "bugs.toml").read_text())
    return [Bug(theorem, **bug) for theorem, rows in tables.items() for bug in rows]


def load(source: Path, *first_folders: Path) -> Executor:
    folders = [f"-I{folder}" for folder in (*first_folders, RULES / "stand_ins", ROOT)]
    done = subprocess.run([*COMPILE, *folders, "-o", "-", source], capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise UnprovedError(f"it does not compile:\n{done.stderr}")
    return Executor(Program(done.stdout))


def prove(source: Path) -> str:
    executor, proved = load(source), []
    for theorem in theorems_of(source):
        try:
            proved += executor.prove(f"@theorem_{theorem}")
        except UnprovedError as error:
            raise UnprovedError(f"{theorem}: {error}") from error
    if unreached := set(re.findall(r'prove\(\s*"([^"]*)"', source.read_text())) - set(proved):
        raise UnprovedError(f"no path reaches '{min(unreached)}'")
    return f"{len(theorems_of(source))} theorems with {len(proved)} obligations hold"


def with_bug(bug: Bug) -> str:
    text = (ROOT / bug.file).read_text()
    if text.count(bug.old) != 1:
        raise UnprovedError(f"{bug.file} does not have `{bug.old}` exactly once; update proofs/rules/bugs.toml")
    return text.replace(bug.old, bug.new)


def check_bugs() -> str:
    for bug in bugs():
        with_bug(bug)
    if lacking := {name for source in sources() for name in theorems_of(source)} - {bug.theorem for bug in bugs()}:
        raise UnprovedError(f"the theorem {min(lacking)} has no planted bug")
    return f"all {len(bugs())} fit the source, and each theorem has one"


def refute(bug: Bug) -> str:
    with tempfile.TemporaryDirectory() as folder:
        changed = Path(folder, bug.file)
        changed.parent.mkdir(parents=True)
        changed.write_text(with_bug(bug))
        executor = load(next(source for source in sources() if bug.theorem in theorems_of(source)), Path(folder))
    try:
        executor.prove(f"@theorem_{bug.theorem}")
    except RefutedError as error:
        if error.claim != bug.breaks:
            raise
        return f"breaks '{error.claim}'"
    raise UnprovedError("the theorem holds in spite of the bug")
