"""stores.json: "Named stores" in docs/reference/wire.md."""

from membership_vectors import NOW, key
from messages import Fixed, Row, invalid, valid

NODE = Fixed(key("node"))


def stores() -> Row:
    entry: Row = {"message": 1, "name": "orders", "id": 2, "request": 77, "replicas": 3, "network": NODE}
    entry |= {"created": NOW, "founders": b"config", "may_found": [NODE], "nodes": [NODE], "addresses": ["a:1"]}
    create: Row = {"message": 3, "name": "orders", "replicas": 3, "request": 77}
    return {
        "valid": [
            valid("entry", "entry", entry),
            valid("header", "watch", {"message": 2, "store": 2, "subprotocol": 4}),
            valid("request", "create", create),
            valid("request", "delete", {"message": 4, "name": "orders", "id": 2}),
            valid("request", "set replicas", {"message": 10, "name": "orders", "id": 2, "replicas": 5}),
            valid("outcome", "done", {"message": 5, "error": None}),
            valid("saved", "begin", {"message": 6, "id": 2, "revision": 2**47, "term": 1, "time": NOW}),
            valid("saved", "chunk", {"message": 7, "bytes": b"abc"}),
            valid("row", "cursor", {"message": 8, "store": 2, "forwarded": 2**47, "deleted": False}),
            valid("row", "count", {"message": 9, "count": 4, "newest": 7}),
        ],
        "invalid": [
            invalid("entry", "id 0", entry | {"id": 0}, "out of range"),
            invalid("request", "eight replicas", create | {"replicas": 8}, "out of range"),
        ],
    }
