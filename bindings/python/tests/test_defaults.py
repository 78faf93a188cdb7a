"""Which release's defaults a program gets, and what they change for its workflows."""

import asyncio
import inspect
import itertools
import json
import os
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

import aspen
import pytest
from aspen import aio
from aspen._base._defaults import defaults_of
from flow_support import events, run, wait_parked
from support import WAIT, wait_until

TABLE = json.loads(Path(os.environ["ASPEN_FIXTURES"], "defaults.json").read_text())


def is_paused(job):
    wait_until(lambda: (info := job.info()).state == "succeeded" or info.error.startswith("paused"))
    return job.info().state != "succeeded"


def test_the_table():
    for row in TABLE["releases"]:
        assert {"release": row["release"], **defaults_of(row["release"])._asdict()} == row
    assert defaults_of("")._asdict() == TABLE["none"]


@pytest.mark.parametrize("release", [*TABLE["unknown"], 0.4])
def test_an_unknown_release_is_refused(release, tmp_path):
    with pytest.raises(aspen.InvalidArgument, match="'0.2', '0.3', '0.4'"):
        aspen.open(tmp_path, defaults=release)
    with pytest.raises(aspen.InvalidArgument, match="'0.2', '0.3', '0.4'"):
        aspen.App(defaults=release)


def test_an_unknown_value_is_refused(embedded, tmp_path, monkeypatch):
    with pytest.raises(aspen.InvalidArgument, match="'fields', 'attributes'"):
        aspen.actor("kind", actor_state="all")
    with pytest.raises(aspen.InvalidArgument, match="'names', 'all'"):
        embedded.jobs.workflow("kind", print, replay_checks="none")
    monkeypatch.setenv("ASPEN_DEFAULTS", "latest")
    with pytest.raises(aspen.InvalidArgument, match="ASPEN_DEFAULTS"):
        aspen.open(tmp_path / "other")


@pytest.mark.parametrize(
    ("option", "of_app", "of_node", "variable", "refuses"),
    [
        (None, None, None, " ", False),
        (None, None, None, " 0.4\n", True),
        (None, None, "0.2", "0.4", False),
        (None, None, "0.4", "", True),
        (None, "0.4", "0.2", "", True),
        ("warn", "0.4", "0.4", "0.4", False),
    ],
)
def test_the_nearest_statement_decides(option, of_app, of_node, variable, refuses, tmp_path, monkeypatch):
    monkeypatch.setenv("ASPEN_DEFAULTS", variable)
    app = aspen.App(defaults=of_app, store="named")

    @app.actor
    @aspen.actor("pair", lossy_values=option)
    class Pair:
        def set(self):
            self.pair = 1, 2

    with aspen.open(tmp_path, defaults=of_node) as node:
        node.create_store("named")
        with app.start(node), ThreadPoolExecutor() as pool:
            assert ("tuple" in str(pool.submit(app.store.actors.get(Pair, "a").set).exception())) == refuses


@pytest.mark.parametrize(
    ("release", "strict", "pauses"), [(None, None, False), ("0.4", None, True), ("0.4", False, False)]
)
def test_strict(release, strict, pauses, tmp_path):
    def renaming(_, flow):
        flow.step(f"step {flow.attempt}", int)
        flow.wait("go")

    with aspen.open(tmp_path, defaults=release) as node, node.jobs.workflow("flow", renaming, strict=strict):
        wait_parked(job := node.jobs.submit("flow"), ("signal", "go"))
        job.signal("go")
        assert is_paused(job) == pauses


@pytest.mark.parametrize(
    ("release", "checks", "pauses"), [(None, None, True), ("0.2", None, False), ("0.4", "names", False)]
)
def test_replay_checks_in_an_app(embedded, release, checks, pauses):
    app, numbers = aspen.App(defaults=release), itertools.count()
    app.workflow("flow", replay_checks=checks)(lambda _, flow: [flow.start("child", next(numbers)), flow.wait("go")])
    with app.start(embedded):
        wait_parked(job := app.store.jobs.submit("flow"), ("signal", "go"))
        job.signal("go")
        assert is_paused(job) == pauses


@pytest.mark.parametrize(("release", "option", "recorded"), [(None, None, 1), ("0.2", None, 0), (None, "local", 0)])
def test_asyncio_sleep(release, option, recorded, tmp_path, warned):
    async def nap(_, flow):
        await asyncio.sleep(1)

    with aspen.open(tmp_path, defaults=release) as node:
        with node.jobs.workflow("nap", nap, strict=True, asyncio_sleep=option):
            (job := node.jobs.submit("nap")).result(WAIT)
        assert len(events(job, "sleep")) == len(warned()) == recorded


def test_threads_that_share_a_flow_run_their_own_steps(embedded):
    together, own = threading.Barrier(4), threading.local()

    def payroll(_, flow):
        def pay(number):
            own.number = number
            return flow.step(f"pay {number}", lambda: [together.wait(WAIT), own.number][1])

        with ThreadPoolExecutor(4) as pool:
            paid = list(pool.map(pay, range(12)))
        flow.sleep(0.2)
        return paid

    assert run(embedded, payroll) == list(range(12))


def test_the_calls_of_an_async_workflow_count_as_coroutines(embedded):
    async def order(_, flow):
        call = flow.step("pay", int, "5")
        assert inspect.iscoroutine(call) and inspect.getcoroutinestate(call) == inspect.CORO_CREATED
        return await asyncio.create_task(call)

    assert run(embedded, order) == 5
    double = mock.create_autospec(aio.Workflow, instance=True)
    for name in "step sleep parallel wait start join child version continue_as_new".split():
        assert inspect.iscoroutinefunction(getattr(aio.Workflow, name))
        assert isinstance(getattr(double, name), mock.AsyncMock)
