"""placement.json: "Placement" in docs/reference/wire.md."""

from membership_vectors import key
from messages import Fixed, Row, Some, invalid, valid

NODE = Fixed(key("node"))


def placement() -> Row:
    survey: Row = {"message": 1, "digest": b"d" * 32, "full": [NODE]}
    pin: Row = {"message": 4, "kind": "log", "name": "orders", "nodes": [NODE], "leader": Some(NODE), "unpin": False}
    led: Row = {"group": 7, "term": 2, "voters": [NODE], "changing": False, "bytes": 65535}
    report: Row = {"message": 18, "session": 5, "available_bytes": 1 << 30, "digest": b"d" * 32, "holdings": None}
    listed: Row = {"name": "orders", "replicas": 3, "nodes": [NODE], "leader": Some(NODE), "adding": [], "removing": []}
    listed |= {"pinned_nodes": [NODE], "pinned_leader": None}
    return {
        "valid": [
            valid("request", "survey", survey),
            valid("request", "hand over", {"message": 2, "orders": [{"group": 7, "to": NODE}]}),
            valid("request", "list", {"message": 3, "kind": "store", "after": ""}),
            valid("request", "pin", pin),
            valid("reply", "done", {"message": 16}),
            valid("reply", "unchanged report", report),
            valid("reply", "report", report | {"holdings": Some({"ready": [7], "led": [led]})}),
            valid("reply", "page", {"message": 19, "groups": [listed]}),
            valid("reply", "report with lags", report | {"lags": [{"group": 7, "entries": 90}]}),
            valid("reply", "measured page", {"message": 19, "groups": [listed], "measures": [{"bytes": 5, "lag": 90}]}),
            valid("row", "pins", {"message": 1, "group": 7, "nodes": [NODE], "leader": None}),
        ],
        "invalid": [invalid("request", "a node twice", survey | {"full": [NODE, NODE]}, "not ascending")],
    }
