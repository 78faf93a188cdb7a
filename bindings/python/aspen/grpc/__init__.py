"""Runs grpcio's generated stubs and servicers over aspen. It needs the extra `grpc`: `pip install "aspen[grpc]"`.

    server = aspen.grpc.server(node)                       # instead of grpc.server(...) and add_secure_port(...)
    stock_pb2_grpc.add_StockServicer_to_server(Stock(), server)
    server.start()

    stub = stock_pb2_grpc.StockStub(aspen.grpc.channel(node, "shop.Stock"))    # instead of grpc.secure_channel(...)

`aspen.grpc.aio` has the same for grpc.aio. The method /pkg.Service/Method is the target pkg.Service.Method.
"""

from __future__ import annotations

from collections.abc import Iterable
from concurrent.futures import Executor
from typing import Unpack

try:
    import grpc
except ImportError as missing:
    raise ImportError('aspen.grpc needs grpcio; run: pip install "aspen[grpc]"') from missing

from .. import CallOptions, Node
from . import aio
from ._channel import Channel
from ._options import Options, Settings, refuse_credentials, require_node, takes_target
from ._server import Server

__all__ = ["aio", "channel", "server"]


@takes_target
def channel(
    node: Node,
    options: Options = None,
    compression: grpc.Compression | None = None,
    *,
    target: str | None = None,
    credentials: None = None,
    **call_options: Unpack[CallOptions],
) -> grpc.Channel:
    """A channel to every service of the mesh. `call_options`, such as `tags`, apply to each call.

    `channel(node, "shop.Stock", ...)` has a target: health, reflection and readiness are those of its servers.

    Errors: Unsupported, for credentials and for an option that aspen cannot honour.
    """
    refuse_credentials(credentials, "channel")
    return Channel(require_node(node, Node), Settings(options, call_options, target))


def server(
    node: Node,
    thread_pool: Executor | None = None,
    handlers: Iterable[grpc.GenericRpcHandler] | None = None,
    interceptors: Iterable[grpc.ServerInterceptor] | None = None,
    options: Options = None,
    maximum_concurrent_rpcs: int | None = None,
    compression: grpc.Compression | None = None,
) -> grpc.Server:
    """As `grpc.server`. It has no port. Without `thread_pool`, handlers run on aspen's threads, which is faster.

    Errors: Unsupported, for an option that aspen cannot honour.
    """
    checked = require_node(node, Node)
    return Server(checked, thread_pool, handlers, interceptors, Settings(options), maximum_concurrent_rpcs)
