"""Tests scripts/check and scripts/soak in a temporary repository, with cheap stages in place of the real ones.

With ASPEN_BUILD set to build/release, it also checks that the real stages and turns leave out no long test.
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

from running import default_signals  # noqa: F401
from checks import stages

SCRIPTS = Path(__file__).resolve().parents[1]
# Each part notes its name and the product's text in $WORK/ran. Then it runs its file in $WORK, or else passes.
CHEAP_STAGES = """
def cheap(name):
    own = f'if [ -e $WORK/{name} ]; then . $WORK/{name}; else echo "2 passed, 1 skipped in 0.1s"; fi'
    return Part(name, f"echo {name} $(cat product) >>$WORK/ran; {own}")

LAB = CONFIGURED = ("test ! -e $WORK/broken",)
STAGES = [Stage(name, 1, LAB, lambda *_, name=name: (cheap(name + n) for n in "12")) for name in "ab"]
AFTER_EVERY_FIX = ["a"]
simulation = lambda *_: cheap("lab")
turns = lambda *_: map(cheap, "xyz")
"""
ALL = ["a1", "a2", "b1", "b2"]
# Its child leaves the session and loses its parent.
HANG = "(setsid sleep 600 & echo $! >$WORK/new; mv $WORK/new $WORK/pid); sleep 600"


class Repository(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.root = self.work / "repository"
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith("GIT_")}
        self.environment["WORK"] = str(self.work)
        for folder in "checks", "running", "testing":
            shutil.copytree(SCRIPTS / folder, self.root / "scripts" / folder)
        for name in "check", "soak", "test":
            shutil.copy(SCRIPTS / name, self.root / "scripts")
        with (self.root / "scripts/checks/stages.py").open("a") as file:
            file.write(CHEAP_STAGES)
        (self.root / ".gitignore").write_text("/build/\n")
        self.git("init")
        self.commit("product", "old")

    def git(self, *arguments):
        subprocess.run(["git", *arguments], cwd=self.root, env=self.environment, check=True, capture_output=True)

    def commit(self, path, text):
        (self.root / path).write_text(text)
        self.git("add", "--all")
        self.git("-c", "user.name=test", "-c", "user.email=test@localhost", "commit", "--no-gpg-sign", "-nm", "test")

    def start(self, script, *arguments):
        command = [sys.executable, self.root / "scripts" / script, *arguments]
        pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        process = self.enterContext(subprocess.Popen(command, env=self.environment, text=True, **pipes))
        self.addCleanup(process.terminate)
        return process

    def call(self, *command, status=0):
        process = self.start(*command)
        output = process.stdout.read()
        self.assertEqual(process.wait(), status, output)
        return output

    def ran(self, column=0):
        path = self.work / "ran"
        lines = path.read_text().splitlines() if path.exists() else []
        path.unlink(missing_ok=True)
        return [line.split()[column] for line in lines]

    def interrupt(self, *command):
        """Once it has come to HANG. Returns its exit status."""
        process = self.start(*command)
        while not (self.work / "pid").exists():
            self.assertIsNone(process.poll())
            time.sleep(0.02)
        process.terminate()
        process.communicate(timeout=120)
        state = subprocess.getoutput(f"cat /proc/{(self.work / 'pid').read_text().strip()}/stat")
        self.assertNotRegex(state, r"\(sleep\) [^Z]")
        (self.work / "pid").unlink()
        return process.returncode


class CheckTest(Repository):
    def test_a_check_runs_each_part_once_and_ignores_edits(self):
        self.assertRegex(self.call("check", "--status", status=1), "a +new")
        (self.root / "product").write_text("edited")
        self.call("check", "HEAD")
        self.assertEqual(self.ran(column=1), ["old"] * 4)
        self.commit("product", "new")
        self.call("check")
        self.assertEqual(self.ran(), [])
        self.assertRegex(self.call("check", "--status"), r"a +passed +\w+ +4 +2 ")

    def test_a_failure_fails_the_status_and_stays_flaky_until_its_cause_is_named(self):
        (self.work / "a1").write_text("echo '1 passed in 0.1s'; false")
        self.call("check", "HEAD", status=1)
        self.assertEqual(self.ran(), ALL)
        self.assertRegex(self.call("check", "--status", status=1), "a +failed")
        (self.work / "a1").unlink()
        self.call("check", status=1)
        self.assertEqual(self.ran(), ["a1"])
        self.assertRegex(self.call("check", "--status", status=1), "a +flaky")
        self.commit("product", "new")
        self.assertRegex(self.call("check", "HEAD", status=1), "a +flaky")
        self.call("check", "--explain", "a/a1", " ", status=1)
        self.assertIn("a/a1: the disk was full", self.call("check", "--explain", "a/a1", "the disk was full"))
        self.assertNotIn("a/a1", (self.root / "scripts/check_results.json").read_text())
        self.call("check", "--status")

    def test_a_failed_part_that_a_fix_divides_runs_as_its_pieces(self):
        (self.work / "b1").write_text("false")
        self.call("check", "HEAD", status=1)
        self.ran()
        path = "scripts/checks/stages.py"
        divided = 'STAGES[1] = Stage("b", 1, LAB, lambda *_: map(cheap, ["b1/x", "b1/y", "b2"]))\n'
        self.commit(path, (self.root / path).read_text() + divided)
        self.call("check", "HEAD", "--after-fix", status=1)
        self.assertEqual(self.ran(), ["a1", "a2", "b1/x", "b1/y"])

    def test_a_cause_does_not_pass_a_part(self):
        (self.work / "a1").write_text("false")
        self.call("check", "HEAD", status=1)
        self.call("check", "--explain", "a/a1", "a bug")
        self.assertRegex(self.call("check", "--status", status=1), "a +failed")

    def test_a_stage_with_a_part_that_ran_nothing_has_not_passed(self):
        skips = [
            "",
            "3 skipped in 0.1s",
            "Ran 2 tests in 0.1s\n\nOK (skipped=2)",
            "[  PASSED  ] 0 tests.",
            "sim: 0 runs,",
        ]
        for output in skips:
            (self.work / "b2").write_text(f"echo '{output}'")
            self.call("check", "HEAD", status=1)
            self.assertRegex(self.call("check", "--status", status=1), "b +empty")

    def test_a_failed_build_fails_its_stages(self):
        (self.work / "broken").touch()
        self.assertRegex(self.call("check", "HEAD", status=1), "a +failed")
        (self.work / "broken").unlink()
        self.call("check")
        self.assertEqual(self.ran(), ALL)

    def test_an_interrupted_check_resumes_in_another_clone(self):
        (self.work / "a2").write_text(HANG)
        self.assertEqual(self.interrupt("check", "HEAD"), 1)
        self.assertEqual(self.ran(), ["a1", "a2"])
        self.assertRegex(self.call("check", "--status", status=1), "a +unfinished")
        (self.work / "a2").unlink()
        self.commit("product", "new")
        self.git("clone", ".", self.work / "clone")
        self.root = self.work / "clone"
        self.call("check")
        self.assertEqual(self.ran(column=1), ["old"] * 3)

    def test_a_fix_repeats_what_failed_and_for_the_product_the_first_stages(self):
        (self.work / "b1").write_text("false")
        self.call("check", "HEAD", status=1)
        self.ran()
        for path, again in ("x_test.py", ["b1"]), ("product", ["a1", "a2", "b1"]):
            self.commit(path, "new")
            self.call("check", "HEAD", "--after-fix", status=1)
            self.assertEqual(self.ran(), again)
        self.assertIn("does not follow", self.call("check", "HEAD~", "--after-fix", status=1))
        self.assertIn("no commit", self.call("check", "nothing", status=1))


class SoakTest(Repository):
    def test_the_oldest_turn_is_next_also_in_a_later_run(self):
        for _ in range(5):
            self.call("soak", "--only", "*", "--minutes", "0")
        self.assertEqual(self.ran(), list("xyzxy"))

    def test_seeds_catch_up_with_a_slow_turn_at_low_priority(self):
        (self.work / "x").write_text("nice >$WORK/nice; sleep 0.2; echo '" + HANG + "' >$WORK/lab")
        self.assertEqual(self.interrupt("soak"), 0)
        ran = self.ran()
        self.assertEqual((ran[:2], ran[-1]), (["lab", "x"], "lab"))
        self.assertEqual((self.work / "nice").read_text(), "19\n")

    def test_each_failed_seed_blocks_the_release_until_its_cause_is_named(self):
        self.call("check", "HEAD")
        (self.work / "lab").write_text("printf 'lock 7  FAIL  1 s\\nrpc 8  ok  1 s\\nkv 9  FAIL  1 s\\n'; false")
        self.call("soak", "--seeds", "7..9", status=1)
        (self.work / "lab").unlink()
        self.call("soak", "--seeds", "7..9")
        self.call("check", "--explain", "soak/lock/7", "a bug")
        self.assertIn("--scenario kv --seeds 9 ", self.call("check", "--status", status=1))
        self.call("check", "--explain", "soak/kv/9", "the same bug")
        self.call("check", "--status")


class TestScriptTest(Repository):
    def write_suite(self, text):
        (self.root / "bindings/go").mkdir(parents=True)
        (self.root / "bindings/go/test.sh").write_text(text)

    def test_sigterm_ends_all_that_was_started(self):
        self.write_suite(HANG)
        self.assertEqual(self.interrupt("test", "go"), 130)

    def test_the_summary_has_the_cpu_time_of_each_step(self):
        spin = "import time\nwhile time.process_time() < 0.6: pass"
        self.write_suite(f"{sys.executable} -c '{spin}'; echo '--- PASS: TestIt'")
        self.assertRegex(self.call("test", "go"), r"Go module +1 passed +0 failed +\d+ s +1 CPU-s")

    def test_changed_files_choose_the_steps(self):
        self.assertEqual(self.call("test", "--changed", "--list").split(), [])
        self.write_suite("")
        chosen = set(self.call("test", "--changed", "--list").split())
        self.assertLessEqual({"lint", "go", "live", "docs"}, chosen)
        self.assertFalse(chosen & {"python", "node", "cpp", "commands"})
        self.commit("product", "new")
        self.assertEqual(self.call("test", "--changed=HEAD~", "--list"), self.call("test", "--list"))


class RealStagesTest(unittest.TestCase):
    def test_the_budgets_fit(self):
        self.assertLessEqual(sum(stage.budget_min for stage in stages.STAGES), 260)

    @unittest.skipUnless(os.environ.get("ASPEN_BUILD") == str(SCRIPTS.parent / "build/release"), "needs that build")
    def test_each_long_test_is_in_a_stage_or_a_turn(self):
        root = SCRIPTS.parent
        listing = ["ctest", "--test-dir", root / "build/release", "-C", "long", "-L", "^long$", "--show-only=json-v1"]
        tests = {test["name"] for test in json.loads(subprocess.check_output(listing))["tests"]}
        tests |= set(stages.long_pytests(root))
        self.assertLessEqual({*stages.LARGE, *stages.TABLES}, tests)
        parts = [*stages.turns(root, 1), *(part for stage in stages.STAGES for part in stage.parts(root, 1))]
        names = {part.name.rpartition("/")[2] + "_in_store" * part.name.startswith("in-store") for part in parts}
        missing = {name for name in tests if name.removeprefix("upgrade_") not in names and not name.startswith("sim_")}
        self.assertLessEqual(missing, {"upgrade", "layer_deploy_members_test_in_store"})
        for part in parts:
            for word in part.command.split():
                if word.startswith(("scripts/", "packaging/", "cross_lang_tests/", "bench/", "proofs/")):
                    self.assertTrue((root / word).exists(), word)


if __name__ == "__main__":
    unittest.main()
