"""mesh.json: "The mesh" in docs/reference/wire.md."""

import struct
from itertools import groupby
from typing import Any

import ed25519
from aspen_wire import domain_hash, encode_rights
from membership_vectors import INVITATION, NETWORK, NODE, NOW, encode_chain, grant, key, seed
from messages import Fixed, Row, encode, invalid, valid

SUBJECT = Fixed(key("node"))
NUMBER: Row = {"name": "cpus", "type": 1, "bits": int.from_bytes(struct.pack("<d", 8), "little"), "texts": []}
MODELS: Row = {"name": "models", "type": 3, "bits": 0, "texts": ["a", "b"]}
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
    "capabilities": [NUMBER, MODELS],
    "reach": {"relay": True, "nat": 2, "relays": [SUBJECT]},
}


def digest(offers: Any) -> bytes:
    leaves = sorted(domain_hash("aspen/offer/1", bytes([o["kind"]]), o["name"].encode(), o["detail"]) for o in offers)
    buckets = (b"".join(bucket) for _, bucket in groupby(leaves, key=lambda leaf: leaf[0]))
    return domain_hash("aspen/offers/1", b"".join(domain_hash("aspen/offer-bucket/1", one) for one in buckets))


def signed(record: Row, signer: str = "node", network: bytes = NETWORK) -> bytes:
    covered = domain_hash("aspen/peer/2", network, encode(record | {"offers": []}), digest(record["offers"]))
    return encode(record) + bytes(ed25519.sign(seed(signer), covered))


def with_tag_rules(invitation: list[str], node: list[str] | None) -> bytes:
    """RECORD, admitted by a ticket with those rules. `node` are the rules of the node's own link."""
    chain = []
    for issuer, kind, subject, rules in (("root", INVITATION, "a", invitation), ("a", NODE, "node", node)):
        link = grant(issuer, kind, subject)
        fields = link["subject"] + encode(link["roles"]) + encode_rights(link) + encode(0) + link["revocation_id"]
        if rules is not None:
            kind, fields = kind + 32, fields + encode(rules)
            covered = domain_hash("aspen/grant/3", NETWORK, bytes([kind]) + fields)
            link["signature"] = ed25519.sign(seed(issuer), covered)
        chain.append({"message": kind, "fields": Fixed(fields + link["signature"])})
    return signed(RECORD | {"chain": chain})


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
        ("unsorted capabilities", signed(RECORD | {"capabilities": [MODELS, NUMBER]}), "PROTOCOL"),
        ("not a number", signed(RECORD | {"capabilities": [NUMBER | {"bits": 2**64 - 1}]}), "PROTOCOL"),
        ("tags within the rules", with_tag_rules(["+gpu", "z*"], ["+gpu", "zone=*"]), None),
        ("a tag outside the rules", with_tag_rules(["gpu"], ["gpu"]), "PERMISSION_DENIED"),
        ("a required tag is missing", with_tag_rules(["*", "+edge"], ["*", "+edge"]), "PERMISSION_DENIED"),
        ("wider tag rules", with_tag_rules(["gpu", "zone=*"], ["gpu", "z*"]), "NOT_A_MEMBER"),
        ("a required tag is dropped", with_tag_rules(["*", "+edge"], ["*"]), "NOT_A_MEMBER"),
        ("the tag rules are dropped", with_tag_rules(["gpu"], None), "NOT_A_MEMBER"),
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
            valid("process", "process", {"message": 1, "host": "web-1", "program": "shop.py", "pid": 4321}),
            valid("frame", "ping", ping),
            valid("frame", "ack", ping | {"message": 2, "checksum": 2**64 - 1}),
            valid("frame", "ping_request", {"message": 3, "id": 1, "target": SUBJECT}),
            valid("frame", "update", {"message": 4, "entries": [entry, delta]}),
            valid("frame", "want", {"message": 5, "nodes": [status]}),
            valid("frame", "sync", {"message": 6, "id": 2, "entries": [failed]}),
            valid("frame", "sync_reply", reply),
            valid("frame", "sync of live nodes", {"message": 6, "id": 2 << 62 | 2, "entries": []}),
            valid("frame", "push_request", {"message": 8, "target": SUBJECT}),
            valid("frame", "pushed", {"message": 9, "target": SUBJECT, "version": NOW}),
            valid("frame", "dial_request", {"message": 10, "target": SUBJECT}),
        ],
        "invalid": [
            invalid("record", "version 0", RECORD | {"version": 0}, "out of range"),
            invalid("record", "unsorted tags", RECORD | {"tags": ["b", "a"]}, "not ascending"),
            invalid("record", "nine addresses", RECORD | {"addresses": ["a:1"] * 9}, "over the limit"),
            invalid("frame", "kind 11", {"message": 11}, "unknown kind"),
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
