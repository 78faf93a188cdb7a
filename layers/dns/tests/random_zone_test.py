"""A sample of random_zone_long_test.py. usage: random_zone_test.py ASPEN"""

import unittest

from random_zone import compare_with_dnspython


class RandomZones(unittest.TestCase):
    def test_they_are_read_as_by_dnspython(self) -> None:
        compare_with_dnspython(self, range(12))


if __name__ == "__main__":
    unittest.main()
