"""All rows of layer_rows.py."""

import unittest

from layer_rows import ROWS, check_layer
from sites import Site


class Layers(unittest.TestCase):
    def test_every_layer_can_use_its_copy(self) -> None:
        for layer in ROWS:
            with self.subTest(layer), Site() as a, Site() as b:
                a.runner()
                b.runner()
                check_layer(layer, a, b)


if __name__ == "__main__":
    unittest.main()
