"""Rollouts over three members that meet a second fault."""

import os
import signal
import unittest
from pathlib import Path
from unittest import mock

from cli_case import ASPEN
from running.launched_cluster import end, free_address, until
from members_test import DAMAGES_ITS_DATA, MembersCase
from stores_upgrade_long_test import old_command


class Faults(MembersCase):
    def setUp(self):
        self.cluster.wait_until_healthy()

    def stage_of(self, name):
        return next(step["state"] for step in self.cluster.status()["rollout"]["steps"] if step["host"] == name)

    def assert_not_emptied(self, name):
        """Although the previous release exits on its directory."""
        file = self.folder / f"{name}-data/node"
        identity = file.read_bytes()
        rollout = self.deploy(self.release(name, f'echo newer >"{file}"; exit 1'))
        file.write_bytes(identity)
        self.assertIn("it cannot rejoin empty", rollout["cause"])
        self.cluster.wait_until_healthy()
        self.cluster.ok("deploy", "revert", "members")

    def test_a_failure_on_the_last_member_takes_all_back_one_at_a_time(self):
        before = len(self.set_aside())
        self.assert_reverted(self.release("m3", DAMAGES_ITS_DATA), "m3: the new release exited with status 7")
        self.assertEqual(len(self.set_aside()), before + 1)

    def test_a_member_goes_back_on_its_data(self):
        before = self.running(), self.set_aside()
        with self.cluster.writing():
            self.assertEqual(self.deploy(self.release())["state"], "deployed")
            self.cluster.ok("deploy", "revert", "members")
        self.assertEqual((self.running(), self.set_aside()), before)

    def test_no_member_is_stopped_while_another_is_frozen(self):
        pids = {name: host["pid"] for name, host in self.cluster.hosts().items()}
        self.cluster.ok("member", "lead", self.cluster.hosts()["m1"]["node_id"])
        os.kill(pids["m3"], signal.SIGSTOP)
        try:
            with self.cluster.writing():
                rollout = self.deploy(self.release(), "--deadline", "30s")
        finally:
            os.kill(pids["m3"], signal.SIGCONT)
        self.assertEqual(rollout["state"], "reverted", rollout["cause"])
        self.assertIn("it cannot be stopped, because the cluster is not healthy", rollout["cause"])
        self.assertEqual({name: host["pid"] for name, host in self.cluster.hosts().items()}, pids)

    def test_a_member_that_the_quorum_needs_does_not_go_back(self):
        before = self.running()
        self.deploy(self.release(), "--detach", "--stable", "20s", "--healthy-within", "10s", "--deadline", "15s")
        until(lambda: self.running()["m1"][0] not in ("", before["m1"][0]), "m1 runs the new release")
        self.cluster.wait_until_healthy()
        pids = {name: host["pid"] for name, host in self.cluster.hosts().items()}
        os.kill(pids["m3"], signal.SIGSTOP)
        try:
            self.assertIn("it cannot be stopped", self.cluster.run("deploy", "wait", "members").stderr)
            self.assertEqual(self.cluster.hosts()["m1"]["pid"], pids["m1"])
        finally:
            os.kill(pids["m3"], signal.SIGCONT)
        self.cluster.wait_until_healthy()
        self.cluster.ok("deploy", "revert", "members")
        self.assertEqual(self.running(), before)

    def test_it_resumes_after_each_launcher_is_killed_in_its_turn(self):
        with self.cluster.writing():
            self.deploy(self.release(), "--detach", "--stable", "5s")
            for name in "m1", "m2", "m3":
                until(lambda name=name: self.stage_of(name) in ("switching", "deployed"), f"{name} switches")
                end(self.cluster.processes[name], signal.SIGKILL)
                self.cluster.launch(name)
            self.cluster.ok("deploy", "wait", "members")

    def test_a_revert_resumes_after_the_launcher_is_killed(self):
        before, aside = self.running(), self.set_aside()
        with self.cluster.writing():
            self.deploy(self.release("m1", DAMAGES_ITS_DATA), "--detach")
            until(lambda: self.set_aside() != aside, "the data is set aside")
            end(self.cluster.processes["m1"], signal.SIGKILL)
            self.cluster.launch("m1")
            self.assertIn("is reverted", self.cluster.run("deploy", "wait", "members").stderr)
        self.assertEqual(self.running(), before)

    def test_the_only_replica_of_a_log_is_not_set_aside(self):
        self.cluster.ok("log", "create", "single", "--replicas", "1")
        self.addCleanup(self.cluster.ok, "log", "remove", "single")
        self.cluster.ok("log", "append", "single", "precious")
        self.cluster.wait_until_healthy()
        (holder,) = self.cluster.json("log", "info", "single")["nodes"]
        (name,) = (name for name, (_, node_id) in self.running().items() if node_id == holder)
        before = sorted(self.folder.glob(f"{name}-data/reverted-*"))
        self.assert_not_emptied(name)
        self.assertEqual(sorted(self.folder.glob(f"{name}-data/reverted-*")), before)
        self.assertIn("precious", self.cluster.ok("log", "read", "single"))

    def test_a_member_keeps_a_directory_that_a_store_of_two_replicas_needs(self):
        self.cluster.ok("store", "create", "pair", "--replicas", 2)
        self.addCleanup(self.cluster.ok, "store", "delete", "pair")
        self.cluster.ok("--store", "pair", "kv", "put", "key", "precious")
        holders = self.cluster.ok("store", "list", "-o", "json")
        name = next(name for name, (_, node_id) in self.running().items() if node_id in holders)
        self.cluster.wait_until_healthy()
        before = sorted(self.folder.glob(f"{name}-data/reverted-*"))
        self.assert_not_emptied(name)
        self.assertEqual(sorted(self.folder.glob(f"{name}-data/reverted-*")), before)
        self.assertIn("precious", self.cluster.ok("--store", "pair", "kv", "get", "key"))
        self.assertIn("in the default store", self.cluster.run("--store", "pair", "deploy", "revert", "members").stderr)

    def test_a_member_without_a_launcher_is_named(self):
        ticket = self.cluster.environment["ASPEN_TICKET"]
        self.cluster.spawn(
            "plain", "node", "--dir", self.folder / "plain", "--listen", free_address(), "--join", ticket
        )
        known = {node_id for _, node_id in self.running().values()}
        (new,) = until(lambda: {each["node_id"] for each in self.cluster.json("status")["members"]} - known, "it joins")
        done = self.cluster.run("deploy", "start", "members", self.release(), "--key", self.cluster.key)
        self.cluster.ok("member", "remove", new)
        self.assertIn(f"the member {new[:8]} has no launcher", done.stderr)


class Configured(MembersCase):
    def test_a_founder_with_bootstrap_in_its_settings_file_rejoins(self):
        _, directory, _, address, _ = self.cluster.options["m1"]
        (self.folder / "aspen.toml").write_text(f'dir = "{directory}"\nlisten = "{address}"\nbootstrap = true\n')
        end(self.cluster.processes["m1"])
        self.cluster.options["m1"] = ["--config", self.folder / "aspen.toml"]
        self.cluster.launch("m1")
        self.assert_reverted(self.release("m1", DAMAGES_ITS_DATA), "the migration failed")


class FormedBySecret(MembersCase):
    SECRET = True

    def test_a_founder_that_lists_no_other_member_rejoins_wherever_its_secret_is_set(self):
        flags, secret, file = (self.cluster.options["m1"], self.folder / "secret", self.folder / "aspen.toml")
        file.write_text(f'secret_file = "{secret}"\nexpect = 1\npeer = [\n  "{flags[3]}",\n]\n')
        sources = {
            "flags": (flags, {}),
            "variables": (flags[:4], {"ASPEN_SECRET_FILE": str(secret), "ASPEN_EXPECT": "1", "ASPEN_PEER": flags[3]}),
            "file": ([*flags[:4], "--config", file], {}),
        }
        for source, (options, variables) in sources.items():
            with self.subTest(source):
                end(self.cluster.processes["m1"])
                self.cluster.options["m1"] = options
                with mock.patch.dict(self.cluster.environment, variables):
                    self.cluster.launch("m1")
                self.assert_reverted(self.release("m1", DAMAGES_ITS_DATA), "the migration failed")
                self.cluster.ok("health", "--strict")


class Five(MembersCase):
    SIZE = 5

    def test_a_revert_passes_a_member_that_is_down_and_that_member_follows(self):
        before = self.running()
        self.assertEqual(self.deploy(self.release())["state"], "deployed")
        end(self.cluster.processes["m5"])
        with self.cluster.writing():
            self.cluster.ok("deploy", "revert", "members")
            self.cluster.launch("m5")
            until(lambda: self.running() == before, "m5 goes back")


class Late(MembersCase):
    def test_a_new_member_catches_up_and_is_reverted_with_the_others(self):
        old, new = (self.deploy(self.release())["release"]["digest"] for _ in range(2))
        ticket = self.cluster.environment["ASPEN_TICKET"]
        self.cluster.options["m4"] = ["--dir", self.folder / "m4-data", "--listen", free_address(), "--join", ticket]
        with self.cluster.writing():
            self.cluster.launch("m4")
            until(lambda: [digest for digest, _ in self.running().values()] == [new] * 4, "m4 catches up")
            self.cluster.ok("deploy", "revert", "members")
        self.assertEqual([digest for digest, _ in self.running().values()], [old] * 4)


class Held(MembersCase):
    @classmethod
    def installed(cls):
        return Path(old_command())

    def test_the_previous_release_comes_back_on_its_data_until_the_upgrade_is_finished(self):
        self.assertEqual(self.deploy(self.release(aspen=self.installed()))["state"], "deployed")
        self.cluster.aspen = Path(ASPEN)
        for name in self.cluster.options:
            end(self.cluster.processes[name])
            self.cluster.launch(name)
            self.cluster.wait_until_healthy()
        old = self.running()
        with self.cluster.writing():
            self.assertEqual(self.deploy(self.release())["state"], "deployed")
            self.cluster.ok("deploy", "revert", "members")
            self.assertEqual((self.running(), self.set_aside()), (old, []))
            self.assertEqual(self.deploy(self.release())["state"], "deployed")
            self.cluster.ok("upgrade", "finish")
        before = self.running()
        self.assertIn("the cluster version has risen", self.cluster.run("deploy", "revert", "members").stderr)
        self.assertEqual((self.running(), self.set_aside()), (before, []))


class Alone(MembersCase):
    SIZE = 1

    def test_a_sole_member_needs_the_flag_and_keeps_its_directory(self):
        done = self.cluster.run("deploy", "start", "members", self.release(), "--key", self.cluster.key)
        self.assertIn("--allow-downtime", done.stderr)
        self.cluster.ok("kv", "put", "key", "value")
        self.assertEqual(self.deploy(self.release(), "--allow-downtime")["state"], "deployed")
        self.cluster.ok("deploy", "revert", "members")
        self.assertEqual(self.cluster.ok("kv", "get", "key").strip(), "value")
        self.deploy(self.release("m1", DAMAGES_ITS_DATA), "--allow-downtime", "--detach")
        until(lambda: "it cannot rejoin empty, because fewer than two" in self.cluster.log("m1"), "it says why")
        self.assertEqual(self.set_aside(), [])


if __name__ == "__main__":
    unittest.main()
