"""Two mounts of a volume, judged by a local directory and by SQLite. usage: two_mounts_test.py ASPEN"""

import contextlib
import random
import signal
import sqlite3
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

from layer_case import until
from mount_case import Mount, MountCase
from random_operations import Run

WRITER = """
import itertools, sqlite3, sys, time
sys.tracebacklimit = 0
path, name, mode = sys.argv[1:]
database = sqlite3.connect(path, timeout=120, isolation_level=None)
for number in itertools.count():
    database.executescript(f'pragma journal_mode = {mode}; begin immediate')
    print(end=' ', flush=True)
    database.execute('insert into t values (?, randomblob(700))', [f'{name}-{number}'])
    database.execute('update total set n = n + 1')
    database.commit()
    print(f'{name}-{number}', flush=True)
    time.sleep(0.05)  # SQLite polls for locks, so it needs gaps
"""


class TwoMounts(MountCase):
    seeds, steps = range(2), 400
    faults: tuple[signal.Signals, ...] = (signal.SIGKILL,)
    rows = 10

    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def test_random_operations_match_a_local_directory(self) -> None:
        mounts = self.volume(), self.volume()
        for seed in self.seeds:
            for root in self.folder, mounts[0].path:
                (root / str(seed)).mkdir()
            Run(seed, self.folder / str(seed), [mount / str(seed) for mount in mounts]).run(self.steps)

    def start_writer(self, mount: Mount, name: str, mode: str) -> subprocess.Popen[bytes]:
        with (self.folder / name).open("wb") as committed:
            writer = subprocess.Popen([sys.executable, "-c", WRITER, mount / "db", name, mode], stdout=committed)
        self.addCleanup(writer.wait)
        self.addCleanup(writer.kill)
        return writer

    def wait_for_rows(self, writer: subprocess.Popen[bytes], name: str) -> None:
        wanted = len((self.folder / name).read_text().split()) + self.rows
        until(lambda: len((self.folder / name).read_text().split()) >= wanted or writer.poll() is not None)
        self.assertIsNone(writer.poll())

    def test_sqlite_keeps_every_committed_row_when_a_mount_fails(self) -> None:
        survivor, rng = self.volume(), random.Random(1)
        with contextlib.closing(sqlite3.connect(survivor / "db")) as database:
            database.executescript("create table t (name primary key, filler); create table total as select 0 n")
        steady = self.start_writer(survivor, "steady", "delete")
        self.wait_for_rows(steady, "steady")
        spared = self.lock_leases()
        for turn, fault in enumerate(self.faults):
            victim = self.volume()
            writer = self.start_writer(victim, str(turn), ("delete", "truncate", "persist")[turn % 3])
            self.wait_for_rows(writer, str(turn))
            while not (self.folder / str(turn)).read_text().endswith(" ") and writer.poll() is None:
                time.sleep(0.0002)  # until it is in a transaction
            time.sleep(rng.random() * 0.008)
            victim.program.process.send_signal(fault)
            self.expire(self.lock_leases() - spared)
            self.wait_for_rows(steady, "steady")
            if fault == signal.SIGSTOP:
                victim.program.process.send_signal(signal.SIGCONT)
                self.wait_for_rows(steady, "steady")
            writer.kill()
            writer.wait()
            victim.end(signal.SIGTERM)
        steady.kill()
        steady.wait()
        committed = {name for path in self.folder.iterdir() for name in path.read_text().split()}
        with contextlib.closing(sqlite3.connect(self.volume() / "db", timeout=60)) as database:
            self.assertEqual(database.execute("pragma integrity_check").fetchall(), [("ok",)])
            stored = {name for (name,) in database.execute("select name from t")}
            self.assertEqual(committed - stored, set())
            self.assertEqual(database.execute("select n from total").fetchall(), [(len(stored),)])
        print(len(committed), "committed rows")


if __name__ == "__main__":
    unittest.main()
