#!/usr/bin/env python3
"""The limits of `aspen worker`, and the system that its jobs find.

usage: tools/tests/worker_cli_test.py PATH-OF-ASPEN [unittest arguments]
"""

import json
import os
import shutil
import tempfile
import unittest
from pathlib import Path

from cli_case import Case, Server, aspen

FETCH = """const s = require("http").createServer((_, r) => r.end("ok")).listen(0, "localhost", async () => {
  console.log(await (await fetch("http://localhost:" + s.address().port)).text()); process.exit(0); })"""
JAVA = """class A { public static void main(String[] a) throws Exception {
  java.net.InetAddress.getLocalHost(); java.util.UUID.randomUUID(); System.out.println("ok"); } }"""


def own_cgroups():
    """The directories of this process's cgroups that give their children the controllers."""
    found = []
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _, names, path = line.split(":", 2)
        directory = Path(f"/sys/fs/cgroup/{names}{path}")
        control = directory / "cgroup.subtree_control"
        offered = control.read_text().split() if control.exists() else names.split(",")
        found += [(name, directory) for name in offered if name in ("memory", "pids", "cpu")]
    return dict(found)


class Workers(Case):
    @classmethod
    def setUpClass(cls):
        cls.ticket = json.loads(cls.enterClassContext(Server("up", "--nodes", "1", "-o", "json")).ready)["ticket"]

    def worker(self, kind, *words):
        worker = self.enterContext(Server("worker", kind, "--shell", "--ticket", self.ticket, *map(str, words)))
        self.assertTrue(worker.ready, worker.ready or worker.end())
        return worker

    def shell(self, kind, script, **asked):
        headers = [f"--header=sandbox-{name}={value}" for name, value in asked.items()]
        words = ["job", "submit", kind, "--wait", "--attempts-max=1", *headers, json.dumps(script)]
        return aspen(*words, ticket=self.ticket)

    def test_ordinary_programs_find_a_linux_system(self):
        self.worker("tools")
        script = '[ "$(whoami)" = "$USER" ] && id -gn >/dev/null && getent hosts "$(uname -n)" >/dev/null && echo ok'
        scripts = {"sh": script, "node": f"node -e '{FETCH}'", "java": f"echo '{JAVA}' >A.java; java A.java"}
        for program, script in scripts.items():
            with self.subTest(program):
                if not shutil.which(program, path="/usr/local/bin:/usr/bin:/bin"):
                    self.skipTest(f"the system has no {program}")
                done = self.shell("tools", script)
                self.assertEqual(done.stdout, b"ok\n", done.stderr)

    def test_a_job_asks_for_less_and_never_for_more(self):
        directory = self.enterContext(tempfile.TemporaryDirectory())
        worker = self.worker("less", "--memory", "256MiB", "--network", "--write", directory)
        allocate, namespace = "dd if=/dev/zero of=/dev/null bs=100M count=1", "readlink /proc/self/ns/net"
        self.assertEqual(self.shell("less", f"{allocate} && touch {directory}/a").returncode, 0)
        own = os.readlink("/proc/self/ns/net").encode()
        self.assertEqual(self.shell("less", namespace).stdout.strip(), own)
        self.assertRegex(self.shell("less", f"{namespace} | grep -vF '{own.decode()}'", network="off").stdout, b"^net:")
        for script, asked, said in [
            ("dd if=/dev/zero bs=100M count=1 | sleep 600", {"memory": "64MiB"}, "ran out of its 64 MiB"),
            (f"ls {directory}/a && touch {directory}/b", {"write": "off"}, "Read-only"),
            ("true", {"memory": "1GiB"}, "the worker grants at most"),
            ("true", {"memory": "1KiB"}, "at least 16MiB"),
            ("true", {"cpus": "nan"}, "must be 0.01 to"),
            ("true", {"processes": "5"}, "needs a worker with a --cgroup"),
            ("true", {"colour": "red"}, "use sandbox-memory"),
        ]:
            self.assert_fails(self.shell("less", script, **asked), 1, said)
        self.assertIn("a job may use 256 MiB", worker.end()[1])
        self.assert_fails(aspen("worker", "k", "--shell", "--cpus", "1", ticket=self.ticket), 2, "--cgroup")
        self.assert_fails(aspen("worker", "k", "--shell", "--cgroup", directory, ticket=self.ticket), 1, "not a cgroup")

    def test_cgroups_limit_a_job_as_a_whole(self):
        own = own_cgroups()
        if len(own) < 3 or not all(os.access(directory, os.W_OK) for directory in own.values()):
            self.skipTest("this process cannot make cgroups with memory, pids and cpu")
        parents = {directory / f"aspen-test-{os.getpid()}" for directory in own.values()}
        for parent in parents:
            parent.mkdir()
            self.addCleanup(parent.rmdir)  # fails if the worker leaves a group
        self.worker("whole", "--memory", "256MiB", "--cpus", "1", *(f"--cgroup={parent}" for parent in parents))

        # Each dd keeps its buffer while its pipe is full.
        hold = "dd if=/dev/zero bs=40M count=1 | (head -c1 >/dev/null; echo >&4; sleep 600)"
        script = f"mkfifo f; exec 4<>f; for i in 1 2 3; do {hold} & done; head -n3 <&4 >/dev/null"
        self.assertEqual(self.shell("whole", script).returncode, 0)
        self.assert_fails(self.shell("whole", f"{script}; false", memory="64MiB"), 1, "ran out of its 64 MiB")
        forks = "for i in 1 2 3 4 5 6 7 8; do sleep 600 & done"
        self.assertEqual(self.shell("whole", forks).returncode, 0)
        self.assert_fails(self.shell("whole", forks, processes=5), 1, "limit of 5 processes")
        quota = "cd /sys/fs/cgroup; cut -d' ' -f1 cpu.max cpu/cpu.cfs_quota_us 2>/dev/null; true"
        self.assertEqual(self.shell("whole", quota, cpus=0.5).stdout, b"50000\n")


if __name__ == "__main__":
    unittest.main()
