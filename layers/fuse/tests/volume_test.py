"""Volumes, mostly through two mounts. usage: volume_test.py ASPEN"""

import contextlib
import errno
import mmap
import os
import platform
import random
import re
import signal
import subprocess
import sys
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor

from layer_case import in_store, until
from mount_case import MIB, MountCase

KERNEL = [int(part) for part in re.findall(r"\d+", platform.release())[:2]]
# Python's own mappings keep a descriptor.
MAPPER = """
import ctypes, os, sys
libc, file, size = ctypes.CDLL(None), os.open(sys.argv[1], os.O_RDWR), os.stat(sys.argv[1]).st_size
libc.mmap.restype = ctypes.c_void_p
address = libc.mmap(None, ctypes.c_size_t(size), 3, 1, file, ctypes.c_long(0))
os.close(file)
ctypes.memset(address, int(sys.argv[2]), size)
os._exit(0)
"""


class Volume(MountCase):
    def rows(self, kind):
        return [key for key in self.keys(f"fuse/{self.name}/") if key.split("/")[3:4] == [kind]]

    def test_links_modes_and_times_reach_another_mount(self):
        a = self.volume()
        script = """
            mkdir -p d/e; echo text >d/f; ln d/f g; ln -s d/f s; mkfifo p; chmod 640 g; mv d/e .
            touch -d @1000.5 g e"""
        self.shell(script, a.path)
        shown = self.shell(
            "stat -c '%n %h %s' . d s; stat -c '%a %h %.1Y' d/f; stat -c %Y e; cat s; test -p p", self.volume().path
        )
        self.assertEqual(shown, ". 4 0\nd 2 0\ns 1 3\n640 2 1000.5\n1000\ntext\n")
        with self.fails(errno.ENOTEMPTY):
            (a / "d").rmdir()
        self.shell("rm -r *", a.path)
        until(lambda: len(self.rows("i")) == 2)  # the root and its time

    def test_random_changes_across_chunks_match_a_model(self):
        mounts, rng, model = [self.volume(), self.volume()], random.Random(1), bytearray()
        (mounts[0] / "f").touch()
        for turn in range(10):
            with (mounts[turn % 2] / "f").open("r+b", 0) as file:
                self.assertTrue(file.readall() == model, turn)
                for _ in range(3):
                    at = max(0, rng.choice([0, 65536, 4 * MIB, len(model)]) + rng.randrange(-3000, 3000))
                    model.extend(bytes(max(0, at - len(model))))
                    if rng.random() < 0.25:
                        file.truncate(at)
                        del model[at:]
                    else:
                        data = rng.randbytes(rng.choice([1, 5000, 70000]))
                        os.pwrite(file.fileno(), data, at)
                        model[at : at + len(data)] = data
        self.assertTrue((mounts[0] / "f").read_bytes() == model)
        (mounts[0] / "f").unlink()
        until(lambda: not self.pins())

    def test_a_close_undoes_nothing_that_was_synced_after_the_call(self) -> None:
        a, b = self.volume(), self.volume()
        for how in "create", "O_TRUNC", "ftruncate", "fallocate":
            if how != "create":
                (a / how).write_text("old")
            with (a / how).open("wb" if how in ("create", "O_TRUNC") else "r+b", 0) as first:
                if how == "ftruncate":
                    first.truncate(1)
                if how == "fallocate":
                    os.posix_fallocate(first.fileno(), 0, 4)
                first.write(b"aaaa")
                second = self.open(b / how)
                os.pwrite(second, b"bbbb", 4)
                os.fsync(second)
            self.assertEqual((b / how).read_text(), "aaaabbbb", how)

    def test_a_buffered_write_yields_only_to_later_ones(self) -> None:
        a, b = self.volume(), self.volume()
        with (a / "f").open("wb", 0) as first:
            first.write(b"old old old")
            (b / "f").write_text("NEW")
        self.assertEqual((b / "f").read_text(), "NEW")
        for scale in 1, 20_000:
            (a / "f").write_text("......" * scale)
            here, there = self.open(a / "f"), self.open(b / "f", os.O_DSYNC)
            for file, at, data in (here, 0, b"aaaaa"), (there, 1, b"."), (there, 3, b"bbb"), (here, 4, b"A"):
                os.pwrite(file, data * scale, at * scale)
            os.fsync(here)
            for mount in a, b:
                self.assertEqual((mount / "f").read_text()[::scale], "a.abAb")

    def test_an_open_file_sees_a_change_that_keeps_its_size_and_time(self) -> None:
        a, b = self.volume(), self.volume()
        file = self.open(b / "f")
        for data in b"one", b"two", b"six":
            (a / "f").write_bytes(data)
            os.utime(a / "f", (1, 1))
            (b / "f").stat()
            self.assertEqual(os.pread(file, 9, 0), data)
        (a / "f").write_text("ten")
        os.utime(a / "f", (1, 1))
        until(lambda: os.pread(file, 9, 0) == b"ten")

    def test_a_path_leads_to_the_file_that_has_it_now(self) -> None:
        a, b = self.volume(), self.volume()
        self.shell("mkdir d; echo kept | tee f d/f", a.path)
        self.shell("mv f old; mv d older; mkdir d; echo new | tee f d/f", b.path)
        os.truncate(a / "f", 1)
        (a / "d/f").unlink()
        self.assertEqual(self.shell("cat old older/f f; ls d", b.path), "kept\nkept\nn")

    def test_a_directory_is_moved_by_both_mounts_in_turn(self) -> None:
        mounts = self.volume(), self.volume()
        self.shell("mkdir -p 0/job/part 1 2", mounts[0].path)
        number = (mounts[1] / "0/job/part").stat().st_ino
        for turn in range(6):
            mount = mounts[turn % 2]
            moved = (mount / f"{turn % 3}/job").rename(mount / f"{(turn + 1) % 3}/job")
            self.assertEqual((moved / "part").stat().st_ino, number)
        self.assertEqual(self.shell("cd 0/job; mv ../job ../../1; ls ..; ls ../job", mounts[0].path), "job\npart\n")

    def test_appends_stay_whole_and_followers_read_what_is_stored(self) -> None:
        mounts = [self.volume(), self.volume()]
        follower, seen = self.open(mounts[0] / "f"), b""

        def append(number: int) -> None:
            with (mounts[number % 2] / "f").open("ab", 0) as file:
                for turn in range(100):
                    os.writev(file.fileno(), [b"%d" % number * 2999, b"\n"])
                    if turn % 3 == 0:
                        os.fsync(file.fileno())

        with ThreadPoolExecutor() as pool:
            writers = [pool.submit(append, number) for number in range(4)]
            while not all(writer.done() for writer in writers):
                seen += os.read(follower, MIB)
        whole = (mounts[0] / "f").read_bytes()
        self.assertTrue(sorted(whole.split()) == [b"%d" % number * 2999 for number in range(4) for _ in range(100)])
        self.assertTrue(seen + os.read(follower, 2 * MIB) == whole)

    def test_a_synchronous_append_is_stored_at_once(self) -> None:
        a, b = self.volume(), self.volume()
        os.write(self.open(a / "f", os.O_APPEND | os.O_DSYNC), b"stored")
        self.assertEqual((b / "f").read_text(), "stored")

    def test_a_directory_has_one_time(self) -> None:
        a = self.volume()
        self.shell("mkdir d; touch d/f", a.path)
        here, there = (a / "d").stat(), (self.volume() / "d").stat()
        self.assertEqual((here.st_mtime_ns, here.st_ctime_ns), (there.st_mtime_ns, there.st_ctime_ns))

    def test_extended_attributes_are_copied_limited_and_removed(self) -> None:
        a, b, value = self.volume(), self.volume(), os.urandom(65536)
        (a / "f").write_bytes(bytes(100_000))
        os.setxattr(a / "f", "user.large", value)
        self.shell("cp -a f g; mkdir d", b.path)
        self.assertEqual(os.getxattr(a / "g", "user.large"), value)
        with self.fails(errno.EOPNOTSUPP, errno.EPERM):
            os.setxattr(a / "f", "security.label", b"x")
        with self.fails(errno.ENOSPC):
            for number in range(257):
                os.setxattr(a / "d", f"user.{number:0250}", b"")
        self.assertEqual(len(os.listxattr(b / "d")), 256)
        stray = self.rows("x")[0]
        self.shell("rm -r f g d", a.path)
        until(lambda: not self.rows("x"))
        os.setxattr(a.path, "user.kept", b"")
        self.cluster.ok("kv", "put", stray, "left by an older mount")
        self.cluster.ok("volume", "sweep", self.name)
        self.assertEqual((len(self.rows("x")), os.listxattr(b.path)), (1, ["user.kept"]))

    def test_a_restricted_reader_keeps_a_file_that_is_replaced(self) -> None:
        a, home, data = self.volume(), f"fuse/{self.name}/", os.urandom(200_000)
        rights = "kv-read:fuse/.plugin", f"kv-read:{home}", f"blob-read:{home}", f"kv-write:{home}volume-locks/"
        b = self.volume("--read-only", ticket=self.cluster.restricted(*rights))
        (a / "f").write_bytes(data)
        with (b / "f").open("rb", 0) as file:
            self.shell("echo new >g; mv g f", a.path)
            self.cluster.ok("volume", "sweep", self.name)
            self.assertTrue(file.readall() == data)
        until(lambda: self.cluster.ok("volume", "sweep", self.name) and not self.pins())

    def test_a_paused_mount_keeps_its_temporary_file(self) -> None:
        a, folder = self.volume(), self.enterContext(tempfile.TemporaryDirectory())
        file = self.open(a / "temporary")
        (a / "temporary").unlink()
        (orphan,) = self.rows("o")
        swept_by_another_mount = f"""aspen mount {folder} --volume {self.name} & trap 'kill $!; wait' EXIT
            while aspen kv get {orphan} && test "$(aspen kv get {orphan} | wc -c)" -lt 8; do sleep 0.1; done"""
        with self.expiring_in_pause(a, self.leases("h"), lambda: os.write(file, b"before"), swept_by_another_mount):
            pass
        os.ftruncate(file, 3)
        self.assertEqual(os.pread(file, 9, 0), b"bef")

    def test_a_signal_stores_mappings(self) -> None:
        a = self.volume()
        (a / "f").write_text("....")
        with mmap.mmap(self.open(a / "f"), 0) as mapping:
            mapping[:] = b"kept"
            self.assertEqual(a.end(signal.SIGTERM), 0)
        self.assertEqual((self.volume() / "f").read_text(), "kept")

    def test_a_mapping_shows_other_writes_after_an_open_a_read_or_a_stat(self) -> None:
        a, b = self.volume(), self.volume()
        writer = self.open(a / "f")
        os.ftruncate(writer, 4096)
        reader = self.open(b / "f")
        mapping = self.enterContext(mmap.mmap(reader, 0, prot=mmap.PROT_READ))

        def write(byte: bytes) -> None:
            self.assertNotEqual(mapping[:1], byte)
            os.pwrite(writer, byte, 0)
            os.fsync(writer)

        write(b"o")
        self.open(b / "f")
        self.assertEqual(mapping[:1], b"o")
        write(b"r")
        until(lambda: os.pread(reader, 1, 4095) and mapping[:1] == b"r")
        write(b"s")
        until(lambda: os.fstat(reader) and mapping[:1] == b"s")

    def test_an_open_sees_the_last_close(self):
        a, b = self.volume(), self.volume()
        for size in 5, 100_000, 3, 70_000:
            data = os.urandom(size)
            (a / "f").write_bytes(data)
            self.assertEqual((b / "f").read_bytes(), data)
        (a / "f").rename(a / "old")
        (a / "f").write_text("new")
        self.assertEqual((b / "f").read_text(), "new")
        self.assertEqual(sorted(os.listdir(b.path)), ["f", "old"])

    def test_a_file_that_is_replaced_is_never_missing_or_partial(self):
        a, b = self.volume(), self.volume()

        def replace(count):
            for n in range(count):
                with (a / "new").open("wb", 0) as file:
                    file.write(bytes([n]) * 5000)
                    if n % 2:
                        os.fsync(file.fileno())
                    (a / "new").rename(a / "f")

        replace(1)
        with ThreadPoolExecutor() as pool:
            writer = pool.submit(replace, 60)
            while not writer.done():
                data = (b / "f").read_bytes()
                self.assertEqual(data, data[:1] * 5000)
                self.assertTrue(data)
            writer.result()

    def test_a_follower_reads_only_what_was_appended(self):
        a, b = self.volume(), self.volume()
        whole, seen = bytes(random.choices(range(1, 256), k=150_000)), b""
        with (a / "f").open("ab", 0) as writer, (b / "f").open("rb", 0) as reader:
            for at in range(0, len(whole), 5000):
                writer.write(whole[at : at + 5000])
                os.fsync(writer.fileno())
                self.assertEqual((b / "f").read_bytes(), whole[: at + 5000])
                seen += reader.readall()
            self.assertEqual(seen, whole)
        self.assertEqual(len(self.pins()), 1)

    def test_concurrent_writers_lose_nothing(self):
        mounts = [self.volume(), self.volume()]

        def work(number):
            won = 0
            for n in range(15):
                with (mounts[number] / "log").open("a") as log:
                    log.write(f"{number} {n}\n")
                with contextlib.suppress(FileExistsError), (mounts[number] / f"lock-{n}").open("x"):
                    won += 1
            return won

        with ThreadPoolExecutor() as pool:
            self.assertEqual(sum(pool.map(work, range(2))), 15)
        lines = (mounts[0] / "log").read_text().splitlines()
        self.assertCountEqual(lines, [f"{number} {n}" for number in range(2) for n in range(15)])
        (mounts[0] / "f").write_text("....")
        with (mounts[0] / "f").open("r+b", 0) as first, (mounts[1] / "f").open("r+b", 0) as second:
            os.pwrite(first.fileno(), b"a", 0)
            os.pwrite(second.fileno(), b"b", 3)
        self.assertEqual((mounts[1] / "f").read_text(), "a..b")
        with (mounts[0] / "g").open("w") as first, (mounts[1] / "g").open("w") as second:
            first.write("closed last")
            second.write("closed too")
        self.assertEqual((mounts[1] / "g").read_text()[:7], "closed ")
        self.assertEqual((mounts[0] / "g").read_text(), (mounts[1] / "g").read_text())

    def test_two_mounts_cannot_make_a_cycle(self):
        a, b = self.volume(), self.volume()
        self.shell("mkdir x y", a.path)
        x = os.open(b / "x", os.O_RDONLY)
        self.addCleanup(os.close, x)
        (a / "x").rename(a / "y/x")
        with self.fails(errno.EINVAL):
            os.rename(b / "y", "y", dst_dir_fd=x)

    def test_a_mapping_is_stored(self):
        a = self.volume()
        (a / "f").write_bytes(bytes(5000))
        with (a / "f").open("r+b") as file, mmap.mmap(file.fileno(), 0) as mapping:
            mapping[4094:4098] = b"over"
        self.assertEqual((self.volume() / "f").read_bytes()[4094:4098], b"over")

    @unittest.skipIf(KERNEL < [6, 16], "this kernel does not wait for the writes of a mapping that ends")
    def test_a_mapping_without_a_descriptor_is_stored_when_its_process_has_exited(self) -> None:
        a, b = self.volume(), self.volume()
        for turn, size in enumerate([5000, 5000, 9 * MIB], 1):
            (a / "f").write_bytes(bytes(size))
            self.open(a / "f")  # so that the process does not cause the last release
            subprocess.run([sys.executable, "-c", MAPPER, a / "f", str(turn)], check=True)
            self.assertEqual((b / "f").read_bytes().count(turn), size)

    def digests(self) -> set[str]:
        blobs = self.cluster.json("blob", "list")["blobs"]
        return {blob["digest"] for blob in blobs if in_store(f"fuse/{self.name}/data") in blob["pins"]}

    def test_small_writes_need_no_blob(self) -> None:
        a, b, rng = self.volume(), self.volume(), random.Random(1)
        model = bytearray(rng.randbytes(5 * MIB))
        (a / "f").write_bytes(model)
        before, files = self.digests(), [self.open(mount / "f", os.O_DSYNC) for mount in (a, b)]
        for turn in range(40):
            at = rng.choice([200, 4 * MIB, len(model), len(model) + 200_000]) + rng.randrange(-200, 200)
            model.extend(bytes(max(0, at - len(model))))
            if turn % 8 == 7 and at > 4 * MIB:
                os.ftruncate(files[turn % 2], at)
                del model[at:]
            else:
                model[at : at + 100] = data = rng.randbytes(100)
                os.pwrite(files[turn % 2], data, at)
        self.assertEqual(self.digests(), before)
        self.assertTrue((self.volume() / "f").read_bytes() == model)

    def test_the_patches_of_a_file_are_limited(self) -> None:
        a, data = self.volume(), os.urandom(100_000)
        file, offsets = self.open(a / "f", os.O_DSYNC), [4 * MIB * index + 200_000 for index in range(24)]
        for at in offsets:
            os.pwrite(file, data, at)
        self.assertEqual(len(self.pins()), 13)  # 11 of these writes make 1 MiB
        there = self.open(self.volume() / "f")
        self.assertTrue(all(os.pread(there, 100_001, at - 1) == b"\0" + data for at in offsets))
        (a / "f").write_text("")
        self.assertEqual(self.pins(), [])

    def test_a_killed_mount_loses_nothing_that_was_synced(self):
        a, synced = self.volume(), {}

        def write():
            (a / "d0").mkdir()
            for n in range(100_000):
                data = os.urandom(random.choice([10, 5000, 100_000]))
                with (a / f"d{n}/{n}").open("wb", 0) as file:
                    file.write(data)
                    os.fsync(file.fileno())
                    synced[str(n)] = data
                (a / f"d{n}").rename(a / f"d{n + 1}")

        with ThreadPoolExecutor() as pool:
            writer = pool.submit(write)
            until(lambda: len(synced) >= 20 or writer.done())
            a.program.process.kill()
            self.assertIn(writer.exception().errno, (errno.ENOTCONN, errno.ECONNABORTED))
        (directory,) = self.volume().path.iterdir()
        self.assertTrue(all((directory / name).read_bytes() == data for name, data in synced.items()))

    def test_a_signal_stores_open_files(self):
        a = self.volume()
        with contextlib.suppress(OSError), (a / "f").open("wb", 0) as file:
            file.write(b"not synced")
            status = a.end(signal.SIGTERM)
        self.assertEqual((status, (self.volume() / "f").read_text()), (0, "not synced"))

    def test_removed_files_and_leaked_blobs_are_swept(self):
        a, data = self.volume(), os.urandom(100_000)
        for name in "kept", "open":
            (a / name).write_bytes(data)
        with os.fdopen(self.open(a / "open"), "rb", 0, closefd=False) as file:
            (a / "open").unlink()
            self.assertEqual(self.cluster.json("volume", "sweep", self.name), {"files": 0, "blobs": 0})
            self.cluster.ok("blob", "gc")
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            self.assertEqual((file.readall(), os.fstat(file.fileno()).st_nlink), (data, 0))
            a.end()
        (hold,) = self.rows("h")
        self.cluster.ok("lease", "revoke", self.cluster.json("kv", "get", hold)["lease"])
        for pin in "upload", "data":
            self.cluster.ok("blob", "put", "--pin", in_store(f"fuse/{self.name}/{pin}"), stdin=pin.encode())
        self.cluster.ok("kv", "put", *self.rows("o"), "-", stdin=bytes(8))  # first found without its hold in 1970
        b = self.volume()
        until(lambda: not self.rows("o"))
        self.assertEqual(self.cluster.json("volume", "sweep", self.name), {"files": 0, "blobs": 2})
        self.cluster.ok("blob", "gc")
        self.assertEqual((len(self.pins()), (b / "kept").read_bytes()), (1, data))

    def test_git(self):
        script = """
            export GIT_CONFIG_GLOBAL=/dev/null; git init -q --template= -b main one; cd one; seq 30000 >f; git add f
            git -c user.name=a -c user.email=a@example.org commit -qm first; cd ..
            git clone -q --template= --no-local one two; git -C two fsck --strict; git -C two status -s
            tail -1 two/f"""
        self.assertEqual(self.shell(script, self.volume().path), "30000\n")


if __name__ == "__main__":
    unittest.main()
