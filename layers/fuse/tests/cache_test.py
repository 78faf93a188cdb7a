"""What a volume's mounts cache, and what they cost the cluster. usage: cache_test.py ASPEN"""

import os
import signal
import sys
import tempfile
import unittest
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from layer_case import STORE, Cluster, until
from mount_case import Mount, MountCase, paused
from random_operations import Run, describe, outcome

GIT = "export GIT_CONFIG_GLOBAL=/dev/null; git -c user.name=a -c user.email=a@example.org"


def look(root: Path) -> list[object]:
    def one(name: str) -> object:
        return outcome(lambda: describe(root / name))

    return [one(name) for name in (".", "f", "g", "d", "d/f", "e/f")]


class Cache(MountCase):
    modules = 60

    def requests(self, work: Callable[[], object]) -> int:
        def total() -> int:
            lines = self.cluster.ok("metrics").splitlines()
            return sum(int(line.split()[-1]) for line in lines if line.startswith("aspen_store_requests_total"))

        before = total()
        work()
        return total() - before

    def claims(self) -> set[str]:
        return {key for key in self.keys(f"fuse/{self.name}/volume-locks/") if "/c/" in key}

    def warm(self, mount: Mount) -> None:
        """Requires: no other mount has a lease."""
        until(lambda: look(mount.path) and self.claims())
        look(mount.path)

    def assert_cheap(self, script: str, mount: Mount, requests_max: int) -> None:
        """A slow machine needs more renewals, so the best of several runs counts."""
        counts: list[int] = []
        while len(counts) < 10 and min(counts, default=requests_max + 1) > requests_max:
            counts.append(self.requests(lambda: self.shell(script, mount.path)))
        print(self.name, "made", counts, "requests")
        self.assertLessEqual(min(counts), requests_max)

    def write_package(self, folder: Path) -> None:
        for number in range(self.modules):
            (folder / f"part{number % 6}").mkdir(parents=True, exist_ok=True)
            (folder / f"part{number % 6}/m{number}.py").write_text(f"NUMBER = {number}\n")
        (folder / "__init__.py").write_text("".join(f"from .part{n % 6} import m{n}\n" for n in range(self.modules)))

    def test_a_warm_git_status(self) -> None:
        mount = self.volume()
        self.write_package(mount / "project/src/shop")
        self.shell(f"cd project; {GIT} init -q --template= -b main; git add .; {GIT} commit -qm first", mount.path)
        self.assert_cheap(f'cd project; test -z "$({GIT} status -s)"', mount, 30)

    def test_a_warm_start_of_python(self) -> None:
        mount = self.volume()
        self.shell(f"{sys.executable} -m venv --without-pip project/venv", mount.path)
        (packages,) = mount.path.glob("project/venv/lib/*/site-packages")
        self.write_package(packages / "shop")
        self.assert_cheap("project/venv/bin/python -I -c 'import shop'", self.volume(), 50)

    def test_every_kind_of_change_shows_at_once(self) -> None:
        writer = self.volume()
        for script in "echo 1 >f", "echo 2 >f", "chmod 600 f", "ln f g", "mkdir d; mv f d", "mv d e", "rm g":
            holder = self.volume()  # a new one, because repeated recalls make a mount pause for longer
            (holder / "recall").touch()
            self.warm(holder)
            before = look(holder.path)
            self.shell(script, writer.path)
            after = look(holder.path)
            self.assertNotEqual(after, before, script)
            self.assertEqual(after, look(writer.path), script)
            holder.end(signal.SIGTERM)

    def test_random_operations_of_a_holder_match_a_local_directory(self) -> None:
        mount = self.volume()
        self.warm(mount)
        held = self.claims()
        Run(1, Path(self.enterContext(tempfile.TemporaryDirectory())), [mount.path] * 2).run(400)
        self.assertEqual(self.claims(), held)

    def test_a_recall_keeps_what_has_not_changed(self) -> None:
        a, b = self.volume(), self.volume()
        self.write_package(a / "shop")
        self.shell("touch recall", b.path)
        self.warm(b)
        self.assert_cheap("cat shop/*/*", b, 20)
        (a / "shop/part0/m0.py").write_text("changed")
        self.shell("touch recall", b.path)
        self.warm(b)
        self.assertLess(self.requests(lambda: self.shell("cat shop/*/*", b.path)), self.modules)
        self.assertEqual((b / "shop/part0/m0.py").read_text(), "changed")

    def test_a_frozen_or_killed_holder_only_delays_a_writer(self) -> None:
        holder = self.volume()
        (holder / "f").write_text("old")
        self.warm(holder)
        writer = self.volume()
        with paused(holder.program.process):
            (writer / "f").rename(writer / "g")
        self.assertEqual([(holder / name).exists() for name in "fg"], [False, True])
        self.shell("touch recall", holder.path)
        self.warm(holder)
        dead = self.claims()
        holder.end()
        (writer / "g").write_text("new")
        self.assertFalse(dead & self.claims())

    def test_a_holder_that_is_cut_off_stops_answering(self) -> None:
        mount = self.volume("--timeout", "2s")
        until(lambda: outcome(lambda: (mount / "f").write_text("old")) == 3)
        self.warm(mount)
        with paused(self.cluster.members[0].program.process):
            until(lambda: outcome((mount / "f").read_text) == "EIO")
        until(lambda: outcome((mount / "f").read_text) == "old")

    def test_readers_never_lag_behind_a_finished_write(self) -> None:
        mounts, finished = [self.volume(), self.volume()], 0
        (mounts[0] / "f").write_text("0")

        def write() -> None:
            nonlocal finished
            for number in range(1, 13):
                self.claims()  # a pause in which the readers get leases
                mount = mounts[number // 3 % 2]
                (mount / "new").write_text(str(number))
                (mount / "new").rename(mount / "f")
                finished = number

        with ThreadPoolExecutor() as pool:
            writer = pool.submit(write)
            while not writer.done():
                for mount in mounts:
                    self.assertLessEqual(finished, int((mount / "f").read_text()))
            writer.result()

    @unittest.skipIf(STORE, "creating a store raises the cluster version")
    def test_a_held_upgrade_keeps_the_first_format(self) -> None:
        cluster = self.enterContext(Cluster(1))
        cluster.ok("upgrade", "hold")
        mount = self.volume(cluster=cluster)
        (mount / "f").write_bytes(bytes(200_000))
        os.pwrite(file := self.open(mount / "f"), b"x", 5)
        os.fsync(file)
        for _ in range(20):
            look(mount.path)
        keys = cluster.ok("kv", "list", "--prefix", "fuse/", "--keys-only")
        self.assertNotRegex(keys, "format2|/c/")
        (chunk,) = [key for key in keys.split() if key.endswith(f"/{0:016}")]
        self.assertEqual(cluster.run("kv", "get", chunk).stdout[:8], (200_000).to_bytes(8, "little"))  # no patch


if __name__ == "__main__":
    unittest.main()
