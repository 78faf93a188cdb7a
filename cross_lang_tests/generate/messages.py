"""An encoder for the modules' messages that goes by the types of an example's values.

A dict is its values in order; with the key "message" it is a message of that kind. None is an absent optional.
"""

from dataclasses import dataclass

from aspen_wire import varint
from packing import message, text

Row = dict[str, object]


class Fixed(bytes):
    """Bytes that are written without a length: a node id or an encoded grant chain."""


@dataclass
class Some:
    """An optional that is present."""

    value: object


def encode(value: object) -> bytes:
    if value is None:
        return b"\0"
    if isinstance(value, Some):
        return b"\1" + encode(value.value)
    if isinstance(value, Fixed):
        return value
    if isinstance(value, int):
        return bytes(varint(int(value)))
    if isinstance(value, list):
        return encode(len(value)) + b"".join(map(encode, value))
    if isinstance(value, dict):
        if not isinstance(value.get("message"), int):
            return b"".join(map(encode, value.values()))
        return bytes(message(value["message"], encode({k: v for k, v in value.items() if k != "message"})))
    return bytes(text(value))


def as_json(value: object) -> object:
    if isinstance(value, Some):
        return as_json(value.value)
    if isinstance(value, dict):
        return {name: as_json(item) for name, item in value.items()}
    if isinstance(value, list):
        return [as_json(item) for item in value]
    if isinstance(value, bytes):
        return value.hex()
    return value if value is None or isinstance(value, bool) else str(value)


def valid(form: str, name: str, value: object) -> Row:
    return {"form": form, "name": name, "hex": encode(value).hex(), "value": as_json(value)}


def invalid(form: str, name: str, value: object, reason: str) -> Row:
    return {"form": form, "name": name, "hex": encode(value).hex(), "reason": reason}
