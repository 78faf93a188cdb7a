"""Forced actions, operators' signatures and the audit log with real `aspen node` processes."""

import json
import shutil
import signal
import tempfile
import unittest
from pathlib import Path

from cli_case import Case, Server, aspen


class Admin(Case):
    def setUp(self):
        self.dir = Path(tempfile.mkdtemp(prefix="aspen-cli-test-"))
        self.addCleanup(shutil.rmtree, self.dir)
        self.founder = self.start("a", "--bootstrap")
        self.ticket = self.founder.facts["ticket"]

    def start(self, name, *arguments, listen="127.0.0.1:0"):
        server = Server("node", "--dir", self.dir / name, "--listen", listen, *arguments)
        self.addCleanup(server.__exit__)
        server.facts = json.loads(server.ready)
        return server

    def run_ok(self, *arguments, offline=False):
        result = aspen(*arguments, ticket=None if offline else self.ticket)
        self.assertEqual(result.returncode, 0, result.stderr)
        return result.stdout.decode()

    def save(self, name, *arguments, offline=False):
        (self.dir / name).write_text(self.run_ok(*arguments, offline=offline))
        return self.dir / name

    def audit(self, *fields):
        entries = json.loads(self.run_ok("audit", "-o", "json"))["entries"]
        return [tuple(entry[field] for field in fields) for entry in entries]

    def test_two_operators_sign_offline(self):
        secrets = [self.dir / "alice.key", self.dir / "bob.key"]
        keys = [self.save(f"{key.stem}.pub", "operator", "keygen", key, offline=True) for key in secrets]
        self.assertEqual(secrets[0].stat().st_mode & 0o777, 0o600)
        self.assert_fails(aspen("operator", "keygen", secrets[0]), 1, "never overwritten")
        self.run_ok("operator", "require", "2", *(f"@{key}" for key in keys))
        self.assertIn(keys[0].read_text(), self.run_ok("operator", "list"))
        for command in (["force", "freeze"], ["operator", "require", "0"]):
            self.assert_fails(aspen(*command, ticket=self.ticket), 1, "PERMISSION_DENIED", "signatures of 2")
        self.assertIn("would freeze placement for 600 s", self.run_ok("force", "freeze", "--dry-run"))

        request = self.save("request", "force", "freeze", "--for", "1m", "--request")
        self.assertIn("for 60 s", self.run_ok("operator", "inspect", request, offline=True))
        signatures = [self.save(f"{key.stem}.sig", "operator", "sign", key, request, offline=True) for key in secrets]
        signatures[0].write_text(signatures[0].read_text(), encoding="utf-16", newline="\r\n")
        self.assertIn("1 of 2", self.run_ok("force", "submit", request, signatures[0], "--dry-run"))
        self.assertEqual(self.run_ok("force", "submit", request, *signatures), "done: freeze placement for 60 s\n")
        self.assert_fails(aspen("force", "submit", request, *signatures, ticket=self.ticket), 1, "ALREADY_EXISTS")
        first = json.loads(self.run_ok("audit", "--store", "", "-o", "json"))["entries"][0]["signers"]
        _, signers = self.audit("action", "signers")[-1]
        self.assertEqual((first, sorted(signers)), ([], sorted(key.read_text().strip() for key in keys)))

    def test_every_action_is_listed_after_a_crash_and_a_restore(self):
        a = self.founder.facts["node_id"]
        second = self.start("b", "--join", self.ticket)
        b = second.facts["node_id"]
        lost = json.loads(self.run_ok("ticket", "create", "--prefix", "x", "-o", "json"))["ticket"]
        lost_id = json.loads(self.run_ok("ticket", "inspect", lost, "-o", "json"))["id"]
        expected = [("member-add", b)]
        for command, entry in (
            (["cordon", b], ("cordon", b)),
            (["drain", b], ("drain", b)),
            (["uncordon", b], ("uncordon", b)),
            (["quota", "set", "app/", "--keys", "5"], ("quota-set", "app/")),
            (["quota", "set", "app/"], ("quota-remove", "app/")),
            (["index", "create", "i", "app/", "json:/a"], ("index-create", "i")),
            (["index", "drop", "i"], ("index-drop", "i")),
            (["kv", "compact", "1"], ("compact", "")),
            (["channel", "set", "news", "--retain", "1"], ("channel-policy-set", "news")),
            (["channel", "remove", "news"], ("channel-policy-remove", "news")),
            (["ticket", "revoke", lost], ("revoke", lost_id)),
            (["member", "lead", b], ("member-lead", b)),
            (["member", "remove", b], ("member-remove", b)),
        ):
            self.run_ok(*command)
            expected.append(entry)
        self.assertNotEqual(aspen("index", "drop", "absent", ticket=self.ticket).returncode, 0)
        self.founder.end(signal.SIGKILL)
        self.start("a", listen=self.founder.facts["listen"])
        self.run_ok("backup", self.dir / "backup")
        self.assertEqual(self.audit("action", "target"), [*expected, ("backup", a)])
        self.ticket = self.start("restored", "--bootstrap", "--restore-from", self.dir / "backup").facts["ticket"]
        self.assertEqual(self.audit("action", "target"), expected)


if __name__ == "__main__":
    unittest.main()
