"""What stays in the old origin during a failover and the way back: a running keeper, and cursors."""

import unittest

from layer_case import until
from sites import Site


def secret(site: Site, *words: object) -> str:
    return site.ok("secret", *words, "--timeout", "1m").strip()


class WayBack(unittest.TestCase):
    def setUp(self) -> None:
        self.a, self.b = self.enterContext(Site()), self.enterContext(Site())
        self.a.runner()
        self.b.runner()

    def move(self, source: Site, target: Site, *what: str) -> None:
        target.mirror("m", source, *what, "--replace")
        target.synced("m")
        target.ok("mirror", "promote", "m")

    def test_a_running_keeper_follows_its_rows_and_repeats_no_version(self) -> None:
        a, b = self.a, self.b
        keys = {vault: ("--key-file", a.folder / vault) for vault in ("key", "vault", "dropped")}
        keepers = {}
        for vault, key in keys.items():
            secret(a, "init", vault, *key)
            keepers[vault] = a.start("secret", "serve", vault, *key)
            keepers[vault].line()
            self.assertIn(":v1:", secret(a, "encrypt", f"{vault}/k", "x"))
        secret(a, "put", "key/password", "old")
        self.move(a, b, "--prefix", "secrets/")

        # These rotations never reach the other cluster.
        secret(a, "key", "rotate", "key/k")
        secret(a, "key", "rotate", "dropped/k")
        secret(a, "rotate", "vault", *keys["vault"])
        for vault in keys:
            self.assertIn(":v2:", secret(a, "encrypt", f"{vault}/k", "x"))
        secret(a, "drop", "dropped", "--yes")
        self.assertEqual(secret(a, "get", "key/password"), "old")
        b.start("secret", "serve", "key", *keys["key"]).line()
        secret(b, "put", "key/password", "new")
        self.move(b, a, "--prefix", "secrets/")

        self.assertEqual(secret(a, "get", "key/password"), "new")
        self.assertEqual(secret(b, "decrypt", "key/k", secret(a, "encrypt", "key/k", "tea")), "tea")
        until(lambda: not keepers["vault"].running())
        self.assertIn("an older copy of itself", keepers["vault"].errors())
        for vault in "vault", "dropped":
            a.start("secret", "serve", vault, *keys[vault]).line()
        for vault in keys:
            secret(a, "key", "rotate", f"{vault}/k")
            self.assertRegex(secret(a, "encrypt", f"{vault}/k", "x"), r":v\d{13}:", vault)
        self.assertIn(b"create the key, and then remove it", a.run("secret", "key", "remove", "key/x", "--yes").stderr)

        # A large replacement deletes rows in transactions of their own.
        secret(a, "get", "key/password")
        a.write({"secrets/key/rows/secret/password": None})
        until(lambda: b"does not exist" in a.run("secret", "get", "key/password").stderr)

    def test_a_deleted_cursor_does_not_return(self) -> None:
        a, b = self.a, self.b
        a.append("o", ["x", "y"])
        for cursor in "deleted", "kept":
            a.ok("log", "cursor", "o", cursor, 1)
        self.move(a, b, "--event-log", "o")
        a.ok("log", "cursor", "o", "unsent", 2)
        b.ok("log", "cursor", "o", "deleted", "--delete")
        self.move(b, a, "--event-log", "o")
        self.assertEqual(a.cursors("o"), {"kept": 1, "unsent": 2})


if __name__ == "__main__":
    unittest.main()
