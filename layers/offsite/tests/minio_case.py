"""A real S3 server on loopback, with the bucket `vault`."""

import os
import socket
from pathlib import Path
from unittest import mock

from layer_case import Background, until
from offsite_case import OffsiteCase

MINIO = Path(__file__).resolve().parents[3] / "build/judges/minio/bin/minio"


class MinioCase(OffsiteCase):
    def setUp(self) -> None:
        self.assertTrue(MINIO.exists(), "run `scripts/setup --long`")
        super().setUp()
        with socket.create_server(("127.0.0.1", 0)) as probe:
            self.address = f"127.0.0.1:{probe.getsockname()[1]}"
        os.environ["AWS_ENDPOINT_URL"] = f"http://{self.address}"
        self.bucket = self.folder / "minio/vault"
        self.bucket.mkdir(parents=True)
        self.start_server()

    def start_server(self) -> None:
        variables = {
            "HOME": str(self.folder),
            "PATH": os.environ["PATH"],
            "MINIO_UPDATE": "off",
            "MINIO_BROWSER": "off",
            "MINIO_ROOT_USER": os.environ["AWS_ACCESS_KEY_ID"],
            "MINIO_ROOT_PASSWORD": os.environ["AWS_SECRET_ACCESS_KEY"],
        }
        command = [str(MINIO), "server", "--quiet", "--address", self.address, str(self.bucket.parent)]
        self.server = Background(command, variables, self.folder / "minio.log")
        self.addCleanup(self.server.kill)
        with mock.patch.dict(os.environ, AWS_MAX_ATTEMPTS="1"):
            until(lambda: b"no repository" in self.cluster.run("offsite", "list", "s3://vault/none").stderr)
