"""The benchmarks run and report what they are to report. How fast is not asked: tests run on busy machines.

usage: bench_test.py BUILD
"""

import json
import os
import subprocess
import sys
import tempfile
import unittest

from measuring.namespaces import NO_NAMESPACE

HERE = os.path.dirname(os.path.abspath(__file__))
PEERS = os.path.join(os.path.dirname(HERE), "build", "peers")
DEMO_PYTHON = os.path.join(os.path.dirname(HERE), "build", "demo", "venv", "bin", "python")


def run(command, statuses, *more):
    """The document that bench/COMMAND prints."""
    arguments = [sys.executable, os.path.join(HERE, "run"), command, "--quick", "--build", BUILD, "-o", "json", *more]
    if command == "rt":
        arguments.append("--built")
    result = subprocess.run(arguments, capture_output=True, text=True)
    if result.returncode == NO_NAMESPACE:
        raise unittest.SkipTest(result.stderr)
    if result.returncode not in statuses:
        raise AssertionError(f"bench/{command} ended with {result.returncode}: {result.stderr}")
    return json.loads(result.stdout)


class BenchTest(unittest.TestCase):
    def test_rt(self):
        document = run("rt", statuses=[0, 1])  # 1: a goal is missed
        rows = document["rows"]
        for name in ["bare", "spawn", "await", "reschedule", "channel", "timer", "cancel"]:
            self.assertGreater(rows[name]["aspen"]["p50_ns"], 0, name)
            self.assertGreaterEqual(rows[name]["aspen"]["p99_ns"], rows[name]["aspen"]["p50_ns"], name)
        self.assertEqual(rows["bare"]["aspen"]["allocations"], 1)
        # Not a matter of speed, so held here too.
        for name in ["spawn", "await", "reschedule", "channel", "timer"]:
            self.assertEqual(rows[name]["aspen"]["allocations"], 0, name)

    def test_kv(self):
        document = run("kv", statuses=[0])
        self.assertEqual([row["bytes"] for row in document["fdatasync"]], [128, 512, 4096])
        self.assertEqual(len(document["kv"]), 4)
        for row in document["kv"]:
            self.assertGreater(row["ops_per_s"], 0)
            self.assertGreater(row["ratios"]["ops_per_sync"], 0)

    @unittest.skipUnless(os.path.exists(os.path.join(PEERS, "etcd_load")), "no etcd here (scripts/setup --bench)")
    def test_vs_etcd(self):
        for only in ["put, 64 clients", "leader's process", "failover"]:
            document = run("vs_etcd", [0, 1], "--only", only)  # 1: a goal is missed
            self.assertGreaterEqual(len(document["systems"]), 2)
            self.assertGreater(len(document["goals"]), 0)
            self.assertGreater(len(document["rows"]) + len(document["facts"]), 0)
            for name, results in document["rows"].items():
                self.assertEqual(list(results), document["systems"], name)
                for one in results.values():
                    self.assertGreater(one["ops_per_s"], 0, name)
                    self.assertGreater(one["members_cpu_us_per_op"], 0, name)
            for what, measured, _, met in document["goals"]:
                self.assertGreater(float(measured), 0, what)
                self.assertIsInstance(met, bool)

    @unittest.skipUnless(os.path.exists(os.path.join(PEERS, "etcd_load")), "no etcd here (scripts/setup --bench)")
    def test_vs_etcd_of_watches(self):
        document = run("vs_etcd", [0], "--only", "watch, 10")
        names = ["watch, 10 watchers", "watch, 100 watchers", "watch, 100 watchers, 16 unpaced clients"]
        self.assertEqual(list(document["rows"]), names)
        for name, results in document["rows"].items():
            self.assertEqual(list(results), document["systems"], name)
            for one in results.values():
                self.assertGreater(one["ops_per_s"], 0, name)
                self.assertGreaterEqual(one["p99_us"], one["p50_us"], name)

    @unittest.skipUnless(os.path.exists(os.path.join(PEERS, "etcd_load")), "no etcd here (scripts/setup --bench)")
    def test_vs_etcd_headline(self):
        document = run("vs_etcd", [0, 1], "--headline", "--only", "cache")
        self.assertEqual([name.endswith("with TLS") for name in document["systems"]], [False, False, True])
        self.assertEqual([float(measured) > 0 for _, measured, _, _ in document["goals"]], [True] * 3)
        self.assertGreater(document["cold_store"]["put"]["large"]["member_peak_bytes"], 0)

    def test_leader_reads(self):
        with tempfile.TemporaryDirectory(dir=BUILD) as directory:
            command = [os.path.join(BUILD, "bin", "leader_reads"), directory, "--seconds", "0.05"]
            document = json.loads(subprocess.run(command, capture_output=True, text=True, check=True).stdout)
        kinds = [(row["read"], row["caller"]) for row in document["results"]]
        self.assertEqual(kinds, [("lease", "sleeps"), ("lease", "polls"),
                                 ("linearizable", "sleeps"), ("linearizable", "polls")])  # fmt: skip
        for row in document["results"]:
            self.assertGreater(row["ops"], 0, row)
            self.assertGreaterEqual(row["p99_us"], row["p50_us"], row)

    def test_round_trip(self):
        command = [os.path.join(BUILD, "bin", "round_trip"), "--seconds", "0.05"]
        document = json.loads(subprocess.run(command, capture_output=True, text=True, check=True).stdout)
        self.assertGreater(document["trips"], 0)
        self.assertGreaterEqual(document["p99_us"], document["p50_us"])

    def test_journal(self):
        with tempfile.TemporaryDirectory(dir=BUILD) as directory:
            command = [os.path.join(BUILD, "bin", "journal_bench"), directory, "--seconds", "0.02"]
            document = json.loads(subprocess.run(command, capture_output=True, text=True, check=True).stdout)
        for what in ["fdatasync", "dsync", "direct", "reserved", "growing", "journal fdatasync", "journal dsync"]:
            rows = [row for row in document["results"] if row["what"] == what]
            self.assertEqual([row["records"] for row in rows], [1, 16, 64, 1024], what)
            for row in rows:
                self.assertGreaterEqual(row["p99_us"], row["p50_us"], what)

    @unittest.skipUnless(os.path.exists(os.path.join(PEERS, "nats-server")), "no NATS here (scripts/setup --bench)")
    def test_coordination(self):
        document = run("coordination", [0, 1], "--only", "64 clients: aspen")
        self.assertEqual([goal["ratio"] > 0 for goal in document["goals"]], [True])

    def test_vs_grpc(self):
        only = ["--only", "128 in flight, C: aspen", "--only", "parts: aspen"]
        rows = run("vs_grpc", [0], *only)["rows"]
        self.assertEqual([row["aspen"]["per_s"] > 0 for row in rows.values()], [True, True])

    @unittest.skipUnless(os.path.exists(os.path.join(PEERS, "nats-server")), "no NATS here (scripts/setup --bench)")
    def test_vs_nats(self):
        document = run("vs_nats", [0, 1], "--only", "1:1: aspen, 1 per", "--only", "1:1: NATS with")
        self.assertEqual([goal["ratio"] > 0 for goal in document["goals"]], [True])

    @unittest.skipUnless(os.path.exists(os.path.join(PEERS, "nats-server")), "no NATS here (scripts/setup --bench)")
    def test_vs_nats_at_half_rate(self):
        (row,) = run("vs_nats", [0, 1], "--only", "half rate, C")["rows"].values()
        ours, theirs = (one["figures"]["offered/s"] for one in row.values())
        self.assertEqual(ours, theirs)

    def test_cores(self):
        document = run("cores", [0, 1], "--only", "get", "--skip", "4 data")
        self.assertEqual([goal["ratio"] > 0 for goal in document["goals"]], [True] * 2)

    @unittest.skipUnless(os.access("/dev/net/tun", os.R_OK | os.W_OK), "needs /dev/net/tun")
    def test_distance(self):
        document = run("distance", [0, 1], "--loss", "0.01", "--mbit", "20")
        self.assertEqual([goal["ratio"] > 0 for goal in document["goals"]], [True] * 5)
        transfer, _longer, _starved, members, memory = document["rows"].values()
        # No machine is so fast that it beats the link.
        for result in transfer.values():
            self.assertLess(result["per_s"], 20e6 / 8 / 2**20)
        self.assertGreaterEqual(transfer["blob get"]["figures"]["call p99, round trips"], 1)
        self.assertIn("elections", members["blob put"]["maxima"])
        self.assertEqual([limit["met"] for limit in document["limits"] if "memory" in limit["row"]], [True])

    @unittest.skipUnless(os.access("/dev/net/tun", os.R_OK | os.W_OK), "needs /dev/net/tun")
    def test_trains(self):
        document = run("trains", [0, 1], "--only", "subnet", "--skip", "loss")
        self.assertEqual([goal["ratio"] > 0 for goal in document["goals"]], [True] * 4)

    def test_frozen(self):
        document = run("frozen", [0, 1], "--only", "follower", "--only", "and the store")
        self.assertEqual([limit["value"] > 0 for limit in document["limits"]], [True] * 4)

    @unittest.skipUnless(os.path.exists(os.path.join(PEERS, "etcd")), "no etcd here (scripts/setup --bench)")
    def test_expiry(self):
        document = run("expiry", [0, 1], "--keys", "4000", "--ttl", "5")
        self.assertEqual([goal["ratio"] > 0 for goal in document["goals"]], [True])

    @unittest.skipUnless(os.path.exists(DEMO_PYTHON), "no installed package here (make demo)")
    def test_memory(self):
        document = run("memory", [0, 1])
        self.assertEqual([limit["value"] for limit in document["limits"] if limit["figure"] == "killed"], [0, 0])
        for name, row in document["rows"].items():
            self.assertGreater(row["aspen"]["memory_mib"], 0, name)
            self.assertGreater(row["aspen"]["figures"]["B/get, all keys"], 0, name)

    def test_memory_baseline(self):
        document = run("memory", [0, 1], "--baseline", BUILD)
        self.assertEqual([goal["ratio"] > 0 for goal in document["goals"]], [True] * 2)

    def test_slow_disk(self):
        (row,) = run("slow_disk", [0, 1], "--only", "hung syncs, follower")["rows"].values()
        self.assertEqual([one["figures"]["healthy, per second"] > 0 for one in row.values()], [True] * 2)

    def test_without_udp(self):
        document = run("without_udp", [0, 1], "--skip", "blob")
        self.assertEqual([goal["ratio"] > 0 for goal in document["goals"]], [True] * 6)
        self.assertEqual([limit["value"] > 0 for limit in document["limits"]], [True] * 3)

    def test_overload(self):
        document = run("overload", [0, 1], "--only", "10x")
        self.assertEqual((len(document["rows"]), len(document["limits"])), (6, 18))
        for name, row in document["rows"].items():
            self.assertGreater(row["10x"]["figures"]["offered/s"], row["10x"]["per_s"], name)
        self.assertGreater(document["rows"]["call, queue of 32"]["10x"]["figures"]["refused/s"], 0)

    def test_overload_baseline(self):
        document = run("overload", [0, 1], "--baseline", BUILD)
        self.assertEqual([goal["ratio"] > 0 for goal in document["goals"]], [True] * 8)

    def test_scale(self):
        for row in run("scale", [0], "--only", ": 3 peers")["rows"].values():
            self.assertGreater(row["3 peers"]["per_s"], 0)

    def test_groups(self):
        with tempfile.TemporaryDirectory(dir=BUILD) as directory:
            command = [os.path.join(BUILD, "bin", "groups_bench"), directory, "--seconds", "0.2", "--groups", "0,2"]
            document = json.loads(subprocess.run(command, capture_output=True, text=True, check=True).stdout)
        none, two = document["results"]
        self.assertEqual((none["groups"], two["groups"]), (0, 2))
        self.assertNotIn("commands_per_s", none)
        self.assertGreater(two["commands_per_s"], 0)
        self.assertGreaterEqual(two["p99_us"], two["p50_us"])


if __name__ == "__main__":
    BUILD = os.path.abspath(sys.argv.pop(1))
    unittest.main()
