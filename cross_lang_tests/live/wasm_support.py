"""Starts `aspen wasm host` processes for the tests of guests."""

import json
import os
import subprocess
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from typing import Any

import aspen
import pytest
from running.demo_support import ASPEN

ALLOW = [f"{name}:app/" for name in ("kv-read", "kv-write", "publish", "coordinate", "blob-read", "blob-write")]
ALLOW += ["call:upper", "job:app/", "log-read:app/", "log-write:app/"]


class Host(subprocess.Popen[bytes]):
    id: str
    """Of its node."""


@contextmanager
def host_starter(ticket: str) -> Iterator[Callable[..., Host]]:
    """Yields a function that starts a host with more flags. All are killed at the end."""
    environment = {**os.environ, "ASPEN_TICKET": ticket}
    if "ASPEN_HOST_PRELOAD" in environment:  # scripts/sanitize
        environment["LD_PRELOAD"] = environment["ASPEN_HOST_PRELOAD"]
    with ExitStack() as stack:

        def start(*flags: object) -> Host:
            command = [ASPEN, "wasm", "host", "-o", "json", "--timeout", "60s", *map(str, flags)]
            command += [f"--allow={entry}" for entry in ALLOW]
            host = stack.enter_context(Host(command, stdout=subprocess.PIPE, env=environment))
            stack.callback(host.kill)
            assert host.stdout
            host.id = json.loads(host.stdout.readline())["node"]
            return host

        yield start


def failure(function: Callable[..., object], *arguments: Any, **options: Any) -> str:
    with pytest.raises(aspen.RemoteError) as caught:
        function(*arguments, **options)
    return str(caught.value)
