"""The sequences of sequences_test.py, at full size."""

import unittest

import sequences_test


class Sequences(sequences_test.Sequences):
    SEEDS, LENGTH = range(1, 11), 20


if __name__ == "__main__":
    unittest.main()
