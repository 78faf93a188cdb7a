"""Forming a cluster by a shared secret, with real `aspen node` processes."""

import json
import os
import shutil
import socket
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor

from cli_case import Case, Server, aspen


def free_addresses(count):
    sockets = [socket.socket(socket.AF_INET, socket.SOCK_DGRAM) for _ in range(count)]
    for one in sockets:
        one.bind(("127.0.0.1", 0))
    addresses = [f"127.0.0.1:{one.getsockname()[1]}" for one in sockets]
    for one in sockets:
        one.close()
    return addresses


class Forming(Case):
    def setUp(self):
        self.dir = tempfile.mkdtemp(prefix="aspen-cli-test-")
        self.addCleanup(shutil.rmtree, self.dir)
        self.addresses = free_addresses(5)

    def line(self, number, listed=3, expect=3, secret="s" * 32):
        path = os.path.join(self.dir, f"secret{number}")
        with open(path, "w") as file:
            file.write(secret + "\n" * number)
        line = ["node", "--dir", os.path.join(self.dir, str(number)), "--listen", self.addresses[number]]
        return line + ["--secret-file", path, "--expect", str(expect), "--peer", *self.addresses[:listed]]

    def start(self, lines):
        with ThreadPoolExecutor(len(lines)) as pool:
            servers = list(pool.map(lambda line: Server(*line), lines))
        for server in servers:
            self.addCleanup(server.__exit__)
        for server in servers:
            self.assertTrue(server.ready, server.ready or server.end())
        return servers

    def ask(self, server, *arguments):
        result = aspen(*arguments, ticket=json.loads(server.ready)["ticket"])
        self.assertEqual(result.returncode, 0, result.stderr)
        return result.stdout.decode()

    def test_one_line_makes_one_cluster_and_brings_members_back(self):
        servers = self.start([self.line(n) for n in range(4)])
        self.ask(servers[0], "kv", "put", "k", "kept")
        self.assertEqual({self.ask(server, "kv", "get", "k").strip() for server in servers}, {"kept"})
        (data,) = self.start([self.line(4) + ["--data-only"]])
        self.assertEqual(len(json.loads(self.ask(data, "status", "-o", "json"))["members"]), 5)

        for server in servers:
            server.end()
        shutil.rmtree(os.path.join(self.dir, "0"))
        servers = self.start([self.line(n) for n in range(4)])
        self.assertEqual(self.ask(servers[0], "kv", "get", "k").strip(), "kept")

    def test_a_minority_of_the_listed_does_not_found(self):
        with ThreadPoolExecutor(2) as pool:
            results = pool.map(lambda n: aspen(*self.line(n, listed=5, expect=2), "--timeout", "3s"), (0, 1))
        for result in results:
            self.assertNotEqual(result.returncode, 0)
            self.assertIn("3 of the listed peers must be among them", result.stderr.decode())
            self.assertIn(f"{self.addresses[4]} does not answer", result.stderr.decode())

    def test_mistakes_are_named(self):
        self.assert_fails(aspen(*self.line(0, secret="short")), 1, "5 bytes", "openssl rand")
        self.start([self.line(0, listed=1, expect=1)])
        other = aspen(*self.line(1, listed=1, expect=1, secret="t" * 32), "--timeout", "3s")
        self.assertIn(f"{self.addresses[0]} has another secret", other.stderr.decode())
        self.assert_fails(aspen(*self.line(1, listed=1, expect=1)), 1, "belongs to network")


if __name__ == "__main__":
    unittest.main()
