"""What a release relies on: verdicts, order, secrets, and runners in trouble. usage: releases_test.py ASPEN"""

import subprocess
import unittest
from pathlib import Path

from ci_case import JUDGES, steps
from layer_case import until
from pushes import PushesCase

SECRET = {"run": 'echo "size ${#KEY}"', "secrets": ["KEY"]}


class Releases(PushesCase):
    def refusal(self, *words: object, ticket: str | None = None) -> str:
        done = self.cluster.run(*words, ticket=ticket)
        self.assertNotEqual(done.returncode, 0, words)
        return (done.stdout + done.stderr).decode()

    def test_random_pushes_agree_with_the_model(self) -> None:
        self.run_sequence(1, 5)

    def test_a_verdict_covers_queued_pushes_and_removed_runs_but_not_deleted_branches(self) -> None:
        repo, runner = self.repo(), self.runner()
        commit = repo.push(steps(a="echo built; test $CI_REF != refs/heads/bad"))
        self.assertEqual(repo.verdict(commit), 0)
        runner.end()
        repo.git("push", f"aspen://{repo.name}", "main:bad", "main:refs/tags/v1")
        reader = repo.ticket("read")
        self.assertIn("built", repo.ci("logs", ticket=reader))
        wait = "ci", "wait", repo.name, "--timeout=400ms"
        until(lambda: "the push of" in self.refusal(*wait))
        until(lambda: "the push of" in self.refusal(*wait, "--commit", commit[:8], ticket=reader))
        self.assertIn("pending", self.refusal("repo", "status", repo.name))
        runner = self.runner()
        self.assertEqual(repo.verdict(commit), 3)
        repo.ci("remove", next(run["run"] for run in repo.runs() if run["state"] == "failed"))
        self.assertEqual(repo.verdict(commit), 3)
        runner.end()
        repo.git("push", f"aspen://{repo.name}", ":bad", "main:discarded")
        self.cluster.ok("queue", "remove", "forge/.pushes")
        self.assertEqual(repo.verdict(commit), 0)
        self.cluster.ok("repo", "status", repo.name)

    def test_nothing_that_a_writer_pushed_gets_secrets_until_its_branch_is_protected(self) -> None:
        repo = self.repo()
        writer = repo.ticket("write")
        repo.push(steps(a=SECRET), "refs/heads/master")
        for ref in "heads/main", "tags/v1", "heads/late", "heads/master":
            repo.push(ref=f"refs/{ref}", ticket=writer)
        repo.push(ref="refs/heads/master")
        for branch in "late", "master":
            self.cluster.ok("repo", "protect", repo.name, branch)
        repo.push(ref="refs/heads/master")
        self.runner("--vault=v", "--trust=refs/tags/*")
        trusted = [run["commit"] for run in map(repo.wait, range(1, 8)) if run["trusted"]]
        self.assertEqual(trusted, repo.git("rev-parse", "HEAD~6", "HEAD").split())

    def test_a_new_default_branch_gets_secrets_only_if_no_writer_has_pushed_it(self) -> None:
        repo = self.repo()
        repo.push(ref="refs/heads/main")
        repo.push(ref="refs/heads/own")
        repo.push(ref="refs/heads/dev", ticket=repo.ticket("write"))
        repo.push(steps(a=SECRET), "refs/heads/dev")
        self.cluster.ok("repo", "edit", repo.name, "--branch=dev")
        repo.push(ref="refs/heads/dev")
        self.runner("--vault=v")
        self.assertEqual([repo.wait(run)["trusted"] for run in (1, 2)], [False, False])
        self.cluster.ok("repo", "edit", repo.name, "--branch=own")
        repo.push(ref="refs/heads/own")
        self.assertTrue(repo.wait(3)["trusted"])

    def test_a_later_steps_artifact_replaces_an_earlier_ones(self) -> None:
        repo = self.repo()
        self.runner()
        build, sign = ({"run": f"echo {word} >app", "artifacts": ["app"]} for word in ("plain", "signed"))
        ship = {"run": "grep signed app"}
        staged = steps(b={**build, "stage": "x"}, a={**sign, "stage": "y"}, c={**ship, "stage": "z"})
        needing = steps(b=build, a={**sign, "needs": ["b"]}, c={**ship, "needs": ["a", "b"]})
        for pipeline in {"stages": ["x", "y", "z"], **staged}, needing:
            self.assertEqual(repo.verdict(repo.push(pipeline)), 0)

    def test_a_wait_ends_when_no_run_will_come(self) -> None:
        repo = self.repo()
        self.runner()
        wait = "ci", "wait", repo.name, "--timeout=100s"
        self.assertEqual(repo.verdict(repo.push(steps(a="true"))), 0)
        self.cluster.ok(*wait)
        for pipeline in steps(a={"run": "true", "refs": ["refs/tags/*"]}), None:
            (repo.path / ".aspen/ci.json").unlink()
            commit = repo.push(pipeline)
            for options in [], ["--commit", commit]:
                self.assertIn(f"{commit[:12]} has no run", self.refusal(*wait, *options))
        waiter = self.cluster.start(*wait, "--commit", repo.commit())
        self.cluster.ok("repo", "delete", repo.name)
        until(lambda: "has been deleted" in waiter.errors())
        self.assertIn("has been deleted", self.refusal(*wait))

    def test_a_runner_whose_vault_does_not_exist_hands_the_step_back(self) -> None:
        repo = self.repo()
        runner = self.runner("--vault=misspelt")
        repo.push(steps(a=SECRET))
        until(lambda: "correct the runner's --vault" in runner.errors())
        self.runner("--vault=v")
        self.assertEqual(repo.wait(1)["steps"][0]["failures"], 0)

    def test_files_in_shared_memory_are_limited(self) -> None:
        repo = self.repo()
        self.runner("--memory=64MiB")
        repo.push(steps(a="fallocate -l 1M /dev/shm/small; ! fallocate -l 65M /dev/shm/large"))
        repo.wait(1)

    def test_ordered_runs_wait_for_the_processes_of_earlier_ones(self) -> None:
        repo = self.repo()
        self.runner("--slots=4")
        script = "trap 'sleep 1; exit' TERM; touch used; echo started; sleep 1000 & wait"
        repo.push({"ordered": True, **steps(a=script)})
        repo.await_log(1, "a", "started")
        used = next(self.cluster.folder.glob("steps/*/work/used"))
        repo.push({"ordered": True, **steps(a="true")})
        self.assertEqual(repo.verdict(repo.push(ref="refs/heads/other")), 0)
        until(lambda: "ordered after run 1" in repo.ci("show", 2))
        repo.ci("cancel", 1)
        repo.wait(2)
        self.assertFalse(used.exists())
        repo.ci("remove", 2)
        self.assertIn("run 2 is newer", self.refusal("ci", "retry", repo.name, 1))

    def test_a_merge_can_require_a_passed_run(self) -> None:
        repo, cluster = self.repo(), self.cluster
        signed = self.maintainer(repo)
        repo.push()
        cluster.ok("repo", "protect", repo.name, "main", "--require-ci")

        def approved(pipeline: object) -> tuple[str, str]:
            commit = repo.push(pipeline, "refs/heads/idea")
            patch = cluster.ok("patch", "open", "idea", "--commit", commit, *signed).strip()
            cluster.ok("patch", "review", patch, "--approve", "--commit", commit, *signed)
            return patch, commit

        self.assertIn("has none", self.refusal("patch", "merge", approved(None)[0], *signed))
        (bad, failing), (good, passing) = approved(steps(a="false")), approved(steps(a="true"))
        self.assertIn("pending", self.refusal("patch", "merge", good, *signed))
        self.runner()
        self.assertEqual([repo.verdict(failing), repo.verdict(passing)], [3, 0])
        self.assertIn("failure", self.refusal("patch", "merge", bad, *signed))
        self.assertEqual(cluster.ok("patch", "merge", good, *signed).strip(), passing)

    def test_deleting_a_repository_deletes_its_runs_and_secrets(self) -> None:
        repo, kept, unbuilt, cluster = self.repo(), self.repo(), self.repo(), self.cluster
        self.runner("--vault=v")
        build = {"run": "seq 30000 | tee out.txt", "artifacts": ["./*.txt"]}
        repo.push({"ordered": True, **steps(a=build, b={"needs": ["a"], "run": "echo started; sleep 1000"})})
        repo.await_log(1, "b", "started")
        self.assertIn("exists", self.refusal("ci", "purge", repo.name))
        self.assertEqual(cluster.json("repo", "delete", repo.name)["secrets"], [f"v/{repo.name}/KEY"])
        keys = [
            key
            for prefix in ("ci/", "forge/")
            for key in cluster.ok("kv", "list", "--prefix", prefix, "--keys-only").split()
        ]
        self.assertEqual([key for key in keys if f"/{repo.name}/" in key], [f"ci/{repo.name}/last"])
        self.assertNotIn(f"ci/{repo.name}/", cluster.ok("blob", "list", "-o", "json"))
        self.refusal("secret", "get", f"v/{repo.name}/KEY")
        kept.verdict(kept.push(steps(a="true")))
        for other, options in (kept, ["--keep-secrets"]), (unbuilt, []):
            cluster.ok("repo", "delete", other.name, *options)
            self.assertEqual(cluster.json("ci", "purge", other.name)["secrets"], [f"v/{other.name}/KEY"])

    def test_submodules_are_refused_unless_the_pipeline_does_without(self) -> None:
        library, repo = self.repo(), self.repo()
        self.runner()
        library.push()
        repo.git("-c", "protocol.aspen.allow=always", "submodule", "add", f"aspen://{library.name}.git", "lib")
        repo.push(steps(a="true"))
        self.assertIn("has submodules", repo.wait(1, "failed")["error"])
        repo.push({"submodules": False, **steps(a="true")})
        repo.wait(2)

    def test_work_waits_for_a_runner_that_can_do_it(self) -> None:
        repo = self.repo()
        self.runner()
        repo.push(steps(a=SECRET, b={"run": "true", "network": True}))
        until(lambda: repo.runs() and all(option in repo.ci("show") for option in ("--vault", "--network")))
        (repo.path / ".aspen/ci.json").unlink()
        (repo.path / ".aspen/ci.ncl").write_text('{ steps.a.run = "true" }')
        repo.push()
        until(lambda: "lacks Nickel" in self.refusal("repo", "status", repo.name, "-o", "json"))
        self.runner("--vault=v", "--network", "--nickel", JUDGES / "nickel")
        self.assertEqual([step["attempt"] for run in (1, 2) for step in repo.wait(run)["steps"]], [1, 1, 1])

    def test_a_runners_full_disk_loses_no_push_and_fails_no_step(self) -> None:
        repo, disk = self.repo(), self.cluster.folder / "disk"
        disk.mkdir()
        wrapper = "unshare", "-m", "sh", "-c", 'mount -t tmpfs -o size=8m tmpfs "$0" && exec "$@"', str(disk)
        if subprocess.run([*wrapper, "true"], capture_output=True).returncode:
            self.skipTest("mounting a tmpfs needs root")
        runner = self.runner("--dir", disk / "steps", wrapper=wrapper, variables={"XDG_CACHE_HOME": str(disk)})
        filler = Path(f"/proc/{runner.process.pid}/root{disk}/filler")
        subprocess.run(["cp", "/dev/zero", filler], capture_output=True)
        repo.push(steps(a="head -c 6000000 /dev/zero >big || { rm big; false; }"))
        until(lambda: "No space left" in runner.errors())
        subprocess.run(["truncate", "--size=4M", filler], check=True)
        until(lambda: repo.runs() and "disk filled up" in repo.ci("show"))
        filler.unlink()
        self.assertEqual(repo.wait(1)["steps"][0]["failures"], 0)


if __name__ == "__main__":
    unittest.main()
