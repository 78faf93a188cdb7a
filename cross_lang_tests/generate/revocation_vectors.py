"""revocation.json: "Revocation" in docs/reference/wire.md."""

from base64 import b32encode

import ed25519
from aspen_wire import domain_hash
from membership_vectors import NETWORK, NODE, NOW, encode_chain, grant, key, seed
from messages import Fixed, Row, encode, invalid, valid


def ticket_id(*names: str) -> str:
    digest = domain_hash("aspen/ticket-id/1", b"".join(map(key, names)))[:18]
    return "ticket-" + b32encode(digest + domain_hash("aspen/ticket-id-check/1", digest)[:2]).decode().lower()


def revocation() -> Row:
    revoked = ticket_id("other")
    chain = Fixed(encode_chain([grant("root", NODE, "node")]))
    listed: Row = {"message": 2, "ids": [revoked], "signer": chain, "signature": b""}
    listed["signature"] = bytes(ed25519.sign(seed("node"), domain_hash("aspen/revocations/1", NETWORK, encode(listed))))
    entry: Row = {"id": revoked, "by": Fixed(key("node")), "time_unix_ms": NOW // 10**6}
    return {
        "network": NETWORK.hex(),
        "signed": encode(listed).hex(),
        "ids": [
            {"keys": [key(name).hex() for name in path], "id": ticket_id(*path)}
            for path in (["other"], ["node", "other"])
        ],
        "valid": [
            valid("entry", "entry", {"message": 1, **entry}),
            valid("frame", "have", {"message": 1, "count": 10_000}),
            valid("frame", "list", listed),
            valid("frame", "revoke", {"message": 3, "id": revoked, "with_ticket": False}),
            valid("frame", "keep work", {"message": 3, "id": revoked, "with_ticket": False, "keeps_work": True}),
            valid("frame", "query", {"message": 4, "with_entries": True}),
            valid("frame", "outcome", {"message": 5, "error": None, "entries": [entry], "warning": ""}),
            valid("frame", "replace", {"message": 6, "id": revoked}),
        ],
        "invalid": [
            invalid("entry", "a long id", {"message": 1, **entry, "id": "a" * 53}, "over the limit"),
            invalid("frame", "count 10001", {"message": 1, "count": 10_001}, "out of range"),
            invalid("frame", "an id twice", listed | {"ids": [revoked] * 2}, "not ascending"),
            invalid("frame", "kind 7", {"message": 7}, "unknown kind"),
        ],
    }
