"""`aspen member` with three `aspen node` processes."""

import json
import os
import shutil
import signal
import tempfile
import time
import unittest

from cli_case import SECONDS_MAX, Case, Server, aspen


class Member(Case):
    def setUp(self):
        self.dir = tempfile.mkdtemp(prefix="aspen-cli-test-")
        self.addCleanup(shutil.rmtree, self.dir)
        self.ticket = None
        self.nodes = {}
        for name in ("a", "b", "c"):
            self.start(name)

    def start(self, name):
        how = ["--join", self.ticket] if self.ticket else ["--bootstrap"]
        server = Server("node", "--dir", os.path.join(self.dir, name), "--listen", "127.0.0.1:0", *how)
        self.addCleanup(server.__exit__)
        ready = json.loads(server.ready)
        self.ticket = ready["ticket"]  # names every member so far, so that any one may go
        self.nodes[name] = (server, ready["node_id"])

    def restart(self, name):
        server = Server("node", "--dir", os.path.join(self.dir, name), "--listen", "127.0.0.1:0")
        self.addCleanup(server.__exit__)
        return server

    def kill(self, name):
        self.nodes[name][0].end(signal.SIGKILL)

    def run_aspen(self, *arguments):
        return aspen(*arguments, ticket=self.ticket)

    def run_json(self, *arguments):
        return self.json_of(self.run_aspen(*arguments, "-o", "json"))

    def id(self, name):
        return self.nodes[name][1]

    def members(self):
        return {member["node_id"]: member["reachable"] for member in self.run_json("status")["members"]}

    def test_lead(self):
        for name in ("b", "c", "a"):
            self.assertEqual(self.run_json("member", "lead", self.id(name)[:8]), {"leader": self.id(name)})
            self.assertEqual(self.run_json("status")["leader"], self.id(name))
        self.assertNotEqual(self.run_json("member", "lead")["leader"], self.id("a"))
        said = self.run_aspen("member", "lead", self.id("b")).stdout.decode()
        self.assertEqual(said, f"{self.id('b')} leads\n")
        stranger = "b" * 51 + "a"
        self.assert_fails(self.run_aspen("member", "lead", stranger), 3, "NOT_FOUND", stranger)
        self.assert_fails(self.run_aspen("member", "lead", "b"), 1, "INVALID_ARGUMENT", "52 characters")

    def test_errors_name_a_lost_quorum_and_unreachable_members(self):
        self.kill("b")
        self.kill("c")
        self.assert_fails(self.run_aspen("kv", "get", "k", "--timeout", "2s"), 1, "no quorum", "no_quorum", "majority")
        self.kill("a")
        self.assert_fails(self.run_aspen("kv", "get", "k", "--timeout", "300ms"), 1, "unreachable")

    def test_a_dead_machine_is_replaced(self):
        self.run_aspen("kv", "put", "k", "1")
        self.run_aspen("member", "lead", self.id("a"))
        self.kill("c")
        deadline = time.monotonic() + 30
        while self.members()[self.id("c")] and time.monotonic() < deadline:
            time.sleep(0.1)
        # With it gone and b removed there would be no majority.
        self.assert_fails(
            self.run_aspen("member", "remove", self.id("b"), "--timeout", "1s"), 1, "no majority", self.id("b")
        )
        said = self.run_aspen("member", "remove", self.id("c")[:8])
        self.assertEqual((said.returncode, said.stdout.decode()), (0, f"{self.id('c')} is removed\n"), said.stderr)
        again = self.run_aspen("member", "remove", self.id("c"))
        self.assertEqual((again.returncode, again.stdout.decode()), (0, f"{self.id('c')} was removed before\n"))
        self.assertEqual(self.run_json("member", "remove", self.id("c")), {"node_id": self.id("c"), "was_member": False})
        known = self.id("b")
        typo = known[:20] + ("a" if known[20] != "a" else "b") + known[21:]
        self.assert_fails(self.run_aspen("member", "remove", typo), 3, "NOT_FOUND", f"did you mean {known}")
        self.start("d")
        self.assertEqual(self.members(), {self.id(name): True for name in "abd"})
        self.kill("b")
        self.assertEqual(self.run_aspen("kv", "put", "k", "2").returncode, 0)
        self.assertEqual(self.run_aspen("kv", "get", "k").stdout, b"2")

    def test_a_removal_moves_the_only_replica_of_a_log(self):
        [holder] = self.run_json("log", "create", "only", "--replicas", "1")["nodes"]
        self.run_aspen("log", "append", "only", "kept")
        self.assertEqual(self.run_json("member", "remove", holder), {"node_id": holder, "was_member": True})
        self.assertEqual(self.run_aspen("log", "read", "only").stdout, b"kept\n")

    def test_a_forced_removal_names_the_loss_and_the_log_is_recovered(self):
        gone, survivor = self.run_json("log", "create", "pair", "--replicas", "2")["nodes"]
        self.run_aspen("log", "append", "pair", "kept")
        self.assert_fails(self.run_aspen("log", "recover", "pair"), 1, "INVALID_ARGUMENT")
        self.kill(next(name for name in self.nodes if self.id(name) == gone))
        self.assert_fails(self.run_aspen("member", "remove", gone), 1, "INVALID_ARGUMENT", "pair")
        [loss] = self.run_json("member", "remove", gone, "--force")["losses"]
        self.assertIn("pair", loss)
        found = self.run_json("log", "recover", "pair")
        self.assertEqual([found[name] for name in ("source", "end", "survivors", "voters")], [survivor, 1, 1, 2])
        self.assertEqual(self.run_aspen("log", "read", "pair").stdout, b"kept\n")
        self.assert_fails(self.run_aspen("group", "forget", "7"), 1, "NOT_FOUND")

    def test_who_is_removed_says_so(self):
        self.run_aspen("member", "lead", self.id("a"))
        self.assertEqual(self.run_json("member", "remove", self.id("b")), {"node_id": self.id("b"), "was_member": True})
        for how in ("while it runs", "when it is started again"):
            with self.subTest(how):
                server = self.nodes["b"][0] if how == "while it runs" else self.restart("b")
                server.process.wait(timeout=SECONDS_MAX)
                status, said = server.end()
                self.assertEqual((status, server.ready == b""), (1, how != "while it runs"), said)
                self.assertIn("NOT_A_MEMBER: this node was removed from the members", said)
        self.assertEqual(sorted(self.members()), sorted([self.id("a"), self.id("c")]))


if __name__ == "__main__":
    unittest.main()
