"""A vault through the events of a cluster's life. usage: events_test.py ASPEN"""

import base64
import contextlib
import itertools
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor

from layer_case import Cluster, until
from vault_case import MARKER, Vault

CONTROL = b"control-91d2e4-purple-monkey-staple"  # in an ordinary key


def spellings(secret):
    """As it is, as hex, and as base64 at each alignment."""
    return [secret, secret.hex().encode(), *(base64.b64encode(secret[skip:])[:-4] for skip in range(3))]


class Events(unittest.TestCase):
    def assert_nowhere(self, cluster, *secrets):
        """In no data directory, backup or log. Each directory must show the control, or the search proves nothing."""
        stores = {*cluster.folder.glob("member-*"), *cluster.folder.glob("backup")}
        for path in cluster.folder.rglob("*"):
            with contextlib.suppress(FileNotFoundError, IsADirectoryError):
                content = path.read_bytes() if path.suffix != ".key" else b""
                if CONTROL in content:
                    stores -= set(path.parents)
                for text in itertools.chain(*map(spellings, secrets)):
                    self.assertFalse(text in content, path)
        self.assertEqual(stores, set())

    def test_members_keepers_backups_and_tickets_change(self):
        cluster = self.enterContext(Cluster(1))
        v = Vault(cluster, "v")
        v.ok("put", "v/marked", "--log", "debug", stdin=MARKER)
        cluster.ok("kv", "put", "control", CONTROL.decode())
        sealed = v.ok("encrypt", "v/k", stdin=MARKER)
        root = v.ok("ca", "create", "v/root", "--common-name", "Root")
        v.ok("role", "put", "v/web", "--ca", "root", "--domain", "a.test")
        leaf_key = v.json("issue", "v/web", "a.test")["private_key"].splitlines()[2].encode()

        # A second keeper, with its own key and a keeper's ticket, outlives the first.
        second_key = v.folder / "second.key"
        v.ok("holder", "add", "v", "second", "--key-file", v.key, "--new-key-file", second_key)
        second = v.serve(second_key, v.ticket("--keeper"))
        v.ok("holder", "remove", "v", "keeper", "--key-file", second_key)
        self.assertEqual(v.keeper.process.wait(60), 1)
        self.assertIn("not that of a holder", v.keeper.errors())
        v.fails("not that of a holder", "serve", "v", "--key-file", v.key)
        later = v.ok("encrypt", "v/k", "later")
        self.assertTrue(later.startswith("aspen:v2:"), "the removed holder may know version 1")

        cluster.replace_member()
        self.assertEqual(v.ok("get", "v/marked"), MARKER.decode())

        # A backup under load opens with only the recovery key.
        done = threading.Event()

        def write():
            for number in itertools.takewhile(lambda _: not done.is_set(), itertools.count(2)):
                v.ok("put", "v/counter", number)

        v.ok("put", "v/counter", 1)
        with ThreadPoolExecutor() as pool:
            writer = pool.submit(write)
            try:
                cluster.ok("backup", cluster.folder / "backup")
            finally:
                done.set()
            writer.result()
        copy = self.enterContext(Cluster(1, restore_from=cluster.folder / "backup"))
        restored = Vault(copy, "v", key=v.recovery)
        self.assertEqual(restored.ok("get", "v/marked"), MARKER.decode())
        self.assertEqual(restored.ok("decrypt", "v/k", sealed), MARKER.decode())
        self.assertEqual(restored.ok("decrypt", "v/k", later), "later")
        self.assertEqual(restored.ok("ca", "chain", "v/root"), root)
        self.assertEqual(int(restored.ok("get", "v/counter")), restored.json("versions", "v/counter")["version"])
        self.assertIn("holder_remove", [one["operation"] for one in restored.accesses()])
        keys = [path.read_bytes().split()[-1] for path in (v.key, second_key, v.recovery)]
        for each in cluster, copy:
            self.assert_nowhere(each, MARKER, leaf_key, *keys, b"BEGIN PRIVATE KEY")

        reader = v.ticket("--read", "marked")
        v.ok("get", "v/marked", ticket=reader)
        cluster.revoke(reader)
        until(lambda: cluster.run("secret", "get", "v/marked", ticket=reader).returncode != 0)

        # Rows that were damaged, or are of another format, are named.
        cluster.ok("kv", "put", "secrets/v/rows/secret/forged", "x" * 80)
        v.fails("`secrets/v/rows/secret/forged` is damaged or forged", "get", "v/forged")
        cluster.ok("kv", "put", "newer/.plugin", "secrets format 2")
        v.fails("use the version that wrote them", "vaults", "--setting", "prefix=newer/")

        # Nothing of a dropped vault fits its successor.
        fingerprint = v.json("info", "v")["fingerprint"]
        v.ok("drop", "v", "--yes")
        self.assertEqual(second.process.wait(60), 3)
        self.assertEqual(cluster.ok("kv", "list", "--prefix", "secrets/v/").strip(), "")
        again = Vault(cluster, "v")
        again.fails("does not belong", "serve", "v", "--key-file", v.recovery)
        again.fails("expected fingerprint", "get", "v/marked", "--fingerprint", fingerprint)
        again.ok("key", "create", "v/k")
        again.fails("was not made by", "decrypt", "v/k", sealed)
        (again.folder / "identity").write_text(again.ok("age-identity", "v/k"))
        again.tool_ok("age-keygen", "-o", "native")
        both = again.tool_ok("age", "-e", "-i", "identity", "-i", "native", stdin=b"both")
        self.assertEqual(again.keeper.end(), 0)
        again.fails("`v` has no keeper", "get", "v/marked")
        self.assertEqual(again.tool_ok("age", "-d", "-i", "identity", "-i", "native", stdin=both), b"both")

    def test_a_full_disk_refuses_reads_and_allows_what_frees_space(self):
        cluster = self.enterContext(Cluster(1, small_disk=True))
        v = Vault(cluster, "v")
        for name in "kept", "destroyed", "removed":
            v.ok("put", f"v/{name}", stdin=MARKER)
        v.ok("key", "create", "v/k")
        free = cluster.fill_disk()
        self.assertIn(b"disk", v.fails("access log", "get", "v/kept").stderr)
        v.fails("disk", "put", "v/new", "x")
        self.assertIn("v/removed", v.ok("list", "v"))
        v.ok("destroy", "v/destroyed", 1)
        v.ok("remove", "v/removed")
        v.ok("key", "remove", "v/k", "--yes")
        self.assertIn('"operation":"destroy"', v.keeper.errors())
        free()
        until(lambda: cluster.run("secret", "get", "v/kept").stdout == MARKER)
        v.fails("is destroyed", "get", "v/destroyed")
        self.assertEqual(v.ok("list", "v"), "v/destroyed\nv/kept\n")
        deferred = [one["operation"] for one in v.accesses() if "deferred_at" in one]
        self.assertEqual(deferred, ["list", "destroy", "remove", "key_remove"])

    def test_health_names_a_missing_keeper_and_an_expiring_ca(self):
        cluster = self.enterContext(Cluster(1))
        v = Vault(cluster, "v")

        def names(*expected):
            findings = "vault v has no keeper", "CA v/a expires", "CA v/b expires"
            until(lambda: tuple(f in cluster.run("doctor").stdout.decode() for f in findings) == expected)

        for name in "ab":
            v.ok("ca", "create", f"v/{name}", "--common-name", name, "--ttl", "1h")
        names(False, True, True)
        v.ok("ca", "remove", "v/a", "--yes")
        v.keeper.end()
        cluster.ok("health", "--retire", "secrets/v/ca/b")
        names(True, False, False)
        keeper = v.serve()
        names(False, False, True)
        v.ok("drop", "v", "--yes")
        until(lambda: not keeper.running())
        names(False, False, False)


if __name__ == "__main__":
    unittest.main()
