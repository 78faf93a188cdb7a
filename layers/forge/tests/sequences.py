"""Judges the forge by stock git: a seeded sequence of commands must do the same as against a file:// remote.

Two users take turns. Each has a twin clone for each remote. Dates are fixed, so twins make the same commits.
"""

import random
import subprocess
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from forge_case import Folder, ForgeCase

BRANCHES = ["main", "main", "a", "a/b", "dev"]
STEPS = 6
SEEDED = b"""commit refs/heads/main
committer Ada <ada@example.org> 1700000000 +0000
data 1
%d
M 100644 inline file
data 1
%d
"""


def random_commands(rng: random.Random, mark: str) -> list[list[str]]:
    """Some local commands, and then one that uses the remote."""
    one, other, tag = rng.choice(BRANCHES), rng.choice(BRANCHES), rng.choice(["v1", "v2"])
    to, also = f"HEAD:refs/heads/{one}", f"HEAD~1:refs/heads/{other}"
    commit = ["commit", "-qam", mark]
    local = rng.choice(
        [[commit], [commit], [[*commit, "--amend"]], [["reset", "-q", "--hard", f"origin/{other}"], commit], []]
    )
    remote = rng.choice(
        [
            *[[["push", "origin", to]]] * 4,
            [["push", "--force", "origin", to]],
            [["push", "--force-with-lease", "origin", to]],
            [["push", "--atomic", "origin", to, also]],
            [["push", "origin", f"+{to}", also]],
            [["push", "--dry-run", "origin", to]],
            [["push", "origin", f":refs/heads/{one}"]],
            [["push", "--atomic", "origin", f":refs/heads/{one}", also]],
            [["push", "origin", f"HEAD^{{tree}}:refs/{rng.choice(['heads', 'tags'])}/tree"]],
            [["tag", "-f", "-m", mark, tag], ["push", *rng.choice([[], ["--force"]]), "origin", "--tags"]],
            [["push", "--mirror", "origin"]],
            [["fetch", "--prune", "origin"]],
            [["fetch", "--prune", "--tags", "origin"]],
            [["fetch", "--depth=1", "origin", one]],
            [["pull", "--rebase", "-X", "theirs", "origin", one]],
        ]
    )
    return local + remote


class SequenceCase(ForgeCase):
    def twins(self, urls: tuple[str, str], ticket: str | None) -> list[Folder]:
        pair = [self.folder(ticket), self.folder()]
        for folder, url in zip(pair, urls, strict=True):
            folder.git("init", "-q")
            folder.git("fast-import", "--quiet", stdin=b"".join(SEEDED % (n, n) for n in range(2)))
            folder.git("reset", "-q", "--hard")
            folder.git("remote", "add", "origin", url)
        return pair

    def run_sequence(self, seed: int, through_gate: bool = False) -> Counter[int]:
        """Returns how often the remote commands gave each exit status."""
        rng, statuses = random.Random(seed), Counter[int]()
        history: list[tuple[object, ...]] = []
        self.create()
        self.cluster.ok("repo", "edit", self.name, "--branch", "main")  # stock git never changes HEAD
        plain = self.folder()
        plain.git("init", "-q", "--bare")
        ticket = self.ticket("maintain") if through_gate else None
        users = [self.twins((self.url, f"file://{plain.path}"), ticket) for _ in range(2)]
        for step in range(STEPS):
            pair, mark = rng.choice(users), f"{seed}.{step}"
            if rng.random() < 0.15:
                history.append(("race", branch := rng.choice(BRANCHES)))
                statuses.update(self.race_twins(users, mark, branch))
                continue
            for folder in pair:
                (folder.path / "file").write_text(mark)
            for command in random_commands(rng, mark):
                ours, theirs = (folder.run(*command) for folder in pair)
                history.append((users.index(pair), *command))
                said = f"seed {seed}: {history}\n{ours.stderr.decode()}\n{theirs.stderr.decode()}"
                self.assertEqual(ours.returncode, theirs.returncode, said)
            statuses[ours.returncode] += 1
        for mine, twin in [*users, (self.checked_mirror(), plain)]:
            self.assertEqual(mine.git("for-each-ref"), twin.git("for-each-ref"), f"seed {seed}: {history}")
        return statuses

    def race_twins(self, users: list[list[Folder]], mark: str, branch: str) -> list[int]:
        """Both users push at once. The file:// remote must give the same results with the winner first."""
        for number, pair in enumerate(users):
            for folder in pair:
                (folder.path / "file").write_text(f"{mark} by {number}")
                folder.git("commit", "-qam", mark)
        push = "push", "origin", f"HEAD:refs/heads/{branch}"
        raced = self.race([ours for ours, _ in users], *push)
        for done, (_, twin) in sorted(zip(raced, users, strict=True), key=lambda each: each[0].returncode):
            self.assertEqual(done.returncode, twin.run(*push).returncode, f"step {mark}: {done.stderr.decode()}")
        return [done.returncode for done in raced]

    def race(self, users: list[Folder], *arguments: str) -> list[subprocess.CompletedProcess[bytes]]:
        with ThreadPoolExecutor(len(users)) as pool:
            return list(pool.map(lambda user: user.run(*arguments), users))

    def keep_pushing(self, user: Folder, count: int) -> list[str]:
        """Adds commits to main, against others who do the same. Returns those whose push was acknowledged."""
        acknowledged: list[str] = []
        for _ in range(count * 50):
            if user.run("fetch", "-q", "origin").returncode != 0:
                continue
            user.git("reset", "-q", "--hard", "origin/main")
            commit = user.commit()
            if user.run("push", "origin", "HEAD:main").returncode == 0:
                acknowledged.append(commit)
            if len(acknowledged) == count:
                return acknowledged
        raise AssertionError("the pushes never succeeded")
