"""Stalls an uploader at one of its requests, lets others work, and then resumes or kills it."""

import itertools
import threading
from collections.abc import Callable

from layer_case import SECONDS_MAX, Background, until
from mock_s3 import Request
from offsite_case import URL, OffsiteCase

RIVALS = "shares", "replaces", "evicts", "is stalled too"
REQUESTS_MAX = 60


class RaceCase(OffsiteCase):
    def setUp(self) -> None:
        super().setUp()
        self.gates: dict[str, Callable[[], None]] = {}
        self.s3.hook = self.pass_gate
        self.put_blob(100_000)
        self.backup()

    def pass_gate(self, request: Request) -> None:
        if request.user in self.gates:
            self.gates[request.user]()

    def stalled(self, at: int, *options: str) -> tuple[Background, threading.Event]:
        """An uploader that has ended, or waits for the event."""
        numbers, reached, resume = itertools.count(), threading.Event(), threading.Event()

        def gate() -> None:
            if next(numbers) >= at:
                reached.set()
                resume.wait(SECONDS_MAX)

        user = f"user{len(self.gates)}"
        self.gates[user] = gate
        uploader = self.cluster.start("offsite", "backup", URL, "--keep", 1, *options, AWS_ACCESS_KEY_ID=user)
        until(lambda: reached.is_set() or not uploader.running())
        return uploader, resume

    def race(self, at: int, rival: str, killed: bool) -> None:
        self.cluster.ok("kv", "put", "round", self.random.random())
        first, resume_first = self.stalled(at, *self.random.choice([(), (), ("--full",)]))
        waiting = [(first, resume_first)]
        if rival == "is stalled too":
            waiting.append(self.stalled(self.random.randrange(REQUESTS_MAX), *self.random.choice([(), ("--full",)])))
            self.random.shuffle(waiting)
        else:
            self.s3.seconds_ahead += 3600 if rival == "evicts" else 0
            for _ in range(self.random.choice([1, 2])):
                self.backup(URL, "--keep", 1, *(() if rival == "shares" else ("--full",)))
        for uploader, resume in waiting:
            if killed and uploader is first:
                uploader.kill()
                resume.set()  # its last request still arrives
                self.download()
                continue
            resume.set()
            if uploader.process.wait(SECONDS_MAX) != 0:
                self.assertEqual(rival, "evicts", uploader.errors())
                self.assertIn("pruning has discarded it", uploader.errors())
            self.check_all()
        self.assert_nothing_is_left()

    def assert_nothing_is_left(self) -> None:
        def cleaned() -> bool:
            self.s3.seconds_ahead += 3600
            made = self.backup(URL, "--keep", 1, "--full")["id"]
            return [key for key in list(self.s3.objects) if made not in key] == ["prod/repository.json"]

        self.assertTrue(any(cleaned() for _ in range(5)), list(self.s3.objects))
