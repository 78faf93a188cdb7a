"""An index that release 13e3133 has cut gives what a full scan gives, under a held upgrade and after it.

usage: stored_indexes_test.py ASPEN           checks the archive in testdata/
       stored_indexes_test.py ASPEN --write   rewrites the archive; ASPEN must be that release's command

The keys in the archive belong to a throw-away network on loopback.
"""

import json
import os
import random
import sys
import tarfile
import tempfile
import unittest
from pathlib import Path

from cli_case import Case, aspen
from stored_data_test import Member

ARCHIVE = Path(__file__).resolve().parent / "testdata" / "13e3133-index.tar.xz"


def put_teams(member, numbers):
    """Each is at a limit of that release, or one beside it."""
    for number in numbers:
        draw = random.Random(number)
        names = [f"user{draw.randrange(500)}" for _ in range(draw.choice([2, 31, 32, 33, 100]))]
        names[0] = names[0].ljust(draw.choice([0, 1021, 1022, 1023]), "x")
        size = 2**20 - 1 + number % 3 if number % 10 == 0 else 0
        Path("team").write_text(json.dumps({"members": names}).ljust(size))
        member.ask("kv", "put", f"team/{number % 30}", "@team")


def indexed(member):
    return [(one["indexed"], one["key"]) for one in member.ask("index", "scan", "members", "--keys-only")["entries"]]


def scanned(member):
    return sorted({(name, team["key"]) for team in member.keys() for name in json.loads(team["value"])["members"]})


def write_archive():
    with Member("member", "--bootstrap") as member:
        member.ask("index", "create", "members", "team/", "json:/members")
        put_teams(member, range(30))
        assert set(indexed(member)) < set(scanned(member))
    with tarfile.open(ARCHIVE, "w:xz") as archive:
        archive.add("member", filter=lambda file: None if Path(file.name).name.startswith("LOG") else file)


class StoredIndexes(Case):
    def test_a_cut_index_omits_nothing(self):
        with tarfile.open(ARCHIVE) as archive:
            archive.extractall()
        with Member("member", "--upgrade-hold") as member:
            self.assertEqual(indexed(member), scanned(member))
            put_teams(member, range(30, 35))
            self.assertEqual(indexed(member), scanned(member))
            self.assertLess(member.ask("status")["cluster_version"], 6)
            member.ask("upgrade", "finish")
            put_teams(member, range(35, 40))
            self.assertEqual(indexed(member), scanned(member))
        self.assertTrue(self.json_of(aspen("verify", "member", "-o", "json"))["ok"])
        with Member("member") as member:
            self.assertEqual(indexed(member), scanned(member))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        if sys.argv[1:] == ["--write"]:
            write_archive()
        else:
            unittest.main()
