"""The two directions of the payload rule, as every capability uses them."""

from __future__ import annotations

import functools
import json
import math
import typing
from collections.abc import Callable
from typing import Any, TypeVar, overload

from ._annotations import UNIONS
from ._decoder import Compiler
from ._encoder import DIGITS_MAX, to_json, to_plain
from ._faults import DecodeError, Decoder, EncodeError, MismatchError

T = TypeVar("T")

#: From a body and whether it is JSON to a value.
BodyReader = Callable[[bytes, bool], Any]


def _finite(text: str) -> float:
    if math.isfinite(number := float(text)):
        return number
    raise ValueError("a number is out of range")


_parser = json.JSONDecoder(parse_float=_finite, parse_constant=_finite)
_scan = _parser.scan_once  # type: ignore[attr-defined]


def _diagnose(data: bytes) -> MismatchError:
    try:
        to_plain(json.loads(data.decode()))
    except MismatchError as error:
        return error
    except RecursionError:
        return MismatchError("nested too deeply")
    except (json.JSONDecodeError, UnicodeDecodeError):
        pass
    except ValueError:
        return MismatchError(f"an integer has more than {DIGITS_MAX} digits")
    return MismatchError("not valid JSON")


def parse(data: bytes) -> Any:
    """Errors: DecodeError."""
    try:
        text = data.decode()
        try:
            value, end = _scan(text, 0)  # a third of the time of `decode`, which also skips white space
        except StopIteration:
            end = -1
        return value if end == len(text) else _parser.decode(text)
    except (ValueError, RecursionError):
        raise _diagnose(data).as_error(DecodeError) from None


def _checked(decode: Decoder, value: object) -> Any:
    try:
        return decode(value)
    except MismatchError as error:
        fault = error
    except RecursionError:
        fault = MismatchError("nested too deeply")
    raise fault.as_error(DecodeError)


@functools.lru_cache(1024)
def _cached(declared: Any, _spelling: str) -> Decoder:
    return functools.partial(_checked, Compiler().compile(declared))


def decoder(declared: Any) -> Decoder:
    """A function from parsed JSON to `declared`, which raises DecodeError. Errors: TypeError (unsupported type)."""
    if isinstance(declared, type):
        return _cached(declared, "")
    try:
        return _cached(declared, repr(declared))  # unions that differ in their order are equal
    except TypeError:  # it may only be unhashable
        return functools.partial(_checked, Compiler().compile(declared))


def _require_bytes(value: object) -> bytes:
    if not isinstance(value, bytes):
        raise DecodeError("the value: expected raw bytes, got JSON")
    return value


def body_decoder(declared: Any) -> Decoder:
    """Like `decoder`, for a whole body, in which bytes are raw."""
    if declared is bytes:
        return _require_bytes
    check = decoder(declared)
    if typing.get_origin(declared) not in UNIONS or bytes not in typing.get_args(declared):
        return check
    return lambda value: value if isinstance(value, bytes) else check(value)


def read_body(data: bytes, is_json: bool) -> Any:
    return parse(data) if is_json else data


def reply_reader(returns: Any) -> BodyReader:
    """Reads the reply or result of a handler that ran, so its DecodeError is "maybe" applied."""
    if returns is Any:
        return read_body
    check = body_decoder(returns)

    def read(data: bytes, is_json: bool) -> Any:
        try:
            return check(read_body(data, is_json))
        except DecodeError as error:
            error.applied, error._of_own_call = "maybe", True
            raise

    return read


def is_permanent(error: BaseException) -> bool:
    """Whether another attempt would fail on the same value. Another handler's reply may be different then."""
    return isinstance(error, (EncodeError, DecodeError)) and error.applied == "no"


def encode(value: object) -> bytes:
    """A value as the data of a message, a queue item, a log record or a blob: bytes as they are, others as JSON.

    Errors: EncodeError, which names the field that would not arrive as it is.
    """
    return bytes(value) if isinstance(value, (bytes, bytearray, memoryview)) else to_json(value, "payload")


@overload
def decode(data: bytes, declared: type[T]) -> T: ...
@overload
def decode(data: bytes, declared: Any = ...) -> Any: ...
def decode(data: bytes, declared: Any = Any) -> Any:
    """The value that `encode` made `data` from, as the type `declared`. Errors: DecodeError, which names the field."""
    if not isinstance(data, (bytes, bytearray, memoryview)):
        raise TypeError(f"data is {type(data).__name__}; it must be bytes, such as a message's `data`")
    return bytes(data) if declared is bytes else decoder(declared)(parse(bytes(data)))
