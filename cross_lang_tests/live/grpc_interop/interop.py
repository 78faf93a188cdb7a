"""Serves grpc.testing.TestService over aspen, or runs gRPC's interop cases against it."""

import argparse
import asyncio
import sys
from pathlib import Path

import aspen
import aspen.grpc
import grpc


def serve() -> None:
    from interop_service import Service, stubs

    with aspen.connect() as node:
        server = aspen.grpc.server(node)
        stubs.add_TestServiceServicer_to_server(Service(), server)
        server.start()
        print("ready", flush=True)
        sys.stdin.read()
        server.stop(None)


async def serve_aio() -> None:
    from interop_service import AioService, stubs

    async with await aspen.aio.connect() as node:
        server = aspen.grpc.aio.server(node)
        stubs.add_TestServiceServicer_to_server(AioService(), server)
        await server.start()
        print("ready", flush=True)
        await asyncio.to_thread(sys.stdin.read)
        await server.stop(None)


async def run(use_aio: bool) -> None:
    from interop_cases import run_cases

    if use_aio:
        async with await aspen.aio.connect() as aio_node, aspen.grpc.aio.channel(aio_node) as aio_channel:
            await run_cases(aio_channel)
    else:
        with aspen.connect() as node, aspen.grpc.channel(node) as channel:
            await run_cases(channel)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("work", choices=["serve", "run"])
    parser.add_argument("--aio", action="store_true", help="use grpc.aio")
    parser.add_argument("--generated", type=Path, required=True, help="the folder of the stubs")
    options = parser.parse_args()
    # The schema's package is also named grpc. The modules that import its stubs are loaded after this.
    grpc.__path__.append(str(options.generated / "grpc"))
    if options.work == "run":
        asyncio.run(run(options.aio))
    elif options.aio:
        asyncio.run(serve_aio())
    else:
        serve()


if __name__ == "__main__":
    main()
