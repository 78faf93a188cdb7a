"""Named stores that the layers of 3eb62b6 wrote, and its servers and clients beside this build's.

It builds that release as scripts/upgrade_test does, unless ASPEN_OLD names its command.
"""

import base64
import copy
import functools
import json
import os
import runpy
import subprocess
import tempfile
import unittest
from pathlib import Path

from cli_case import ASPEN
from layer_case import SECONDS_MAX, Cluster, in_store, until

QUERY = "select value from kv where key glob 'app/*'"


@functools.cache
def old_command() -> str:
    if given := os.environ.get("ASPEN_OLD"):
        return given
    script = runpy.run_path(str(Path(__file__).resolve().parents[2] / "scripts/upgrade_test"))
    command = script["build_release"]("3eb62b6")
    subprocess.run(["cmake", "--build", command.parents[1], "--target", "aspen_plugins"], check=True)
    return str(command)


class OldCluster(Cluster):
    def __init__(self) -> None:
        self.aspen = old_command()
        super().__init__(1)
        self.ok("store", "create", "team")
        for store in "", "team":
            self.ok("kv", "put", "app/1", store or "default", store=store)

    def upgrade(self) -> Cluster:
        """Returns a view of the cluster that still runs the old commands."""
        old = copy.copy(self)
        self.members[0].program.end()
        self.aspen = ASPEN
        self.members[0].start()
        self.wait_until_healthy()
        return old


class Upgrade(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = self.enterContext(OldCluster())
        os.environ.update(XDG_CACHE_HOME=str(self.cluster.folder), GIT_CONFIG_GLOBAL="/dev/null")

    def team(self, *words: object, stdin: bytes = b"") -> str:
        return self.cluster.ok(*words, stdin=stdin, store="team").strip()

    def push(self, store: str, ticket: str | None = None) -> None:
        script = """git init -q; git -c user.name=A -c user.email=a@example.org commit -qm first --allow-empty
                    git push -q aspen://app "HEAD:refs/heads/$0" """
        where, environment = tempfile.mkdtemp(dir=self.cluster.folder), self.cluster.environment(ticket, store)
        branch = "main" if ticket is None else os.urandom(4).hex()
        subprocess.run(["sh", "-c", script, branch], cwd=where, env=environment, check=True, timeout=SECONDS_MAX)

    def test_records_documents_imports_and_repositories_open(self) -> None:
        self.team("dns", "set", "www.example.test", "A", "192.0.2.1")
        self.team("doc", "set", "plan", "/title", '"tea"')
        entry = {"key": base64.b64encode(b"etcd/1").decode(), "value": "eA==", "mod_revision": 2}
        dump = {"header": {"cluster_id": 1, "revision": 2}, "kvs": [entry], "count": 1}
        self.team("import", "etcd", "-", stdin=json.dumps(dump).encode())
        self.team("repo", "create", "app")
        reads = ("dns", "list"), ("doc", "get", "plan", "--json"), ("kv", "get", "etcd/1"), ("repo", "list")
        before = [self.team(*read) for read in reads]
        self.cluster.upgrade()
        self.assertEqual([self.team(*read) for read in reads], before)
        self.push("team")
        self.assertIn("first", self.team("repo", "log", "app"))

    def test_a_vault_opens_with_its_access_log(self) -> None:
        cluster, key = self.cluster, self.cluster.folder / "key"
        self.team("secret", "init", "v", "--key-file", key)
        keeper = cluster.start("secret", "serve", "v", "--key-file", key, store="team")
        keeper.line()
        self.team("secret", "put", "v/password", stdin=b"old")
        ticket = self.team("secret", "ticket", "v", "--read", "", "--allow", "kv-read:team")
        keeper.end()
        accesses = cluster.ok("log", "read", "secrets/v/access")
        old = cluster.upgrade()
        cluster.start("secret", "serve", "v", "--key-file", key, store="team").line()
        self.assertEqual(cluster.ok("secret", "get", "v/password", ticket=ticket, store="team"), "old")
        self.assertEqual(cluster.ok("log", "read", "secrets/v/access"), accesses)
        log = in_store("secrets/v/access", "team")
        self.assertIn('"get"', cluster.ok("log", "read", log))
        self.assertEqual(cluster.json("log", "info", log)["bytes_max"], 1 << 30)

        cluster.ok("secret", "init", "v", "--key-file", cluster.folder / "default.key")
        old.start("secret", "serve", "v", "--key-file", key, store="team").line()
        self.assertIn(b"no real keeper runs", cluster.run("secret", "get", "v/password").stderr)

    @unittest.skipUnless(os.access("/dev/fuse", os.W_OK), "mounting needs access to /dev/fuse")
    def test_a_volume_opens_and_takes_a_large_file(self) -> None:
        folder, files = Path(tempfile.mkdtemp(dir=self.cluster.folder)), {}
        for step, size in enumerate((100, 3 << 20, 0)):
            if step == 1:
                self.cluster.upgrade()
            mount = self.cluster.start("mount", folder, "--volume", "builds", store="team")
            mount.line()
            try:
                self.assertEqual({each.name: each.read_bytes() for each in folder.iterdir()}, files)
                files[str(step)] = os.urandom(size)
                (folder / str(step)).write_bytes(files[str(step)])
            finally:
                mount.end()

    def test_a_mirror_continues_and_takes_no_old_runner_of_another_store(self) -> None:
        source = self.enterContext(OldCluster())
        serving, pulling = source.start("mirror", "run"), self.cluster.start("mirror", "run", store="team")
        serving.line(), pulling.line()
        ticket = source.ok("mirror", "ticket", "--prefix", "app/").strip()
        self.team("mirror", "add", "m", "--from", ticket, "--prefix", "app/", "--into", "copy/")
        self.team("mirror", "wait", "m")
        pulling.end()
        self.cluster.upgrade()
        source.ok("kv", "put", "app/2", "later")
        self.cluster.start("mirror", "run", store="team").line()
        self.team("mirror", "wait", "m")
        self.assertEqual([self.team("kv", "get", f"copy/{number}") for number in (1, 2)], ["default", "later"])

        serving.end()
        source.start("mirror", "run", store="team").line()
        self.team("mirror", "add", "new", "--from", ticket, "--prefix", "app/", "--into", "new/")
        until(lambda: self.team("mirror", "list", "-o", "json").count('"cause":"the source\'s runners are of an') == 2)
        source.start("mirror", "run").line()
        self.team("mirror", "wait", "new")
        self.assertEqual(self.team("kv", "get", "new/1"), "default")

    def test_sql_never_mixes_stores_across_releases(self) -> None:
        cluster, old = self.cluster, self.cluster.upgrade()
        server = old.start("sql", "serve", store="team")
        server.line()
        revision = cluster.json("kv", "put", "other", "x")["revision"]
        for options in (), ("--revision", revision):
            self.assertEqual(cluster.ok("sql", QUERY, *options).split()[1:], ["default"])
            self.assertIn(b"another store", cluster.run("sql", QUERY, "--federate=always", *options).stderr)
        server.end()
        server = old.start("sql", "serve")
        server.line()
        self.assertEqual(cluster.ok("sql", QUERY, "--federate=always").split()[1:], ["default"])
        self.assertEqual(self.team("sql", QUERY).split()[1:], ["team"])
        server.end()
        cluster.start("sql", "serve").line()
        for store in "", "team":
            self.assertEqual(old.ok("sql", QUERY, store=store).split()[1:], [store or "default"])
        self.assertIn(b"which store", old.run("sql", QUERY, "--federate=always", store="team").stderr)
        cluster.ok("store", "delete", "team")
        self.assertEqual(old.ok("sql", QUERY, "--federate=always").split()[1:], ["default"])

    def test_a_push_passes_over_an_old_gate_of_another_store(self) -> None:
        cluster, old = self.cluster, self.cluster.upgrade()
        for store in "", "team":
            cluster.ok("repo", "create", "app", store=store)
        ticket = cluster.ok("repo", "ticket", "app", "--role", "write").strip()
        gate = old.start("repo", "serve")
        gate.line()
        self.push("", ticket)
        gate.end()
        old.start("repo", "serve", store="team").line()
        cluster.start("repo", "serve").line()
        for _ in range(8):
            self.push("", ticket)
        self.assertEqual(cluster.json("kv", "list", "--prefix", "forge/app/refs/", store="team")["entries"], [])


if __name__ == "__main__":
    unittest.main()
