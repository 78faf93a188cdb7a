"""Runs the lab's scenarios, and checks their events."""

import os
import subprocess
import tempfile
from collections import Counter, defaultdict
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from models.blobs import Blobs
from models.daemons import Daemons
from models.model import Model
from models.replicas import Replicas
from solver import UnprovedError

from .blobs import BlobTrace
from .daemons import DaemonTrace
from .follower import RefusedError
from .replicas import ReplicaTrace

ROOT = Path(__file__).resolve().parents[2]
LAB = os.environ.get("ASPEN_LAB", ROOT / "build/release/bin/aspen-sim")
SEEDS = 200


@dataclass(frozen=True)
class Subject:
    word: str  # that its events begin with
    model: type[Model]
    trace: Callable[[Counter[str]], object]
    scenarios: tuple[str, ...]
    bugs: tuple[str, ...]  # planted in the engine


SUBJECTS = [
    Subject(
        "daemon",
        Daemons,
        DaemonTrace,
        ("daemon-migration", "daemon-matrix", "daemon-deploy", "supervision"),
        ("daemon-appends-unfenced", "daemon-serves-before-replay"),
    ),
    Subject("blob", Blobs, BlobTrace, ("blob",), ("blob-deletes-before-unlisting",)),
    Subject(
        "replica",
        Replicas,
        ReplicaTrace,
        ("replicas",),
        ("replicas-drop-unverified", "replicas-erase-before-dismissal"),
    ),
]


def check_seed(subject: Subject, seed: int, taken: Counter[str], bug: str = "") -> None:
    scenario = subject.scenarios[seed % len(subject.scenarios)]
    arguments = ["sim", "--scenario", scenario, "--seeds", f"{seed}..{seed}", "--faults", "all", "--model-events"]
    traces: dict[str, object] = defaultdict(lambda: subject.trace(taken))
    with tempfile.NamedTemporaryFile("r") as events:
        environment = os.environ | ({"ASPEN_MUTANT": bug} if bug else {})
        run = subprocess.run([LAB, *arguments, events.name], env=environment, capture_output=True, text=True)
        if run.returncode != 0 and not bug:
            raise UnprovedError(f"the lab has failed: {run.stdout}{run.stderr}")
        for number, line in enumerate(events, 1):
            word, name, event, *words = line.split()
            if word != subject.word:
                continue
            try:
                for trace in traces.values() if name == "*" else [traces[name]]:
                    getattr(trace, event)(*(int(one) if one.isdigit() else one for one in words))
            except RefusedError as error:
                raise RefusedError(f"{error}, at line {number} of `aspen {' '.join(arguments)} FILE`") from None


def accept(subject: Subject, seeds: int = SEEDS) -> str:
    taken: Counter[str] = Counter()
    for seed in range(1, seeds + 1):
        check_seed(subject, seed, taken)
    if not taken:
        raise UnprovedError("the runs have no events")
    if seeds == SEEDS and (unused := subject.model.actions().keys() - taken.keys()):
        raise UnprovedError(f"no seed takes the action {min(unused)}")
    return f"{seeds} seeds take {taken.total()} steps, with {len(taken)} of {len(subject.model.actions())} actions"


def catch(subject: Subject, bug: str) -> str:
    for seed in range(1, SEEDS + 1):
        try:
            check_seed(subject, seed, Counter(), bug)
        except RefusedError as error:
            return str(error)
    raise UnprovedError(f"{SEEDS} seeds are accepted in spite of the bug")
