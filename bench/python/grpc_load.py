"""An echo service and its callers on grpcio, with threads or asyncio. Bodies are raw bytes, without protobuf."""

import argparse
import asyncio
import importlib
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from closed_loop import BODY, measure, measure_async, parse_options, report

grpc = importlib.import_module("grpc")  # only build/peers has it


def listen(server: Any, echo: object, options: argparse.Namespace) -> str:
    server.add_registered_method_handlers("bench", {"echo": grpc.unary_unary_rpc_method_handler(echo)})
    if not options.certificate:
        return f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
    pair = Path(options.key).read_bytes(), Path(options.certificate).read_bytes()
    return f"127.0.0.1:{server.add_secure_port('127.0.0.1:0', grpc.ssl_server_credentials([pair]))}"


def connect(api: Any, options: argparse.Namespace) -> Any:
    target, direct = f"ipv4:{options.target}", [("grpc.enable_http_proxy", 0)]
    if not options.certificate:
        return api.insecure_channel(target, direct)
    return api.secure_channel(target, grpc.ssl_channel_credentials(Path(options.certificate).read_bytes()), direct)


def with_threads(options: argparse.Namespace) -> None:
    if options.work == "serve":
        server = grpc.server(ThreadPoolExecutor(options.in_flight))
        target = listen(server, lambda request, _: request, options)
        server.start()
        report(target=target)
        sys.stdin.read()
        server.stop(None)
    else:
        with connect(grpc, options) as channel:
            echo = channel.unary_unary("/bench/echo", _registered_method=True)  # as in a generated stub
            measure(options, lambda: echo(BODY))


async def with_asyncio(options: argparse.Namespace) -> None:
    async def answer(request: bytes, _: object) -> bytes:
        return request

    if options.work == "serve":
        server = grpc.aio.server()
        target = listen(server, answer, options)
        await server.start()
        report(target=target)
        await asyncio.to_thread(sys.stdin.read)
        await server.stop(None)
    else:
        async with connect(grpc.aio, options) as channel:
            echo = channel.unary_unary("/bench/echo", _registered_method=True)
            await measure_async(options, lambda: echo(BODY))


if __name__ == "__main__":
    given = parse_options()
    if given.asyncio:
        asyncio.run(with_asyncio(given))
    else:
        with_threads(given)
