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

    def test_newer_release_than_the_backup_stays(self):
        shop = self.shop("a", cluster=self.enterContext(Cluster(1)))
        old, new = shop.release(), shop.release()
        shop.deploy(old)
        restored = shop.cluster.restored()
        shop.deploy(new)
        shop.close()
        shop.cluster = restored
        shop.launch("a")
        until(lambda: "newer than the restored" in shop.hosts()["a"]["problem"])
        shop.deploy(old)

    def test_with_a_member_down_and_a_launcher_dead_a_program_is_reverted_and_fixed(self):
        cluster = self.enterContext(Cluster(3))
        shop = self.shop("a", "b", cluster=cluster)
        old, fixed = shop.release(), shop.release()
        shop.deploy(old)
        shop.deploy(shop.release())
        cluster.members[1].kill()
        until(lambda: cluster.run("health", "--strict").returncode != 0)
        shop.launchers["b"].kill()
        try:
            cluster.ok("deploy", "revert", shop.name)
            self.assertEqual(shop.digests(), {sha256(old)})
            shop.deploy(fixed)
        finally:
            shop.launch("b")
        until(lambda: shop.digests() == {sha256(fixed)})

    def test_after_a_failed_revert_all_follow_once_the_release_starts(self):
        shop = self.shop("a", "b")
        old, new = shop.release("b", '[ ! -e "$1/broken" ] || exit 1'), shop.release()
        shop.deploy(old)
        shop.deploy(new)
        (shop.folder / "broken").touch()
        self.assert_refused(self.cluster.run("deploy", "revert", shop.name), "the revert stopped at b")
        until(lambda: (host := shop.hosts()["b"])["healthy"] and host["digest"] == sha256(new))
        (shop.folder / "broken").unlink()
        until(lambda: shop.digests() == {sha256(old)})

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
