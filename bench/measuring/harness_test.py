"""Tests the harness and the pages with stand-in programs whose figures are known."""

import contextlib
import io
import json
import os
import socket
import ssl
import sys
import unittest

from measuring.harness import Goal, Installed, Limit, Result, Row, Trial, argument_parser, run
from measuring.namespaces import isolate
from publishing import pages
from publishing.headlines import Headlines

IP_MTU = 14
LOAD = """
import json, sys
print(json.dumps({"measuring": True}), flush=True)
print(json.dumps({"operations": int(sys.argv[2]), "seconds": 2, "p50_us": 10, "p99_us": 30}), flush=True)
sys.stdin.read()
"""


def system(*counts):
    return lambda trial: trial.measure(*(trial.start([sys.executable, "-c", LOAD], count=n) for n in counts))


def run_row(row, *words):
    with contextlib.redirect_stdout(io.StringIO()) as out, contextlib.redirect_stderr(io.StringIO()):
        return run(argument_parser("").parse_args(words), [row]), out.getvalue()


def run_rows(goal, *words):
    return run_row(Row("echo", {"aspen": system(400, 200), "peer": system(200)}, [goal]), "--quick", *words)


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

    def test_systems_take_turns_and_figures_are_medians_or_maxima(self):
        turns = []

        def measured(name):
            def measure(trial):
                turns.append(name)
                value = (9, 1, 2)[trial.round_number - 1]
                return Result(per_s=value, figures={"p99": value}, maxima={"wait": value})

            return Installed(lambda: turns.append(f"install {name}"), measure)

        row = Row("r", {name: measured(name) for name in "abc"}, limits=[Limit("p99", 2), Limit("wait", 8)])
        status, out = run_row(row, "--skip", "r: c", "-o", "json")
        document = json.loads(out)
        self.assertEqual(turns, ["install a", "install b", *"ababab"])
        self.assertEqual((status, document["rows"]["r"]["a"]["per_s"]), (1, 2))
        self.assertEqual([(one["value"], one["met"]) for one in document["limits"]], [(2, True)] * 2 + [(9, False)] * 2)

    def test_a_lower_limit_for_one_system(self):
        systems = {"a": lambda _: Result(figures={"share": 0}), "b": lambda _: Result(figures={"share": 80})}
        for name, status in ("a", 1), ("b", 0), (None, 1):
            self.assertEqual(run_row(Row("r", systems, limits=[Limit("share", at_least=80, system=name)]))[0], status)

    def test_the_network_is_a_loopback_with_1500_byte_packets(self):
        with socket.socket(type=socket.SOCK_DGRAM) as probe:
            probe.connect(("127.0.0.1", 9))
            self.assertEqual(probe.getsockopt(socket.IPPROTO_IP, IP_MTU), 1500)

    def test_a_failed_load_shows_its_error_and_ends_the_others(self):
        with self.assertRaisesRegex(SystemExit, "ended early\nrefused"), Trial(1) as trial:
            server = trial.start(["sleep", "60"])
            trial.measure(trial.start([sys.executable, "-c", "exit('refused')"]))
        self.assertIsNotNone(server.popen.returncode)
        self.assertFalse(os.path.exists(trial.directory))

    def test_certificate_matches_its_key(self):
        with Trial(1) as trial:
            ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(*trial.certificate())


class PagesTest(unittest.TestCase):
    def test_a_block_is_replaced_and_a_lost_marker_is_an_error(self):
        page = "a\n<!-- written by bench/publish: x -->\nold\n<!-- end -->\nb\n"
        self.assertEqual(pages.filled(page, {"x": "new"}), page.replace("old", "new\n"))
        with self.assertRaisesRegex(SystemExit, "markers around its block `y`"):
            pages.filled(page, {"y": "new"})

    def test_rows_of_one_name_keep_all_their_systems(self):
        rows = pages.merged([{"one": {"Celery": {"x": 1}}}, {"one": {"Temporal": {"x": 2}}}])
        self.assertEqual(rows, {"one": {"Celery": {"x": 1}, "Temporal": {"x": 2}}})

    def test_a_loss_is_bold(self):
        headlines = Headlines({"r": {"aspen": {"per second": 96}, "a": {"per second": 100}, "b": {"per second": 40}}})
        self.assertEqual([headlines.ratio("r", peer) for peer in "ab"], ["**0.96x**", "2.4x"])


if __name__ == "__main__":
    isolate()
    unittest.main()
