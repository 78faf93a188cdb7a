"""Mirrors between this build and 3eb62b6, in both directions. ASPEN_OLD may name that release's command."""

import unittest

from sites import Site
from stores_upgrade_long_test import old_command

MIRRORS = {"keys": ("--prefix", "k/"), "log": ("--event-log", "log"), "docs": ("--docs", "t/")}


class OldSite(Site):
    def __init__(self) -> None:
        self.aspen = old_command()
        super().__init__()


class Releases(unittest.TestCase):
    def test_an_old_origin_fails_over_and_becomes_a_copy(self) -> None:
        old, new = self.enterContext(OldSite()), self.enterContext(Site())
        old.runner()
        new.runner()
        for origin, copy, value in (old, new, "1"), (new, old, "2"):
            origin.ok("kv", "put", f"k/{value}", value, "--ttl", "1h")
            origin.append("log", [value])
            origin.ok("doc", "set", "t/1", "/n", value)
            ticket = origin.restricted("call:mirror/source", "kv-read:k/", "log-read:log", "kv-read:docs/t/")
            for name, what in MIRRORS.items():
                copy.ok("mirror", "add", name, "--from", ticket, *what, "--replace")
                copy.synced(name)
            self.assertEqual(*((site.keys("k/"), site.log("log"), site.documents("t/")) for site in (old, new)))
            if copy is new:
                self.assertIn(b"now permanent", new.run("mirror", "promote", "keys").stderr)
                self.assertIn(b"no cursors", new.run("mirror", "promote", "log").stderr)


if __name__ == "__main__":
    unittest.main()
