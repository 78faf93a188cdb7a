"""Data written by release 85ba5eb opens whole: a member that was killed, and its backup.

usage: stored_data_test.py ASPEN           checks the archive in testdata/
       stored_data_test.py ASPEN --write   rewrites the archive; ASPEN must be that release's command

The keys in the archive belong to a throw-away network on loopback.
"""

import json
import os
import signal
import sys
import tarfile
import tempfile
import unittest
from pathlib import Path

from cli_case import Case, Server, aspen

ARCHIVE = Path(__file__).resolve().parent / "testdata" / "85ba5eb.tar.xz"


class Member(Server):
    def __init__(self, directory, *options):
        super().__init__("node", "--dir", directory, "--listen", "127.0.0.1:0", *options)
        assert self.ready, self.end()
        self.ticket = json.loads(self.ready)["ticket"]

    def ask(self, *arguments):
        result = aspen(*arguments, "-o", "json", ticket=self.ticket)
        assert result.returncode == 0, result.stderr
        return json.loads(result.stdout)

    def keys(self, *options):
        return self.ask("kv", "range", *options)["entries"]

    def contents(self):
        return {
            "keys": self.keys(),
            "index": self.ask("index", "scan", "by-team")["entries"],
            "quotas": [
                {name: value for name, value in quota.items() if name not in ("covers", "use")}
                for quota in self.ask("quota", "list")
            ],
            "leases": [[lease["lease"], lease["keys"]] for lease in self.ask("lease", "list")["leases"]],
        }


def write_archive():
    with Member("member", "--bootstrap") as member:
        member.ask("index", "create", "by-team", "user/", "json:/team")
        member.ask("quota", "set", "user/", "--keys", "100")
        for i in range(10):
            member.ask("kv", "put", f"user/{i}", json.dumps({"team": f"t{i % 3}"}))
        for key in ("00", "01", "41", "ffff"):
            member.ask("kv", "put", "--hex", key, key)
        lease = member.ask("lease", "grant", "24h")["lease"]
        revision = str(member.ask("kv", "put", "leased", "x", "--lease", str(lease))["revision"])
        expected = {"revision": revision, "past": member.keys()}
    with Member("member") as member:  # after the kill, these writes are only in the log
        member.ask("kv", "del", "user/1")
        member.ask("kv", "put", "user/2", '{"team": "moved"}')
        member.ask("backup", "backup")
        expected["now"] = member.contents()
        member.end(signal.SIGKILL)
    Path("expected.json").write_text(json.dumps(expected))
    with tarfile.open(ARCHIVE, "w:xz") as archive:
        archive.add(".", filter=lambda file: None if Path(file.name).name.startswith("LOG") else file)


class StoredData(Case):
    @classmethod
    def setUpClass(cls):
        with tarfile.open(ARCHIVE) as archive:
            archive.extractall()
        cls.expected = json.loads(Path("expected.json").read_text())

    def test_a_member_keeps_its_data_when_the_cluster_version_rises(self):
        self.assertTrue(self.json_of(aspen("verify", "member", "-o", "json"))["ok"])
        with Member("member") as member:
            self.assertEqual(member.contents(), self.expected["now"])
            self.assertEqual(member.ask("status")["cluster_version"], 1)
            with Member("second", "--join", member.ticket) as second:
                self.assertEqual(second.ask("status")["cluster_version"], 7)
                self.assertEqual(second.contents(), self.expected["now"])
                self.assertEqual(second.keys("--revision", self.expected["revision"]), self.expected["past"])

    def test_a_backup_is_restored(self):
        self.assertTrue(self.json_of(aspen("verify", "backup", "-o", "json"))["ok"])
        with Member("restored", "--restore-from", "backup") as member:
            self.assertEqual(member.contents(), self.expected["now"])


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        if sys.argv[1:] == ["--write"]:
            write_archive()
        else:
            unittest.main()
