"""Pushes, clones, tickets, issues, patches and methods, on one member."""

import json
import os
import re
import subprocess
import unittest

from forge_case import Folder
from layer_case import Cluster, in_store, until
from sequences import SequenceCase

ZERO = "0" * 40


def packet(line):
    return b"%04x" % (len(line) + 4) + line.encode()


class Forge(SequenceCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.cluster.start("repo", "serve").line()

    def test_a_clone_remembers_its_store(self) -> None:
        work = self.start()
        url, home = f"aspen://{self.name}", self.cluster.environment().get("ASPEN_STORE", "")
        self.cluster.ok("store", "create", "payroll", "--timeout", "1m")
        elsewhere = self.cluster.ok("repo", "create", self.name, store="payroll").strip()
        work.git("push", elsewhere, "main")
        for store, later, right, wrong in ("payroll", home, elsewhere, url), (home, "payroll", url, elsewhere):
            clone = self.folder()
            clone.variables["ASPEN_STORE"] = store
            clone.git("clone", "-q", url, ".")
            clone.git("remote", "rename", "origin", "upstream")
            clone.variables["ASPEN_STORE"] = later
            commit = clone.commit()
            clone.git("push", "upstream", "main")
            self.assertEqual(work.refs(right), {"refs/heads/main": commit})
            self.assertNotEqual(work.refs(wrong), {"refs/heads/main": commit})
            clone.git("push", url, f"main:refs/heads/{commit}")  # a URL on the command line follows the variable
            clone.git("push", wrong, f":refs/heads/{commit}")
            self.assertNotIn(f"refs/heads/{commit}", work.refs(right))
        done = self.cluster.run("issue", "list", "--remote", "upstream", cwd=clone.path, store="payroll")
        self.assertIn(b"this is a clone of the", done.stderr)
        self.assertEqual(self.clone().aspen("repo", "maintainer", "list"), work.aspen("repo", "maintainer", "list"))

        reader = self.folder(self.cluster.ok("repo", "ticket", self.name, store="payroll").strip())
        reader.variables["ASPEN_STORE"] = ""
        refusal = reader.refused("clone", url, ".")
        self.assertIn("?store=NAME", refusal)
        self.assertNotIn("maybe", refusal)

    def test_a_relative_submodule_is_in_its_superprojects_store(self) -> None:
        self.cluster.ok("store", "create", "modules", "--timeout", "1m")
        urls = {name: self.cluster.ok("repo", "create", name, store="modules").strip() for name in ("lib", "top")}
        work, allowed = self.start(), ("-c", "protocol.aspen.allow=always")
        work.git("push", urls["lib"], "main")
        work.git("push", f"aspen://{self.name}", "main")
        work.git(*allowed, "submodule", "add", urls["lib"], "vendor/lib")
        work.git("config", "--file", ".gitmodules", "submodule.vendor/lib.url", "../lib")
        work.git(*allowed, "submodule", "add", f"aspen://{self.name}", "absolute")
        work.git("commit", "-am", "add submodules")
        work.git("push", urls["top"], "main")
        by_url, by_variable = self.folder(), self.folder()
        by_url.git(*allowed, "clone", "--recursive", urls["top"], ".")
        by_variable.variables["ASPEN_STORE"] = "modules"
        by_variable.git("clone", "aspen://top", ".")
        by_variable.variables["ASPEN_STORE"] = self.cluster.environment().get("ASPEN_STORE", "")
        by_variable.git(*allowed, "submodule", "update", "--init")
        for clone in by_url, by_variable:
            self.assertEqual(clone.git("-C", "vendor/lib", "config", "remote.origin.aspenStore").strip(), "modules")

    def begin_push(self, user, old, new, ref):
        """Plays git's part up to the pack, so that a test can choose the pack and its time."""
        helper = subprocess.Popen(
            ["git-remote-aspen", "origin", self.url],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            env=user.environment(),
        )
        self.addCleanup(lambda: (helper.kill(), helper.wait(), helper.stdout.close(), helper.stdin.close()))
        helper.stdin.write(b"connect git-receive-pack\n" + packet(f"{old} {new} {ref}\0report-status") + b"0000")
        helper.stdin.flush()
        self.assertEqual(helper.stdout.readline(), b"\n")
        return helper

    def push_pack(self, user, old, new, ref, pack):
        return self.begin_push(user, old, new, ref).communicate(pack)[0].decode()

    def pack(self, user, revisions):
        return user.run("pack-objects", "--stdout", "--revs", stdin=revisions.encode()).stdout

    def test_random_sequences_agree_with_a_file_remote(self):
        statuses = self.run_sequence(1)
        self.assertTrue(statuses[0] and statuses[1], statuses)

    def test_a_push_is_queued_and_announced(self):
        work = self.start()
        listener = self.cluster.start("sub", in_store(f"forge/{self.name}/pushes"))
        self.addCleanup(listener.kill)
        until(listener.errors)
        old, new, branch = work.git("rev-parse", "HEAD"), work.commit(), "$(x);`y`"
        work.git("push", "origin", "main", f"HEAD:refs/heads/{branch}")
        work.git("push", "origin", f":{branch}")
        self.assertIn(new, listener.line())
        self.assertEqual(
            [(event["ref"][11:], event["old"], event["new"], event["commit"]) for event in self.events()],
            [("main", ZERO, old, old), ("main", old, new, new), (branch, ZERO, new, new), (branch, new, ZERO, None)],
        )

    def test_one_of_racing_pushers_wins_and_the_others_are_told_to_fetch(self):
        self.start()
        writer = self.ticket("write")
        users = [self.clone(ticket=ticket) for ticket in (None, None, writer, writer)]
        commits = [user.commit() for user in users]
        for ref in "refs/heads/main", "refs/heads/new":
            done = self.race(users, "push", "origin", f"HEAD:{ref}")
            winners = [commit for commit, one in zip(commits, done, strict=True) if one.returncode == 0]
            self.assertEqual(winners, [users[0].refs(self.url)[ref]])
            self.assertEqual(sum(b"fetch first" in one.stderr for one in done), 3)
        self.checked_mirror()

    def test_a_branch_and_its_directory_cannot_both_win(self):
        work = self.start()
        head = work.git("rev-parse", "HEAD")
        late = self.begin_push(work, ZERO, head, "refs/heads/a/b")
        work.git("push", "origin", "main:a")
        self.assertIn(b"cannot exist beside refs/heads/a", late.communicate(self.pack(work, ""))[0])

    def test_shallow_and_partial_clones_have_the_objects_of_a_file_remote(self):
        work = self.start()
        for n in range(3):
            work.commit("README", f"{n}\n")
        work.git("push", "origin", "main")
        work.git("config", "uploadpack.allowFilter", "true")
        listing = "cat-file", "--batch-all-objects", "--batch-check"
        for option in "--filter=blob:none", "--depth=2":
            ours, theirs = self.clone(option), self.clone(option, url=f"file://{work.path}")
            self.assertEqual(ours.git(*listing), theirs.git(*listing))
            self.assertNotEqual(ours.git(*listing), work.git(*listing))
        self.create()
        self.assertIn("--unshallow", ours.refused("push", self.url, "main"))
        self.assertEqual(work.refs(self.url), {})
        ours.git("fetch", "--unshallow")
        self.assertEqual(ours.git(*listing), work.git(*listing))

    def test_bad_packs_and_killed_pushers_change_nothing(self):
        work = self.start()
        old, middle, new = work.git("rev-parse", "HEAD"), work.commit(), work.commit()
        good, before = self.pack(work, f"{new}\n^{old}\n"), self.call("repo")
        for user in work, Folder(self.cluster, work.path, self.ticket("write")):
            for pack, cause in [
                (good[:50] + bytes([good[50] ^ 1]) + good[51:], "the pack was refused"),
                (good[:-30], "the pack was refused"),
                (self.pack(work, f"{new}\n^{middle}\n"), "the pack was refused"),
                (self.pack(work, ""), "is missing"),
            ]:
                self.assertRegex(
                    self.push_pack(user, old, new, "refs/heads/main", pack), f"ng refs/heads/main .*{cause}"
                )
            self.assertIn("fetch first", self.push_pack(user, middle, new, "refs/heads/main", good))
            self.assertIn("not valid", self.push_pack(user, ZERO, new, "refs/heads/../meta", good))
            self.assertIn("too long", user.refused("push", "origin", "main:refs/heads/" + "x" * 300))
            killed = self.begin_push(user, old, new, "refs/heads/main")
            killed.stdin.write(good[:100])
            killed.stdin.flush()
            killed.kill()
        self.assertEqual(self.call("repo"), before)
        self.assertIn("ok refs/heads/main", self.push_pack(user, old, new, "refs/heads/main", good))
        self.checked_mirror()

    def test_a_push_survives_the_pruning_of_its_base(self):
        work = self.start()
        base, new = work.commit(), work.commit()
        work.git("push", "origin", f"{base}:refs/heads/doomed")
        late = self.begin_push(work, ZERO, new, "refs/heads/late")
        work.git("push", "origin", ":doomed")
        self.cluster.ok("repo", "gc", self.name)
        self.fails("has no branch, tag or commit", "repo", "log", self.name, base)
        self.assertIn(b"ok refs/heads/late", late.communicate(self.pack(work, f"{new}\n^{base}\n"))[0])
        self.cluster.ok("blob", "gc")
        self.assertEqual(self.checked_mirror().git("rev-parse", "late"), new)

    def test_tickets_give_read_write_and_protected_branches(self):
        work = self.start()
        self.cluster.ok("repo", "protect", self.name, "main")
        reader, writer, keeper = (
            Folder(self.cluster, work.path, self.ticket(role)) for role in ("read", "write", "maintain")
        )
        limited = Folder(self.cluster, work.path, self.ticket("write", "--branch", "dev"))
        old, new = work.git("rev-parse", "HEAD"), work.commit()
        self.assertIn("may not push", reader.refused("push", "origin", "HEAD:dev"))
        for branch in "main", "develop":
            self.assertIn("may not write this ref", limited.refused("push", "origin", f"HEAD:{branch}"))
        self.assertIn("atomic", limited.refused("push", "--atomic", "origin", "HEAD:dev/x", "HEAD:main"))
        limited.git("push", "origin", "HEAD:dev/y")
        for ref in "refs/heads/main", f"refs/replace/{old}", "refs/meta/maintainers":
            self.assertIn("protected", writer.refused("push", "origin", f"HEAD:{ref}"))
        self.assertEqual(reader.refs(self.url), {"refs/heads/main": old, "refs/heads/dev/y": new})
        keeper.git("push", "origin", "main")
        for user in keeper, work:
            self.assertIn("only be fast-forwarded", user.refused("push", "--force", "origin", f"{old}:main"))
        rows = f"forge/{self.name}"
        pack = re.search(r"\S+/packs/\w+", self.cluster.ok("kv", "list", "--prefix", f"{rows}/packs/"))[0]
        for direct in [
            ("kv", "put", f"{rows}/refs/heads/main", old),
            ("kv", "put", f"{rows}/refs/heads/dev/z", "junk"),
            ("kv", "remove", pack),
            ("blob", "unpin", pack[-64:], f"{rows}/packs"),
            ("queue", "put", "forge/.pushes", "{}"),
            ("repo", "unprotect", self.name, "main"),
            ("repo", "delete", self.name),
        ]:
            self.fails("PERMISSION_DENIED", *direct, "-o", "json", ticket=writer.ticket)
        self.assertEqual(
            [one["name"] for one in self.cluster.json("repo", "list", ticket=reader.ticket)["repos"]], [self.name]
        )
        own = self.url
        self.create()
        self.assertIn("kv-read", keeper.refused("push", self.url, "main"))
        self.folder("").git("clone", own.replace("//", f"//{reader.ticket}/"), ".")
        caller = Folder(self.cluster, work.path, self.cluster.restricted("kv-read", "blob-read", "call"))
        self.assertIn("may not write this ref", caller.refused("push", self.url, "main"))

    def test_issues_work_offline_and_merge(self):
        ada, bob = self.maintained()
        issue = ada.aspen("issue", "open", "It \x1b[31mbreaks", "--body", "one\ntwo")
        self.assertIn(issue[:12], bob.aspen("issue", "list"))
        self.fails("only a maintainer or its author", "issue", "close", issue, "--offline", cwd=bob.path)
        self.fails("one line", "issue", "open", "a\nb", "--offline", cwd=bob.path)
        Folder(self.cluster, bob.path, "").aspen("issue", "comment", issue[:8], "from a train", "--offline")
        ada.aspen("issue", "close", issue)
        bob.aspen("issue", "sync")
        shown = ada.aspen("issue", "show", issue)
        self.assertEqual(shown, bob.aspen("issue", "show", issue, "--offline"))
        self.assertEqual(shown, self.checked_mirror().aspen("issue", "show", issue, "--offline"))
        self.assertRegex(shown, r"(?s)state: closed.*\] Bob\n    from a train")
        self.assertNotIn("\x1b", shown)
        self.assertEqual(self.call("issues", state="open")["issues"], [])
        signers = self.home / "signers"
        signers.write_text("ada " + (self.home / "ada.pub").read_text())
        ada.git("-c", f"gpg.ssh.allowedSignersFile={signers}", "verify-commit", issue)
        self.assertIn("drop operations", bob.refused("push", "--force", "origin", f"{issue}:refs/issues/{issue}"))
        dropped = bob.git("rev-parse", f"refs/issues/{issue}")
        ada.git("push", "-o", "discard", "origin", f":refs/issues/{issue}")
        self.assertNotIn(issue[:12], bob.aspen("issue", "list", "--state", "all"))
        self.assertEqual(bob.git("rev-parse", f"refs/aspen-dropped/{dropped}"), dropped)

    def test_an_approval_names_one_commit(self):
        ada, bob = self.maintained()
        self.cluster.ok("repo", "protect", self.name, "main")
        first = bob.commit("feature", "one\n")
        patch = bob.aspen("patch", "open", "A feature")
        bob.aspen("patch", "review", patch, "--approve", "--commit", first)
        self.fails("needs a maintainer's approval", "patch", "merge", patch, cwd=ada.path)
        self.call("review", id=patch, commit=first, verdict="approve", key=str(self.key("ada")))
        self.assertTrue(self.call("reviewed", patch=patch)["reviewed"])
        second = bob.commit("feature", "two\n")
        bob.aspen("patch", "update", patch)
        self.assertFalse(self.call("reviewed", patch=patch)["reviewed"])
        self.fails("needs a maintainer's approval", "patch", "merge", patch, cwd=ada.path)
        self.assertEqual(
            [(event["commit"], event.get("reviewed")) for event in self.events() if event.get("patch") == patch],
            [(first, False), (None, None), (first, True), (second, False)],
        )
        ada.aspen("patch", "review", patch, "--approve", "--commit", second[:10])
        self.call("set_status", commit=second, context="tests", state="failure", description="1 of 9")
        self.assertRegex(ada.aspen("patch", "show", patch), r"(?s)reviewed: true\nstatus: failure.*1 of 9")
        tip = ada.commit()
        ada.git("push", "origin", "main")
        self.fails("only a maintainer can merge", "patch", "merge", patch, cwd=bob.path, ticket=bob.ticket)
        self.fails("protected", "patch", "merge", patch, cwd=ada.path, ticket=self.ticket("write"))
        merged = ada.aspen("patch", "merge", patch)
        self.assertEqual(self.checked_mirror().git("rev-parse", "main", "main^@").split(), [merged, tip, second])
        self.assertEqual(self.call("patches")["patches"][0]["state"], "merged")
        self.assertEqual(self.call("patch_diff", id=patch)["files"], [{"path": "feature", "added": 1, "deleted": 0}])

    def test_bad_signatures_are_refused_and_skipped(self):
        ada, bob = self.maintained()
        commit = bob.commit()
        patch, other = bob.aspen("patch", "open", "One"), bob.aspen("patch", "open", "Another")
        ada.aspen("patch", "review", patch, "--reject", "--commit", commit)
        ref = f"refs/patches/{patch}"
        rejection, before = ada.git("rev-parse", ref), ada.refs(self.url)
        altered = ada.run("cat-file", "commit", ref).stdout.replace(b'"reject"', b'"approve"')
        forged = ada.git("hash-object", "-w", "-t", "commit", "--stdin", stdin=altered)
        self.assertIn("signature is bad", ada.refused("push", "--force", "origin", f"{forged}:{ref}"))
        joined = ada.git("commit-tree", f"{other}^{{tree}}", "-p", other, "-p", rejection, "-m", '{"op":"join"}')
        self.assertIn("does not belong", ada.refused("push", "origin", f"{joined}:refs/patches/{other}"))
        self.assertIn("no operation", ada.refused("push", "--force", "origin", f"main:{ref}"))
        self.fails(
            "only a maintainer's key", "repo", "maintainer", "add", self.key("bob"), "--repo", self.name, cwd=bob.path
        )
        self.assertEqual(ada.refs(self.url), before)
        ada.git("update-ref", ref, forged)
        self.assertIn("reviewed: false", ada.aspen("patch", "show", patch, "--offline"))

    def pages(self, method, member, **request):
        reply = self.call(method, **request)
        return (
            reply[member] + self.pages(method, member, **{**request, "after": reply["next"]})
            if reply["next"]
            else reply[member]
        )

    def test_methods_browse_in_pages_and_check_out(self):
        work = self.start()
        (work.path / "link").symlink_to("README")
        (work.path / "binary").write_bytes(b"\0\xff")
        head = work.commit("dir/-é", "é line\n" * 50_000, message="$(subject) \x1b[2J")
        work.git("push", "origin", "main", "main:other", "main~:refs/tags/main")
        self.assertEqual(
            [one["id"] for one in self.pages("log", "commits", limit=1)], work.git("rev-list", "HEAD").split()
        )
        self.assertEqual(
            [one["name"] for one in self.pages("tree", "entries", limit=3)], ["README", "binary", "dir", "link"]
        )
        self.assertEqual(len(self.pages("refs", "refs", limit=2)), 3)
        self.assertIn(self.name, [one["name"] for one in self.pages("repos", "repos", limit=7)])
        expected = work.git("-c", "core.quotePath=false", "diff-tree", "-r", "-p", "HEAD~", "HEAD")
        self.assertEqual(self.pages("commit", "diff", rev="main").strip(), expected)
        part = self.call("file", path="dir/-é", offset=8, length=9)
        self.assertEqual((part["text"], part["next"]), ("é line\n", 16))
        self.assertEqual(self.call("file", path="binary")["base64"], "AP8=")
        for history in False, True:
            target = self.folder()
            self.assertEqual(self.call("checkout", directory=str(target.path), history=history), {"commit": head})
            self.assertEqual(os.readlink(target.path / "link"), "README")
            self.assertEqual((target.path / ".git").exists(), history)
        self.assertEqual(target.git("status", "--porcelain"), "")
        reused = {"directory": str(self.home / "reused"), "index": str(self.home / "index")}
        self.call("checkout", **reused)
        self.call("checkout", rev="refs/tags/main", **reused)
        self.assertEqual(os.listdir(self.home / "reused"), ["README"])
        work.commit("dir/.gitattributes", "* eol=crlf")
        work.git("push", "origin", "HEAD:other")
        for cause, method, request in [
            ("empty directory", "checkout", {"directory": str(work.path)}),
            ("does not fit", "checkout", {"rev": "other", **reused}),
            ("has no file", "file", {"path": "../config"}),
            ("has no branch", "log", {"rev": "--all"}),
            ("`after`", "tree", {"after": "-1"}),
            ("`state`", "set_status", {"commit": head, "context": "x", "state": "fine"}),
            ("not a valid repository name", "repo", {"repo": "a/../b"}),
        ]:
            self.fails(cause, "forge", method, json.dumps({"repo": self.name, **request}))
        self.call("set_status", commit=head, context="build", state="success")
        self.cluster.ok("repo", "status", self.name)
        self.call("set_status", commit=head, context="tests", state="running")
        self.assertEqual(self.cluster.run("repo", "status", self.name, head).returncode, 3)
        log = self.cluster.ok("repo", "log", self.name)
        self.assertRegex(log, rf"{head[:12]} +running .*\$\(subject\)")
        self.assertNotIn("\x1b", log)

    def test_the_eight_events(self):
        self.cluster = self.enterContext(Cluster(1))
        work = self.start()
        self.cluster.add_member()
        self.cluster.wait_until_healthy()
        self.cluster.replace_member()
        head = work.commit()
        work.git("push", "origin", "main")
        self.cluster = work.cluster = self.cluster.restored()
        self.assertEqual(self.checked_mirror().git("rev-list", "--count", head), "2")
        self.assertEqual(len(self.events()), 2)

        reader = self.clone(ticket=self.ticket("read"))
        self.cluster.revoke(reader.ticket)
        until(lambda: reader.run("fetch").returncode != 0)

        old_id, new = self.call("repo")["id"], work.commit()
        late = self.begin_push(work, ZERO, new, "refs/heads/late")
        self.cluster.ok("repo", "delete", self.name)
        self.assertIn("aspen repo create", work.refused("fetch"))
        self.assertEqual(self.cluster.ok("kv", "list", "--prefix", f"forge/{self.name}/", "--keys-only"), "")
        self.cluster.ok("repo", "create", self.name)
        self.assertIn(b"deleted and made again", late.communicate(self.pack(work, f"{new}\n"))[0])
        self.fails("deleted and made again", "forge", "repo", json.dumps({"repo": self.name, "repo_id": old_id}))
        self.assertEqual(work.refs(self.url), {})

        self.cluster.ok("kv", "put", f"forge/{self.name}/refs/heads/x", "junk")
        self.assertIn("refs/heads/x` was not written by the forge", work.refused("fetch"))
        self.cluster.ok("kv", "put", "forge/.plugin", "forge format 2")
        self.assertIn("use the version that wrote them", work.refused("fetch"))

    def test_a_full_disk_refuses_pushes_but_not_clones_or_deletion(self):
        self.cluster = self.enterContext(Cluster(small_disk=True))
        work = self.start()
        doomed = self.name
        work = self.start()
        free = self.cluster.fill_disk()
        work.commit()
        self.assertRegex(work.refused("push", "origin", "main"), "disk|space")
        self.assertEqual(self.checked_mirror().git("rev-list", "--count", "main"), "1")
        self.cluster.ok("repo", "delete", doomed)
        free()
        until(lambda: work.run("push", "origin", "main").returncode == 0)


if __name__ == "__main__":
    unittest.main()
