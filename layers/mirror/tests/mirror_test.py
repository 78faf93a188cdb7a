"""Every kind of mirror, in a chain of three clusters that the cases share."""

import json
import os
import subprocess
import unittest
from pathlib import Path

from cli_case import ASPEN
from layer_case import until
from sites import Site

LIBRARIES = Path(ASPEN).parents[1] / "lib"


class Chain(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.a, cls.b, cls.c = (cls.enterClassContext(Site()) for _ in range(3))
        cls.a.runner(), cls.b.runner("--no-pull"), cls.c.runner()
        cls.puller = cls.b.runner("--no-serve")
        cls.c.ok("mirror", "trust", cls.a.id)

    def tearDown(self):
        for site in self.a, self.b, self.c:
            for name in site.keys("mirror/config/mirrors/"):
                site.ok("mirror", "remove", name)

    def chain(self, name, kind, of):
        self.b.mirror(name, self.a, kind, of)
        self.c.mirror(name, self.b, kind, of, "--origin", self.a.id)

    def stop_middle(self):
        self.assertEqual(self.puller.end(), 0)

    def start_middle(self):
        type(self).puller = self.b.runner("--no-serve")

    def test_keys_arrive_with_deletions_and_expiries_and_other_writes_are_undone(self):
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

    def test_a_log_keeps_its_order_follows_trims_and_stops_when_it_is_recreated(self):
        a, b, c = self.a, self.b, self.c
        records = [f"{n:0300}" for n in range(2000)]
        a.append("orders", records[:1000])
        a.ok("log", "trim", "orders", 5)
        b.mirror("log", a, "--event-log", "orders")
        until(lambda: b.report("log")["position"] == 1000)
        a.append("orders", records[1000:])
        a.ok("log", "trim", "orders", 700)
        until(lambda: b.records("orders") == records[700:])
        c.mirror("log", b, "--event-log", "orders", "--origin", a.id)
        a.append("orders", ["last"])
        until(lambda: c.records("orders") == [*records[700:], "last"])
        until(lambda: c.report("log")["shift"] == 700)

        c.append("orders", ["mine"])
        a.ok("log", "remove", "orders")
        a.append("orders", ["anew"] * 3000)
        b.until("log", "stopped", "the source's log was deleted or recreated")
        self.assertEqual(b.records("orders")[-1], "last")
        b.ok("mirror", "resume", "log", "--resync")
        c.until("log", "stopped", "--resync")
        until(lambda: b.records("orders") == ["anew"] * 3000)

    def test_blobs_arrive_and_lose_their_pins_and_a_missing_one_counts_as_lag(self):
        a, b, c = self.a, self.b, self.c
        big = os.urandom(2_500_000)
        digest = a.ok("blob", "put", "--pin", "models/big", stdin=big).strip()
        a.ok("blob", "put", "--pin", "private/x", stdin=b"private")
        copy = a.members[0].directory / "node/blobs" / digest
        with copy.open("r+b") as file:
            file.write(bytes(100))
        self.chain("blobs", "--blobs", "models/")
        self.assertEqual(b.until("blobs", "retrying", f"cannot copy the blob {digest}")["behind"], 1)
        self.stop_middle()
        self.start_middle()
        a.ok("blob", "put", "--pin", "models/big", stdin=big)
        until(lambda: c.run("blob", "get", digest).stdout == big)
        self.assertEqual([each["pins"] for each in c.json("blob", "list")["blobs"] if each["size"] == 7], [])
        until(lambda: c.report("blobs")["position"])
        a.ok("blob", "unpin", digest, "models/big")
        until(lambda: "models/big" not in c.ok("blob", "list", digest, "-o", "json"))

    def test_a_repository_can_be_cloned_from_the_third(self):
        a, c = self.a, self.c
        work = a.folder / "work"

        def git(site, *words):
            command = ["git", "-c", "user.name=A", "-c", "user.email=a@example.org", *map(str, words)]
            return subprocess.run(command, env=site.environment(), capture_output=True, text=True).stdout.strip()

        def push(message):
            git(a, "-C", work, "commit", "--allow-empty", "-m", message)
            git(a, "-C", work, "push", "aspen://hello", "HEAD:refs/heads/main")
            head = git(a, "-C", work, "rev-parse", "HEAD")
            until(lambda: c.keys("forge/hello/refs/heads/main") == {"": head})

        a.ok("repo", "create", "hello")
        git(a, "init", work)
        self.chain("repo", "--repo", "hello")
        push("first")
        push("second")
        git(c, "clone", "aspen://hello", c.folder / "clone")
        self.assertEqual(git(c, "-C", c.folder / "clone", "log", "--format=%s"), "second\nfirst")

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

    def test_a_ring_of_channels_delivers_each_message_once(self):
        sites = self.a, self.b, self.c
        for source, site in zip(sites, sites[1:] + sites[:1], strict=True):
            site.mirror("news", source, "--channel", "news/>")
        listeners = [site.start("sub", "news/>", "-o", "json") for site in sites]
        for site, listener in zip(sites, listeners, strict=True):
            site.until("news", "following")
            until(listener.errors)  # it says that it has subscribed
        for number, site in enumerate([*sites, self.a]):
            site.ok("pub", "news/today", number)
            self.assertEqual([json.loads(each.line())["data"] for each in listeners], [str(number)] * 3)

    def test_trust_blocks_and_loops(self):
        a, b, c = self.a, self.b, self.c
        a.write({"p/1": "1"})
        self.chain("p", "--prefix", "p/")
        until(lambda: c.keys("p/"))
        a.ok("mirror", "trust", a.id)
        a.mirror("loop", c, "--prefix", "p/", "--into", "back/", "--origin", a.id)
        a.until("loop", "stopped", "this would be a loop")
        for site, verb, whom, cause in (
            (c, "block", b, f"the cluster {b.id} is blocked"),
            (c, "forget", a, "the origin is not trusted"),
            (b, "block", c, "the source has blocked this cluster"),
        ):
            site.ok("mirror", verb, whom.id.upper())
            c.until("p", "stopped", cause)
            site.ok("mirror", "trust", whom.id)
        a.write({"p/2": "2"})
        until(lambda: c.keys("p/") == {"1": "1", "2": "2"})

    def test_a_ticket_gives_no_more_than_it_names(self):
        a, b = self.a, self.b
        a.write({"open/1": "1", "closed/1": "1"})
        b.mirror("narrow", a, "--prefix", "open/")
        key = "mirror/config/mirrors/narrow"
        until(lambda: b.keys("open/"))
        b.write({key: b.ok("kv", "get", key).replace("open/", "closed/")})
        b.until("narrow", "stopped", "the source's ticket lacks `kv-read:closed/`")
        self.assertEqual(b.keys("closed/"), {})
        viewer = b.restricted("kv-read:mirror/.plugin", "kv-read:mirror/config/", "kv-read:mirror/status/")
        self.assertNotIn("aspen1", b.ok("mirror", "list", "-o", "json", ticket=viewer))
        self.assertIn(b"PERMISSION_DENIED", b.run("mirror", "remove", "narrow", "-o", "json", ticket=viewer).stderr)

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
            (("y", "--prefix", "z/"), "lacks `kv-read:z/`"),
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
