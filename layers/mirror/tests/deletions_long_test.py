"""The full size of deletions.py, and a ring."""

import unittest

from deletions import Deletions
from layer_case import until
from sites import Site


class Full(unittest.TestCase):
    def test_mutual_mirrors_converge(self) -> None:
        with Site() as a, Site() as b:
            deletions = Deletions(2, a, b)
            for stopped in [(), (a,), (), (b,), (a, b)] * 3:
                deletions.round(stopped, 20)

    def test_a_deletion_goes_round_a_ring(self) -> None:
        sites = [self.enterContext(Site()) for _ in range(3)]
        for number, site in enumerate(sites):
            site.runner()
            site.mirror("d", sites[number - 1], "--docs", "t/")
            sites[0].ok("doc", "set", f"t/{number}", "/n", "1")
        for site in sites * 2:
            site.synced("d")
        for number, site in enumerate(sites):
            site.ok("doc", "remove", f"t/{number}")
        until(lambda: not any(site.documents("t/") for site in sites))
        self.assertEqual([site.synced("d")["repairs"] for site in sites], [0, 0, 0])


if __name__ == "__main__":
    unittest.main()
