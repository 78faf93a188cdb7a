"""Volumes, mostly through two mounts. usage: volume_test.py ASPEN"""

import contextlib
import errno
import mmap
import os
import random
import signal
import unittest
from concurrent.futures import ThreadPoolExecutor

from layer_case import in_store, until
from mount_case import MIB, MountCase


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

    def test_a_small_file_takes_one_commit(self):
        a = self.volume()
        (a / "first").write_text("")
        (a / "f").write_bytes(b"x" * 4096)
        rows = [key for key in self.rows("i") + self.rows("e") if "0000000000000003" in key or key.endswith("/f")]
        stored = [self.cluster.json("kv", "get", key) for key in rows]
        self.assertEqual(len(stored), 3)
        self.assertEqual(len({(row["create_revision"], row["mod_revision"], row["version"]) for row in stored}), 1)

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
        with (a / "open").open("rb", 0) as file:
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
