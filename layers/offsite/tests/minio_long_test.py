"""MinIO judges signatures, ranges and paging, and takes the measurements.

usage: [ASPEN_TEST_GB=1,10] minio_long_test.py ASPEN
"""

import base64
import hashlib
import os
import re
import shutil
import subprocess
import time
import unittest
from pathlib import Path

from adapter_checks import check_adapter
from layer_case import MIB
from minio_case import MinioCase
from offsite_case import URL


class Minio(MinioCase):
    def test_the_adapter_keeps_its_contract(self) -> None:
        check_adapter(self, "s3://vault/cold blobs")

    def test_odd_paths_work_and_mistakes_are_named(self) -> None:
        for location in "s3://vault", "s3://vault/a b/ü+%&=/":
            for _ in range(2):
                self.backup(location, "--keep", 1)
            self.check_all(location)
        self.fails("create the bucket", "offsite", "backup", "s3://other/prod")
        os.environ["AWS_SECRET_ACCESS_KEY"] = "wrong"
        self.fails("SignatureDoesNotMatch.*check the credentials", "offsite", "backup", URL)

    def test_object_lock_takes_backups_and_keeps_what_pruning_deletes(self) -> None:
        rule = b"<Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule>"
        lock = b"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>%s</ObjectLockConfiguration>"
        checksum = f"Content-MD5: {base64.b64encode(hashlib.md5(lock % rule).digest()).decode()}"
        self.assertEqual(self.server.request("PUT", "locked", "x-amz-bucket-object-lock-enabled: true"), "")
        self.assertEqual(self.server.request("PUT", "locked?object-lock=", checksum, body=lock % rule), "")
        location = "s3://locked/prod"
        first, second = (self.backup(location, "--keep", 1)["id"] for _ in range(2))
        self.assertEqual([each["id"] for each in self.backups(location)], [second])
        self.check_all(location)
        versions = self.server.request("GET", "locked?versions=")
        version = re.findall(f"<Version><Key>prod/backups/{first}</Key>.*?<VersionId>(.*?)<", versions)[0]
        self.assertIn("WORM", self.server.request("DELETE", f"locked/prod/backups/{first}?versionId={version}"))

    def test_a_listing_of_several_pages_is_whole(self) -> None:
        self.backup()
        small = min(self.bucket.glob("prod/data/*.index"))  # MinIO keeps an object in a folder of its own
        for number in range(2100):
            shutil.copytree(small, small.with_name(f"00000000-20260101T000000Z-00000000.{number}.index"))
        self.cluster.ok("offsite", "prune", URL, "--keep", 1)
        self.assertEqual(list(small.parent.glob("00000000-*")), [])
        self.check_all()

    def check_one_percent_more(self, blob_sizes: list[int], records: int) -> None:
        def grow(percent: int) -> None:
            for size in blob_sizes * percent:
                self.put_blob(size)
            lines = (base64.b64encode(self.random.randbytes(750)) + b"\n" for _ in range(records * percent))
            self.cluster.ok("log", "append", "events", stdin=b"".join(lines))

        self.cluster.ok("log", "create", "events")
        grow(100)
        first = self.backup(URL, *self.key)
        grow(1)
        sent, total = self.backup(URL, *self.key)["sent_bytes"], first["blob_bytes"] + first["log_bytes"]
        print(f"the second backup sent {sent:,} bytes, {sent / total:.2%} of {total:,}")
        self.assertLess(sent / total, 0.05)
        self.check_all(URL, *self.key)

    def test_one_percent_more_sends_under_five_percent(self) -> None:
        self.check_one_percent_more([2_000, 20_000, 200_000, 1_200_000], records=1000)

    def test_so_it_does_with_small_blobs(self) -> None:
        self.check_one_percent_more([1_000] * 15, records=0)

    def peak_mib(self, title: str, command: str, *options: str, stdin: str = "") -> int:
        arguments = [self.cluster.aspen, "offsite", command, URL, *map(str, self.key), *options]
        began, peak = time.monotonic(), 0
        with self.file("requests", stdin.encode()).open() as requests:
            null, variables = subprocess.DEVNULL, self.cluster.environment()
            process = subprocess.Popen(arguments, stdin=requests, stdout=null, env=variables)
        while process.poll() is None:
            found = re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{process.pid}/status").read_text())
            peak = int(found[1]) // 1024 if found else peak
            time.sleep(0.05)
        self.assertEqual(process.returncode, 0)
        print(f"{title}: {peak} MiB at most, {time.monotonic() - began:.1f} s", flush=True)
        return peak

    def test_memory_is_flat(self) -> None:
        stored, peaks, filler = 0, [], self.random.randbytes(48 * MIB)
        for gb in map(float, os.environ.get("ASPEN_TEST_GB", "0.5,2").split(",")):
            while stored < gb * 1e9:  # a record names its blob, so these share none
                self.cluster.ok("blob", "put", "--timeout", "2m", stdin=b"%d" % stored + filler)
                stored += len(filler)
            row = [self.peak_mib(f"{gb} GB, full", "backup", "--full"), self.peak_mib(f"{gb} GB, again", "backup")]
            listed = self.cluster.ok("offsite", "source", URL, *self.key, stdin=b"list\n").splitlines()[1:]
            requests = "".join(f"get {line.split()[1]}\n" for line in listed)
            peaks.append([*row, self.peak_mib(f"{gb} GB, download", "source", stdin=requests)])
        for small, large in zip(peaks[0], peaks[-1], strict=True):
            self.assertLess(large, small + 64)


if __name__ == "__main__":
    unittest.main()
