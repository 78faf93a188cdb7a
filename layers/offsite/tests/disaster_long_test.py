"""A busy cluster is backed up through kills, destroyed, and restored onto small disks.

usage: disaster_long_test.py ASPEN
"""

import hashlib
import json
import shutil
import subprocess
import tempfile
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from layer_case import MIB, Background, Cluster, Member, until
from minio_case import MinioCase
from offsite_case import MARKER, URL

DISK_BYTES = 352 * MIB
BULK_BLOBS, BULK_BLOB_BYTES = 90, 4 * MIB
NEW_MEMBERS = 5
SMALL_DISK = "unshare", "-m", "sh", "-c", f'mount -t tmpfs -o size={DISK_BYTES} tmpfs "$0" && exec "$@"'


class Shop:
    """Each order is a blob, then a record of a log, then a count in a named store, then one in the default store."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.orders = cluster, 0
        cluster.ok("store", "create", "billing", "--timeout", "1m")
        cluster.ok("log", "create", "orders")
        self.ticket = cluster.ok("ticket", "create").split()[0]

    def ok(self, *arguments: object, stdin: str = "") -> str:
        return self.cluster.ok(*arguments, "--timeout", "1m", ticket=self.ticket, stdin=stdin.encode()).strip()

    def order(self) -> None:
        text = f"{self.orders + 1} {MARKER.decode()}"
        self.ok("log", "append", "orders", f"{self.ok('blob', 'put', stdin=text)} {text}")
        self.ok("kv", "put", "count", text, "--store", "billing")
        self.ok("kv", "put", "count", text)
        self.orders += 1

    def work(self, stop: threading.Event) -> None:
        while not stop.wait(0.05):
            self.order()

    def audit(self) -> None:
        """Checks that the data is of one moment, and resumes from there."""
        records = self.ok("log", "read", "orders").splitlines()
        for number, record in enumerate(records, 1):
            digest, text = record.split(" ", 1)
            assert self.cluster.ok("blob", "get", digest) == text == f"{number} {MARKER.decode()}", record
        counted, billed = (int(self.ok("kv", "get", "count", *at).split()[0]) for at in ((), ("--store", "billing")))
        assert counted <= billed <= len(records) <= counted + 1, (counted, billed, len(records))
        self.orders = len(records)


class Disaster(MinioCase):
    members = 3

    def start_uploader(self) -> Background:
        return self.cluster.start("backup", URL, *self.key, "--every", "2s", "--keep", 3, "-o", "json")

    def wait_for_new_packs(self, count: int) -> None:
        before = set(self.bucket.glob("prod/data/*.pack"))
        until(lambda: len(set(self.bucket.glob("prod/data/*.pack")) - before) >= count)

    def back_up_through_kills(self, shop: Shop) -> int:
        """Returns a number of orders that were acknowledged before the newest backup began."""
        uploader = self.start_uploader()
        for packs in 10, 1, 2:
            self.wait_for_new_packs(packs)
            uploader.kill()
            acknowledged = shop.orders
            uploader = self.start_uploader()
            self.wait_for_new_packs(packs)
            self.server.kill()
            self.server.start()
            for _ in range(2):
                self.assertGreater(json.loads(uploader.line())["total_bytes"], DISK_BYTES)
        uploader.kill()
        return acknowledged

    def restore(self, address: str, *how: object) -> None:
        for number in range(NEW_MEMBERS):
            member = Member(self.cluster, Path(tempfile.mkdtemp(dir=self.folder)))
            if number == 0:
                member.listen = address
            arguments = "--join", self.cluster.ticket, "--timeout", "5m", *map(str, () if number else how)
            self.cluster.ticket = member.start(*arguments, wrapper=(*SMALL_DISK, str(member.directory)))
            self.cluster.members.append(member)
        try:
            self.cluster.wait_until_healthy()
        except AssertionError:
            logs = "\n".join(member.program.errors()[-1500:] for member in self.cluster.members)
            health = self.cluster.run("health", "--strict")
            self.fail((health.stdout + health.stderr).decode() + logs)

    def test_the_application_goes_on_with_its_old_ticket(self) -> None:
        if subprocess.run([*SMALL_DISK, self.folder, "true"], capture_output=True, check=False).returncode != 0:
            self.skipTest("mounting a tmpfs needs root")
        cluster, shop, stop, bulk = self.cluster, Shop(self.cluster), threading.Event(), {}
        for _ in range(BULK_BLOBS):
            data = MARKER + self.random.randbytes(BULK_BLOB_BYTES)
            bulk[cluster.ok("blob", "put", "--replicas", 2, stdin=data).strip()] = hashlib.sha256(data).digest()
        shop.order()
        with ThreadPoolExecutor() as pool:
            working = pool.submit(shop.work, stop)
            try:
                acknowledged = self.back_up_through_kills(shop)
            finally:
                stop.set()
            working.result()

        address = cluster.members[0].listen
        while cluster.members:
            cluster.members[-1].kill()
            shutil.rmtree(cluster.members.pop().directory)
        kept = self.backups(URL, *self.key)
        self.assertIn(len(kept), (3, 4))
        for backup in kept:
            cluster.ok("verify", backup["location"], *self.key, ticket="")
        self.assertFalse([path for path in self.bucket.rglob("*") if path.is_file() and MARKER in path.read_bytes()])

        self.restore(address, "--restore-from", URL, *self.key, "--keep-tickets", "--expect", NEW_MEMBERS)
        shop.audit()
        self.assertGreaterEqual(shop.orders, acknowledged)
        for digest, expected in bulk.items():
            self.assertEqual(hashlib.sha256(cluster.run("blob", "get", digest).stdout).digest(), expected)
        for _ in range(5):
            shop.order()
        shop.audit()
        self.assertLess(self.backup(URL, *self.key)["sent_bytes"], DISK_BYTES / 20)


if __name__ == "__main__":
    unittest.main()
