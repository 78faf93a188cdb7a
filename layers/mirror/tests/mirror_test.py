"""Keys, signatures, documents and permissions, in a chain of three clusters."""

import json
import unittest
from pathlib import Path

from chain_case import ChainCase
from cli_case import ASPEN
from layer_case import until

LIBRARIES = Path(ASPEN).parents[1] / "lib"


class Chain(ChainCase):
    def test_keys_arrive_with_deletions_and_expiries_and_other_writes_are_refused_or_undone(self):
        a, b, c = self.a, self.b, self.c
        a.write({"k/1": "one", "k/2": "", "k/": "bare", "other": "private"})
        self.chain("keys", "--prefix", "k/")
        c.mirror("renamed", a, "--prefix", "k/", "--into", "from-a/")
        lease = a.json("lease", "grant", "1h")["lease"]
        a.ok("kv", "put", "k/leased", "x", "--lease", lease)
        until(lambda: c.keys("k/") == {"1": "one", "2": "", "": "bare", "leased": "x"})
        a.ok("lease", "revoke", lease)
        a.ok("kv", "put", "k/brief", "x", "--ttl", "300ms")
        a.write({"k/1": None, "k/2": "two"})
        expected = {"2": "two", "": "bare"}
        until(lambda: a.keys("k/") == c.keys("k/") == c.keys("from-a/") == expected)
        self.assertEqual(c.keys("other"), {})
        self.assertEqual((b.report("keys")["comparisons"], c.report("keys")["path"]), (1, [a.id, b.id]))

        for words in ("put", "k/2", "mine"), ("remove", "--prefix", "k"):
            self.assertIn(b"read-only", c.run("kv", *words).stderr)
        c.ok("mirror", "remove", "renamed")
        c.write({"from-a/2": "mine"})
        c.ok("kv", "protect", "k/", "")
        c.write({"k/2": "mine", "k/new": "mine", "k/": None})
        until(lambda: c.keys("k/") == expected and c.report("keys")["repairs"] == 1)

        self.assertEqual(c.synced("keys")["problem"], "")
        self.assertRegex(c.ok("mirror", "list"), rf"keys +keys +k/ +{a.id[:8]} +following +[\d.]+s +0 +[\d.]+s ago")
        self.assertIn('aspen_mirror_lag_seconds{mirror="keys"} ', c.ok("mirror", "list", "-o", "prometheus"))
        self.assertRegex(c.ok("metrics"), r"aspen_plugins_mirror_last_contact_max_seconds\{")
        self.assertEqual(c.run("mirror", "health", "--lag-max", "1ms").returncode, 1)

    def test_outages_transfer_only_the_differences(self):
        a, b = self.a, self.b
        a.write({f"o/{n:04}": "v" * 200 for n in range(2000)})
        b.mirror("outage", a, "--prefix", "o/")
        until(lambda: b.report("outage")["position"])
        for long, comparisons in (False, 1), (True, 2):
            self.stop_middle()
            before = b.report("outage")["received_bytes"]
            a.write({f"o/000{comparisons}": None, "o/1000": str(long), f"o/new{long}": "x"})
            if long:
                a.forget_history()
            self.start_middle()
            after = b.synced("outage")
            self.assertEqual(b.keys("o/"), a.keys("o/"))
            self.assertEqual(after["comparisons"], comparisons)
            self.assertLess(after["received_bytes"] - before, 2000 * 200 / 20)

    def test_the_third_refuses_what_the_middle_changed(self):
        a, b, c = self.a, self.b, self.c
        a.write({"t/price": "10"})
        a.append("t-log", ["true"])
        b.mirror("t", a, "--prefix", "t/")
        b.mirror("t-log", a, "--event-log", "t-log")
        until(lambda: b.report("t")["position"] and b.report("t-log")["position"])
        self.stop_middle()
        b.ok("kv", "protect", "t/", "")
        b.write({"t/price": "1"})
        b.ok("log", "remove", "t-log")
        b.append("t-log", ["forged"])
        key = "mirror/state/t-log/position"
        position = json.loads(b.ok("kv", "get", key)) | {"log": b.json("log", "info", "t-log")["id"]}
        b.write({key: json.dumps(position)})

        c.mirror("t", b, "--prefix", "t/", "--origin", a.id)
        c.mirror("t-log", b, "--event-log", "t-log", "--origin", a.id)
        c.mirror("unnamed", b, "--prefix", "t/", "--into", "u/")
        b.write({"own/price": "1"})
        c.mirror("posing", b, "--prefix", "own/", "--origin", a.id)
        c.until("t", "stopped", "does not match the signature of its origin")
        c.until("t-log", "stopped", "do not match the signature of their origin")
        c.until("unnamed", "stopped", f"the source mirrors it from the cluster {a.id}")
        c.until("posing", "stopped", f"signed by the cluster {b.id}")
        self.assertEqual((c.keys("t/"), c.keys("u/"), c.keys("own/"), c.records("t-log")), ({}, {}, {}, []))
        self.assertEqual(c.run("mirror", "wait", "t").returncode, 3)

        self.start_middle()
        until(lambda: b.keys("t/") == {"price": "10"})
        c.ok("mirror", "resume", "t")
        until(lambda: c.keys("t/") == {"price": "10"})

    @unittest.skipUnless((LIBRARIES / "aspen-docs.so").exists(), "the documents layer is not built")
    def test_edits_in_two_clusters_at_once_converge(self):
        a, b = self.a, self.b

        def value(site, name="team/plan"):
            done = site.run("doc", "get", name, "--json")
            return json.loads(done.stdout) if done.returncode == 0 else None

        a.ok("doc", "set", "team/plan", "/title", '"plan"')
        a.ok("doc", "set", "private", "/title", '"secret"')
        b.mirror("docs", a, "--docs", "team/")
        until(lambda: value(b) == {"title": "plan"})
        self.stop_middle()
        for site, who in (a, "ada"), (b, "bob"):
            site.ok("doc", "set", "team/plan", f"/{who}", "1")
            site.ok("doc", "set", "team/plan", "/title", f'"{who}"')
        a.mirror("docs", b, "--docs", "team/")
        self.start_middle()
        until(lambda: value(a) == value(b) and value(a).keys() == {"title", "ada", "bob"})
        self.assertEqual(*(site.json("doc", "info", "team/plan")["heads"] for site in (a, b)))
        self.assertIsNone(value(b, "private"))
        a.synced("docs")
        a.ok("docs", "delete", '{"name": "team/plan"}')
        until(lambda: value(b) is None)

    def test_a_ticket_gives_no_more_than_it_names(self):
        a, b = self.a, self.b
        a.write({"open/1": "1", "closed/1": "1"})
        b.mirror("narrow", a, "--prefix", "open/")
        key = "mirror/config/mirrors/narrow"
        until(lambda: b.keys("open/"))
        b.write({key: b.ok("kv", "get", key).replace("open/", "closed/")})
        b.until("narrow", "stopped", "the source's ticket lacks `kv-read:closed/")
        self.assertEqual(b.keys("closed/"), {})
        viewer = b.restricted("kv-read:mirror/.plugin", "kv-read:mirror/config/", "kv-read:mirror/status/")
        self.assertNotIn("aspen1", b.ok("mirror", "list", "-o", "json", ticket=viewer))
        self.assertIn(b"PERMISSION_DENIED", b.run("mirror", "remove", "narrow", "-o", "json", ticket=viewer).stderr)

    def test_a_team_without_admin_adds_and_removes_a_mirror(self):
        a, b = self.a, self.b
        team = b.restricted(*(f"kv-{verb}:{prefix}" for verb in ("read", "write") for prefix in ("mirror/", "w/")))
        b.ok("mirror", "add", "w", "--from", a.export("--prefix", "w/"), "--prefix", "w/", ticket=team)
        b.ok("mirror", "remove", "w", ticket=team)
        b.mirror("w", a, "--prefix", "w/")
        self.assertIn(b"admin", b.run("mirror", "remove", "w", ticket=team).stderr)
        self.assertTrue(b.report("w")["protects"])

    def test_bad_definitions_are_refused(self):
        a, b = self.a, self.b
        b.write({"used/1": "kept"})
        ticket = a.export("--prefix", "used/", "--prefix", "x/")
        b.ok("mirror", "add", "x", "--from", ticket, "--prefix", "x/")
        for words, cause in (
            (("x", "--prefix", "x/", "--into", "y/"), "exists already"),
            (("y", "--prefix", "x/sub/"), "writes `x/` already"),
            (("y", "--prefix", "used/"), "would delete"),
            (("y", "--prefix", "x/", "--into", "mirr"), "secret key"),
            (("y", "--prefix", "z/"), "lacks `kv-read:z/"),
            (("y", "--prefix", "x/", "--into", "y/", "--origin", a.id), "not trusted"),
            (("y", "--prefix", "x/", "--event-log", "x"), "exactly one"),
            (("a/b", "--prefix", "x/"), "letters, digits"),
        ):
            done = b.run("mirror", "add", *words, "--from", ticket)
            self.assertIn(cause, done.stderr.decode())
        self.assertIn(b"own", b.run("mirror", "add", "y", "--from", b.ticket, "--prefix", "y/").stderr)
        self.assertIn(b"secret key", a.run("mirror", "ticket", "--prefix", "m").stderr)
        self.assertEqual(b.keys("used/"), {"1": "kept"})


if __name__ == "__main__":
    unittest.main()
