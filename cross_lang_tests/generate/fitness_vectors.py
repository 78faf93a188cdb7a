"""fitness.json: "Fitness" in docs/reference/wire.md."""

from messages import Row, Some, invalid, valid


def fitness() -> Row:
    beat: Row = {"message": 1, "circle": 0, "wall": 1_700_000_000 * 10**9, "epoch": 7, "sync_delay": Some(2 * 10**6)}
    beat |= {"idle": False, "correcting": False, "wants_reply": True}
    return {
        "valid": [
            valid("frame", "beat", beat),
            valid("frame", "beat before any sync", beat | {"sync_delay": None, "idle": True}),
            valid("frame", "correct", {"message": 2}),
            valid("frame", "correction", {"message": 3, "shift": 8 * 3600 * 10**9}),
            valid("frame", "hints", {"message": 4, "stores": [{"group": 1, "peer": 99, "index": 500, "term": 3}]}),
        ],
        "invalid": [
            invalid("frame", "a clock beyond the limit", beat | {"wall": 2**62 + 1}, "out of range"),
            invalid("frame", "a sync of over an hour", beat | {"sync_delay": Some(3601 * 10**9)}, "out of range"),
        ],
    }
