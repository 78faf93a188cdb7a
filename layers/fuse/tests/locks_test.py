"""File locks across mounts. two_mounts_test.py compares their rules with a local disk. usage: locks_test.py ASPEN"""

import errno
import fcntl
import mmap
import os
import signal
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor, as_completed

from layer_case import until
from mount_case import MountCase

TRY = fcntl.LOCK_EX | fcntl.LOCK_NB


class Locks(MountCase):
    def rows(self) -> list[str]:
        return [key for key in self.keys(f"fuse/{self.name}/volume-locks/") if "/l/" in key]

    def test_a_lock_guards_another_open_file(self) -> None:
        mounts = [self.volume(), self.volume()]

        def count(number: int) -> None:
            lock, data = self.open(mounts[number % 2] / "lock", os.O_TRUNC), self.open(mounts[number % 2] / "data")
            for _ in range(2):
                fcntl.flock(lock, fcntl.LOCK_EX)
                os.pwrite(data, b"%d" % (int(os.pread(data, 10, 0) or 0) + 1), 0)
                fcntl.flock(lock, fcntl.LOCK_UN)

        with ThreadPoolExecutor(20) as pool:
            list(pool.map(count, range(20)))
        self.assertEqual(((mounts[0] / "data").read_text(), self.rows()), ("40", []))

    def test_a_lock_guards_a_mapping(self) -> None:
        files = [self.open(self.volume() / "f") for _ in range(2)]
        for file in files:
            os.ftruncate(file, 1)
        mappings = [self.enterContext(mmap.mmap(file, 1)) for file in files]
        for turn in range(6):
            fcntl.lockf(files[turn % 2], fcntl.LOCK_EX)
            self.assertEqual(mappings[turn % 2][0], turn)
            mappings[turn % 2][0] += 1
            fcntl.lockf(files[turn % 2], fcntl.LOCK_UN)

    def test_an_append_under_a_lock_tells_its_position(self) -> None:
        files = [self.open(self.volume() / "f", os.O_APPEND) for _ in range(2)]
        for count, file in enumerate(files * 3, 1):
            fcntl.flock(file, fcntl.LOCK_EX)
            os.write(file, b"x")
            self.assertEqual(os.lseek(file, 0, os.SEEK_CUR), count)
            fcntl.flock(file, fcntl.LOCK_UN)

    def test_a_lock_shows_that_its_file_was_removed(self) -> None:
        a, b = self.volume(), self.volume()
        file = self.open(a / "f")
        self.assertEqual(os.fstat(file).st_nlink, 1)
        (b / "f").unlink()
        with self.fails(errno.ESTALE):
            os.fchmod(file, 0o600)  # the mount now knows, but the kernel does not
        fcntl.flock(file, fcntl.LOCK_EX)
        self.assertEqual(os.fstat(file).st_nlink, 0)

    def test_closing_and_unmounting_end_locks(self) -> None:
        a, b = self.volume(), self.volume()
        for mount in [a, a, b] * 10:
            with (mount / "f").open("w") as file:
                fcntl.flock(file, TRY)
        here, there = self.open(a / "f"), self.open(b / "f")
        fcntl.lockf(here, TRY)
        with self.fails(errno.EAGAIN):
            fcntl.lockf(there, TRY)
        (a / "f").read_bytes()  # any close ends the locks of its process
        fcntl.lockf(there, TRY)
        self.assertEqual(b.end(signal.SIGTERM), 0)
        fcntl.lockf(here, TRY)

    def test_a_wait_ends_with_a_signal_or_with_the_mount(self) -> None:
        a, b = self.volume(), self.volume()
        fcntl.flock(self.open(a / "f"), TRY)
        self.assertEqual(self.shell("flock -w 0.2 -E 7 f true || echo $?", b.path), "7\n")
        self.assertEqual(len(self.rows()), 1)
        with subprocess.Popen(["flock", b / "f", "true"], stderr=subprocess.DEVNULL) as waiter:
            until(lambda: len(self.rows()) == 2)
            self.assertEqual(b.end(signal.SIGTERM), 0)
            self.assertNotEqual(waiter.wait(), 0)

    def test_a_waiter_comes_before_a_holder_that_locks_again(self) -> None:
        here, there = self.open(self.volume() / "f"), self.open(self.volume() / "f")
        fcntl.flock(here, TRY)

        def wait() -> None:
            fcntl.flock(there, fcntl.LOCK_EX)
            os.write(there, b"first")
            fcntl.flock(there, fcntl.LOCK_UN)

        with ThreadPoolExecutor() as pool:
            pool.submit(wait)
            until(lambda: len(self.rows()) == 2)
            fcntl.flock(here, fcntl.LOCK_UN)
            fcntl.flock(here, fcntl.LOCK_EX)
            seen = os.read(here, 10)
            fcntl.flock(here, fcntl.LOCK_UN)
        self.assertEqual(seen, b"first")

    def test_too_many_waiters_are_refused_and_block_nothing(self) -> None:
        a = self.volume()
        holder, files = self.open(a / "f"), [self.open(a / "f") for _ in range(257)]
        fcntl.flock(holder, TRY)
        with ThreadPoolExecutor(len(files)) as pool:
            waits = [pool.submit(fcntl.flock, file, fcntl.LOCK_SH) for file in files]
            refused = next(as_completed(waits))
            fcntl.flock(holder, fcntl.LOCK_UN)
        with self.fails(errno.ENOLCK):
            refused.result()
        self.assertEqual(sum(wait.exception() is None for wait in waits), 256)

    def test_a_deadlock_is_reported(self) -> None:
        a, b = self.volume(), self.volume()
        pairs = [(self.open(a / "x"), self.open(a / "y")), (self.open(b / "y"), self.open(b / "x"))]
        for own, _ in pairs:
            fcntl.lockf(own, TRY)

        def cross(pair: tuple[int, int]) -> None:
            try:
                fcntl.lockf(pair[1], fcntl.LOCK_EX)
            finally:
                fcntl.lockf(pair[0], fcntl.LOCK_UN)

        with self.fails(errno.EDEADLK), ThreadPoolExecutor() as pool:
            list(pool.map(cross, pairs))

    def test_a_mount_that_lost_a_lock_changes_nothing(self) -> None:
        a, b = self.volume(), self.volume()
        lock, data, rival = self.open(a / "lock"), self.open(a / "data"), self.open(b / "lock")
        fcntl.flock(lock, TRY)
        self.expire(self.lock_leases())
        (a / "journal").write_text("nobody took the lock, so it still holds")
        with self.fails(errno.EAGAIN):
            fcntl.flock(rival, TRY)
        with self.expiring_in_pause(a, self.lock_leases(), before=lambda: os.write(data, b"late")):
            fcntl.flock(rival, TRY)
            (b / "data").write_text("next")
        for change in (a / "journal").unlink, (a / "new").mkdir, lambda: os.write(data, b"x"):
            with self.fails(errno.ESTALE):
                change()
        self.assertIn("has lost its lock", a.program.errors())
        fcntl.flock(lock, fcntl.LOCK_UN)
        (a / "journal").unlink()
        self.assertEqual((a / "data").read_text(), "next")

    def test_a_shared_lock_needs_no_free_space(self) -> None:
        file = self.open(self.volume() / "f")
        self.cluster.ok("quota", "set", f"fuse/{self.name}/", "--bytes", "1")
        with self.fails(errno.EDQUOT):
            fcntl.flock(file, TRY)
        fcntl.flock(file, fcntl.LOCK_SH)

    def test_a_readers_ticket(self) -> None:
        a, home = self.volume(), f"fuse/{self.name}/"
        (a / "f").write_text("old")
        rights = "kv-read:fuse/.plugin", f"kv-read:{home}", f"blob-read:{home}"
        writer = self.open(a / "f")
        ticket = self.cluster.restricted(*rights, f"kv-write:{home}volume-locks/")
        with (self.volume("--read-only", ticket=ticket) / "f").open("rb", 0) as reader:
            fcntl.flock(reader, fcntl.LOCK_SH)
            with self.fails(errno.EAGAIN):
                fcntl.flock(writer, TRY)
        fcntl.flock(writer, fcntl.LOCK_EX)
        bare = self.volume("--read-only", ticket=self.cluster.restricted(*rights))
        with (bare / "f").open("rb", 0) as reader:
            with self.fails(errno.EAGAIN):
                fcntl.flock(reader, fcntl.LOCK_SH | fcntl.LOCK_NB)
            fcntl.flock(writer, fcntl.LOCK_UN)
            with self.fails(errno.ENOLCK):
                fcntl.flock(reader, TRY)
            fcntl.flock(reader, fcntl.LOCK_SH)
            self.assertEqual(reader.read(), b"old")
            (a / "f").write_text("newer")
            with self.fails(errno.ESTALE):
                (bare / "f").read_text()
            self.assertIn(f"kv-write:{home}volume-locks/", bare.program.errors())
            fcntl.flock(reader, fcntl.LOCK_UN)
            fcntl.flock(reader, fcntl.LOCK_SH)
            self.assertEqual(os.pread(reader.fileno(), 9, 0), b"newer")


if __name__ == "__main__":
    unittest.main()
