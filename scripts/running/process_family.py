"""A command and every process that it starts, also those that leave its process group or lose their parent."""

import contextlib
import os
import secrets
import signal
import subprocess
import threading
import time
from collections.abc import Mapping
from pathlib import Path
from typing import IO

GRACE_SECONDS = 10  # for a test to remove its mounts and namespaces

_lock = threading.Lock()
_running: set["Family"] = set()
_ending = threading.Event()


def environment_of(pid: int) -> bytes:
    """It reads as empty during an exec, and so does the command line."""
    folder = Path(f"/proc/{pid}")
    for _ in range(200):
        has_begun = bool((folder / "cmdline").read_bytes())
        environment = (folder / "environ").read_bytes()
        if environment or (has_begun and (folder / "cmdline").read_bytes()) or not (folder / "exe").exists():
            return environment
        time.sleep(0.01)
    return b""


class Family:
    def __init__(self, command: list[str], folder: Path, variables: Mapping[str, str], output: IO[bytes] | int) -> None:
        self._mark = f"STARTED_BY_{secrets.token_hex(8)}"
        self._known: set[tuple[int, str]] = set()  # with their start times, because ids are reused
        self.cpu_s = 0.0
        with _lock:
            if _ending.is_set():
                raise KeyboardInterrupt
            self.process = subprocess.Popen(
                command,
                cwd=folder,
                env={**os.environ, **variables, self._mark: "1"},
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=subprocess.STDOUT,
                process_group=0,  # a new session would defeat nice
            )
            _running.add(self)

    def wait(self) -> int:
        """Returns the exit status, and ends what the command has left. Raises KeyboardInterrupt after end_all()."""
        _, status, usage = os.wait4(self.process.pid, 0)
        self.process.returncode = os.waitstatus_to_exitcode(status)
        self.cpu_s = usage.ru_utime + usage.ru_stime
        if _ending.is_set():
            raise KeyboardInterrupt
        end(self)
        with _lock:
            _running.discard(self)
        return self.process.returncode

    def members(self) -> set[int]:
        found, parents, started = set[int](), dict[int, int](), dict[int, str]()
        for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
            with contextlib.suppress(OSError, ValueError):  # it has ended, or belongs to another user
                state, parent, group, *rest = (
                    Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].decode().split()
                )
                if state == "Z":
                    continue
                parents[pid], started[pid] = int(parent), rest[16]
                is_known = int(group) == self.process.pid or (pid, started[pid]) in self._known
                if is_known or self._mark.encode() in environment_of(pid):
                    found.add(pid)
        while children := {pid for pid, parent in parents.items() if parent in found} - found:
            found |= children
        self._known |= {(pid, started[pid]) for pid in found}
        return found


def end(*families: Family) -> None:
    """Sends SIGTERM to the processes that exist now, and SIGKILL to all that exist after the grace."""
    began = time.monotonic()
    signals = [signal.SIGTERM, signal.SIGCONT]
    while pids := [pid for family in families for pid in family.members()]:
        for number in signals:
            for pid in pids:
                with contextlib.suppress(OSError):
                    os.kill(pid, number)
        time.sleep(0.1)
        waited = time.monotonic() - began
        if waited > 2 * GRACE_SECONDS:
            return  # the rest hangs in the kernel
        signals = [signal.SIGKILL] if waited > GRACE_SECONDS else []


def end_all() -> None:
    """No family starts afterwards. Requires: the main thread."""
    for number in signal.SIGINT, signal.SIGTERM:
        signal.signal(number, signal.SIG_IGN)
    with _lock:
        _ending.set()
        families = list(_running)
    end(*families)


def interrupt_on_sigterm() -> None:
    signal.signal(signal.SIGTERM, signal.default_int_handler)
