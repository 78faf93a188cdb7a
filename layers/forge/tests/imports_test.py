"""A team moves in: mirrors, the first push, old histories, tags and quotas. usage: imports_test.py ASPEN"""

import random
import unittest

from forge_case import Folder, ForgeCase

ADA = "Ada <ada@example.org> 1300000000 +0000"


def literal(work: Folder, kind: str, content: bytes) -> str:
    return work.git("hash-object", "-w", "-t", kind, "--literally", "--stdin", stdin=content)


class Imports(ForgeCase):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.cluster.start("repo", "serve").line()

    def test_no_ordinary_push_drops_issues_patches_or_maintainers(self) -> None:
        ada, bob = self.maintained()
        plain, issue = self.clone("--bare"), ada.aspen("issue", "open", "One")
        stale = self.clone("--mirror")
        bob.aspen("issue", "comment", issue, "later")
        bob.aspen("patch", "open", "Two")
        before = ada.refs(self.url)
        for ticket in None, self.ticket("maintain"):
            for user in plain, stale:
                user.ticket = ticket
                for words in ["--mirror"], ["--prune", "+refs/*:refs/*"], ["--delete", "refs/meta/maintainers"]:
                    self.assertIn("are kept", user.refused("push", self.url, *words))
        self.assertIn("role maintain", bob.refused("push", "-o", "discard", "origin", f":refs/issues/{issue}"))
        self.assertIn("not `ci.skip`", ada.refused("push", "-o", "ci.skip", "origin", "main:other"))
        self.assertEqual(ada.refs(self.url), before)
        plain.git("push", "-o", "discard", "--mirror", self.url)
        self.assertEqual(list(ada.refs(self.url)), ["refs/heads/main"])

    def test_a_mirror_brings_the_maintainers_with_what_they_signed(self) -> None:
        ada, bob = self.maintained()
        ada.aspen("issue", "close", bob.aspen("issue", "open", "One"))
        mirror = self.clone("--mirror")
        for options in [], ["--atomic"]:
            self.create()
            mirror.git("push", "--mirror", *options, self.url)
            self.assertEqual(mirror.refs(self.url), mirror.refs("."))

    def test_the_first_push_sets_the_default_branch_unless_one_was_chosen(self) -> None:
        work = self.start()
        for chosen, pushed, expected in ("", "a master", "master"), ("", "x", "x"), ("main", "x", "main"):
            self.name += "x"
            url = self.cluster.ok("repo", "create", self.name, *(["--branch", chosen] if chosen else [])).strip()
            work.git("push", url, "main:refs/tags/first")
            work.git("push", url, *(f"main:{name}" for name in pushed.split()))
            work.git("push", url, "main")
            self.assertEqual(
                self.clone(url=url.replace(self.name, f"{self.name}.git")).git("branch", "--show-current"), expected
            )

    def test_only_maintainers_make_protected_tags_and_nobody_moves_them(self) -> None:
        work = self.start()
        self.cluster.ok("repo", "protect", self.name, "refs/tags/v*")
        writer = Folder(self.cluster, work.path, self.ticket("write"))
        self.assertIn("protected", writer.refused("push", "origin", "main:refs/tags/v1"))
        writer.git("push", "origin", "main:refs/tags/other", "main:refs/heads/v2")
        work.git("push", "origin", "main:refs/tags/v1")
        for source in work.commit(), "":
            self.assertIn("protected tag", work.refused("push", "origin", f"+{source}:refs/tags/v1"))

    def test_histories_that_stock_git_accepts_can_be_imported(self) -> None:
        work = self.start()
        tree, blob = work.git("rev-parse", "main^{tree}", "main:README").split()
        names = "Ada<a@b>", "Ada <a@b> <a@b>", "<a@b>", "Ada", "A> <a@b>", "Ada <a@b", f"{ADA}\nauthor Bob <b@c>"
        dates = "1 +0000", " 01 +0000", " x +0000", " 1 +100000", f" {10**30} +0000"
        for number, author in enumerate([f"{name} 1 +0000" for name in names] + [f"Ada <a@b>{date}" for date in dates]):
            content = f"tree {tree}\nauthor {author}\ncommitter {ADA}\n\nOld\n"
            work.git("branch", f"old-{number}", literal(work, "commit", content.encode()))
        work.git(
            "update-ref", "refs/tags/old", literal(work, "tag", f"object {tree}\ntype tree\ntag a b\n\nOld\n".encode())
        )
        work.git("push", "origin", "refs/heads/*", "refs/tags/*")
        for number, files in enumerate([["b", "a"], ["a", "a"], [".git"]]):
            odd = literal(work, "tree", b"".join(f"100644 {name}\0".encode() + bytes.fromhex(blob) for name in files))
            spec = f"{work.git('commit-tree', '-p', 'main', '-m', 'Odd', odd)}:refs/heads/odd-{number}"
            self.assertIn("-o unchecked", work.refused("push", "origin", spec))
            work.git("push", "-o", "unchecked", "origin", spec)
        self.cluster.ok("repo", "gc", self.name)
        self.assertEqual(self.clone("--mirror").refs("."), work.refs(self.url))
        work.commit()
        shallow = self.clone("--depth=1", url=f"file://{work.path}")
        self.create()
        self.assertIn("--unshallow", shallow.refused("push", "-o", "unchecked", self.url, "main"))

    def test_a_mirror_brings_over_a_thousand_tags_with_a_pipeline(self) -> None:
        work = self.start()
        head = work.commit(".aspen/ci.json", "{}")
        rows = sorted(f"{head} refs/tags/{'é' * 120}/{'x' * 240}/{number}\n" for number in range(1010))
        (work.path / ".git/packed-refs").write_text("".join(rows))
        work.git("push", "--mirror", self.url)
        self.assertEqual(work.refs(self.url), work.refs("."))
        self.assertEqual(self.call("statuses", rev=head)["state"], "pending")

    def test_gc_works_near_a_quota(self) -> None:
        work = self.start()
        self.cluster.ok("quota", "set", f"forge/{self.name}/", "--bytes", 2_000_000, "--covers", "all")
        for size, specs in (1_200_000, ["main"]), (1000, []), (500_000, ["main~:main", "main:doomed"]):
            (work.path / f"data-{size}").write_bytes(random.Random(size).randbytes(size))
            work.commit()
            if specs:
                work.git("push", "origin", *specs)
        work.git("push", "origin", ":doomed")
        for _ in range(2):
            self.assertLess(self.cluster.json("repo", "gc", self.name)["bytes"], 1_300_000)
        self.cluster.ok("blob", "gc")
        self.assertEqual(self.checked_mirror().git("rev-parse", "main"), work.git("rev-parse", "main~"))


if __name__ == "__main__":
    unittest.main()
