"""Shell jobs, CI steps and deployed programs limit and stop their processes alike. Each is a row of this table."""

import fcntl
import json
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from layer_case import Cluster, until

sys.path[:0] = [str(Path(__file__).parents[1] / folder) for folder in ("ci/tests", "deploy")]
from ci_case import Repo, require_sandbox, start_runner, steps  # noqa: E402
from programs_test import Shop  # noqa: E402

MEMORY = "--memory=128MiB"
# It reserves 1 TiB, as AddressSanitizer does, and four processes share 60 MiB.
FRUGAL = """/usr/bin/python3 -c '
import mmap, os, time
MAP_NORESERVE = 0x4000
reserved, used = mmap.mmap(-1, 1 << 40, mmap.MAP_PRIVATE | MAP_NORESERVE), b"x" * (60 << 20)
os.fork(), os.fork(), time.sleep(1.5)' && exit 255"""
# Each dd keeps its buffer while its pipe is full.
GREEDY = "for i in 1 2 3; do dd if=/dev/zero bs=60M count=1 | sleep 600 & done; wait"
# The script's own shell ends at once. Its children need time, and one has left its parent and its session.
DRAINS = """child='trap "sleep 0.5; echo $0 drained; exit" TERM; (echo $0 ready; exec sleep 600) & wait'
(setsid sh -c "$child" daemon &); sh -c "$child" child; exit"""
STUBBORN = """(setsid sh -c 'trap "" TERM; exec 9<{}; flock 9; echo locked; sleep 600' &); sleep 600"""


class Row(unittest.TestCase):
    cluster: Cluster

    @classmethod
    def setUpClass(cls) -> None:
        require_sandbox()
        cls.cluster = cls.enterClassContext(Cluster(1))

    def setUp(self) -> None:
        self.folder = Path(tempfile.mkdtemp(dir=self.cluster.folder))
        self.name = self._testMethodName[5:20]

    def start(self, script: str) -> None:
        raise NotImplementedError

    def stop(self) -> None:
        raise NotImplementedError

    def output(self) -> str:
        raise NotImplementedError

    def wait(self) -> subprocess.CompletedProcess[bytes]:
        raise NotImplementedError

    def assert_fails(self, script: str, pattern: str) -> None:
        self.start(script)
        done = self.wait()
        self.assertRegex((done.stdout + done.stderr).decode(), pattern)

    def test_reserved_and_shared_memory_are_free_and_the_status_is_kept(self) -> None:
        self.assert_fails(FRUGAL, "(status|code) 255")

    def test_the_limit_is_on_all_processes_together(self) -> None:
        self.assert_fails(GREEDY, "ran out of its 128 MiB.*--memory")

    def test_all_get_sigterm_and_the_grace_period(self) -> None:
        self.start(DRAINS)
        until(lambda: self.output().count(" ready") == 2)
        self.stop()
        until(lambda: self.output().count(" drained") == 2)

    def test_sigkill_follows(self) -> None:
        with (self.folder / "lock").open("w") as lock:
            self.start(STUBBORN.format(lock.name))
            until(lambda: "locked" in self.output())
            self.stop()
            fcntl.flock(lock, fcntl.LOCK_EX)


class ShellJob(Row):
    def start(self, script: str) -> None:
        self.addCleanup(self.cluster.start("worker", self.name, "--shell", MEMORY, "--write", self.folder).kill)
        (self.folder / "output").touch()
        payload = json.dumps(f"exec >>{self.folder}/output; {script}")
        self.job = self.cluster.ok("job", "submit", self.name, "--attempts-max=1", payload).strip()

    def stop(self) -> None:
        self.cluster.ok("job", "cancel", self.job)

    def output(self) -> str:
        return (self.folder / "output").read_text()

    def wait(self) -> subprocess.CompletedProcess[bytes]:
        return self.cluster.run("job", "result", self.job, "--timeout=110s")


class CiStep(Row):
    def start(self, script: str) -> None:
        Repo(self.cluster, self.name).push(steps(a=script))
        self.runner = start_runner(self.cluster, MEMORY, "--read", self.folder)
        self.addCleanup(self.runner.kill)
        self.addCleanup(self.cluster.run, "ci", "cancel", self.name, 1)

    def stop(self) -> None:
        self.runner.end()

    def output(self) -> str:
        return self.cluster.run("ci", "logs", self.name, 1).stdout.decode()

    def wait(self) -> subprocess.CompletedProcess[bytes]:
        return self.cluster.run("ci", "wait", self.name, 1, "--timeout=110s")


class DeployedProgram(Row):
    def start(self, script: str) -> None:
        self.shop = Shop(self.cluster, self.name)
        self.addCleanup(self.shop.close)
        self.shop.launch("a", options=[MEMORY])
        grace = "--grace=20s" if script == DRAINS else "--grace=1s"
        self.shop.deploy(self.shop.release("a", f"exec >&2; {script}"), "--detach", grace, state="preparing")

    def stop(self) -> None:
        self.shop.close()

    def output(self) -> str:
        return str(self.shop.launchers["a"].errors())

    def wait(self) -> subprocess.CompletedProcess[bytes]:
        return self.cluster.run("deploy", "wait", self.name)


if __name__ == "__main__":
    unittest.main(defaultTest=["ShellJob", "CiStep", "DeployedProgram"])
