"""Logs, blobs, repositories, channels and trust, in a chain of three clusters."""

import json
import os
import subprocess
import unittest

from chain_case import ChainCase
from layer_case import until


class Kinds(ChainCase):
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
        self.assertEqual(c.log("orders"), a.log("orders"))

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

    def test_a_ring_of_channels_delivers_each_message_once(self):
        sites = self.a, self.b, self.c
        for source, site in zip(sites, sites[1:] + sites[:1], strict=True):
            site.mirror("news", source, "--channel", "news/>" if site is self.b else "news/*")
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


if __name__ == "__main__":
    unittest.main()
