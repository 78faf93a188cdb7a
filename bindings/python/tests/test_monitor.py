import logging
import os
import time

import pytest
from support import wait_until

import aspen


def test_an_embedded_node_reports_on_itself(node):
    assert node.health() == aspen.Health("healthy", [])
    node.check_ready()
    assert {finding.check: finding.verdict for finding in node.diagnose()}["quorum"] == "ok"
    node.publish("news", b"x")
    for of in ("self", "members", node.id):
        assert f'aspen_channels_published_total{{node_id="{node.id[:8]}"}} 1\n' in node.metrics(of=of)
    assert node.metrics("peers") == ""
    with pytest.raises(aspen.InvalidArgument, match="self, members, peers"):
        node.metrics("everyone")


def test_the_log_reaches_logging(tmp_path, caplog):
    caplog.set_level(logging.INFO, "aspen")
    began = time.time()
    aspen.log_to_logging()
    try:
        aspen.open(tmp_path / "data").close()
        wait_until(lambda: "leads" in caplog.text)
    finally:
        aspen.log_to_logging("off")
    record = next(record for record in caplog.records if "leads" in record.message)
    assert (record.name, record.levelname) == ("aspen", "INFO")
    assert began <= record.created <= time.time()
    with pytest.raises(aspen.InvalidArgument):
        aspen.log_to_logging("loud")


def test_a_full_log_pipe_drops_lines_and_says_so(tmp_path):
    with open(aspen._native.log_pipe(1), "rb") as pipe:
        writer = os.open(f"/proc/self/fd/{pipe.fileno()}", os.O_WRONLY | os.O_NONBLOCK)
        filled = os.write(writer, bytes(2 << 20))
        os.close(writer)
        aspen.open(tmp_path / "data").close()
        pipe.read(filled)
        aspen.open(tmp_path / "data").close()
        aspen.log_to_stderr("off")
        assert pipe.readline().endswith(b" log lines were dropped\n")
        assert b"leads" in pipe.read()
