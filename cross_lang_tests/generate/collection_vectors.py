"""collection.json: "Collections and the registry" in docs/reference/wire.md."""

from messages import Row, invalid, valid


def collection() -> Row:
    write: Row = {"message": 1, "action": 2, "keys": [b"k"], "values": [b"new"], "number": 0, "expected": [b"old"]}
    outcome: Row = {"message": 2, "count": 1, "size": 0, "key": b"k", "value": b"", "priority": 2**64 - 5}
    summary: Row = {"message": 3, "size": 3, "head": 2**63, "edit": 4, "index": 1, "count": 2}
    listing: Row = {
        "message": 4,
        "endpoint": {"address": "db:5432", "metadata": [{"name": "role", "value": "primary"}], "healthy": True},
        "session": 7,
        "attempt": 1,
        "replace": True,
        "claim": {"lease": 9, "number": 1},
    }
    examples = {"write": write, "outcome": outcome, "summary": summary, "listing": listing}
    return {
        "valid": [valid("message", name, value) for name, value in examples.items()],
        "invalid": [
            invalid("message", "action 7", write | {"action": 7}, "out of range"),
            invalid("message", "two expected values", write | {"expected": [b"a", b"b"]}, "over the limit"),
            invalid("message", "an edit of 2049 items", summary | {"count": 2049}, "out of range"),
        ],
    }
