"""Switches the faults of fault_shim.h while a process runs. Torture, the live tests and bench/slow_disk use it.

    faults = FaultSwitch(directory / "faults")
    subprocess.Popen([*faults.preloaded(build_preload(directory)), "aspen", "node", ...])
    faults.delay_syncs(HUNG)
"""

import mmap
import subprocess
from pathlib import Path

HUNG = 1e9  # a delay in seconds that outlasts every test
HERE = Path(__file__).parent


def build_preload(directory: Path) -> Path:
    return _build("preload.c", directory / "preload.so", "-shared", "-fPIC", "-ldl")


def build_gate(directory: Path) -> Path:
    return _build("sync_gate.c", directory / "sync_gate", "-pthread")


def _build(source: str, target: Path, *flags: str) -> Path:
    subprocess.run(["cc", "-O1", "-o", target, HERE / source, *flags], check=True)
    return target


class FaultSwitch:
    """Creates the file `path`, with all faults off."""

    def __init__(self, path: Path | str) -> None:
        self.path = path
        with open(path, "w+b") as file:
            file.truncate(16)
            self._fields = memoryview(mmap.mmap(file.fileno(), 0)).cast("q")  # struct Faults

    def preloaded(self, library: Path | str) -> list[str]:
        """The start of a command line whose process has these faults."""
        return ["env", f"TORTURE_FAULTS={self.path}", f"LD_PRELOAD={library}"]

    def gated(self, gate: Path) -> list[str]:
        """The same for a program that bypasses the C library. Its clock stays right."""
        return ["env", f"TORTURE_FAULTS={self.path}", str(gate)]

    def shift_clock(self, seconds: float) -> None:
        self._fields[0] = round(seconds * 1e9)

    def delay_syncs(self, seconds: float) -> None:
        """Also applies to the syncs that are waiting."""
        self._fields[1] = round(seconds * 1e9)
