"""An operator who repeats an `aspen` command until it succeeds, without holding up the schedule of faults."""

import subprocess
import time
from collections.abc import Callable, Sequence

from members import tie_to_parent

TIMEOUT = "20s"
PAUSE_SECONDS = 0.3


class Operator:
    def __init__(self, command: Callable[[Sequence[str]], list[str]], log: str) -> None:
        self.command = command
        self.log = log
        self.process: subprocess.Popen[bytes] | None = None
        self.arguments: Sequence[str] = ()
        self.offset = 0  # of the running command's output in the log
        self.next_at = 0.0
        self.said = ""  # by the last command that ended

    def succeeded(self, *arguments: str) -> bool:
        """True once for each run of the command that succeeds. Starts the next run if there is none."""
        if arguments != self.arguments:
            self.abandon()
        if self.process is None:
            if time.monotonic() >= self.next_at:
                self.start(arguments)
            return False
        if (status := self.process.poll()) is None:
            return False
        with open(self.log, "rb") as log:
            log.seek(self.offset)
            self.said = f"aspen {' '.join(arguments)}: {log.read(2000).decode(errors='replace').strip()}"
        self.process, self.next_at = None, time.monotonic() + PAUSE_SECONDS
        return status == 0

    def start(self, arguments: Sequence[str]) -> None:
        with open(self.log, "ab", buffering=0) as log:
            log.write(f"--- {time.strftime('%X')} aspen {' '.join(arguments)}\n".encode())
            self.arguments, self.offset = arguments, log.tell()
            command = self.command([*arguments, "--timeout", TIMEOUT])
            self.process = subprocess.Popen(
                command,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                preexec_fn=tie_to_parent,
                start_new_session=True,
            )

    def abandon(self) -> None:
        if self.process is not None:
            self.process.kill()
            self.process.wait()
            self.process = None
