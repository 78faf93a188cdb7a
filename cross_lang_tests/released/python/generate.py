"""Writes a Python program of random actor classes and workflows, which uses only the API of release 0.2."""

import random
import sysconfig
from pathlib import Path
from typing import NamedTuple


class Trait(NamedTuple):
    """A part of an actor's class. Each `@` becomes a name that no other trait has."""

    styles: str
    members: str
    """Lines of the class's body."""
    setup: str
    """A line of `__init__`, `__post_init__` or `model_post_init`."""
    change: str
    """A line of `add(self, n)`."""
    read: str = "self.@"


PACKAGES = ("pydantic", "annotated_types", "typing_")
RECORD = "dataclass model"
LIST = "@: list[int] = FIELD(default_factory=list)"
LATE = "@x: int = field(init=False)"
APPEND = "self.@.append(n)"

ACTOR_TRAITS = {
    "number": Trait("plain " + RECORD, "@: int = 0", "", "self.@ += n"),
    "list": Trait(RECORD, LIST, "", APPEND),
    "typed set": Trait(RECORD, "@: set[int] = FIELD(default_factory=set)", "", "self.@.add(n)", "sorted(self.@)"),
    "attribute": Trait("plain", "", "self.@ = []", APPEND),
    "tuple in an attribute": Trait("plain", "", "self.@ = []", "self.@.append(('tea', n))"),
    "constructor's tuple": Trait("plain", "", "self.@ = (1, 2)", "", "type(self.@).__name__"),
    "deleted attribute": Trait("plain dataclass", "", "self.@ = 7", "del self.@"),
    "two spellings": Trait("plain", "", "self.@_a = 0", "self.@A = n", "[self.@_a, self.@A]"),
    "tuple in Any": Trait(RECORD, "@: Any = None", "", "self.@ = (n, n)"),
    "time in Any": Trait(RECORD, "@: Any = None", "", "self.@ = {'at': datetime(2030, 1, n, tzinfo=UTC)}"),
    "record in Any": Trait(RECORD, "@: Any = None", "", "self.@ = Line(n)"),
    "set in Any": Trait(RECORD, "@: Any = None", "", "self.@ = {n}"),
    "named zone": Trait(RECORD, "@: datetime | None = None", "", "self.@ = datetime(2030, 1, n, tzinfo=Seasonal())"),
    "None for a default": Trait(RECORD, "@: int = 5", "", "self.@ = None"),
    "dict for a record": Trait("dataclass", "@: Line | None = None", "", "self.@ = {'count': n}", "self.@.count"),
    "derived field": Trait(RECORD, f"{LIST}\n@x: int = 0", "self.@x = sum(self.@)", APPEND, "self.@x"),
    "derived init=False": Trait("dataclass", f"{LIST}\n{LATE}", "self.@x = sum(self.@)", APPEND, "self.@x"),
    "derived attribute": Trait(RECORD, f"{LIST}\n_@ = 0", "self._@ = sum(self.@)", APPEND, "self._@"),
    "derived in a part": Trait("dataclass", "@: Line = field(default_factory=Line)", "", "self.@.count += n"),
    "clock": Trait(RECORD, f"{LIST}\n_@ = 0", "self._@ = time.time_ns()", "self.@ += [self._@]", "len(set(self.@))"),
    "lower case": Trait(RECORD, "@: str = ''", "self.@ = self.@.lower()", "self.@ += 'Ab'"),
    "trimmed list": Trait(RECORD, LIST, "del self.@[:-2]", APPEND),
    "doubling hook": Trait(RECORD, "@: int = 1", "self.@ *= 2", "self.@ += n"),
    "refilled field": Trait(RECORD, "@: int = 0", "self.@ = self.@ or 9", "self.@ = 0"),
    "creation time": Trait(
        "dataclass", f"{LIST}\n{LATE}", "self.@x = time.time_ns()", "self.@ += [self.@x]", "len(set(self.@))"
    ),
    "assigned init=False": Trait("dataclass", f"@: int = 9\n{LATE}", "self.@x = self.@", "self.@x -= n", "self.@x"),
    "copied field": Trait("dataclass", f"@: int = 9\n{LATE}", "self.@x = self.@", "self.@ += n", "self.@x"),
    "private id": Trait("dataclass", LIST, "self._@ = uuid.uuid4().int", "self.@ += [self._@]", "len(set(self.@))"),
    "private attribute": Trait(RECORD, "_@ = None", "self._@ = []", "self._@.append(n)", "self._@"),
    "private set": Trait("dataclass", "", "self._@ = set()", "self._@.add(n)", "sorted(self._@)"),
    "connection": Trait("dataclass", "", "", "self._@ = threading.Lock()", "hasattr(self, '_@')"),
    "class-level list": Trait("plain dataclass", "@ = []", "", APPEND),
    "class-level cache": Trait("plain dataclass", "@ = {}", "", "self.@[n] = n * n", "sorted(self.@)"),
    "defaultdict": Trait(
        "dataclass", "@: dict[str, int] = field(default_factory=lambda: defaultdict(int))", "", "self.@[str(n)] += 1"
    ),
}

# By style: the class's first lines, its hook, and the function that declares a field.
STYLES = {
    "plain": ("class {}:", "__init__(self)", ""),
    "dataclass": ("@dataclass\nclass {}:", "__post_init__(self)", "field"),
    "model": ("class {}(BaseModel):", "model_post_init(self, _)", "Field"),
}


def actor_source(name: str, style: str, traits: list[str]) -> str:
    head, hook, declare = STYLES[style]
    parts = [
        Trait(*(text.replace("@", f"v{index}").replace("FIELD", declare) for text in ACTOR_TRAITS[trait]))
        for index, trait in enumerate(traits)
    ]
    body = [line for part in parts for line in part.members.splitlines()]
    if setup := [f"    {part.setup}" for part in parts if part.setup]:
        body += [f"def {hook}:", *setup]
    body += ["def add(self, n):", *(f"    {part.change or 'pass'}" for part in parts)]
    body += ["def read(self):", f"    return [{', '.join(part.read for part in parts)}]"]
    return "\n    ".join([head.format(name), *body]) + f"\nACTORS[{name}] = {traits}\n"


def write(folder: Path, seed: int, count: int) -> None:
    chance = random.Random(seed)
    by_style = {style: [name for name, trait in ACTOR_TRAITS.items() if style in trait.styles] for style in STYLES}
    actors = [(style, [name]) for style, names in by_style.items() for name in names]
    for style in chance.choices(list(STYLES), k=count - count // 4):
        actors.append((style, chance.sample(by_style[style], chance.randint(2, 3))))
    sources = [actor_source(f"{style}{number}", style, traits) for number, (style, traits) in enumerate(actors)]
    here = Path(__file__).parent
    for package in PACKAGES:  # the environment of a real release has only aspen
        for path in Path(sysconfig.get_path("purelib")).glob(f"{package}*"):
            (folder / path.name).symlink_to(path)
    (folder / "probe.py").write_text((here / "probe.py").read_text())
    (folder / "main.py").write_text("\n".join([PRELUDE, *sources, f"main(ACTORS, {seed}, {count // 4})\n"]))


PRELUDE = """\
import threading, time, uuid
from collections import defaultdict
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta, tzinfo
from typing import Any

from probe import main
from pydantic import BaseModel, Field

ACTORS = {}

class Seasonal(tzinfo):
    def utcoffset(self, at):
        return at and timedelta(hours=1)

@dataclass
class Line:
    count: int = 1
    cents: int = field(init=False)

    def __post_init__(self):
        self.cents = self.count * 5
"""
