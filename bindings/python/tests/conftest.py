"""What the tests share: an embedded node in both flavours, and three-node clusters of both kinds."""

from __future__ import annotations

import asyncio
import inspect
import signal
from collections.abc import Callable, Coroutine, Generator, Iterator
from pathlib import Path
from typing import Any

import aspen
import in_store
import pytest
from aspen import aio
from aspen._base import _defaults
from aspen._base._handles import AsyncHandle
from cluster import Cluster, InProcessCluster, ProcessCluster, aspen_binary

# As in scripts/running/default_signals.py: a child would inherit a blocked or ignored signal, but not a handler.
signal.pthread_sigmask(signal.SIG_SETMASK, [])
for number in signal.valid_signals() - {signal.SIGPIPE, signal.SIGXFSZ}:
    if signal.getsignal(number) == signal.SIG_IGN:
        signal.signal(number, signal.default_int_handler if number == signal.SIGINT else lambda *_: None)

ADAPTED = (aio.Node, aio.KeyValue, aio.Batch, aio.Blobs, aio.Branch, aio.Group, aio.Mesh, aio.Daemons, AsyncHandle)
ADAPTED += (aio.Job, aio.Jobs, aio.Wasm, aio.Admin)
ADAPTED += (aio.Actors, aio.QueueItem, aio.Registry, aio.Plugins, aio.Secrets, aio.Docs, aio.Document)
ADAPTED += (aio.Store, aio.Partitions, aio.PartitionedQueue)


class Blocking:
    """An asyncio object with its calls awaited, so that one test covers both flavours."""

    def __init__(self, inner: Any, runner: asyncio.Runner) -> None:
        self._inner = inner
        self._runner = runner

    def __getattr__(self, name: str) -> Any:
        return self._adapt(getattr(self._inner, name))

    def __enter__(self) -> Any:
        return self._adapt(self._runner.run(self._inner.__aenter__()))

    def __exit__(self, *how: Any) -> None:
        self._runner.run(self._inner.__aexit__(*how))

    def __iter__(self) -> Any:
        return self

    def __next__(self) -> Any:
        try:
            return self._runner.run(anext(self._inner))
        except StopAsyncIteration:
            raise StopIteration from None

    def _adapt(self, value: Any) -> Any:
        if isinstance(value, Coroutine):
            return self._adapt(self._runner.run(value))
        if isinstance(value, aio.Items):
            return iter(self._runner.run(collect(value)))
        if isinstance(value, ADAPTED):
            return Blocking(value, self._runner)
        if inspect.ismethod(value):
            return lambda *args, **kwargs: self._adapt(value(*args, **kwargs))
        return value


async def collect(items: aio.Items[Any]) -> list[Any]:
    return [item async for item in items]


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    for item in items if in_store.STORE else ():
        if reason := in_store.skip_reason(item.nodeid):
            item.add_marker(pytest.mark.skip(reason=f"in a named store: {reason}"))


def pytest_runtest_setup(item: pytest.Function) -> None:
    if in_store.STORE:
        in_store.source = in_store.source_of(item.function)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call() -> Generator[None, None, None]:
    """Checks the decoys before the fixtures end their nodes."""
    try:
        yield
    finally:
        changes = in_store.check()
    assert not changes, "the default store was used"


@pytest.fixture(params=["blocking", "asyncio"])
def node(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Any]:
    """An embedded node; through `aspen.aio` it is used from a loop that is idle between calls."""
    directory = tmp_path / "node"
    if request.param == "blocking":
        with aspen.open(directory) as opened:
            yield opened
        return
    with asyncio.Runner() as runner:
        adapted = Blocking(runner.run(aio.open(directory)), runner)
        yield adapted
        adapted.close()


@pytest.fixture
def embedded(tmp_path: Path) -> Iterator[aspen.Node]:
    with aspen.open(tmp_path / "node") as opened:
        yield opened


@pytest.fixture
def warned(caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch) -> Callable[[], list[str]]:
    """Returns the warnings so far, as in a new process."""
    monkeypatch.setattr(_defaults, "_warned", {})
    return lambda: [record.getMessage() for record in caplog.records if record.levelname == "WARNING"]


@pytest.fixture(params=["processes", "in-process"])
def cluster(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Cluster]:
    """Three members and a client; the members are `aspen node` processes, or nodes of this one."""
    if request.param == "in-process":
        with InProcessCluster(tmp_path) as running:
            yield running
        return
    binary = aspen_binary()
    if binary is None:
        pytest.skip("no aspen command: build it, or name it in ASPEN_BIN")
    with ProcessCluster(tmp_path, binary) as running:
        yield running


@pytest.fixture(params=["one member", "leaving after every turn", "three members"])
def host(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[aspen.Node]:
    """A node on which to run workflows."""
    monkeypatch.setenv("ASPEN_REPLAY_ALWAYS", str(int(request.param.startswith("leaving"))))
    if request.param == "three members":
        with (
            InProcessCluster(tmp_path) as members,
            aspen.connect(members.ticket) as client,
        ):
            yield client
    else:
        with aspen.open(tmp_path) as opened:
            yield opened
