"""Runners that die, and the things that happen to a cluster. usage: events_test.py ASPEN"""

import unittest

from ci_case import Repo, alive, descendants, require_sandbox, start_runner, steps, used_folders
from layer_case import Cluster, until

SECOND_TIME = "touch used; echo started; test $CI_ATTEMPT != 1 || { setsid sleep 1000 & sleep 1000; }; echo made >file"


class Events(unittest.TestCase):
    def setUp(self):
        require_sandbox()

    def test_runners_end_a_member_is_replaced_and_a_backup_restored(self):
        cluster = self.enterContext(Cluster(1))
        repo = Repo(cluster, "shop")
        commits = [repo.push(steps(a="true"), message=str(n)) for n in range(3)]  # before there is a runner
        runners = [start_runner(cluster, "--lease=2s") for _ in range(2)]
        self.assertCountEqual([repo.wait(run)["commit"] for run in (1, 2, 3)], commits)

        self.assertEqual(runners.pop().end(), 0)
        repo.push(steps(a={"run": SECOND_TIME, "artifacts": ["file"]}))
        repo.await_log(4, "a", "started")
        processes = descendants(runners[0].process.pid)
        self.assertGreater(len(processes), 2)
        restored = cluster.restored()
        runners.pop().kill()
        until(lambda: not any(map(alive, processes)))
        until(lambda: "a: its runner was lost" in repo.ci("show"))
        runner = start_runner(cluster, "--keep=2")
        self.assertEqual(repo.wait(4)["steps"][0]["losses"], 1)
        until(lambda: [run["run"] for run in repo.runs()] == [4, 3])
        until(lambda: not used_folders(cluster))

        # An orderly stop costs neither a retry nor a loss.
        repo.push()
        repo.await_log(5, "a", "started")
        self.assertEqual(runner.end(), 0)
        step = repo.runs()[0]["steps"][0]
        self.assertEqual((step["state"], step["failures"], step["losses"]), ("queued", 0, 0))

        start_runner(cluster)
        cluster.replace_member()
        repo.wait(5)
        self.assertEqual(repo.ci("artifact", 4, "a", "file"), "made\n")

        repo.cluster = restored
        start_runner(restored)
        repo.wait(4)
        self.assertEqual(repo.ci("logs", 4), "== a\nstarted\n== a, attempt 2\nstarted\n")
        self.assertEqual(len(repo.runs()), 4)

    def test_tickets_and_a_repository_that_is_made_again(self):
        cluster = self.enterContext(Cluster(1))
        ours, theirs = Repo(cluster, "shop"), Repo(cluster, "shop2")
        planner = start_runner(cluster)
        for repo in ours, theirs:
            repo.push(steps(a={"run": "echo $CI_REPO | tee file", "artifacts": ["file"]}))
        digest = theirs.wait(1)["steps"][0]["artifacts"][0]["digest"]
        ours.wait(1)
        reading = ("kv-read:ci/.plugin", "kv-read:ci/shop/", "kv-read:ci/.work/shop/", "blob-read:ci/shop/")
        reader = cluster.restricted(*reading)
        self.assertEqual(ours.ci("logs", ticket=reader), "== a\nshop\n")
        self.assertEqual(ours.ci("artifact", 1, "a", "file", ticket=reader), "shop\n")
        for words in (("logs", "shop2"), ("remove", "shop", 1), ("runner", "--dir", cluster.folder / "steps")):
            self.assertIn(b"PERMISSION_DENIED", cluster.run("ci", *words, ticket=reader).stderr)

        # A run that names another repository's blob does not get it through a stronger ticket.
        key = f"ci/shop/runs/{1:020}"
        own = ours.runs()[0]["steps"][0]["artifacts"][0]["digest"]
        cluster.ok("kv", "put", key, cluster.ok("kv", "get", key).replace(own, digest))
        self.assertIn(b"lost its pin", cluster.run("ci", "artifact", "shop", 1, "a", "file").stderr)

        cluster.ok("quota", "set", "ci/shop2/", "--keys", 1)
        theirs.push()
        until(lambda: "a push waits" in planner.errors())

        cluster.ok("repo", "delete", "shop")
        ours = Repo(cluster, "shop")
        ours.push(steps(a=SECOND_TIME))
        ours.await_log(2, "a", "started")
        self.assertIn(b"has no run 1", cluster.run("ci", "logs", "shop", 1).stderr)
        cluster.ok("quota", "set", "ci/shop2/")
        theirs.wait(2)
        planner.end()

        writing = ("kv-write:ci/shop/", "kv-write:ci/.work/shop/", "blob-write:ci/shop/", "kv-write:forge/shop/status/")
        ticket = cluster.restricted(
            *reading, *writing, "kv-read:forge/.plugin", "kv-read:forge/shop/", "blob-read:forge/shop/"
        )
        runner = start_runner(cluster, "shop", ticket=ticket)
        ours.wait(2)
        cluster.revoke(ticket)
        self.assertEqual(runner.process.wait(100), 1)
        self.assertIn("revoked", runner.errors())

    def test_a_full_disk_delays_a_result_and_runs_can_be_removed(self):
        cluster = self.enterContext(Cluster(small_disk=True))
        repo = Repo(cluster, "shop")
        runner = start_runner(cluster, "--read", f"{repo.path}:/clone")
        repo.push(steps(a={"run": "seq 30000 | tee file", "artifacts": ["file"]}))
        repo.wait(1)
        repo.push(
            steps(
                a={
                    "run": "echo started; until test -e /clone/go; do sleep 0.1; done; echo made | tee file",
                    "artifacts": ["file"],
                }
            )
        )
        repo.await_log(2, "a", "started")
        free = cluster.fill_disk()
        (repo.path / "go").touch()
        until(lambda: "waiting for the cluster" in runner.errors())
        self.assertRegex(runner.errors(), "disk|space")
        repo.ci("remove", 1)
        free()
        self.assertEqual(repo.wait(2)["steps"][0]["attempt"], 1)
        self.assertEqual(repo.ci("artifact", 2, "a", "file"), "made\n")


if __name__ == "__main__":
    unittest.main()
