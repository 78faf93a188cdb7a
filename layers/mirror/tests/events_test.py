"""One mirror through revocation, a full disk, a restore and a recreation of its source."""

import unittest

from layer_case import until
from sites import Site


class Events(unittest.TestCase):
    def test_the_source_revokes_is_restored_and_is_recreated(self):
        a, b = self.enterContext(Site()), self.enterContext(Site())
        a.runner(), b.runner()
        a.write({f"k/{n}": "v" * 1000 for n in range(100)})
        ticket = b.mirror("m", a, "--prefix", "k/")
        until(lambda: b.report("m")["position"])
        backup = a.folder / "backup"
        a.ok("backup", backup)

        a.revoke(ticket)
        b.until("m", "stopped", "the source has revoked the ticket")
        self.assertIn(b"revoked", b.run("mirror", "health").stdout)
        self.assertRegex(b.ok("health", "--strict"), r"^degraded\n  .*mirror m is stopped, with a lag of .* contact")
        self.assertIn("mirror m is stopped", b.run("doctor").stdout.decode())
        a.write({"k/after": "the backup"})
        self.assertEqual(len(b.keys("k/")), 100)
        b.ok("mirror", "resume", "m", "--from", a.export("--prefix", "k/"))
        until(lambda: "after" in b.keys("k/"))

        restored = self.enterContext(Site(restore_from=backup))
        a.members[0].kill()
        restored.members[0].kill()
        restored.members[0].listen = a.members[0].listen
        restored.ticket = restored.members[0].start()
        restored.runner()
        b.until("m", "stopped", "recreated or restored")
        b.ok("mirror", "resume", "m", "--from", restored.export("--prefix", "k/"))
        b.until("m", "stopped", "the origin was restored from a backup")
        self.assertIn("after", b.keys("k/"))
        b.ok("mirror", "resume", "m", "--resync")
        until(lambda: b.keys("k/") == restored.keys("k/"))
        self.assertLess(b.report("m")["received_bytes"], 150_000)

        empty = self.enterContext(Site())
        empty.runner()
        b.ok("mirror", "resume", "m", "--from", empty.export("--prefix", "k/"))
        b.until("m", "stopped", "the origin was recreated")
        self.assertEqual(len(b.keys("k/")), 100)

    def test_documents_that_a_restored_source_lacks_are_kept(self):
        a, b = self.enterContext(Site()), self.enterContext(Site())
        a.runner(), b.runner()
        a.ok("doc", "set", "t/old", "/n", "1")
        a.ok("backup", a.folder / "backup")
        b.ok("doc", "set", "t/own", "/n", "2")
        a.mirror("d", b, "--docs", "t/"), b.mirror("d", a, "--docs", "t/")
        a.synced("d"), b.synced("d")
        restored = self.enterContext(Site(restore_from=a.folder / "backup"))
        restored.runner()
        b.ok("mirror", "resume", "d", "--from", restored.export("--docs", "t/"), "--resync")
        b.synced("d")
        self.assertEqual(b.ok("doc", "get", "t/own", "--json"), '{"n":2}\n')

    def test_a_damaged_document_in_either_cluster_holds_up_no_other(self):
        a, b = self.enterContext(Site()), self.enterContext(Site())
        for site, name in (a, "t/1"), (a, "t/2"), (b, "t/2"), (a, "t/3"):
            site.ok("doc", "set", name, "/n", "1")
        a.write({f"docs/t/1#c{0:020}": "junk"}), b.write({f"docs/t/2#c{0:020}": "junk"})
        a.runner(), b.runner()
        b.mirror("d", a, "--docs", "t/")
        self.assertEqual(b.until("d", "following", "`t/1` is damaged")["behind"], 2)
        b.ok("doc", "info", "t/3")

    def test_a_revocation_stops_a_mirror_whose_ticket_names_only_former_members(self):
        a, b = self.enterContext(Site()), self.enterContext(Site())
        a.runner(), b.runner()
        ticket = b.mirror("m", a, "--prefix", "k/")
        b.synced("m")
        a.replace_member()
        until(lambda: a.members[0].listen in b.run("kv", "get", "mirror/secret/mirrors/m/peers").stdout.decode())
        a.revoke(ticket)
        b.until("m", "stopped", "the source has revoked the ticket")


if __name__ == "__main__":
    unittest.main()
