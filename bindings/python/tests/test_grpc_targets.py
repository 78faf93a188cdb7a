"""Channels with a target, and health questions without one."""

import asyncio
import queue
import time
from contextlib import ExitStack

import aspen
import aspen.grpc
import grpc
import pytest
from grpc import ChannelConnectivity, StatusCode
from grpc_health.v1 import health, health_pb2, health_pb2_grpc
from grpc_support import Stub, generic_handler
from support import WAIT, wait_until

SERVING, NOT_SERVING = health_pb2.HealthCheckResponse.SERVING, health_pb2.HealthCheckResponse.NOT_SERVING
QUESTION = health_pb2.HealthCheckRequest()


@pytest.fixture
def connect(tmp_path):
    with ExitStack() as stack:
        member = stack.enter_context(aspen.found(tmp_path / "node", listen="127.0.0.1:0"))
        yield lambda **rights: stack.enter_context(aspen.connect(member.ticket(**rights), defaults="0.5"))


def serve(node, name, service="test.Text"):
    def one(request, context):
        assert not [key for key, _ in context.invocation_metadata() if key.startswith("aspen")]
        return name

    def many(request, context):
        yield one(request, context)

    server, checks = aspen.grpc.server(node), health.HealthServicer()
    methods = generic_handler(One=one, Up=one, Down=many, Both=many)._method_handlers
    server.add_registered_method_handlers(service, {path.rpartition("/")[2]: it for path, it in methods.items()})
    health_pb2_grpc.add_HealthServicer_to_server(checks, server)
    server.start()
    return server, checks


def answerers(stub):
    calls = (lambda: [stub.One("")], lambda: [stub.Up(iter(""))], lambda: stub.Down(""), lambda: stub.Both(iter("")))
    return {name for call in calls for _ in range(4) for name in call()}


def code_of(call):
    with pytest.raises(grpc.RpcError) as caught:
        call()
    return caught.value.code()


@pytest.mark.parametrize("subject", ["test.Text", ""])
def test_a_server_that_is_not_serving_gets_no_call_of_any_shape(connect, subject):
    (_, first), (_, second) = (serve(connect(allow=["serve:=test.Text"]), name) for name in "ab")
    node = connect(allow=["call:=test.Text"])
    stub = Stub(aspen.grpc.channel(node, "test.Text"))
    wait_until(lambda: answerers(stub) == {"a", "b"})
    first.set(subject, NOT_SERVING)
    wait_until(lambda: answerers(stub) == {"b"})
    assert answerers(Stub(aspen.grpc.channel(node))) == {"a", "b"}
    second.set(subject, NOT_SERVING)
    time.sleep(0.3)
    assert code_of(lambda: stub.One("")) == code_of(lambda: stub.Up(iter(""))) == StatusCode.UNAVAILABLE
    waiting = stub.One.future("", wait_for_ready=True), stub.Up.future(iter(""), wait_for_ready=True)
    stream = stub.Down("", wait_for_ready=True)
    time.sleep(0.1)
    first.set(subject, SERVING)
    assert list(stream) == ["a"]
    assert [call.result(WAIT) for call in waiting] == ["a", "a"]


def test_health_is_that_of_the_target_or_is_refused(connect):
    text, checks = serve(connect(), "text")
    checks.set("", NOT_SERVING)
    serve(connect(), "other", "test.Other")
    node = connect()
    [methods] = [service.methods for service in node.services() if service.name == "test.Text"]
    assert {"grpc-ready", "grpc-health-v1-Health-Check"} < set(methods)
    plain = aspen.grpc.channel(node)
    Stub(plain).One("")
    targeted, untargeted = map(health_pb2_grpc.HealthStub, (aspen.grpc.channel(node, "test.Text"), plain))
    assert (
        {targeted.Check(QUESTION).status for _ in range(4)} == {next(targeted.Watch(QUESTION)).status} == {NOT_SERVING}
    )
    assert code_of(lambda: next(untargeted.Watch(QUESTION))) == StatusCode.FAILED_PRECONDITION
    text.stop(None)
    assert code_of(lambda: targeted.Check(QUESTION)) == StatusCode.UNAVAILABLE
    assert code_of(lambda: untargeted.Check(QUESTION)) == StatusCode.FAILED_PRECONDITION


def test_a_channels_state_follows_its_target(connect):
    states = queue.Queue()
    with aspen.grpc.channel(connect(), "test.Text", [("grpc.keepalive_time_ms", 1)]) as channel:
        channel.subscribe(states.put)
        assert states.get(timeout=WAIT) == ChannelConnectivity.TRANSIENT_FAILURE
        _, checks = serve(connect(), "a")
        grpc.channel_ready_future(channel).result(WAIT)
        assert states.get(timeout=WAIT) == ChannelConnectivity.READY
        checks.enter_graceful_shutdown()
        assert states.get(timeout=WAIT) == ChannelConnectivity.TRANSIENT_FAILURE


def test_asyncio_has_the_same_targets(tmp_path):
    async def one(request, context):
        return "a"

    async def run():
        async with asyncio.timeout(WAIT), await aspen.aio.open(tmp_path / "node", defaults="0.5") as node:
            channel, checks = aspen.grpc.aio.channel(node, "test.Text"), health.aio.HealthServicer()
            server, stub = aspen.grpc.aio.server(node, None, [generic_handler(One=one, Up=one)]), Stub(channel)
            health_pb2_grpc.add_HealthServicer_to_server(checks, server)
            await channel.wait_for_state_change(channel.get_state())
            assert channel.get_state() == ChannelConnectivity.TRANSIENT_FAILURE
            await server.start()
            await channel.channel_ready()
            assert await stub.One("") == await stub.Up(iter("")) == "a"
            await checks.set("test.Text", NOT_SERVING)
            await channel.wait_for_state_change(ChannelConnectivity.READY)
            assert await stub.One("").code() == await stub.Up(iter("")).code() == StatusCode.UNAVAILABLE
        assert not await server.wait_for_termination(WAIT)

    asyncio.run(run())


def test_an_address_is_no_target(connect):
    with pytest.raises(aspen.InvalidArgument, match="name a service"):
        aspen.grpc.channel(connect(), "localhost:50051")


def test_a_callback_may_wait_for_another_call(connect):
    serve(connect(), "a")
    stub, replies = Stub(aspen.grpc.channel(connect())), queue.Queue()
    requests = queue.Queue()
    call = stub.Up.future(iter(requests.get, None), wait_for_ready=True)
    call.add_done_callback(lambda _: replies.put([*stub.Down(""), stub.One.future("").result()]))
    assert replies.get(timeout=WAIT) == ["a", "a"]
    requests.put(None)
