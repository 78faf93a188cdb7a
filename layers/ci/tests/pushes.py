"""Random pushes by maintainers and writers, beside unlike and failing runners, judged by a model.

The model says which refs move, which runs that starts, how they end, and which may get the secret.
"""

import os
import random
import signal
import tempfile
from collections import Counter
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from ci_case import Repo, TeamCase, steps
from layer_case import Background

BRANCHES = [f"refs/heads/{name}" for name in ("main", "master", "dev", "release/1")]
TAGS = [f"refs/tags/{name}" for name in ("v1", "v2", "nightly", "other")]
REFS = BRANCHES + TAGS
TRUSTED_TAG = "refs/tags/nightly"
# No runner can run all steps.
RUNNERS = {"plain": (), "vault": ("--vault=v",), "network": ("--network",)}
FAULTS = "cache", "sandbox", "folder", "git"
KILLS_MAX = 2  # the third loss fails a step


@dataclass
class Expected:
    ref: str
    commit: str
    state: str
    may_get_secret: bool
    must_get_secret: bool  # unless the ref loses the commit, which may be before a runner looks


class Model:
    def __init__(self) -> None:
        self.refs: dict[str, str] = {}
        self.history: list[str] = []  # each commit is the parent of the next
        self.failing: dict[str, list[str]] = {}  # the refs on which a commit with a pipeline fails
        self.protected = {"refs/heads/release/1", "refs/tags/v1", "refs/tags/v2"}
        self.default, self.writers_pushed_default = "", False
        self.runs: list[Expected] = []

    def keeps(self, new: str, commit: str) -> bool:
        return bool(new) and self.history.index(new) >= self.history.index(commit)

    def accepts(self, ref: str, new: str, maintains: bool) -> bool:
        old = self.refs.get(ref, "")
        if old == new or (ref == self.default and not new):
            return False
        return ref not in self.protected or (maintains and (not old or (ref in BRANCHES and self.keeps(new, old))))

    def push(self, wanted: dict[str, str], maintains: bool) -> None:
        moved = {ref: new for ref, new in wanted.items() if self.accepts(ref, new, maintains)}
        self.default = self.default or next((ref for ref in BRANCHES if ref in moved), "")
        self.writers_pushed_default |= self.default in moved and not maintains
        self.refs = {ref: commit for ref, commit in (self.refs | moved).items() if commit}
        for ref, new in moved.items():
            for run in self.runs:
                run.must_get_secret &= run.ref != ref or self.keeps(new, run.commit)
            special = ref in {*self.protected, TRUSTED_TAG} or (ref == self.default and not self.writers_pushed_default)
            if new in self.failing:
                state = "failed" if ref in self.failing[new] else "passed"
                self.runs.append(Expected(ref, new, state, maintains and special, maintains and special))

    def passes(self, commit: str) -> bool:
        runs = [run for run in self.runs if run.commit == commit]
        return all(run.state == "passed" for run in [run for run in runs if run.ref in self.refs] or runs)


class PushesCase(TeamCase):
    def unlike_runner(self, kind: str) -> Background:
        folder = Path(tempfile.mkdtemp(dir=self.cluster.folder))
        (folder / "bwrap").symlink_to("/bin/false")
        faults = {"cache": {"XDG_CACHE_HOME": "/dev/null"}, "sandbox": {"PATH": f"{folder}:{os.environ['PATH']}"}}
        faults["git"] = {"PATH": str(folder)}
        options = "--dir", folder / "steps", "--trust", TRUSTED_TAG, *RUNNERS.get(kind, ("--vault=v", "--network"))
        runner = self.runner(*options, variables=faults.get(kind))
        if kind == "folder":
            (folder / "steps").rename(folder / "gone")
        return runner

    def new_commit(self, repo: Repo, model: Model, rng: random.Random, ordered: bool) -> None:
        failing = rng.sample(REFS, 2)
        pipeline = steps(
            secret={"run": 'echo "size ${#KEY}"', "secrets": ["KEY"]},
            online={"run": "true", "network": True},
            test={"run": "false", "refs": failing},
        )
        (repo.path / "number").write_text(str(len(model.history)))
        (repo.path / ".aspen/ci.json").unlink(missing_ok=True)
        has_pipeline = rng.random() < 0.9
        model.history.append(repo.commit({"ordered": ordered, **pipeline} if has_pipeline else None))
        if has_pipeline:
            model.failing[model.history[-1]] = failing

    def random_push(self, repo: Repo, model: Model, rng: random.Random, tickets: dict[str, str]) -> str:
        kind, role = rng.choice(["update"] * 4 + ["delete", "mirror"]), rng.choice(list(tickets))
        chosen = [rng.choice([model.default or rng.choice(BRANCHES), rng.choice(REFS)]), rng.choice(REFS)]
        wanted = {ref: rng.choice(model.history[-2:]) for ref in sorted(chosen)}
        if kind == "delete":
            wanted = {rng.choice(list(model.refs) or REFS): ""}
        words = [f"+{new}:{ref}" for ref, new in wanted.items()]
        if kind == "mirror":
            wanted, words = {ref: rng.choice(["", model.refs.get(ref, "")]) for ref in REFS} | wanted, ["--mirror"]
            for ref, new in wanted.items():
                repo.git("update-ref", *((ref, new) if new else ("-d", ref)))
        repo.git("push", f"aspen://{repo.name}", *words, ticket=tickets[role], check=False)
        model.push(wanted, role != "write")
        return kind

    def remote_refs(self, repo: Repo) -> dict[str, str]:
        return {row[41:]: row[:40] for row in repo.git("ls-remote", "--refs", f"aspen://{repo.name}").splitlines()}

    def check_verdict(self, repo: Repo, model: Model, commit: str) -> None:
        expected = 0 if model.passes(commit) else 3
        self.assertEqual(repo.verdict(commit), expected, repo.ci("list"))
        self.assertEqual(self.cluster.run("repo", "status", repo.name, commit).returncode, expected)

    def check_runs(self, repo: Repo, model: Model, ordered: bool) -> None:
        found = self.cluster.json("ci", "list", repo.name, "--limit=200")["runs"][::-1]
        self.assertEqual(len(found), len(model.runs))
        for ref in REFS:
            before: Any = None
            runs = [repo.ended(run["run"]) for run in found if run["ref"] == ref]
            for run, expected in zip(runs, [run for run in model.runs if run.ref == ref], strict=True):
                self.assertEqual((run["commit"], run["state"]), (expected.commit, expected.state), run)
                got = "size 6" in repo.ci("logs", run["run"])
                self.assertTrue(expected.must_get_secret <= got <= expected.may_get_secret, (expected, run))
                self.assertEqual([step for step in run["steps"] if step["failures"] and step["name"] != "test"], [])
                if ordered and before:
                    self.assertGreaterEqual(min(step["started_ms"] for step in run["steps"]), before["finished_ms"])
                before = run

    def run_sequence(self, seed: int, length: int) -> Counter[str]:
        """Returns how often each thing happened."""
        rng, model, seen = random.Random(seed), Model(), Counter[str]()
        repo, ordered = self.repo(), seed % 2 == 1
        self.cluster.ok("issue", "open", "Keep me", *self.maintainer(repo))
        for pattern in "release/*", "refs/tags/v*":
            self.cluster.ok("repo", "protect", repo.name, pattern)
        tickets = {"owner": self.cluster.ticket} | {role: repo.ticket(role) for role in ("maintain", "write")}
        signed = self.remote_refs(repo)
        repo.git("checkout", "-q", "--detach", repo.commit())
        runners = {kind: self.unlike_runner(kind) for kind in (*RUNNERS, FAULTS[seed % len(FAULTS)])}
        for _ in range(length):
            if not model.history or rng.random() < 0.5:
                self.new_commit(repo, model, rng, ordered)
            seen[self.random_push(repo, model, rng, tickets)] += 1
            event = rng.choice(["verdict", "verdict", "restart", "kill", "nothing"])
            if event == "verdict" and model.runs:
                self.check_verdict(repo, model, model.runs[-1].commit)
            if event == "restart" or (event == "kill" and seen["kill"] < KILLS_MAX):
                kind = rng.choice(list(runners))
                runners[kind].end(signal.SIGKILL if event == "kill" else signal.SIGTERM)
                runners[kind] = self.unlike_runner(kind)
                seen[event] += 1
            self.assertEqual(self.remote_refs(repo), signed | model.refs)
        for commit in {run.commit for run in model.runs}:
            self.check_verdict(repo, model, commit)
        self.check_runs(repo, model, ordered)
        shown = self.cluster.json("repo", "show", repo.name)
        self.assertEqual(f"refs/heads/{shown['default_branch']}", model.default or BRANCHES[0])
        for runner in runners.values():
            seen["troubles"] += runner.errors().count("could not run it") + runner.errors().count("a push waits")
            self.assertEqual(runner.end(), 0, runner.errors())
        seen["secrets"] = sum(run.must_get_secret for run in model.runs)
        return seen + Counter(run.state for run in model.runs)
