"""Runs `aspen` with broken output streams, and on directories that are copied, unreadable or a volume's root.

usage: tools/tests/process_cli_test.py PATH-OF-ASPEN [unittest arguments]
"""

import contextlib
import json
import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from cli_case import ASPEN, SECONDS_MAX, Case, Server, aspen

ANY_PORT = ("--listen", "127.0.0.1:0")


def redirected(redirection, *arguments):
    return ["bash", "-c", f'exec "$@" {redirection}', "-", ASPEN, *arguments]


class InDirectory(Case):
    def setUp(self):
        self.enterContext(contextlib.chdir(self.enterContext(tempfile.TemporaryDirectory(prefix="aspen-cli-test-"))))

    def start(self, directory, *arguments):
        server = self.enterContext(Server("node", "--dir", directory, *ANY_PORT, *arguments))
        self.assertTrue(server.ready, server.ready or server.end())
        return server

    def found(self, directory="a"):
        return self.start(directory, "--bootstrap", "--ticket-file", "ticket")

    def ok(self, *arguments, stdin=b""):
        result = aspen(*arguments, ticket="@ticket", stdin=stdin)
        self.assertEqual(result.returncode, 0, result.stderr)
        return result.stdout


class Streams(InDirectory):
    def setUp(self):
        super().setUp()
        reader, self.pipe = os.pipe()
        os.close(reader)
        self.addCleanup(os.close, self.pipe)
        self.broken = (">&-", ">/dev/full", f">&{self.pipe}")

    def run_with(self, redirection, *arguments):
        return subprocess.run(
            redirected(redirection, *arguments),
            capture_output=True,
            pass_fds=[self.pipe],
            env={**os.environ, "ASPEN_TICKET": "@ticket"},
            timeout=SECONDS_MAX,
            check=False,
        )

    def test_a_lost_answer_is_an_error_and_a_lost_remark_is_not(self):
        self.found()
        self.ok("kv", "put", "k", "-", stdin=b"v" * 100_000)
        for broken in self.broken:
            for command in ("--help", "version", "status", "kv get k", "kv range", "kv range -o json", "up"):
                with self.subTest(stdout=broken, command=command):
                    self.assert_fails(self.run_with(broken, *command.split()), 1, "cannot write the answer")
            self.assert_fails(self.run_with(broken, "backup", "-"), 1, "IO")
            for command, status in (("kv range", 0), ("verify absent", 3), ("nonsense", 2)):
                with self.subTest(stderr=broken, command=command):
                    self.assertEqual(self.run_with("2" + broken, *command.split()).returncode, status)

    def test_a_node_needs_no_reader_for_its_log(self):
        reader, stalled = os.pipe2(os.O_NONBLOCK)
        self.addCleanup(os.close, reader)
        self.addCleanup(os.close, stalled)
        with contextlib.suppress(BlockingIOError):
            while True:
                os.write(stalled, bytes(4096))
        os.set_blocking(stalled, True)
        for broken in (*self.broken, f">&{stalled}"):
            command = redirected("2" + broken, "node", "--dir", "a", *ANY_PORT, "--bootstrap", "--log", "debug")
            node = self.enterContext(subprocess.Popen(command, stdout=subprocess.PIPE, pass_fds=[self.pipe, stalled]))
            self.addCleanup(node.kill)
            self.assertIn(b"ready", node.stdout.readline(), broken)
            node.terminate()
            self.assertEqual(node.wait(SECONDS_MAX), 0, broken)
        self.ok("verify", "a")


class Directories(InDirectory):
    def test_a_copy_is_refused_only_while_the_original_runs(self):
        self.found()
        self.start("b", "--join", "@ticket")
        original = self.start("c", "--join", "@ticket")
        facts = json.loads(original.ready)
        shutil.copytree("c", "copy", ignore=shutil.ignore_patterns("journal", "state"))  # these are changing
        for how in ((), ("--join", "@ticket"), ("--advertise", facts["listen"])):
            self.assert_fails(aspen("node", "--dir", "copy", *ANY_PORT, *how), 1, "is a copy", facts["listen"])
        self.ok("kv", "put", "k", "v")
        self.assertIn(facts["listen"].encode(), self.ok("status"))
        self.assertEqual(original.end()[0], 0)

        os.rename("c", "moved")
        self.assertEqual(self.start("moved").end()[0], 0)
        shutil.copytree("moved", "c")  # restored in place
        self.assertEqual(json.loads(self.start("c").ready)["node_id"], facts["node_id"])

    def test_the_ticket_file_of_another_network_is_kept(self):
        self.found().end()
        self.assertNotIn("another network", self.found().end()[1])
        before = Path("ticket").read_text()
        founder = self.found("wiped")
        self.assertEqual(Path("ticket").read_text(), before)
        (beside,) = Path().glob("ticket.*")
        self.assertEqual(beside.read_text().strip(), json.loads(founder.ready)["ticket"])
        self.assertRegex(founder.end()[1], f"warning.*another network.*{beside}")

    def test_a_restore_replaces_the_ticket_file_and_keeps_a_copy(self):
        with self.found():
            self.ok("kv", "put", "k", "v")
            self.ok("backup", "saved")
        before = Path("ticket").read_text()
        self.start("restored", "--restore-from", "saved", "--ticket-file", "ticket")
        self.assertEqual(self.ok("kv", "get", "k").strip(), b"v")
        self.assertEqual([path.read_text() for path in Path().glob("ticket.*")], [before])

    def test_what_cannot_be_read_is_neither_empty_nor_damaged(self):
        with self.found():
            self.ok("kv", "put", "k", "v")
            self.ok("backup", "saved")
        unprivileged = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"] if os.geteuid() == 0 else []
        of_node = [("node", "--dir", "a", *ANY_PORT), ("verify", "a")]
        of_backup = [("node", "--dir", "new", *ANY_PORT, "--restore-from", "saved"), ("verify", "saved")]
        table = str(next(Path("a/state").glob("*.sst")))
        for path in ("a", "a/node", "a/journal", "a/state", table, "saved", "saved/manifest.json"):
            os.chmod(path, 0)
            for command in of_backup if path.startswith("saved") else of_node:
                with self.subTest(path=path, command=command):
                    result = subprocess.run(
                        [*unprivileged, ASPEN, *command], capture_output=True, timeout=SECONDS_MAX, check=False
                    )
                    self.assert_fails(result, 1, "Permission denied")
                    self.assertNotIn(b"CORRUPT", result.stderr)
            os.chmod(path, 0o700)

    def test_lost_and_found_is_ignored(self):
        for volume in ("a", "saved", "restored"):
            os.makedirs(f"{volume}/lost+found")
        self.found()
        self.ok("backup", "saved")
        self.ok("verify", "saved")
        self.start("restored", "--restore-from", "saved")
        self.assertTrue(Path("saved/lost+found").is_dir())

    def test_the_journal_is_not_copy_on_write_on_btrfs(self):
        mount = "truncate -s 400M image && mkfs.btrfs -q image && mkdir disk && mount -o loop image disk"
        if subprocess.run(["sh", "-c", mount], capture_output=True, check=False).returncode != 0:
            self.skipTest("needs root, btrfs-progs and a loop device")
        self.addCleanup(subprocess.run, ["umount", "--lazy", "disk"], check=True)
        self.found("disk/a").end()
        segments = [path for path in Path("disk/a/journal").iterdir() if path.name != "OWNER"]
        self.assertTrue(segments)
        for segment in segments:
            self.assertIn(b"C", subprocess.check_output(["lsattr", segment]).split()[0])


if __name__ == "__main__":
    unittest.main()
