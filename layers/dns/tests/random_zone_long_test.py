"""Random zone files mean what they mean to dnspython. usage: random_zone_long_test.py ASPEN"""

import unittest

from random_zone import compare_with_dnspython


class RandomZones(unittest.TestCase):
    def test_they_are_read_as_by_dnspython(self) -> None:
        for start in range(0, 500, 50):
            compare_with_dnspython(self, range(start, start + 50))


if __name__ == "__main__":
    unittest.main()
