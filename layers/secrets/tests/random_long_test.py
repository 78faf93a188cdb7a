"""Random histories of keys, and random chains and CSRs that openssl judges. usage: random_long_test.py ASPEN"""

import unittest

from key_history import KeyHistory
from random_chain import Chains
from vault_case import VaultCase


class Random(VaultCase):
    def test_key_histories(self) -> None:
        for seed in range(8):
            with self.subTest(seed=seed), KeyHistory(seed) as history:
                history.run(40)
                print(history.counts)

    def test_chains_and_csrs(self) -> None:
        chains = Chains(self.vault)
        for seed in range(200):
            with self.subTest(seed=seed):
                chains.run(seed)
        print(chains.counts)
        self.assertEqual(set(chains.counts), {"signed", "refused"})


if __name__ == "__main__":
    unittest.main()
