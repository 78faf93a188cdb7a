"""Every point at which an uploader can stall, and a storage that stalls. usage: races_long_test.py ASPEN"""

import itertools
import time
import unittest

from layer_case import MIB
from mock_s3 import Answer, Request, refusal
from offsite_case import URL
from races import REQUESTS_MAX, RIVALS, RaceCase


class Races(RaceCase):
    def test_no_interleaving_breaks_a_backup(self) -> None:
        self.assertFalse(self.stalled(REQUESTS_MAX)[0].running(), "raise REQUESTS_MAX")
        for at, rival in itertools.product(range(REQUESTS_MAX), RIVALS):
            with self.subTest(at=at, rival=rival):
                self.race(at, rival, killed=self.random.random() < 0.25)

    def test_small_packs_are_merged(self) -> None:
        self.put_blob(MIB)
        for _ in range(25):
            self.put_blob(100)
            self.backup(URL, "--keep", 1)
        self.assertLess(sum(key.endswith(".pack") for key in self.s3.objects), 22)
        self.check_all()

    def test_the_engine_waits_for_a_storage_that_takes_nothing_for_over_a_minute(self) -> None:
        self.put_blob(80 * MIB)
        self.cluster.ok("log", "create", "events", store="")
        self.cluster.ok("log", "append", "events", stdin=(b"x" * 100_000 + b"\n") * 700, store="")
        end = time.monotonic() + 70

        def throttle(request: Request) -> Answer | None:
            return refusal(503, "SlowDown") if len(request.body) > MIB and time.monotonic() < end else None

        self.s3.hook = throttle
        uploader = self.cluster.start("offsite", "backup", URL, AWS_MAX_ATTEMPTS="30")
        self.assertEqual(uploader.process.wait(300), 0, uploader.errors())
        self.assertRegex(uploader.errors(), r"read \d+\.\d MiB, sent")
        self.check_all()


if __name__ == "__main__":
    unittest.main()
