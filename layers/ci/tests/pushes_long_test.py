"""The full size of pushes.py. usage: pushes_long_test.py ASPEN"""

import unittest
from collections import Counter

from pushes import PushesCase


class Pushes(PushesCase):
    def test_random_pushes_agree_with_the_model(self) -> None:
        seen = Counter[str]()
        for seed in range(2, 20):
            with self.subTest(seed=seed):
                seen += self.run_sequence(seed, 14)
            self.doCleanups()
        print(dict(seen))
        self.assertLessEqual({"mirror", "delete", "kill", "troubles", "secrets", "passed", "failed"}, set(seen))


if __name__ == "__main__":
    unittest.main()
