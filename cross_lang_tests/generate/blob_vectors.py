"""blob.json: "Blobs" in docs/reference/wire.md."""

from membership_vectors import NOW, key
from messages import Fixed, Row, invalid, valid

DIGEST = "6437b3ac38465133ffb63b75273a8db548c558465d79db03fd359c6cd5bd9d85"  # of "abc"


def blob() -> Row:
    entry: Row = {"digest": DIGEST, "size": 3, "chunk_bytes": 2**20, "replicas": 3, "holders": [Fixed(key("node"))]}
    entry |= {"pins": [{"name": "default", "expires": NOW}], "released": 0, "location": "disk:file"}
    read: Row = {"message": 2, "digest": DIGEST, "offset": 0, "length": 3}
    link: Row = {"prefix": b"a/", "location": "disk:file"}
    pin: Row = {"message": 32, "pin": "a/b", "ttl": 0, "remove": False, "readable": [b"a/"]}
    deferred: Row = {"pin": "a@store=s", "ttl": 0, "remove": False, "hold": 77, "held_at": 9}
    shard: Row = {"code": {"data": 2, "parity": 1}, "number": 1}
    hold: Row = {"message": 12, "digest": DIGEST, "shard": shard, "replaces": None}
    return {
        "valid": [
            valid("entry", "entry", {"message": 1} | entry),
            valid("request", "lookup", {"message": 1, "digest": DIGEST, "with_index": True}),
            valid("request", "read", read),
            valid("request", "upload", {"message": 3, "replicas": 3, "majority": 2, "pin": "default", "ttl": 0}),
            valid("request", "list", {"message": 4, "after": ""}),
            valid("request", "unpin", {"message": 5, "digest": DIGEST, "pin": "a", "ttl": 0, "remove": True}),
            valid("request", "collect", {"message": 6, "grace": 10**9}),
            valid("request", "link", {"message": 7, "location": "disk:file", "pin": "a", "ttl": 10**9}),
            valid("request", "tend", {"message": 8, "digest": DIGEST, "chore": 4}),
            valid("request", "hold shard", hold),
            valid("request", "hold shard below the low-water mark", hold | {"below_low_water": True}),
            valid("request", "list domains", {"message": 14}),
            valid("request", "move outside", {"message": 15, "digest": "0" * 64, "store": "cold"}),
            valid("reply", "domains", {"message": 21, "domains": [{"members": [Fixed(key("node"))]}]}),
            valid("reply", "done", {"message": 16}),
            valid("reply", "found", {"message": 18, "entry": entry, "index": b""}),
            valid("reply", "found with links", {"message": 18, "entry": entry, "index": b"", "links": [link]}),
            valid("reply", "page", {"message": 19, "entries": [entry], "next": DIGEST}),
            valid("reply", "freed", {"message": 20, "blobs": 1, "bytes": 3}),
            valid("step", "pin", pin | {"pinner": {"share": 300, "prefixes": [b"a/"]}}),
            valid("store_step", "deferred", {"message": 33} | deferred),
            valid("store_step", "in the outbox", {"message": 34, "digest": DIGEST} | deferred),
            valid("store_step", "settled", {"message": 35, "pin": "a@store=s", "ttl": 0, "hold": 77}),
            valid("saved", "chunk", {"message": 1, "digest": DIGEST, "size": 3, "offset": 0, "data": b"abc"}),
        ],
        "invalid": [
            invalid("entry", "empty chunks", {"message": 1} | entry | {"chunk_bytes": 0}, "out of range"),
            invalid("request", "a read of more than a chunk", read | {"length": 2**20 + 1}, "out of range"),
            invalid("request", "chore 7", {"message": 8, "digest": DIGEST, "chore": 7}, "out of range"),
        ],
    }
