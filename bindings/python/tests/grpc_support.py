"""A service of text messages, and its stub, in the form that grpcio's generator gives them."""

import grpc
from google.protobuf import any_pb2, wrappers_pb2
from google.rpc import status_pb2

METHODS = {"One": "unary_unary", "Down": "unary_stream", "Up": "stream_unary", "Both": "stream_stream"}
METADATA = (("role", "a, b"), ("role", ""), ("role", "c"), ("token-bin", b"\0\xff\n"))
MESSAGE = "\tno such\r\nitem ☺"
LOCAL = [("grpc.enable_http_proxy", 0)]


def rich_status():
    detail = any_pb2.Any()
    detail.Pack(wrappers_pb2.StringValue(value="milk"))
    return status_pb2.Status(code=5, message=MESSAGE, details=[detail])


def own(metadata):
    return tuple((key, value) for key, value in metadata if key in ("role", "token-bin", "added"))


class Stub:
    def __init__(self, channel, service="test.Text"):
        for name, shape in METHODS.items():
            make = getattr(channel, shape)
            setattr(
                self,
                name,
                make(f"/{service}/{name}", request_serializer=str.encode, response_deserializer=bytes.decode),
            )


def encode(text):
    """grpc.aio's server turns text into bytes before it calls this."""
    return text if isinstance(text, bytes) else text.encode()


def generic_handler(**behaviours):
    """Stubs from before grpcio 1.63 register only this."""
    handlers = {
        name: getattr(grpc, f"{METHODS[name]}_rpc_method_handler")(behaviour, bytes.decode, encode)
        for name, behaviour in behaviours.items()
    }
    return grpc.method_handlers_generic_handler("test.Text", handlers)
