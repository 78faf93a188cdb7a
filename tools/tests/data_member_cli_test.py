"""Data members, with real `aspen node` processes."""

import json
import os
import shutil
import signal
import tempfile
import time
import unittest

from cli_case import SECONDS_MAX, Case, Server, aspen


class DataMembers(Case):
    def setUp(self):
        self.dir = tempfile.mkdtemp(prefix="aspen-cli-test-")
        self.addCleanup(shutil.rmtree, self.dir)
        self.servers, self.ready = {}, {}
        self.ticket = self.start("a", "--bootstrap")["ticket"]

    def command(self, name):
        listen = self.ready[name]["listen"] if name in self.ready else "127.0.0.1:0"
        return ["node", "--dir", os.path.join(self.dir, name), "--listen", listen]

    def start(self, name, *how):
        server = self.servers[name] = Server(*self.command(name), *how)
        self.addCleanup(server.__exit__)
        self.assertTrue(server.ready, server.ready or server.end())
        self.ready[name] = json.loads(server.ready)
        return self.ready[name]

    def join(self, name):
        return self.start(name, "--join", self.ticket, "--data-only")

    def id(self, name):
        return self.ready[name]["node_id"]

    def run_aspen(self, *arguments, **more):
        return aspen(*arguments, **{"ticket": self.ticket} | more)

    def said(self, *arguments, **more):
        result = self.run_aspen(*arguments, **more)
        self.assertEqual(result.returncode, 0, result.stderr + result.stdout)
        return result.stdout

    def run_json(self, *arguments, **more):
        return json.loads(self.said(*arguments, "-o", "json", **more))

    def until(self, condition):
        deadline = time.monotonic() + SECONDS_MAX
        while not condition():
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.1)

    def until_healthy(self):
        self.until(lambda: self.run_aspen("health", "--strict").returncode == 0)

    def log_on_data_member(self, prefix):
        """Creates logs of one replica until one is on a data member; returns its name and that member's."""
        names = {self.id(name): name for name in self.ready if name not in ("a", "b")}
        for number in range(20):
            [holder] = self.run_json("log", "create", f"{prefix}{number}", "--replicas", "1")["nodes"]
            if holder in names:
                return f"{prefix}{number}", names[holder]
        self.fail("no log was placed on a data member")

    def test_they_hold_logs_and_blobs_and_are_removed(self):
        ticket = self.join("x")["ticket"]
        self.join("y")
        roles = {member["node_id"]: member["role"] for member in self.run_json("status")["members"]}
        self.assertEqual(roles, {self.id("a"): "voter", self.id("x"): "data", self.id("y"): "data"})
        self.assertNotIn(self.id("x"), self.said("ticket", "inspect", ticket, "-o", "json").decode())
        self.assert_fails(self.run_aspen("member", "lead", self.id("x")), 3, "no voter")

        self.assertEqual(sorted(self.run_json("log", "create", "all")["nodes"]), sorted(roles))
        self.said("log", "append", "all", "first")
        only, holder = self.log_on_data_member("only")
        self.said("log", "append", only, "kept")
        digest = self.run_json("blob", "put", "--replicas", "3", stdin=b"content")["digest"]
        self.until_healthy()
        self.said("doctor")
        self.said("backup", os.path.join(self.dir, "backup"))
        self.said("verify", os.path.join(self.dir, "backup"))

        self.said("member", "remove", self.id(holder))
        self.servers[holder].process.wait(timeout=SECONDS_MAX)
        self.assertIn("NOT_A_MEMBER", self.servers[holder].end()[1])
        self.assertEqual(self.said("log", "read", only), b"kept\n")
        self.assertEqual(self.said("blob", "get", digest), b"content")
        self.assertFalse(os.path.exists(os.path.join(self.dir, holder, "state")))
        self.said("verify", os.path.join(self.dir, holder))
        self.assert_fails(aspen(*self.command(holder)), 1, "NOT_A_MEMBER")

    def test_one_that_lost_its_journal_gets_its_log_again(self):
        self.join("x")
        self.join("y")
        self.said("log", "append", "all", "first")
        self.until_healthy()
        self.servers["x"].end(signal.SIGKILL)
        for folder in ("journal", "logs"):
            shutil.rmtree(os.path.join(self.dir, "x", folder))
        self.start("x")
        self.until_healthy()
        self.servers["y"].end(signal.SIGKILL)
        self.said("log", "append", "all", "second")
        self.assertEqual(self.said("log", "read", "all"), b"first\nsecond\n")

    def test_it_restarts_without_a_quorum_and_keeps_quotas_and_revocations(self):
        self.start("b", "--join", self.ticket)
        self.join("x")
        log, _ = self.log_on_data_member("team/")
        self.said("log", "append", log, "first")
        self.said("quota", "set", "team/", "--bytes", "64KiB", "--covers", "all")
        self.until(lambda: b"QUOTA_EXCEEDED" in self.run_aspen("log", "append", log, "x" * 100_000).stderr)
        self.said("quota", "set", "team/")
        self.said("ticket", "revoke", self.said("ticket", "create", "--role", "client").decode().strip())

        for name in ("x", "b"):
            self.servers[name].end(signal.SIGKILL)
        self.assertIn(b"ticket-", open_bytes(os.path.join(self.dir, "x", "member", "revocations")))
        self.start("x")
        self.assert_fails(self.run_aspen("kv", "put", "k", "v", "--timeout", "500ms"), 1)
        self.said("log", "append", log, "last")
        records = self.said("log", "read", log).split()
        self.assertEqual((records[0], records[-1]), (b"first", b"last"))

    def test_a_directory_keeps_its_kind(self):
        self.join("x")
        for name in ("x", "a"):
            self.servers[name].end()
        self.assert_fails(aspen(*self.command("x"), "--join", self.ticket), 1, "data member", "member remove")
        self.assert_fails(aspen(*self.command("a"), "--data-only"), 1, "voter", "member remove")
        self.assert_fails(aspen(*self.command("new"), "--bootstrap", "--data-only"), 1, "joins a network")


def open_bytes(path):
    with open(path, "rb") as file:
        return file.read()


if __name__ == "__main__":
    unittest.main()
