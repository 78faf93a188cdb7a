"""channel.json: "Channels" in docs/reference/wire.md. Bindings replay "names" and "matches" through their API."""

from messages import Fixed, Row, Some, invalid, valid

BAD = "INVALID_ARGUMENT"
# The text, the error of publish, the error of subscribe.
NAMES: list[tuple[str, str | None, str | None]] = [
    *((text, None, None) for text in ["a", "sensors/7/temp", "a.b-c_d:e", "städte/東京", "n" * 255]),
    *((text, BAD, None) for text in ["*", ">", "a/*/c", "*/*/>"]),
    *((text, BAD, BAD) for text in ["", "/", "/a", "a/", "a//b", "a b", "a\n", "\x1b[2J"]),
    *((text, BAD, BAD) for text in ["a*", "a.>", "a/**", "a/>/b", ">/>"]),
    *((text, "LIMIT_EXCEEDED", "LIMIT_EXCEEDED") for text in ["n" * 256, "ä" * 128]),
]
# The pattern, channels that it matches, channels that it does not.
MATCHES: list[tuple[str, list[str], list[str]]] = [
    ("a/b", ["a/b"], ["a", "a/bc", "a/b/c", "A/b", "a.b"]),
    ("*", ["a", "a.b"], ["a/b"]),
    (">", ["a", "a/b/c"], []),
    ("a/*/c", ["a/b/c", "a/東京/c"], ["a/c", "a/b/b/c", "a/b/d"]),
    ("a/>", ["a/b", "a/b/c"], ["a", "ab/c"]),
    ("*/b/>", ["a/b/c", "x/b/c/d"], ["a/b", "b/c"]),
]


def batch(delivery: Row) -> Row:
    return {"message": 2, "messages": [delivery]}


def ack(receipt: Row) -> Row:
    return {"message": 3, "receipts": [receipt], "refusals": [{"subscription": 1, "position": 3, "outcome": 3}]}


def channel() -> Row:
    target: Row = {"subscription": 1, "position": 300, "base": 298, "overrun": False, "kind": 0}
    targets = [target, target | {"subscription": 2, "overrun": True}]
    delivery: Row = {"channel": "städte/7", "sequence": 301, "data": b"\0\xff", "targets": targets}
    delivery |= {"report": True, "direct": False, "extras": None}
    receipt: Row = {"subscription": 1, "position": 3, "credit": 2**24, "state": 0, "slots": 8, "handled": 2}
    terms: Row = {"message": 6, "subscription": 1, "window": 2**24, "messages_max": 8, "delivery": 3, "overflow": 1}
    terms |= {"group": "workers", "publisher": None, "publisher_tags": ["!test"], "keeper": False}
    retained: Row = {"channel": "a", "data": b"x", "publisher": Fixed(bytes(32)), "session": 7, "sequence": 1}
    retained |= {"headers": [{"name": "unit", "value": "°C"}], "cause": b""}
    policy: Row = {"message": 9, "pattern": "a/>", "publish_permission": "admin", "publish_tags": ["gpu"]}
    policy |= {"subscribe_permission": "", "subscribe_tags": [], "delivery": 2, "overflow": 2}
    policy |= {"queue_bytes": 0, "queue_messages": 100, "retain": 10}
    policy |= {"publish_where": "cpus >= 8", "subscribe_where": "", "visibility": 3, "export_to": ["1.2"]}
    good: dict[str, Row] = {
        "open": {"message": 1, "publisher_session": 2**64 - 1, "subscriber_session": 7, "tags": ["gpu"]},
        "batch": batch(delivery),
        "ack": ack(receipt),
        "ack_closed": ack(receipt | {"position": 0, "credit": 0, "state": 2}),
        "tail_request": {"message": 4, "subscription": 1},
        "tail": {"message": 5, "position": 300},
        "terms": terms,
        "history_request": {"message": 7, "pattern": "a/>", "tags": []},
        "history": {"message": 8, "messages": [retained]},
        "ack_given_up": ack(receipt) | {"given_up": [{"subscription": 1, "position": 2}]},
        "pages_request": {"message": 11, "pattern": "a/>", "tags": [], "copy": True},
        "page": {
            "message": 12,
            "messages": [retained | {"share": 3, "stored_at": 2**60}],
            "cuts": [{"pattern": "a/b", "count": 1}],
            "replaced": [
                {"channel": "a", "publisher": retained["publisher"], "session": 6, "sequence": 2, "stored_at": 2**59}
            ],
            "last": True,
        },
        "policy": policy,
        "subnet_rules": {"message": 10, "rules": ["region=eu:1", "site=a:*.2"]},
    }
    bad: list[tuple[str, Row, str]] = [
        ("retain 10,001", policy | {"retain": 10_001}, "out of range"),
        ("visibility 4", policy | {"visibility": 4}, "out of range"),
        ("kind 13", {"message": 13}, "unknown kind"),
        ("sequence 0", batch(delivery | {"sequence": 0}), "out of range"),
        ("position 0", batch(delivery | {"targets": [target | {"position": 0}]}), "out of range"),
        ("a target of kind 6", batch(delivery | {"targets": [target | {"kind": 6}]}), "out of range"),
        ("a long channel", batch(delivery | {"channel": "n" * 256}), "over the limit"),
        ("a binary channel", batch(delivery | {"channel": b"\xff"}), "not UTF-8"),
        ("state 4", ack(receipt | {"state": 4}), "out of range"),
        ("too much credit", ack(receipt | {"credit": 2**24 + 1}), "out of range"),
        ("window 0", terms | {"window": 0}, "out of range"),
    ]
    resumed = target | {"kind": 4, "missed": {"count": 2, "through": 7}}
    output = Some({"headers": [], "stamp": Some({"daemon": "room", "life": 5, "sequence": 9, "cause": b""})})
    good["output of a moved daemon"] = batch(delivery | {"targets": [resumed, resumed | {"kind": 5}], "extras": output})
    good["page with stamps"] = good["page"] | {"stamps": [{"daemon": "room", "life": 5, "sequence": 9, "cause": b""}]}
    good["page of a copy"] = good["page with stamps"] | {"policies": 300}
    return {
        "valid": [valid("message", name, value) for name, value in good.items()],
        "invalid": [invalid("message", *row) for row in bad],
        "names": [
            {"name": name, "publish_error": publish, "subscribe_error": subscribe}
            for name, publish, subscribe in NAMES
        ],
        "matches": [{"pattern": pattern, "matching": yes, "other": no} for pattern, yes, no in MATCHES],
    }
