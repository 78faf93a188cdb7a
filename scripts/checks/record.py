"""The results of the release check and of the soak. The file is committed, so a check resumes on another machine."""

import contextlib
import fcntl
import json
import os
import time
from collections.abc import Iterator
from dataclasses import asdict, dataclass, field
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PATH = ROOT / "scripts/check_results.json"


@dataclass
class Progress:
    """Of one stage. The sums are those of the parts that have passed."""

    commit: str  # on which it began
    ran: int = 0
    skipped: int = 0
    cpu_s: int = 0
    left: dict[str, str] = field(default_factory=dict)  # the other parts: unfinished, failed or empty


@dataclass
class Failure:
    """An open one. Naming its cause removes it."""

    commit: str
    time: str
    command: str  # for bash, at the top of a checkout


@dataclass
class Turn:
    """The latest run of one part of the soak."""

    commit: str
    time: str
    verdict: str


@dataclass
class Record:
    commit: str = ""  # that is being checked
    stages: dict[str, Progress] = field(default_factory=dict)
    failures: dict[str, Failure] = field(default_factory=dict)  # by STAGE/PART, or soak/PART
    turns: dict[str, Turn] = field(default_factory=dict)

    def add_failure(self, name: str, commit: str, command: str) -> None:
        self.failures.setdefault(name, Failure(commit, now(), command))

    def verdict(self, stage: str) -> str:
        if not (progress := self.stages.get(stage)):
            return "new"
        if progress.left:
            return min(progress.left.values(), key=("failed", "empty", "unfinished").index)
        if any(name.startswith(f"{stage}/") for name in self.failures):
            return "flaky"
        return "passed" if progress.ran > 0 else "empty"


def now() -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())


def read() -> Record:
    if not PATH.exists():
        return Record()
    try:
        stored = json.loads(PATH.read_bytes())
        return Record(
            stored["commit"],
            {name: Progress(**row) for name, row in stored["stages"].items()},
            {name: Failure(**row) for name, row in stored["failures"].items()},
            {name: Turn(**row) for name, row in stored["turns"].items()},
        )
    except (ValueError, KeyError, TypeError, AttributeError) as error:
        raise SystemExit(f"{PATH} is damaged ({error!r}); restore it from git") from None


def one_row_per_line(value: object) -> str:
    if not isinstance(value, dict) or not value:
        return json.dumps(value)
    return "{\n" + ",\n".join(f"    {json.dumps(name)}: {json.dumps(row)}" for name, row in value.items()) + "\n  }"


@contextlib.contextmanager
def change() -> Iterator[Record]:
    """Other threads and processes wait meanwhile."""
    lock = os.open(PATH.parent, os.O_RDONLY)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield (record := read())
        sections = (f'  "{name}": {one_row_per_line(value)}' for name, value in asdict(record).items())
        draft = PATH.with_suffix(".new")
        draft.write_text("{\n" + ",\n".join(sections) + "\n}\n")
        draft.replace(PATH)
    finally:
        os.close(lock)
