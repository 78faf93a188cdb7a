"""Deleted documents in a one-way copy, and a sample of deletions.py."""

import unittest

from deletions import Deletions
from layer_case import until
from sites import Site


class Sample(unittest.TestCase):
    def test_a_document_that_is_removed_from_a_one_way_copy_returns(self) -> None:
        a, b = self.enterContext(Site()), self.enterContext(Site())
        a.ok("doc", "set", "t/1", "/n", "1")
        a.runner()
        runner = b.runner()
        b.mirror("d", a, "--docs", "t/")
        a.mirror("d", b, "--docs", "t/other/")
        b.synced("d")
        b.ok("doc", "remove", "t/1")
        until(lambda: b.documents("t/") and b.report("d")["repairs"] == 1, 30)
        runner.end()
        b.ok("doc", "remove", "t/1")
        b.runner()
        b.synced("d")
        self.assertEqual((a.documents("t/").keys(), b.documents("t/")), ({"1"}, a.documents("t/")))

    def test_mutual_mirrors_converge(self) -> None:
        with Site() as a, Site() as b:
            deletions = Deletions(1, a, b)
            for stopped in (a,), (a, b):
                deletions.round(stopped, 10)


if __name__ == "__main__":
    unittest.main()
