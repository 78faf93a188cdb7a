"""relay.json: "Relays and NAT traversal" in docs/reference/wire.md."""

import hashlib

from aspen_wire import varint
from membership_vectors import key
from messages import Fixed, Row, invalid, valid


def proof(secret: bytes, purpose: str, sender: bytes, number: int, more: bytes) -> Row:
    parts = [b"aspen/relay/proof/1", secret, purpose.encode(), sender, bytes(varint(number)), more]
    digest = hashlib.blake2b(b"".join(bytes(varint(len(part))) + part for part in parts), digest_size=32)
    given = {"secret": secret.hex(), "purpose": purpose, "sender": sender.hex(), "number": str(number)}
    return given | {"more": more.hex(), "proof": digest.digest()[:16].hex()}


def relay() -> Row:
    a, b, near, far, third = (Fixed(key(name)) for name in ("a", "b", "near", "far", "third"))

    def envelope(path: list[Fixed], body: Row) -> Row:
        return {"message": 1, "path": path, "may_dial": True, "body": body}

    packet: Row = {"message": 1, "part": 0, "number": 0, "bytes": b"\x40ciphertext"}
    probe: Row = {"message": 2, "answer": False, "round": 3, "proof": bytes(range(16))}
    knock: Row = {"message": 1, "token": bytes(16), "answer": True, "nonce": 2**63, "proof": bytes(range(16))}
    observed: Row = {"message": 2, "address": "198.18.0.7:4000", "relay": True}
    punch: Row = {"message": 3, "answer": False, "addresses": ["198.18.0.7:4000", "[2001:db8::7]:4000"]}
    inline: Row = {"answer": True, "round": 3, "proof": bytes(range(16))}
    moving: Row = {"message": 2, "sender": a, "probe": inline}
    gateway: Row = {"node": near, "url": "wss://aspen.example/tunnel"}
    return {
        "valid": [
            valid("envelope", "packet", envelope([a, near, b], packet)),
            valid("envelope", "half", envelope([a, near, far, b], packet | {"part": 2, "number": 65535})),
            valid("envelope", "probe", envelope([a, near, b], probe)),
            valid("envelope", "refusal", envelope([near, a], {"message": 3, "target": b, "reason": 1})),
            valid("nat", "observe", {"message": 1, "home": True}),
            valid("nat", "observed", observed | {"hints": [{"node": near, "address": "relay.example:7000"}]}),
            valid("nat", "punch", punch),
            valid("knock", "knock", knock),
            valid("tunnel_probe", "probe in a tunnel", moving),
            valid("gateway_urls", "one gateway", {"message": 1, "gateways": [gateway]}),
        ],
        "invalid": [
            invalid("envelope", "three relays", envelope([a, near, far, third, b], packet), "too many"),
            invalid("envelope", "1,001 bytes", envelope([a, near, b], packet | {"bytes": bytes(1001)}), "too long"),
            invalid("envelope", "round 0", envelope([a, near, b], probe | {"round": 0}), "out of range"),
            invalid("nat", "nine addresses", punch | {"addresses": ["10.0.0.1:1"] * 9}, "too many"),
            invalid("knock", "a long proof", knock | {"proof": bytes(17)}, "too long"),
            invalid("tunnel_probe", "round 0", moving | {"probe": inline | {"round": 0}}, "out of range"),
            invalid("gateway_urls", "33 gateways", {"message": 1, "gateways": [gateway] * 33}, "too many"),
        ],
        "proofs": [
            proof(bytes(range(32)), "probe", a, 300, near + far),
            proof(bytes(range(32)), "token", bytes(32), 0, b""),
        ],
    }
