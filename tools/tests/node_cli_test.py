#!/usr/bin/env python3
"""Runs `aspen node`, `aspen up` and what starts nodes of its own: starting, ending, starting again, directories that are
not theirs, backups.

usage: tools/tests/node_cli_test.py PATH-OF-ASPEN [unittest arguments]
"""

import json
import os
import shutil
import signal
import subprocess
import tempfile
import time
import unittest

from cli_case import ASPEN, Case, SECONDS_MAX, Server, aspen, free_port


class Processes(Case):
    def setUp(self):
        self.dir = tempfile.mkdtemp(prefix="aspen-cli-test-")
        self.addCleanup(shutil.rmtree, self.dir)

    def path(self, name):
        return os.path.join(self.dir, name)

    def start(self, *arguments):
        server = Server("node", *arguments)
        self.addCleanup(server.__exit__)
        return server

    def test_found_join_end_and_start_again(self):
        address = f"127.0.0.1:{free_port()}"
        first = self.start("--dir", self.path("a"), "--listen", address, "--bootstrap",
                           "--ticket-file", self.path("ticket"))  # fmt: skip
        ready = json.loads(first.ready)
        self.assertEqual(list(ready), ["event", "node_id", "listen", "ticket"])
        self.assertEqual((ready["event"], ready["listen"]), ("ready", address))
        self.assertEqual(os.stat(self.path("ticket")).st_mode & 0o777, 0o600)
        ticket = "@" + self.path("ticket")
        self.json_of(aspen("kv", "put", "kept", "yes", "-o", "json", ticket=ticket))
        second = self.start("--dir", self.path("b"), "--listen", "127.0.0.1:0", "--join", ticket)
        self.assertNotEqual(json.loads(second.ready)["node_id"], ready["node_id"])
        self.assertEqual(second.end()[0], 0)
        self.assertEqual(first.end()[0], 0)
        # Without --bootstrap or --join: what is there.
        again = self.start("--dir", self.path("a"), "--listen", address)
        rejoined = self.start("--dir", self.path("b"), "--listen", json.loads(second.ready)["listen"])
        self.assertEqual(json.loads(again.ready)["node_id"], ready["node_id"])
        self.assertEqual(json.loads(rejoined.ready)["node_id"], json.loads(second.ready)["node_id"])
        self.assertEqual(aspen("kv", "get", "kept", ticket=ticket).stdout, b"yes")
        self.assertEqual(rejoined.end(signal.SIGINT)[0], 0)

    def test_a_ticket_file_names_the_members_there_are(self):
        self.start("--dir", self.path("a"), "--listen", "127.0.0.1:0", "--bootstrap", "--ticket-file", self.path("t"))

        def named():
            document = self.json_of(aspen("ticket", "inspect", "@" + self.path("t"), "-o", "json"))
            return len(document["peers"])

        self.assertEqual(named(), 1)
        self.start("--dir", self.path("b"), "--listen", "127.0.0.1:0", "--join", "@" + self.path("t"))
        deadline = time.monotonic() + 30
        while named() != 2 and time.monotonic() < deadline:
            time.sleep(0.1)
        self.assertEqual(named(), 2)

    def test_a_member_whose_data_are_damaged_ends(self):
        node = self.start("--dir", self.path("a"), "--listen", "127.0.0.1:0", "--bootstrap")
        ticket = json.loads(node.ready)["ticket"]
        for key in "abc":
            self.assertEqual(aspen("kv", "put", key, "-", ticket=ticket, stdin=bytes(100_000)).returncode, 0)
        journal = os.path.join(self.path("a"), "journal", "0000000000000001.journal")
        with open(journal, "r+b") as file:
            file.seek(100_000)
            file.write(b"x")
        self.assertEqual(node.process.wait(timeout=SECONDS_MAX), 1)
        said = node.end()[1]
        self.assertIn("this member has stopped", said)
        self.assertIn("CORRUPT", said)

    def test_what_cannot_be_opened(self):
        address = f"127.0.0.1:{free_port()}"
        first = self.start("--dir", self.path("a"), "--listen", address, "--bootstrap")
        self.assertIn(b"ready", first.ready)
        other = self.start("--dir", self.path("other"), "--listen", "127.0.0.1:0", "--bootstrap")
        foreign = json.loads(other.ready)["ticket"]
        other.end()
        os.makedirs(self.path("full/of"))
        listen = ["--listen", "127.0.0.1:0"]
        cases = [
            (["--dir", self.path("a"), *listen, "--bootstrap"], 1, "IN_USE", self.path("a"), "--dir"),
            (["--dir", self.path("c"), "--listen", address, "--bootstrap"], 1, "IN_USE", address, "--listen"),
            (["--dir", self.path("d"), *listen], 2, "holds no node", "--bootstrap"),
            (["--dir", self.path("full"), *listen, "--bootstrap"], 1, "WRONG_NODE", "full"),
            (["--dir", self.path("no/parent"), *listen, "--bootstrap"], 1, "IO", "No such file", "must exist"),
            (["--dir", self.path("no/parent/"), *listen, "--bootstrap"], 1, "IO", "must exist"),
            (["--dir", self.path("e"), "--listen", "nowhere", "--bootstrap"], 1, "INVALID_ARGUMENT", "host:port"),
            (["--dir", self.path("f"), *listen, "--join", "aspen1abc"], 1, "TICKET_INVALID", "base32"),
        ]
        for arguments, status, *words in cases:
            with self.subTest(" ".join(arguments)):
                self.assert_fails(aspen("node", *arguments), status, *words)
        first.end()
        result = aspen("node", "--dir", self.path("a"), *listen, "--join", foreign)
        self.assert_fails(result, 1, "WRONG_NODE", "network")
        # Nobody is there to let it in: it may be tried again, but not with another network.
        late = ["--dir", self.path("g"), *listen, "--timeout", "1s", "--join"]
        self.assert_fails(aspen("node", *late, foreign), 1, "DEADLINE_EXCEEDED")
        result = aspen("node", *late, json.loads(first.ready)["ticket"])
        self.assert_fails(result, 1, "WRONG_NODE", "never joined", "remove the directory")

    def test_a_damaged_node_file_and_the_way_out(self):
        arguments = ["--dir", self.path("a"), "--listen", "127.0.0.1:0"]
        self.assertEqual(self.start(*arguments, "--bootstrap").end()[0], 0)
        with open(self.path("a/node"), "r+b") as file:
            file.seek(-1, os.SEEK_END)
            last = file.read(1)
            file.seek(-1, os.SEEK_END)
            file.write(bytes([last[0] ^ 1]))
        result = aspen("node", *arguments)
        self.assert_fails(result, 1, "CORRUPT", "start afresh", "to start afresh, join as a new node", "empty --dir")
        self.assertNotIn("do not delete", result.stderr.decode())

    def test_up_leaves_other_directories_alone(self):
        node = self.start("--dir", self.path("a"), "--listen", "127.0.0.1:0", "--bootstrap")
        self.assertIn(b"ready", node.ready)
        os.makedirs(self.path("full/of"))
        os.makedirs(self.path("broken"))
        with open(self.path("broken/nodes.json"), "w") as file:
            file.write('{"format":"x","listen":[]}')
        cases = [("a", "WRONG_NODE", "holds a node", "aspen node --dir", "empty directory"),
                 ("full", "WRONG_NODE", "holds 'of'", "empty directory"),
                 ("broken", "CORRUPT", "nodes.json", "empty directory")]  # fmt: skip
        for end in [False, True]:
            if end:
                self.assertEqual(node.end()[0], 0)
            for name, *words in cases:
                with self.subTest(name, end=end):
                    before = sorted(os.listdir(self.path(name)))
                    self.assert_fails(aspen("up", "--dir", self.path(name)), 1, *words)
                    self.assertEqual(sorted(os.listdir(self.path(name))), before)
        # Not even when the directory also holds a list of nodes.
        shutil.copy(self.path("broken/nodes.json"), self.path("a"))
        self.assert_fails(aspen("up", "--dir", self.path("a")), 1, "WRONG_NODE", "holds a node")

    def test_up_that_was_cut_short_starts_again(self):
        with Server("up", "--dir", self.path("up"), "-o", "json") as up:
            first = json.loads(up.ready)["nodes"][0]["node_id"]
            self.assertEqual(up.end()[0], 0)
        with open(self.path("up/nodes.json"), "w") as file:
            file.write('{"format":1,"listen":[]}')  # as before its first node served
        with Server("up", "--dir", self.path("up"), "-o", "json") as up:
            self.assertEqual(json.loads(up.ready)["nodes"][0]["node_id"], first)

    def test_up_keeps_its_data(self):
        ids = []
        for _ in range(2):
            with Server("up", "--nodes", "3", "--dir", self.path("up"), "-o", "json") as up:
                ready = json.loads(up.ready)
                ids.append([node["node_id"] for node in ready["nodes"]])
                if len(ids) == 1:
                    self.json_of(aspen("kv", "put", "kept", "yes", "-o", "json", ticket=ready["ticket"]))
                self.assertEqual(aspen("kv", "get", "kept", ticket=ready["ticket"]).stdout, b"yes")
                self.assertEqual(up.end(signal.SIGINT)[0], 0)
        self.assertEqual(ids[0], ids[1])
        result = aspen("up", "--nodes", "2", "--dir", self.path("up"))
        self.assert_fails(result, 2, "holds 3 nodes", "3 or more")

    def test_backup_verify_and_restore(self):
        backup, archive = self.path("backup"), self.path("backup.tar")
        with Server("up", "--nodes", "3", "--dir", self.path("up"), "-o", "json") as up:
            ready = json.loads(up.ready)
            ticket, data = ready["ticket"], ready["nodes"][0]["dir"]
            put = self.json_of(aspen("kv", "put", "kept", "yes", "-o", "json", ticket=ticket))
            made = self.json_of(aspen("backup", backup, "-o", "json", ticket=ticket))
            self.assertGreaterEqual(made["revision"], put["revision"])
            self.assertEqual(made["keys"], 1)
            self.assert_fails(aspen("backup", backup, ticket=ticket), 1, "ALREADY_EXISTS", "empty or new")
            missing = aspen("backup", self.path("no/such"), ticket=ticket)
            self.assert_fails(missing, 1, "does not exist")
            self.assertIn("revision", aspen("backup", self.path("as text"), ticket=ticket).stdout.decode())
            streamed = aspen("backup", "-", ticket=ticket)
            self.assertEqual(streamed.returncode, 0, streamed.stderr)
            with open(archive, "wb") as file:
                file.write(streamed.stdout)
            self.assert_fails(aspen("verify", data), 1, "IN_USE")
        for good in (data, backup):
            report = self.json_of(aspen("verify", good, "-o", "json"))
            self.assertEqual((report["ok"], report["problems"]), (True, []))
            self.assertTrue(aspen("verify", good).stdout.decode().endswith("\nok\n"))
        self.assert_fails(aspen("verify", self.dir), 3, "NOT_FOUND")

        os.mkdir(self.path("unpacked"))
        subprocess.run(["tar", "-xf", archive, "-C", self.path("unpacked")], check=True)
        node = ["--dir", self.path("n"), "--listen", "127.0.0.1:0"]
        first = self.start(*node, "--restore-from", self.path("unpacked"))
        ticket = json.loads(first.ready)["ticket"]
        self.assertEqual(aspen("kv", "get", "kept", ticket=ticket).stdout, b"yes")
        again = self.json_of(aspen("kv", "put", "kept", "still", "-o", "json", ticket=ticket))
        self.assertGreater(again["revision"], made["revision"] + 2**40)
        self.assertEqual(first.end()[0], 0)
        refused = self.start(*node, "--restore-from", self.path("unpacked"))
        self.assertIn("ALREADY_EXISTS", refused.end()[1])
        with Server("up", "--restore-from", backup, "-o", "json") as up:
            ticket = json.loads(up.ready)["ticket"]
            self.assertEqual(aspen("kv", "get", "kept", ticket=ticket).stdout, b"yes")

        with open(os.path.join(backup, "1.chunks"), "r+b") as file:
            file.seek(40)
            byte = file.read(1)[0]
            file.seek(40)
            file.write(bytes([byte ^ 1]))
        damaged = aspen("verify", backup)
        self.assertEqual(damaged.returncode, 1)
        self.assertIn("1.chunks", damaged.stdout.decode())
        report = self.json_of(aspen("verify", backup, "-o", "json"), status=1)
        self.assertEqual(report["problems"][0]["code"], "CORRUPT")

    def test_up_prints_only_the_ticket_and_leaves_nothing(self):
        before = set(os.listdir(tempfile.gettempdir()))
        with Server("up") as up:
            self.assertTrue(up.ready.startswith(b"aspen1"))
            status, said = up.end()
            self.assertEqual(status, 0)
            self.assertIn("export ASPEN_TICKET", said)
            kept = said.split("data in ")[1].split(",")[0]
        self.assertFalse(os.path.exists(kept))
        self.assertNotIn(os.path.basename(kept), before)

    def test_bench_starts_and_ends_its_own_nodes(self):
        result = aspen("bench", "kv", "--nodes", "3", "--clients", "2", "--seconds", "0.5", "--warm-up", "0",
                       "--keys", "50", "--dir", self.dir, "-o", "json")  # fmt: skip
        document = self.json_of(result)
        self.assertEqual((document["nodes"], document["clients"]), (3, 2))
        self.assertEqual(os.listdir(self.dir), [])
        table = aspen("bench", "kv", "--nodes", "1", "--seconds", "0.2", "--warm-up", "0", "--dir", self.dir)
        self.assertRegex(table.stdout.decode(), r"OPS +SECONDS +OPS/S +P50 US +P99 US +P99.9 US")

    def test_bench_that_is_interrupted_leaves_nothing(self):
        for command in ["kv", "watch"]:
            with self.subTest(command):
                self.interrupt_bench(command)

    def interrupt_bench(self, command):
        process = subprocess.Popen(
            [ASPEN, "bench", command, "--nodes", "3", "--seconds", "60", "--dir", self.dir],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE)  # fmt: skip
        self.addCleanup(process.kill)
        self.assertIn(b"starting", process.stderr.readline())
        time.sleep(1.5)
        process.send_signal(signal.SIGINT)
        began = time.monotonic()
        _, said = process.communicate(timeout=SECONDS_MAX)
        self.assertEqual(process.returncode, 1)
        self.assertIn(b"ended by a signal", said)
        self.assertLess(time.monotonic() - began, 8, "the nodes were killed, not ended")
        self.assertEqual(os.listdir(self.dir), [])


if __name__ == "__main__":
    unittest.main(verbosity=1)
