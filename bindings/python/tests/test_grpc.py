"""aspen.grpc. Tests that take `connect` assert the same of grpcio over loopback and of the adapter."""

import base64
import gc
import queue
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import aspen
import aspen.grpc
import grpc
import pytest
from aspen.grpc import _details, _mapping
from grpc import StatusCode
from grpc_health.v1 import health, health_pb2, health_pb2_grpc
from grpc_status import rpc_status
from grpc_support import LOCAL, MESSAGE, METADATA, Stub, generic_handler, own, rich_status
from support import WAIT, error_code, rows, wait_until


@pytest.fixture(params=["grpc", "aspen"])
def connect(request, tmp_path):
    """Starts a server with these methods, and returns a stub that also has `server` and `channel`."""

    def start(add=None, options=(), channel_options=(), interceptors=None, limit=None, threads=8, **methods):
        pool = ThreadPoolExecutor(threads)
        stack.callback(pool.shutdown, wait=False)
        arguments = pool, [generic_handler(**methods)] if methods else [], interceptors, options, limit
        if request.param == "grpc":
            server = grpc.server(*arguments)
            port = server.add_insecure_port("127.0.0.1:0")
            channel = grpc.insecure_channel(f"ipv4:127.0.0.1:{port}", [*LOCAL, *channel_options])
        else:
            node = stack.enter_context(aspen.open(tmp_path / "node", defaults="0.4"))
            server, channel = aspen.grpc.server(node, *arguments), aspen.grpc.channel(node, channel_options)
        if add:
            add(server)
        server.start()
        stack.callback(server.stop, None)
        stub = Stub(stack.enter_context(channel))
        stub.server, stub.channel = server, channel
        grpc.channel_ready_future(channel).result(WAIT)
        return stub

    with ExitStack() as stack:
        yield start


@pytest.fixture
def release():
    event = threading.Event()
    yield event
    event.set()


def failure(function, *arguments, **named):
    with pytest.raises(grpc.RpcError) as caught:
        function(*arguments, **named)
    return caught.value


def echo(request, context):
    return request


def each(requests, context):
    yield from requests


def hang(events):
    """A method of any shape that reports its start and its call's end."""

    def wait(request, context):
        ended = threading.Event()
        assert context.add_callback(ended.set)
        events.put("started")
        ended.wait(WAIT)
        events.put(f"active: {context.is_active()}")
        return ""

    return wait


def test_the_four_shapes(connect):
    stub = connect(One=echo, Down=lambda text, _: iter(text), Up=lambda texts, _: "".join(texts), Both=each)
    assert stub.One("a") == stub.One.future("a").result() == stub.One.with_call(request="a")[0] == "a"
    assert (list(stub.Down("abc")), list(stub.Down(""))) == (["a", "b", "c"], [])
    assert stub.Up(iter("ab")) == stub.Up.future(request_iterator=iter("ab")).result() == "ab"
    requests = queue.Queue()
    call = stub.Both(iter(requests.get, None))
    for text in "ab":
        requests.put(text)
        assert next(call) == text and call.is_active()
    requests.put(None)
    assert (list(call), call.code(), call.done(), call.cancel()) == ([], StatusCode.OK, True, False)


def test_metadata_travels_both_ways(connect, release):
    def mirror(request, context):
        context.send_initial_metadata(own(context.invocation_metadata()))
        context.set_trailing_metadata(METADATA[::-1])
        with pytest.raises(ValueError):
            context.send_initial_metadata(())
        return context.peer()

    def slow(request, context):
        peer = mirror(request, context)
        release.wait(WAIT)
        yield peer

    stub = connect(One=mirror, Up=mirror, Down=slow)
    stream = stub.Down("", metadata=METADATA)
    assert own(stream.initial_metadata()) == METADATA  # before any reply
    release.set()
    assert all(list(stream))
    calls = [stub.One.with_call("", metadata=METADATA)[1], stub.Up.with_call(iter(""), metadata=METADATA)[1]]
    for call in *calls, stub.One.future("", metadata=METADATA), stream:
        assert own(call.initial_metadata()) == METADATA
        assert sorted(own(call.trailing_metadata())) == sorted(METADATA)
        assert call.initial_metadata()[0].key == "role"
    for bad in ("Upper", "a"), ("a b", "a"), ("a", "line\nfeed"), ("a", "é"):
        assert failure(stub.One, "", metadata=[bad]).code() == StatusCode.INTERNAL


def test_statuses(connect, caplog):
    def fail(how, context):
        if how == "rich":
            context.abort_with_status(rpc_status.to_status(rich_status()))
        if how == "abort":
            context.abort(StatusCode.PERMISSION_DENIED, MESSAGE)
        if how == "raise":
            raise KeyError("boom")
        context.set_code(StatusCode.ABORTED)
        context.set_details("set")
        assert (context.code(), context.details()) == (StatusCode.ABORTED, b"set")
        return ""

    def late(how, context):
        yield "first"
        fail(how, context)

    stub = connect(One=fail, Down=late, Up=lambda *_: None)
    for how, code, details in ("abort", StatusCode.PERMISSION_DENIED, MESSAGE), ("set", StatusCode.ABORTED, "set"):
        stream = stub.Down(how)
        assert next(stream) == "first"
        for error in failure(stub.One, how), stub.One.future(how).exception(), failure(next, stream):
            assert (error.code(), error.details()) == (code, details)
    assert rpc_status.from_call(failure(stub.One, "rich")) == rich_status()
    assert "Traceback" not in caplog.text
    error = failure(stub.One, "raise")
    assert error.code() == StatusCode.UNKNOWN and "boom" in error.details() and "KeyError" in caplog.text
    assert failure(list, stub.Both(iter(""))).code() == StatusCode.UNIMPLEMENTED
    assert failure(stub.One, 7).code() == failure(stub.Up, iter("")).code() == StatusCode.INTERNAL
    assert failure(stub.channel.unary_unary("/test.Text/One"), b"\xff").code() == StatusCode.INTERNAL


def test_deadlines(connect, release):
    def stalled():
        release.wait()
        yield ""

    def endless(request, context):
        while True:
            yield ""

    stub = connect(
        One=lambda _, context: str(context.time_remaining()), Up=lambda texts, _: "".join(texts), Down=endless
    )
    assert float(stub.One("")) > 1e9 and 0 < float(stub.One("", timeout=WAIT)) < 2 * WAIT
    assert failure(stub.One, "", timeout=-1).code() == StatusCode.DEADLINE_EXCEEDED
    assert failure(stub.Up, stalled(), timeout=0.1).code() == StatusCode.DEADLINE_EXCEEDED
    assert stub.Down("", timeout=0.1).code() == StatusCode.DEADLINE_EXCEEDED  # although nobody reads


@pytest.mark.parametrize("how", ["cancel", "drop", "close"])
def test_a_cancellation_reaches_the_handler(connect, how):
    events = queue.Queue()
    stub = connect(One=hang(events), Down=hang(events))
    future, stream = stub.One.future(""), stub.Down("")
    assert [events.get(timeout=WAIT) for _ in range(2)] == ["started"] * 2
    with pytest.raises(grpc.FutureTimeoutError):
        future.result(0.01)
    if how == "drop":
        del future, stream
    else:
        done = queue.Queue()
        future.add_done_callback(done.put)
        if how == "cancel":
            assert future.cancel() and stream.cancel() and future.cancelled()
            pytest.raises(grpc.FutureCancelledError, future.result)
        else:
            stub.channel.close()
            pytest.raises(ValueError, stub.One, "")
        assert done.get(timeout=WAIT).code() == failure(next, stream).code() == StatusCode.CANCELLED
    assert [events.get(timeout=WAIT) for _ in range(2)] == ["active: False"] * 2


def test_closing_the_channel_ends_a_plain_call(connect):
    events = queue.Queue()
    stub = connect(One=hang(events))
    with ThreadPoolExecutor() as threads:
        call = threads.submit(failure, stub.One, "")
        assert events.get(timeout=WAIT) == "started"
        stub.channel.close()
        assert call.result().code() == StatusCode.CANCELLED


def test_a_server_can_cancel(connect):
    stub = connect(One=lambda _, context: context.cancel() or "late")
    assert failure(stub.One, "").code() == StatusCode.CANCELLED


def test_failed_requests_never_look_complete(embedded):
    seen = queue.Queue()

    def read(texts, context):
        seen.put(next(texts))
        seen.put([failure(next, texts), failure(next, texts)])

    def broken():
        yield "a"
        assert seen.get(timeout=WAIT) == "a"
        raise KeyError

    aspen.grpc.server(embedded, handlers=[generic_handler(Up=read)]).start()
    assert failure(Stub(aspen.grpc.channel(embedded)).Up, broken()).code() == StatusCode.UNKNOWN
    assert len(seen.get(timeout=WAIT)) == 2


def test_interceptors(connect):
    order = []

    class Guard(grpc.ServerInterceptor):
        def __init__(self, name):
            self.name = name

        def intercept_service(self, continuation, details):
            order.append((self.name, details.method))
            if own(details.invocation_metadata):
                return continuation(details)
            return grpc.unary_unary_rpc_method_handler(lambda _, context: context.abort(StatusCode.UNAUTHENTICATED, ""))

    class Retry(grpc.UnaryUnaryClientInterceptor, grpc.StreamStreamClientInterceptor):
        def intercept_unary_unary(self, continuation, details, request):
            assert continuation(details, request).exception().code() == StatusCode.UNAUTHENTICATED
            return continuation(details._replace(metadata=METADATA), request)

        def intercept_stream_stream(self, continuation, details, requests):
            return continuation(details._replace(metadata=METADATA), map(str.upper, requests))

    plain = connect(One=echo, Both=each, interceptors=[Guard(1), Guard(2)])
    stub = Stub(grpc.intercept_channel(plain.channel, Retry()))
    assert stub.One("a") == "a"
    assert order == [(name, "/test.Text/One") for name in (1, 1, 2)]
    assert stub.One.future("a").result() == "a"
    assert list(stub.Both(iter("ab"))) == ["A", "B"]
    assert failure(list, plain.Both(iter("ab"))).code() == StatusCode.UNAUTHENTICATED


def test_a_method_of_one_request_ignores_later_ones(connect):
    assert connect(One=echo).channel.stream_unary("/test.Text/One")(iter([b"a", b"b"])) == b"a"


def test_interceptors_can_read_the_private_state(connect):
    states = queue.Queue()

    def watched(request, context):
        def note():
            state = context._state
            states.put((state.client == "cancelled", state.code, state.details, state.aborted))

        note()
        try:
            context.abort(StatusCode.NOT_FOUND, "no")
        finally:
            note()

    assert failure(connect(One=watched).One, "").code() == StatusCode.NOT_FOUND
    assert list(states.queue) == [(False, None, None, False), (False, StatusCode.NOT_FOUND, b"no", True)]


def abort_richly(message, context):
    status = rich_status()
    status.message = message
    context.abort_with_status(rpc_status.to_status(status))


def test_a_status_with_details_has_its_whole_message(connect):
    stub = connect(One=abort_richly, Down=abort_richly)
    for message in "a\0é", "":
        for error in failure(stub.One, message), failure(list, stub.Down(message)):
            assert rpc_status.from_call(error).message == message


def test_a_long_message_comes_from_the_details(embedded):
    """Only on the adapter: grpcio refuses some trailers of this size, at random."""
    aspen.grpc.server(embedded, handlers=[generic_handler(One=abort_richly)]).start()
    assert rpc_status.from_call(failure(Stub(aspen.grpc.channel(embedded)).One, "x" * 4200)).message == "x" * 4200


def test_other_details_do_not_replace_the_message():
    whole = rich_status().SerializeToString()
    for data, code in (whole, 3), (whole[:-1], 5), (whole[:1], 5), (b"\xff" * 20, 5), (b"\x08\x05\x12\x01\xff", 5):
        assert _details.whole_message({_details.DETAILS_KEY: base64.b64encode(data).decode()}, code) is None


def test_a_reply_leaves_out_what_cannot_travel(embedded, caplog):
    def fail(request, context):
        metadata = [("role", "José ☺"), ("role", "a\nb"), ("role", "\0"), ("role", b"\xff"), ("A", ""), ("added", "1")]
        context.send_initial_metadata(metadata)
        context.set_trailing_metadata([*metadata, (_details.DETAILS_KEY, bytes(13_000))])
        context.abort(StatusCode.NOT_FOUND, "no")

    def plain(request):
        aspen.current_call().set_trailers({"token-bin": "!!\nAA=="})
        return request

    aspen.grpc.server(embedded, handlers=[generic_handler(One=fail, Down=fail)]).start()
    stub = Stub(aspen.grpc.channel(embedded))
    for error in failure(stub.One, ""), failure(stub.One, ""), failure(list, stub.Down("")):
        assert (error.code(), error.details()) == (StatusCode.NOT_FOUND, "no")
        assert dict(error.initial_metadata()) == dict(error.trailing_metadata()) == {"role": "José ☺", "added": "1"}
    assert caplog.text.count("One leaves out the details") == 1
    embedded.serve("plain", {"One": plain})
    call = Stub(aspen.grpc.channel(embedded), "plain").One.with_call("")[1]
    assert call.trailing_metadata() == (("token-bin", b"\0"),)


def test_a_stop_waits_for_its_grace_period(connect, release):
    events = queue.Queue()
    stub = connect(One=lambda text, _: events.put("started") or (release.wait(WAIT) and text), Up=hang(events))
    running, endless = stub.One.future("done"), stub.Up.future(iter(""))
    assert [events.get(timeout=WAIT) for _ in range(2)] == ["started"] * 2
    stopped = stub.server.stop(WAIT)
    assert stub.server.wait_for_termination(0.01) and not stopped.is_set()
    assert failure(stub.One, "").code() in (StatusCode.UNAVAILABLE, StatusCode.CANCELLED)
    release.set()
    assert running.result() == "done"
    assert stub.server.stop(0).wait(WAIT) and stopped.wait(WAIT) and not stub.server.wait_for_termination(WAIT)
    assert endless.code() in (StatusCode.UNAVAILABLE, StatusCode.CANCELLED)


def test_limits(connect):
    events = queue.Queue()
    stub = connect(
        One=lambda text, _: text * 3,
        Up=hang(events),
        options=[("grpc.max_receive_message_length", 10)],
        channel_options=[("grpc.max_receive_message_length", 20), ("grpc.keepalive_time_ms", 100_000)],
        limit=1,
    )
    assert stub.One("ab") == "ababab"
    assert failure(stub.One, "a" * 7).code() == failure(stub.One, "a" * 11).code() == StatusCode.RESOURCE_EXHAUSTED
    calls = []
    wait_until(lambda: not events.empty() or calls.append(stub.Up.future(iter(""))))
    assert failure(stub.One, "").code() == StatusCode.RESOURCE_EXHAUSTED


def test_handlers_run_on_the_given_pool(connect):
    stub = connect(One=lambda *_: threading.current_thread().name, threads=1)
    [name] = {future.result() for future in [stub.One.future("") for _ in range(20)]}
    assert name.startswith("ThreadPoolExecutor")


def test_health_checking(connect):
    servicer = health.HealthServicer()
    channel = connect(lambda server: health_pb2_grpc.add_HealthServicer_to_server(servicer, server), threads=1).channel
    stub, states = health_pb2_grpc.HealthStub(channel), health_pb2.HealthCheckResponse
    watches = [stub.Watch(health_pb2.HealthCheckRequest()) for _ in range(2)]
    assert [next(watch).status for watch in watches] == [states.SERVING] * 2
    assert stub.Check(health_pb2.HealthCheckRequest()).status == states.SERVING
    assert failure(stub.Check, health_pb2.HealthCheckRequest(service="other")).code() == StatusCode.NOT_FOUND
    servicer.enter_graceful_shutdown()
    assert [next(watch).status for watch in watches] == [states.NOT_SERVING] * 2
    assert all(watch.cancel() for watch in watches)
    wait_until(lambda: not servicer._send_response_callbacks[""])


def test_a_call_fails_fast_unless_it_waits_for_ready(embedded):
    stub = Stub(aspen.grpc.channel(embedded))
    waiting = stub.One.future("a", wait_for_ready=True)
    assert failure(stub.One, "").code() == failure(next, stub.Down("")).code() == StatusCode.UNAVAILABLE
    aspen.grpc.server(embedded, handlers=[generic_handler(One=echo)]).start()
    assert waiting.result(WAIT) == "a"


def test_a_server_takes_any_shape_with_the_right_number_of_messages(embedded):
    methods = generic_handler(One=echo, Down=lambda text, _: iter(text), Up=lambda texts, _: "".join(texts), Both=each)
    aspen.grpc.server(embedded, handlers=[methods]).start()
    for method in "One", "Down", "Up", "Both":
        target = f"test.Text.{method}"
        assert embedded.call(target, b"a") == embedded.call(target, iter([b"a"])) == b"a"
        assert list(embedded.call_stream(target, b"a")) == [b"a"]
    for method, request in ("One", iter([])), ("Down", b"ab"), ("Down", b""), ("One", 1):
        assert error_code(embedded.call, f"test.Text.{method}", request) == "REMOTE_ERROR"


def test_a_handlers_operations_outlive_its_call(tmp_path):
    outcomes = queue.Queue()

    def late(request, context):
        with node.subscribe("quiet") as messages:
            yield ""
            wait_until(lambda: not context.is_active())
            outcomes.put([error_code(node.kv.put, "k", "v"), error_code(messages.next, 0.01)])

    with aspen.open(tmp_path / "node", defaults="0.4") as node:
        aspen.grpc.server(node, handlers=[generic_handler(Down=late)]).start()
        assert next(Stub(aspen.grpc.channel(node)).Down("")) == ""
        assert outcomes.get(timeout=WAIT) == [None, "DEADLINE_EXCEEDED"]


def test_what_cannot_be_honoured_is_refused_by_name(embedded):
    class CatchAll(grpc.GenericRpcHandler):
        def service(self, details):
            return None

    server, stub = aspen.grpc.server(embedded), Stub(aspen.grpc.channel(embedded))
    for name, attempt in {
        "channel credentials": lambda: aspen.grpc.channel(embedded, credentials=grpc.local_channel_credentials()),
        "call credentials": lambda: stub.One("", credentials=grpc.access_token_call_credentials("token")),
        "server credentials": lambda: server.add_secure_port("127.0.0.1:0", grpc.local_server_credentials()),
        "add_insecure_port": lambda: server.add_insecure_port("127.0.0.1:0"),
        "CatchAll": lambda: server.add_generic_rpc_handlers([CatchAll()]),
        "grpc.service_config": lambda: aspen.grpc.channel(embedded, [("grpc.service_config", "{}")]),
        "max_send": lambda: aspen.grpc.channel(embedded, [("grpc.max_send_message_length", -1)]),
        "max_receive": lambda: aspen.grpc.server(embedded, options=[("grpc.max_receive_message_length", 5 << 20)]),
    }.items():
        with pytest.raises(aspen.Unsupported, match=name):
            attempt()
    with pytest.raises(TypeError, match="aio.Node"):
        aspen.grpc.aio.channel(embedded)


def test_the_mapping_is_that_of_the_fixture():
    fixture = rows("rpc", "grpc")
    codes = {row["error"]: row["code"] for row in fixture["codes"]}
    for kind in aspen.AspenError.__subclasses__():
        assert _mapping.status_of(kind()).code.value[0] == codes.get(kind.code, 2)
    for row in fixture["metadata"]:
        pairs = tuple((key, bytes.fromhex(value) if key.endswith("-bin") else value) for key, value in row["pairs"])
        assert _mapping.to_headers(pairs) == row["headers"]
        assert _mapping.to_metadata(row["headers"]) == pairs


def test_a_dropped_channel_ends_its_thread(embedded):
    before = set(threading.enumerate())
    assert Stub(aspen.grpc.channel(embedded)).One.future("").code() == StatusCode.UNAVAILABLE
    wait_until(lambda: gc.collect() >= 0 and set(threading.enumerate()) <= before)


def test_the_base_package_does_not_import_grpc():
    source = "import sys; from aspen import *; print([name for name in sys.modules if 'grpc' in name])"
    assert subprocess.check_output([sys.executable, "-c", source], text=True) == "[]\n"
