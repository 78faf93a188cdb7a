#!/usr/bin/env python3
"""`aspen blob`, with members that are real processes.

usage: [BLOB_MIB=N] tools/tests/blob_cli_test.py PATH-OF-ASPEN [unittest arguments]

BLOB_MIB is the size of the file that is transferred while a holder is killed; `make test-long` uses 2048.
"""

import json
import os
import random
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

from cli_case import ASPEN, Case, Server, aspen, free_port

MIB = 2**20
SIZE_MIB = int(os.environ.get("BLOB_MIB", "24"))
GROWTH_MIB_MAX = 128
ABC = "6437b3ac38465133ffb63b75273a8db548c558465d79db03fd359c6cd5bd9d85"


def memory_mib(process, field):
    return int(Path(f"/proc/{process.pid}/status").read_text().partition(f"{field}:")[2].split()[0]) / 1024


def parts():
    block = random.Random(1).randbytes(MIB)
    return (number.to_bytes(8, "little") + block[8:] for number in range(SIZE_MIB))


class Blobs(Case):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def member(self, number):
        how = ["--join", self.ticket] if number else ["--bootstrap"]
        how += ["--ticket-file", str(self.directory / "ticket")]
        address = f"127.0.0.1:{free_port()}"
        server = self.enterContext(Server("node", "--dir", f"{self.directory}/{number}", "--listen", address, *how))
        self.ticket = (self.directory / "ticket").read_text().strip()
        return server

    def blob(self, *arguments, stdin=b""):
        return aspen("blob", *map(str, arguments), ticket=self.ticket, stdin=stdin)

    def start(self, *arguments):
        command = [ASPEN, "blob", *arguments, "--ticket", self.ticket, "--timeout", "1m"]
        process = self.enterContext(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        self.addCleanup(process.kill)
        return process

    def test_commands(self):
        member = self.member(0)
        file = self.directory / "file"
        put = self.blob("put", "--progress", "--pin", "a", stdin=b"abc")
        self.assertEqual((put.stdout, b"3 B" in put.stderr), (f"{ABC}\n".encode(), True))
        self.assertEqual(self.blob("get", ABC, "--offset", 1, "--length", 1).stdout, b"b")
        self.assertIn(b"100%", self.blob("get", ABC, file, "--progress").stderr)
        self.assertEqual(self.json_of(self.blob("put", file, "-o", "json"))["pins"], ["a", "default"])
        self.assertRegex(self.blob("list").stdout.decode(), rf"{ABC} +3 B +1 +a,default")
        self.assert_fails(self.blob("put", self.directory / "absent"), 1, "No such file")
        self.assert_fails(self.blob("put", self.directory), 1, "Is a directory")
        self.assert_fails(self.blob("get", "abc"), 1, "64 hex digits")

        (self.directory / "0/blobs" / ABC).write_bytes(b"abd")
        self.assert_fails(self.blob("get", ABC, file), 1, "CORRUPT", "put the blob again")
        self.assertEqual([path.read_bytes() for path in self.directory.glob("file*")], [b"abc"])
        with Server("blob", "serve", "disk", str(self.directory), "--ticket", self.ticket):
            self.assertEqual(self.blob("link", "disk:file").stdout.decode().strip(), ABC)
            self.assertEqual(self.blob("get", ABC).stdout, b"abc")

        self.assertEqual(self.json_of(self.blob("pin", ABC, "a", "--ttl", "1h", "-o", "json"))["size"], 3)
        self.blob("unpin", ABC, "a")
        self.blob("unpin", ABC)
        self.assertEqual(self.json_of(self.blob("gc", "-o", "json")), {"blobs": 1, "bytes": 3})
        self.assert_fails(self.blob("get", ABC), 3, "NOT_FOUND")
        self.assertEqual(member.end()[0], 0)

    def test_a_transfer_survives_the_death_of_a_holder_in_little_memory(self):
        members = [self.member(number) for number in range(3)]
        before = [memory_mib(member.process, "VmRSS") for member in members]
        with Server("blob", "serve", "idle", str(self.directory), "--ticket", self.ticket) as idle:
            client_before = memory_mib(idle.process, "VmRSS")
        growth = {}

        put = self.start("put", "-o", "json")
        with subprocess.Popen(["b3sum", "--no-names"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as b3sum:
            for part in parts():
                put.stdin.write(part)
                b3sum.stdin.write(part)
            digest = b3sum.communicate()[0].decode().strip()
        growth["put"] = memory_mib(put, "VmHWM") - client_before
        stored = json.loads(put.communicate()[0])
        self.assertEqual((stored["digest"], stored["size"]), (digest, SIZE_MIB * MIB))

        get = self.start("get", digest)
        for number, part in enumerate(parts()):
            if number == SIZE_MIB // 2:
                growth["killed member"] = memory_mib(members[0].process, "VmHWM") - before[0]
                members[0].end(signal.SIGKILL)
            if number == SIZE_MIB - 1:
                growth["get"] = memory_mib(get, "VmHWM") - client_before
            self.assertTrue(get.stdout.read(MIB) == part, f"MiB {number} differs")
        self.assertEqual((get.communicate()[0], get.returncode), (b"", 0))
        for number in (1, 2):
            growth[f"member {number}"] = memory_mib(members[number].process, "VmHWM") - before[number]
        print(f"{SIZE_MIB} MiB; growth in MiB:", {name: round(mib) for name, mib in growth.items()})
        self.assertLess(max(growth.values()), GROWTH_MIB_MAX)

    def test_a_put_survives_the_death_of_a_holder(self):
        members = [self.member(number) for number in range(3)]
        put = self.start("put", "-o", "json")
        put.stdin.write(bytes(2 * MIB))
        members[2].end(signal.SIGKILL)
        stored = json.loads(put.communicate(bytes(2 * MIB))[0])
        self.assertEqual((stored["size"], len(stored["holders"])), (4 * MIB, 2))
        self.assertTrue(self.blob("get", stored["digest"]).stdout == bytes(4 * MIB))


if __name__ == "__main__":
    unittest.main()
