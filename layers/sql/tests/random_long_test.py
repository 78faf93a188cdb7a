"""10,000 seeded random queries give the rows of plain SQLite tables, in the caller and on a server."""

import unittest

import oracle
from layer_case import Cluster


class RandomQueries(unittest.TestCase):
    def test_they_match_plain_tables(self):
        with Cluster(1) as cluster:
            plain = oracle.fill(cluster)
            cluster.start("sql", "serve").line()
            found = []
            for start in range(0, 10_000, 500):
                found += oracle.differences(cluster, plain, range(start, start + 500))
            self.assertFalse(found[:10], f"{len(found)} differences:\n" + "\n".join(found[:10]))


unittest.main()
