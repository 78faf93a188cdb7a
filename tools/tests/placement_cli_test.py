"""`aspen store`, and the placement of stores and logs on `aspen node` processes."""

import json
import os
import shutil
import signal
import tempfile
import time
import unittest
from collections import Counter
from pathlib import Path

from cli_case import SECONDS_MAX, Case, Server, aspen


class Cluster(Case):
    def setUp(self):
        self.dir = tempfile.mkdtemp(prefix="aspen-cli-test-")
        self.addCleanup(shutil.rmtree, self.dir)
        self.ticket = None
        self.servers, self.commands = {}, {}

    def start(self, *options):
        how = ["--join", self.ticket] if self.ticket else ["--bootstrap"]
        command = ["node", "--dir", os.path.join(self.dir, str(len(self.commands))), *options]
        server = Server(*command, "--listen", "127.0.0.1:0", *how)
        self.addCleanup(server.__exit__)
        ready = json.loads(server.ready)
        self.ticket, node = ready["ticket"], ready["node_id"]
        self.servers[node], self.commands[node] = server, [*command, "--listen", ready["listen"]]
        return node

    def restart(self, node):
        self.servers[node] = Server(*self.commands[node])
        self.addCleanup(self.servers[node].__exit__)

    def run_aspen(self, *arguments, **options):
        return aspen(*arguments, "--timeout", "30s", ticket=self.ticket, **options)

    def run_json(self, *arguments):
        return self.json_of(self.run_aspen(*arguments, "-o", "json"))

    def wait_for(self, kind, condition):
        """The rows by name, once none is moving and they meet the condition."""
        until = time.monotonic() + SECONDS_MAX
        while True:
            rows = self.run_json("store", "list", *(["--logs"] if kind == "logs" else []))[kind]
            if all(row["leader"] and not row["adding"] + row["removing"] for row in rows) and condition(rows):
                return {row["name"]: row for row in rows}
            self.assertLess(time.monotonic(), until, rows)
            time.sleep(0.2)


def even(nodes, among):
    counts = Counter(nodes)
    return set(counts) <= set(among) and max(counts.values()) - min(counts[node] for node in among) <= 1


class Placement(Cluster):
    def test_stores_and_logs_spread_follow_pins_and_leave(self):
        a, b = self.start("--capability", "zone=x"), self.start("--tag", "zone=x", "--move-rate", "1MiB")
        for name in ("s1", "s2"):
            self.assertEqual(self.run_json("store", "create", name, "--replicas", "2"), {"created": name})
            self.run_json("log", "create", name, "--replicas", "2")
            self.run_json("log", "append", name, "kept")
        c = self.start("--capability", "zone=y")
        spread = {frozenset((a, c)), frozenset((b, c))}
        for kind in ("stores", "logs"):
            self.wait_for(kind, lambda rows: {frozenset(row["nodes"]) for row in rows} == spread)

        for flag in ([], ["--log"]):
            self.assertEqual(self.run_json("store", "move", "s1", *flag, "--to", a, b[:8]), {"pinned": "s1"})
            self.run_json("store", "move", "s1", *flag, "--leader", b)
        for kind in ("stores", "logs"):
            rows = self.wait_for(kind, lambda rows: set(rows[0]["nodes"]) == {a, b} and rows[0]["leader"] == b)
            self.assertEqual((rows["s1"]["pinned_nodes"], rows["s1"]["pinned_leader"]), ([a, b], b))
        self.assertIn(f"{a[:8]},{b[:8]},leader={b[:8]}", self.run_aspen("store", "list").stdout.decode())
        self.assertIn("log-pin", self.run_aspen("audit").stdout.decode())
        self.check_refusals(a, c)

        self.run_json("member", "remove", b)
        for kind in ("stores", "logs"):
            rows = self.wait_for(kind, lambda rows: all(set(row["nodes"]) == {a, c} for row in rows))
            self.assertEqual((rows["s1"]["pinned_nodes"], rows["s1"]["pinned_leader"]), ([a], None))
        self.assertEqual(self.run_aspen("log", "read", "s1").stdout, b"kept\n")
        self.assertEqual(self.run_json("store", "move", "s1", "--log", "--unpin"), {"unpinned": "s1"})
        self.assertEqual(self.run_json("store", "delete", "s1"), {"deleted": "s1"})
        self.run_json("store", "create", "s1")
        for kind in ("stores", "logs"):
            self.assertEqual(self.wait_for(kind, lambda rows: True)["s1"]["pinned_nodes"], [])

    def check_refusals(self, a, c):
        self.assert_fails(self.run_aspen("store", "move", "s1"), 2, "--to")
        self.assert_fails(self.run_aspen("store", "move", "none", "--unpin"), 1, "no store 'none'", "--log")
        self.assert_fails(self.run_aspen("store", "move", "s1", "--leader", c), 1, "2 replicas, but 3 nodes")
        self.assert_fails(self.run_aspen("store", "move", "s1", "--to", a, a), 1, "twice")
        self.assert_fails(self.run_aspen("store", "move", "s1", "--to", "b" * 51 + "a"), 1, "no member")
        reader = self.run_aspen("ticket", "create", "--allow", "log-read:s2").stdout.decode().strip()
        listed = self.json_of(aspen("store", "list", "--logs", "-o", "json", ticket=reader))
        self.assertEqual([row["name"] for row in listed["logs"]], ["s2"])
        self.assert_fails(aspen("store", "move", "s2", "--log", "--unpin", ticket=reader), 1, "PERMISSION_DENIED")


class Recovery(Cluster):
    def test_a_store_is_resized_measured_and_recovered(self):
        self.start(), self.start(), self.start()
        self.run_json("store", "create", "pair", "--replicas", "1")
        self.run_json("--store", "pair", "kv", "put", "key", "kept")
        self.assert_fails(self.run_aspen("store", "set", "pair"), 2, "--replicas")
        self.assertEqual(self.run_json("store", "set", "pair", "--replicas", "2"), {"changed": "pair"})
        rows = self.wait_for("stores", lambda rows: len(rows[0]["nodes"]) == 2 and rows[0]["lag"] == 0)
        self.assertGreater(rows["pair"]["bytes"], 0)
        self.assertRegex(self.run_aspen("store", "list").stdout.decode(), r"PINNED +SIZE +LAG\n.*B +\d+\n")
        self.assert_fails(self.run_aspen("store", "recover", "pair"), 1, "pair")

        gone, survivor = rows["pair"]["nodes"]
        self.servers[gone].end()
        self.run_json("member", "remove", gone, "--force")
        found = self.run_json("store", "recover", "pair")
        self.assertEqual([found[key] for key in ("source", "survivors", "voters")], [survivor, 1, 2])
        self.assertEqual(self.run_aspen("--store", "pair", "kv", "get", "key").stdout, b"kept")
        self.assertEqual(self.run_json("store", "list", "--groups"), {"groups": []})
        self.assert_fails(self.run_aspen("group", "recover", "7"), 1, "NOT_FOUND")


class Damage(Cluster):
    def test_a_leader_that_cannot_read_its_state_lets_another_answer(self):
        damaged = [self.start("--cache-bytes", "1MiB") for _ in range(3)][1]
        self.run_json("store", "create", "s")
        values = {f"k{number}": os.urandom(300_000) for number in range(12)}
        for key, value in values.items():
            self.run_aspen("--store", "s", "kv", "put", key, "-", stdin=value).check_returncode()
        self.run_json("store", "move", "s", "--leader", damaged)
        self.wait_for("stores", lambda rows: rows[0]["leader"] == damaged)
        self.run_aspen("--store", "s", "kv", "get", "k11").check_returncode()  # it has applied all
        self.servers[damaged].end()  # which writes them to a file
        self.restart(damaged)
        self.wait_for("stores", lambda rows: rows[0]["leader"] == damaged)
        table = max(Path(self.dir, "1/stores").glob("*/*.sst"), key=os.path.getsize)
        with table.open("r+b") as file:
            for at in range(5000, table.stat().st_size - 100_000, 500_000):
                file.seek(at)
                file.write(b"X" * 100)
        for key, value in values.items():
            read = self.run_aspen("--store", "s", "kv", "get", key)
            self.assertTrue(read.stdout.startswith(value), read.stderr)


@unittest.skipUnless(os.environ.get("PLACEMENT_LONG"), "a long test")
class Balance(Cluster):
    def wait_until_even(self, event, live):
        began = time.monotonic()
        for kind in ("stores", "logs"):
            rows = self.wait_for(kind, lambda rows: even([row["leader"] for row in rows], live))
        print(f"leaders are even {time.monotonic() - began:.1f} s after {event}")
        return rows

    def test_leaders_even_out_after_creation_a_failure_and_a_rolling_restart(self):
        nodes = [self.start() for _ in range(5)]
        for number in range(24):
            self.run_json("log", "append", f"log-{number}", "kept")
        for number in range(12):
            self.run_json("store", "create", f"store-{number}")
        self.wait_until_even("creation", nodes)
        before = self.wait_for("logs", lambda rows: even([node for row in rows for node in row["nodes"]], nodes))
        failed = self.run_json("status")["leader"]
        self.servers[failed].end(signal.SIGKILL)
        self.wait_until_even("a failure", set(nodes) - {failed})
        self.restart(failed)
        self.wait_until_even("its return", nodes)
        for node in nodes:
            self.assertEqual(self.servers[node].end()[0], 0)
            self.restart(node)
        after = self.wait_until_even("a rolling restart", nodes)
        self.assertEqual([row["nodes"] for row in after.values()], [row["nodes"] for row in before.values()])

    def test_a_move_keeps_to_the_rate(self):
        a, b = self.start("--move-rate", "1MiB"), self.start("--move-rate", "1MiB")
        self.run_json("log", "create", "large", "--replicas", "1")
        self.assertEqual(self.run_aspen("log", "append", "large", stdin=(b"x" * 65535 + b"\n") * 96).returncode, 0)
        [other] = {a, b} - set(self.wait_for("logs", lambda rows: True)["large"]["nodes"])
        began = time.monotonic()
        self.run_json("store", "move", "large", "--log", "--to", other)
        self.wait_for("logs", lambda rows: rows[0]["nodes"] == [other])
        print(f"6 MiB moved in {time.monotonic() - began:.1f} s")
        self.assertGreater(time.monotonic() - began, 5)


if __name__ == "__main__":
    unittest.main()
