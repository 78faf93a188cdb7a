"""The pytest plug-in: the fixture `simulation`, the marker `aspen` and the option `--aspen-seeds`.

This module is outside the package, because aspen chooses its library by whether it has been imported.
"""

from __future__ import annotations

import inspect
import os
import shlex
from collections.abc import Awaitable
from typing import Any, NoReturn

import pytest


class _Placeholder:
    """The fixture's value. Each run of the test gets a Simulation in its place."""

    def __getattr__(self, name: str) -> NoReturn:
        raise AttributeError(f"`simulation.{name}` works only inside the test; call a helper from there, not a fixture")


def pytest_addoption(parser: pytest.Parser) -> None:
    help = "the seeds of simulated tests: 7, 1..200, exhaustive, or from a replay command (default: 1..10)"
    parser.getgroup("aspen").addoption("--aspen-seeds", metavar="SEEDS", help=help)


def pytest_configure(config: pytest.Config) -> None:
    marker = "aspen(seeds, members, busy_max, allow_io, defaults): options of the fixture `simulation`"
    config.addinivalue_line("markers", marker)


def pytest_terminal_summary(terminalreporter: Any) -> None:
    for report in terminalreporter.stats.get("passed", ()):
        if summary := dict(getattr(report, "user_properties", ())).get("aspen_search"):
            terminalreporter.write_line(f"{report.nodeid}: {summary}", yellow="NOT finish" in summary)


@pytest.fixture
def simulation() -> Any:
    """A simulated aspen cluster in virtual time. The `async def` test runs once for each seed."""
    return _Placeholder()


@pytest.hookimpl(tryfirst=True)
def pytest_pyfunc_call(pyfuncitem: pytest.Function) -> bool | None:
    __tracebackhide__ = True
    arguments = {name: pyfuncitem.funcargs[name] for name in pyfuncitem._fixtureinfo.argnames}
    if not isinstance(arguments.get("simulation"), _Placeholder):
        return None
    from aspen.simulation import Simulation, run

    function = inspect.unwrap(pyfuncitem.obj, stop=inspect.iscoroutinefunction)  # pytest-asyncio wraps it
    if not inspect.iscoroutinefunction(function):
        pytest.fail("a test that uses the fixture `simulation` must be `async def`", pytrace=False)

    def test(one: Simulation) -> Awaitable[object]:
        called: Awaitable[object] = function(**{**arguments, "simulation": one})
        return called

    options: dict[str, Any] = {}
    for marker in reversed(list(pyfuncitem.iter_markers("aspen"))):
        options.update(marker.kwargs)
    if seeds := pyfuncitem.config.getoption("aspen_seeds"):
        options["seeds"] = seeds
    name = f"{os.path.relpath(pyfuncitem.path)}::{pyfuncitem.nodeid.partition('::')[2]}"
    hashing = f"PYTHONHASHSEED={shlex.quote(given)} " if (given := os.environ.get("PYTHONHASHSEED")) else ""
    command = f"{hashing}pytest {shlex.quote(name)} --aspen-seeds {{seeds}}"
    if summary := run(test, name=name, command=command, **options):
        pyfuncitem.user_properties.append(("aspen_search", summary))
    return True
