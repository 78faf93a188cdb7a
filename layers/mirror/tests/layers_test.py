"""One row of layer_rows.py, and prefixes that a layer cannot have."""

import unittest
from pathlib import Path

from layer_rows import ROWS, WITHOUT_DATA, check_layer
from sites import Site


class Layers(unittest.TestCase):
    def test_every_layer_has_a_row(self) -> None:
        folders = {each.parent.name for each in Path(__file__).resolve().parents[2].glob("*/*.cpp")}
        self.assertEqual(folders, ROWS.keys() | WITHOUT_DATA)

    def test_a_layer_can_use_its_copy_or_the_mirror_says_why_not(self) -> None:
        a, b = self.enterContext(Site()), self.enterContext(Site())
        a.runner()
        b.runner()
        a.write({"team/used/.plugin": "x format 1", "team/older/.plugin": "x format 2"})
        b.write({"team/used/z": "mine", "team/older/.plugin": "x format 1"})
        for name in "used", "older":
            b.mirror(name, a, "--prefix", f"team/{name}/v/")
        check_layer("dns", a, b)
        b.until("used", "following", "holds other keys")
        b.until("older", "following", "holds the keys of `x format 1`")
        self.assertEqual(b.keys("team/used/"), {"z": "mine"})


if __name__ == "__main__":
    unittest.main()
