"""The operational events that need a cluster of their own."""

import unittest

from layer_case import Cluster, until
from programs_test import ProgramsCase, sha256


class Events(ProgramsCase):
    def test_a_replaced_member_and_a_restored_backup_keep_the_release(self):
        cluster = self.enterContext(Cluster(1))
        shop = self.shop("a", cluster=cluster)
        archive = shop.release()
        shop.deploy(archive)
        cluster.replace_member()
        shop.cluster = cluster.restored()
        shop.launch("new")
        until(lambda: shop.hosts()["new"]["digest"] == sha256(archive))

    def test_full_disk_refuses_a_release_and_allows_removal(self):
        cluster = self.enterContext(Cluster(1, small_disk=True))
        shop = self.shop("a", cluster=cluster)
        shop.deploy(shop.release())
        cluster.fill_disk()
        self.assertEqual(shop.start(shop.release(), "--key", shop.key, "--timeout", "1s").returncode, 1)
        cluster.ok("deploy", "remove", shop.name)
        self.assertEqual(shop.take_events(), ["start a"])


if __name__ == "__main__":
    unittest.main()
