"""Sharing, encryption, damage, pruning and schedules. usage: repository_test.py ASPEN"""

import json
import signal
import unittest

from layer_case import MIB, Cluster, until
from mock_s3 import refusal
from offsite_case import MARKER, URL, OffsiteCase, Refused
from races import RaceCase


class Repository(OffsiteCase):
    def test_a_second_backup_sends_what_is_new_and_restores(self) -> None:
        self.cluster.ok("kv", "put", "greeting", MARKER.decode())
        self.put_blob(10 * MIB)
        folder = self.folder / "my backups"
        for location in URL, folder.as_uri():
            first = self.backup(location, *self.key)
            digest = self.put_blob(100_000)
            self.assertLess(self.backup(location, *self.key)["sent_bytes"], first["sent_bytes"] / 20)
            self.check_all(location, *self.key)
        stored = [path.read_bytes() for path in folder.rglob("*") if path.is_file()]
        self.assertFalse(any(MARKER in each for each in stored + [data for data, _ in self.s3.objects.values()]))
        for name, content in self.download(f"{folder}/", *self.key).items():
            self.file(f"plain/{name}", content)
        with Cluster(1, restore_from=self.folder / "plain") as restored:
            self.assertEqual(restored.ok("kv", "get", "greeting").strip(), MARKER.decode())
            self.assertIn(MARKER, restored.run("blob", "get", digest, store="").stdout)

    def test_a_new_key_does_not_send_its_store_again(self) -> None:
        self.cluster.ok("store", "create", "named", "--timeout", "1m")
        for store in (), ("--store", "named"):
            puts = [{"put": f"k{number}", "value": self.random.randbytes(4000).hex()} for number in range(100)]
            self.cluster.ok("kv", "txn", "-", *store, stdin=json.dumps({"then": puts}).encode())
            first = self.backup()
            self.cluster.ok("kv", "put", "a", "x" * 20_000, *store)
            self.assertLess(self.backup()["sent_bytes"], first["sent_bytes"] / 10)
        self.check_all()

    def test_only_its_key_opens_it_however_the_key_was_saved(self) -> None:
        self.backup(URL, *self.key)
        self.backup(f"{URL}-plain")
        before, text = dict(self.s3.objects), self.key[1].read_text().strip()
        for content in text.encode(), f" {text}\r\n".encode("utf-8-sig"), f"{text}\r\n".encode("utf-16"):
            self.download(URL, "--key-file", self.file("copy", content))
        self.fails("wrong key", "offsite", "backup", URL, "--key-file", self.file("other", b"\xff\xfe\0\xd8" * 8))
        for command in "backup", "verify":
            self.fails("(?s)wrong key.*--key-file(?!.*ticket)", command, URL, "--key-file", self.folder / "other")
        self.fails("give its key", "offsite", "backup", URL, "--every", "1h")
        self.fails("is not encrypted", "offsite", "backup", f"{URL}-plain", *self.key)
        self.assertEqual(self.s3.objects, before)

    def test_mistakes_are_refused_before_any_effect(self) -> None:
        self.cluster.ok("backup", self.folder / "plain")
        for words, *arguments in [
            ("is not s3://", "gs://vault/a"),
            ("is not s3://", "s3:/vault/a"),
            ("is not s3://", "s3://"),
            ("is not s3://", "s3://vault/../a"),
            ("is not s3://", "file://relative"),
            ("AWS_ENDPOINT_URL", self.s3.url),
            ("parent directory", self.folder / "a/b"),
            ("plain backup", self.folder / "plain"),
            ("stdout", "-"),
            ("without a backup's id", f"{URL}/00000001-20260101T000000Z-00000000"),
            ("only for plain", URL, "--code", "4+2"),
            ("at least 1", URL, "--keep", 0),
            ("at least 1s", URL, "--every", "1ms"),
            ("--key-file", URL, "--key-file", ""),
            ("32 random bytes", URL, "--key-file", self.file("short", b"hunter2")),
        ]:
            with self.subTest(arguments):
                self.fails(words, "offsite", "backup", *arguments, cwd=self.folder)
        self.assertEqual(self.s3.objects, {})

    def test_damage_is_named_and_the_next_backup_is_whole(self) -> None:
        self.put_blob(200_000)
        for options in (), self.key:
            self.s3.objects.clear()
            made, intact = self.backup(URL, *options), dict(self.s3.objects)
            pack = max(intact, key=lambda key: len(intact[key][0]))
            for key in pack, pack.replace(".pack", ".index"), f"prod/backups/{made['id']}":
                data, time = intact[key]
                for damaged in None, data[:-1], bytes([data[0] ^ 1]) + data[1:]:
                    self.s3.objects = intact | {key: (damaged or b"", time)}
                    if not damaged:
                        del self.s3.objects[key]
                    if not key.endswith(".index"):
                        with self.assertRaisesRegex(Refused, f"CORRUPT .*{key} is|NOT_FOUND .*{made['id']}"):
                            self.download(made["location"], *options)
                    self.download(self.backup(URL, *options)["location"], *options)

    def test_damage_in_the_sample_widens_the_check(self) -> None:
        self.put_blob(48 * MIB)
        self.backup()
        for key, (data, time) in list(self.s3.objects.items()):
            if key.endswith(".pack"):
                self.s3.objects[key] = bytes([data[0] ^ 1]) + data[1:], time
        self.backup(URL, "--keep", 1)
        self.check_all()

    def test_a_source_goes_on_after_an_error(self) -> None:
        with self.assertRaisesRegex(Refused, "NOT_FOUND there is no repository"):
            self.download()
        self.backup()
        lines = self.cluster.ok("offsite", "source", URL, stdin=b"put\nget x\nlist\n", ticket="")
        self.assertRegex(lines, r"^error INVALID_ARGUMENT .*\nerror NOT_FOUND .*\nok \d+\n")
        del self.s3.objects["prod/repository.json"]
        self.fails("repository.json is missing", "offsite", "backup", URL, *self.key)

    def test_ctrl_c_ends_a_waiting_upload_and_leaves_no_claim(self) -> None:
        self.s3.hook = lambda request: refusal(503, "SlowDown") if "/data/" in request.key else None
        uploader = self.cluster.start("backup", URL, AWS_MAX_ATTEMPTS="100")
        until(lambda: "sent" in uploader.errors())
        self.assertNotEqual(uploader.end(signal.SIGINT), 0)
        self.assertIn("interrupted", uploader.errors())
        self.assertEqual(list(self.s3.objects), ["prod/repository.json"])

    def test_a_failed_upload_is_resumed(self) -> None:
        self.put_blob(MIB)
        self.s3.hook = lambda request: refusal(403, "AccessDenied") if "/backups/" in request.key else None
        self.fails("AccessDenied", "offsite", "backup", URL)
        self.s3.hook = lambda _: None
        with self.assertRaisesRegex(Refused, "NOT_FOUND .* interrupted"):
            self.download()
        self.cluster.ok("offsite", "prune", URL, "--keep", 1)
        self.assertLess(self.backup()["sent_bytes"], MIB / 5)
        self.check_all()

    def test_space_levels_off_although_each_pack_keeps_a_live_record(self) -> None:
        for _ in range(8):
            self.put_blob(100)
            passing = self.put_blob(MIB)
            self.backup(URL, "--keep", 2)
            self.cluster.ok("blob", "unpin", passing, store="")
            self.cluster.ok("blob", "gc", store="")
        self.assertEqual(len(self.backups()), 2)
        self.assertLess(sum(len(data) for data, _ in self.s3.objects.values()), 4 * MIB)
        self.check_all()

    def test_another_cluster_does_not_push_backups_out(self) -> None:
        ours = self.backup()["id"]
        self.s3.objects["prod/data/notes.txt"] = b"mine", 0
        with Cluster(1) as other:
            theirs = [other.json("offsite", "backup", URL, "--keep", 1)["id"] for _ in range(2)]
        self.assertEqual([each["id"] for each in self.backups()], [ours, theirs[1]])
        self.check_all()
        self.assertEqual(self.cluster.json("offsite", "prune", URL, "--keep", 1)["pruned"], 0)
        self.assertIn("prod/data/notes.txt", self.s3.objects)

    def test_a_schedule_outlasts_an_outage_and_tells_health(self) -> None:
        def doctor() -> bytes:
            return self.cluster.run("doctor", store="").stdout

        self.s3.hook = lambda _: refusal(503, "SlowDown")
        schedule = "--every", "1s", "--keep", 2, "-o", "json"
        uploader = self.cluster.start("offsite", "backup", URL, *schedule, AWS_MAX_ATTEMPTS="1")
        until(lambda: b"SlowDown" in doctor())
        self.s3.hook = lambda _: None
        self.assertIn("id", json.loads(uploader.line()))
        self.assertNotIn(b"SlowDown", doctor())
        self.s3.hook = lambda _: refusal(403, "AccessDenied")
        until(lambda: b"AccessDenied" in doctor())
        self.s3.hook = lambda _: None
        until(lambda: b"AccessDenied" not in doctor())
        self.assertEqual(uploader.end(), 0)
        self.check_all()
        self.backup()
        until(lambda: URL.encode() in doctor())  # overdue, although the last backup had no schedule
        self.backup(URL, "--every", 0)
        self.assertNotIn(URL.encode(), doctor())

    def test_a_store_can_be_left_out(self) -> None:
        self.cluster.ok("store", "create", "scratch", "--timeout", "1m")
        self.assertEqual(self.backup(URL, "--without-store", "scratch")["omitted"][0]["name"], "scratch")
        self.assertEqual(self.backups()[0]["state"], "partial")

    def test_blobs_in_outside_storage_are_not_copied(self) -> None:
        self.cluster.start("offsite", "serve", "cold", "s3://vault/cold", store="").line()
        self.cluster.ok("blob", "convert", self.put_blob(MIB), "--outside", "cold", "--timeout", "1m", store="")
        until(lambda: self.backup()["blob_bytes"] < MIB)

    def test_a_backup_without_its_outside_objects_fails_and_displaces_none(self) -> None:
        self.cluster.start("offsite", "serve", "cold", "s3://vault/cold", store="").line()
        digest, again = self.put_blob(4 * MIB), ("offsite", "backup", URL, "--keep", 1)
        self.cluster.ok("blob", "convert", digest, "--outside", "cold", "--timeout", "1m", store="")
        self.assertEqual(self.backup()["outside_blobs"], 1)
        self.s3.hook = lambda request: refusal(403, "AccessDenied") if request.key.startswith("cold/") else None
        self.fails("could not be checked.*blob serve cold", *again)
        self.s3.hook = lambda _: None
        last = max(key for key in self.s3.objects if key.startswith("cold/"))
        self.s3.objects[last] = b"short", 0
        self.fails(f"{digest}.* has the wrong size", *again)
        del self.s3.objects[last]
        schedule = self.cluster.start(*again, "--every", "1h")
        until(lambda: "trying again" in schedule.errors())
        self.assertRegex(schedule.errors(), "(?s)is missing.*unpin.*again in 3600 s")
        self.assertIn(b"none was pruned", self.cluster.run("doctor", store="").stdout)
        self.cluster.ok("offsite", "prune", URL, "--keep", 1)
        listed = [(each["state"], each["outside_blobs"]) for each in self.backups()]
        self.assertEqual(listed, [("complete", 1)] + 3 * [("unconfirmed", 1)])
        self.assertRegex(self.cluster.run("verify", URL, store="").stderr, b"outside storage for 1 .*some were missing")
        self.cluster.ok("blob", "unpin", digest, store="")
        self.assertEqual(self.cluster.json(*again)["pruned"], 4)


class Races(RaceCase):
    def test_a_sample(self) -> None:
        for at, rival in (5, "replaces"), (18, "replaces"), (20, "evicts"), (32, "is stalled too"):
            self.race(at, rival, killed=False)
        self.race(22, "shares", killed=True)


if __name__ == "__main__":
    unittest.main()
