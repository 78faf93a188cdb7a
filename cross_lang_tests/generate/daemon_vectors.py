"""daemon.json: "Daemons" in docs/reference/wire.md."""

from messages import Fixed, Row, Some, invalid, valid

NODE = Fixed(range(32))
RAISED = Some({"code": 27, "maybe_applied": True, "message": "division by zero"})
ORIGIN: Row = {"node": NODE, "session": 2**64 - 1, "since": 0, "subscription": 0}
MARK: Row = {"origin": ORIGIN, "sequence": 3, "position": 300, "epoch": 2}
STEP: Row = {"message": 5, "phase": 4, "migration": 77, "position": 300}
EVENT: Row = {
    "message": 1,
    "life": 12,
    "epoch": 2,
    "session": 2**64 - 1,
    "since": 0,
    "sequence": 3,
    "previous": 0,
    "floor": 3,
    "wants_reply": True,
    "data": b"\0\xff",
    "source": None,
}
SOURCE = Some({"daemon": "orders", "life": 5, "sequence": 9, "previous": 7, "cause": b"cause"})
HEADERS: list[Row] = [{"name": "tenant", "value": "acme"}, {"name": "baggage", "value": ""}]
SUSPECT: Row = {"position": 301, "attempts": 3, "running": True}
CHANNEL: Row = {"is_channel": True, "name": "totals"}
RECORD: Row = {
    "message": 5,
    "daemon_kind": "counter",
    "nonce": 9,
    "host": NODE,
    "epoch": 2,
    "restart_epoch": 1,
    "phase": 0,
    "migration": 0,
    "checkpoint": {"epoch": 1, "number": 4, "position": 300, "state_bytes": 2, "bytes": 90},
    "subscriptions": ["pages/>"],
    "failure": None,
    "settings": {
        "volatile": False,
        "mailbox": 100,
        "reject_when_full": True,
        "restart_on_error": False,
        "attempts_max": 0,
        "checkpoint_interval": 0,
    },
    "policy": {
        "placement": {"tags": ["gpu"], "spread": "zone", "where": "cpus >= 8"},
        "group": "",
        "supervised": False,
        "ancestry": [{"name": "seed", "life": 3, "position": 10}],
        "relations": [],
        "standbys": [],
    },
    "exit": {"count": 0, "exit_kind": 0, "reason": "", "cause": 0, "is_final": False},
    "exit_position": 0,
    "target": NODE,
    "forced": False,
    "delivered": 8,
    "recoveries": 1,
    "suspect": SUSPECT,
    "quarantined": 0,
}
INPUT: Row = {
    "origin": ORIGIN | {"subscription": 1},
    "sequence": 8,
    "floor": 0,
    "wants_reply": False,
    "channel": "pages/home",
    "missed": 2,
    "data": b"1",
    "event_kind": 0,
    "source": SOURCE,
    "quarantined": False,
}
CHECKPOINT: Row = {
    "message": 7,
    "position": 300,
    "horizon": 1,
    "senders": [MARK],
    "replies": [{"input": MARK, "data": b"41", "error": None}],
    "last_alarm": 6,
    "alarms": [{"name": "tick", "id": 6, "due": 10**18, "period": 10**9, "data": b"", "delay": 10**9}],
    "chains": [{"to": CHANNEL, "sequence": 9, "hash": bytes(32)}],
    "outputs": [{"to": CHANNEL, "sequence": 9, "cause": b"cause", "data": b"41"}],
}
NO_SUSPECT: Row = {"position": 0, "attempts": 0, "running": False}
NOTES: Row = {
    "message": 9,
    "epoch": 2,
    "version": 3,
    "state_version": Some(1),
    "state_epoch": 1,
    "unchecked": False,
    "accepted": False,
    "paused": True,
    "constructor": NO_SUSPECT,
    "restore": NO_SUSPECT,
    "snapshot": SUSPECT | {"position": 0},
    "copy": NO_SUSPECT,
    "trouble": 2,
    "problem": "event 301 raised",
    "waits_for": "orders",
    "tolerated": {"position": 17, "text": "event 17 gave another reply"},
}
OUTCOME: Row = {"outcome_kind": 0, "reply": 2**32 - 1, "effects": 5, "outputs": [6, 2**64 - 1], "sequence": 9}
OUTCOMES: Row = {"message": 10, "first": 301, "outcomes": [OUTCOME]}
CALLER: Row = {
    "author": {"tickets": ["t-one", "t-two"]},
    "share": 6,
    "scope": b"",
    "allow": [{"permission": 7, "prefix": b"a/"}],
    "tags": Some(["gpu"]),
}
HOST: Row = {"author": {"tickets": []}, "share": 0, "scope": b"", "allow": [], "tags": None}
ACTOR_CALL: Row = {
    "message": 24,
    "actor_kind": "cart",
    "method": "add",
    "arguments": b'["tea",2]',
    "session": 2**64 - 1,
    "sequence": 3,
    "floor": 2,
    "stamp": 10**18,
    "repeated": True,
    "is_output": False,
    "timeout": 10**10,
    "chain": ["shop/main"],
    "headers": HEADERS,
    "authors": [CALLER],
}
CLAIM: Row = {"claim_kind": 3, "id": bytes(7) + b"\x01", "origin": "expiry"}
TIMER: Row = {
    "effect": 4,
    "target": "expiry",
    "id": "",
    "method": "expire",
    "data": b"[]",
    "time": 10**18,
    "period": 0,
    "number": 1,
    "trace": [],
    "authors": [CALLER],
    "problem": "it raised",
}
RECEIPTS: list[Row] = [{"sequence": 2, "reply": None}, {"sequence": 3, "reply": Some({"data": b"2", "error": None})}]
ACTOR: Row = {
    "message": 30,
    "actor_kind": "cart",
    "version": 1,
    "state": Some(b"{}"),
    "horizon": 5,
    "sessions": [{"id": 9, "floor": 2, "stamp": 10**18, "time": 10**18, "receipts": RECEIPTS}],
    "timers": [TIMER],
    "outputs": [TIMER | {"effect": 3, "target": "stock", "id": "tea"}],
    "last_output": 1,
    "writer": Some(HOST),
}


def request(command: Row, name: str = "visits") -> Row:
    return {"message": 1, "id": 7, "name": name, "command": command}


def response(answer: Row) -> Row:
    return {"message": 2, "id": 7, "answer": answer}


def daemon() -> Row:
    frames = {
        "event": request(EVENT),
        "output": request(EVENT | {"wants_reply": False, "source": SOURCE}),
        "event with headers": request(EVENT | {"headers": HEADERS}),
        "call with a timeout": request(EVENT | {"headers": [], "timeout": 10**9}),
        "inspect": request({"message": 6, "epoch": 2}),
        "save": request({"message": 7, "timeout": 10**9}),
        "save of one life": request({"message": 7, "timeout": 10**9}) | {"life": 41},
        "spawn": request(RECORD | {"message": 2, "timeout": 10**9}),
        "subscribe": request({"message": 3, "pattern": "pages/>"}),
        "migrate": request({"message": 4, "target": NODE, "timeout": 10**9}),
        "step": request(STEP),
        "actor call": request(ACTOR_CALL, "cart/ada"),
        "actor call with a claim": request(ACTOR_CALL | {"claim": CLAIM}, "cart/ada"),
        "actor cancel": request({"message": 26, "actor_kind": "cart", "session": 9, "sequence": 4}, "cart/ada"),
        "actor query": request({"message": 25, "actor_kind": "cart", "deleted": True}, "cart/ada"),
        "reply": response({"message": 1, "data": b"41", "error": None}),
        "raised": response({"message": 1, "data": b"", "error": RAISED}),
        "retry": response({"message": 2, "reason": "it has migrated", "maybe_applied": True}),
        "expired": response({"message": 3, "position": 300}),
        "expired with a bound": response({"message": 3, "position": 9000, "forgotten": 300}),
        "redo": request({"message": 10, "id": 3, "timeout": 10**9}),
        "moved": response({"message": 4, "epoch": 3, "pause": 2_000_000}),
    }
    rows = {
        "record": RECORD,
        "failed restart": RECORD | {"phase": 7, "failure": RAISED},
        "owner": {"message": 2, "host": NODE, "session": 5, "instance": 1, "epoch": 2},
        "batch": {"message": 6, "epoch": 2, "first": 1, "inputs": [INPUT], "time": 10**18, "processed": 0},
        "quarantined": {"message": 8, "id": 1, "suspect": SUSPECT, "reason": "boom", "time": 10**18, "input": INPUT},
        "checkpoint": CHECKPOINT,
        "notes": NOTES,
        "outcomes": OUTCOMES,
        "authority": {"message": 11, "principals": [CALLER, HOST]},
        "headers": {"message": 12, "inputs": [{"position": 302, "headers": HEADERS}]},
    }
    rows["quarantined output"] = rows["quarantined"] | {"to": CHANNEL}
    rows["tally"] = {"message": 13, "life": 41, "base": 0, "last": 3, "removed": 1, "epoch": 2, "position": 301}
    rows["tally"]["settled"] = [{"queue": "orders", "sequence": 9}]
    debt: Row = {"to": {"node": NODE, "session": 5, "subscription": 2}, "group": "scorers", "may_repeat": False}
    debt |= {"runs": [{"gap": 7, "length": 1}, {"gap": 1, "length": 1}], "missed": {"count": 2, "through": 5}}
    rows["progress"] = {"message": 17, "epoch": 2, "is_exact": True, "doubtful": 0}
    rows["progress"] |= {"outbox": Some({"id": RECORD["checkpoint"], "exits": 1}), "published": 9, "owed": [debt]}
    rows["progress"]["creditors"] = [{"group": "", "pattern": "totals", "single": debt["to"], "reliable": True}]
    rows["pin"] = {"message": 18, "host": NODE}
    actors: dict[str, Row] = {
        "actor": ACTOR,
        "actor waits": {"message": 31, "actors": [{"actor_kind": "stock", "name": "stock/tea"}]},
        "actor offer": {"message": 32, "version": 1, "cordoned": True},
        "actor header": {
            "message": 34,
            "horizon": 5,
            "covered": 10**18,
            "time": 10**18,
            "expires": True,
            "doomed": False,
        },
        "archived session": {"message": 35, "id": 9, "floor": 2, "stamp": 10**18, "time": 10**18, "receipts": RECEIPTS},
        "dead letter": {"message": 36, "actor_kind": "cart", "sender": "shop/main", "call": TIMER, "writer": HOST},
        "stopped effect": {"message": 39, **TIMER},
        "keyed reply": {"message": 37, "digest": bytes(32), "time": 10**18, "reply": b"2"},
    }
    forms = {"frame": frames, "row": rows, "actor": actors}
    return {
        "valid": [valid(form, *one) for form, examples in forms.items() for one in examples.items()],
        "invalid": [
            invalid("actor", "effect 5", ACTOR | {"timers": [TIMER | {"effect": 5}]}, "out of range"),
            invalid("frame", "claim 6", request(ACTOR_CALL | {"claim": CLAIM | {"claim_kind": 6}}), "out of range"),
            invalid("frame", "command 99", request({"message": 99}), "unknown kind"),
            invalid("frame", "sequence 0", request(EVENT | {"sequence": 0}), "out of range"),
            invalid("frame", "a phase of the source", request(STEP | {"phase": 2}), "out of range"),
            invalid("frame", "a long name", request(STEP, "n" * 256), "too long"),
            invalid("frame", "65 headers", request(EVENT | {"headers": HEADERS[:1] * 65}), "too long"),
            invalid("row", "phase 10", RECORD | {"phase": 10}, "out of range"),
            invalid("row", "trouble 5", NOTES | {"trouble": 5}, "out of range"),
            invalid("row", "a wide digest", OUTCOMES | {"outcomes": [OUTCOME | {"reply": 2**32}]}, "out of range"),
            invalid("row", "a newer format", RECORD | {"message": 99}, "unknown kind"),
        ],
    }
