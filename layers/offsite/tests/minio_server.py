"""A real S3 server on loopback, with the bucket `vault`. It takes its root user from the AWS_* variables."""

import os
import socket
import subprocess
import time
import urllib.request
from pathlib import Path

MINIO = Path(__file__).resolve().parents[3] / "build/judges/minio/bin/minio"
SECONDS_MAX = 120


class MinioServer:
    def __init__(self, folder: Path) -> None:
        assert MINIO.exists(), "run `scripts/setup --long`"
        with socket.create_server(("127.0.0.1", 0)) as probe:
            self.address = f"127.0.0.1:{probe.getsockname()[1]}"
        self.url, self.folder, self.bucket = (f"http://{self.address}", folder, folder / "minio/vault")
        self.user, self.password = (os.environ["AWS_ACCESS_KEY_ID"], os.environ["AWS_SECRET_ACCESS_KEY"])
        self.bucket.mkdir(parents=True)

    def start(self) -> None:
        variables = {
            "HOME": str(self.folder),
            "PATH": os.environ["PATH"],
            "MINIO_UPDATE": "off",
            "MINIO_BROWSER": "off",
            "MINIO_ROOT_USER": self.user,
            "MINIO_ROOT_PASSWORD": self.password,
        }
        command = [str(MINIO), "server", "--quiet", "--address", self.address, str(self.bucket.parent)]
        with (self.folder / "minio.log").open("ab") as log:
            self.process = subprocess.Popen(command, env=variables, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        deadline = time.monotonic() + SECONDS_MAX
        while not self.is_ready():
            assert time.monotonic() < deadline and self.process.poll() is None, "MinIO does not start"
            time.sleep(0.1)

    def is_ready(self) -> bool:
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            direct.open(f"{self.url}/minio/health/cluster", timeout=SECONDS_MAX).close()
        except OSError:
            return False
        return True

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def request(self, method: str, path: str, *headers: str, body: bytes = b"") -> str:
        """The answer's body, also of an error."""
        command = ["curl", "-sS", "--noproxy", "*", "--aws-sigv4", "aws:amz:us-east-1:s3", "-X", method]
        command += ["--user", f"{self.user}:{self.password}", "--data-binary", "@-", f"{self.url}/{path}"]
        for header in ("x-amz-content-sha256: UNSIGNED-PAYLOAD", "Content-Type: application/xml", *headers):
            command += ["-H", header]
        return subprocess.check_output(command, input=body, timeout=SECONDS_MAX).decode()
