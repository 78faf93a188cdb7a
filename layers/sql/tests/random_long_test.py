"""10,000 seeded random queries give the rows of plain SQLite tables, in the caller and on a server."""

import unittest
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import oracle
from layer_case import Cluster


class RandomQueries(unittest.TestCase):
    def test_they_match_plain_tables(self):
        with Cluster(1) as cluster:
            plain = oracle.fill(cluster)
            cluster.start("sql", "serve").line()
            found, batches = (
                [],
                [range(start, start + 125) for start in range(0, 10_000, 125)],
            )
            with ThreadPoolExecutor(6) as pool:
                for seeds, more in zip(
                    batches,
                    pool.map(partial(oracle.differences, cluster, plain), batches),
                    strict=True,
                ):
                    print(
                        f"{seeds.stop} queries:", *more or ["the same rows"], flush=True
                    )
                    found += more
            self.assertFalse(
                found[:10], f"{len(found)} differences:\n" + "\n".join(found[:10])
            )


unittest.main()
