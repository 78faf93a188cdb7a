"""Revocation and expiry with real `aspen node` processes."""

import json
import shutil
import signal
import tempfile
import time
import unittest
from pathlib import Path

from cli_case import SECONDS_MAX, Case, Server, aspen


class Revoke(Case):
    def setUp(self):
        self.dir = Path(tempfile.mkdtemp(prefix="aspen-cli-test-"))
        self.addCleanup(shutil.rmtree, self.dir)
        self.founder = self.start("a", "--bootstrap", "--no-print-ticket", "--ticket-file", self.dir / "ticket")
        self.ticket = (self.dir / "ticket").read_text().strip()

    def start(self, name, *arguments, listen="127.0.0.1:0"):
        server = Server("node", "--dir", self.dir / name, "--listen", listen, *arguments)
        self.addCleanup(server.__exit__)
        server.facts = json.loads(server.ready)
        return server

    def admin(self, *arguments):
        return self.json_of(aspen(*arguments, "-o", "json", ticket=self.ticket))

    def create(self, *arguments):
        return self.admin("ticket", "create", *arguments)["ticket"]

    def assert_revoked(self, ticket):
        self.assert_fails(aspen("status", ticket=ticket), 1, "PERMISSION_DENIED", "was revoked")

    def test_a_follower_enforces_it_after_a_crash_without_a_quorum(self):
        follower = self.start("b", "--join", self.ticket)
        lost, kept = self.create("--prefix", "a"), self.create("--prefix", "a")
        (self.dir / "lost").write_text(lost + "\n")
        entry = self.admin("ticket", "revoke", f"@{self.dir}/lost")
        follower.end(signal.SIGKILL)
        _, log = self.founder.end(signal.SIGKILL)
        self.assertNotIn("aspen1", self.founder.ready.decode() + log)
        self.assertEqual(entry["id"], self.admin("ticket", "inspect", lost)["id"])
        self.start("b", listen=follower.facts["listen"])
        self.assert_revoked(lost)
        self.assertEqual(aspen("status", ticket=kept).returncode, 0)

    def test_remove_revokes_the_ticket_once_no_member_needs_it(self):
        shared = self.create("--role", "member")
        b, c = (self.start(name, "--join", shared).facts["node_id"] for name in "bc")
        shared_id = self.admin("ticket", "inspect", shared)["id"]
        first = self.admin("member", "remove", "--revoke", b)
        self.assertEqual(first["revoked"], [b])
        self.assertIn(f"aspen ticket revoke {shared_id}", first["warning"])
        self.assertEqual(self.admin("member", "remove", "--revoke", c)["revoked"], [c, shared_id])
        self.assert_revoked(shared)
        self.assertEqual([row["id"] for row in self.admin("ticket", "revoked")["revocations"]], [b, c, shared_id])

    def test_a_member_reports_its_expiry(self):
        member = self.start("b", "--join", self.create("--role", "member", "--valid", "4s"))
        self.assertIn("ticket expires in", str(self.admin("status")["members"]))
        deadline = time.monotonic() + SECONDS_MAX
        while "ticket expired" not in str(self.admin("status")["members"]):
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.3)
        log = b""
        while b"the member's ticket expired" not in log and member.process.poll() is None:
            log += member.process.stderr.readline()
        self.assertRegex(log, rb"(?s)ticket expires in.*ticket expired.*--join")


if __name__ == "__main__":
    unittest.main()
