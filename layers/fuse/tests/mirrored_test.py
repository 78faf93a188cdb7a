"""A mount that keeps running while a mirror replaces its volume. usage: mirrored_test.py ASPEN"""

import errno
import fcntl
import os
import signal
import unittest

from layer_case import Cluster, until
from mount_case import MountCase


class Mirrored(MountCase):
    def take_over(self, source: Cluster, copy: Cluster, *options: str) -> None:
        bundle = "--bundle", f"fuse/{self.name}/"
        copy.ok("mirror", "add", "v", "--from", source.ok("mirror", "ticket", *bundle).strip(), *bundle, *options)
        until(lambda: copy.run("mirror", "wait", "v").returncode == 0)
        until(lambda: copy.run("mirror", "promote", "v").returncode == 0)

    def test_a_chunk_arrives_after_its_inode(self) -> None:
        mount = self.volume()
        file = self.open(mount / "f", os.O_DSYNC)
        os.write(file, b"one")
        (chunk,) = [key for key in self.keys(f"fuse/{self.name}/") if key.endswith(f"/{0:016}")]
        self.cluster.ok("kv", "put", chunk, "-", stdin=bytes(8) + b"two")
        os.write(file, b"!")
        self.assertEqual((mount / "f").read_text(), "two!")
        self.cluster.ok("kv", "put", chunk, "-", stdin=bytes(8) + b"last")
        until(lambda: os.pread(file, 9, 0) == b"last")

    def test_the_way_back(self) -> None:
        other = self.enterContext(Cluster(1))
        for cluster in self.cluster, other:
            self.addCleanup(cluster.start("mirror", "run").end)
        first = self.volume()
        self.shell("echo base | tee both removed", first.path)
        lock = self.open(first / "lock")
        fcntl.flock(lock, fcntl.LOCK_EX)
        self.take_over(self.cluster, other)

        fcntl.flock(lock, fcntl.LOCK_UN)
        here, there = self.volume(), self.volume(cluster=other)
        lost, both = self.open(here / "lost", os.O_APPEND), self.open(here / "both", os.O_APPEND)
        removed = self.enterContext((here / "removed").open("rb"))
        (here / "removed").unlink()
        os.write(both, b"here\n")
        self.assertEqual(os.pread(both, 99, 0), b"base\nhere\n")
        self.shell("echo over there | tee -a both 1 2", there.path)
        self.take_over(other, self.cluster, "--replace")

        # The lock that came back with the volume ends, although its mount is alive.
        fcntl.flock(self.open(first / "1"), fcntl.LOCK_EX)
        self.shell("flock lock true", here.path)
        (here / "new").write_text("new\n")
        os.write(both, b"last\n")
        os.fsync(both)
        self.assertEqual((here / "both").read_text(), "base\nover there\nlast\n")
        with self.fails(errno.ESTALE):
            os.write(lost, b"stray")
            os.fsync(lost)
        removed.close()
        here.end(signal.SIGTERM)
        self.cluster.ok("volume", "sweep", self.name)
        shown = self.shell("cat 1 2 new removed", self.volume().path)
        self.assertEqual(shown, "over there\nover there\nnew\nbase\n")


if __name__ == "__main__":
    unittest.main()
