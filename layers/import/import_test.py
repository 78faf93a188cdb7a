"""aspen import etcd, with generated dumps. usage: import_test.py ASPEN"""

import base64
import json
import unittest

from cli_case import Case
from layer_case import Cluster, until


def page(entries, revision=9, **others):
    def entry(key, value, lease=0):
        members = {"key": base64.b64encode(key).decode(), "mod_revision": 2, "value": base64.b64encode(value).decode()}
        return {name: each for name, each in {**members, "lease": lease}.items() if each}

    header = {"cluster_id": 2**63 + 5, "revision": revision}
    return json.dumps({"header": header, "kvs": [entry(*each) for each in entries], "count": len(entries), **others})


class Import(Case):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(1))

    def load(self, dump, *options, **others):
        data = dump if isinstance(dump, bytes) else dump.encode()
        return self.cluster.run("import", "etcd", "-", "-o", "json", *options, stdin=data, **others)

    def stored(self, prefix):
        return self.cluster.json("kv", "list", "--prefix", prefix)["entries"]

    def test_what_is_skipped_is_named_and_counted(self):
        self.cluster.ok("kv", "put", "s/old", "mine")
        entries = [(b"s/big", bytes((4 << 20) + 1)), (b"s/empty", b""), (b"s/" + b"k" * 4096, b"v")]
        entries += [(b"s/leased\x1b", b"v", 2**62 + 1), (b"s/old", b"theirs"), (b"\xfe", b"v")]
        done = self.load(page(entries))
        report = self.json_of(done, 3)
        self.assertEqual(report["skipped"], {"differs": 1, "leased": 1, "reserved": 1, "too_large": 2})
        self.assertEqual((report["imported"], report["keys"], report["source_revision"]), (1, 6, 9))
        self.assertIn(b"skipped (leased): s/leased\\x1b\n", done.stderr)
        self.assertEqual(self.cluster.ok("kv", "get", "s/old").strip(), "mine")
        report = self.json_of(self.load(page(entries[3:5]), "--overwrite", "--lease-ttl", "1s"))
        self.assertEqual((report["imported"], report["with_ttl"]), (2, 1))
        until(lambda: [entry["key"] for entry in self.stored("s/")] == ["s/empty", "s/old"])
        self.assertEqual(self.cluster.ok("kv", "get", "s/old").strip(), "theirs")

    def test_small_values_overwrite_more_than_a_transaction_may_replace(self):
        keys = [f"large/{number}" for number in range(10)]
        for key in keys:
            self.cluster.ok("kv", "put", key, "-", stdin=bytes(4 << 20))
        report = self.json_of(self.load(page([(key.encode(), b"v") for key in keys]), "--overwrite"))
        self.assertEqual((report["imported"], [entry["value"] for entry in self.stored("large/")]), (10, ["v"] * 10))

    def test_pages_may_overlap_by_a_key_and_come_from_windows(self):
        a, b, c = [(b"p/" + name, b"v") for name in (b"a", b"b", b"c")]
        dump = page([a, b], count=3, more=True) + "\r\n" + page([b, c], revision=12)
        self.assertEqual(self.json_of(self.load(dump.encode("utf-16"), "--revision", "9"))["imported"], 3)
        self.assertEqual(self.json_of(self.load(dump.encode("utf-8-sig"), "--revision", "9"))["unchanged"], 3)

    def test_a_bad_dump_writes_nothing(self):
        a, b = (b"bad/a", b"1"), (b"bad/b", b"2")
        for dump, words in [
            ("", "is empty"),
            (page([a, b])[:-20], "cut short"),
            (page([a], count=2, more=True), "cut short"),
            (page([a], count=3, more=True) + page([b]), "a page is missing"),
            (page([a, b], count=5, more=True) * 2 + page([(b"bad/e", b"5")]), "does not continue"),
            (page([a], count=2, more=True) + page([b], revision=10), "not of revision 9"),
            (page([a]) + page([b], header={"cluster_id": 1, "revision": 9}), "different etcd clusters"),
            (page([a]).replace("MQ==", "M*"), "not base64"),
            ("bad/a\n1\n", "not JSON"),
            ('{"kvs": []}', "no header.revision"),
            ("[" * 100_000, "nested too deeply"),
        ]:
            self.assert_fails(self.load(dump), 1, words)
        self.assert_fails(self.cluster.run("import", "etcd", "missing.json"), 1, "cannot open missing.json")
        self.assert_fails(self.load(page([a]), ticket=self.cluster.restricted("kv-read:")), 1, "PERMISSION_DENIED")
        self.assertEqual(self.cluster.run("kv", "get", "bad/a").returncode, 3)

    def test_a_killed_import_can_be_repeated(self):
        dump = self.cluster.folder / "dump.json"
        dump.write_text(page([(b"k/%06d" % number, b"%d" % number) for number in range(30_000)]))
        first = self.cluster.start("import", "etcd", dump)
        until(lambda: self.cluster.run("kv", "get", "k/000000").returncode == 0)
        first.kill()
        report = self.cluster.json("import", "etcd", dump)
        self.assertEqual(report["imported"] + report["unchanged"], 30_000)
        stored = [(entry["value"], entry["version"]) for entry in self.stored("k/")]
        self.assertEqual(stored, [(str(number), 1) for number in range(30_000)])


if __name__ == "__main__":
    unittest.main()
