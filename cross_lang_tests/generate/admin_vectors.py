"""admin.json: the requests of "Administration" in docs/reference/wire.md."""

from membership_vectors import NOW, key
from messages import Fixed, Row, Some, invalid, valid

ACTIONS = ["evict", "restart", "cutover", "abort", "freeze", "thaw", "operators", "accept", "quarantine"]


def request(action: str, **arguments: object) -> Row:
    fields: Row = {"message": 3, "network": Fixed(key("root")), "action": ACTIONS.index(action), "target": ""}
    fields |= {"to": None, "duration": 0, "policy": {"required": 0, "keys": []}, "expires": NOW, "nonce": bytes(16)}
    return fields | arguments


def admin() -> Row:
    policy: Row = {"required": 1, "keys": [Fixed(key("operator"))]}
    return {
        "valid": [
            valid("request", "evict", request("evict", target="visits", to=Some(Fixed(key("node"))))),
            valid("request", "freeze", request("freeze", duration=600 * 10**9)),
            valid("request", "operators", request("operators", policy=policy)),
            valid("request", "accept", request("accept", target="visits")),
            valid("request", "quarantine", request("quarantine", target="visits", position=2)),
        ],
        "invalid": [invalid("request", "action 9", request("accept") | {"action": 9}, "out of range")],
    }
