"""Blobs that 3eb62b6 put into one zone rest while a holder runs that release, and spread after its upgrade."""

import time
import unittest

from cli_case import ASPEN
from layer_case import Cluster, Member, until
from stores_upgrade_long_test import old_command

SWEEP_SECONDS = 35
BLOBS = 12
FILES = "node/blobs/" + "[0-9a-f]" * 64 + "*"


class OldCluster(Cluster):
    aspen = old_command()


def files_of(member: Member) -> dict[str, int]:
    return {path.name: path.stat().st_mtime_ns for path in member.directory.glob(FILES)}


def count_files(*members: Member) -> int:
    return sum(len(list(member.directory.glob(FILES))) for member in members)


class Upgrade(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = self.enterContext(OldCluster(3))  # their host is their failure domain
        self.blobs: dict[str, str] = {}

    def put(self) -> None:
        for number in range(BLOBS):
            text, code = f"blob {len(self.blobs)}", ["--code", "2+1"] if number % 2 else []
            self.blobs[self.cluster.ok("blob", "put", *code, stdin=text.encode()).strip()] = text

    def upgrade(self, member: Member) -> None:
        member.program.end()
        member.start()
        self.cluster.wait_until_healthy()

    def test_blobs_move_once(self) -> None:
        cluster, first = self.cluster, list(self.cluster.members)
        self.put()
        west = cluster.add_member("--join", cluster.ticket, "--capability", "zone=west")
        cluster.wait_until_healthy()
        before = [files_of(member) for member in cluster.members]

        cluster.aspen = ASPEN
        west.program.end()
        west.start("--capability", "zone=west")
        cluster.wait_until_healthy()
        for member in first[:2]:
            self.upgrade(member)
        time.sleep(SWEEP_SECONDS)
        self.assertEqual([files_of(member) for member in cluster.members], before)

        self.upgrade(first[2])
        self.assertEqual(count_files(west), BLOBS)
        cluster.aspen = old_command()
        self.put()
        cluster.wait_until_healthy()
        self.assertEqual({name[:64] for name in files_of(west)}, set(self.blobs))
        until(lambda: count_files(*cluster.members) == 3 * len(self.blobs))
        for digest, text in self.blobs.items():
            self.assertEqual(cluster.ok("blob", "get", digest), text)
        for member in cluster.members:
            self.assertNotRegex(member.program.errors(), "(WARN|ERROR).*blob")


if __name__ == "__main__":
    unittest.main()
