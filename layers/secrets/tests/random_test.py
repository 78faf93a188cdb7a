"""A sample of random_long_test.py. usage: random_test.py ASPEN"""

import unittest

from key_history import KeyHistory
from random_chain import Chains
from vault_case import VaultCase


class Random(VaultCase):
    def test_key_histories(self) -> None:
        with KeyHistory(0) as history:
            rotations = "rotate_key encrypt rotate_vault encrypt"
            history.run(4, f"rotate_vault back_up encrypt {rotations} restore_latest {rotations}")
        self.assertEqual(set(history.counts), {"opened", "refused"})

    def test_keys_that_are_created_after_the_backup(self) -> None:
        with KeyHistory(0) as history:
            again = "remove_key remove_key encrypt decrypt"
            history.run(0, f"encrypt {again} restore_latest rotate_vault encrypt decrypt {again}")

    def test_chains_and_csrs(self) -> None:
        chains = Chains(self.vault)
        for seed in range(8):
            with self.subTest(seed=seed):
                chains.run(seed)
        print(chains.counts)
        self.assertEqual(set(chains.counts), {"signed", "refused"})


if __name__ == "__main__":
    unittest.main()
