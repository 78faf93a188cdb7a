"""copies.json: "Copies" in docs/reference/wire.md."""

from membership_vectors import NOW, key
from messages import Fixed, Row, Some, invalid, valid

NODE = Fixed(key("node"))


def copies() -> Row:
    none: Row = {"count": 0, "named": []}
    lost: Row = {"count": 1, "named": [{"name": "orders", "detail": "has no replica left"}]}
    shortfall: Row = {"kind": "log", "remedy": "restore a backup", "lacking": none, "lost": lost, "unchecked": False}
    part: Row = {"group": 7, "peer": 99, "term": 2, "last_index": 10, "last_term": 2, "config": b""}
    part |= {"running": True, "leads": False}
    inspect: Row = {"message": 1, "patience": 10**9, "leaving": Some(NODE), "moves": True, "phase": 1}
    session: Row = {"message": 7, "id": 5, "step": 1, "age": 10**6}
    report: Row = {"message": 19, "shortfalls": [shortfall], "member": True, "no_quorum": "", "immovable": ""}
    recovered: Row = {"message": 20, "source": NODE, "end": 3, "time": NOW, "survivors": 1, "voters": 3}
    start: Row = {"message": 1, "group": 7, "index": 4, "time": NOW}
    entries: list[Row] = [{"time": NOW, "command": None}, {"time": NOW, "command": Some(b"5")}]
    holdings: Row = {"message": 18, "parts": [part], "shortfalls": [shortfall], "received_bytes": 1}
    fault: Row = {"group": 7, "cause": b"hears no leader", "damaged": False}
    assess: Row = {"message": 9, "patience": 10**9, "node": Some(NODE), "empty": True}
    loss: Row = {"domain": "zone=east", "members": [NODE], "costs": ["store orders has no other replica"]}
    return {
        "valid": [
            valid("request", "inspect", inspect),
            valid("request", "check", {"message": 2, "patience": 10**9}),
            valid("request", "vacate", {"message": 3, "node": NODE, "phase": 0}),
            valid("request", "accept", {"message": 4, "node": NODE, "losses": ["group 7 has no other member"]}),
            valid("request", "recover", {"message": 5, "log": "orders"}),
            valid("request", "forget", {"message": 6, "group": 7}),
            valid("request", "session", session),
            valid("request", "fetch", {"message": 8, "id": 5, "group": 7, "number": 0}),
            valid("reply", "done", {"message": 16}),
            valid("reply", "holdings", holdings),
            valid("reply", "report", report | {"received_bytes": 0}),
            valid("reply", "recovered", recovered | {"warning": "records may be missing"}),
            valid("reply", "captured", {"message": 21, "parts": [part]}),
            valid("reply", "listed", {"message": 22, "groups": [{"id": 7, "title": "group 7"}]}),
            valid("reply", "record", {"message": 23, "bytes": b"abc"}),
            valid("reply", "members", {"message": 24, "members": [{"node": NODE, "address": b"a:1"}]}),
            valid("request", "recover a store", {"message": 5, "log": "orders", "kind": "store"}),
            valid("request", "assess", assess),
            valid("reply", "holdings with faults", holdings | {"faults": [fault]}),
            valid("reply", "assessed", {"message": 25, "losses": [loss], "lasting": True}),
            valid("named", "poll", {"message": 4}),
            valid("named", "polled", {"message": 5, "parts": [part], "faults": [fault]}),
            valid("row", "row", {"message": 1, "group": 7, "voters": [NODE]}),
            valid("saved", "start", start),
            valid("saved", "state", {"message": 2, "bytes": b"abc"}),
            valid("saved", "entries", {"message": 3, "entries": entries}),
            valid("saved", "end", {"message": 4}),
        ],
        "invalid": [
            invalid("request", "phase 3", inspect | {"phase": 3}, "out of range"),
            invalid("request", "step 5", session | {"step": 5}, "out of range"),
            invalid("request", "no patience", assess | {"patience": 0}, "out of range"),
            invalid("saved", "the store's group", start | {"group": 1}, "out of range"),
        ],
    }
