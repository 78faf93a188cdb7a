"""What a promotion hands over or refuses, and what a replacement keeps."""

import json
import time
import unittest

from chain_case import ChainCase
from layer_case import in_store, until
from sites import Site


class Promotion(ChainCase):
    def test_expiries_cursors_and_retention_pass_a_chain(self) -> None:
        a, c = self.a, self.c
        a.ok("log", "create", "kept", "--age-max", "30d")
        a.append("kept", list("abcd"))
        a.ok("log", "trim", "kept", 1)
        lease, longest = a.json("lease", "grant", "1h")["lease"], "k" * 4094
        for key in "1", "2", longest:
            a.ok("kv", "put", f"e/{key}", "v", "--lease", lease)
        self.chain("log", "--event-log", "kept")
        self.chain("keys", "--prefix", "e/")
        c.synced("keys")
        self.stop_middle()
        a.write({"e/2": "v"})
        a.ok("kv", "put", "e/3", "v", "--ttl", "2h")
        self.start_middle()
        c.synced("log")
        for site, cursor, offset in (a, "billing", 3), (a, "both", 4), (c, "both", 2):
            site.ok("log", "cursor", "kept", cursor, offset)
        self.assertIn(b"`both` was saved here", c.run("mirror", "promote", "log").stderr)
        self.assertEqual((c.log("kept"), c.cursors("kept")), (a.log("kept"), {"billing": 3, "both": 2}))
        self.assertEqual(*(site.json("log", "info", "kept")["age_max_ms"] for site in (a, c)))
        a.ok("lease", "keep-alive", lease)
        until(
            lambda: (
                c.synced("keys")
                and int(c.keys("mirror/state/keys/expiries/l")[str(lease)]) > (a.expiries("e/")["1"] - 1) * 1000
            )
        )
        self.assertEqual(c.json("mirror", "promote", "keys")["expiring"], 3)
        for key in "1", "3", longest:
            self.assertAlmostEqual(c.expiries("e/")[key], a.expiries("e/")[key], delta=5)
        self.assertEqual(c.keys("mirror/state/"), {})

    def test_keys_and_pins_expire_after_either_ending(self) -> None:
        a, b = self.a, self.b
        verbs = "promote", "remove"
        for verb in verbs:
            b.mirror(verb, a, "--bundle", f"{verb}/")
            for name, options in (("brief", ("--ttl", "45s")), ("long", ("--ttl", "1h")), ("always", ())):
                a.ok("blob", "put", "--pin", in_store(f"{verb}/{name}"), *options, stdin=name.encode())
                a.ok("kv", "put", f"{verb}/{name}", "v", *options)
            b.synced(verb)
            self.assertEqual(b.json("mirror", verb, verb)["expiring"], 4)
        until(lambda: all(b.pins(f"{verb}/") == b.keys(f"{verb}/").keys() == {"long", "always"} for verb in verbs))

    def test_a_transaction_of_expiring_keys_stays_atomic(self) -> None:
        a, b = self.a, self.b
        b.mirror("many", a, "--prefix", "many/")
        b.synced("many")
        lease = a.json("lease", "grant", "1h")["lease"]
        steps = [{"put": f"many/{number}", "value": "v", "lease": lease} for number in range(3000)]
        a.ok("kv", "txn", "-", stdin=json.dumps({"then": steps}).encode())
        b.synced("many")
        self.assertEqual(
            len({each["mod_revision"] for each in b.json("kv", "list", "--prefix", "many/")["entries"]}), 1
        )
        b.ok("mirror", "promote", "many")
        self.assertEqual((len(b.expiries("many/")), len(set(b.expiries("many/").values()))), (3000, 1))

    def test_an_interrupted_promotion_is_finished_by_another(self) -> None:
        a, b = self.a, self.b
        for key in "i/1", "i/2":
            a.ok("kv", "put", key, "v", "--ttl", "1h")
        b.mirror("i", a, "--prefix", "i/")
        b.synced("i")
        row = "mirror/config/mirrors/i"
        b.write({row: json.dumps(json.loads(b.ok("kv", "get", row)) | {"promoting": True})})
        b.ok("kv", "protect", "i/", "")
        b.write({"i/2": "written since"})
        b.until("i", "stopped", "aspen mirror promote i")
        b.ok("mirror", "promote", "i")
        self.assertEqual(b.expiries("i/").keys(), {"1"})

    def test_a_reversal_that_comes_too_early_keeps_the_log_and_then_extends_it(self) -> None:
        a, b = self.a, self.b
        a.append("early", ["1", "2"])
        before = a.json("log", "info", "early")["id"]
        b.mirror("early", a, "--event-log", "early")
        b.synced("early")
        a.mirror("early", b, "--event-log", "early", "--replace")
        a.until("early", "stopped", "loop")
        self.assertIn(b"has no copy of its source yet", a.run("mirror", "promote", "early").stderr)
        self.assertEqual(a.records("early"), ["1", "2"])
        b.ok("mirror", "promote", "early")
        b.append("early", ["3"])
        a.ok("mirror", "resume", "early")
        a.synced("early")
        self.assertEqual((a.records("early"), a.json("log", "info", "early")["id"]), (["1", "2", "3"], before))
        self.assertNotIn(".mirror-", a.ok("log", "list"))


class Replacement(unittest.TestCase):
    def test_a_runner_finishes_an_interrupted_swap_without_the_source(self) -> None:
        a, b = self.enterContext(Site()), self.enterContext(Site())
        records = [f"{number:01000}" for number in range(30_000)]
        a.append("log", records)
        b.append("log", ["other"])
        a.runner()
        watch = b.start("watch", "mirror/state/m/inherited")
        runner = b.runner()
        b.mirror("m", a, "--event-log", "log", "--replace")
        watch.line()
        time.sleep(0.05)  # any moment must do; this one is usually after the deletion
        runner.kill()
        a.members[0].kill()
        b.runner()
        until(lambda: not b.keys("mirror/state/m/replace"))
        b.ok("mirror", "promote", "m")
        self.assertTrue(b.records("log") == records)

    def test_a_bundle_is_untouched_while_a_blob_of_its_replacement_is_missing(self) -> None:
        a, b = self.enterContext(Site()), self.enterContext(Site())
        digest = a.ok("blob", "put", "--pin", in_store("p/new"), stdin=b"x" * 100_000).strip()
        with (a.members[0].directory / "node/blobs" / digest).open("r+b") as file:
            file.write(bytes(100))
        b.ok("blob", "put", "--pin", in_store("p/old"), stdin=b"old")
        for site, value in (a, "new"), (b, "old"):
            site.write({"p/file": value})
            site.runner()
        b.mirror("m", a, "--bundle", "p/", "--replace")
        b.until("m", "retrying", "cannot copy the blob")
        b.ok("mirror", "promote", "m", "--force")
        self.assertEqual((b.keys("p/"), b.pins("p/")), ({"file": "old"}, {"old"}))


if __name__ == "__main__":
    unittest.main()
