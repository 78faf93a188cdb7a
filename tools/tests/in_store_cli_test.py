#!/usr/bin/env python3
"""--store and ASPEN_STORE.

usage: tools/tests/in_store_cli_test.py PATH-OF-ASPEN [unittest arguments]
"""

import json
import os
import unittest
from unittest import mock

from cli_case import ASPEN, Case, Server, aspen


class InStore(Case):
    @classmethod
    def setUpClass(cls):
        cls.ticket = json.loads(cls.enterClassContext(Server("up", "--nodes", "1", "-o", "json")).ready)["ticket"]
        aspen("store", "create", "orders", ticket=cls.ticket).check_returncode()

    def run_line(self, line, *more):
        return aspen(*line.split(), *more, ticket=self.ticket)

    def test_keys_and_sql(self):
        revision = self.json_of(self.run_line("--store orders kv put k v -o json"))["revision"]
        self.assertGreater(revision, 2**47)
        self.assertEqual(self.run_line(f"kv get k --revision {revision} --store orders").stdout, b"v")
        self.assertEqual(self.run_line("kv get k").returncode, 3)
        self.assertIn(str(revision).encode(), self.run_line("--store orders sql", "select mod_revision from kv").stdout)
        with mock.patch.dict(os.environ, ASPEN_STORE="orders"):
            self.assertEqual(self.run_line("kv get k").stdout, b"v")
            self.assertEqual(self.run_line("kv get k --store", "").returncode, 3)
            self.assertEqual(self.run_line("status").returncode, 0)

    def test_a_locks_command_stays_in_the_store(self):
        script = f'"{ASPEN}" kv put fenced yes --fence "$ASPEN_FENCE"'
        self.assertEqual(self.run_line("lock l --store orders -- sh -c", script).returncode, 0)
        self.assertEqual(self.run_line("kv get fenced --store orders").stdout, b"yes")

    def test_doctor_and_belongings_cover_the_store(self):
        team = self.run_line("ticket create --allow job").stdout.split()[0].decode()
        for line in "schedule set tick --every 1h", "job submit unserved":
            aspen("--store", "orders", *line.split(), ticket=team).check_returncode()
        self.assertIn(b'tick default in store "orders"', self.run_line("ticket belongings", team).stdout)
        self.assertIn(b'in store "orders", job kind unserved', self.run_line("doctor").stdout)

    def test_refusals(self):
        self.assert_fails(self.run_line("--store orders status"), 2, "does not work in a named store")
        self.assert_fails(self.run_line("pub news x --store orders"), 2, "does not work in a named store")
        self.assert_fails(self.run_line("kv get k --store missing"), 1, 'no store "missing"')


if __name__ == "__main__":
    unittest.main()
