"""A dump from a real etcd imports and compares equal. usage: etcd_long_test.py ASPEN"""

import base64
import json
import random
import socket
import subprocess
import unittest
import urllib.request
from pathlib import Path

from cli_case import Case
from layer_case import Background, Cluster, until

ETCD = Path(__file__).resolve().parents[2] / "build/judges/etcd/usr/bin"


def free_url():
    with socket.create_server(("127.0.0.1", 0)) as probe:
        return f"http://127.0.0.1:{probe.getsockname()[1]}"


def text(data):
    return base64.b64encode(data).decode()


class RealEtcd(Case):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(3))
        self.url, peer = free_url(), free_url()
        command = [ETCD / "etcd", f"--data-dir={self.cluster.folder}/etcd", f"--initial-cluster=default={peer}"]
        command += [f"--listen-client-urls={self.url}", f"--advertise-client-urls={self.url}"]
        command += [f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}"]
        self.addCleanup(Background(command, {}, self.cluster.folder / "etcd.log").kill)
        until(lambda: self.etcdctl("endpoint", "health").returncode == 0)

    def etcdctl(self, *words):
        return subprocess.run([ETCD / "etcdctl", "--endpoints", self.url, *words], capture_output=True, check=False)

    def post(self, path, request):
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(f"{self.url}/v3/{path}", json.dumps(request).encode()) as reply:
            return json.load(reply)

    def stored(self, prefix):
        found = {}
        for entry in self.cluster.json("kv", "list", "--prefix", prefix)["entries"]:
            key, value = (base64.b64decode(entry[f"{name}_base64"]) for name in ("key", "value"))
            found[key[len(prefix) :]] = value, entry["lease"] is not None
        return found

    def test_whole_and_paged_dumps(self):
        rng = random.Random(1)
        leases = [self.post("lease/grant", {"TTL": 3600})["ID"] for _ in range(3)]
        wanted = {b"/registry/%05d" % n: (rng.randbytes(rng.choice([0, 1, 300])), n % 10 == 0) for n in range(5000)}
        wanted |= {b"\0": (b"\0\xff", False), b"\xfe\xff\0": (b"", False), b"large": (rng.randbytes(1 << 20), False)}
        puts = [
            {"request_put": {"key": text(key), "value": text(value), "lease": rng.choice(leases) if leased else 0}}
            for key, (value, leased) in wanted.items()
        ]
        for start in range(0, len(puts), 100):
            self.post("kv/txn", {"success": puts[start : start + 100]})

        dump = self.etcdctl("get", "", "--from-key", "-w", "json").stdout
        report = self.cluster.json("import", "etcd", "-", "--prefix=a/", "--lease-ttl=1h", stdin=dump)
        revision = json.loads(dump)["header"]["revision"]
        self.assertEqual((report["source_revision"], report["imported"], report["with_ttl"]), (revision, 5003, 500))
        self.assertEqual(self.stored("a/"), wanted)

        pages, start = [], ""
        while not pages or json.loads(pages[-1]).get("more"):
            pages.append(self.etcdctl("get", start, "--from-key", "--limit=900", f"--rev={revision}", "-wjson").stdout)
            start = base64.b64decode(json.loads(pages[-1])["kvs"][-1]["key"])
            self.etcdctl("put", "later", "write")
        report = self.cluster.json("import", "etcd", "-", "--prefix=b/", "--revision", revision, stdin=b"".join(pages))
        self.assertEqual(report["skipped"]["leased"], 500)
        self.assertEqual(self.stored("b/"), {key: entry for key, entry in wanted.items() if not entry[1]})


if __name__ == "__main__":
    unittest.main()
