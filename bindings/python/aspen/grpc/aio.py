"""As `aspen.grpc`, for grpc.aio and a node of `aspen.aio`."""

from __future__ import annotations

from collections.abc import Iterable
from concurrent.futures import Executor
from typing import Unpack

import grpc

from .. import CallOptions
from ..aio import Node
from ._aio_channel import Channel
from ._aio_server import Server
from ._options import Options, Settings, refuse_credentials, require_node, takes_target

__all__ = ["channel", "server"]


@takes_target
def channel(
    node: Node,
    options: Options = None,
    compression: grpc.Compression | None = None,
    interceptors: Iterable[grpc.aio.ClientInterceptor] | None = None,
    *,
    target: str | None = None,
    credentials: None = None,
    **call_options: Unpack[CallOptions],
) -> grpc.aio.Channel:
    """As `aspen.grpc.channel`, in place of `grpc.aio.secure_channel`."""
    refuse_credentials(credentials, "channel")
    return Channel(require_node(node, Node), Settings(options, call_options, target), list(interceptors or ()))


def server(
    node: Node,
    migration_thread_pool: Executor | None = None,
    handlers: Iterable[grpc.GenericRpcHandler] | None = None,
    interceptors: Iterable[grpc.aio.ServerInterceptor] | None = None,
    options: Options = None,
    maximum_concurrent_rpcs: int | None = None,
    compression: grpc.Compression | None = None,
) -> grpc.aio.Server:
    """As `grpc.aio.server`. It has no port."""
    checked = require_node(node, Node)
    return Server(checked, migration_thread_pool, handlers, interceptors, Settings(options), maximum_concurrent_rpcs)
