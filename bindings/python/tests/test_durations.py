"""Every duration that a program passes may be a timedelta."""

import dataclasses
import inspect
import typing
from collections.abc import Callable, Iterator
from datetime import datetime, timedelta
from fractions import Fraction
from pathlib import Path
from typing import Any

import aspen
import pytest
from aspen import aio, simulation
from support import WAIT

SHORT, LONG, ZERO = timedelta(milliseconds=5), timedelta(seconds=WAIT), timedelta()

#: The parameters that take a float which is no duration.
OTHER_NUMBERS = {"rate", "percent"}
#: The dataclasses that a program makes itself. The others are results.
INPUTS = (aspen.NodeOptions, aspen.Child, aspen.Supervisor, aspen.StepPolicy)


def parts(hint: Any) -> Iterator[Any]:
    yield hint
    for argument in typing.get_args(hint):
        yield from parts(argument)


def public_functions() -> Iterator[Any]:
    for module in aspen, aio, simulation:
        for thing in (getattr(module, name) for name in module.__all__):
            if inspect.isfunction(thing):
                yield thing
            elif inspect.isclass(thing):
                for name, method in inspect.getmembers(thing, inspect.isfunction):
                    if not name.startswith("_") or (name == "__init__" and not dataclasses.is_dataclass(thing)):
                        yield from (method, *typing.get_overloads(method))


def parameters() -> Iterator[tuple[str, str, Any]]:
    """The owner, the name and the type of each, including the keys of a TypedDict of options."""
    for owner in (*public_functions(), *INPUTS):
        for name, hint in typing.get_type_hints(owner).items():
            if name != "return":
                yield owner.__qualname__, name, hint
                for options in filter(typing.is_typeddict, parts(hint)):
                    yield from ((options.__name__, *item) for item in typing.get_type_hints(options).items())


def test_every_parameter_of_seconds_takes_a_timedelta() -> None:
    numbers = {(owner, name): set(map(str, parts(hint))) for owner, name, hint in parameters() if float in parts(hint)}
    assert {("KeyValue.put", "ttl"), ("CallOptions", "hedge_after"), ("App.start", "grace")} <= numbers.keys()
    # With `datetime` the float is a time, and with `bytes` an item of a key.
    lacking = [key for key, kinds in numbers.items() if kinds.isdisjoint(map(str, (timedelta, datetime, bytes)))]
    assert [(owner, name) for owner, name in lacking if name not in OTHER_NUMBERS] == []


@pytest.mark.parametrize("ttl", [90, 90.0, Fraction(90), timedelta(minutes=1.5)])
def test_every_form_means_the_same(embedded: aspen.Node, ttl: Any) -> None:
    with embedded.kv.grant(ttl, timeout=LONG) as lease:
        assert lease.info().ttl == 90


@pytest.mark.parametrize(
    ("option", "call"),
    [
        ("timeout", lambda node, wrong: node.kv.get("key", timeout=wrong)),
        ("timeout", lambda node, wrong: node.publish("news", b"", timeout=wrong)),
        ("ttl", lambda node, wrong: node.kv.put("key", "", ttl=wrong)),
        ("delay", lambda node, wrong: node.queue("queue").put(b"", delay=wrong)),
        ("backoff", lambda node, wrong: node.jobs.submit("kind", None, backoff=wrong)),
        ("backoff", lambda _node, wrong: aspen.StepPolicy(backoff=wrong)),
        ("grace", lambda node, wrong: aspen.App().start(node, grace=wrong)),
    ],
)
def test_an_error_names_the_option(embedded: aspen.Node, option: str, call: Callable[[Any, object], object]) -> None:
    with pytest.raises(TypeError, match=f"^{option} is str; it must be a number of seconds or a timedelta"):
        call(embedded, "5s")
    with pytest.raises(aspen.InvalidArgument, match=f"^{option} is -1.0"):
        call(embedded, timedelta(seconds=-1))


def test_a_reader_waits_for_a_timedelta(node: Any) -> None:
    with node.subscribe("news") as news:
        with pytest.raises(aspen.DeadlineExceeded, match=r"within 0\.005 s"):
            news.next(SHORT)
        node.publish("news", b"one", timeout=LONG)
        assert news.next(LONG).data == b"one"


def test_a_watch_waits_for_a_timedelta(embedded: aspen.Node) -> None:
    with embedded.kv.watch("key") as changes, pytest.raises(aspen.DeadlineExceeded, match=r"within 0\.005 s"):
        changes.next(timeout=SHORT)


def test_zero_means_at_once(embedded: aspen.Node) -> None:
    queue = embedded.queue("queue", backoff=LONG * 10)
    queue.put(b"one", delay=ZERO)
    queue.take(visibility=LONG, timeout=LONG).nack(delay=ZERO)
    assert queue.take(timeout=LONG).data == b"one"


def test_handlers_wait_for_a_timedelta(embedded: aspen.Node) -> None:
    with embedded.serve("service", {"wait": lambda _: aspen.current_call().wait_cancelled(SHORT)}, grace=LONG):
        assert embedded.call("service.wait", None, timeout=LONG, attempt_timeout=LONG, backoff=SHORT) is False
    with embedded.jobs.worker("kind", lambda _: aspen.current_job().wait_cancelled(SHORT), lease=LONG) as worker:
        assert embedded.jobs.submit("kind", None, delay=SHORT, attempt_timeout=LONG).result(LONG) is False
        assert worker.wait(SHORT) is False
        assert worker.drain(LONG) == 0


def test_an_app_waits_for_a_timedelta(embedded: aspen.Node) -> None:
    app = aspen.App()
    app.consumer("queue", visibility=LONG)(lambda _item: None)
    with app.start(embedded, grace=LONG):
        assert app.wait(SHORT) is False


def test_an_actor_sets_a_timer_in_the_past(embedded: aspen.Node) -> None:
    @aspen.actor("alarm", method_timeout=LONG, retry_for=ZERO)
    class Alarm:
        def set(self) -> None:
            aspen.current_actor().set_timer("ring", -SHORT, every=LONG)

        def ring(self) -> None:
            embedded.publish("rung", b"now")

    with embedded.subscribe("rung") as rung, embedded.actors.register(Alarm):
        embedded.actors.get(Alarm, "ada").set()
        assert rung.next(LONG).data == b"now"


def test_the_options_of_a_node_take_a_timedelta(tmp_path: Path) -> None:
    with aspen.open(tmp_path, options=aspen.NodeOptions(history=LONG)) as node:
        node.kv.put("key", "value", ttl=LONG)
        assert node.kv.get("key", stale=True, staleness=LONG).value == b"value"
