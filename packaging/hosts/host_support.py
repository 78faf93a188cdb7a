"""What the tests of host programs share."""

import contextlib
import os
import signal
import socket
import subprocess
import time
from pathlib import Path

ROOT = Path(__file__).parent.parent.parent
HOSTS = ROOT / "build/hosts"  # the `setup` scripts install here
COMMAND = ROOT / "build/release/bin/aspen"


def package(pattern):
    """The newest such file of `make packages`."""
    found = list((ROOT / "dist").glob(pattern))
    assert found, f"there is no dist/{pattern}; run `make test-hosts`"
    return max(found, key=os.path.getmtime)


@contextlib.contextmanager
def started(*command, cwd=None, **environment):
    """Runs a program whose output and errors are in `.stdout`. Kills it and its children at the end."""
    with subprocess.Popen(
        [str(word) for word in command],
        cwd=cwd,
        env={**os.environ, **{name: str(value) for name, value in environment.items()}},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        start_new_session=True,
    ) as process:
        try:
            yield process
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)


def run(*command, status=0, timeout=300, **options):
    """Returns a program's output and errors. It must end with that status; None allows any."""
    with started(*command, **options) as process:
        output, _ = process.communicate(timeout=timeout)
    assert status in (None, process.returncode), f"status {process.returncode}: {output[-6000:]}"
    return output


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as server:
        return server.getsockname()[1]


def until(condition, what, seconds=60):
    deadline = time.monotonic() + seconds
    while not (value := condition()):
        assert time.monotonic() < deadline, f"waited too long for {what}"
        time.sleep(0.05)
    return value
