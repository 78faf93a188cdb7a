"""Reply metadata, failing fast, declined calls, and whom a nested error blames."""

import pickle
import queue

import aspen
import pytest
from cluster import InProcessCluster
from google.protobuf import struct_pb2, wrappers_pb2
from support import WAIT, error_code

MESSAGE = "\tno such\r\nitem ☺"
SHAPES = ["unary", "stream", "upload", "duplex"]


def reply(_):
    call = aspen.current_call()
    call.send_headers({"h": "1"})
    call.set_trailers({"t": "old"})
    call.set_trailers({"t": "2"})
    if "fail" in call.headers:
        raise aspen.StatusError(404, MESSAGE)
    return "done"


def decline(_):
    raise aspen.RetryElsewhere("not here")


def call(node, shape, target, **options):
    if shape in ("unary", "upload"):
        return [node.call(target, iter([1]) if shape == "upload" else 1, **options)]
    return list(node.call_stream(target, 1, **options) if shape == "stream" else node.call_duplex(target, **options))


@pytest.mark.parametrize("shape", SHAPES)
def test_replies_and_errors_carry_metadata(node, shape):
    node.serve("s", {"reply": reply, "plain": lambda _: 1})
    metadata, expected = aspen.ReplyMetadata(), aspen.ReplyMetadata({"h": "1"}, {"t": "2"})
    assert call(node, shape, "s.reply", metadata=metadata) == ["done"]
    assert metadata == expected
    assert call(node, shape, "s.plain", metadata=metadata) == [1]
    assert metadata == aspen.ReplyMetadata()
    for options in {"metadata": metadata}, {}:
        with pytest.raises(aspen.RemoteError) as caught:
            call(node, shape, "s.reply", headers={"fail": ""}, **options)
        error = pickle.loads(pickle.dumps(caught.value))
        assert (error.remote_message, error.headers, error.trailers) == (MESSAGE, {"h": "1"}, {"t": "2"})
    assert metadata == expected


def test_headers_come_once_and_before_the_first_part(node):
    def parts(first):
        call = aspen.current_call()
        if first:
            call.send_headers({"h": "1"})
            yield error_code(call.send_headers, {})
        else:
            yield "part"
            yield error_code(call.send_headers, {})
        call.wait_cancelled(WAIT)

    node.serve("s", {"parts": parts})
    metadata = aspen.ReplyMetadata()
    with node.call_stream("s.parts", True, metadata=metadata) as stream:
        assert (next(stream), metadata.headers) == ("INVALID_ARGUMENT", {"h": "1"})
    with node.call_stream("s.parts", False) as stream:
        assert [next(stream), next(stream)] == ["part", "INVALID_ARGUMENT"]


def test_the_replies_of_call_all_carry_metadata(node):
    node.serve("s", {"reply": reply})
    [good], [bad] = node.call_all("s.reply"), node.call_all("s.reply", headers={"fail": ""})
    for carrier in good, bad, bad.error:
        assert (carrier.headers, carrier.trailers) == ({"h": "1"}, {"t": "2"})
    assert (good.remote_message, bad.remote_message, bad.error.remote_message) == ("", MESSAGE, MESSAGE)
    with pytest.raises(TypeError, match="each reply"):
        node.call_all("s.reply", metadata=aspen.ReplyMetadata())
    with pytest.raises(TypeError, match="headers"):
        node.call("s.reply", metadata={"a": "b"})


def test_every_call_can_fail_fast(node):
    for shape in SHAPES:
        assert error_code(call, node, shape, "nobody.home", fail_fast=True, timeout=WAIT) == "UNAVAILABLE"
    assert error_code(node.call_all, "nobody.home", fail_fast=True, timeout=WAIT) == "UNAVAILABLE"


def test_a_declined_call_moves_and_is_not_logged(tmp_path, caplog):
    with InProcessCluster(tmp_path) as cluster, aspen.connect(cluster.ticket) as one:
        one.serve("s", {"m": decline})
        for shape in SHAPES:
            with pytest.raises(aspen.Unavailable) as caught:
                call(one, shape, "s.m")
            assert (caught.value.remote_message, caught.value.applied) == ("not here", "no")
        with aspen.connect(cluster.ticket) as other:
            other.serve("s", {"m": lambda _: "taken"})
            assert len(one.call_all("s.m")) == 2
            assert [one.call("s.m") for _ in range(4)] == ["taken"] * 4
    assert "failed" not in caplog.text


def test_a_nested_error_is_the_handlers_own_failure(embedded, caplog):
    def number(value: int):
        return value

    ran = queue.Queue()
    handlers = {
        "number": number,
        "decline": decline,
        "bad_request": lambda _: embedded.call("s.number", "text"),
        "bad_reply": lambda _: embedded.call("s.number", 1, returns=str),
        "unavailable": lambda _: ran.put(1) or embedded.call("s.decline"),
        "own": lambda _: aspen.decode(b"1", str),
    }
    embedded.serve("s", handlers)
    for method in "bad_request", "bad_reply", "unavailable":
        assert error_code(embedded.call, f"s.{method}") == "REMOTE_ERROR"
        assert f"s.{method} failed" in caplog.text
    assert ran.qsize() == 1
    assert error_code(embedded.call, "s.own") == "BAD_REQUEST"


def test_a_protobuf_message_is_refused_with_the_remedy(embedded):
    message = wrappers_pb2.Int64Value(value=7)
    embedded.serve("s", {"echo": lambda request: request})
    for value in message, {"inner": [message]}:
        for use in aspen.encode, lambda value: embedded.call("s.echo", value):
            with pytest.raises(aspen.EncodeError, match="SerializeToString"):
                use(value)
    for declared in type(message), list[type(message)]:
        with pytest.raises(TypeError, match="FromString"):
            embedded.call("s.echo", {}, returns=declared)
    mapping = struct_pb2.Struct()
    mapping.update({"a": 1.5, "b": {"c": "d"}})
    assert embedded.call("s.echo", mapping) == {"a": 1.5, "b": {"c": "d"}}
