"""Members whose disks fill up: they refuse writes, go on reading, and go on writing once there is room."""

import json
import os
import shutil
import subprocess
import tempfile
import time
import unittest

from cli_case import SECONDS_MAX, Case, Server, aspen

SMALL, LARGE = "size=100m", "size=600m"


def mount(options, directory):
    return subprocess.run(["mount", "-t", "tmpfs", "-o", options, "tmpfs", directory], capture_output=True)


class FullDisk(Case):
    def setUp(self):
        self.dir = tempfile.mkdtemp(prefix="aspen-cli-test-")
        self.addCleanup(shutil.rmtree, self.dir)
        self.ticket = None
        self.nodes = []
        self.disks = [os.path.join(self.dir, name) for name in ("a", "b", "c")]
        for disk in self.disks:
            os.mkdir(disk)
            if mount(SMALL, disk).returncode != 0:
                self.skipTest("mounting a tmpfs is for root")
            self.addCleanup(subprocess.run, ["umount", "--lazy", disk], check=True)
            how = ["--join", self.ticket] if self.ticket else ["--bootstrap"]
            node = Server("node", "--dir", os.path.join(disk, "node"), "--listen", "127.0.0.1:0", *how)
            self.addCleanup(node.__exit__)
            self.ticket = self.ticket or json.loads(node.ready)["ticket"]
            self.nodes.append(node)

    def put(self, i):
        value = bytes([i % 256]) * (1 << 20)
        return aspen("kv", "put", f"k{i}", "-", "--timeout", "3s", ticket=self.ticket, stdin=value)

    def test_all_of_them(self):
        written = 0
        while (refused := self.put(written)).returncode == 0:
            written += 1
            self.assertLess(written, 300, "the disks never fill up")
        self.assertGreater(written, 10)
        self.assertTrue(refused.stderr)
        for node in self.nodes:
            self.assertIsNone(node.process.poll())
        self.assert_reads(written)
        for disk in self.disks:
            subprocess.run(["mount", "-o", f"remount,{LARGE}", disk], check=True)
        deadline = time.monotonic() + SECONDS_MAX
        while (again := self.put(written)).returncode != 0:
            self.assertLess(time.monotonic(), deadline, again.stderr)
        self.assertEqual(self.put(written + 1).returncode, 0)
        self.assert_reads(written)

    def test_deleting_makes_room(self):
        self.fill_and_delete("size=300m", "size=300m", "size=300m")

    def test_deleting_makes_room_where_the_leader_has_plenty(self):
        self.fill_and_delete(LARGE, "size=300m", "size=300m")

    def fill_and_delete(self, *sizes):
        """Again and again, and nobody has to compact."""
        for disk, size in zip(self.disks, sizes):
            subprocess.run(["mount", "-o", f"remount,{size}", disk], check=True)
        written = 0
        while self.put(written).returncode == 0:
            written += 1
            self.assertLess(written, 300, "the disks never fill up")
        self.assertGreater(written, 80)
        for _ in range(2):
            deleted = aspen("kv", "del", "--prefix", "k", ticket=self.ticket)
            self.assertEqual(deleted.returncode, 0, deleted.stderr)
            deadline = time.monotonic() + SECONDS_MAX
            for i in range(written * 9 // 10):
                while (again := self.put(i)).returncode != 0:
                    self.assertLess(time.monotonic(), deadline, again.stderr)

    def test_one_of_them(self):
        for disk in self.disks[:2]:
            subprocess.run(["mount", "-o", f"remount,{LARGE}", disk], check=True)
        full = json.loads(self.nodes[2].ready)["node_id"]
        deadline = time.monotonic() + SECONDS_MAX
        trouble = ""
        for i in range(250):
            self.assertLess(time.monotonic(), deadline)
            self.assertEqual(self.put(i).returncode, 0)
            status = json.loads(aspen("status", "-o", "json", ticket=self.ticket).stdout)
            trouble = next(m["trouble"] for m in status["members"] if m["node_id"] == full)
            table = aspen("status", ticket=self.ticket).stdout.decode()
            if trouble and trouble in table:  # it may still find room once or twice
                break
        self.assertIn("disk", trouble)
        self.assertFalse(status["trouble"])
        self.assertIn(trouble, table)

    def test_history_gives_way_to_a_followers_snapshot(self):
        for disk, size in zip(self.disks, ("size=330m", "size=330m", SMALL)):
            subprocess.run(["mount", "-o", f"remount,{size}", disk], check=True)
        for i in range(150):
            self.assertEqual(self.put(i % 5).returncode, 0)
        deadline = time.monotonic() + SECONDS_MAX
        while (old := aspen("kv", "get", "k0", "--revision", "50", ticket=self.ticket)).returncode == 0:
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.5)
        self.assertIn(b"COMPACTED", old.stderr)

    def assert_reads(self, written):
        for i in (0, written // 2, written - 1):
            read = aspen("kv", "get", f"k{i}", ticket=self.ticket)
            self.assertEqual(read.returncode, 0, read.stderr)
            self.assertEqual(read.stdout[:1], bytes([i % 256]))


if __name__ == "__main__":
    unittest.main()
