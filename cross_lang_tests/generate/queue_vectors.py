"""queue.json: "Queues" in docs/reference/wire.md."""

from messages import Row, invalid, valid


def batch(*operations: Row) -> Row:
    return {"message": 6, "operations": list(operations), "atomic": False}


def queue() -> Row:
    settings: Row = {"attempts_max": 2, "items_max": 0, "backoff": 0, "dedup_window": 0}
    taker: Row = {"lease": 2, "number": 1}
    put: Row = {"message": 1, "items": [b"a", b"\0\xff"], "delay": 0, "key": "k", "dedup_id": "d", "settings": settings}
    headers = [{"name": "tenant", "value": "a"}]
    reject: Row = {"message": 3, "receipts": [{"id": 1, "token": 5120}], "action": 1, "delay": 0, "reason": "no"}
    leave: Row = {"message": 8, "waiter": taker | {"number": 3}, "releases": 2}
    requests: dict[str, Row] = {
        "put": batch(put),
        "put with headers": batch(put | {"headers": headers}),
        "take": batch({"message": 2, "count": 2, "settings": settings, "taker": taker, "waiter": 3}),
        "reject": batch(reject),
        "leave": batch(leave),
        "redrive and close": batch({"message": 4, "ids": [1], "discard": False}, {"message": 5, "taker": taker}),
        "open": {"message": 7},
        "delete": {"message": 9},
        "configure": {"message": 18, "retry_for": 600 * 10**9, "dead_keys": 2},
    }
    item: Row = {"id": 1, "data": b"a", "key": "k", "attempt": 1, "token": 5120, "reason": ""}
    outcome: Row = {"refusal": None, "first_id": 0, "count": 0, "items": [item], "deferred": False, "position": 0}
    by_item = [{"id": 1, "headers": headers}]
    return {
        "valid": [
            *(valid("request", name, value) for name, value in requests.items()),
            valid("reply", "one item", {"message": 10, "outcomes": [outcome]}),
            valid("reply", "headers", {"message": 10, "outcomes": [outcome], "headers": by_item}),
        ],
        "invalid": [
            invalid("request", "action 4", batch(reject | {"action": 4}), "out of range"),
            invalid("request", "1001 releases", batch(leave | {"releases": 1001}), "out of range"),
            invalid("request", "65 headers", batch(put | {"headers": headers * 65}), "too many"),
            invalid("request", "dead_keys 3", {"message": 18, "retry_for": 0, "dead_keys": 3}, "out of range"),
            invalid("request", "kind 16", {"message": 16}, "unknown kind"),
        ],
    }
