"""What a ticket of `aspen mirror ticket` gives, and its expiry. service_test.cpp covers services."""

import json
import time
import unittest

from layer_case import until
from sites import Site


class Tickets(unittest.TestCase):
    def test_a_ticket_reads_only_what_it_names_and_the_mirror_knows_its_expiry(self) -> None:
        a, b = self.enterContext(Site()), self.enterContext(Site())
        for site in a, b:
            site.runner()
        for log in "o", "o-private":
            a.append(log, [log])
        rows = [
            ("--event-log", "o", "o-private", ("log", "read")),
            ("--channel", "news", "news-private", ("sub",)),
            ("--channel", "a/*/open", "a/b/closed", ("sub",)),
        ]
        for number, (kind, named, other, reading) in enumerate(rows):
            ticket = a.export(kind, named, "--valid", "90d")
            denied = a.run(*reading, other, "-o", "json", "--timeout", "1m", ticket=ticket, store="")
            self.assertIn(b"PERMISSION_DENIED", denied.stderr)
            self.assertIn(b"lacks", b.run("mirror", "add", "other", "--from", ticket, kind, other).stderr)
            b.ok("mirror", "add", number, "--from", ticket, kind, named)
        listener = b.start("sub", ">", "-o", "json")
        until(listener.errors)  # it says that it has subscribed
        for number, channel in ("1", "news"), ("2", "a/b/open"):
            self.assertAlmostEqual(b.synced(number)["ticket_expires_ms"] / 1000, time.time() + 90 * 86400, delta=600)
            a.ok("pub", "a/b/closed", "private")
            a.ok("pub", channel, channel)
            self.assertEqual(json.loads(listener.line())["data"], channel)
        self.assertIn("1: its ticket expires in 89d", b.ok("mirror", "list"))
        until(lambda: b.records("o") == ["o"])
        row = "mirror/config/mirrors/0"
        b.write({row: b.ok("kv", "get", row).replace('"o"', '"o-private"')})
        b.until("0", "stopped", "lacks `log-read:o-private`")

    def test_health_announces_the_expiry_until_the_ticket_or_the_mirror_is_gone(self) -> None:
        a, b = self.enterContext(Site()), self.enterContext(Site())
        b.runner()
        for name, *ending in (("x", "remove"), ("y", "resume", "--from", a.export("--prefix", "k/"))):
            b.ok("mirror", "add", name, "--from", a.export("--prefix", "k/", "--valid", "1h"), "--prefix", "k/")
            until(lambda: b"the ticket of mirror" in b.run("health").stdout, 30)
            b.ok("mirror", *ending, name)
            until(lambda: b"the ticket of mirror" not in b.run("health").stdout, 30)


if __name__ == "__main__":
    unittest.main()
