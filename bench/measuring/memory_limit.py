"""A memory control group, as a container has. It is a child of this process's own, in cgroup v1 or v2."""

import os
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

from measuring.namespaces import NO_NAMESPACE
from measuring.report import say

MOUNT = Path("/sys/fs/cgroup")
REMEDY = "run as root; with cgroup v2, alone in a control group: `systemd-run --scope -p Delegate=yes COMMAND`"


@dataclass(frozen=True)
class MemoryLimit:
    folder: Path

    def launcher(self) -> list[str]:
        """The start of a command line whose process is in the control group."""
        return ["sh", "-c", 'echo $$ > "$0" && exec "$@"', str(self.folder / "cgroup.procs")]


def own_control_group() -> tuple[Path, bool]:
    """Its folder, and whether that is of cgroup v2."""
    lines = [line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines()]
    paths = {name: path.lstrip("/") for _, names, path in lines for name in names.split(",")}
    if "memory" not in paths:
        return MOUNT / paths.get("", ""), True
    folder = MOUNT / "memory" / paths["memory"]
    return folder if folder.exists() else MOUNT / "memory", False  # a container may have only its own mounted


def make_child(stack: ExitStack, parent: Path, name: str) -> Path:
    folder = parent / f"bench-{os.getpid()}-{name}"
    folder.mkdir()
    stack.callback(folder.rmdir)
    return folder


def delegate_memory(stack: ExitStack, parent: Path) -> None:
    """In v2, only a control group without processes can limit its children. So this process moves to a child."""
    control = parent / "cgroup.subtree_control"
    if "memory" not in control.read_text().split():
        (make_child(stack, parent, "load") / "cgroup.procs").write_text(str(os.getpid()))
        stack.callback((parent / "cgroup.procs").write_text, str(os.getpid()))
        control.write_text("+memory")
        stack.callback(control.write_text, "-memory")


@contextmanager
def memory_limit(limit_bytes: int) -> Iterator[MemoryLimit]:
    """The limit includes swap. Requires: the processes that start inside the `with` also end there."""
    parent, is_v2 = own_control_group()
    with ExitStack() as stack:
        try:
            if is_v2:
                delegate_memory(stack, parent)
            folder = make_child(stack, parent, "member")
            (folder / ("memory.max" if is_v2 else "memory.limit_in_bytes")).write_text(str(limit_bytes))
            swap = folder / ("memory.swap.max" if is_v2 else "memory.memsw.limit_in_bytes")
            if swap.exists():
                swap.write_text("0" if is_v2 else str(limit_bytes))
        except OSError as error:
            say(f"cannot make a memory control group in {parent} ({error.strerror}); {REMEDY}")
            sys.exit(NO_NAMESPACE)
        yield MemoryLimit(folder)
