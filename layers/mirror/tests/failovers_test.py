"""A sample of failovers.py: one loss of the origin, and the way back."""

import unittest

from failovers import Failovers
from sites import Site


class Sample(unittest.TestCase):
    def test_nothing_that_was_mirrored_is_lost(self) -> None:
        with Site() as a, Site() as b:
            Failovers(1, a, b).run(2)


if __name__ == "__main__":
    unittest.main()
