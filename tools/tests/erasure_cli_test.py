#!/usr/bin/env python3
"""Erasure codes of blobs and backups, with members that are real processes.

usage: tools/tests/erasure_cli_test.py PATH-OF-ASPEN [unittest arguments]
"""

import io
import json
import random
import signal
import tarfile
import tempfile
import time
import unittest
from pathlib import Path

from cli_case import SECONDS_MAX, Case, Server, aspen, free_port

DATA = random.Random(1).randbytes(2 * 2**20 + 12345)


class Erasure(Case):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.ticket = None

    def member(self, name, *how):
        ticket = self.directory / "ticket"
        place = ["--dir", f"{self.directory}/{name}", "--listen", f"127.0.0.1:{free_port()}"]
        how = how or ["--join", self.ticket]
        server = self.enterContext(Server("node", *place, "--ticket-file", str(ticket), "-o", "json", *how))
        self.ticket = ticket.read_text().strip()
        return server

    def run_aspen(self, *arguments, stdin=b""):
        return aspen(*map(str, arguments), "--timeout", "30s", ticket=self.ticket, stdin=stdin)

    def answer(self, *arguments, stdin=b""):
        return self.json_of(self.run_aspen(*arguments, "-o", "json", stdin=stdin))

    def await_files(self, members, digest, suffixes):
        """Until those members have exactly these files of the blob."""
        deadline = time.monotonic() + SECONDS_MAX
        while True:
            files = [file for name in members for file in self.directory.glob(f"{name}/blobs/{digest}*")]
            found = sorted(file.name.removeprefix(digest) for file in files)
            if found == suffixes or time.monotonic() > deadline:
                return self.assertEqual(found, suffixes)
            time.sleep(0.1)

    def test_a_coded_blob_survives_a_member_and_a_restore(self):
        shards = [".2+1.0", ".2+1.1", ".2+1.2"]
        members = [self.member(0, "--bootstrap"), self.member(1), self.member(2)]
        self.assert_fails(self.run_aspen("blob", "put", "--code", "4+2", stdin=DATA), 1, "needs 6 members")
        blob = self.answer("blob", "put", "--code", "2+1", stdin=DATA)
        digest = blob["digest"]
        self.assertEqual((blob["code"], len(blob["shard_holders"]), blob["holders"]), ("2+1", 3, []))
        self.await_files("012", digest, shards)
        self.assertIn(b"3 shards of 2+1", self.run_aspen("blob", "list").stdout)

        # The holder of a data shard dies, so reads need the parity.
        self.member(3)
        victim = int(next(self.directory.glob(f"*/blobs/{digest}.2+1.0")).parts[-3])
        members[victim].end(signal.SIGKILL)
        self.assertTrue(self.run_aspen("blob", "get", digest).stdout == DATA)
        part = self.run_aspen("blob", "get", digest, "--offset", 2**20 - 5, "--length", 10).stdout
        self.assertEqual(part, DATA[2**20 - 5 : 2**20 + 5])
        self.assertEqual(self.json_of(aspen("verify", f"{self.directory}/{victim}", "-o", "json"))["blobs"]["count"], 1)
        self.answer("member", "remove", blob["shard_holders"][0])
        self.await_files({0, 1, 2, 3} - {victim}, digest, shards)

        backup = self.directory / "backup"
        self.answer("backup", backup, "--code", "4+2")
        self.assertEqual(self.json_of(aspen("verify", str(backup), "-o", "json"))["backup"]["code"], "4+2")
        for file in backup.glob("*.0"):
            file.unlink()
        for file in backup.glob("*.3"):
            file.write_bytes(b"x" + file.read_bytes())
        report = self.json_of(aspen("verify", str(backup), "-o", "json"), 1)
        self.assertIn("can still be restored", report["problems"][0]["message"])

        self.member("a", "--restore-from", str(backup))
        self.assertTrue(self.run_aspen("blob", "get", digest).stdout == DATA)
        self.member("b")
        self.member("c")
        self.await_files("abc", digest, shards)
        self.assertEqual(len(self.answer("blob", "convert", digest, "--replicas", 2)["holders"]), 2)
        self.await_files("abc", digest, ["", ""])

    def test_a_coded_backup_uses_no_shard_of_another(self):
        self.member(0, "--bootstrap")
        first, second = self.directory / "first", self.directory / "second"
        self.assert_fails(self.run_aspen("backup", first, "--code", "9"), 1, "not an erasure code")
        self.assertFalse(first.exists())
        self.answer("backup", first, "--code", "2+1")
        self.answer("blob", "put", stdin=b"abc")
        with tarfile.open(fileobj=io.BytesIO(self.run_aspen("backup", "-", "--code", "2+1").stdout)) as archive:
            second.mkdir()
            for file in archive:
                (second / file.name).write_bytes(archive.extractfile(file).read())

        def problems():
            return json.dumps(json.loads(aspen("verify", str(second), "-o", "json").stdout)["problems"])

        self.assertEqual(problems(), "[]")
        for file in first.glob("*.0"):
            file.replace(second / file.name)
        self.assertIn("can still be restored", problems())
        (second / "1.chunks.2+1.1").write_bytes((second / "1.chunks.2+1.2").read_bytes())
        self.assertIn("has 1 good shards and needs 2", problems())


if __name__ == "__main__":
    unittest.main()
