"""grpc.testing.TestService for grpcio and for grpc.aio. It knows nothing of aspen."""

import asyncio
import importlib
import time
from collections.abc import AsyncIterator, Iterator
from typing import Any

import grpc

empty = importlib.import_module("grpc.testing.empty_pb2")
messages = importlib.import_module("grpc.testing.messages_pb2")
stubs = importlib.import_module("grpc.testing.test_pb2_grpc")
Servicer: Any = stubs.TestServiceServicer

ECHO_INITIAL, ECHO_TRAILING = "x-grpc-test-echo-initial", "x-grpc-test-echo-trailing-bin"
CODES = {code.value[0]: code for code in grpc.StatusCode}


def payload(size: int) -> Any:
    return messages.Payload(body=bytes(size))


def echoed(context: Any, key: str) -> list[Any]:
    return [pair for pair in context.invocation_metadata() if pair[0] == key]


class Service(Servicer):  # type: ignore[misc]
    def _echo_metadata(self, context: grpc.ServicerContext) -> None:
        if initial := echoed(context, ECHO_INITIAL):
            context.send_initial_metadata(tuple(initial))
        context.set_trailing_metadata(tuple(echoed(context, ECHO_TRAILING)))

    def _echo_status(self, request: Any, context: grpc.ServicerContext) -> None:
        if request.response_status.code:
            context.abort(CODES[request.response_status.code], request.response_status.message)

    def EmptyCall(self, request: Any, context: grpc.ServicerContext) -> Any:
        return empty.Empty()

    def UnaryCall(self, request: Any, context: grpc.ServicerContext) -> Any:
        self._echo_metadata(context)
        self._echo_status(request, context)
        return messages.SimpleResponse(payload=payload(request.response_size))

    def StreamingOutputCall(self, request: Any, context: grpc.ServicerContext) -> Iterator[Any]:
        self._echo_status(request, context)
        for wanted in request.response_parameters:
            time.sleep(wanted.interval_us / 1e6)
            yield messages.StreamingOutputCallResponse(payload=payload(wanted.size))

    def StreamingInputCall(self, requests: Iterator[Any], context: grpc.ServicerContext) -> Any:
        size = sum(len(request.payload.body) for request in requests)
        return messages.StreamingInputCallResponse(aggregated_payload_size=size)

    def FullDuplexCall(self, requests: Iterator[Any], context: grpc.ServicerContext) -> Iterator[Any]:
        self._echo_metadata(context)
        for request in requests:
            yield from self.StreamingOutputCall(request, context)


AioContext = grpc.aio.ServicerContext[Any, Any]


class AioService(Servicer):  # type: ignore[misc]
    async def _echo_metadata(self, context: AioContext) -> None:
        if initial := echoed(context, ECHO_INITIAL):
            await context.send_initial_metadata(initial)
        context.set_trailing_metadata(echoed(context, ECHO_TRAILING))

    async def _echo_status(self, request: Any, context: AioContext) -> None:
        if request.response_status.code:
            await context.abort(CODES[request.response_status.code], request.response_status.message)

    async def EmptyCall(self, request: Any, context: AioContext) -> Any:
        return empty.Empty()

    async def UnaryCall(self, request: Any, context: AioContext) -> Any:
        await self._echo_metadata(context)
        await self._echo_status(request, context)
        return messages.SimpleResponse(payload=payload(request.response_size))

    async def StreamingOutputCall(self, request: Any, context: AioContext) -> AsyncIterator[Any]:
        await self._echo_status(request, context)
        for wanted in request.response_parameters:
            await asyncio.sleep(wanted.interval_us / 1e6)
            yield messages.StreamingOutputCallResponse(payload=payload(wanted.size))

    async def StreamingInputCall(self, requests: AsyncIterator[Any], context: AioContext) -> Any:
        size = sum([len(request.payload.body) async for request in requests])
        return messages.StreamingInputCallResponse(aggregated_payload_size=size)

    async def FullDuplexCall(self, requests: AsyncIterator[Any], context: AioContext) -> AsyncIterator[Any]:
        await self._echo_metadata(context)
        async for request in requests:
            async for reply in self.StreamingOutputCall(request, context):
                yield reply
