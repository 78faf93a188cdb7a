"""`aspen doc`, and documents through the eight events. The bindings' tests judge them with Automerge's libraries."""

import json
import random
import unittest
from concurrent.futures import ThreadPoolExecutor

from layer_case import Cluster, until


def value(cluster, name, **options):
    return json.loads(cluster.ok("doc", "get", name, "--json", **options))


def saved(cluster, name, *options):
    done = cluster.run("doc", "get", name, *options)
    assert done.returncode == 0, done.stderr
    return done.stdout


class Documents(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(1))

    def fails(self, status, message, *arguments, cluster=None, **options):
        done = (cluster or self.cluster).run(*arguments, **options)
        self.assertEqual((done.returncode, done.stdout), (status, b""), done.stderr)
        self.assertIn(message, done.stderr.decode())

    def test_values_are_set_and_watched(self):
        ok = self.cluster.ok
        watch = self.cluster.start("doc", "watch", "list")
        ok("doc", "set", "list", "/a/tasks", '[{"title": "tea"}]')
        self.assertEqual(json.loads(watch.line()), {"a": {"tasks": [{"title": "tea"}]}})
        ok("doc", "set", "list", "/a/tasks/-", "--text", "-", stdin="\ufeffé\x1b\x9b".encode())
        self.assertEqual(watch.line(), r'{"a":{"tasks":[{"title":"tea"},"é\u001b\u009b"]}}')
        self.assertEqual(watch.end(), 0)
        ok("doc", "unset", "list", "/a/tasks/0")
        self.assertEqual(ok("doc", "get", "list", "--json"), '{"a":{"tasks":["é\\u001b\\u009b"]}}\n')
        self.assertEqual(self.cluster.json("doc", "list", "li"), [self.cluster.json("doc", "info", "list")])

    def test_edits_of_a_long_text_merge(self) -> None:
        chance, ok = random.Random(1), self.cluster.ok

        def prose(words: int) -> str:
            return " ".join("".join(chance.choices("abcdefghé🌳", k=5)) for _ in range(words))

        numbered, varied = [f"Item {n} is open, as noted.\n" for n in range(1200)], [prose(5) for _ in range(1200)]
        done = {n: numbered[n].replace("open", "DONE") for n in range(0, 1200, 2)}
        for name, parts, edits in (
            ("both-ends", numbered, {n: done[n] for n in (2, 1198)}),
            ("every-other-line", numbered, done),
            ("equal-lines", ["All is open, as noted.\n"] * 1200, dict.fromkeys(done, "All is DONE, as noted.\n")),
            ("blocks-in-one-line", varied, {5: prose(900), 1190: "x"} | dict.fromkeys(range(700, 900), "")),
            ("scattered", varied, {n: prose(chance.randrange(9)) for n in range(0, 1200, 20)}),
        ):
            other = {n: parts[n][:3] + "NEW" + parts[n][6:] for n in (31, 611, 1151)}
            base, ours, theirs, both = (
                "".join(changed.get(n, part) for n, part in enumerate(parts))
                for changed in ({}, edits, other, edits | other)
            )
            with self.subTest(name):
                ok("doc", "set", name, "/text", "--text", "-", stdin=base.encode())
                ok("doc", "put", f"{name}-copy", "-", stdin=saved(self.cluster, name))
                ok("doc", "set", name, "/text", "--text", "-", stdin=ours.encode())
                ok("doc", "set", f"{name}-copy", "/text", "--text", "-", stdin=theirs.encode())
                ok("doc", "put", name, "-", stdin=saved(self.cluster, f"{name}-copy"))
                self.assertTrue(value(self.cluster, name)["text"] == both)
        for text in prose(4000), "x":
            ok("doc", "set", "scattered", "/text", "--text", "-", stdin=text.encode())
            self.assertTrue(value(self.cluster, "scattered")["text"] == text)

    def test_bad_input_is_refused_with_its_cause(self):
        self.cluster.ok("doc", "set", "kept", "/list", "[1]")
        before = saved(self.cluster, "kept")
        self.fails(1, "without #", "doc", "set", "a#h", "/n", "1")
        self.fails(1, "JSON pointer", "doc", "set", "kept", "n", "1")
        self.fails(1, "list of 1 items", "doc", "set", "kept", "/list/2", "1")
        self.fails(2, "add --text", "doc", "set", "kept", "/n", "tea")
        self.fails(2, "empty", "doc", "put", "kept", "-")
        self.fails(1, "not an Automerge document", "doc", "put", "kept", "-", stdin=before + b"{}")
        self.fails(1, "64 hex digits", "doc", "get", "kept", "--since", "12")
        self.fails(3, "no document `none`", "doc", "get", "none")
        self.assertEqual(saved(self.cluster, "kept"), before)

    def test_a_restored_cluster_has_a_past_state_and_merges_with_the_original(self):
        one = self.cluster
        one.ok("doc", "set", "plan", "/text", "--text", "We meet on Monday.")

        def write():
            for number in range(4):
                one.ok("doc", "set", "plan", "/n", number)
                one.ok("doc", "compact", "plan")

        with ThreadPoolExecutor() as pool:
            writing = pool.submit(write)
            two = one.restored()
            writing.result()
        since = [f"--since={head}" for head in two.json("doc", "info", "plan")["heads"]]
        one.ok("doc", "set", "plan", "/text", "--text", "We meet on Friday.")
        two.ok("doc", "set", "plan", "/text", "--text", "We all meet on Monday!")
        one.ok("doc", "put", "plan", "-", stdin=saved(two, "plan", *since))
        two.ok("doc", "put", "plan", "-", stdin=saved(one, "plan", *since))
        for cluster in (one, two):
            self.assertEqual(value(cluster, "plan"), {"text": "We all meet on Friday!", "n": 3})

    def test_a_watch_outlives_its_member(self):
        # With one member, a slow client might not hear of the new one before the only one that it knows is gone.
        with Cluster(2) as cluster:
            cluster.ok("doc", "set", "notes", "/n", "1")
            watch = cluster.start("doc", "watch", "notes")
            self.assertEqual(watch.line(), '{"n":1}')
            cluster.replace_member()
            cluster.ok("doc", "set", "notes", "/n", "2")
            self.assertEqual(watch.line(), '{"n":2}')

    def test_a_full_disk_refuses_writes_but_not_reads_or_removal(self):
        with Cluster(small_disk=True) as cluster:
            for name in ("kept", "removed"):
                cluster.ok("doc", "set", name, "/n", "1")
            free = cluster.fill_disk()
            self.fails(1, "is full", "doc", "set", "kept", "/n", "2", "--timeout", "2s", cluster=cluster)
            self.assertEqual(value(cluster, "kept"), {"n": 1})
            cluster.ok("doc", "remove", "removed")
            free()
            cluster.ok("doc", "set", "kept", "/m", "3")
            self.assertEqual(value(cluster, "kept")["m"], 3)

    def test_another_format_is_refused(self):
        self.cluster.ok("kv", "put", "later/.plugin", "docs format 2")
        self.fails(1, "use the version that wrote them", "doc", "list", "--setting", "prefix=later/")

    def test_the_id_of_a_deleted_document_is_refused(self):
        old = json.dumps({"name": "again", "id": self.cluster.json("doc", "set", "again", "/n", "1")["id"]})
        self.cluster.ok("doc", "remove", "again")
        self.cluster.ok("doc", "set", "again", "/m", "2")
        for method in ("changes", "delete"):
            self.fails(1, "deleted and created again", "docs", method, old)
        self.assertEqual(value(self.cluster, "again"), {"m": 2})

    def test_a_deletion_with_heads_keeps_a_document_that_was_edited(self):
        old, new = (self.cluster.json("doc", "set", "edited", "/n", n)["heads"] for n in (1, 2))
        self.cluster.ok("docs", "delete", json.dumps({"name": "edited", "heads": old}))
        self.assertEqual(value(self.cluster, "edited"), {"n": 2})
        self.cluster.ok("docs", "delete", json.dumps({"name": "edited", "heads": new}))
        self.fails(3, "there is no document", "doc", "info", "edited")

    def test_a_ticket_reaches_only_its_prefix_within_its_quota_until_it_is_revoked(self):
        cluster = self.cluster
        cluster.ok("doc", "set", "other/notes", "/n", "1")
        ticket = cluster.restricted("kv-read:docs/.plugin", "kv-read:docs/team/", "kv-write:docs/team/")
        cluster.ok("doc", "set", "team/notes", "/n", "1", ticket=ticket)
        self.assertIn("team/notes", cluster.ok("doc", "list", "team/", ticket=ticket))
        for arguments in (("get", "other/notes"), ("remove", "other/notes"), ("list",)):
            self.fails(1, "PERMISSION_DENIED", "doc", *arguments, ticket=ticket)
        cluster.ok("quota", "set", "docs/team/", "--keys", "2")
        until(lambda: b"QUOTA" in cluster.run("doc", "set", "team/notes", "/l", "[]", ticket=ticket).stderr)
        watch = cluster.start("doc", "watch", "team/notes", ticket=ticket)
        watch.line()
        cluster.revoke(ticket)
        until(lambda: not watch.running())
        self.assertIn("revoked", watch.errors())

    def test_a_damaged_document_is_named_and_can_be_replaced(self):
        self.cluster.ok("doc", "set", "hurt", "/n", "1")
        copy = saved(self.cluster, "hurt")
        for damage in (("delete", f"docs/hurt#c{0:020}"), ("put", "docs/hurt#h", "{")):
            self.cluster.ok("kv", *damage)
            self.fails(1, "`hurt` is damaged", "doc", "get", "hurt")
        self.assertIn("hurt", self.cluster.ok("doc", "list"))
        self.cluster.ok("doc", "remove", "hurt")
        self.cluster.ok("doc", "put", "hurt", "-", stdin=copy)
        self.assertEqual(value(self.cluster, "hurt"), {"n": 1})


if __name__ == "__main__":
    unittest.main()
