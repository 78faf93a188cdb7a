"""Pushers and runners of release 3eb62b6 beside this build's. usage: upgrade_long_test.py ASPEN"""

import copy
import os
import unittest
from unittest import mock

from ci_case import USER_CACHE, Repo, TeamCase, start_runner, steps
from stores_upgrade_long_test import OldCluster, old_command


class Upgrade(TeamCase):
    def test_each_release_builds_the_pushes_of_the_other(self) -> None:
        new, old, repo = self.cluster, copy.copy(self.cluster), self.repo()
        with mock.patch.dict(
            os.environ, XDG_CACHE_HOME=USER_CACHE
        ):  # where built releases are kept
            old.aspen = old_command()
        new.ok("repo", "protect", repo.name, "main", "--require-ci")
        new.ok("repo", "protect", repo.name, "refs/tags/v*")
        runner = start_runner(old)
        commit = repo.push(steps(a="test $CI_REF != refs/heads/bad"))
        self.assertEqual(repo.verdict(commit), 0)
        repo.ci("wait", "--commit", commit, ticket=repo.ticket("read"))
        repo.git("push", f"aspen://{repo.name}", "main:bad")
        self.assertEqual(repo.verdict(commit), 3)
        repo.git("push", f"aspen://{repo.name}", ":bad")
        new.ok("repo", "status", repo.name)
        runner.end()

        self.runner()
        repo.cluster = old
        self.assertEqual(repo.verdict(repo.push()), 0)
        self.assertTrue(repo.wait(3)["trusted"])
        repo.cluster = new
        self.assertEqual(repo.verdict(repo.push()), 0)
        old.ok("repo", "status", repo.name)
        shown = new.json("repo", "show", repo.name)
        self.assertEqual(
            (shown["protected"], shown["require_ci"]),
            (["main", "refs/tags/v*"], ["main"]),
        )

    def test_archives_wait_for_the_cluster_version(self) -> None:
        with mock.patch.dict(os.environ, XDG_CACHE_HOME=USER_CACHE):
            cluster = self.enterContext(OldCluster())
        cluster.aspen = self.cluster.aspen
        repo = Repo(cluster, "shop")
        start_runner(cluster)
        repo.push(
            steps(a={"run": "mkdir lib; ln -s x.so.1 lib/x.so", "artifacts": ["lib"]})
        )
        self.assertIn(
            "finish the cluster's upgrade", repo.wait(1, "failed")["steps"][0]["error"]
        )
        # Without its dotfiles, this folder needs no archive.
        script = "mkdir -p dist/.cache; touch dist/page; ln -s ../page dist/.cache/link"
        repo.push(steps(a={"run": script, "artifacts": ["dist/**/*"]}))
        self.assertEqual([each["path"] for each in repo.wait(2)["steps"][0]["artifacts"]], ["dist/page"])


if __name__ == "__main__":
    unittest.main()
