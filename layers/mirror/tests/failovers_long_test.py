"""The full size of failovers.py. The sequences mostly wait, so they run side by side."""

import unittest
from concurrent.futures import ThreadPoolExecutor

from failovers import Failovers
from sites import Site


def run(seed: int) -> None:
    with Site() as a, Site() as b:
        Failovers(seed, a, b).run(6)


class Full(unittest.TestCase):
    def test_nothing_that_was_mirrored_is_lost(self) -> None:
        with ThreadPoolExecutor(4) as pool:
            for seed, sequence in [(seed, pool.submit(run, seed)) for seed in range(2, 10)]:
                with self.subTest(seed=seed):
                    sequence.result()


if __name__ == "__main__":
    unittest.main()
