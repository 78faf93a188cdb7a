"""The example, and through it aspen/plugin.hpp. usage: notes_test.py ASPEN"""

import unittest

from cli_case import Case, aspen
from layer_case import Cluster


class Notes(Case):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(1))

    def aspen(self, *words, **options):
        return self.cluster.run(*words, **options)

    def test_a_ticket_limits_the_plugin(self):
        self.assertEqual(self.json_of(self.aspen("notes", "add", "--raw", "tea")), 1)
        reader = self.cluster.restricted("kv-read:notes/")
        self.assertEqual(self.aspen("jot", ticket=reader).stdout, b"tea\n")
        self.assert_fails(self.aspen("jot", "milk", ticket=reader), 1, "plug-in notes, method add", "PERMISSION_DENIED")

    def test_a_prefix_that_holds_something_else_is_refused(self):
        for key, value, words in [
            ("a/key", "", "holds other keys"),
            ("b/.plugin", "dns format 1", "holds the keys of dns"),
            ("c/.plugin", "notes format 2", "format 2, not 1"),
        ]:
            self.aspen("kv", "put", key, value)
            self.assert_fails(self.aspen("jot", "x", f"--setting=prefix={key[:2]}"), 1, "plug-in notes", words)

    def test_exceptions_become_errors(self):
        self.assert_fails(self.aspen("notes", "add", "{}", "--setting=prefix=d/"), 1, "BAD_REQUEST")
        self.aspen("kv", "put", "d/last", "no number")
        self.assert_fails(self.aspen("jot", "x", "--setting=prefix=d/"), 1, "method add: stoull", "REMOTE_ERROR")

    def test_the_command_without_a_cluster(self):
        self.assertIn(b"Usage: aspen jot", aspen("jot", "--help").stdout)
        self.assert_fails(aspen("jot", "--frob"), 2, "no option `--frob`", "aspen jot --help")
        self.assert_fails(aspen("jot"), 2, "no ticket")


if __name__ == "__main__":
    unittest.main()
