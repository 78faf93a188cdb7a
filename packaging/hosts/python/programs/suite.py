"""A user's tests, which share one node and have an event loop each."""

import asyncio

import pytest
from aspen import aio


@pytest.fixture(scope="session")
def node():
    opened = asyncio.run(aio.connect())
    yield opened
    asyncio.run(opened.close())


@pytest.mark.parametrize("name", "abcdef")
async def test_echo(node, name):
    async with node.serve(name, {"echo": lambda request: request}):
        assert await node.call(f"{name}.echo", 1) == 1
