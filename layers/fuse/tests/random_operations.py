"""Random file operations, each through one of two mounts and in a local directory, which must agree.

Descriptors stay open across operations. The generator keeps to the documented consistency: before one mount
reads a file, the other syncs its writes, and a descriptor that was already open takes a lock.
"""

import ctypes
import errno
import fcntl
import hashlib
import os
import random
import stat
import struct
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

LIBC = ctypes.CDLL(None, use_errno=True)
AT_FDCWD = -100
EVERYTHING = range(1 << 40)
FRESHNESS_BYTE = 1000  # beyond the ranges that are locked at random
NAMES = "a", "b", "c", "a", "b", "d", "e", "d/a", "d/b", "e/a", "d/e", "d/e/a"


def rename(source: Path, target: Path, flags: int) -> None:
    if LIBC.renameat2(AT_FDCWD, bytes(source), AT_FDCWD, bytes(target), flags) != 0:
        raise OSError(ctypes.get_errno(), "renameat2")


def lock_range(descriptor: int, kind: int, start: int, length: int, command: int = fcntl.F_OFD_SETLK) -> bool:
    """With F_OFD_GETLK, tells whether the range is free."""
    answer = fcntl.fcntl(descriptor, command, struct.pack("hhqqi4x", kind, os.SEEK_SET, start, length, 0))
    return bool(struct.unpack_from("h", answer)[0] == fcntl.F_UNLCK)


def digest(data: bytes) -> tuple[int, str]:
    return len(data), hashlib.sha256(data).hexdigest()[:12]


def describe(path: Path) -> object:
    status = path.lstat()
    if stat.S_ISLNK(status.st_mode):
        return path.readlink()
    xattrs = {name: digest(os.getxattr(path, name)) for name in os.listxattr(path) if name.startswith("user.")}
    if stat.S_ISDIR(status.st_mode):
        return xattrs, sorted(os.listdir(path))
    return xattrs, status.st_mode, status.st_nlink, status.st_size, digest(path.read_bytes())


def outcome(action: Callable[[], object]) -> object:
    try:
        return action()
    except OSError as error:
        return errno.errorcode[error.errno or 0]


@dataclass
class OpenFile:
    side: int
    local: int
    mounted: int
    appends: bool
    unsynced: list[range] = field(default_factory=list)


class Run:
    def __init__(self, seed: int, local: Path, mounts: list[Path]) -> None:
        self.seed, self.rng, self.local, self.mounts = seed, random.Random(seed), local, mounts
        self.files: list[OpenFile] = []
        self.history: list[str] = []

    def compare(self, what: str, local: Callable[[], object], mounted: Callable[[], object]) -> None:
        expected, found = outcome(local), outcome(mounted)
        self.history.append(f"{what}: {expected}")
        assert found == expected, "\n".join([f"seed {self.seed}", *self.history[-25:], f"but the mount gave {found}"])

    def sync_other(self, side: int, file: Path | int, touched: range = EVERYTHING, only_appends: bool = False) -> None:
        """Syncs the other mount's writes that overlap `touched`."""
        inode = outcome(lambda: os.stat(file).st_ino)  # noqa: PTH116
        for each in self.files:
            if only_appends and not each.appends:
                continue
            overlaps = any(part.start < touched.stop and touched.start < part.stop for part in each.unsynced)
            if each.side != side and overlaps and os.fstat(each.local).st_ino == inode:
                os.fsync(each.mounted)
                each.unsynced.clear()

    def offset(self) -> int:
        (near,) = self.rng.choices([0, 4096, 65536, 4 << 20], [20, 20, 8, 1])
        return max(0, near + self.rng.randrange(-2000, 2000))

    def data(self) -> bytes:
        return self.rng.randbytes(self.rng.choice([1, 30, 30, 3000, 3000, 70_000]))

    def by_path(self) -> None:
        rng = self.rng
        side, one, other = rng.randrange(2), rng.choice(NAMES), rng.choice(NAMES)
        size, data, flags, xattr = self.offset(), self.data(), rng.randrange(3), rng.choice(["user.a", "user.b/c"])
        actions: dict[str, Callable[[Path], object]] = {
            "describe": lambda root: describe(root / one),
            "write": lambda root: (root / one).write_bytes(data),
            "truncate": lambda root: os.truncate(root / one, size),
            "chmod": lambda root: (root / one).chmod(0o700 | size & 0o77),
            "mkdir": lambda root: (root / one).parent.mkdir(),
            "rmdir": lambda root: (root / one).rmdir(),
            "unlink": lambda root: (root / one).unlink(),
            "rename": lambda root: rename(root / one, root / other, flags),
            "link": lambda root: os.link(root / one, root / other),
            "symlink": lambda root: (root / one).symlink_to(other),
            "setxattr": lambda root: os.setxattr(root / one, xattr, data[1:100], flags),
            "removexattr": lambda root: os.removexattr(root / one, xattr),
        }
        (name,) = rng.choices(list(actions), [8, 2, 2, 2, 4, 2, 4, 6, 1, 0.3, 2, 1])
        if name in ("describe", "write", "truncate"):
            self.sync_other(side, self.local / one, only_appends=name != "describe")
        if name in ("unlink", "rename"):
            self.sync_other(side, self.local / (one if name == "unlink" else other))
        linked = [each for each in self.files if each.side != side and os.fstat(each.local).st_nlink]
        what = f"mount {side} {name} {one} ({other}, {size}, {flags})"
        self.compare(what, lambda: actions[name](self.local), lambda: actions[name](self.mounts[side]))
        for each in linked:  # a removed file stays writable only for the mount that removed it
            if not os.fstat(each.local).st_nlink:
                self.close(each)

    def open(self) -> None:
        side, name = self.rng.randrange(2), self.rng.choice(NAMES)
        flags = os.O_RDWR | os.O_CREAT | self.rng.choice([0, 0, os.O_TRUNC, os.O_APPEND, os.O_APPEND, os.O_EXCL])
        if flags & os.O_TRUNC:
            self.sync_other(side, self.local / name, only_appends=True)
        opened: list[int] = []
        self.compare(
            f"mount {side} open {name} {flags:o}",
            lambda: opened.append(os.open(self.local / name, flags)),
            lambda: opened.append(os.open(self.mounts[side] / name, flags)),
        )
        if opened:
            self.files.append(OpenFile(side, opened[0], opened[1], bool(flags & os.O_APPEND)))

    def close(self, file: OpenFile) -> None:
        self.files.remove(file)
        self.compare(f"close {file}", lambda: os.close(file.local), lambda: os.close(file.mounted))

    def by_descriptor(self, file: OpenFile) -> None:
        rng = self.rng
        at, data = self.offset(), self.data()
        kind, start, length = rng.choice([fcntl.F_RDLCK, fcntl.F_WRLCK]), rng.randrange(8), rng.randrange(1, 6)
        whole = rng.choice([fcntl.LOCK_SH, fcntl.LOCK_EX, fcntl.LOCK_UN]) | fcntl.LOCK_NB

        def read(descriptor: int) -> object:
            lock_range(descriptor, fcntl.F_RDLCK, FRESHNESS_BYTE, 1)
            seen = digest(os.pread(descriptor, 5 << 20, 0)), os.fstat(descriptor).st_size
            lock_range(descriptor, fcntl.F_UNLCK, FRESHNESS_BYTE, 1)
            return seen

        actions: dict[str, Callable[[int], object]] = {
            "read": read,
            "write": lambda descriptor: os.pwrite(descriptor, data, at),
            "truncate": lambda descriptor: os.ftruncate(descriptor, at),
            "allocate": lambda descriptor: os.posix_fallocate(descriptor, 0, at + 1),
            "sync": os.fsync,
            "flock": lambda descriptor: fcntl.flock(descriptor, whole),
            "lock": lambda descriptor: lock_range(descriptor, kind, start, length),
            "unlock": lambda descriptor: lock_range(descriptor, fcntl.F_UNLCK, start, length),
            "test": lambda descriptor: lock_range(descriptor, kind, start, length, fcntl.F_OFD_GETLK),
        }
        (name,) = rng.choices(list(actions), [4, 8, 1, 1, 1, 2, 3, 1, 2])
        written = EVERYTHING if file.appends else range(at, at + len(data))
        beyond = range(at, EVERYTHING.stop)
        overwrites = name == "truncate" or (name == "write" and not file.appends and rng.random() < 0.5)
        if touched := {"read": EVERYTHING, "write": written, "truncate": beyond, "allocate": beyond}.get(name):
            self.sync_other(file.side, file.local, touched, only_appends=overwrites)
        what = f"{name} {file} ({at}+{len(data)}; {whole}; {kind} {start}+{length})"
        self.compare(what, lambda: actions[name](file.local), lambda: actions[name](file.mounted))
        if name == "write" and overwrites:
            os.fsync(file.mounted)
        elif name == "write":
            file.unsynced.append(written)

    def run(self, steps: int) -> None:
        try:
            for _ in range(steps):
                draw = self.rng.random()
                if draw < 0.4:
                    self.by_path()
                elif draw > 0.55 and self.files:
                    self.by_descriptor(self.rng.choice(self.files))
                elif len(self.files) < 8:
                    self.open()
                else:
                    self.close(self.rng.choice(self.files))
        finally:
            while self.files:
                self.close(self.files[0])
        trees = [{p.relative_to(root): describe(p) for p in root.rglob("*")} for root in (self.local, *self.mounts)]
        assert trees[0] == trees[1] == trees[2], f"seed {self.seed}: {trees}"
