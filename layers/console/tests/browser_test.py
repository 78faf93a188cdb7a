"""The page's quick tests, in headless Chromium on three members."""

import unittest

from console_case import Console, in_browser, shop
from layer_case import Cluster


class Browser(unittest.TestCase):
    def test_quick(self):
        with Cluster(3) as cluster, shop(cluster, "hostile") as scene:
            in_browser(cluster, "page.test.mjs", "--test-name-pattern=quick", url=Console(cluster).url, **scene)


if __name__ == "__main__":
    unittest.main()
