"""The forge on three members: many random sequences, racing pushers, a killed leader, and repacking under traffic."""

import copy
import random
import subprocess
import unittest
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from layer_case import until
from sequences import SequenceCase

SEQUENCES = 200


class Long(SequenceCase):
    members = 3

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.cluster.start("repo", "serve").line()

    def restart_leader(self, meanwhile):
        leader = self.cluster.leader()
        leader.kill()
        meanwhile()
        leader.start()
        self.cluster.wait_until_healthy()

    def sweep(self):
        until(lambda: self.cluster.run("blob", "gc").returncode == 0)

    def test_random_sequences_agree_with_a_file_remote(self):
        statuses = Counter()
        with ThreadPoolExecutor(4) as pool:
            runs = [pool.submit(copy.copy(self).run_sequence, seed, seed % 4 == 1) for seed in range(SEQUENCES)]
            for seed, run in enumerate(runs):
                with self.subTest(seed=seed):
                    statuses.update(run.result())
                if seed % 40 == 20:
                    self.restart_leader(self.cluster.leader)
        print(f"{SEQUENCES} sequences; exit statuses: {dict(statuses)}")
        self.assertGreater(min(statuses[0], statuses[1]), SEQUENCES // 2)

    def test_no_acknowledged_push_is_lost_to_races_repacking_or_a_killed_leader(self):
        self.start()
        self.cluster.ok("queue", "remove", "forge/.pushes")
        users = [self.clone(ticket=ticket) for ticket in (None, None, self.ticket("write"))]
        with ThreadPoolExecutor() as pool:
            pushers = [pool.submit(self.keep_pushing, user, 10) for user in users]
            rounds = 0
            while not all(pusher.done() for pusher in pushers):
                rounds += 1
                if rounds in (1, 3):
                    self.restart_leader(self.checked_mirror)
                until(lambda: self.cluster.run("repo", "gc", self.name).returncode == 0)
                self.sweep()
                self.checked_mirror()
            acknowledged = [commit for pusher in pushers for commit in pusher.result()]
        print(f"{len(acknowledged)} pushes beside {rounds} rounds of repacking, sweeping and cloning")
        history = self.checked_mirror().git("rev-list", "main").split()
        self.assertLessEqual(set(acknowledged), set(history))
        self.assertGreaterEqual(rounds, 2)
        self.assertEqual([event["new"] for event in self.events()], history[-2::-1])

    def test_a_push_of_many_refs_takes_several_batches(self):
        work = self.start()
        head = work.commit()
        (work.path / ".git/packed-refs").write_text("".join(f"{head} refs/tags/{n}\n" for n in range(2100)))
        self.assertIn("at most 1000 refs", work.refused("push", "--atomic", "--tags", self.url))
        work.git("push", "--tags", self.url)
        self.assertEqual(len(self.checked_mirror().git("tag").split()), 2100)
        self.cluster.ok("repo", "delete", self.name)
        self.assertEqual(self.cluster.ok("kv", "list", "--prefix", f"forge/{self.name}/", "--count").strip(), "0")

    def test_a_revision_that_arrives_during_a_merge_stops_it(self):
        ada, bob = self.maintained()
        first = bob.commit()
        patch = bob.aspen("patch", "open", "A feature")
        ada.aspen("patch", "review", patch, "--approve", "--commit", first)
        bob.commit()
        bob.aspen("patch", "sync")
        bob.aspen("patch", "update", patch, "--offline")
        # This ssh-keygen lets Bob push his revision just when the merge is being signed.
        tools, ref = self.folder().path, f"refs/patches/{patch}"
        (tools / "ssh-keygen").write_text(
            f"#!/bin/sh\nPATH=${{PATH#*:}}\nunset GIT_DIR\n"
            f'[ "$2" != sign ] || git -C {bob.path} push -q origin {ref}\n'
            'exec ssh-keygen "$@"\n'
        )
        (tools / "ssh-keygen").chmod(0o755)
        environment = ada.environment()
        environment["PATH"] = f"{tools}:{environment['PATH']}"
        done = subprocess.run(["aspen", "patch", "merge", patch], cwd=ada.path, env=environment, capture_output=True)
        self.assertIn(b"needs a maintainer's approval", done.stderr)
        self.assertEqual(ada.refs(self.url)["refs/heads/main"], ada.git("rev-parse", "HEAD"))

    def test_a_large_pack_passes_the_gate(self):
        work = self.start()
        (work.path / "large").write_bytes(random.randbytes(20 << 20))
        head, work.ticket = work.commit(), self.ticket("write")
        work.git("-c", "core.compression=0", "push", "origin", "main")
        self.assertEqual(self.checked_mirror().git("rev-parse", "main"), head)

    def test_packs_are_merged_under_pushes_to_many_branches(self):
        self.start()
        users = [self.clone() for _ in range(3)]

        def push(user):
            for _ in range(20):
                commit = user.commit()
                user.git("push", "origin", f"HEAD:refs/heads/user-{users.index(user)}")
            return commit

        with ThreadPoolExecutor() as pool:
            pushers = [pool.submit(push, user) for user in users]
            while not all(pusher.done() for pusher in pushers):
                self.sweep()
                self.checked_mirror()
        heads = self.checked_mirror().git("rev-parse", "user-0", "user-1", "user-2").split()
        self.assertEqual(heads, [pusher.result() for pusher in pushers])
        self.assertLessEqual(self.call("repo")["packs"], 27)


if __name__ == "__main__":
    unittest.main()
