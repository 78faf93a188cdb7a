"""eventlog.json: "Event logs" in docs/reference/wire.md."""

from messages import Fixed, Row, Some, invalid, valid


def call(request: Row) -> Row:
    return {"message": 1, "number": 7, "name": "orders", "request": request}


def answer(reply: Row) -> Row:
    return {"message": 2, "number": 7, "reply": reply}


def write(*items: Row, sequence: int = 1) -> Row:
    return {"message": 1, "session": 99, "sequence": sequence, "seen_id": 0, "seen_index": 0, "items": list(items)}


def eventlog() -> Row:
    node = Fixed(bytes(range(32)))
    settings: Row = {"replicas": 3, "durability": 1, "sync_interval": 0}
    settings |= {"age_max": 0, "records_max": 500, "bytes_max": 0}
    append: Row = {"message": 1, "count": 2, "records": b"\x01a\x00", "expected_offset": Some(0)}
    append |= {"producer": "p", "sequence": 1}
    read: Row = {"message": 2, "id": 0, "from": 4, "offset": 0, "time": 0, "cursor": "billing"}
    read |= {"count_max": 100, "page": 0, "wait": False}
    guarded: Row = {"message": 11, "id": 5, "write": {k: v for k, v in write(append).items() if k != "message"}}
    requests: dict[str, Row] = {
        "append": write(append),
        "begin at an offset": write({"message": 5, "offset": 300}),
        "cursor, trim and configure": write(
            {"message": 2, "name": "billing", "offset": None}, {"message": 3, "before": 1}, {"message": 4} | settings
        ),
        "read": read,
        "list": {"message": 4, "after": "", "stale": True},
        "fetch": {"message": 9, "id": 5, "page": 300, "term": 2},
        "cancel": {"message": 10},
        "guarded write": guarded,
        "compared append": write(append | {"on_change": 1}),
        "greet": {"message": 12},
    }
    outcome: Row = {"verdict": 0, "offset": 0, "records": 2, "duplicates": 0, "end": 2}
    replies: dict[str, Row] = {
        "redirect": {"message": 2, "nodes": [node], "reason": ""},
        "written": {"message": 3, "id": 5, "index": 3, "outcomes": [outcome]},
        "remarks": {"message": 3, "id": 5, "index": 3, "outcomes": [outcome], "remarks": [1]},
        "greeting": {"message": 9, "id": 5, "index": 3, "crowded": True},
        "events": {"message": 4, "id": 5, "offset": 0, "end": 2, "page": 0, "events": [{"time": 1000, "data": b"a"}]},
    }
    geometry: Row = {"id": 5, "page_bytes": 16384, "segment_pages": 512}
    entry: Row = {"message": 3, "name": "orders", "geometry": geometry, "network": node, "founders": b""}
    entry |= {"first_settings": settings, "settings": settings, "nodes": [node]}
    start: Row = {"offset": 0, "position": 0, "time": 0}
    state: Row = {"message": 2, "geometry": geometry, "settings": settings, "settings_index": 0}
    state |= {"applied": 3, "term": 2, "restored": b"", "sealed": False, "first": 0, "base": start}
    state |= {"tail": {"end": {"offset": 1, "position": 3, "time": 9}, "mark": start, "payload": b"\x01\x09a"}}
    state |= {"forgotten_index": 0, "sessions": [{"id": 99, "sequence": 1, "index": 3, "outcomes": [outcome]}]}
    state |= {"producers": [{"name": "p", "sequence": 1, "run": 1, "end": 1}], "cursors": [{"name": "c", "offset": 1}]}
    return {
        "valid": [
            *(valid("call", name, call(value)) for name, value in requests.items()),
            *(valid("answer", name, answer(value)) for name, value in replies.items()),
            valid("chunk", "entry", entry),
            valid("chunk", "state", state),
        ],
        "invalid": [
            invalid("call", "sequence 0", call(write(append, sequence=0)), "out of range"),
            invalid("call", "from 5", call(read | {"from": 5}), "out of range"),
            invalid("call", "guard 0", call(guarded | {"id": 0}), "out of range"),
            invalid("call", "kind 13", call({"message": 13}), "unknown kind"),
            invalid("chunk", "pages of 8 bytes", entry | {"geometry": geometry | {"page_bytes": 8}}, "out of range"),
        ],
    }
