"""train.json: "Packet trains" in docs/reference/wire.md."""

import struct
from typing import Any

TAG = b"tag!"
HEADER_BYTES = 20


def part(packet: bytes, number: int, index: int, offset: int, load: bytes) -> bytes:
    return packet[:9] + TAG + struct.pack(">HHHB", number, len(packet), offset, index) + load


def cut(packet: bytes, number: int, datagram_bytes: int) -> dict[str, Any]:
    step = datagram_bytes - HEADER_BYTES
    parts = [part(packet, number, at // step, at, packet[at : at + step]) for at in range(0, len(packet), step)]
    return {"packet": packet.hex(), "number": number, "datagram_bytes": datagram_bytes,
            "parts": [one.hex() for one in parts]}  # fmt: skip


def trains() -> dict[str, Any]:
    packet = bytes(range(64, 128))
    ignored = {
        "index 64": part(packet, 1, 64, 0, packet),
        "beyond the end": part(packet, 1, 0, 1, packet),
        "no bytes": part(packet, 1, 0, 0, b""),
        "another tag": part(packet, 1, 0, 0, packet).replace(TAG, b"tag?"),
    }
    return {
        "about": __doc__,
        "tag": TAG.hex(),
        "trains": [cut(packet, 1, 52), cut(packet, 65_535, 41), cut(packet * 5, 258, 300)],
        "ignored": [{"name": name, "hex": one.hex()} for name, one in ignored.items()],
    }
