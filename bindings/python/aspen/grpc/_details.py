"""Reads the code and the message of a google.rpc.Status, without protobuf."""

from __future__ import annotations

import base64
import io
from collections.abc import Mapping

DETAILS_KEY = "grpc-status-details-bin"

_CODE_TAG, _MESSAGE_TAG, _DETAIL_TAG = 0x08, 0x12, 0x1A


def _varint(data: io.BytesIO) -> int:
    number = 0
    for shift in range(0, 35, 7):
        [byte] = data.read(1)
        number |= (byte & 0x7F) << shift
        if byte < 0x80:
            return number
    raise ValueError("the number is too large")


def whole_message(trailers: Mapping[str, str], code: int) -> str | None:
    """The message in the details of a status with this code. aspen cuts a long message, but not this copy."""
    found_code, message = 0, None
    try:
        encoded = base64.b64decode(trailers.get(DETAILS_KEY, "") + "==")
        data = io.BytesIO(encoded)
        while data.tell() < len(encoded):
            tag, number = _varint(data), _varint(data)
            if tag == _CODE_TAG:
                found_code = number
            elif tag not in (_MESSAGE_TAG, _DETAIL_TAG) or len(field := data.read(number)) < number:
                return None
            elif tag == _MESSAGE_TAG:
                message = field.decode()
    except ValueError:
        return None
    return message if found_code == code else None
