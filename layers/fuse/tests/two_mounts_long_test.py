"""two_mounts_test.py at full size, and what needs real time to pass. usage: two_mounts_long_test.py ASPEN"""

import contextlib
import fcntl
import signal
import sqlite3
import unittest

import two_mounts_test


class TwoMounts(two_mounts_test.TwoMounts):
    seeds, steps = range(100, 140), 1000
    faults = (signal.SIGKILL, signal.SIGSTOP) * 12

    def test_the_lock_of_a_killed_mount_expires(self) -> None:
        a, b = self.volume(), self.volume()
        fcntl.flock(self.open(a / "f"), fcntl.LOCK_EX)
        a.end()
        self.shell("flock f true", b.path)

    def test_sqlite_in_wal_mode_works_on_one_mount_at_a_time(self) -> None:
        a, b = self.volume(), self.volume()
        with contextlib.closing(sqlite3.connect(b / "db")) as second:
            with contextlib.closing(sqlite3.connect(a / "db")) as first:
                first.executescript("pragma journal_mode = wal; create table t (n); insert into t values (1)")
                with self.assertRaises(sqlite3.OperationalError):
                    second.executescript("insert into t values (0)")
                self.assertIn("journal_mode=DELETE", b.program.errors())
                first.executescript("insert into t values (2)")
            self.assertEqual(second.execute("select n from t").fetchall(), [(1,), (2,)])


if __name__ == "__main__":
    unittest.main()
