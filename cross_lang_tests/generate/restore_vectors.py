"""restore.json: "Restores" in docs/reference/wire.md."""

from membership_vectors import key
from messages import Fixed, Row, invalid, valid


def restore() -> Row:
    row: Row = {"message": 1, "founder": Fixed(key("node")), "backup": b"x" * 32, "done": False, "waiting": "a member"}
    return {
        "valid": [
            valid("row", "founding", row),
            valid("frame", "receive", {"message": 2, "kind": "log", "name": "orders", "group": 2**61 + 7}),
            valid("frame", "reply", {"message": 3, "error": None, "last": True, "available_bytes": 2**30}),
        ],
        "invalid": [
            invalid("row", "long fingerprint", row | {"backup": b"x" * 33}, "at most"),
        ],
    }
