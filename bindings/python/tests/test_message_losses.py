"""Messages, records and checkpoints are tried again, refused or reported."""

import collections
import contextlib
from collections.abc import Callable
from pathlib import Path
from typing import Any

import aspen
import pytest
from support import WAIT, program, wait_until


def reports(tmp_path: Path, source: str) -> str:
    """The standard error of a program that has a member `node` and a client `client`."""
    start = f"""
        import aspen
        node = aspen.found({str(tmp_path)!r}, listen="127.0.0.1:0")
        client = aspen.connect(node.ticket())
    """
    with program(start.rstrip() + source, "") as process:
        errors: str = process.communicate(timeout=WAIT)[1]
        assert process.returncode == 0, errors
        return errors


def test_a_nack_delivers_the_message_again_until_the_last_attempt(node: Any) -> None:
    with node.subscribe("a", "g", delivery="reliable", attempts_max=2) as subscription:
        node.publish_many("a", ["1", "2"])
        for kind in "live", "redelivered":
            message = subscription.next(timeout=WAIT)
            assert (message.data, message.kind) == (b"1", kind)
            subscription.nack()
        assert subscription.next(timeout=WAIT).data == b"2"
        subscription.ack()
        with pytest.raises(aspen.Unavailable, match="last attempt"):
            node.flush(handled=True)
    with node.subscribe("a") as plain, pytest.raises(aspen.InvalidArgument, match="reliable"):
        plain.nack()


@pytest.mark.parametrize(("release", "rule", "tries"), [("0.3", None, 1), ("0.4", None, 2), ("0.4", "drop", 1)])
def test_an_app_retries_by_its_release(embedded: aspen.Node, release: str, rule: str | None, tries: int) -> None:
    app = aspen.App(defaults=release)
    seen: list[int] = []

    @app.subscriber("a", "g", failed_messages=rule)
    def fail_once(number: int) -> None:
        seen.append(number)
        assert len(seen) > 1

    with app.start(embedded):
        embedded.publish("a", "7")
        embedded.flush(handled=True)
    assert seen == [7] * tries


@pytest.mark.parametrize(
    ("release", "rule", "waits"),
    [(None, None, False), (None, "wait", True), ("0.4", None, True), ("0.4", "skip", False)],
)
def test_a_flush_waits_for_an_empty_group_by_its_release(tmp_path: Path, release: Any, rule: Any, waits: bool) -> None:
    with aspen.open(tmp_path, defaults=release) as node:
        node.publish("other", "")
        with node.subscribe("a", "g", delivery="reliable") as leaving:
            leaving.drain()
            assert list(leaving) == []
        node.publish("a", "kept")
        node.flush()
        with pytest.raises(aspen.DeadlineExceeded, match="has a member") if waits else contextlib.nullcontext():
            node.flush(handled=True, empty_groups=rule, timeout=0.2 if waits else WAIT)
        with node.subscribe("a", "g", delivery="reliable") as restarted:
            assert restarted.next(timeout=WAIT).data == b"kept"
            restarted.ack()
            node.flush(handled=True, empty_groups=rule)


def test_a_flush_refuses_an_unknown_rule(node: Any) -> None:
    with pytest.raises(aspen.InvalidArgument, match="skip.*wait"):
        node.flush(handled=True, empty_groups="fail")


def test_the_end_of_a_renewal_reaches_standard_error(tmp_path: Path) -> None:
    source = """
        import time
        lease = client.kv.grant(2)
        lease.keep()
        time.sleep(2)
        node.close()
        while not lease.lost:
            time.sleep(0.05)
    """
    assert "its keys will be deleted" in reports(tmp_path, source)


def test_new_data_under_an_old_number_can_be_refused(node: Any) -> None:
    log = node.event_log("orders")
    assert [log.append("a", producer="p", sequence=1, changed_resend="refuse") for _ in range(2)] == [0, 0]
    with pytest.raises(aspen.AlreadyExists, match="last_sequence"):
        log.append("b", producer="p", sequence=1, changed_resend="refuse")


@pytest.mark.parametrize("release", ["0.3", "0.4"])
def test_the_release_decides_on_a_changed_resend(tmp_path: Path, release: str) -> None:
    with aspen.open(tmp_path, defaults=release) as node:
        log = node.event_log("orders")
        log.append("a", producer="p", sequence=1)
        with pytest.raises(aspen.AlreadyExists) if release == "0.4" else contextlib.nullcontext():
            assert log.append("b", producer="p", sequence=1) == 0


def test_a_checkpoint_warns_of_a_nested_type(embedded: aspen.Node, warned: Callable[[], list[str]]) -> None:
    log = embedded.event_log("visits")
    log.append("a")
    with log.fold(lambda state, _: None, {"pages": collections.Counter[str]()}, checkpoint="c") as fold:
        fold.checkpoint()
    wait_until(lambda: any("nested Counter" in line for line in warned()))


def test_losses_reach_standard_error(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ASPEN_LIMITS", "retained_mib=1,logs=16")
    source = """
        node.set_channel_policy("d/*", retain=1)
        small = client.subscribe("d/>", queue_messages=1, overflow="drop_newest")
        for number in range(14):
            node.publish(f"d/{number}", bytes(100_000))
        assert client.subscribe("d/*").next().missed == 4
        assert client.subscribe("d/13").next().missed == 0
        for data in "ab":
            client.event_log("l").append(data, producer="p", sequence=1, changed_resend="skip")
        client.event_log("l").fold(lambda *_: 1 / 0, 0, skip_errors=True).state()
        client.bus("private")
        try:
            for number in range(16):
                node.event_log(f"l{number}").append("x")
        except aspen.LimitExceeded as error:
            assert "ASPEN_LIMITS" in str(error) and number == 15
        else:
            raise AssertionError("the setting has no effect")
    """
    errors = reports(tmp_path, source)
    for part in '"d/>" missed', "up to 4 retained", "differ from the originals", "skipped the record", "has no URL":
        assert part in errors


def test_a_program_without_losses_is_silent(tmp_path: Path) -> None:
    source = """
        with client.subscribe("a", "g", delivery="reliable") as subscription:
            node.publish("a", "x")
            subscription.next()
            subscription.ack()
            node.flush(handled=True)
        for _ in range(2):
            client.event_log("l").append("a", producer="p", sequence=1)
        client.event_log("l").fold(lambda total, _: total + 1, 0, checkpoint="c").checkpoint()
        client.bus("private", url="memory://")
    """
    assert reports(tmp_path, source) == ""


def test_a_call_to_all_is_marked_without_a_member(tmp_path: Path) -> None:
    with aspen.found(tmp_path, listen="127.0.0.1:0") as member, aspen.connect(member.ticket()) as client:
        with client.serve("who", {"id": lambda _: 1}):
            assert [reply.maybe_incomplete for reply in client.call_all("who.id")] == [False]
            member.close()
            wait_until(lambda: client.call_all("who.id")[0].maybe_incomplete)
