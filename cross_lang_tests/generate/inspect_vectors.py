"""inspect.json: "Inspector" in docs/reference/wire.md."""

from membership_vectors import key
from messages import Fixed, Row, Some, invalid, valid


def inspect() -> Row:
    node = Fixed(key("node"))
    hold: Row = {"activity": 2, "name": "lock", "object": b"report", "store": "", "age": 2 * 10**9, "time_left": 0}
    hold |= {"parent": 0, "handler": 0, "task": 7, "awaits": "", "caller": None, "units": 1, "capacity": 1}
    hold |= {"abandoned": False, "on_key": False}
    wait = hold | {"activity": 0, "name": "lock_acquire", "age": 10**9, "awaits": "the lock"}
    listing: Row = {"message": 2, "error": None, "process": {"host": "web-1", "program": "shop.py", "pid": 12}}
    listing |= {"entries": [hold, wait], "clients": [node]}
    return {
        "valid": [
            valid("frame", "ask", {"message": 1, "engine": False, "age_min": 10**9, "client": Some(node)}),
            valid("frame", "listing", listing),
        ],
        "invalid": [
            invalid("frame", "activity 7", listing | {"entries": [hold | {"activity": 7}]}, "out of range"),
        ],
    }
