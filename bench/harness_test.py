"""Tests harness.py with stand-in programs whose figures are known."""

import contextlib
import io
import json
import os
import ssl
import sys
import unittest

from harness import Goal, Row, Trial, argument_parser, run

LOAD = """
import json, sys
print(json.dumps({"measuring": True}), flush=True)
print(json.dumps({"operations": int(sys.argv[2]), "seconds": 2, "p50_us": 10, "p99_us": 30}), flush=True)
sys.stdin.read()
"""


def system(*counts):
    return lambda trial: trial.measure(*(trial.start([sys.executable, "-c", LOAD], count=n) for n in counts))


def run_rows(goal, *words):
    with contextlib.redirect_stdout(io.StringIO()) as out, contextlib.redirect_stderr(io.StringIO()):
        rows = [Row("echo", {"aspen": system(400, 200), "peer": system(200)}, [goal])]
        return run(argument_parser("").parse_args(words), rows), out.getvalue()


class HarnessTest(unittest.TestCase):
    def test_rates_of_loads_add_up(self):
        status, out = run_rows(Goal("peer", at_least=3), "-o", "json")
        document = json.loads(out)
        self.assertEqual((status, document["rows"]["echo"]["aspen"]["per_s"]), (0, 300))
        self.assertGreater(document["rows"]["echo"]["peer"]["memory_mib"], 1)

    def test_a_missed_goal_exits_with_1(self):
        for goal in Goal("peer", at_least=3.1), Goal("peer", at_most=0.5, figure="p50_us"):
            status, out = run_rows(goal)
            self.assertEqual((status, out.split()[-1]), (1, "missed"))

    def test_only_skips_goals_and_refuses_an_empty_selection(self):
        self.assertEqual(run_rows(Goal("peer", at_least=9), "--only", "echo: aspen")[0], 0)
        self.assertEqual(run_rows(Goal("peer"), "--only", "nothing")[0], 2)

    def test_a_failed_load_shows_its_error_and_ends_the_others(self):
        with self.assertRaisesRegex(SystemExit, "ended early\nrefused"), Trial(1) as trial:
            server = trial.start(["sleep", "60"])
            trial.measure(trial.start([sys.executable, "-c", "exit('refused')"]))
        self.assertIsNotNone(server.popen.returncode)
        self.assertFalse(os.path.exists(trial.directory))

    def test_certificate_matches_its_key(self):
        with Trial(1) as trial:
            ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(*trial.certificate())


if __name__ == "__main__":
    unittest.main()
