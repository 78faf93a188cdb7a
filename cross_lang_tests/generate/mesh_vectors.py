"""mesh.json: "The mesh" in docs/wire.md."""

from itertools import groupby
from typing import Any

import ed25519
from aspen_wire import domain_hash
from membership_vectors import NETWORK, NODE, NOW, encode_chain, grant, key, seed
from messages import Fixed, Row, encode, invalid, valid

SUBJECT = Fixed(key("node"))
RECORD: Row = {
    "message": 1,
    "node": SUBJECT,
    "version": NOW,
    "session": 7,
    "left": False,
    "chain": Fixed(encode_chain([grant("root", NODE, "node")])),
    "addresses": ["10.0.0.7:4000"],
    "tags": ["gpu", "zone=süd"],
    "offers": [{"kind": 3, "name": "math", "detail": b""}, {"kind": 200, "name": "", "detail": b"\xff"}],
}


def digest(offers: Any) -> bytes:
    leaves = sorted(domain_hash("aspen/offer/1", bytes([o["kind"]]), o["name"].encode(), o["detail"]) for o in offers)
    buckets = (b"".join(bucket) for _, bucket in groupby(leaves, key=lambda leaf: leaf[0]))
    return domain_hash("aspen/offers/1", b"".join(domain_hash("aspen/offer-bucket/1", one) for one in buckets))


def signed(record: Row, signer: str = "node", network: bytes = NETWORK) -> bytes:
    covered = domain_hash("aspen/peer/2", network, encode(record | {"offers": []}), digest(record["offers"]))
    return encode(record) + bytes(ed25519.sign(seed(signer), covered))


def signed_records() -> list[Row]:
    stranger = Fixed(encode_chain([grant("other", NODE, "node")]))
    expired = Fixed(encode_chain([grant("root", NODE, "node", not_after=NOW - 1)]))
    examples = [
        ("valid", signed(RECORD), None),
        ("a departure", signed(RECORD | {"left": True, "offers": []}), None),
        ("signed by another key", signed(RECORD, signer="other"), "PROTOCOL"),
        ("signed for another network", signed(RECORD, network=key("other")), "PROTOCOL"),
        ("changed after signing", encode(RECORD | {"left": True}) + signed(RECORD)[-64:], "PROTOCOL"),
        ("not admitted by the root", signed(RECORD | {"chain": stranger}), "NOT_A_MEMBER"),
        ("expired", signed(RECORD | {"chain": expired}), "GRANT_EXPIRED"),
        ("a control character in a tag", signed(RECORD | {"tags": ["\x1b[2J"]}), "INVALID_ARGUMENT"),
    ]
    return [{"name": name, "hex": data.hex(), "error": error} for name, data, error in examples]


def mesh() -> Row:
    status: Row = {"node": SUBJECT, "version": NOW, "state": 0}
    entry = {"status": status, "age": 0, "record": signed(RECORD), "base": 0, "removed": []}
    delta = entry | {"base": NOW - 1, "removed": [{"kind": 3, "name": "old", "detail": b""}]}
    failed = entry | {"status": status | {"state": 2}, "age": 5_000_000_000, "record": b""}
    ping: Row = {"message": 1, "id": 300, "receiver": status}
    reply = {"message": 7, "id": 2, "observed": "[::1]:9", "entries": [failed], "more": True, "known": NOW}
    return {
        "network": NETWORK.hex(),
        "now": str(NOW),
        "valid": [
            valid("record", "record", RECORD),
            valid("frame", "ping", ping),
            valid("frame", "ack", ping | {"message": 2, "checksum": 2**64 - 1}),
            valid("frame", "ping_request", {"message": 3, "id": 1, "target": SUBJECT}),
            valid("frame", "update", {"message": 4, "entries": [entry, delta]}),
            valid("frame", "want", {"message": 5, "nodes": [status]}),
            valid("frame", "sync", {"message": 6, "id": 2, "entries": [failed]}),
            valid("frame", "sync_reply", reply),
        ],
        "invalid": [
            invalid("record", "version 0", RECORD | {"version": 0}, "out of range"),
            invalid("record", "unsorted tags", RECORD | {"tags": ["b", "a"]}, "not ascending"),
            invalid("record", "five addresses", RECORD | {"addresses": ["a:1"] * 5}, "over the limit"),
            invalid("frame", "kind 8", {"message": 8}, "unknown kind"),
            invalid("frame", "state 4", ping | {"receiver": status | {"state": 4}}, "out of range"),
            invalid("frame", "an extra field", ping | {"extra": 1}, "bytes left over"),
        ],
        "signed": signed_records(),
        "tags": [
            {"tag": "zone=süd", "error": None},
            {"tag": "", "error": "INVALID_ARGUMENT"},
            {"tag": "two words", "error": "INVALID_ARGUMENT"},
            {"tag": "t" * 256, "error": "LIMIT_EXCEEDED"},
        ],
    }
