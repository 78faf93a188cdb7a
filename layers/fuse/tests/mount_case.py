"""Mounts for the tests, which never outlive them."""

import contextlib
import json
import os
import signal
import subprocess
import tempfile
import threading
import unittest
from collections.abc import Callable, Iterator
from pathlib import Path

from layer_case import SECONDS_MAX, STORE, Cluster

MIB = 1 << 20


@contextlib.contextmanager
def paused(process: subprocess.Popen[bytes]) -> Iterator[None]:
    process.send_signal(signal.SIGSTOP)
    os.waitpid(process.pid, os.WUNTRACED)  # until then, its other threads still run
    try:
        yield
    finally:
        process.send_signal(signal.SIGCONT)


class Mount:
    """A running `aspen mount`. It is killed after `seconds`, which fails any call that hangs on it."""

    def __init__(self, cluster, *arguments, ticket=None, seconds=5 * SECONDS_MAX):
        self.path = Path(tempfile.mkdtemp(prefix="aspen-mount-"))
        self.program = cluster.start("mount", self.path, "-o", "json", *arguments, ticket=ticket)
        self.watchdog = threading.Timer(seconds, self.program.process.kill)
        self.watchdog.daemon = True
        self.watchdog.start()
        try:
            self.ready = json.loads(self.program.line())
        except BaseException:
            self.end()
            raise

    def __truediv__(self, name):
        return self.path / name

    def end(self, how=signal.SIGKILL):
        self.watchdog.cancel()
        status = self.program.end(how)
        if str(self.path) in Path("/proc/self/mounts").read_text():
            subprocess.run(["fusermount3", "-uz", self.path], check=True, timeout=SECONDS_MAX)
        with contextlib.suppress(FileNotFoundError):
            self.path.rmdir()
        return status


class MountCase(unittest.TestCase):
    """The cases of a class share a cluster of one member."""

    @classmethod
    def setUpClass(cls):
        if not os.access("/dev/fuse", os.R_OK | os.W_OK):
            raise unittest.SkipTest("mounting needs access to /dev/fuse")
        cls.cluster = cls.enterClassContext(Cluster(1))

    def mount(self, *arguments, cluster=None, **options):
        mount = Mount(cluster or self.cluster, *arguments, **options)
        self.addCleanup(mount.end)
        return mount

    @property
    def name(self):
        return self._testMethodName[-60:]

    def volume(self, *arguments, **options):
        """Mounts this test's volume."""
        return self.mount("--volume", self.name, *arguments, **options)

    @contextlib.contextmanager
    def fails(self, *numbers):
        with self.assertRaises(OSError) as caught:
            yield
        self.assertIn(caught.exception.errno, numbers, caught.exception)

    def shell(self, script, folder, seconds=SECONDS_MAX):
        command = ["bash", "-euo", "pipefail", "-c", f'cd "$0"\n{script}', folder]
        done = subprocess.run(command, capture_output=True, text=True, timeout=seconds, check=False)
        self.assertEqual(done.returncode, 0, done.stdout[-4000:] + done.stderr[-4000:])
        return done.stdout

    def keys(self, prefix):
        return [item["key"] for item in self.cluster.json("kv", "list", "--prefix", prefix, "--keys-only")["entries"]]

    def open(self, path: Path, flags: int = 0) -> int:
        """A descriptor that is closed after the test, even if its mount has ended."""
        descriptor = os.open(path, os.O_RDWR | os.O_CREAT | flags)
        self.addCleanup(os.closerange, descriptor, descriptor + 1)
        return descriptor

    def leases(self, kind: str) -> set[str]:
        """Those of one kind of this volume's rows."""
        rows = self.cluster.json("kv", "list", "--prefix", f"fuse/{self.name}/", "--keys-only")["entries"]
        return {str(row["lease"]) for row in rows if f"/{kind}/" in row["key"]}

    def lock_leases(self) -> set[str]:
        return self.leases("m")

    def expire(self, leases: set[str]) -> None:
        for lease in leases:
            self.cluster.run("lease", "revoke", lease)

    @contextlib.contextmanager
    def expiring_in_pause(
        self, mount: Mount, leases: set[str], before: Callable[[], object], then: str = "true"
    ) -> Iterator[None]:
        """Stops a mount for the block, ends its leases and runs the shell command `then`."""
        # The shell starts first, because a new process closes the files that it inherits, which needs the mount.
        script = f'echo; read -r; for lease; do aspen lease revoke "$lease"; done; {then}'
        command, pipe = ["bash", "-ec", script, "bash", *leases], subprocess.PIPE
        with subprocess.Popen(command, stdin=pipe, stdout=pipe, env=self.cluster.environment()) as shell:
            assert shell.stdout
            shell.stdout.readline()
            before()
            with paused(mount.program.process):
                shell.communicate(b"\n")
                self.assertEqual(shell.returncode, 0)
                yield

    def pins(self, cluster=None):
        """Those of this test's volume."""
        blobs = (cluster or self.cluster).json("blob", "list")["blobs"]
        pins = [pin for blob in blobs for pin in blob["pins"] if pin.startswith(f"fuse/{self.name}/")]
        return [pin for pin in pins if pin.partition("@store=")[2] == STORE]
