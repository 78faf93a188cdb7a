"""Producers of logs and buses that restart lose nothing silently."""

from pathlib import Path

import aspen
import pytest
from test_message_losses import reports


def test_each_producer_that_is_skipped_is_reported(tmp_path: Path) -> None:
    source = """
        for data, sequence in ("old", 1), ("old", 2), ("new", 1), ("new", 1):
            for producer in "ab":
                client.event_log("l").append(data, producer=producer, sequence=sequence, changed_resend="skip")
    """
    errors = reports(tmp_path, source)
    assert errors.count('producer "a"') == errors.count('producer "b"') == 1


def test_a_forgotten_producer_is_reported(tmp_path: Path) -> None:
    source = """
        log = node.event_log("l")
        log.configure(durability="memory")
        for number in range(4097):
            log.append("x", producer=f"p{number}", sequence=1)
        assert "producers of a log" in str(node.diagnose())
    """
    errors = reports(tmp_path, source)
    assert 'first "p0"' in errors and "remembers only 4096 producers" in errors


@pytest.mark.parametrize("shards", [1, 3])
def test_a_bus_tells_a_replay_from_new_events(tmp_path: Path, shards: int) -> None:
    with aspen.open(tmp_path / "data", defaults="0.4") as node:

        def run(nonce: str, events: range, sequence: int = 1) -> int:
            with node.bus("b", url="log://", shards=shards, nonce_file=tmp_path / nonce) as bus:
                bus.emit_batch(list(events), sequence=sequence)
                bus.flush()
                return bus.statistics().stored

        for count in 10, 20, 30:
            assert run("a", range(count)) == run("b", range(100, 100 + count)) == 10
        with pytest.raises(aspen.AlreadyExists, match="new nonce file"):
            run("a", range(200, 240))
        assert run("a", range(15, 40), sequence=16) == 10


@pytest.mark.parametrize(
    ("options", "second", "expected"),
    [
        ("url='log://'", 1, ""),
        ("url='log://'", 2, "differ from the originals"),
        ("url='memory://'", 2, "cannot compare"),
    ],
)
def test_a_bus_reports_what_it_skips(tmp_path: Path, options: str, second: int, expected: str) -> None:
    source = f"""
        older = aspen.connect(node.ticket(), defaults="0.3")
        for event in 1, {second}:
            with older.bus("b", {options}, nonce_file={str(tmp_path / "nonce")!r}) as bus:
                bus.emit(event, sequence=1)
                bus.flush()
    """
    errors = reports(tmp_path / "data", source)
    assert expected in errors if expected else errors == ""
