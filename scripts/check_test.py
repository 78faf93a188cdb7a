"""Tests scripts/check in a temporary repository. The items are the real ones, with cheap commands in place of theirs.

With ASPEN_BUILD set to a release build, it also checks that no long test or scenario lacks an item.
"""

import contextlib
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import check_items
import default_signals  # noqa: F401

SCRIPTS = Path(__file__).resolve().parent
SOURCES = {
    ".gitignore": "/build/\n",
    "core/lab/scenario.cc": '{.info = {"lock", "what it does"}}',
    "layers/dns/knot_long_test.py": "",
    "layers/dns/zone_test.cpp": "",
    "scripts/mutants.txt": "rt-bug | rt_test A.* | a bug\nkv-bug | kv_test B.* | a bug\n",
}
for module in "rt", "raft", "kv", "modules/rpc":
    SOURCES |= {f"core/{module}/CMakeLists.txt": "aspen_module(x)", f"core/{module}/x_test.cc": ""}
# Each item notes its name and seeds in build/ran. It and its build then run their files in build/hooks, if they exist.
CHEAP_ITEMS = """
def items(real=items):
    hook = "test ! -e build/hooks/{0} || . build/hooks/{0}".format
    note = "echo {0} {{first}}..{{last}} >>build/ran; ".format
    return [item._replace(command=note(item.name) + hook(item.name), builds=(hook("build"),)) for item in real()]
"""
THREE = ["asan/rt", "asan/raft", "asan/kv"]
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("GIT_")}


class CheckTest(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for path, text in SOURCES.items():
            self.write(path, text)
        for name in "check", "tidy", "mutants", "default_signals.py":
            shutil.copy(SCRIPTS / name, self.root / "scripts")
        self.write("scripts/check_items.py", (SCRIPTS / "check_items.py").read_text() + CHEAP_ITEMS)
        self.git("init")
        self.commit()

    def write(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)

    def git(self, *arguments):
        subprocess.run(["git", *arguments], cwd=self.root, env=ENVIRONMENT, check=True, capture_output=True)

    def commit(self):
        self.git("add", "--all")
        self.git("-c", "user.name=test", "-c", "user.email=test@localhost", "commit", "--no-gpg-sign", "-nm", "test")

    def start(self, *arguments):
        command = [sys.executable, self.root / "scripts/check", *arguments]
        return subprocess.Popen(command, env=ENVIRONMENT, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def check(self, *arguments, status=0):
        with self.start(*arguments) as process:
            output = process.stdout.read()
        self.assertEqual(process.returncode, status, output)
        self.assertNotIn("Traceback", output)
        return output

    def run_items(self, *names, status=0, minutes="60"):
        """Returns the names of the items that started."""
        self.write("build/ran", "")
        self.output = self.check("--minutes", minutes, "--no-search", *names, status=status)
        return (self.root / "build/ran").read_text().split()[::2]

    def items_in(self, state):
        return set(re.findall(rf"^{state} +(\S+)$", self.check("--status", status=1), re.MULTILINE))

    def test_a_killed_check_ends_its_item_and_resumes_there(self):
        os.mkfifo(self.root / "pipe")
        for how in signal.SIGKILL, signal.SIGTERM, signal.SIGINT:
            self.write("core/rt/x.h", how.name)
            self.write("build/hooks/asan/raft", "sleep 3600 >pipe; true")
            with self.start("--minutes", "60", *THREE) as process, (self.root / "pipe").open() as pipe:
                try:
                    self.assertIn("another check", self.check("--minutes", "60", status=1))
                finally:
                    process.send_signal(how)
                pipe.read()  # until the sleep has ended
                self.assertNotEqual(process.wait(), 0)
            self.write("build/hooks/asan/raft", "")
            self.assertEqual(self.run_items(*THREE), ["asan/raft", "asan/kv"])

    def test_long_items_run_together_and_each_gets_its_own_result(self):
        os.mkfifo(self.root / "pipe")
        self.write("layers/dns/other_long_test.py", "")
        self.write("build/hooks/long/layer_dns_knot_long_test", "timeout 60 cat pipe")
        self.write("build/hooks/long/layer_dns_other_long_test", "timeout 60 tee pipe; false")
        self.run_items("--jobs=2", "long", status=1)
        self.assertEqual(self.items_in("passed"), {"long/layer_dns_knot_long_test"})
        self.assertEqual(self.items_in("failed"), {"long/layer_dns_other_long_test"})

    def test_an_edit_in_a_layer_keeps_the_results_of_the_engine(self):
        self.run_items()
        self.write("layers/dns/zone.cpp", "new")
        self.assertEqual(set(self.run_items()), {"asan/layers/dns", "tsan/layers", "long/layer_dns_knot_long_test"})

    def test_an_edit_in_raft_voids_all_that_links_it(self):
        every = set(self.run_items())
        self.assertLess({"asan/kv", "asan/rpc", "tsan/layers", "mutants/kv/1", "sim/lock", "torture/3-nodes"}, every)
        self.write("core/raft/core.cc", "new")
        self.assertEqual(every - self.items_in("stale"), {"asan/rt", "tsan/rt", "mutants/rt/1"})

    def test_results_outlive_commits_prose_and_the_build_tree(self):
        self.write("core/raft/core.cc", "new")
        count = len(self.run_items())
        self.write("core/raft/README.md", "new")
        self.commit()
        shutil.rmtree(self.root / "build")
        last = self.check("--status").splitlines()[-1]
        self.assertEqual(last, f"{count} passed, 0 flaky, 0 skipped, 0 stale, 0 new, 0 failed")
        self.assertFalse((self.root / "build").exists())
        (self.root / "core/raft/core.cc").unlink()
        self.assertIn("asan/raft", self.items_in("stale"))

    def test_another_catcher_voids_only_its_own_mutants(self):
        self.run_items("mutants")
        self.write("scripts/mutants.txt", SOURCES["scripts/mutants.txt"].replace("B.*", "C.*"))
        self.assertEqual(self.run_items("mutants"), ["mutants/kv/1"])

    def test_a_failure_runs_first_and_is_flaky_if_it_passes_unchanged(self):
        self.write("build/hooks/asan/kv", "false")
        self.run_items("asan/kv", status=1)
        self.write("build/hooks/asan/kv", "")
        self.assertEqual(self.run_items(*THREE), ["asan/kv", "asan/rt", "asan/raft"])
        self.assertEqual(self.items_in("flaky"), {"asan/kv"})

    def test_a_skipped_item_has_not_passed(self):
        summaries = "3 passed, 1 skipped in 0.1s", "7: OK (skipped=2)", "Test #7: x ...***Skipped"
        for name, summary in zip(THREE, summaries, strict=True):
            self.write(f"build/hooks/{name}", f"echo '{summary}'")
        self.run_items(*THREE, status=1)
        self.assertEqual(self.items_in("skipped"), set(THREE))

    def test_an_edit_during_an_item_leaves_no_result_and_is_built(self):
        self.write("build/hooks/build", "echo build - >>build/ran")
        self.write("build/hooks/asan/rt", "touch core/rt/x.h")
        self.assertEqual(self.run_items(*THREE, status=1), ["build", "asan/rt", "build", "asan/raft", "asan/kv"])
        self.assertIn("asan/rt", self.items_in("new"))

    def test_nothing_runs_after_a_failed_build_or_the_deadline(self):
        for build, minutes in ("false", "60"), ("sleep 3600", "0.005"), ("true", "0"):
            self.write("build/hooks/build", build)
            self.assertEqual(self.run_items(*THREE, minutes=minutes, status=1), [])
            self.assertIn("3 new, 0 failed", self.output)
            self.assertEqual("the build FAILED" in self.output, build == "false")

    def test_spare_time_goes_to_new_seeds_and_a_failed_seed_runs_again(self):
        self.write("build/hooks/sim/lock", "if grep 51 build/ran; then false; fi")
        self.check("--minutes", "60", "sim", status=1)
        self.write("core/raft/core.cc", "not the fix")
        self.check("--minutes", "60", "sim", status=1)
        self.assertEqual((self.root / "build/ran").read_text().split()[1::2], ["1..25", "26..50", "51..75", "51..75"])

    def test_names_select_items(self):
        self.assertEqual(self.run_items("*/rt", "asan/rt"), ["mutants/rt/1", "asan/rt", "tsan/rt"])
        self.assertIn("no item is named asan/r;", self.check("--status", "asan/r", status=2))


@unittest.skipUnless("ASPEN_BUILD" in os.environ, "needs a build")
class CoverageTest(unittest.TestCase):
    def setUp(self):
        self.build = Path(os.environ["ASPEN_BUILD"]).resolve()
        self.enterContext(contextlib.chdir(SCRIPTS.parent))

    def test_every_long_test_is_an_item(self):
        with tempfile.TemporaryDirectory() as folder:  # for ctest's log, as the ctest that runs this writes one too
            Path(folder, "CTestTestfile.cmake").write_text(f'subdirs("{self.build}")')
            listed = subprocess.check_output(["ctest", "-C", "long", "-L", "long", "--show-only=json-v1"], cwd=folder)
        names = {f"long/{test['name']}" for test in json.loads(listed)["tests"] if not test["name"].startswith("sim_")}
        self.assertTrue(names)
        self.assertEqual(names - {item.name for item in check_items.items()}, set())

    def test_every_scenario_is_an_item(self):
        listed = subprocess.check_output([self.build / "bin/aspen", "sim", "--list"], text=True)
        names = set(re.findall(r"^([a-z][\w-]*)  ", listed, re.MULTILINE))
        self.assertTrue(names)
        self.assertEqual(names - {item.name.split("/")[1] for item in check_items.simulations()}, set())


if __name__ == "__main__":
    unittest.main()
