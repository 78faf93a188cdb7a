"""DNS through the eight events of the guide, and without a quorum. usage: events_test.py ASPEN"""

import re
import unittest

from dns_case import Server
from layer_case import Cluster, until


def set_and_wait(cluster, server, address):
    until(lambda: cluster.run("dns", "set", "www.z.test", "A", address).returncode == 0)
    until(lambda: server.ask("www.z.test A").values == [address])


class Events(unittest.TestCase):
    def test_answers_outlast_members_and_the_quorum(self):
        cluster = self.enterContext(Cluster(3))
        server = Server(cluster, "z.test")
        set_and_wait(cluster, server, "10.0.0.1")
        cluster.replace_member()
        set_and_wait(cluster, server, "10.0.0.2")

        def stale():
            self.assertEqual(server.ask("www.z.test A").values, ["10.0.0.2"])
            return "answers may be stale" in server.program.errors()

        leader = cluster.leader()
        lost = [leader, next(member for member in cluster.members if member is not leader)]
        for member in lost:
            member.kill()
            stale()
        until(stale)
        age = until(lambda: re.search(rb"dns_data_age_seconds{\S* (\d+)", cluster.run("metrics").stdout))
        self.assertGreaterEqual(int(age[1]), 5)
        leader.start()
        set_and_wait(cluster, server, "10.0.0.3")
        until(lambda: "current again" in server.program.errors())

    def test_backups_tickets_formats_and_damage(self):
        cluster = self.enterContext(Cluster(1))
        cluster.ok("dns", "set", "old.z.test", "A", "10.0.0.1")
        reader = cluster.restricted("kv-read:dns/.plugin", "kv-read:dns/test/z/")
        server = Server(cluster, "z.test", "--no-services", ticket=reader)
        restored = cluster.restored()
        for number in range(20):
            set_and_wait(cluster, server, f"10.0.1.{number}")
        serial = int(server.ask("z.test SOA").values[0].split()[2])
        successor = Server(restored, "z.test")
        self.assertEqual(successor.ask("old.z.test A").values, ["10.0.0.1"])
        until(lambda: int(successor.ask("z.test SOA").values[0].split()[2]) > serial)

        cluster.ok("dns", "delete", "--recursive", "z.test")
        set_and_wait(cluster, server, "10.0.0.2")
        self.assertEqual(server.ask("old.z.test A").status, "NXDOMAIN")

        team = cluster.restricted("kv-read:dns/", "kv-write:dns/test/z/team/")
        cluster.ok("dns", "set", "a.team.z.test", "A", "10.0.0.3", ticket=team)
        self.assertIn(b"PERMISSION_DENIED", cluster.run("dns", "set", "z.test", "A", "10.0.0.3", ticket=team).stderr)
        cluster.ok("kv", "put", "dns/test/z/team/www.z.test./A", '{"ttl": 1, "values": ["10.6.6.6"]}', ticket=team)
        cluster.ok("kv", "put", "dns/test/z/team/a/A", "damaged", ticket=team)
        until(lambda: "the key `dns/test/z/team/a/A` is not served" in server.program.errors())
        self.assertEqual(server.ask("www.z.test A").values, ["10.0.0.2"])
        self.assertIn(b"dns/test/z/team/a/A", cluster.run("dns", "export", "z.test").stderr)

        cluster.ok("kv", "put", "newer/.plugin", "dns format 2")
        self.assertIn(b"format 2, not 1", cluster.run("dns", "list", "--setting=prefix=newer/").stderr)

        cluster.revoke(reader)
        until(lambda: not server.program.running())
        self.assertEqual(server.program.process.returncode, 1)
        self.assertIn("revoked", server.program.errors())

    def test_health_names_a_zone_without_a_server(self):
        cluster = self.enterContext(Cluster(1))

        def named():
            return b"zone z.test. has no DNS server" in cluster.run("doctor").stdout

        cluster.ok("dns", "import", "z.test", "-", stdin=b"www A 10.0.0.1")
        until(named)
        server = Server(cluster, "z.test", "--no-services", ticket=cluster.restricted("kv-read:dns/"))
        until(lambda: not named())
        server.program.end()
        until(named)
        cluster.ok("dns", "delete", "--recursive", "test")
        self.assertFalse(named())

    def test_a_full_disk_stops_only_additions(self):
        cluster = self.enterContext(Cluster(small_disk=True))
        cluster.ok("dns", "set", "www.z.test", "A", "10.0.0.1")
        free = cluster.fill_disk()
        server = Server(cluster, "z.test")
        until(lambda: b"disk" in cluster.run("dns", "set", "b.z.test", "A", "10.0.0.2", "--timeout=1s").stderr)
        self.assertEqual(server.ask("www.z.test A").values, ["10.0.0.1"])
        cluster.ok("dns", "delete", "www.z.test")
        free()
        set_and_wait(cluster, server, "10.0.0.3")


if __name__ == "__main__":
    unittest.main()
