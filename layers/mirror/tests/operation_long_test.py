"""A mirror through the events that take long: lost runners, replaced members, a full disk, a restore, large data."""

import json
import signal
import subprocess
import unittest

from layer_case import until
from sites import Site


class Operation(unittest.TestCase):
    def pair(self, **options):
        a, b = self.enterContext(Site()), self.enterContext(Site(**options))
        self.source_runner = a.runner()
        return a, b

    def test_another_runner_takes_over_and_a_frozen_one_writes_nothing(self):
        a, b = self.pair()
        first = b.runner()
        a.append("log", ["1"])
        b.mirror("m", a, "--prefix", "k/"), b.mirror("log", a, "--event-log", "log")
        b.synced("m"), b.synced("log")
        second = b.runner()
        first.process.send_signal(signal.SIGSTOP)
        for value in "23":
            a.write({"k/1": value}), a.append("log", [value])
        until(lambda: b.keys("k/") == {"1": "3"} and b.records("log") == list("123"))
        first.process.send_signal(signal.SIGCONT)
        second.kill()
        a.write({"k/1": "4"}), a.append("log", ["4"])
        self.assertEqual((b.synced("m")["comparisons"], b.synced("log")["position"]), (1, 4))
        self.assertEqual((b.keys("k/"), b.records("log")), ({"1": "4"}, list("1234")))
        first.kill()
        b.until("m", "waiting", "no runner")

    def test_members_are_replaced_on_both_sides_and_the_copy_is_restored(self):
        a, b = self.pair()
        runner = b.runner()
        a.write({"k/1": "1"}), a.append("log", ["1"])
        b.mirror("m", a, "--prefix", "k/"), b.mirror("log", a, "--event-log", "log")
        b.synced("m"), b.synced("log")
        b.replace_member()
        address = a.add_member().listen.encode()
        rows = [f"mirror/secret/mirrors/{name}/peers" for name in ("m", "log")]
        until(lambda: all(address in b.run("kv", "get", row).stdout for row in rows))
        runner.end()
        a.ok("member", "remove", a.members[0].id)
        a.members[0].kill()
        b.ok("backup", b.folder / "backup")
        restored = self.enterContext(Site(restore_from=b.folder / "backup"))
        a.write({"k/2": "2"}), a.append("log", ["2"])
        restored.runner()
        restored.synced("m"), restored.synced("log")
        self.assertEqual((restored.keys("k/"), restored.records("log")), ({"1": "1", "2": "2"}, ["1", "2"]))
        self.assertIn(b"read-only", restored.run("kv", "put", "k/1", "mine").stderr)

    def test_a_full_disk_and_a_quota_hold_it_up_and_lose_nothing(self):
        a, b = self.pair(small_disk=True)
        runner = b.runner()
        b.mirror("m", a, "--prefix", "k/"), b.mirror("spare", a, "--prefix", "s/")
        b.synced("m")
        free = b.fill_disk()
        a.write({"k/1": "1"})
        until(lambda: "is full" in json.loads(runner.line())["cause"])
        b.ok("mirror", "remove", "spare")
        free()
        until(lambda: b.keys("k/") == {"1": "1"})
        b.ok("quota", "set", "k/", "--bytes", "1KiB")
        a.write({"k/2": "x" * 2000})
        b.until("m", "retrying", "quota")
        b.ok("quota", "set", "k/", "--bytes", "1MiB")
        until(lambda: b.keys("k/") == a.keys("k/"))

    def test_another_format_is_refused(self):
        a = self.enterContext(Site())
        a.write({"mirror/.plugin": "mirror format 2"})
        self.assertIn(b"use the version that wrote them", a.run("mirror", "run").stderr)

    def test_the_largest_values_records_and_transactions_pass_a_relay(self):
        a, b = self.pair()
        c = self.enterContext(Site())
        b.runner(), c.runner()
        c.ok("mirror", "trust", a.id)
        a.append("log", ["first"])
        for name, kind, of in ("m", "--prefix", "k/"), ("log", "--event-log", "log"):
            b.mirror(name, a, kind, of), c.mirror(name, b, kind, of, "--origin", a.id)
            c.synced(name)
        for number in range(10):
            a.ok("kv", "put", f"k/big/{number}", "-", stdin=bytes([65 + number]) * (4 << 20))
        for part in range(3):
            a.write({f"k/small/{part}/{n}": "v" for n in range(3000)})
        a.ok("log", "append", "log", "-", stdin=b"x" * (4 << 20))
        a.append("log", ["y"] * 40_000)
        c.synced("m"), c.synced("log")
        self.assertTrue(c.keys("k/") == a.keys("k/") and c.records("log") == a.records("log"))
        a.ok("kv", "remove", "--prefix", "k/small/"), a.ok("kv", "remove", "--prefix", "k/big/")
        c.synced("m")
        self.assertEqual(c.keys("k/"), {})

    def test_a_log_whose_source_dropped_uncopied_records_stops(self):
        a, b = self.pair()
        runner = b.runner()
        a.append("log", ["1"])
        b.mirror("log", a, "--event-log", "log")
        b.synced("log")
        runner.end()
        a.append("log", ["2", "3"]), a.ok("log", "trim", "log", 2)
        b.runner()
        b.until("log", "stopped", "dropped the record 1 before it was copied")
        b.ok("mirror", "resume", "log", "--resync")
        b.synced("log")
        self.assertEqual(b.records("log"), ["3"])
        b.append("log", ["mine"])
        b.until("log", "stopped", "another writer has appended")

    def test_a_run_of_ci_arrives_with_its_artifact(self):
        a, b = self.pair()
        b.runner()
        a.ok("repo", "create", "app")
        a.start("ci", "runner", "--dir", a.folder / "ci").line()
        work = a.folder / "work"
        (work / ".aspen").mkdir(parents=True)
        step = {"run": "echo built | tee out", "artifacts": ["out"]}
        (work / ".aspen/ci.json").write_text(json.dumps({"steps": {"build": step}}))
        b.mirror("ci", a, "--ci", "app")
        script = "git init && git add . && git -c user.name=A -c user.email=a@example.org commit -m x"
        script += " && git push aspen://app HEAD:refs/heads/main"
        subprocess.run(script, shell=True, cwd=work, env=a.environment(), check=True, capture_output=True)
        a.ok("ci", "wait", "app", 1, "--timeout", "100s")
        b.synced("ci")
        self.assertEqual(b.ok("ci", "artifact", "app", 1, "build", "out"), "built\n")
        self.assertIn("built", b.ok("ci", "logs", "app", 1))


if __name__ == "__main__":
    unittest.main()
