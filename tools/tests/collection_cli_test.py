#!/usr/bin/env python3
"""`aspen collection`, and `aspen registry` with a process that is paused and killed.

usage: tools/tests/collection_cli_test.py PATH-OF-ASPEN [unittest arguments]
"""

import json
import signal
import unittest

from cli_case import Case, Server, aspen


class Collections(Case):
    @classmethod
    def setUpClass(cls):
        cls.ticket = json.loads(cls.enterClassContext(Server("up", "--nodes", "1", "-o", "json")).ready)["ticket"]

    def run_line(self, line):
        return aspen(*line.split(), ticket=self.ticket)

    def start(self, line):
        return self.enterContext(Server(*line.split(), "--ticket", self.ticket))

    def test_collections(self):
        for line, status, output in [
            ("put map m k\x1b [1,2]", 0, b""),
            ("get map m k\x1b --local", 0, b"[1,2]"),
            ("list map m", 0, b"k\\x1b  [1,2]\n"),
            ("remove map m absent", 3, b""),
            ("put once o a", 0, b""),
            ("put once o b", 3, b""),
            ("put set s a -o json", 0, b'{"count":1,"size":1}\n'),
            ("put priority-queue q k v --priority -010", 0, b""),
            ("pop priority-queue q --index -1", 0, b"k  -10  v\n"),
            ("pop priority-queue q", 3, b""),
            ("put list l a", 0, b""),
        ]:
            result = self.run_line(f"collection {line}")
            self.assertEqual((result.returncode, result.stdout), (status, output), (line, result.stderr))
        self.assert_fails(self.run_line("collection put map m k"), 2, "KEY VALUE")
        self.assert_fails(self.run_line("collection get cell m"), 1, "map")
        watch = self.start("collection list list l --watch")
        self.run_line("collection clear list l")
        self.assertEqual([watch.ready, watch.process.stdout.readline()], [b"insert  0  a\n", b"remove  0\n"])
        self.assertEqual(watch.end(signal.SIGINT)[0], 0)

    def test_an_endpoint_follows_its_process(self):
        owner = self.start("registry register db a:1 --meta dsn=x=y --ttl 1s")
        watch = self.start("registry watch db")
        self.assertEqual(watch.ready, b"a:1  healthy  dsn=x=y\n")
        [endpoint] = self.json_of(self.run_line("registry lookup db -o json"))["endpoints"]
        self.assertEqual(endpoint["metadata"], {"dsn": "x=y"})
        removed = b"a:1  removed\n"
        for sent, line in [(signal.SIGSTOP, removed), (signal.SIGCONT, watch.ready), (signal.SIGKILL, removed)]:
            owner.process.send_signal(sent)
            self.assertEqual(watch.process.stdout.readline(), line)
        self.assertEqual(self.run_line("registry lookup db --all").returncode, 3)


if __name__ == "__main__":
    unittest.main()
