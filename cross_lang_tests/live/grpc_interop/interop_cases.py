"""The client's side of gRPC's interop cases, written once for grpcio and grpc.aio. It knows nothing of aspen."""

import asyncio
import inspect
import queue
from collections.abc import AsyncIterator, Iterator
from typing import Any

import grpc
from grpc import StatusCode
from interop_service import ECHO_INITIAL, ECHO_TRAILING, empty, messages, payload, stubs

REQUEST_SIZES, RESPONSE_SIZES = [27182, 8, 1828, 45904], [31415, 9, 2653, 58979]
TIMEOUT = 60


async def value(result: Any) -> Any:
    """The result of a method that only grpc.aio awaits."""
    return await result if inspect.isawaitable(result) else result


def expect(got: object, wanted: object) -> None:
    if got != wanted:
        raise ValueError(f"got {got!r}, wanted {wanted!r}")


def ask(*sizes: int, **more: Any) -> Any:
    return messages.StreamingOutputCallRequest(response_parameters=[{"size": size} for size in sizes], **more)


class Requests:
    """A stream of requests that a case feeds. None ends it."""

    def __init__(self) -> None:
        self._queue: queue.SimpleQueue[Any] = queue.SimpleQueue()
        self.put = self._queue.put

    def __iter__(self) -> Iterator[Any]:
        return iter(self._queue.get, None)

    async def __aiter__(self) -> AsyncIterator[Any]:
        while (request := await asyncio.to_thread(self._queue.get)) is not None:
            yield request


class Cases:
    """Each public method is a case."""

    def __init__(self, channel: Any) -> None:
        self._channel = channel
        self._is_aio = isinstance(channel, grpc.aio.Channel)
        self._stub = stubs.TestServiceStub(channel)
        self._requests = Requests()

    def _start(self, method: Any, request: Any, **options: Any) -> Any:
        return getattr(method, "future", method)(request, **{"timeout": TIMEOUT, **options})

    def _start_fed(self, method: Any, **options: Any) -> Any:
        return self._start(method, self._requests if self._is_aio else iter(self._requests), **options)

    async def _reply(self, call: Any) -> Any:
        return await call if self._is_aio else call.result()

    async def _next_size(self, call: Any) -> int | None:
        reply = await anext(aiter(call), None) if self._is_aio else next(call, None)
        return None if reply is None else len(reply.payload.body)

    async def _expect_status(self, call: Any, code: StatusCode, details: str | None = None) -> None:
        expect(await value(call.code()), code)
        if details is not None:
            expect(await value(call.details()), details)

    async def empty_unary(self) -> None:
        expect(await value(self._stub.EmptyCall(empty.Empty(), timeout=TIMEOUT)), empty.Empty())

    async def large_unary(self) -> None:
        request = messages.SimpleRequest(response_size=314159, payload=payload(271828))
        expect(len((await value(self._stub.UnaryCall(request, timeout=TIMEOUT))).payload.body), 314159)

    async def client_streaming(self) -> None:
        requests = (messages.StreamingInputCallRequest(payload=payload(size)) for size in REQUEST_SIZES)
        reply = await self._reply(self._start(self._stub.StreamingInputCall, requests))
        expect(reply.aggregated_payload_size, sum(REQUEST_SIZES))

    async def server_streaming(self) -> None:
        call = self._start(self._stub.StreamingOutputCall, ask(*RESPONSE_SIZES))
        for size in *RESPONSE_SIZES, None:
            expect(await self._next_size(call), size)

    async def ping_pong(self) -> None:
        call = self._start_fed(self._stub.FullDuplexCall)
        for sent, size in zip(REQUEST_SIZES, RESPONSE_SIZES, strict=True):
            self._requests.put(ask(size, payload=payload(sent)))
            expect(await self._next_size(call), size)
        self._requests.put(None)
        expect(await self._next_size(call), None)

    async def empty_stream(self) -> None:
        expect(await self._next_size(self._start(self._stub.FullDuplexCall, iter(()))), None)

    async def timeout_on_sleeping_server(self) -> None:
        call = self._start_fed(self._stub.FullDuplexCall, timeout=0.001)
        self._requests.put(ask(payload=payload(REQUEST_SIZES[0])))
        await self._expect_status(call, StatusCode.DEADLINE_EXCEEDED)

    async def cancel_after_begin(self) -> None:
        call = self._start_fed(self._stub.StreamingInputCall)
        expect(call.cancel(), True)
        await self._expect_status(call, StatusCode.CANCELLED)

    async def cancel_after_first_response(self) -> None:
        call = self._start_fed(self._stub.FullDuplexCall)
        self._requests.put(ask(RESPONSE_SIZES[0], payload=payload(REQUEST_SIZES[0])))
        expect(await self._next_size(call), RESPONSE_SIZES[0])
        expect(call.cancel(), True)
        await self._expect_status(call, StatusCode.CANCELLED)

    async def status_code_and_message(self) -> None:
        status = {"code": 2, "message": "test status message"}
        unary = self._start(self._stub.UnaryCall, messages.SimpleRequest(response_status=status))
        for call in unary, self._start(self._stub.FullDuplexCall, iter([ask(response_status=status)])):
            await self._expect_status(call, StatusCode.UNKNOWN, "test status message")

    async def custom_metadata(self) -> None:
        initial, trailing = (ECHO_INITIAL, "an initial value"), (ECHO_TRAILING, b"\xab\x00\n")
        unary = self._start(self._stub.UnaryCall, messages.SimpleRequest(response_size=1), metadata=(initial, trailing))
        duplex = self._start(self._stub.FullDuplexCall, iter([ask(1)]), metadata=(initial, trailing))
        expect([await self._next_size(duplex), await self._next_size(duplex)], [1, None])
        for call in unary, duplex:
            await self._expect_status(call, StatusCode.OK)
            expect(initial in list(await value(call.initial_metadata())), True)
            expect(trailing in list(await value(call.trailing_metadata())), True)

    async def special_status_message(self) -> None:
        text = "\t\na tab, line ends\r\nand Unicode ☺ 😈\t\n"
        call = self._start(self._stub.UnaryCall, messages.SimpleRequest(response_status={"code": 2, "message": text}))
        await self._expect_status(call, StatusCode.UNKNOWN, text)

    async def unimplemented_method(self) -> None:
        absent = self._channel.unary_unary("/grpc.testing.TestService/Absent")
        for call in self._start(self._stub.UnimplementedCall, empty.Empty()), self._start(absent, b""):
            await self._expect_status(call, StatusCode.UNIMPLEMENTED)

    async def unimplemented_service(self) -> None:
        """This one gets UNAVAILABLE, because a mesh cannot tell an absent service from one that is down."""
        call = self._start(stubs.UnimplementedServiceStub(self._channel).UnimplementedCall, empty.Empty())
        await self._expect_status(call, StatusCode.UNIMPLEMENTED)


async def run_cases(channel: Any) -> None:
    for name in (name for name in vars(Cases) if not name.startswith("_")):
        cases = Cases(channel)
        try:
            await getattr(cases, name)()
            print(name, "ok", flush=True)
        except Exception as error:
            print(name, "failed:", *f"{error!r:.300}".split(), flush=True)
        finally:
            cases._requests.put(None)
