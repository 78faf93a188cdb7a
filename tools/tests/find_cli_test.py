#!/usr/bin/env python3
"""Capabilities, fixed tags and subnets between real processes.

usage: tools/tests/find_cli_test.py PATH-OF-ASPEN [unittest arguments]
"""

import json
import tempfile
import unittest
from functools import partial

from cli_case import Case, Server, aspen


class Find(Case):
    def test_a_member_is_found_by_its_capabilities_and_placed_in_a_subnet(self):
        directory = self.enterContext(tempfile.TemporaryDirectory())
        facts = ["--tag", "region=eu", "--capability", "gpu.count=2", "--capability", 'models=["a","b"]']
        server = self.enterContext(Server("node", "--dir", directory, "--listen", "127.0.0.1:0", "--bootstrap", *facts))
        ready = json.loads(server.ready)
        run = partial(aspen, ticket=ready["ticket"])

        [peer] = self.json_of(run("find", "gpu and models contains b", "--ranked", "-o", "json"))["peers"]
        self.assertEqual((peer["node_id"], peer["capabilities"]["gpu.count"]), (ready["node_id"], 2))
        self.assertGreater(peer["round_trip_us"], 0)
        self.assertEqual(self.json_of(run("find", "gpu", "--region", "us", "-o", "json"), 3), {"peers": []})
        [verdict] = self.json_of(run("find", "gpu.count > 2", "--explain", "-o", "json"), 3)["peers"]
        self.assertIn("gpu.count is 2", verdict["reason"])
        self.assert_fails(run("find", "gpu and"), 1, "position 8")

        self.json_of(run("subnet", "set", "region=eu:1.2", "-o", "json"))
        self.assertEqual(self.json_of(run("subnet", "rules", "-o", "json")), {"rules": ["region=eu:1.2"]})
        nodes = self.json_of(run("subnet", "list", "-o", "json"))["nodes"]
        self.assertEqual(nodes, [{"node_id": ready["node_id"], "subnet": "1.2.0.0"}])
        self.json_of(run("channel", "set", "a", "--visibility", "exported", "--export-to", "1", "-o", "json"))
        [policy] = self.json_of(run("channel", "list", "-o", "json"))["policies"]
        self.assertEqual((policy["visibility"], policy["export_to"]), ("exported", ["1"]))

        for flags, rules in (["--tag", "+region=us", "--tag", "gpu"], ["+region=us", "gpu"]), (["--no-tags"], []):
            ticket = self.json_of(run("ticket", "create", *flags, "-o", "json"))["ticket"]
            self.assertEqual(self.json_of(aspen("ticket", "inspect", ticket, "-o", "json"))["tags"], rules)
        with tempfile.TemporaryDirectory() as other:
            joining = aspen("node", "--dir", other, "--listen", "127.0.0.1:0", "--join", ticket, "--tag", "region=eu")
        self.assert_fails(joining, 1, "region=eu")
        self.assertEqual(len(self.json_of(run("status", "-o", "json"))["members"]), 1)


if __name__ == "__main__":
    unittest.main()
