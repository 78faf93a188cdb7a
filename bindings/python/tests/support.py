"""Helpers for the mesh, channel, RPC and daemon tests."""

import contextlib
import json
import os
import subprocess
import sys
import textwrap
import time
from pathlib import Path

import aspen
import in_store

WAIT = 30


class Counter(aspen.Daemon):
    total = 0

    def process(self, event):
        self.total += int(event.data)
        return str(self.total)

    def snapshot(self):
        return str(self.total)

    def restore(self, state):
        self.total = int(state)


def rows(module, name):
    directory = os.environ.get("ASPEN_FIXTURES") or Path(__file__).parents[3] / "cross_lang_tests/fixtures"
    found = json.loads(Path(directory, f"{module}.json").read_bytes())[name]
    assert found
    return found


def error_code(function, *args, **kwargs):
    try:
        function(*args, **kwargs)
    except aspen.AspenError as error:
        return error.code
    return None


def unknown_number(node):
    """The number of no lease and no job. Each store has its own range of them."""
    return node.kv.batch().get("any").apply().revision + 12345


def short(job_id):
    """KIND/1 for a kind's first job, also in a named store, whose numbers begin at a multiple of 2^32."""
    kind, _, number = job_id.rpartition("/")
    return f"{kind}/{int(number) % 2**32}"


def wait_until(condition):
    deadline = time.monotonic() + WAIT
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.01)


@contextlib.contextmanager
def program(source, ticket):
    """Runs Python source in another process, and kills that process at the end of the block."""
    with subprocess.Popen(
        [sys.executable, "-u", "-c", in_store.preamble() + textwrap.dedent(source)],
        cwd=Path(__file__).parent,
        env={**os.environ, "ASPEN_TICKET": ticket},
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    ) as process:
        try:
            yield process
        finally:
            process.kill()
