"""Histories, what pruning spares, what health learns, and what a restore downloads. usage: keeping_test.py ASPEN"""

import json
import unittest

from layer_case import MIB, STORE, Cluster, until
from mock_s3 import Answer, Request, refusal
from offsite_case import URL, OffsiteCase


class Keeping(OffsiteCase):
    def ids(self) -> list[str]:
        return [each["id"] for each in self.backups()]

    def doctor(self) -> str:
        return self.cluster.run("doctor", store="").stdout.decode()

    def overdue(self) -> bool:
        """The condition of the alert AspenBackupOverdue."""
        lines = self.cluster.ok("metrics", store="").splitlines()
        age, period = (
            [float(line.split()[-1]) for line in lines if line.startswith(f"aspen_reports_{name}_seconds")]
            for name in ("since_success", "period")
        )
        return bool(age and period) and age[0] > 2 * period[0]

    def test_histories_are_pruned_apart_and_a_restore_does_not_guess(self) -> None:
        first = [self.backup(URL, "--keep-daily", 2) for _ in range(2)][-1]
        restored = self.enterContext(Cluster(1, restore_from=URL))
        second = [restored.json("backup", URL, "--keep", 1) for _ in range(2)][-1]
        self.assertEqual(self.ids()[-2:], [first["id"], second["id"]])
        self.assertEqual(self.backups()[-1]["parent_history"], first["history"])
        self.assertRegex(self.cluster.run("verify", URL).stderr.decode(), f"{second['id']}, whose history descends")

        last = self.backup(URL, "--keep", 1)["id"]
        restore = ("node", "--dir", self.folder / "refused", "--listen", "127.0.0.1:0", "--restore-from", URL)
        self.fails(f"2 histories.*{last}.*{second['id']}", *restore, ticket="", store="")
        checked = self.cluster.run("verify", URL)
        self.assertEqual((checked.returncode, f"using {last}" in checked.stderr.decode()), (0, True))
        prune = "offsite", "prune", URL, "--keep"
        self.assertEqual(self.cluster.json(*prune, 1)["pruned"], 0)
        self.fails("at least 1", *prune, 0)
        self.fails("0 histories", *prune, 0, "--history", "nonesuch")
        self.fails("newest backup", *prune, 0, "--history", first["history"])
        self.cluster.ok(*prune, 0, "--history", second["history"][:8])
        self.assertEqual(self.ids(), [last])
        self.download()

    def test_a_replacement_leaves_a_backup_whose_recipe_is_damaged(self) -> None:
        lost = self.backup()["id"]
        (key,) = (key for key in self.s3.objects if key.endswith(f"backups/{lost}"))
        intact = self.s3.objects[key]
        self.s3.objects[key] = (intact[0][:-1], intact[1])
        self.assertEqual(self.enterContext(Cluster(1)).json("backup", URL, "--keep", 1)["pruned"], 0)
        self.s3.objects[key] = intact
        self.cluster.ok("verify", f"{URL}/{lost}")

    def largest_pack(self, backup: str) -> str:
        return max((key for key in self.s3.objects if backup in key), key=lambda key: len(self.s3.objects[key][0]))

    def change_byte(self, key: str) -> None:
        data, time = self.s3.objects[key]
        self.s3.objects[key] = bytes([data[0] ^ 1]) + data[1:], time

    def test_a_truncated_backup_is_listed_as_damaged_and_displaces_none(self) -> None:
        self.put_blob(200_000)
        self.backup()
        pack = self.largest_pack(self.backup(URL, "--full")["id"])
        data, time = self.s3.objects[pack]
        for size in 0, len(data) - 1:
            self.s3.objects[pack] = data[:size], time
            self.cluster.ok("offsite", "prune", URL, "--keep", 1)
            self.assertEqual([each["state"] for each in self.backups()], ["complete", "damaged"])

    def test_backups_that_share_changed_bytes_spare_the_last_good_one(self) -> None:
        good = [self.backup() for _ in range(2)][-1]
        self.put_blob(200_000)
        later = [self.backup()["id"] for _ in range(2)]
        pack = self.largest_pack(later[0])
        self.change_byte(pack)
        done = self.cluster.run("offsite", "prune", URL, "--keep", 1)
        self.assertEqual(self.ids(), [good["id"], *later])
        self.assertIn(f"{pack} is damaged", done.stderr.decode())
        self.download(good["location"])
        self.assertEqual(self.backup(URL, "--keep", 1, "--full")["pruned"], 3)

    def test_a_backup_fails_if_its_pruning_finds_it_damaged(self) -> None:
        good = self.backup()
        self.put_blob(200_000)
        pack = self.largest_pack(self.backup()["id"])

        def damage_after_the_sample(request: Request) -> None:
            if request.method == "PUT" and "/backups/" in request.key:
                self.change_byte(pack)

        self.s3.hook = damage_after_the_sample
        self.fails("reuses a damaged pack", "backup", URL, "--keep", 2)
        self.assertIn("reuses a damaged pack", self.doctor())
        self.download(good["location"])

    def test_pruning_downloads_one_increment_and_not_its_own_upload(self) -> None:
        for _ in range(3):
            self.put_blob(200_000)
            self.backup()
        keys: list[str] = []
        self.s3.hook = lambda request: keys.append(request.key) if request.method == "GET" else None
        self.cluster.ok("offsite", "prune", URL, "--keep", 2)
        successor = self.ids()[0]
        self.backup(URL, "--keep", 1, "--full")
        self.assertEqual({key.split(".")[0] for key in keys if key.endswith(".pack")}, {f"prod/data/{successor}"})

    def test_a_schedule_reports_that_its_repository_vanished(self) -> None:
        folder, loss = self.folder / "vault", "has lost its earlier backups"
        schedule = self.cluster.start("backup", folder, "--every", "1s", "-o", "json")
        schedule.line()
        gone = folder.rename(self.folder / "gone")
        until(lambda: any(folder.glob("backups/00000002-*")))
        self.assertEqual(schedule.errors().count(loss), 1)
        self.assertIn(loss, self.doctor())
        old = json.loads((gone / "repository.json").read_text())["id"]
        self.cluster.ok("health", "--retire", f"backups/vault-{old}", store="")
        self.assertNotIn(loss, self.doctor())

    def test_partial_backups_spare_the_last_one_with_the_store(self) -> None:
        self.cluster.ok("store", "create", "shop", "--timeout", "1m")
        whole = self.backup()["id"]
        partial = [self.backup(URL, "--keep", 1, "--without-store", "shop")["id"] for _ in range(2)]
        self.assertEqual(self.ids(), [whole, partial[1]])
        self.check_all()
        done = self.cluster.run("backup", URL, "--keep", 1, "--without-store", "shpo")
        self.assertIn(b"no store 'shpo'", done.stderr)
        self.assertEqual(len(self.ids()), 1)

    def test_credentials_that_cannot_delete_make_backups_and_repeat_none(self) -> None:
        self.s3.hook = lambda request: refusal(403, "AccessDenied") if request.method == "DELETE" else None
        for _ in range(2):
            self.backup()
            self.s3.seconds_ahead += 3600
        schedule = self.cluster.start("backup", URL, "--every", "1h", "--keep", 1)
        until(lambda: "trying again" in schedule.errors())
        self.assertRegex(schedule.errors(), "pruning is not.*again in 3600 s")
        self.assertIn("pruning is not", self.doctor())
        self.assertEqual(len(self.ids()), 3)
        self.s3.hook = lambda _: None
        self.assertEqual(self.cluster.json("offsite", "prune", URL, "--keep", 1)["pruned"], 2)
        self.check_all()

    def test_health_learns_of_backups_that_fail_hang_or_stop(self) -> None:
        self.fails("no-key", "backup", URL, "--key-file", self.folder / "no-key")
        self.assertIn("no-key", self.doctor())
        self.s3.hook = lambda _: refusal(403, "InvalidAccessKeyId")
        self.fails("InvalidAccessKeyId", "backup", URL, "--every", "1h")
        self.assertIn("InvalidAccessKeyId", self.doctor())

        self.s3.hook = lambda request: refusal(503, "SlowDown") if "/data/" in request.key else None
        hung = self.cluster.start("backup", URL, "--every", "1s", AWS_MAX_ATTEMPTS="1000")
        until(lambda: "has never succeeded" in self.doctor() and self.overdue())
        hung.kill()
        self.s3.hook = lambda _: None
        self.backup(URL, "--expect-every", "1h")
        self.assertNotIn(URL, self.doctor())
        self.backup(URL, "--expect-every", "1s")
        until(lambda: "last succeeded" in self.doctor() and self.overdue())

    def test_verify_notices_a_lost_outside_object_that_the_cluster_no_longer_needs(self) -> None:
        self.cluster.start("offsite", "serve", "cold", "s3://vault/cold", store="").line()
        digest = self.put_blob(1000)
        self.cluster.ok("blob", "convert", digest, "--outside", "cold", "--timeout", "1m", store="")
        for _ in range(2):
            self.backup(URL, "--keep", 1)
        self.cluster.ok("blob", "unpin", digest, store="")
        self.assertNotIn(b"not checked", self.cluster.run("verify", URL).stderr)
        self.assertTrue(self.cluster.json("verify", URL)["ok"])
        del self.s3.objects[min(self.s3.objects)]
        self.fails(f"(?s)has lost 1 .*damaged.*{digest}", "verify", URL)
        alone = self.cluster.run("verify", URL, ticket="")
        self.assertEqual((alone.returncode, b"not checked: set ASPEN_TICKET" in alone.stderr), (0, True))

    def test_a_running_cluster_restores_a_store_from_its_own_history(self) -> None:
        self.cluster.ok("store", "create", "shop", "--timeout", "1m")
        self.cluster.ok("kv", "put", "price", "real", store="shop")
        self.backup()
        rehearsal = self.enterContext(Cluster(1, restore_from=URL))
        rehearsal.ok("kv", "put", "price", "test", "--timeout", "1m", store="shop")
        rehearsal.json("backup", URL)
        self.cluster.ok("store", "restore", "shop", "--from", URL, "--as", "copy", "--timeout", "1m", store="")
        self.assertEqual(self.cluster.ok("kv", "get", "price", store="copy").strip(), "real")

    def test_a_restore_downloads_about_what_it_needs(self) -> None:
        def put(prefix: str, store: str = STORE) -> None:
            puts = [{"put": f"{prefix}/{number}", "value": self.random.randbytes(2500).hex()} for number in range(100)]
            self.cluster.ok("kv", "txn", "-", stdin=json.dumps({"then": puts}).encode(), store=store)

        sizes: list[int] = []

        def count(request: Request) -> Answer:
            answer = self.s3.apply(request)
            sizes.append(len(answer.body))
            return answer

        self.cluster.ok("store", "create", "shop", "--timeout", "1m")
        put("order", "shop")
        for increment in range(9):
            put(f"{self.random.random()}")
            self.put_blob(MIB // 2 + increment)
            made = self.backup()
        self.s3.hook = count
        self.enterContext(Cluster(1, restore_from=URL))
        print(f"a restore: {sum(sizes):,} bytes for {made['total_bytes']:,}")
        self.assertLess(sum(sizes), 1.2 * made["total_bytes"])
        sizes.clear()
        self.cluster.ok("store", "restore", "shop", "--from", URL, "--as", "copy", "--timeout", "1m", store="")
        needed = made["total_bytes"] - made["blob_bytes"]  # the default store has the catalogs
        print(f"one store: {sum(sizes):,} bytes for {needed:,}")
        self.assertLess(sum(sizes), 1.2 * needed)


if __name__ == "__main__":
    unittest.main()
