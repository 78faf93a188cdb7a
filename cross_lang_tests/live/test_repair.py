"""`aspen node --repair` after a bit flip in the journal."""

import subprocess
import time
from pathlib import Path

import aspen
import pytest
from running.demo_support import ASPEN


def damage(member, text):
    member.kill()
    segments = [path for path in Path(member.directory, "journal").iterdir() if text in path.read_bytes()]
    with segments[0].open("r+b") as file:
        file.seek(segments[0].read_bytes().index(text))
        file.write(bytes([text[0] ^ 1]))


def refusal(member, *flags):
    command = [ASPEN, "node", "--dir", member.directory, "--listen", member.listen, *flags]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 1 and "CORRUPT" in done.stderr
    return done.stderr


@pytest.mark.parametrize("index", [0, 1])
def test_a_member_with_a_damaged_journal_rejoins(own_cluster, tmp_path, index):
    cluster = own_cluster
    member, ticket_file = cluster.nodes[index], tmp_path / "ticket"
    member.kill()
    member.start(["--ticket-file", str(ticket_file)])
    records = [f"record {number:03}".encode() for number in range(100)]
    with aspen.connect(cluster.ticket) as node, node.event_log("orders") as log:
        for record in records:
            log.append(record, timeout=60)
        deadline = time.monotonic() + 60
        while not any(records[-1] in path.read_bytes() for path in Path(member.directory, "journal").iterdir()):
            assert time.monotonic() < deadline
            time.sleep(0.1)
        damage(member, records[10])
        refusal(member)
        assert "--repair needs --join" in refusal(member, "--repair")
        assert not Path(member.directory, "damaged").exists()

        member.start(["--repair", "--ticket-file", str(ticket_file)])
        assert Path(member.directory, "damaged", "journal").is_dir()
        deadline = time.monotonic() + 60
        while (health := node.health()).state != "healthy":
            assert time.monotonic() < deadline, health.problems
        cluster.nodes[2].kill()
        assert log.append(b"needs the repaired member", timeout=60) == len(records)
        assert [record.data for record in log.read(timeout=60)][:-1] == records
