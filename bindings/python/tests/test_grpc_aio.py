"""aspen.grpc.aio. Each test asserts the same of grpc.aio over loopback and of the adapter."""

import asyncio
import functools
import inspect
from contextlib import AsyncExitStack

import aspen.grpc
import grpc
import pytest
from grpc import StatusCode, aio
from grpc_health.v1 import health, health_pb2, health_pb2_grpc
from grpc_status import rpc_status
from grpc_support import LOCAL, MESSAGE, METADATA, Stub, generic_handler, own, rich_status
from support import WAIT


def on_both(test):
    """Runs `test(connect)` on each transport. `connect` starts a server, and returns a stub for it."""

    async def run(transport, directory):
        async def connect(add=None, client=None, interceptors=None, **methods):
            handlers = [generic_handler(**methods)] if methods else []
            if transport == "grpc":
                server = aio.server(None, handlers, interceptors)
                address = f"ipv4:127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
                channel = aio.insecure_channel(address, LOCAL, interceptors=client)
            else:
                node = await stack.enter_async_context(await aspen.aio.open(directory, defaults="0.4"))
                server = aspen.grpc.aio.server(node, None, handlers, interceptors)
                channel = aspen.grpc.aio.channel(node, interceptors=client)
            if add:
                add(server)
            await server.start()
            stack.push_async_callback(server.stop, None)
            stub = Stub(await stack.enter_async_context(channel))
            stub.server, stub.channel = server, channel
            await channel.channel_ready()
            return stub

        async with asyncio.timeout(WAIT), AsyncExitStack() as stack:
            await test(connect)

    @functools.wraps(test)
    def wrapper(transport, tmp_path):
        asyncio.run(run(transport, tmp_path / "node"))

    wrapper.__signature__ = inspect.signature(wrapper, follow_wrapped=False)
    return pytest.mark.parametrize("transport", ["grpc", "aspen"])(wrapper)


async def failure(awaitable):
    with pytest.raises(aio.AioRpcError) as caught:
        await awaitable
    return caught.value


async def collect(replies):
    return [reply async for reply in replies]


async def echo(request, context):
    return request


async def spell(text, context):
    for letter in text:
        yield letter


async def join(texts, context):
    return "".join(await collect(texts))


async def each(_, context):
    while (text := await context.read()) is not aio.EOF:
        await context.write(text)


def hang(events):
    async def wait(request, context):
        context.add_done_callback(lambda _: events.put_nowait("done"))
        events.put_nowait("started")
        await asyncio.Event().wait()

    return wait


async def check_shapes(stub):
    assert await stub.One("a") == "a"
    assert await collect(stub.Down("abc")) == ["a", "b", "c"]
    assert await stub.Up(iter("ab")) == await stub.Up(spell("ab", None)) == "ab"
    assert await collect(stub.Both(["a", "b"])) == ["a", "b"]
    upload, duplex = stub.Up(), stub.Both()
    for text in "ab":
        await upload.write(text)
        await duplex.write(text)
        assert await duplex.read() == text
    await upload.done_writing()
    await duplex.done_writing()
    assert (await upload, await duplex.read(), await duplex.code()) == ("ab", aio.EOF, StatusCode.OK)
    with pytest.raises(asyncio.InvalidStateError):
        await duplex.write("late")


@on_both
async def test_the_four_shapes(connect):
    await check_shapes(await connect(One=echo, Down=spell, Up=join, Both=each))


@on_both
async def test_plain_methods_run_on_threads(connect):
    def both(texts, context):
        yield from texts

    def down(text, context):
        yield from text

    await check_shapes(
        await connect(One=lambda text, _: text, Down=down, Up=lambda texts, _: "".join(texts), Both=both)
    )


@on_both
async def test_metadata_and_statuses(connect):
    release = asyncio.Event()

    async def mirror(how, context):
        await context.send_initial_metadata(own(context.invocation_metadata()))
        context.set_trailing_metadata(METADATA)
        await release.wait()
        if how == "abort":
            await context.abort(StatusCode.PERMISSION_DENIED, MESSAGE)
        if how == "rich":
            await context.abort_with_status(rpc_status.to_status(rich_status()))
        if how == "raise":
            raise KeyError("boom")
        return str(context.time_remaining())

    async def down(how, context):
        yield await mirror(how, context)

    stub = await connect(One=mirror, Down=down)
    stream = stub.Down("", metadata=METADATA)
    assert own(await stream.initial_metadata()) == METADATA  # before any reply
    release.set()
    unary = stub.One("", metadata=aio.Metadata(*METADATA))
    assert [await unary] == await collect(stream) == ["None"]
    for call in unary, stream:
        assert own(await call.initial_metadata()) == own(await call.trailing_metadata()) == METADATA
    for call in stub.One("abort"), collect(stub.Down("abort")):
        error = await failure(call)
        assert (error.code(), error.details()) == (StatusCode.PERMISSION_DENIED, MESSAGE)
        assert own(error.trailing_metadata()) == METADATA
    assert await rpc_status.aio.from_call(stub.One("rich")) == rich_status()
    error = await failure(stub.One("raise"))
    assert error.code() == StatusCode.UNKNOWN and "boom" in error.details()
    assert await stub.Up(iter("")).code() == StatusCode.UNIMPLEMENTED


@on_both
async def test_cancellations_and_deadlines(connect):
    events = asyncio.Queue()
    stub = await connect(One=hang(events), Down=hang(events), Up=join)

    async def wait(call):
        return await call

    for cancel_task in False, True:
        for method in stub.One, stub.Down:
            call = method("")
            waiting = asyncio.create_task(wait(call) if isinstance(call, aio.UnaryUnaryCall) else call.read())
            assert await events.get() == "started"
            assert waiting.cancel() if cancel_task else call.cancel()
            with pytest.raises(asyncio.CancelledError):
                await waiting
            assert await call.code() == StatusCode.CANCELLED and call.cancelled()
            assert await events.get() == "done"
    stream = stub.Down("")
    assert await events.get() == "started"
    await stub.channel.close()
    assert stream.cancelled() and await events.get() == "done"


@on_both
async def test_a_call_ends_while_its_requests_wait_or_fail(connect):
    async def stalled():
        yield await asyncio.Event().wait()

    async def broken():
        yield "a"
        raise KeyError

    stub = await connect(Up=join)
    assert (await failure(stub.Up(stalled(), timeout=0.1))).code() == StatusCode.DEADLINE_EXCEEDED
    assert await stub.Up(broken()).code() == StatusCode.CANCELLED


@on_both
async def test_interceptors(connect):
    seen = []

    class Guard(aio.ServerInterceptor):
        async def intercept_service(self, continuation, details):
            async def deny(request, context):
                await context.abort(StatusCode.UNAUTHENTICATED, "who?")

            if own(details.invocation_metadata):
                return await continuation(details)
            return grpc.unary_unary_rpc_method_handler(deny)

    async def add(self, continuation, details, request):
        seen.append(details.method)
        details.metadata.add("added", "yes")
        return await continuation(details, request)

    class Retry(aio.UnaryUnaryClientInterceptor):
        async def intercept_unary_unary(self, continuation, details, request):
            if request == "cached":
                return "from the cache"
            if request == "broken":
                raise KeyError
            first = await continuation(details, request)
            if request == "denied":
                return await first
            assert await first.code() == StatusCode.UNAUTHENTICATED
            return await add(self, continuation, details, request)

    class Wrap(aio.UnaryStreamClientInterceptor):
        async def intercept_unary_stream(self, continuation, details, request):
            return (text.lower() async for text in await continuation(details, request.upper()))

    class Down(aio.UnaryStreamClientInterceptor):
        intercept_unary_stream = add

    class Up(aio.StreamUnaryClientInterceptor):
        intercept_stream_unary = add

    class Both(aio.StreamStreamClientInterceptor):
        intercept_stream_stream = add

    client = [Retry(), Wrap(), Down(), Up(), Both()]
    stub = await connect(One=echo, Down=spell, Up=join, Both=each, client=client, interceptors=[Guard()])
    await check_shapes(stub)
    assert set(seen) == {f"/test.Text/{name}".encode() for name in ("One", "Down", "Up", "Both")}
    assert await stub.One("cached") == "from the cache"
    assert (await failure(stub.One("denied"))).details() == "who?"
    with pytest.raises(KeyError):
        await stub.One("broken")


@on_both
async def test_a_cancellation_passes_through_interceptors(connect):
    class Pass(aio.StreamUnaryClientInterceptor):
        async def intercept_stream_unary(self, continuation, details, requests):
            return await continuation(details, requests)

    events = asyncio.Queue()
    call = (await connect(Up=hang(events), client=[Pass(), Pass()])).Up()
    assert await events.get() == "started"
    assert call.cancel() and await call.code() == StatusCode.CANCELLED
    assert await events.get() == "done"


@on_both
async def test_a_stop_waits_for_its_grace_period(connect):
    events, release = asyncio.Queue(), asyncio.Event()

    async def slow(text, context):
        events.put_nowait("started")
        await release.wait()
        return text

    stub = await connect(One=slow)
    call = stub.One("done")
    assert await events.get() == "started"
    stopping = asyncio.create_task(stub.server.stop(WAIT))
    assert await stub.server.wait_for_termination(0.05)
    release.set()
    assert await call == "done"
    await stopping
    assert not await stub.server.wait_for_termination()
    assert await stub.One("").code() == StatusCode.UNAVAILABLE


@on_both
async def test_health_checking(connect):
    servicer = health.aio.HealthServicer()
    channel = (await connect(lambda server: health_pb2_grpc.add_HealthServicer_to_server(servicer, server))).channel
    stub, states = health_pb2_grpc.HealthStub(channel), health_pb2.HealthCheckResponse
    watch = stub.Watch(health_pb2.HealthCheckRequest())
    assert (await watch.read()).status == (await stub.Check(health_pb2.HealthCheckRequest())).status == states.SERVING
    assert await stub.Check(health_pb2.HealthCheckRequest(service="other")).code() == StatusCode.NOT_FOUND
    await servicer.enter_graceful_shutdown()
    assert (await watch.read()).status == states.NOT_SERVING


@on_both
async def test_a_unary_handler_can_refuse_a_stream(connect):
    async def deny(request, context):
        await context.abort(StatusCode.UNAUTHENTICATED)

    class Guard(aio.ServerInterceptor):
        async def intercept_service(self, continuation, details):
            return grpc.unary_unary_rpc_method_handler(deny)

    call = (await connect(Both=each, interceptors=[Guard()])).Both()
    await call.write("a")  # the request stays open
    assert await call.code() == StatusCode.UNAUTHENTICATED


def test_waiting_for_the_connection_raises_a_refusal(tmp_path):
    """Only on the adapter: in grpc.aio the status races with the headers."""

    async def refuse(text, context):
        for letter in text:
            yield letter
        await context.abort(StatusCode.NOT_FOUND)

    async def check(connect):
        stub = await connect(Down=refuse)
        assert (await failure(stub.Down("").wait_for_connection())).code() == StatusCode.NOT_FOUND
        begun = stub.Down("a")
        await begun.wait_for_connection()
        assert await begun.read() == "a"

    on_both(check)("aspen", tmp_path)
