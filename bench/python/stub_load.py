"""Calls Stock.Get of examples/grpc through generated stubs, over aspen or over gRPC with TLS.

The stubs are found through $PYTHONPATH. `serve` prints a line when it is ready, and ends with its standard input.
"""

import argparse
import asyncio
import importlib
import json
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import aspen
import aspen.grpc
import grpc

messages = importlib.import_module("stock_pb2")
stubs = importlib.import_module("stock_pb2_grpc")
Servicer: Any = stubs.StockServicer

WARM_UP_SHARE = 0.2


class Stock(Servicer):  # type: ignore[misc]
    def Get(self, item: Any, context: object) -> Any:
        return messages.Level(name=item.name, count=3)


class AioStock(Servicer):  # type: ignore[misc]
    async def Get(self, item: Any, context: object) -> Any:
        return messages.Level(name=item.name, count=3)


class Window:
    """Counts the calls that end within `seconds`, after a warm-up."""

    def __init__(self, seconds: float) -> None:
        self._seconds = seconds
        self._start = time.monotonic() + seconds * WARM_UP_SHARE
        self._calls = 0

    def record(self, level: Any) -> bool:
        """False once the time is over."""
        if level.count != 3:
            raise ValueError(f"the reply is {level}")
        elapsed = time.monotonic() - self._start
        if 0 <= elapsed < self._seconds:
            self._calls += 1
        return elapsed < self._seconds

    def report(self) -> None:
        print(json.dumps({"calls_per_second": self._calls / self._seconds}), flush=True)


def listening(server: Any, options: argparse.Namespace) -> Any:
    pair = Path(options.key).read_bytes(), Path(options.cert).read_bytes()
    server.add_secure_port(options.address, grpc.ssl_server_credentials([pair]))
    return server


def secure_channel(api: Any, options: argparse.Namespace) -> Any:
    direct = [("grpc.enable_http_proxy", 0), ("grpc.ssl_target_name_override", "localhost")]
    credentials = grpc.ssl_channel_credentials(Path(options.cert).read_bytes())
    return api.secure_channel(f"ipv4:{options.address}", credentials, direct)


def with_threads(options: argparse.Namespace, node: aspen.Node | None) -> None:
    if options.work == "serve":
        pool = ThreadPoolExecutor(options.concurrency)
        server = aspen.grpc.server(node) if node else listening(grpc.server(pool), options)
        stubs.add_StockServicer_to_server(Stock(), server)
        server.start()
        print(json.dumps({"ready": True}), flush=True)
        sys.stdin.read()
        server.stop(None)
        return

    def repeat(_: int) -> None:
        while window.record(stock.Get(messages.Item(name="tea"))):
            pass

    with aspen.grpc.channel(node) if node else secure_channel(grpc, options) as channel:
        stock = stubs.StockStub(channel)
        stock.Get(messages.Item(), wait_for_ready=True, timeout=30)
        window = Window(options.seconds)
        with ThreadPoolExecutor(options.concurrency) as callers:
            list(callers.map(repeat, range(options.concurrency)))
    window.report()


async def with_asyncio(options: argparse.Namespace, node: aspen.aio.Node | None) -> None:
    if options.work == "serve":
        server = aspen.grpc.aio.server(node) if node else listening(grpc.aio.server(), options)
        stubs.add_StockServicer_to_server(AioStock(), server)
        await server.start()
        print(json.dumps({"ready": True}), flush=True)
        await asyncio.to_thread(sys.stdin.read)
        await server.stop(None)
        return

    async def repeat() -> None:
        while window.record(await stock.Get(messages.Item(name="tea"))):
            pass

    async with aspen.grpc.aio.channel(node) if node else secure_channel(grpc.aio, options) as channel:
        stock = stubs.StockStub(channel)
        await stock.Get(messages.Item(), wait_for_ready=True, timeout=30)
        window = Window(options.seconds)
        await asyncio.gather(*(repeat() for _ in range(options.concurrency)))
    window.report()


async def with_asyncio_node(options: argparse.Namespace) -> None:
    async with await aspen.aio.connect() as node:
        await with_asyncio(options, node)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("work", choices=["serve", "run"])
    parser.add_argument("transport", choices=["aspen", "grpc"])
    parser.add_argument("--aio", action="store_true", help="use grpc.aio")
    parser.add_argument("--seconds", type=float, default=2)
    parser.add_argument("--concurrency", type=int, default=1, help="callers, or the threads of gRPC's server")
    for name in "address", "cert", "key":
        parser.add_argument(f"--{name}")
    options = parser.parse_args()
    if options.aio:
        asyncio.run(with_asyncio_node(options) if options.transport == "aspen" else with_asyncio(options, None))
    elif options.transport == "aspen":
        with aspen.connect() as node:
            with_threads(options, node)
    else:
        with_threads(options, None)


if __name__ == "__main__":
    main()
