#!/usr/bin/env python3
"""Channels between real processes, of which one is stopped and one is killed.

usage: tools/tests/channel_cli_test.py PATH-OF-ASPEN [unittest arguments]
"""

import json
import os
import signal
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor

from cli_case import ASPEN, SECONDS_MAX, Case, Server

COUNT = 400
LINE = b"x" * 65536 + b"\n"  # 25 MiB in all, which is more than a window


def read_to_last(subscriber):
    """Returns the sequences that arrive, and how many are reported missed."""
    sequences, missed = [], 0
    for line in subscriber.stdout:
        message = json.loads(line)
        sequences.append(message["sequence"])
        missed += message["missed"]
        if message["sequence"] == COUNT:
            break
    return sequences, missed


class Channels(Case):
    def setUp(self):
        self.threads = self.enterContext(ThreadPoolExecutor())
        server = self.enterContext(Server("up", "--nodes", "1", "-o", "json"))
        self.environment = os.environ | {"ASPEN_TICKET": json.loads(server.ready)["ticket"]}

    def start(self, *arguments):
        pipes = dict.fromkeys(["stdin", "stdout", "stderr"], subprocess.PIPE)
        process = self.enterContext(subprocess.Popen([ASPEN, *arguments], env=self.environment, **pipes))
        self.addCleanup(process.kill)
        return process

    def subscribe(self):
        process = self.start("sub", "logs/>", "-o", "json")
        self.assertIn(b"subscribed", process.stderr.readline())
        return process

    def test_stopped_and_killed_subscribers_cost_the_others_nothing(self):
        healthy, stopped, killed = (self.subscribe() for _ in range(3))
        stopped.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, stopped.pid, os.WSTOPPED)
        killed.kill()
        reading = self.threads.submit(read_to_last, healthy)
        publisher = self.start("pub", "logs/app")
        publisher.stdin.write(LINE * COUNT)
        publisher.stdin.flush()
        self.assertEqual(reading.result(SECONDS_MAX), (list(range(1, COUNT + 1)), 0))

        stopped.send_signal(signal.SIGCONT)
        sequences, missed = self.threads.submit(read_to_last, stopped).result(SECONDS_MAX)
        self.assertGreater(missed, 0)
        self.assertEqual(sequences, list(range(missed + 1, COUNT + 1)))
        _, errors = publisher.communicate(timeout=SECONDS_MAX)
        self.assertEqual(publisher.returncode, 0, errors)


if __name__ == "__main__":
    unittest.main(verbosity=1)
