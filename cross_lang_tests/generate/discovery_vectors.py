"""discovery.json: "Discovery" in docs/reference/wire.md."""

import struct
from base64 import b32encode

import ed25519
from aspen_wire import domain_hash
from membership_vectors import NETWORK, NOW, key, seed
from messages import Fixed, Row, encode, invalid, valid

ANNOUNCEMENT: Row = {
    "message": 1,
    "node": Fixed(key("node")),
    "time_unix_ms": NOW // 10**6,
    "addresses": ["10.0.0.7:4000", "db.example:4000"],
}


def chacha20_block(secret: bytes, counter: int, nonce: bytes) -> bytes:
    start = struct.unpack("<16I", b"expand 32-byte k" + secret + struct.pack("<I", counter) + nonce)
    state = list(start)
    for diagonal in [0, 1] * 10:
        for column in range(4):
            a, b, c, d = (4 * row + (column + row * diagonal) % 4 for row in range(4))
            for x, y, z, shift in ((a, b, d, 16), (c, d, b, 12), (a, b, d, 8), (c, d, b, 7)):
                state[x] = (state[x] + state[y]) % 2**32
                state[z] ^= state[x]
                state[z] = (state[z] << shift | state[z] >> 32 - shift) % 2**32
    return struct.pack("<16I", *((x + y) % 2**32 for x, y in zip(start, state, strict=True)))


def encrypt(secret: bytes, nonce: bytes, plain: bytes) -> bytes:
    """ChaCha20-Poly1305 of RFC 8439, without associated data."""
    stream = b"".join(chacha20_block(secret, counter, nonce) for counter in range(len(plain) // 64 + 2))
    cipher = bytes(x ^ y for x, y in zip(plain, stream[64:], strict=False))
    covered = cipher + bytes(-len(cipher) % 16) + struct.pack("<QQ", 0, len(cipher))
    factor, tag = int.from_bytes(stream[:16], "little") & 0x0FFFFFFC0FFFFFFC0FFFFFFC0FFFFFFF, 0
    for at in range(0, len(covered), 16):
        tag = (tag + int.from_bytes(covered[at : at + 16] + b"\1", "little")) * factor % (2**130 - 5)
    return cipher + ((tag + int.from_bytes(stream[16:32], "little")) % 2**128).to_bytes(16, "little")


def sealed(announcement: Row, signer: str = "node", network: bytes = NETWORK) -> bytes:
    message = encode(announcement)
    plain = message + bytes(ed25519.sign(seed(signer), domain_hash("aspen/announcement/1", network, message)))
    nonce: bytes = domain_hash("aspen/announcement-nonce/1", plain)[:12]
    return nonce + encrypt(domain_hash("aspen/announcement-key/1", network), nonce, plain)


def label(domain: str, *parts: bytes) -> str:
    return b32encode(domain_hash(domain, *parts)[:10]).decode().lower()


def discovery() -> Row:
    refused = [
        ("signed by another key", sealed(ANNOUNCEMENT, signer="other"), "PROTOCOL"),
        ("of another network", sealed(ANNOUNCEMENT, network=key("other")), "PROTOCOL"),
        ("port 0", sealed(ANNOUNCEMENT | {"addresses": ["10.0.0.7:0"]}), "INVALID_ARGUMENT"),
        ("over 640 bytes", sealed(ANNOUNCEMENT | {"addresses": ["a" * 250 + ":1"] * 2}), "LIMIT_EXCEEDED"),
    ]
    return {
        "network": NETWORK.hex(),
        "node_seed": seed("node").hex(),
        "network_label": label("aspen/network-label/1", NETWORK),
        "node_label": label("aspen/node-label/1", NETWORK, key("node")),
        "sealed": sealed(ANNOUNCEMENT).hex(),
        "refused": [{"name": name, "hex": data.hex(), "error": error} for name, data, error in refused],
        "valid": [valid("announcement", "announcement", ANNOUNCEMENT)],
        "invalid": [invalid("announcement", "9 addresses", ANNOUNCEMENT | {"addresses": ["a:1"] * 9}, "too many")],
    }
