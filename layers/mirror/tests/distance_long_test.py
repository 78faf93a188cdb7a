"""Mirrors across a link with a 30 ms round trip and 1% loss, between two network namespaces of the test's own."""

import json
import random
import signal
import sys
import threading
import time
import unittest
from pathlib import Path

from cli_case import ASPEN
from layer_case import until
from sites import Site

ROOT = Path(__file__).resolve().parents[3]
sys.path.append(str(ROOT / "bench"))

from measuring.harness import Trial  # noqa: E402
from measuring.link import FAR, NEAR, Link  # noqa: E402
from measuring.namespaces import ip, isolate  # noqa: E402


def link_bytes():
    """In both directions, with the IP headers."""
    line = next(each for each in Path("/proc/net/dev").read_text().splitlines() if each.split()[0] == "far:")
    return int(line.split()[1]) + int(line.split()[9])


class Distance(unittest.TestCase):
    def setUp(self):
        isolate()
        self.trial = self.enterContext(Trial(seconds=0))
        self.far = tuple(Link(round_trip_ms=30, loss=0.01).connect(self.trial, str(Path(ASPEN).parent)))

    def near_site(self, size=1):
        return self.enterContext(Site(size, host=NEAR))

    def far_site(self, size=1):
        return self.enterContext(Site(size, host=FAR, enter=self.far))

    def partition(self, cut):
        ip(f"rule {'add' if cut else 'delete'} to {FAR} blackhole")
        ip(f"rule {'add' if cut else 'delete'} to {NEAR} blackhole", self.far)

    def test_a_chain_of_three_ends_equal_to_its_origin(self):
        sites = a, b, c = self.near_site(3), self.far_site(3), self.near_site(3)
        runners = {site: [site.runner(), site.runner()] for site in sites}
        c.ok("mirror", "trust", a.id)
        a.append("log", ["first"])
        mirrors = ("keys", "--prefix", "k/"), ("log", "--event-log", "log"), ("blobs", "--blobs", "b/")
        for name, kind, of in mirrors:
            b.mirror(name, a, kind, of), c.mirror(name, b, kind, of, "--origin", a.id)
        done, dice = threading.Event(), random.Random(1)

        def load():
            while not done.wait(0.1):
                steps = [{"put": f"k/{dice.randrange(500)}", "value": dice.randbytes(50).hex()} for _ in range(20)]
                steps += [{"delete": f"k/{dice.randrange(500)}"} for _ in range(5)]
                a.run("kv", "txn", json.dumps({"then": steps}))
                a.run("kv", "put", f"k/brief/{dice.random()}", "x", "--ttl", "2s")
                a.run("log", "append", "log", stdin=b"".join(b"%f\n" % dice.random() for _ in range(50)))
                if dice.random() < 0.2:
                    a.run("blob", "put", "--pin", "b/x", stdin=dice.randbytes(50_000))

        writer = threading.Thread(target=load)
        writer.start()
        try:
            c.synced("keys")
            for number, site in enumerate(sites):
                leader = site.leader()
                leader.kill()
                runners[site].pop(0).kill()
                time.sleep(2)
                self.partition(True)
                for far_end in b, c:
                    until(lambda far_end=far_end: far_end.report("keys")["last_contact_ms"] > 3000)
                until(lambda: b"the last contact" in c.run("mirror", "health").stdout)
                # Each cluster works on alone, and nothing crosses the link.
                a.write({f"k/apart/{number}": "x"}), a.append("log", [f"apart {number}"])
                a.ok("blob", "put", "--pin", f"b/apart/{number}", stdin=b"apart %d" % number)
                b.write({"own": str(number)}), c.write({"own": str(number)})
                self.assertEqual((b.keys(f"k/apart/{number}"), c.keys(f"k/apart/{number}")), ({}, {}))
                if site is not c:
                    site.forget_history()
                self.partition(False)
                leader.start()
                site.wait_until_healthy()
                until(lambda number=number: c.keys(f"k/apart/{number}"))
        finally:
            done.set()
            writer.join()
        until(lambda: not a.keys("k/brief/"))

        def content(site):
            pins = {each["digest"]: each["pins"] for each in site.json("blob", "list")["blobs"]}
            return site.keys("k/"), site.records("log"), pins

        for name, _, _ in mirrors:
            c.synced(name)
        expected = content(a)
        self.assertTrue(content(b) == content(c) == expected and all(expected))
        print("\nequal:", *map(len, expected), "keys, records and blobs")
        self.assertGreater(b.report("keys")["comparisons"], 1)

        # The middle changes a key, and hides that from its own runner.
        puller = runners[b][0]
        b.runner("--no-pull")
        self.assertEqual(puller.end(signal.SIGTERM), 0)
        b.ok("kv", "protect", "k/", "")
        revision = b.write({"k/forged": "x"})
        position = json.loads(b.ok("kv", "get", "mirror/state/keys/position")) | {"checked": revision}
        b.write({"mirror/state/keys/position": json.dumps(position)})
        b.runner("--no-serve")
        a.write({"k/next": "x"})
        c.until("keys", "stopped", "does not match the signature of its origin")
        self.assertEqual((c.keys("k/forged"), b.keys("k/forged")), ({}, {"": "x"}))

    def test_an_outage_with_one_percent_of_a_million_keys_changed(self):
        count, dice = 1_000_000, random.Random(1)
        a, b = self.near_site(), self.far_site()
        data = {f"k/{dice.randbytes(8).hex()}": dice.randbytes(50).hex() for _ in range(count)}
        size = sum(len(key) + len(value) for key, value in data.items())

        def write(rows):
            for start in range(0, len(rows), 4000):
                a.write(dict(rows[start : start + 4000]))

        write(sorted(data.items()))
        a.runner()
        runner = b.runner()
        b.mirror("m", a, "--prefix", "k/")
        b.until("m", "following", seconds=1200)
        runner.end()
        compared = b.report("m")["comparisons"]

        chosen = dice.sample(list(data), 9000)
        changes = {key: dice.randbytes(50).hex() for key in chosen[:8000]} | dict.fromkeys(chosen[8000:])
        changes |= {f"k/{dice.randbytes(8).hex()}": dice.randbytes(50).hex() for _ in range(1000)}
        write(list(changes.items()))
        a.forget_history()
        before, began = link_bytes(), time.monotonic()
        b.runner()
        until(lambda: (now := b.report("m"))["comparisons"] > compared and now["state"] == "following", 1200)
        moved, seconds = link_bytes() - before, time.monotonic() - began
        print(f"\n{moved:,} bytes on the link for {size:,} of data: {moved / size:.2%}, in {seconds:.0f} s")
        self.assertLess(moved, size * 0.05)

        data = {key: value for key, value in (data | changes).items() if value is not None}
        for digit in "0123456789abcdef":
            for key, value in b.keys(f"k/{digit}").items():
                self.assertEqual(data.pop(f"k/{digit}{key}"), value)
        self.assertFalse(data)

    def test_a_source_that_moved_is_found_through_a_private_dht(self):
        # Nodes use no DHT on loopback, and libtorrent ignores private addresses. The namespace has no route out.
        ip("link add lan up type veth peer name wire\nlink set wire up")
        self.addCleanup(ip, "link delete lan")
        ip("\n".join(f"address add 11.0.0.{host}/24 dev lan" for host in (2, 3, 4)))
        script, dht = ROOT / "cross_lang_tests/live/programs/dht_peer.cjs", "11.0.0.2:6881"
        self.trial.start(["node", str(script), str(ROOT / "build/counterparts")]).read()
        a, b = self.enterContext(Site(host="11.0.0.3")), self.enterContext(Site())
        ticket = a.export("--prefix", "k/")
        member = a.members[0]
        member.kill()
        member.listen = "11.0.0.4:0"
        a.ticket = member.start("--dht-bootstrap", dht)
        a.write({"k/1": "moved"})
        a.runner(), b.runner()
        b.ok("mirror", "add", "m", "--from", ticket, "--prefix", "k/")
        b.until("m", "retrying", "cannot reach the source")
        b.ok("mirror", "resume", "m", "--source-dht", dht)
        b.until("m", "following")
        self.assertEqual(b.keys("k/"), {"1": "moved"})


if __name__ == "__main__":
    unittest.main()
