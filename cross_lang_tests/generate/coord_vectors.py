"""coord.json: "Coordination steps" in docs/reference/wire.md."""

from messages import Fixed, Row, Some, encode, invalid, valid


def coord() -> Row:
    claim: Row = {"lease": 2, "number": 1}
    lock: Row = {"message": 5, "permits": 2**32 - 1, "count": 1, "waits": True, "value": b""}
    step: Row = {"message": 3, "kind": 1, "action": 1, "claim": claim, "body": encode(lock)}
    header: Row = {"message": 1, "kind": 5, "state": bytes(8), "due": 0}
    waiter: Row = {"message": 2, "id": claim, "position": 300, "waiting": True}
    process: Row = {"host": "web-1", "program": "shop.py", "pid": 4321}
    claimant: Row = {"node": Fixed(range(32)), "process": process, "since": 10**18}
    parties: Row = {
        "holders": [{"token": 8, "count": 1, "claimant": Some(claimant)}],
        "waiters": [{"token": 9, "count": 1, "claimant": None}],
    }
    messages: dict[str, Row] = {
        "header": header | {"claims": 2, "waiters": 1, "front": 300, "bytes": 400},
        "claim": waiter | {"data": encode(lock), "provisional": False},
        "step": step,
        "step reply": {"message": 4, "waiting": True, "data": b""},
        "lock request": lock,
        "lock request with a claimant": lock | {"claimant": claimant | {"since": 0}},
        "lock inspection": {"message": 13},
        "lock census": {"message": 15, "taken": 1, "holder_count": 1, "waiter_count": 1} | parties,
        "lock grant": {"message": 6, "token": 2**40, "count": 1},
        "lock state": {"message": 7, "permits": 1, "taken": 1, "requested": 9, "token": 8, "value": b"a"},
        "barrier request": {"message": 8, "parties": 2, "generation": 0},
        "counter request": {"message": 10, "action": 1, "number": 2**64 - 1},
        "sequence request": {"message": 11, "count": 100},
        "rate request": {"message": 12, "interval": 10**9, "burst": 5, "count": 1, "delay_max": 0},
    }
    return {
        "valid": [valid("message", name, value) for name, value in messages.items()],
        "invalid": [
            invalid("message", "object kind 0", step | {"kind": 0}, "out of range"),
            invalid("message", "action 5", step | {"action": 5}, "out of range"),
            invalid("message", "2^32 permits", lock | {"permits": 2**32}, "out of range"),
        ],
    }
