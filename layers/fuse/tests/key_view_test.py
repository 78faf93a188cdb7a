"""Keys as files, and the command's errors. usage: key_view_test.py ASPEN"""

import errno
import os
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

from cli_case import ASPEN
from mount_case import MIB, MountCase


class KeyView(MountCase):
    def view(self, *arguments):
        return self.mount("--prefix", self.name, *arguments)

    def put(self, key, value):
        self.cluster.ok("kv", "put", f"{self.name}/{key}", "-", stdin=value)

    def get(self, key):
        return self.cluster.run("kv", "get", f"{self.name}/{key}").stdout

    def test_shell_tools_read_and_write_keys(self):
        self.put("db/host", b"one\0\xff")
        mount = self.view()
        self.assertEqual((mount / "db/host").read_bytes(), b"one\0\xff")
        script = """
            echo red >colour; echo green >>colour; sed -i s/red/blue/ colour; touch empty
            mkdir -p a/b; cp -p colour a/b/c; mv a z; ls -R; cat z/b/c; rm -r z db; ls"""
        listing = ".:\ncolour\ndb\nempty\nz\n\n./db:\nhost\n\n./z:\nb\n\n./z/b:\nc\n"
        self.assertEqual(self.shell(script, mount.path), f"{listing}blue\ngreen\ncolour\nempty\n")
        self.assertEqual(self.keys(f"{self.name}/"), [f"{self.name}/colour", f"{self.name}/empty"])
        self.assertEqual(self.get("colour"), b"blue\ngreen\n")
        with self.fails(errno.EPERM):
            (mount / "link").symlink_to("colour")
        self.assertEqual(mount.end(signal.SIGTERM), 0)

    def test_unusual_keys_have_names(self):
        names = {"a": "%a%", "a/b": "a/b", "c//d": "c/%/d", "../e": "%../e", "%f": "%%25f", "g/": "g/%", "5%": "5%"}
        for key in [*names, "x" * 256]:
            self.put(key, key.encode())
        mount = self.view()
        found = {
            path.read_text(): str(path.relative_to(mount.path)) for path in mount.path.rglob("*") if path.is_file()
        }
        self.assertEqual(found, names)
        self.assertIn("is not listed", mount.program.errors())
        with self.fails(errno.EINVAL):
            (mount / "%new").write_text("")

    def test_a_reader_sees_one_version_and_appends_do_not_overwrite(self):
        self.put("k", b"a" * 10)
        mount = self.view()
        with (mount / "k").open("rb", 0) as reader, (mount / "k").open("ab", 0) as appender:
            self.assertEqual(reader.read(4), b"aaaa")
            self.put("k", b"b" * 12)
            self.assertEqual(reader.read(100), b"aaaaaa")
            appender.write(b"c")
        self.assertEqual((mount / "k").read_bytes(), b"b" * 12 + b"c")

    def test_a_writer_on_the_same_mount_does_not_disturb_a_reader(self) -> None:
        mount = self.view()
        for mode in "rb", "r+b":
            self.put("k", b"a" * 10)
            with (mount / "k").open(mode, 0) as reader:
                seen = reader.read(3)
                with (mount / "k").open("wb", 0) as writer:
                    writer.write(b"b" * 12)
                    seen += reader.read(3)
                self.assertEqual(seen + reader.read(), b"a" * 10)

    def test_a_value_that_is_too_large_leaves_the_old_one(self):
        self.put("k", b"old")
        mount = self.view()
        file = os.open(mount / "k", os.O_WRONLY | os.O_TRUNC)
        os.write(file, bytes(4 * MIB))
        with self.fails(errno.EFBIG):
            os.write(file, b"x")
        with self.fails(errno.EFBIG):
            os.close(file)
        self.assertEqual(self.get("k"), b"old")

    def test_rename_before_close(self):
        mount = self.view()
        with (mount / "new").open("wb", 0) as file:
            file.write(b"first")
            (mount / "new").rename(mount / "k")
            self.assertEqual(self.get("k"), b"first")
            file.write(b" second")
        self.assertEqual((self.keys(f"{self.name}/"), self.get("k")), ([f"{self.name}/k"], b"first second"))

    def test_large_directories_are_listed_but_not_renamed(self):
        puts = ",".join(f'{{"put": "{self.name}/d/{n}{"/x" * (n % 2)}", "value": ""}}' for n in range(1001))
        self.cluster.ok("kv", "txn", f'{{"then": [{puts}]}}')
        mount = self.view()
        self.assertEqual(sorted(map(int, os.listdir(mount / "d"))), list(range(1001)))
        with self.fails(errno.EXDEV):
            (mount / "d").rename(mount / "e")

    def test_a_ticket_limits_the_mount(self):
        self.put("k", b"old")
        ticket = self.cluster.restricted(f"kv-read:{self.name}/")
        mount = self.mount("--prefix", self.name, ticket=ticket)
        with self.fails(errno.EACCES):
            (mount / "k").write_text("new")
        self.assertEqual((mount / "k").read_text(), "old")
        self.assertIn(f"cannot store the key `{self.name}/k`", mount.program.errors())
        with tempfile.TemporaryDirectory() as folder:
            self.assertIn(b"kv-read", self.cluster.run("mount", folder, ticket=ticket).stderr)

    def test_bad_arguments(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        empty = Path(folder, "empty")
        empty.mkdir()
        killed, live = self.view(), self.mount("--prefix", "nothing/")
        killed.program.process.kill()
        killed.program.process.wait()
        for arguments, cause in (
            ([f"{folder}/missing"], "No such file"),
            ([folder], "not empty"),
            ([killed.path], "fusermount3 -u"),
            ([live.path], "mounted there already"),
            ([empty, "--prefix", "a", "--volume", "b"], "not both"),
            ([empty, "--volume", "a/b"], "a volume's name"),
            ([empty, "--volume", ""], "a volume's name"),
            ([empty, "--volume", "none", "--read-only"], "there is no volume"),
        ):
            done = self.cluster.run("mount", *arguments)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn(cause, done.stderr.decode())

    @unittest.skipUnless(os.geteuid() == 0, "hiding /dev needs root")
    def test_without_the_device(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        command = ["unshare", "-m", "sh", "-c", 'mount -t tmpfs tmpfs /dev && exec "$@"', "sh", ASPEN, "mount", folder]
        done = subprocess.run(command, capture_output=True, env=self.cluster.environment(), timeout=60, check=False)
        self.assertIn(b"/dev/fuse is missing; run `modprobe fuse`", done.stderr)


if __name__ == "__main__":
    unittest.main()
