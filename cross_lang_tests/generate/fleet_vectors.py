"""fleet.json: "Placement and groups" in docs/reference/wire.md."""

from daemon_vectors import NODE, RAISED, request, response
from messages import Row, Some, invalid, valid

PLACEMENT: Row = {"tags": ["gpu"], "spread": "zone", "where": "cpus >= 8"}
MEMBER: Row = {"id": "a", "daemon_kind": "counter", "restart": 1, "placement": PLACEMENT}
GROUP: Row = {
    "message": 22,
    "type": 0,
    "strategy": 2,
    "restarts_max": 5,
    "period": 60 * 10**9,
    "backoff": 10**8,
    "backoff_max": 10**10,
    "is_volatile": False,
    "standbys": 0,
    "members": [MEMBER],
    "failure": "",
}
NESTED: Row = {"strategy": 1, "restarts_max": 2, "period": 10**9, "backoff": 10**8, "backoff_max": 10**10}
LEAF: Row = {"key": 3, "parent": 1, "id": "in/a", "shutdown": 5 * 10**9, "removing": True, "nested": None}
INNER: Row = {"key": 1, "parent": 0, "id": "in", "shutdown": 0, "removing": False, "nested": Some(NESTED)}
TREE: Row = {"last_key": 3, "spread": "zone", "nodes": [INNER, LEAF]}
RANK: Row = {"message": 20, "daemon_kind": "counter", "group": "", "spread": "zone", "candidates": [NODE]}


def fleet() -> Row:
    return {
        "valid": [
            valid("frame", "rank", request(RANK)),
            valid("frame", "probe", request({"message": 21}, "")),
            valid("frame", "report", response({"message": 20, "number": 3, "blocked": 1, "obstacle": RAISED})),
            valid("frame", "close", request({"message": 22, "epoch": 2, "timeout": 10**9, "is_final": False})),
            valid("row", "draining", {"message": 20, "state": 2}),
            valid("row", "freeze", {"message": 21, "until": 10**18}),
            valid("row", "kind offer", {"message": 23, "version": 2, "failing": True}),
            valid("row", "version guard", {"message": 24, "compatible": [1, 3]}),
            valid("row", "kind offer with names", {"message": 23, "version": 0, "failing": False, "names": ["a/"]}),
            valid("row", "supervisor", GROUP),
            valid("row", "tree", GROUP | {"members": [MEMBER | {"id": "in/a"}], "tree": TREE}),
        ],
        "invalid": [
            invalid("frame", "a long spread key", request(RANK | {"spread": "z" * 256}), "too long"),
            invalid("row", "state 0", {"message": 20, "state": 0}, "out of range"),
            invalid("row", "strategy 3", GROUP | {"strategy": 3}, "out of range"),
        ],
    }
