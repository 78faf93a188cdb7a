"""What the tests of this layer share. They never see the user's AWS settings."""

import hashlib
import json
import os
import random
import subprocess
import unittest
from pathlib import Path
from typing import Any
from unittest import mock

from layer_case import Cluster
from mock_s3 import MockS3

URL = "s3://vault/prod"
MARKER = b"a-value-that-must-stay-secret"


class Refused(Exception):
    """An error line of `aspen offsite source`."""


class OffsiteCase(unittest.TestCase):
    members = 1

    def setUp(self) -> None:
        self.cluster = self.enterContext(Cluster(self.members))
        self.s3 = self.enterContext(MockS3())
        self.random = random.Random(70)
        self.folder = self.cluster.folder
        kept = {name: value for name, value in os.environ.items() if not name.startswith("AWS_")}
        self.enterContext(mock.patch.dict(os.environ, kept, clear=True))
        os.environ.update(HOME=str(self.folder), no_proxy="*", AWS_ENDPOINT_URL=self.s3.url)
        os.environ.update(AWS_ACCESS_KEY_ID="tester", AWS_SECRET_ACCESS_KEY="tester/secret+1")
        self.key = "--key-file", self.file("key", self.random.randbytes(32).hex().encode() + b"\n")

    def file(self, name: str, content: bytes) -> Path:
        path = self.folder / name
        path.parent.mkdir(exist_ok=True)
        path.write_bytes(content)
        return path

    def put_blob(self, size: int) -> str:
        return self.cluster.ok("blob", "put", stdin=MARKER + self.random.randbytes(size), store="").strip()

    def backup(self, location: object = URL, *options: object) -> Any:
        return self.cluster.json("offsite", "backup", location, *options)

    def backups(self, location: object = URL, *options: object) -> Any:
        return self.cluster.json("offsite", "list", location, *options)["backups"]

    def fails(self, words: str, *arguments: object, **options: Any) -> None:
        done = self.cluster.run(*arguments, **options)
        self.assertIn(done.returncode, (1, 2, 3), done.stderr)
        self.assertRegex((done.stdout + done.stderr).decode(), words)

    def download(self, location: object = URL, *options: object) -> dict[str, bytes]:
        """A backup's files, checked against the hashes in the engine's manifest."""
        command = [self.cluster.aspen, "offsite", "source", str(location), *map(str, options)]
        pipe = subprocess.PIPE
        with subprocess.Popen(command, stdin=pipe, stdout=pipe, env=self.cluster.environment()) as source:

            def ask(request: str) -> bytes:
                assert source.stdin and source.stdout
                os.write(source.stdin.fileno(), request.encode() + b"\n")
                word, rest = source.stdout.readline().decode().split(" ", 1)
                if word != "ok":
                    raise Refused(rest)
                return source.stdout.read(int(rest))

            sizes = {name: int(size) for size, name in map(str.split, ask("list").decode().splitlines())}
            files = {name: ask(f"get {name}") for name in sizes}
        self.assertEqual({name: len(content) for name, content in files.items()}, sizes)
        for file in json.loads(files["manifest.json"])["files"]:
            self.assertEqual(hashlib.blake2b(files[file["name"]], digest_size=32).hexdigest(), file["blake2b"])
        return files

    def check_all(self, location: object = URL, *options: object) -> None:
        backups = self.backups(location, *options)
        self.assertTrue(backups)
        for backup in backups:
            self.download(backup["location"], *options)
