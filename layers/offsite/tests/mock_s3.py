"""An S3 server on loopback with one bucket and short pages. A hook can delay or fail any request.

It checks no signature; the long tests have MinIO for that.
"""

import base64
import contextlib
import hashlib
import re
import ssl
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, unquote, urlsplit
from xml.sax.saxutils import escape

PAGE_OBJECTS = 5


@dataclass
class Request:
    user: str
    method: str
    bucket: str
    key: str
    query: dict[str, str]
    headers: dict[str, str]
    body: bytes


@dataclass
class Answer:
    status: int
    body: bytes = b""
    headers: dict[str, str] = field(default_factory=dict)
    cut_short: bool = False


def refusal(status: int, code: str, more: str = "") -> Answer:
    return Answer(status, f"<Error><Code>{code}</Code><Message>No.</Message>{more}</Error>".encode())


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: "MockS3"

    def handle(self) -> None:
        with contextlib.suppress(OSError):  # clients are killed
            super().handle()

    def answer(self) -> None:
        url, headers = urlsplit(self.path), {name.lower(): value for name, value in self.headers.items()}
        bucket, _, key = unquote(url.path[1:]).partition("/")
        user = re.findall(r"Credential=([^/]*)", headers["authorization"])[0]
        body = self.rfile.read(int(headers.get("content-length", 0)))
        request = Request(user, self.command, bucket, key, dict(parse_qsl(url.query)), headers, body)
        answer = self.server.hook(request) or self.server.apply(request)
        self.send_response(answer.status)
        for name, value in {**answer.headers, "Content-Length": len(answer.body) + answer.cut_short}.items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(answer.body)
        self.close_connection = answer.cut_short

    do_GET = do_PUT = do_DELETE = answer

    def log_message(self, *_: object) -> None:
        pass


class MockS3(ThreadingHTTPServer):
    request_queue_size = 64

    def __init__(self, tls: ssl.SSLContext | None = None) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.server_port}"
        self.objects: dict[str, tuple[bytes, float]] = {}
        self.hook: Callable[[Request], Answer | None] = lambda _: None
        self.seconds_ahead = 0
        self.received_bytes = 0
        self._lock = threading.Lock()
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    def apply(self, request: Request) -> Answer:
        if request.bucket != "vault":
            return refusal(404, "NoSuchBucket")
        with self._lock:
            if request.method == "PUT":
                return self._put(request)
            if request.method == "DELETE":
                self.objects.pop(request.key, None)
                return Answer(204)
            return self._get(request) if request.key else self._list(request.query)

    def _put(self, request: Request) -> Answer:
        if hashlib.sha256(request.body).hexdigest() != request.headers["x-amz-content-sha256"]:
            return refusal(400, "XAmzContentSHA256Mismatch")
        if base64.b64encode(hashlib.md5(request.body).digest()).decode() != request.headers.get("content-md5"):
            return refusal(400, "InvalidRequest")  # as with Object Lock
        if "if-none-match" in request.headers and request.key in self.objects:
            return refusal(412, "PreconditionFailed")
        self.objects[request.key] = request.body, time.time() + self.seconds_ahead
        self.received_bytes += len(request.body)
        return Answer(200)

    def _get(self, request: Request) -> Answer:
        if request.key not in self.objects:
            return refusal(404, "NoSuchKey")
        data = self.objects[request.key][0]
        if "range" not in request.headers:
            return Answer(200, data)
        first, last = map(int, re.findall(r"\d+", request.headers["range"]))
        if not (part := data[first : last + 1]):
            return refusal(416, "InvalidRange")
        return Answer(206, part, {"Content-Range": f"bytes {first}-{first + len(part) - 1}/{len(data)}"})

    def _list(self, query: dict[str, str]) -> Answer:
        after = query.get("continuation-token", "").removeprefix("+&=")
        keys = sorted(key for key in self.objects if key.startswith(query["prefix"]) and key > after)
        more = len(keys) > PAGE_OBJECTS
        xml = f"<IsTruncated>{str(more).lower()}</IsTruncated>"
        if more:
            xml += f"<NextContinuationToken>{escape('+&=' + keys[PAGE_OBJECTS - 1])}</NextContinuationToken>"
        for key in keys[:PAGE_OBJECTS]:
            data, modified = self.objects[key]
            xml += f"<Contents><Key>{escape(key)}</Key><Size>{len(data)}</Size>"
            xml += time.strftime("<LastModified>%FT%T.000Z</LastModified></Contents>", time.gmtime(modified))
        return Answer(200, f"<ListBucketResult>{xml}</ListBucketResult>".encode())
