"""Restate's side of workflow_load.py: the same workflow and actor, and a client of the server's ingress."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from importlib import import_module
from typing import Any

from job_load import report
from ports import free_port

aiohttp, granian, restate = map(import_module, ("aiohttp", "granian.server.embed.asyncio", "restate"))

Post = Callable[[str, object], Awaitable[Any]]  # takes a path and a body


def client(address: str) -> Post:
    connector = aiohttp.TCPConnector(limit=0)
    session = aiohttp.ClientSession(f"http://{address}", connector=connector, raise_for_status=True)

    async def post(path: str, body: object) -> Any:
        async with session.post(path, json=body) as response:
            return await response.json()

    return post


async def until_accepted(post: Post, path: str, body: object) -> Any:
    """The harness limits the wait."""
    while True:
        with suppress(aiohttp.ClientError):
            return await post(path, body)
        await asyncio.sleep(0.2)


def application(step: Callable[[int], Awaitable[int]], steps: int) -> Any:
    async def run(context: Any, number: int) -> int:
        for _ in range(steps):
            number = await context.run_typed("increment", step, number=number)
        return number

    async def add(context: Any, count: int) -> int:
        total: int = (await context.get("total") or 0) + count
        context.set("total", total)
        return total

    workflow, tally = restate.Workflow("count"), restate.VirtualObject("tally")
    workflow.main()(run)
    tally.handler()(add)
    return restate.app([workflow, tally], protocol="bidi")


async def serve(app: Any, ingress: Post, admin: Post) -> None:
    async def register() -> None:
        await until_accepted(admin, "/deployments", {"uri": f"http://127.0.0.1:{port}"})
        await until_accepted(ingress, "/tally/probe/add", 1)
        report(ready=True)

    port = free_port()
    server = granian.Server(app, address="127.0.0.1", port=port, interface="asginl", http="2", log_enabled=False)
    await asyncio.gather(server.serve(), register())
