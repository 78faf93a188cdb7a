"""Every operation that carries data, in bursts of three shapes and in four settings.

Each call completes with the right data, or is beyond a documented limit and is refused at once. Meanwhile the calling
node keeps a lock, and its small writes succeed. The rows are in burst_rows_*.py; burst_support.py shows how to add one.
`make test` runs a sample, which $ASPEN_BURST_SEED chooses, and `make test-long` the whole table.
"""

import asyncio
import itertools
import os
import random
import tomllib
from pathlib import Path

import burst_rows_handled_test  # noqa: F401
import burst_rows_stored_test  # noqa: F401
import pytest
from burst_reasons import REASONS
from burst_settings import SETTINGS, WAIT, nodes_in
from burst_support import MIB, NAME, ROWS, SHAPES, Burst, bystanders, name_of
from conftest import ROOT


def sample() -> list[tuple[str, str, str]]:
    """Eight rows, which take the shapes and the settings in turn."""
    light = sorted(name for name, row in ROWS.items() if not row.heavy)
    names = random.Random(os.environ.get("ASPEN_BURST_SEED", "1")).sample(light, 8)
    return list(zip(names, itertools.cycle(SHAPES), itertools.cycle(SETTINGS)))


async def run_row(name: str, shape: str, setting: str, directory: Path) -> None:
    async with nodes_in(setting, directory) as nodes:
        burst = Burst(nodes, *ROWS[name].dimensions(shape, setting))
        async with asyncio.timeout(2 * WAIT), bystanders(nodes.node):
            await ROWS[name].run(burst)
        if nodes.link_bytes:
            assert nodes.link_bytes() >= len(burst.numbers) * burst.size, "the data did not take the slow link"


@pytest.mark.long
@pytest.mark.parametrize(("name", "shape", "setting"), list(itertools.product(ROWS, SHAPES, SETTINGS)))
def test_table(name: str, shape: str, setting: str, tmp_path: Path) -> None:
    asyncio.run(run_row(name, shape, setting, tmp_path))


@pytest.mark.parametrize(("name", "shape", "setting"), sample())
def test_sample(name: str, shape: str, setting: str, tmp_path: Path) -> None:
    asyncio.run(run_row(name, shape, setting, tmp_path))


def test_every_operation_has_a_row_or_a_reason() -> None:
    files = (ROOT / "capi/api").glob("*.toml")
    declared = {name for file in files for name in tomllib.loads(file.read_text()).get("operations", {})}
    covered = {name for row in ROWS.values() for name in row.operations}
    excused = {name for names in REASONS.values() for name in names.split()}
    assert not declared - covered - excused, "add a row to burst_rows_*.py, or a reason to burst_reasons.py"
    assert not (covered | excused) - declared, "these operations do not exist"
    assert not covered & excused, "these operations have a row and need no reason"


@pytest.mark.long
@pytest.mark.parametrize("large", ["put", "get"])
@pytest.mark.parametrize("small", ["put", "get"])
def test_a_small_request_gets_past_large_ones(small: str, large: str, tmp_path: Path) -> None:
    async def run() -> None:
        async with nodes_in("slow_link", tmp_path) as nodes:

            def request(how: str, key: str, value: bytes):
                kv = nodes.node.kv
                return kv.put(key, value, timeout=WAIT) if how == "put" else kv.get(key, timeout=WAIT)

            await request("put", NAME, bytes(MIB))
            burst = [asyncio.create_task(request(large, NAME, bytes(MIB))) for _ in range(48)]
            await asyncio.wait(burst, return_when=asyncio.FIRST_COMPLETED)
            await request(small, name_of(0), b"x")
            passed = sum(not each.done() for each in burst)
            await asyncio.gather(*burst)
            assert passed >= len(burst) // 2

    asyncio.run(run())
