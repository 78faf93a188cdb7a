"""A volume through the events of a cluster's life. usage: events_test.py ASPEN"""

import errno
import os
import shutil
import signal
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor

from layer_case import STORE, Cluster, until
from mount_case import MIB, MountCase, paused

LARGE = os.urandom(200_000)


def works(action):
    try:
        action()
    except OSError:
        return False
    return True


class Events(MountCase):
    def test_members_are_replaced_and_the_quorum_is_lost(self):
        cluster = self.enterContext(Cluster(2))
        mount = self.volume(cluster=cluster)
        (mount / "f").write_bytes(LARGE)
        cluster.replace_member()
        (mount / "g").write_text("after")
        hasty = self.volume("--timeout", "4s", cluster=cluster)
        until(lambda: works((hasty / "f").read_bytes))
        self.assertEqual((hasty / "f").read_bytes(), LARGE)

        with (hasty / "g").open("ab", 0) as file:
            file.write(b" the outage")
            for member in cluster.members:
                member.program.process.send_signal(signal.SIGSTOP)
                os.waitpid(member.program.process.pid, os.WUNTRACED)  # until then, its other threads still answer
            with self.fails(errno.EIO):
                os.fsync(file.fileno())
            with self.fails(errno.EIO):
                (hasty / "f").read_bytes()
            self.assertIn("cannot store `g`", hasty.program.errors())
            for member in cluster.members:
                member.program.process.send_signal(signal.SIGCONT)
            until(lambda: works(lambda: os.fsync(file.fileno())))
        self.assertEqual((mount / "g").read_text(), "after the outage")

    def test_an_append_that_timed_out_is_stored_once(self) -> None:
        hasty, other = self.volume("--timeout", "2s"), self.volume()
        applied, beaten = self.open(hasty / "applied", os.O_APPEND), self.open(hasty / "beaten", os.O_APPEND)
        (other / "beaten").write_text("same ")
        with paused(self.cluster.members[0].program.process), ThreadPoolExecutor() as pool:
            for file in applied, beaten:
                os.write(file, b"same ")
            for sync in [pool.submit(os.fsync, file) for file in (applied, beaten)]:
                self.assertIsInstance(sync.exception(), OSError)
        with (other / "applied").open("a") as log:
            log.write("same ")
        for file in applied, beaten:
            os.write(file, b"last")
        until(lambda: works(lambda: (os.fsync(applied), os.fsync(beaten))))
        self.assertEqual([(other / name).read_text() for name in ("applied", "beaten")], ["same same last"] * 2)

    def test_df_shows_what_fits(self) -> None:
        cluster = self.enterContext(Cluster(small_disk=True))
        mount = self.volume(cluster=cluster)
        free = shutil.disk_usage(mount.path).free
        self.assertIn(free // MIB, range(16, 65))
        with self.fails(errno.ENOSPC):
            os.posix_fallocate(self.open(mount / "f"), 0, 100 * MIB)
        (mount / "f").write_bytes(bytes(free - 6 * MIB))
        until(lambda: shutil.disk_usage(mount.path).free < 10 * MIB)
        with self.fails(errno.ENOSPC):
            (mount / "g").write_bytes(bytes(16 * MIB))

    def test_a_backup_under_load_has_whole_files(self):
        mount, running = self.volume(), True

        def rewrite():
            while running:
                (mount / "f").write_bytes(os.urandom(1) * len(LARGE))
                self.cluster.ok("blob", "gc")

        (mount / "kept").write_bytes(LARGE)
        (mount / "f").write_bytes(b"x" * len(LARGE))
        backup = f"{self.enterContext(tempfile.TemporaryDirectory())}/backup"
        with ThreadPoolExecutor() as pool:
            writer = pool.submit(rewrite)
            try:
                self.cluster.ok("backup", backup)
            finally:
                running = False
            writer.result()
        restored = self.volume(cluster=self.enterContext(Cluster(1, restore_from=backup)))
        data = (restored / "f").read_bytes()
        self.assertTrue(data == data[:1] * len(LARGE))
        self.assertEqual((restored / "kept").read_bytes(), LARGE)
        (restored / "new").write_bytes(LARGE)

    def test_files_can_be_removed_from_a_full_disk(self):
        cluster = self.enterContext(Cluster(small_disk=True))
        mount = self.volume("--timeout", "4s", cluster=cluster)
        (mount / "d").mkdir()
        (mount / "d/f").write_bytes(LARGE)
        (mount / "first").write_text("text")
        patient = self.volume("--timeout", "1h", cluster=cluster)
        free = cluster.fill_disk()
        (patient / "first").unlink()
        for data in LARGE, b"small":
            with self.fails(errno.ENOSPC), (mount / "d/f").open("r+b" if data is LARGE else "wb") as file:
                file.write(data)
        self.assertIn("disk is full", mount.program.errors())
        self.assertEqual((mount / "d/f").read_bytes(), LARGE)
        self.shell("rm -r d", mount.path)
        self.assertEqual(self.pins(cluster), [])
        free()
        (mount / "f").write_text("again")

    def test_another_format_or_a_damaged_row_is_refused(self):
        self.cluster.ok("kv", "put", "newer/.plugin", "fuse format 2")
        folder = self.enterContext(tempfile.TemporaryDirectory())
        done = self.cluster.run("mount", folder, "--volume", "v", "--setting", "prefix=newer/")
        self.assertIn(b"use the version that wrote them", done.stderr)
        mount = self.volume()
        (mount / "f").write_text("text")
        number = (mount / "f").stat().st_ino
        (key,) = [key for key in self.keys(f"fuse/{self.name}/") if key.endswith(f"/i/{number:016x}")]
        self.cluster.ok("kv", "put", key, "damaged")
        with self.fails(errno.EIO):
            (mount / "f").read_text()
        self.assertIn(key, mount.program.errors())

    def test_a_mount_of_a_deleted_volume_is_refused(self):
        old = self.volume()
        (old / "f").write_bytes(LARGE)
        self.assertIn(self.name, self.cluster.ok("volume", "list").split())
        file = os.open(old / "g", os.O_WRONLY | os.O_CREAT)
        self.cluster.ok("volume", "delete", self.name)
        self.assertEqual((self.keys(f"fuse/{self.name}/"), self.pins()), ([], []))
        self.assertIn(b"no volume", self.cluster.run("volume", "delete", self.name).stderr)
        new = self.volume()
        os.write(file, b"late")
        with self.fails(errno.ESTALE):
            os.close(file)
        self.assertEqual((new.ready["created"], os.listdir(new.path)), (True, []))

    def test_a_team_has_its_ticket_and_its_quota(self):
        home = f"fuse/{self.name}/"
        self.cluster.ok("volume", "list")
        self.cluster.ok("quota", "set", home, "--bytes", "1MiB", "--covers", "all")
        rights = [f"{right}:{home}" for right in ("kv-read", "kv-write", "blob-read", "blob-write")]
        ticket = self.cluster.restricted("kv-read:fuse/.plugin", *rights)
        mount = self.volume("--timeout", "5s", ticket=ticket)
        (mount / "f").write_bytes(LARGE)
        disk = os.statvfs(mount.path)
        self.assertEqual(disk.f_blocks * disk.f_frsize, MIB)
        if STORE:  # its quota leaves out blobs; the default store's counts them, with the decoy's 600 kB
            self.cluster.ok("quota", "set", home, "--bytes", "1500KiB", "--covers", "all", store="")
        else:
            self.assertLess(disk.f_bavail * disk.f_frsize, MIB - len(LARGE))
        with self.fails(errno.EDQUOT):
            (mount / "g").write_bytes(bytes(MIB))
        reader = self.cluster.restricted("kv-read:fuse/.plugin", f"kv-read:{home}", f"blob-read:{home}")
        read_only = self.volume("--read-only", ticket=reader)
        self.assertEqual((read_only / "f").read_bytes(), LARGE)
        with self.fails(errno.EROFS):
            (read_only / "f").unlink()
        folder = self.enterContext(tempfile.TemporaryDirectory())
        self.assertIn(b"kv-read", self.cluster.run("mount", folder, "--volume", "other", ticket=ticket).stderr)
        self.cluster.revoke(ticket)
        until(lambda: not mount.program.running())
        self.assertIn("was revoked", mount.program.errors())
        self.assertEqual(os.listdir(mount.path), [])


if __name__ == "__main__":
    unittest.main()
