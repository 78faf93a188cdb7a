"""Runs the packages of dist/ inside real host programs. Start it with `make test-hosts`, or with `run` here."""

import json

import pytest
from host_support import COMMAND, started


@pytest.fixture
def ticket(tmp_path_factory, monkeypatch):
    """Of a new cluster with one member. Also in $ASPEN_TICKET."""
    options = "--bootstrap", "--listen", "127.0.0.1:0", "--log", "off"
    with started(COMMAND, "node", "--dir", tmp_path_factory.mktemp("member"), *options) as member:
        ready = next(json.loads(line) for line in member.stdout if line.startswith("{"))
        monkeypatch.setenv("ASPEN_TICKET", ready["ticket"])
        yield ready["ticket"]
