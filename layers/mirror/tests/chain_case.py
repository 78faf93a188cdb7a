"""A chain of clusters, for the tests of mirrors."""

import unittest

from sites import Site


class ChainCase(unittest.TestCase):
    """Three clusters that the cases share. The middle one pulls and serves in separate runners."""

    @classmethod
    def setUpClass(cls):
        cls.a, cls.b, cls.c = (cls.enterClassContext(Site()) for _ in range(3))
        cls.a.runner(), cls.b.runner("--no-pull"), cls.c.runner()
        cls.puller = cls.b.runner("--no-serve")
        cls.c.ok("mirror", "trust", cls.a.id)

    def tearDown(self):
        for site in self.a, self.b, self.c:
            for name in site.keys("mirror/config/mirrors/"):
                site.ok("mirror", "remove", name)

    def chain(self, name, kind, of):
        self.b.mirror(name, self.a, kind, of)
        self.c.mirror(name, self.b, kind, of, "--origin", self.a.id)

    def stop_middle(self):
        self.assertEqual(self.puller.end(), 0)

    def start_middle(self):
        type(self).puller = self.b.runner("--no-serve")
