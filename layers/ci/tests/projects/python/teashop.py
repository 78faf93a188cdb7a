"""Answers with its version. The answer to /slow comes in two parts."""

import time
from collections.abc import Iterator
from importlib.metadata import version
from wsgiref.types import StartResponse, WSGIEnvironment

VERSION = version("teashop")


def application(
    environ: WSGIEnvironment, start_response: StartResponse
) -> Iterator[bytes]:
    start_response("200 OK", [("Content-Type", "text/plain")])
    yield f"{VERSION}\n".encode()
    if environ["PATH_INFO"] == "/slow":
        time.sleep(1)
    yield b"end\n"
