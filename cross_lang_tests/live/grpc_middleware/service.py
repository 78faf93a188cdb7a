"""A service whose request says how its call ends, for grpcio's blocking and asyncio servers."""

import asyncio
import contextlib
import threading
from collections.abc import AsyncIterator, Iterator
from typing import Any

import grpc

NAME = "shop.Stock"
SHAPES = {"One": "unary_unary", "Down": "unary_stream", "Up": "stream_unary", "Both": "stream_stream"}
HANDLER_ENDINGS = ("return", "set_code", "raise", "abort", "abort_caught", "abort_ok")
CALLER_ENDINGS = ("deadline", "cancel")
THREADS = 300
ALL_THREADS = threading.Barrier(THREADS)
TRAILERS = (("last", "word"),)

seen: dict[str, object] = {}


def note_end(context: Any, request: bytes) -> None:
    label = request.decode()
    if hasattr(context, "add_done_callback"):
        context.add_done_callback(lambda _: seen.update({f"{label}: the handler's callback": "ran"}))
    else:
        context.add_callback(lambda: seen.update({f"{label}: the handler's callback": "ran"}))
    seen["the peer"] = context.peer().rpartition(":")[0]
    seen["a handler's metadata"] = sorted(key for key, _ in context.invocation_metadata())
    context.set_trailing_metadata(TRAILERS)


def plain_ending(context: Any, ending: str) -> None:
    if ending == "set_code":
        context.set_code(grpc.StatusCode.NOT_FOUND)
        context.set_details("gone")
    if ending == "raise":
        raise KeyError("bug")


def blocking(request: bytes, context: Any) -> bytes:
    note_end(context, request)
    ending = request.decode().split()[-1]
    plain_ending(context, ending)
    if ending.startswith("abort"):
        with contextlib.suppress(*[Exception] * (ending == "abort_caught")):
            context.abort(grpc.StatusCode.OK if ending == "abort_ok" else grpc.StatusCode.ABORTED, "no")
    if ending in CALLER_ENDINGS:
        ended = threading.Event()
        if context.add_callback(ended.set):
            ended.wait(10)
        seen[f"{request.decode()}: the handler is active"] = context.is_active()
    if ending == "pooled":
        ALL_THREADS.wait(10)
    if ending == "slow":
        threading.Event().wait(0.5)
    return b"reply"


async def awaiting(request: bytes, context: Any) -> bytes:
    note_end(context, request)
    ending = request.decode().split()[-1]
    plain_ending(context, ending)
    if ending.startswith("abort"):
        with contextlib.suppress(*[Exception] * (ending == "abort_caught")):
            await context.abort(grpc.StatusCode.OK if ending == "abort_ok" else grpc.StatusCode.ABORTED, "no")
    try:
        await asyncio.sleep(10 if ending in CALLER_ENDINGS else 0.5 if ending == "slow" else 0)
    except asyncio.CancelledError:
        seen[f"{request.decode()}: the handler is active"] = False
        raise
    return b"reply"


def down(request: bytes, context: Any) -> Iterator[bytes]:
    yield blocking(request, context)


async def down_awaiting(request: bytes, context: Any) -> AsyncIterator[bytes]:
    yield await awaiting(request, context)


async def up_awaiting(requests: AsyncIterator[bytes], context: Any) -> bytes:
    return await awaiting(await anext(aiter(requests)), context)


async def both_awaiting(requests: AsyncIterator[bytes], context: Any) -> AsyncIterator[bytes]:
    yield await up_awaiting(requests, context)


def handler(is_async: bool) -> Any:
    methods: tuple[Any, ...] = (
        (awaiting, down_awaiting, up_awaiting, both_awaiting)
        if is_async
        else (blocking, down, lambda many, at: blocking(next(many), at), lambda many, at: down(next(many), at))
    )
    made = (
        getattr(grpc, f"{shape}_rpc_method_handler")(one) for shape, one in zip(SHAPES.values(), methods, strict=True)
    )
    return grpc.method_handlers_generic_handler(NAME, dict(zip(SHAPES, made, strict=True)))
