"""Rollouts over three members, under a writer. members_long_test.py has the slower cases."""

import io
import json
import os
import tarfile
import tempfile
import unittest
from pathlib import Path

from cli_case import ASPEN
from running.launched_cluster import LaunchedCluster
from layer_case import STORE

# It serves as a member for a second, but withholds its ready line. Then it leaves files that no release can read.
DAMAGES_ITS_DATA = """
mkfifo "$folder/ready"
"$aspen" "$@" >"$folder/ready" &
read -r line <"$folder/ready"
sleep 1
kill $! && wait $!
rm "$folder/ready"
cd "$folder/$DEPLOY_HOST-data" || exit
find . -type f ! -path '*/blobs/*' ! -path '*/reverted-*' -exec sh -c 'echo newer >"$1"' _ {} \\;
echo "the migration failed" >&2
exit 7
"""


@unittest.skipIf(STORE, "the members' rollouts are in the default store")
class MembersCase(unittest.TestCase):
    SIZE = 3
    SECRET = False

    @classmethod
    def installed(cls):
        return Path(ASPEN)

    @classmethod
    def setUpClass(cls):
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="aspen-deploy-")))
        cls.cluster = LaunchedCluster(cls.installed(), cls.folder)
        cls.addClassCleanup(cls.cluster.close)
        cls.cluster.start(cls.SIZE, cls.SECRET)

    def release(self, on=None, does=":", aspen=ASPEN):
        """An archive whose bin/aspen is the real one, except that it first `does` something `on` one member."""
        script = f"""#!/bin/sh
# {os.urandom(8).hex()}
aspen='{aspen}' folder='{self.folder}'
if [ "$DEPLOY_HOST" = {on} ]; then
{does}
fi
exec "$aspen" "$@"
""".encode()
        with tarfile.open(self.folder / "release.tar", "w") as archive:
            entry = tarfile.TarInfo("bin/aspen")
            entry.size, entry.mode = len(script), 0o755
            archive.addfile(entry, io.BytesIO(script))
        return self.folder / "release.tar"

    def deploy(self, archive, *options):
        stable = () if "--stable" in options else ("--stable", "0ms")
        done = self.cluster.run(
            "deploy", "start", "members", archive, "--key", self.cluster.key, *stable, *options, "-o", "json"
        )
        self.assertTrue(done.stdout, done.stderr)
        rollout = json.loads(done.stdout)
        self.assertEqual(done.returncode == 0, rollout["state"] == "deployed" or "--detach" in options, done.stderr)
        return rollout

    def running(self):
        return {name: (host["digest"], host["node_id"]) for name, host in self.cluster.hosts().items()}

    def set_aside(self):
        return sorted(self.folder.glob("m?-data/reverted-*"))

    def assert_reverted(self, archive, cause, *options):
        self.cluster.wait_until_healthy()
        before = self.running()
        with self.cluster.writing() as keys:
            rollout = self.deploy(archive, *options)
        self.assertEqual(rollout["state"], "reverted", rollout["cause"])
        self.assertIn(cause, rollout["cause"])
        self.assertEqual(self.running(), before)
        self.assertTrue(keys)


class Members(MembersCase):
    def test_a_release_that_exits_is_reverted(self):
        before = self.set_aside()
        archive = self.release("m1", "echo no such flag >&2; exit 3")
        self.assert_reverted(archive, "m1: the new release exited with status 3: no such flag")
        self.assertEqual(self.set_aside(), before, "it had not touched its data")

    def test_a_release_that_hangs_is_reverted(self):
        archive = self.release("m1", "trap '' TERM; exec sleep 600")
        cause = "m1: the new release was not healthy within 500 ms: the member is not ready"
        self.assert_reverted(archive, cause, "--healthy-within", "500ms", "--grace", "1s")

    def test_a_release_that_fails_after_opening_the_founders_data_is_reverted(self):
        (self.folder / "blob").write_text("contents")
        blob = self.cluster.ok("blob", "put", self.folder / "blob").strip()
        self.cluster.ok("log", "append", "orders", "first")
        self.cluster.ok("store", "create", "team")
        self.cluster.ok("--store", "team", "kv", "put", "key", "kept")
        archive = self.release("m1", DAMAGES_ITS_DATA)
        self.assert_reverted(archive, "the migration failed")
        self.assertEqual((self.set_aside()[-1] / "node").read_text(), "newer\n")
        self.cluster.ok("health", "--strict")
        self.assertEqual(self.cluster.ok("blob", "get", blob), "contents")
        self.assertIn("first", self.cluster.ok("log", "read", "orders"))
        self.assertIn("kept", self.cluster.ok("--store", "team", "kv", "get", "key"))

    def test_every_member_runs_a_good_release(self):
        self.cluster.wait_until_healthy()
        before = self.cluster.hosts()
        with self.cluster.writing():
            rollout = self.deploy(self.release())
        self.assertEqual(rollout["state"], "deployed", rollout["cause"])
        self.assertTrue(self.cluster.json("upgrade", "status")["held"])
        for name, host in self.cluster.hosts().items():
            self.assertEqual(host["node_id"], before[name]["node_id"])
            self.assertEqual(host["digest"], rollout["release"]["digest"])
            environment = Path(f"/proc/{host['pid']}/environ").read_text().split("\0")
            self.assertIn(f"DEPLOY_RELEASE={host['digest']}", environment)

        running, pids = self.running(), {host["pid"] for host in self.cluster.hosts().values()}
        with self.cluster.writing():
            self.cluster.ok("deploy", "restart", "members")
        self.assertEqual(self.running(), running)
        self.assertFalse(pids & {host["pid"] for host in self.cluster.hosts().values()})

    def test_a_release_that_is_not_aspen_stops_nobody(self):
        self.cluster.wait_until_healthy()
        before = {name: host["pid"] for name, host in self.cluster.hosts().items()}
        rollout = self.deploy(self.release(on="''", does="echo wrong architecture >&2; exit 126"))
        self.assertEqual(rollout["state"], "refused")
        self.assertIn("`aspen node --check` failed: wrong architecture", rollout["cause"])
        self.assertEqual({name: host["pid"] for name, host in self.cluster.hosts().items()}, before)


if __name__ == "__main__":
    unittest.main()
