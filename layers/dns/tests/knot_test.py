"""The same replies as Knot DNS. usage: knot_test.py ASPEN"""

import unittest

from knot_case import compare_with_knot


class Knot(unittest.TestCase):
    def test_generated_queries_get_the_same_replies(self):
        compare_with_knot(self, range(2), 700)


if __name__ == "__main__":
    unittest.main()
