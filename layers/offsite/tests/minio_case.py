"""Tests on a real S3 server."""

import os

from minio_server import MinioServer
from offsite_case import OffsiteCase


class MinioCase(OffsiteCase):
    def setUp(self) -> None:
        super().setUp()
        self.server = MinioServer(self.folder)
        self.bucket = self.server.bucket
        os.environ["AWS_ENDPOINT_URL"] = self.server.url
        self.server.start()
        self.addCleanup(self.server.kill)
