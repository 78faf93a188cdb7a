"""The same replies as Knot DNS, for 30 zones. usage: knot_long_test.py ASPEN"""

import unittest

from knot_case import compare_with_knot


class Knot(unittest.TestCase):
    def test_generated_queries_get_the_same_replies(self):
        compare_with_knot(self, range(100, 130), 1000)


if __name__ == "__main__":
    unittest.main()
