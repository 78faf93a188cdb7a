"""The kinds of damage to a stopped member's files, and what docs/operating/damage.md promises for each."""

import itertools
import os
from dataclasses import dataclass
from pathlib import Path

from damage_support import NAMED

BLOCK = 4096
PATTERNS = {
    "table": "*.sst",
    "values": "*.values",
    "mark": "VALUES",
    "manifest": "MANIFEST-*",
    "current": "CURRENT",
    "journal": "*.journal",
}
WAYS = "bit", "block", "cut", "missing"
HEAD_BYTES = 256  # a table has the first bytes of a large value


@dataclass(frozen=True)
class Damage:
    file: str  # a key of PATTERNS
    way: str  # one of WAYS, "first_bit" for a bit in the file's first block, or "end" for all later blocks
    members: int
    store: str = ""
    # "young": the journal still has every entry; "large": a level has several tables; "crashed": the member was
    # killed, so only the journal has its last writes
    age: str = "aged"
    defaults: str | None = "0.5"

    def __str__(self) -> str:
        words = [self.file, self.way, f"{self.members}members", "named" if self.store else "default"]
        return "-".join([*words, self.age, "new" if self.defaults else "legacy"])

    @property
    def is_mended(self) -> bool:
        """Whether the member gets a whole copy again, and nothing is lost."""
        if self.file == "journal":
            return self.members == 3
        if self.file in ("mark", "current", "manifest"):
            return True
        return self.members > 1 or (self.age == "young" and not self.store)

    @property
    def prevents_opening(self) -> bool:
        """The first block of a small store's table has the store's own records."""
        is_first_block = self.way == "first_bit" and self.age != "large"
        return self.file == "table" and (self.way in ("cut", "missing") or is_first_block)

    @property
    def needs_recovery(self) -> bool:
        """Whether a named store loses its quorum, because one of two replicas cannot open."""
        return self.prevents_opening and self.members == 2 and bool(self.store)

    def apply(self, directory: Path, value: bytes) -> Path:
        """Damages a file, and returns it. A table, value file or journal is hit in the middle of `value`."""
        folder = directory / "state"
        if self.file == "journal":
            folder = directory / "journal"
        elif self.store:
            (folder,) = (path for path in (directory / "stores").iterdir() if path.is_dir())
        paths = sorted(folder.glob(PATTERNS[self.file]))
        if self.file in ("table", "values", "journal"):
            middle = value[len(value) // 2 :][:32]
            paths = [path for path in paths if middle in path.read_bytes()]
            assert paths, f"no {PATTERNS[self.file]} in {folder} has the value"
            offset = paths[-1].read_bytes().rindex(middle)
        else:
            offset = paths[-1].stat().st_size // 2
        spoil(paths[-1], self.way, offset)
        return paths[-1]


def spoil(path: Path, way: str, offset: int) -> None:
    if way == "missing":
        path.unlink()
    elif way == "cut":
        os.truncate(path, offset)
    elif way == "end":
        size = path.stat().st_size
        os.truncate(path, offset - offset % BLOCK)
        os.truncate(path, size)
    else:
        offset = {"first_bit": 100, "bit": offset, "block": offset - offset % BLOCK}[way]
        with path.open("r+b") as file:
            old = os.pread(file.fileno(), BLOCK, offset)
            os.pwrite(file.fileno(), bytes(len(old)) if way == "block" else bytes([old[0] ^ 1]), offset)


def missing_from(folder: Path, values: dict[bytes, bytes]) -> set[bytes]:
    """The keys whose values, or a part of them, are in no table and no value file of a state."""
    files = [path.read_bytes() for kind in ("table", "values") for path in folder.glob(PATTERNS[kind])]

    def is_there(value: bytes) -> bool:
        parts = (value[:16], value[HEAD_BYTES:]) if len(value) > BLOCK else (value,)
        return all(any(part in content for content in files) for part in parts)

    return {key for key, value in values.items() if not is_there(value)}


KINDS = [*itertools.product(PATTERNS, WAYS), ("table", "first_bit")]
DAMAGES = [
    *(Damage(file, way, members, store) for file, way in KINDS for members in (1, 2, 3) for store in ("", NAMED)),
    *(Damage(file, way, 1, age="young") for file in PATTERNS for way in ("bit", "missing")),
    *(Damage("table", "first_bit", members, age="large") for members in (1, 2)),
    Damage("values", "bit", 1, NAMED, age="young"),
    Damage("table", "block", 2, age="young"),
    Damage("manifest", "cut", 3, age="young"),
    Damage("values", "cut", 3, NAMED, age="young"),
    *(Damage("journal", way, 1, store, age="crashed") for way in (*WAYS, "end") for store in ("", NAMED)),
    *(Damage("table", way, 1, age="crashed") for way in ("first_bit", "missing")),
    Damage("values", "bit", 1, defaults=None),
    Damage("values", "bit", 1, age="young", defaults=None),
    Damage("values", "block", 3, defaults=None),
    Damage("table", "missing", 3, defaults=None),
    Damage("table", "bit", 3, NAMED, defaults=None),
]
