#!/usr/bin/env python3
"""Runs the real `aspen` command as people and scripts do: help, a key-value round trip over `aspen up` and over
`aspen node` processes, JSON shapes, and what it says and exits with when something is wrong.

usage: tools/tests/aspen_cli_test.py PATH-OF-ASPEN [unittest arguments]
"""

import base64
import json
import os
import subprocess
import tempfile
import time
import unittest

from cli_case import ASPEN, Case, SECONDS_MAX, Server, aspen


class Help(Case):
    COMMANDS = ["up", "node", "status", "member remove", "member lead", "kv put", "kv get", "kv remove", "kv list", "kv cas", "kv txn", "watch", "index create",
                "index remove", "index list", "index scan", "dir create", "dir open", "dir list", "dir move", "dir remove", "kv compact", "quota set", "quota list", "bench kv",
                "bench watch",
                "lease grant", "lease revoke", "lease keep-alive", "lease attach", "lease info", "lease list",
                "ticket create", "ticket inspect", "backup", "verify", "sim", "version"]  # fmt: skip

    def test_earlier_and_common_verbs_are_aliases(self):
        for alias, name in [
            ("kv del", "remove"), ("kv delete", "remove"), ("kv range", "list"), ("index drop", "remove"),
            ("log delete", "remove"), ("queue delete", "remove"), ("queue redrive", "retry"),
            ("registry lookup", "list"), ("job info", "get"), ("lease delete", "revoke"),
        ]:  # fmt: skip
            with self.subTest(alias):
                usage = f"Usage: aspen {alias.split()[0]} {name} "
                self.assertIn(usage, aspen(*alias.split(), "--help").stdout.decode())

    def test_every_command_teaches_with_examples(self):
        for command in self.COMMANDS:
            with self.subTest(command):
                result = aspen(*command.split(), "--help")
                text = result.stdout.decode()
                self.assertEqual((result.returncode, result.stderr), (0, b""))
                self.assertIn("Examples:", text)
                self.assertIn(f"aspen {command}", text)
                self.assertIn("-o,--output", text)
                self.assertLessEqual(max(map(len, text.splitlines())), 110)

    def test_the_top_names_all_commands_and_exit_codes(self):
        text = aspen("--help").stdout.decode()
        for word in ["up", "node", "status", "member", "kv", "index", "dir", "quota", "bench", "ticket", "version", "Exit codes", "ASPEN_TICKET"]:
            self.assertIn(word, text)

    def test_version(self):
        self.assertRegex(aspen("version").stdout.decode(), r"^aspen \d+\.\d+\.\d+ \(C ABI \d+\)\ncommit \w{7}\n$")
        self.assertRegex(aspen("--version").stdout.decode(), r"^aspen \d+\.\d+\.\d+\n$")
        document = self.json_of(aspen("version", "-o", "json"))
        self.assertEqual(sorted(document), ["abi_version", "commit", "limits", "version"])
        self.assertRegex(document["commit"], r"^([0-9a-f]{7}|unknown)$")
        self.assertEqual(document["limits"]["KEY_BYTES"], 4096)


class Usage(Case):
    def test_wrong_command_lines(self):
        cases = [
            ([], "command is needed", "aspen --help"),
            (["frobnicate"], "no command `frobnicate`", "`aspen --help`"),
            (["-o", "json"], "command is needed", "`aspen --help`"),
            (["kv"], "command is needed", "aspen kv --help"),
            (["kv", "frobnicate", "k"], "no command `frobnicate`", "aspen kv --help"),
            (["kv", "put", "k"], "VALUE is required", "aspen kv put --help"),
            (["kv", "cas", "k", "v"], "needs a condition", "--absent"),
            (["kv", "cas", "k", "v", "--absent", "--present"], "one condition", "--absent"),
            (["kv", "get", "k"], "no ticket", "$ASPEN_TICKET"),
            (["kv", "get", "--hex", "0g"], "not hex", "position 1", "`aspen kv get --help`"),
            (["kv", "get", "--base64", "YQ"], "not base64", "multiple of 4"),
            (["kv", "range", "--limit", "-1"], "--limit", "`-1` is not a whole number", "aspen kv list --help"),
            (["kv", "range", "--limit", "1.5"], "--limit", "`1.5` is not a whole number"),
            (["kv", "range", "--limit", "18446744073709551616"], "--limit", "too large"),
            (["kv", "cas", "k", "v", "--revision", "-1"], "--revision", "not a whole number"),
            (["kv", "txn", "{"], "the transaction", "not JSON", "aspen kv txn --help"),
            (["kv", "txn", '{"when": []}'], "the transaction", "no member `when`"),
            (["kv", "txn", '{"if": [{"key": "k", "vaule": "1"}]}'], "if[0]", "no member `vaule`"),
            (["kv", "txn", '{"if": [{"key": "k"}]}'], "if[0]", "one thing to compare"),
            (["kv", "txn", '{"if": [{"value": "1"}]}'], "if[0]", '"prefix"'),
            (["kv", "txn", '{"if": [{"key": "k", "version": 1, "is": ">="}]}'], "if[0].is"),
            (["kv", "txn", '{"then": [{"put": "k"}]}'], "then[0]", 'needs a "value"'),
            (["kv", "txn", '{"then": [{"txn": {"else": [{"get": 1}]}}]}'], "then[0].txn.else[0].get", "base64"),
            (["kv", "txn", '{"then": [{"erase": "k"}]}'], "then[0]", "no operation `erase`"),
            (["kv", "get", "k", "--timeout", "soon"], "not a duration", "500ms"),
            (["kv", "get", "k", "-o", "xml"], "--output", "table"),
            (["up", "--nodes", "99"], "--nodes", "not in range", "16"),
            (["watch", "--from", "-1"], "--from", "not a whole number", "aspen watch --help"),
            (["dir", "open", "[1]"], "1, which is no name"),
            (["dir", "open", "[1"], "not a JSON array"),
            (["watch", "a", "b"], "b", "aspen watch --help"),
            (["watch", "a"], "no ticket", "$ASPEN_TICKET"),
            (["bench", "kv", "--clients", "0"], "--clients", "aspen bench kv --help"),
            (["bench", "kv"], "nothing to measure", "--nodes 3"),
            (["bench", "kv", "--nodes", "1", "--ticket", "aspen1x"], "--nodes", "one of the two"),
            (["bench", "watch"], "nothing to measure", "--nodes 3"),
            (["bench", "watch", "--nodes", "1", "--ticket", "aspen1x"], "--nodes", "one of the two"),
            (["bench", "watch", "--value-bytes", "15"], "--value-bytes", "aspen bench watch --help"),
            (["bench", "watch", "--watchers", "0"], "--watchers", "aspen bench watch --help"),
            (["node", "--listen", "127.0.0.1:0"], "--dir is required", "aspen node --help"),
            (["node", "--dir", "x", "--listen", "127.0.0.1:0", "--bootstrap", "--join", "t"], "--join", "error"),
        ]
        for arguments, *words in cases:
            with self.subTest(" ".join(arguments)):
                self.assert_fails(aspen(*arguments), 2, *words)

    def test_failures_are_json_when_asked(self):
        for arguments in [["kv", "put", "-o", "json"], ["kv", "put", "--output=json"], ["-ojson", "nope"]]:
            with self.subTest(" ".join(arguments)):
                result = aspen(*arguments)
                self.assert_fails(result, 2)
                error = json.loads(result.stderr)["error"]
                self.assertEqual(sorted(error), ["applied", "code", "hint", "message", "number", "reason", "retryable"])
                self.assertEqual((error["code"], error["number"], error["applied"]), ("USAGE", None, None))

    def test_bad_tickets_name_their_fault(self):
        for ticket, word in [("nonsense", "aspen1"), ("aspen1abc", "base32"), ("@/nowhere", "/nowhere")]:
            with self.subTest(ticket):
                self.assert_fails(aspen("status", "--ticket", ticket), 1, word, "hint")
        error = json.loads(aspen("ticket", "inspect", "aspen1abc", "-o", "json").stderr)["error"]
        self.assertEqual((error["code"], error["number"], error["retryable"]), ("TICKET_INVALID", 8, False))

    def test_nobody_at_the_tickets_addresses(self):
        with Server("up", "-o", "json") as up:
            ticket = json.loads(up.ready)["ticket"]
            up.end()
        began = time.monotonic()
        result = aspen("kv", "put", "k", "v", "--timeout", "1s", "-o", "json", ticket=ticket)
        self.assertLess(time.monotonic() - began, 10)
        self.assert_fails(result, 1)
        error = json.loads(result.stderr)["error"]
        self.assertIn(error["code"], ["UNAVAILABLE", "DEADLINE_EXCEEDED"])
        self.assertEqual((error["retryable"], error["applied"]), (True, "no"))
        self.assertEqual(error["reason"], "unreachable")


class OverUp(Case):
    """One three-node network for all of these; each test has its own keys."""

    @classmethod
    def setUpClass(cls):
        cls.up = Server("up", "--nodes", "3", "-o", "json")
        cls.addClassCleanup(cls.up.__exit__)
        cls.ready = json.loads(cls.up.ready)
        cls.ticket = cls.ready["ticket"]

    def run_aspen(self, *arguments, **options):
        return aspen(*arguments, ticket=self.ticket, **options)

    def run_json(self, *arguments, status=0, **options):
        return self.json_of(self.run_aspen(*arguments, "-o", "json", **options), status)

    def test_ready_line(self):
        self.assertEqual(sorted(self.ready), ["event", "nodes", "ticket"])
        self.assertEqual(len(self.ready["nodes"]), 3)
        for node in self.ready["nodes"]:
            self.assertEqual(sorted(node), ["dir", "listen", "node_id"])
            self.assertEqual(len(node["node_id"]), 52)

    def test_round_trip(self):
        put = self.run_json("kv", "put", "rt", "hello")
        self.assertEqual(sorted(put), ["existed", "key", "key_base64", "previous_revision", "revision"])
        self.assertEqual((put["key"], put["existed"], put["previous_revision"]), ("rt", False, 0))
        got = self.run_json("kv", "get", "rt")
        self.assertEqual(sorted(got), ["create_revision", "key", "key_base64", "lease", "mod_revision", "value",
                                       "value_base64", "version"])  # fmt: skip
        self.assertEqual((got["value"], got["mod_revision"], got["version"]), ("hello", put["revision"], 1))
        again = self.run_json("kv", "put", "rt", "again")
        self.assertEqual((again["existed"], again["previous_revision"]), (True, put["revision"]))
        self.assertGreater(again["revision"], put["revision"])
        self.assertEqual(self.run_json("kv", "get", "rt")["version"], 2)
        gone = self.run_json("kv", "del", "rt")
        self.assertEqual((gone["existed"], gone["previous_revision"]), (True, again["revision"]))
        self.assertFalse(self.run_json("kv", "del", "rt")["existed"])
        self.assert_fails(self.run_aspen("kv", "get", "rt"), 3, "no key `rt`", "NOT_FOUND")

    def test_people_get_sentences(self):
        self.assertRegex(self.run_aspen("kv", "put", "p", "1").stdout.decode(), r"^created at revision \d+\n$")
        self.assertRegex(self.run_aspen("kv", "put", "p", "2").stdout.decode(), r"^replaced at revision \d+\n$")
        self.assertRegex(self.run_aspen("kv", "del", "p").stdout.decode(), r"^deleted at revision \d+\n$")
        self.assertEqual(self.run_aspen("kv", "del", "p").stdout, b"was not there\n")

    def test_values_are_exact_bytes(self):
        for size in [0, 1, 1000, 300_000]:
            value = os.urandom(size)
            with self.subTest(size):
                self.assertEqual(self.run_aspen("kv", "put", "bytes", "-", stdin=value).returncode, 0)
                self.assertEqual(self.run_aspen("kv", "get", "bytes").stdout, value)
                got = self.run_json("kv", "get", "bytes")
                self.assertEqual(base64.b64decode(got["value_base64"]), value)
        self.run_aspen("kv", "put", "bytes", "-", stdin=b"\xff\x00")
        self.assertIsNone(self.run_json("kv", "get", "bytes")["value"])

    def test_where_values_come_from(self):
        with tempfile.NamedTemporaryFile() as file:
            file.write(b"from a file\n")
            file.flush()
            self.run_aspen("kv", "put", "from", "@" + file.name)
        self.assertEqual(self.run_aspen("kv", "get", "from").stdout, b"from a file\n")
        self.run_aspen("kv", "put", "from", "@@home")
        self.assertEqual(self.run_aspen("kv", "get", "from").stdout, b"@home")
        self.run_aspen("kv", "put", "from", "--literal", "@x")
        self.assertEqual(self.run_aspen("kv", "get", "from").stdout, b"@x")
        self.run_aspen("kv", "put", "--", "from", "-5")
        self.assertEqual(self.run_aspen("kv", "get", "from").stdout, b"-5")

    def test_binary_keys(self):
        key = b"bin\x00\xff"
        self.assertEqual(self.run_aspen("kv", "put", "--hex", key.hex(), "v").returncode, 0)
        encoded = base64.b64encode(key).decode()
        got = self.run_json("kv", "get", "--base64", encoded)
        self.assertEqual((got["key"], got["key_base64"], got["value"]), (None, encoded, "v"))
        listed = self.run_aspen("kv", "range", "--hex", "--prefix", b"bin".hex()).stdout.decode()
        self.assertIn("bin\\x00\\xff", listed)

    def test_range(self):
        for i in range(5):
            self.run_aspen("kv", "put", f"r/{i}", f"value {i}")

        def keys(*arguments):
            return [entry["key"] for entry in self.run_json("kv", "range", *arguments)["entries"]]

        everything = [f"r/{i}" for i in range(5)]
        self.assertEqual(keys("--prefix", "r/"), everything)
        self.assertEqual(keys("--prefix", "r/", "--reverse"), everything[::-1])
        self.assertEqual(keys("--start", "r/1", "--end", "r/3"), everything[1:3])
        self.assertEqual(keys("--prefix", "r/", "--limit", "2"), everything[:2])
        self.assertEqual(keys("--prefix", "nobody/"), [])
        document = self.run_json("kv", "range", "--prefix", "r/", "--limit", "2", "--keys-only")
        self.assertEqual(sorted(document), ["count", "entries", "more", "revision"])
        self.assertEqual((document["count"], document["more"]), (2, True))
        self.assertNotIn("value", document["entries"][0])
        table = self.run_aspen("kv", "range", "--prefix", "r/", "--stale")
        lines = table.stdout.decode().splitlines()
        self.assertEqual(lines[0].split(), ["KEY", "VALUE", "REVISION", "VERSION"])
        self.assertEqual([line.split()[0] for line in lines[1:]], everything)
        self.assertEqual(table.stderr, b"5 keys\n")

    def test_counting(self):
        for i in range(3):
            self.run_aspen("kv", "put", f"count/{i}", "v")
        self.assertEqual(self.run_aspen("kv", "range", "--prefix", "count/", "--count").stdout, b"3\n")
        self.assertEqual(self.run_aspen("kv", "range", "--prefix", "count/", "--count", "--limit", "2").stdout, b"2\n")
        document = self.run_json("kv", "range", "--prefix", "none/", "--count")
        self.assertEqual((list(document), document["count"]), (["count", "more", "revision"], 0))

    def test_transactions(self):
        def txn(status=0, **document):
            return self.run_json("kv", "txn", json.dumps(document), status=status)

        free = {"key": "txn/seat", "exists": False}
        take = {"put": "txn/seat", "value": "ada"}
        done = txn(**{"if": [free], "then": [take, {"get": "txn/seat"}]})
        self.assertEqual(list(done), ["succeeded", "revision", "failed_condition", "results"])
        self.assertEqual((done["succeeded"], done["failed_condition"]), (True, None))
        self.assertEqual(done["results"][0], {"existed": False, "previous_revision": 0})
        self.assertEqual(done["results"][1]["entry"]["value"], "ada")
        taken = txn(status=3, **{"if": [free], "then": [take], "else": [{"get": "txn/seat"}]})
        self.assertEqual((taken["succeeded"], taken["failed_condition"]), (False, 0))
        self.assertEqual([result["entry"]["value"] for result in taken["results"]], ["ada"])
        self.assertEqual(self.run_json("kv", "get", "txn/seat")["version"], 1)

        lease = int(self.run_aspen("lease", "grant", "60s").stdout)
        raw = base64.b64encode(b"txn/\xff").decode()
        many = txn(
            **{
                "if": [
                    {"prefix": "txn/", "version": 2, "is": "<"},
                    {"key": "txn/seat", "value": "ad", "is": ">"},
                    {"start": "txn/", "end": "txn0", "unchanged_since": done["revision"]},
                ],
                "then": [
                    {"put": {"base64": raw}, "value": {"base64": "AP8="}, "lease": lease},
                    {"attach": "txn/seat", "lease": lease},
                    {"txn": {"if": [{"key": "txn/seat", "lease": lease}], "then": [{"delete": "txn/seat"}]}},
                    {"range": {"prefix": "txn/", "reverse": True, "limit": 5}},
                    {"delete_range": {"prefix": "txn/"}},
                ],
            }
        )
        put, attached, inner, ranged, deleted = many["results"]
        self.assertEqual((put["existed"], attached["existed"], deleted), (False, True, {"deleted": 1}))
        self.assertEqual((inner["succeeded"], [result["existed"] for result in inner["results"]]), (True, [True]))
        self.assertEqual([entry["value_base64"] for entry in ranged["entries"]], ["AP8="])
        self.assertFalse(ranged["more"])
        said = self.run_aspen("kv", "txn", "-", stdin=b'{"then": [{"put": "txn/a", "value": "1"}, {"get": "txn/a"}]}')
        self.assertRegex(said.stdout.decode(), r"^done at revision \d+\nKEY +VALUE +REVISION +VERSION\ntxn/a +1 +\d+ +1\n$")
        refused = self.run_aspen("kv", "txn", '{"if": [{"key": "txn/a", "value": "2"}]}')
        self.assertEqual((refused.returncode, refused.stdout), (3, b"if[0] does not hold\n"))

    def test_reads_of_the_past(self):
        first = self.run_json("kv", "put", "past", "1")["revision"]
        second = self.run_json("kv", "put", "past", "2")["revision"]
        self.assertEqual(self.run_json("kv", "get", "past", "--revision", str(first))["value"], "1")
        then = self.run_json("kv", "range", "--prefix", "past", "--revision", str(first))
        self.assertEqual([entry["value"] for entry in then["entries"]], ["1"])
        self.assertEqual(self.run_json("kv", "get", "past", "--max-age", "1ms")["value"], "2")
        self.assertEqual(self.run_json("kv", "compact", str(second)), {"oldest_revision": second})
        self.assert_fails(self.run_aspen("kv", "get", "past", "--revision", str(first)), 1, "COMPACTED")
        self.assert_fails(self.run_aspen("kv", "get", "past", "--revision", "-1"), 2, "--revision")
        self.assert_fails(self.run_aspen("kv", "get", "past", "--max-age", "soon"), 2, "--max-age")
        self.assert_fails(self.run_aspen("kv", "compact", str(second + 10**6)), 1, "INVALID_ARGUMENT")

    def test_quota(self):
        self.run_aspen("quota", "set", "q/", "--keys", "2")
        for name in ("1", "2"):
            self.run_aspen("kv", "put", f"q/{name}", "v")
        self.assert_fails(self.run_aspen("kv", "put", "q/3", "v"), 1, "QUOTA_EXCEEDED", "q/")
        self.assertEqual(
            [
                (row["prefix"], row["keys"], row["keys_max"], row["bytes"], row["counting"])
                for row in self.run_json("quota", "list")
            ],
            [("q/", 2, 2, 8, False)],
        )
        table = self.run_aspen("quota", "list").stdout.decode().splitlines()
        self.assertEqual(
            [line.split() for line in table],
            [["PREFIX", "BYTES", "OF", "KEYS", "OF", "STATE"], ["q/", "8", "any", "2", "2", "in", "force"]],
        )
        self.assert_fails(self.run_aspen("quota", "set", "q/", "--keys", "0"), 2, "--keys", "at least 1")
        self.assertFalse(self.run_json("quota", "set", "q/")["bounded"])
        self.assertEqual(self.run_json("quota", "list"), [])
        self.assertEqual(self.run_aspen("kv", "put", "q/3", "v").returncode, 0)

    def test_dir(self):
        prefix = self.run_aspen("dir", "create", "app/users").stdout.decode().strip()
        self.assertTrue(prefix.startswith("fe"), prefix)
        opened = {"name": "users", "prefix_hex": prefix, "created": False}
        self.assertEqual(self.run_json("dir", "open", "app/users"), opened)
        self.assertEqual(self.run_json("dir", "open", "app/users", "--create"), opened)
        self.assert_fails(self.run_aspen("dir", "create", "app/users"), 1, "ALREADY_EXISTS", "/app/users")
        self.assert_fails(self.run_aspen("dir", "open", "app/none"), 3, "NOT_FOUND", "/app/none")
        self.assertTrue(self.run_json("dir", "create", '["app", "a/b"]', "--layer", "queue")["created"])
        self.assert_fails(self.run_aspen("dir", "open", '["app", "a/b"]', "--layer", "log"), 1, "INVALID_ARGUMENT", "queue")
        self.assertEqual([row["name"] for row in self.run_json("dir", "list", "app")], ["a/b", "users"])
        self.assertIn("app", [row["name"] for row in self.run_json("dir", "list")])

        self.run_aspen("kv", "put", "--hex", prefix + "6b", "v")
        self.assertEqual(self.run_json("dir", "move", "app/users", "app/people")["prefix_hex"], prefix)
        table = self.run_aspen("dir", "list", "app").stdout.decode().splitlines()
        self.assertEqual(table[2].split(), ["people", prefix])
        self.assertEqual(self.run_json("kv", "get", "--hex", prefix + "6b")["value"], "v")
        self.assertEqual(self.run_json("dir", "remove", "app/people"), {"removed": True})
        self.assertEqual(self.run_aspen("dir", "remove", "app/people").returncode, 3)
        self.assertEqual(self.run_aspen("kv", "get", "--hex", prefix + "6b").returncode, 3)

    def test_deleting_by_prefix(self):
        for key in ("del/a", "del/b", "del0"):
            self.run_aspen("kv", "put", key, "v")
        self.assertEqual(self.run_aspen("kv", "del", "--prefix", "del/").stdout, b"2 keys deleted\n")
        self.assertEqual(self.run_json("kv", "del", "--prefix", "del/")["deleted"], 0)
        self.assertEqual(self.run_aspen("kv", "get", "del0").stdout, b"v")
        self.assert_fails(self.run_aspen("kv", "del"), 2, "KEY or a --prefix")
        self.assert_fails(self.run_aspen("kv", "del", "--prefix", ""), 2, "every key", "--all")
        self.assert_fails(self.run_aspen("kv", "del", "k", "--prefix", "k"), 2, "KEY or a --prefix")

    def test_index(self):
        for key, value in [("1", {"n": 10, "t": ["b", "a"]}), ("2", {"n": 9.5, "t": "a"}), ("3", {"n": None})]:
            self.run_aspen("kv", "put", f"doc/{key}", json.dumps(value))
        created = self.run_json("index", "create", "by-tag", "doc/", "json:/t")
        self.assertEqual(created["name"], "by-tag")
        self.run_aspen("index", "create", "by-n", "doc/", "number:/n")

        def built():
            return [(index["name"], index["state"]) for index in self.run_json("index", "list")]

        deadline = time.monotonic() + 20
        while built() != [("by-tag", "ready"), ("by-n", "ready")] and time.monotonic() < deadline:
            time.sleep(0.05)

        def found(*arguments):
            document = self.run_json("index", "scan", *arguments)
            return [(entry["indexed"], entry["key"]) for entry in document["entries"]]

        self.assertEqual(found("by-tag"), [("a", "doc/1"), ("a", "doc/2"), ("b", "doc/1")])
        self.assertEqual(found("by-tag", "--value", "a", "--reverse"), [("a", "doc/2"), ("a", "doc/1")])
        self.assertEqual(found("by-tag", "--limit", "1"), [("a", "doc/1")])
        self.assertEqual(found("by-n"), [(9.5, "doc/2"), (10.0, "doc/1")])
        self.assertEqual(found("by-n", "--start", "9.6"), [(10.0, "doc/1")])
        self.assertEqual(found("by-n", "--value", "10"), [(10.0, "doc/1")])  # an integer finds it, too
        self.assertEqual(found("by-n", "--end", "10"), [(9.5, "doc/2")])
        table = self.run_aspen("index", "scan", "by-tag", "--keys-only", "--start", '"b"').stdout.decode().split()
        self.assertEqual(table, ["INDEXED", "KEY", "b", "doc/1"])
        again = self.run_aspen("index", "create", "by-n", "", "value")
        self.assert_fails(again, 1, "ALREADY_EXISTS", "drop it")
        wrong = self.run_aspen("index", "create", "x", "", "xml:/a")
        self.assert_fails(wrong, 1, "json:POINTER")
        for name in ("by-tag", "by-n"):
            self.assertEqual(self.run_aspen("index", "drop", name).returncode, 0)
        self.assert_fails(self.run_aspen("index", "scan", "by-n"), 3, "NOT_FOUND", "by-n")

    def test_range_of_many_pages(self):
        value = os.urandom(700_000)  # a reply holds 4 MiB
        for i in range(8):
            self.run_aspen("kv", "put", f"big/{i}", "-", stdin=value)
        document = self.run_json("kv", "range", "--prefix", "big/", "--timeout", "60s")
        self.assertEqual([entry["key"] for entry in document["entries"]], [f"big/{i}" for i in range(8)])
        self.assertTrue(all(base64.b64decode(entry["value_base64"]) == value for entry in document["entries"]))
        self.assertFalse(document["more"])

    def test_compare_and_swap(self):
        def cas(*arguments, status=0):
            return self.run_json("kv", "cas", "c", *arguments, status=status)

        first = cas("1", "--absent")
        self.assertEqual(sorted(first), ["current", "key", "key_base64", "revision", "succeeded"])
        self.assertTrue(first["succeeded"])
        refused = cas("9", "--absent", status=3)
        self.assertEqual((refused["succeeded"], refused["revision"]), (False, None))
        self.assertEqual((refused["current"]["value"], refused["current"]["mod_revision"]), ("1", first["revision"]))
        self.assertTrue(cas("2", "--expect", "1")["succeeded"])
        self.assertFalse(cas("3", "--expect", "1", status=3)["succeeded"])
        second = self.run_json("kv", "get", "c")
        self.assertTrue(cas("3", "--revision", str(second["mod_revision"]))["succeeded"])
        self.assertFalse(cas("4", "--revision", str(second["mod_revision"]), status=3)["succeeded"])
        self.assertTrue(cas("4", "--present")["succeeded"])
        self.run_aspen("kv", "del", "c")
        self.assertIsNone(cas("5", "--present", status=3)["current"])
        said = self.run_aspen("kv", "cas", "c", "5", "--present")
        self.assertEqual((said.returncode, said.stdout), (3, b"not swapped: the key is absent\n"))

    def test_watch(self):
        watch = Server("watch", "w/", "-o", "json", "--previous", "--ticket", self.ticket)
        self.addCleanup(watch.__exit__)
        self.assertEqual(json.loads(watch.ready)["event"], "watching")
        put = self.run_json("kv", "put", "w/a", "1")
        self.run_aspen("kv", "put", "elsewhere", "1")
        self.run_aspen("kv", "put", "w/a", "2")
        gone = self.run_json("kv", "del", "w/a")
        told = [json.loads(watch.process.stdout.readline()) for _ in range(3)]
        self.assertEqual(list(told[0]), ["event", "revision", "key", "key_base64", "value", "value_base64",
                                         "create_revision", "mod_revision", "version", "lease", "previous"])  # fmt: skip
        self.assertEqual([line["event"] for line in told], ["put", "put", "delete"])
        self.assertEqual((told[0]["key"], told[0]["value"], told[0]["previous"]), ("w/a", "1", None))
        self.assertEqual((told[0]["revision"], told[2]["revision"]), (put["revision"], gone["revision"]))
        self.assertEqual([line["previous"]["value"] for line in told[1:]], ["1", "2"])
        self.assertEqual(watch.end(), (0, ""))
        # The past, as far as it was asked for, and no further.
        result = self.run_aspen("watch", "w/", "--from", str(put["revision"]), "--count", "3")
        lines = result.stdout.decode().splitlines()
        self.assertEqual([line.split()[1:] for line in lines],
                         [["put", "w/a", "1"], ["put", "w/a", "2"], ["delete", "w/a"]])  # fmt: skip
        self.assertRegex(result.stderr.decode(), r"^watching from after revision \d+; Ctrl-C ends it\n$")
        self.assertEqual(self.run_aspen("watch", "w/", "--for", "100ms").returncode, 0)

    def test_watch_ends_with_its_reader(self):
        watch = subprocess.Popen([ASPEN, "watch", "w2/", "-o", "json", "--ticket", self.ticket],
                                 stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE)  # fmt: skip
        self.addCleanup(watch.kill)
        self.addCleanup(watch.stderr.close)
        self.assertIn(b"watching", watch.stdout.readline())
        watch.stdout.close()
        self.run_aspen("kv", "put", "w2/a", "1")
        self.assertEqual(watch.wait(timeout=SECONDS_MAX), 1)
        self.assertRegex(watch.stderr.read(), b"(?s)cannot write.*standard output has ended")

    def test_leases(self):
        lease = self.run_aspen("lease", "grant", "60s").stdout.decode().strip()
        for key in ("l/a", "l/b"):
            self.assertEqual(self.run_aspen("kv", "put", key, "v", "--lease", lease).returncode, 0)
        info = self.run_json("lease", "info", lease)
        self.assertEqual((info["lease"], info["ttl_ns"], info["keys"]), (int(lease), 60 * 10**9, 2))
        self.assertEqual(self.run_json("kv", "get", "l/a")["lease"], int(lease))
        self.assertEqual(self.run_json("kv", "range", "--prefix", "l/")["entries"][1]["lease"], int(lease))
        # A missing lease is no answer about the condition.
        take = '{"if": [{"key": "l/lock", "exists": false}], "then": [{"put": "l/lock", "value": "me", "lease": 77}]}'
        self.assertEqual(self.run_aspen("kv", "txn", take).returncode, 1)
        self.assertEqual(self.run_aspen("kv", "put", "l/lock", "me", "--lease", "77").returncode, 1)
        self.assertEqual([attached["key"] for attached in info["attached"]], ["l/a", "l/b"])
        self.assertLessEqual(info["remaining_ns"], 60 * 10**9)
        self.assertIn("l/a", self.run_aspen("lease", "info", lease).stdout.decode())
        self.run_aspen("kv", "put", "l/c", "kept")
        self.assertRegex(self.run_aspen("lease", "attach", lease, "l/c").stdout, rb"^attached at revision \d+\n$")
        self.assertEqual(self.run_json("lease", "info", lease)["keys"], 3)
        self.assertRegex(self.run_aspen("lease", "attach", "0", "l/c").stdout, rb"^detached at revision \d+\n$")
        self.assertEqual(self.run_aspen("kv", "get", "l/c").stdout, b"kept")
        self.assert_fails(self.run_aspen("lease", "attach", lease, "l/none"), 3, "no key `l/none`")
        self.assertEqual(self.run_json("lease", "keep-alive", lease)["remaining_ns"], 60 * 10**9)
        self.assertEqual([one["lease"] for one in self.run_json("lease", "list")["leases"]], [int(lease)])
        self.assertEqual(self.run_aspen("lease", "list").stderr, b"1 lease\n")
        self.assertEqual(self.run_json("lease", "revoke", lease)["keys"], 2)
        self.assertEqual(self.run_aspen("kv", "get", "l/a").returncode, 3)
        for command in ("info", "revoke", "keep-alive"):
            self.assert_fails(self.run_aspen("lease", command, lease), 3, f"lease {lease}", "NOT_FOUND")
        self.assert_fails(self.run_aspen("kv", "put", "l/a", "v", "--lease", lease), 1, f"lease {lease}")
        self.assert_fails(self.run_aspen("lease", "grant", "1ms"), 1, "0.1 s", "INVALID_ARGUMENT")
        self.assert_fails(self.run_aspen("lease", "grant", "soon"), 2, "soon")

    def test_a_lock_goes_with_its_lease(self):
        lease = self.run_aspen("lease", "grant", "60s").stdout.decode().strip()
        take = ["kv", "cas", "leased-lock", "me", "--absent", "--lease", lease]
        self.assertEqual(self.run_aspen(*take).returncode, 0)
        self.assertEqual(self.run_json("kv", "get", "leased-lock")["lease"], int(lease))
        self.run_aspen("lease", "revoke", lease)
        self.assert_fails(self.run_aspen(*take), 1, "NOT_FOUND", lease)

    def test_a_lease_runs_out(self):
        lease = self.run_aspen("lease", "grant", "2s").stdout.decode().strip()
        self.run_aspen("kv", "put", "out", "v", "--lease", lease)
        self.assertEqual(self.run_aspen("kv", "get", "out").returncode, 0)
        with Server("lease", "keep-alive", lease, "--run", "--ticket", self.ticket) as keeper:
            self.assertRegex(keeper.ready.decode(), r"^lasts 2.000 s\n$")
            time.sleep(3)
            self.assertEqual(self.run_aspen("kv", "get", "out").returncode, 0)
        deadline = time.monotonic() + 20
        while self.run_aspen("kv", "get", "out").returncode == 0:
            self.assertLess(time.monotonic(), deadline)

    def test_limits_name_the_limit(self):
        result = self.run_aspen("kv", "put", "k" * 5000, "v")
        self.assert_fails(result, 1, "LIMIT_EXCEEDED", "4096", "applied", "no: nothing was changed")
        result = self.run_aspen("kv", "put", "k", "-", stdin=bytes(4 * 1024 * 1024 + 1))
        self.assert_fails(result, 1, "LIMIT_EXCEEDED", "4194304")
        error = json.loads(self.run_aspen("kv", "put", "k" * 5000, "v", "-o", "json").stderr)["error"]
        self.assertEqual(error["applied"], "no")
        result = self.run_aspen("kv", "put", "", "v")
        self.assert_fails(result, 1, "INVALID_ARGUMENT")

    def test_status(self):
        document = self.run_json("status")
        for name in ["node_id", "network_id", "leader", "term", "commit", "applied", "members"]:
            self.assertIn(name, document)
        self.assertEqual({member["node_id"] for member in document["members"]},
                         {node["node_id"] for node in self.ready["nodes"]})  # fmt: skip
        self.assertEqual(sum(member["leader"] for member in document["members"]), 1)
        table = self.run_aspen("status").stdout.decode()
        self.assertEqual(table.count("127.0.0.1:"), 3)
        self.assertRegex(table, r"MEMBER +ADDRESS +ROLE +REACHABLE +LAG +RELEASE")

    def test_status_has_the_release_of_every_member(self):
        own = self.json_of(aspen("version", "-o", "json"))
        deadline = time.monotonic() + SECONDS_MAX
        while not all(member["release"] for member in self.run_json("status")["members"]):
            self.assertLess(time.monotonic(), deadline)
        self.assertEqual(self.run_aspen("status").stdout.decode().count(f"{own['version']}+{own['commit']}"), 3)

    def test_ticket_inspect(self):
        document = self.json_of(aspen("ticket", "inspect", self.ticket, "-o", "json"))
        for name in ["network_id", "peers", "roles", "not_after_unix_ns"]:
            self.assertIn(name, document)
        self.assertEqual({peer["node_id"] for peer in document["peers"]},
                         {node["node_id"] for node in self.ready["nodes"]})  # fmt: skip
        self.assertIn(document["network_id"], aspen("ticket", "inspect", ticket=self.ticket).stdout.decode())

    def test_a_ticket_with_permissions(self):
        made = self.run_aspen("ticket", "create", "--allow", "kv-write:in/", "--allow", "call").stdout.decode().strip()
        self.assertIn("kv-write:in/ call", aspen("ticket", "inspect", made).stdout.decode())
        self.assertEqual(aspen("kv", "put", "in/k", "v", ticket=made).returncode, 0)
        self.assertIn(b"lacks the permission kv-read", aspen("kv", "get", "in/k", ticket=made).stderr)
        self.assertIn(b"lacks the permission invite", aspen("ticket", "create", ticket=made).stderr)
        for empty in ["", "[]", "{}"]:
            self.assertNotEqual(aspen("ticket", "create", "--allow", empty, ticket=self.ticket).returncode, 0)
        made = self.run_aspen("ticket", "create", "--prefix", "").stdout.decode().strip()
        self.assertEqual(self.json_of(aspen("ticket", "inspect", made, "-o", "json"))["roles"], ["client"])

    def test_a_ticket_for_less(self):
        made = self.run_aspen("ticket", "create", "--prefix", "app/", "--valid", "1h").stdout.decode().strip()
        document = self.json_of(aspen("ticket", "inspect", made, "-o", "json"))
        self.assertEqual((document["roles"], document["prefix_hex"]), (["client"], b"app/".hex()))
        self.assertEqual(len(document["peers"]), 3)
        self.assertLessEqual(document["not_after_unix_ns"], (time.time() + 3600) * 1e9)
        self.assertIn("that start with app/", aspen("ticket", "inspect", made).stdout.decode())
        self.assertEqual(aspen("kv", "put", "app/k", "v", ticket=made).returncode, 0)
        self.assert_fails(aspen("kv", "put", "k", "v", ticket=made), 1, "PERMISSION_DENIED")
        self.assert_fails(aspen("ticket", "create", "--role", "member", ticket=made), 1, "PERMISSION_DENIED")
        with tempfile.TemporaryDirectory() as empty:
            self.assert_fails(aspen("backup", empty, ticket=made), 1, "PERMISSION_DENIED", "of all keys")
        self.assertTrue(self.run_json("ticket", "create", "--role", "client")["ticket"].startswith("aspen1"))

    def test_an_expired_ticket_can_be_read(self):
        made = self.run_aspen("ticket", "create", "--valid", "1ms").stdout.decode().strip()
        self.assertEqual(self.json_of(aspen("ticket", "inspect", made, "-o", "json"), 3)["roles"], ["client"])
        said = aspen("ticket", "inspect", made)
        self.assertEqual((said.returncode, said.stderr), (3, b""))
        self.assertIn("which has passed", said.stdout.decode())

    def test_ticket_from_a_file(self):
        with tempfile.NamedTemporaryFile("w") as file:
            file.write(self.ticket + "\n")
            file.flush()
            self.json_of(aspen("status", "-o", "json", "--ticket", "@" + file.name))

    def test_bench_on_a_running_network(self):
        before = self.run_json("kv", "range", "--prefix", "bench/")["count"]
        document = self.run_json("bench", "kv", "--clients", "4", "--seconds", "0.5", "--warm-up", "0",
                                 "--read-ratio", "0.5", "--keys", "100", "--value-bytes", "32")  # fmt: skip
        self.assertEqual(list(document), ["bench", "work", "nodes", "clients", "value_bytes", "read_ratio",
                                          "stale", "durable", "encrypted", "ops", "ops_all", "failed",
                                          "longest_gap_us", "seconds", "ops_per_s", "p50_us", "p99_us",
                                          "p999_us"])  # fmt: skip
        self.assertEqual((document["bench"], document["nodes"], document["clients"]), ("kv", 3, 4))
        self.assertGreater(document["ops"], 0)
        self.assertAlmostEqual(document["ops_per_s"], document["ops"] / document["seconds"], delta=1)
        self.assertLessEqual(document["p50_us"], document["p99_us"])
        self.assertEqual(self.run_json("kv", "range", "--prefix", "bench/")["count"], before)

    def test_bench_of_watches(self):
        before = self.run_json("kv", "range", "--prefix", "bench/")["count"]
        for more in [[], ["--unpaced"]]:
            document = self.run_json("bench", "watch", "--watchers", "5", "--clients", "3", "--seconds", "3",
                                     "--warm-up", "0", "--value-bytes", "16", *more)  # fmt: skip
            self.assertEqual(list(document), ["bench", "nodes", "watchers", "clients", "value_bytes", "unpaced",
                                              "durable", "encrypted", "ops", "ops_all", "seconds", "ops_per_s",
                                              "p50_us", "p99_us", "p999_us"])  # fmt: skip
            self.assertEqual((document["bench"], document["watchers"], document["clients"]), ("watch", 5, 3))
            self.assertEqual(document["unpaced"], bool(more))
            self.assertGreater(document["ops"], 0)
            self.assertLessEqual(document["p50_us"], document["p99_us"])
            if not more:
                self.assertEqual(document["ops_all"] % 5, 0)  # every put was told by every watch
        self.assertEqual(self.run_json("kv", "range", "--prefix", "bench/")["count"], before)
        table = self.run_aspen("bench", "watch", "--seconds", "0.2", "--warm-up", "0").stdout.decode()
        self.assertRegex(table, r"EVENTS +SECONDS +EVENTS/S +P50 US +P99 US +P99.9 US")

    def test_bench_of_keys_that_stay(self):
        shared = ["bench", "kv", "--clients", "2", "--seconds", "0.2", "--warm-up", "0", "--value-bytes", "16",
                  "--keys", "1000", "--prefix", "kept"]  # fmt: skip
        self.assertEqual(self.run_json(*shared, "--fill", "--read-ratio", "1", "--stale")["stale"], True)
        self.assertEqual(self.run_json("kv", "range", "--prefix", "bench/kept/")["count"], 1000)
        for work in ["txn", "range"]:
            document = self.run_json(*shared, "--work", work)
            self.assertEqual((document["work"], document["failed"]), (work, 0))
            self.assertGreater(document["ops"], 0)
            self.assertLess(document["longest_gap_us"], 200_001)
        self.assertEqual(self.run_json("kv", "range", "--prefix", "bench/kept/")["count"], 1000)
        # A transaction or a range that found less than it should is no result.
        for work in ["txn", "range"]:
            result = self.run_aspen(*shared[:-1], "empty", "--work", work)
            self.assertEqual(result.returncode, 1)
            self.assertIn(b"so this is no result", result.stderr)


if __name__ == "__main__":
    unittest.main(verbosity=1)
