"""Pipelines on the shell executor, from `git push` to the result. usage: pipelines_test.py ASPEN"""

import json
import os
import subprocess
import unittest

from ci_case import JUDGES, Repo, require_sandbox, start_runner, states, steps, used_folders
from layer_case import Cluster, until

NICKEL = JUDGES / "nickel"


class Pipelines(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        require_sandbox()
        cls.cluster = cluster = cls.enterClassContext(Cluster(1))
        cls.shared = cluster.folder / "shared"
        cls.shared.mkdir()
        (cls.shared / "package").write_text("downloaded\n")
        key = cluster.folder / "keeper.key"
        cluster.ok("secret", "init", "v", "--key-file", key)
        cluster.start("secret", "serve", "v", "--key-file", key).line()
        options = ("--read", f"{cls.shared}:/shared", "--vault=v", "--nickel", NICKEL, "--kernel", cls.shared)
        start_runner(cluster, *options, "--slots=4", "--trust=refs/tags/v*")

    def repo(self):
        return Repo(self.cluster, self._testMethodName[5:25])

    def status(self, repo, commit):
        return json.loads(self.cluster.ok("forge", "statuses", json.dumps({"repo": repo.name, "rev": commit})))

    def test_stages_pass_artifacts_on_and_the_commit_shows_the_result(self):
        repo = self.repo()
        (repo.path / "source").write_text("text\n")
        build = "mkdir out; cat source /shared/package >out/a; echo 'echo ran' >tool; chmod +x tool; seq 30000"
        pipeline = steps(
            build={"stage": "one", "run": build, "artifacts": ["out", "tool"]},
            check={"stage": "two", "run": 'cat out/a; ./tool; echo "$A $CI_REF $CI_COMMIT"', "env": {"A": "b c"}},
            release={"stage": "two", "run": "false", "refs": ["refs/tags/*"]},
        )
        commit = repo.push({"stages": ["one", "two"], **pipeline})
        self.assertEqual(repo.ci("wait", "--commit", commit[:8]), f"run 1 of {repo.name} passed\n")
        self.assertEqual(states(repo.wait(1)), {"build": "passed", "check": "passed"})
        self.assertEqual(repo.log(1, "check"), f"text\ndownloaded\nran\nb c refs/heads/main {commit}\n")
        self.assertEqual(repo.log(1, "build").split(), [str(n) for n in range(1, 30001)])
        self.assertEqual(repo.ci("artifact", 1, "build", "out/a"), "text\ndownloaded\n")
        repo.ci("artifact", 1, "build", "tool", repo.path / "fetched")
        self.assertTrue((repo.path / "fetched").stat().st_mode & 0o100)
        until(lambda: self.status(repo, commit)["state"] == "success")
        repo.ci("remove", 1)
        self.assertEqual(
            self.cluster.ok("kv", "list", "--prefix", f"ci/{repo.name}/").count(repo.name), 1
        )  # the counter
        self.assertNotIn(f"ci/{repo.name}/", self.cluster.ok("blob", "list", "-o", "json"))

    def test_a_large_artifact_reaches_the_next_step(self):
        repo = self.repo()
        make = {"run": "head -c 9000000 /dev/urandom >big; sha256sum big >sum", "artifacts": ["big", "sum"]}
        repo.push(steps(make=make, check={"needs": ["make"], "run": "sha256sum -c sum"}))
        repo.wait(1)

    def test_failures_retries_and_time_limits(self):
        repo = self.repo()
        commit = repo.push(
            steps(
                flaky={"run": "test ! -e left; touch left; test $CI_ATTEMPT = 2", "retries": 1},
                broken="test $CI_ATTEMPT = 2 || exit 7",
                after={"run": "true", "needs": ["broken"]},
                slow={"run": "sleep 1000", "timeout": "300ms"},
                link={"run": "ln -s /etc/passwd file", "artifacts": ["file"]},
                folder={"run": "ln -s /etc d", "artifacts": ["d/passwd"]},
            )
        )
        errors = {step["name"]: step["error"] for step in repo.wait(1, "failed")["steps"]}
        self.assertEqual((errors["flaky"], errors["broken"]), ("", "exit status 7"))
        for name, words in {
            "slow": "timeout",
            "link": "is a link",
            "folder": "is a link",
        }.items():
            self.assertIn(words, errors[name])
        self.assertEqual(states(repo.runs()[0])["after"], "skipped")
        until(lambda: self.status(repo, commit)["state"] == "failure")
        repo.ci("retry", 1)
        again = {step["name"]: (step["state"], step["attempt"]) for step in repo.wait(1, "failed")["steps"]}
        self.assertEqual([again[name] for name in ("flaky", "broken", "after")], [("passed", 2)] * 2 + [("passed", 1)])

    def test_each_checkout_is_exactly_its_commit(self):
        repo = self.repo()
        pipeline = steps(a="tail -v -n 9 *; touch left; echo spoilt | tee -a * >/dev/null")
        for run, (change, expected) in enumerate(
            [
                ("echo 1 >a; echo 2 >b; echo 3 >c", "==> a <==\n1\n\n==> b <==\n2\n\n==> c <==\n3\n"),
                ("echo 4 >a; rm b", "==> a <==\n4\n\n==> c <==\n3\n"),
                ("rm a; echo 'c eol=crlf' >.gitattributes", "==> c <==\n3\r\n"),
            ],
            1,
        ):
            subprocess.run(["sh", "-c", change], cwd=repo.path, check=True)
            repo.git("config", "core.safecrlf", "false")
            repo.push(pipeline)
            repo.wait(run)
            self.assertEqual(repo.log(run, "a"), expected)

    def test_live_logs_and_cancelling(self):
        repo = self.repo()
        script = "touch used; echo first; until test -e /shared/go; do sleep 0.1; done; echo second; sleep 1000"
        repo.push(steps(a=script, guest={"executor": "vm", "run": "true"}))
        until(repo.runs)
        follower = self.cluster.start("ci", "logs", repo.name, "--follow")
        self.assertEqual([follower.line(), follower.line()], ["== a", "first"])
        (self.shared / "go").touch()
        self.assertEqual(follower.line(), "second")
        until(lambda: "lacks the executor vm; install the package" in repo.ci("show"))
        self.assertIn(b"has not ended", self.cluster.run("ci", "remove", repo.name, 1).stderr)
        repo.ci("cancel", 1)
        repo.wait(1, "cancelled")
        self.assertEqual(follower.process.wait(60), 0)
        until(lambda: not used_folders(self.cluster))

    def test_sandbox_and_hostile_names(self):
        repo = self.repo()
        repo.push()  # sets the default branch
        ref = "refs/heads/a/$(touch${IFS}x)`id`;'\""
        script = f"""test -z "$ASPEN_TICKET"; test ! -e {self.cluster.folder}; test ! -e x
            if touch /shared/new || touch /usr/new; then exit 1; fi 2>/dev/null
            test "$(readlink /proc/self/ns/net)" != "{os.readlink("/proc/self/ns/net")}"
            printf '%s\\n\\033[31mred\\033[0m \\033]0;title\\007\\n' "$CI_REF" """
        repo.push(steps(a=script), ref, "\x1b[2Jsubject")
        self.assertFalse(repo.wait(1)["trusted"])
        shown = repo.ci("logs") + repo.ci("list") + repo.ci("show")
        self.assertIn(f"{ref}\nred ", shown)
        self.assertIn("subject", shown)
        self.assertNotRegex(shown, "[\x07\x1b]")

    def test_secrets_are_masked_and_withheld_until_a_review(self):
        repo, cluster = self.repo(), self.cluster
        cluster.ok("secret", "put", f"v/{repo.name}/KEY", stdin=b'{\n  "password": "opensesame"\n}\n')
        script = 'echo "size ${#KEY} {}"; printf %s "$KEY" | dd bs=1 status=none; echo "$KEY" | sed "s/^/>/"'
        repo.push(steps(a={"run": script, "secrets": ["KEY"]}))
        repo.wait(1)
        self.assertEqual(repo.log(1, "a"), "size 31 {}\n***\n>{\n>  ***\n>}\n>\n")

        key = cluster.folder / "maintainer"
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
        signed = "--repo", repo.name, "--key", key
        cluster.ok("repo", "maintainer", "add", f"{key}.pub", *signed)
        commit = repo.push(ref="refs/heads/idea")
        patch = cluster.ok("patch", "open", "idea", "--commit", commit, *signed).split()[0]
        for run in 2, 3:
            repo.wait(run)
            self.assertRegex(repo.log(run, "a"), "secrets are withheld.*\nsize 0 ")
        cluster.ok("patch", "review", patch, "--approve", "--commit", commit, *signed)
        self.assertTrue(repo.wait(4)["patch"].startswith(patch))
        self.assertIn("size 31 ", repo.log(4, "a"))
        until(lambda: "run 4 passed" in cluster.ok("patch", "show", patch, "--repo", repo.name))
        cluster.ok("patch", "update", patch, "--commit", repo.push(ref="refs/heads/idea"), *signed)
        self.assertEqual([repo.wait(run)["trusted"] for run in (5, 6)], [False, False])

        commit = repo.push(steps(a={"run": 'echo "size ${#KEY}"; false', "secrets": ["KEY"]}), "refs/heads/idea")
        cluster.ok("patch", "update", patch, "--commit", commit, *signed)
        cluster.ok("patch", "review", patch, "--approve", "--commit", commit, *signed)
        self.assertTrue(repo.wait(9, "failed")["trusted"])
        cluster.ok("patch", "review", patch, "--reject", "--commit", commit, *signed)
        repo.ci("retry", 9)
        self.assertFalse(repo.wait(9, "failed")["trusted"])
        self.assertRegex(repo.log(9, "a"), "secrets are withheld.*\nsize 0\n")

    def test_trust_follows_the_repository_and_not_the_event(self):
        repo, cluster = self.repo(), self.cluster
        cluster.ok("repo", "protect", repo.name, "release/*")
        repo.push(steps(a="true"))
        repo.git("tag", "-am", "one", "v1")
        others = "HEAD:refs/heads/release/1", "HEAD:refs/tags/main", "HEAD:refs/heads/refs/tags/v2"
        repo.git("push", "-q", f"aspen://{repo.name}", "v1", *others)
        trusted = {run["ref"] for run in map(repo.wait, range(1, 6)) if run["trusted"]}
        self.assertEqual(trusted, {"refs/heads/main", "refs/heads/release/1", "refs/tags/v1"})

        commit = repo.push(steps(a="echo unreviewed"), "refs/heads/idea")
        repo_id = repo.wait(6)["repo_id"]
        other_team = cluster.restricted("coordinate:forge/.pushes")
        for run, ref in enumerate(("refs/heads/main", "refs/heads/idea", "refs/tags/v2"), 7):
            event = {"repo": repo.name, "repo_id": repo_id, "ref": ref, "commit": commit, "protected": True}
            cluster.ok("queue", "put", "forge/.pushes", json.dumps(event), ticket=other_team)
            self.assertFalse(repo.wait(run)["trusted"], ref)

    def test_nickel_and_mistakes(self):
        repo = self.repo()
        repo.push()  # no pipeline, so no run
        (repo.path / "words.json").write_text('["a", "b"]')
        file = repo.path / ".aspen/ci.ncl"
        file.write_text(
            '{ steps = (import "../words.json")\n'
            '  |> std.array.map (fun w => { field = w, value = { run = "echo %{w}", executor = \'shell } })\n'
            "  |> std.record.from_array }"
        )
        repo.push()
        self.assertEqual(states(repo.wait(1)), {"a": "passed", "b": "passed"})
        file.write_text('{\n  steps.a = {\n    run = "x" + 1,\n  },\n}')
        repo.push()
        self.assertRegex(repo.wait(2, "failed")["error"], r"^\.aspen/ci\.ncl:3: ")
        for text, words in [
            ('# needs = 1\n{\n  steps.a = {\n    run = "x",\n    needs = ["z"],\n  },\n}', "ci.ncl:5: steps.a.needs"),
            (f'{{ steps.a.run = import "{self.shared}/package" as \'Text }}', "ci.ncl:1: import of"),
        ]:
            file.write_text(text)
            done = self.cluster.run("ci", "check", "--nickel", NICKEL, cwd=repo.path, ticket="")
            self.assertEqual(done.returncode, 3, done.stderr)
            self.assertIn(words, done.stdout.decode())
        repo.push(steps(a={"run": "true", "retries": "2"}))
        self.assertIn(".aspen/ci.json:5: steps.a.retries", repo.wait(3, "failed")["error"])


if __name__ == "__main__":
    unittest.main()
