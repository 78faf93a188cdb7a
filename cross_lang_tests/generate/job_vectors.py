"""jobs.json: "Jobs" in docs/reference/wire.md."""

from messages import Fixed, Row, Some, invalid, valid


def batch(*operations: Row) -> Row:
    return {"message": 10, "operations": list(operations), "atomic": False}


def jobs() -> Row:
    second = 10**9
    policy: Row = {"rank": 105, "tags": [], "attempts_max": 2, "backoff": second, "timeout": 0, "retention": 2 * second}
    worker: Row = {"lease": 2, "number": 1}
    receipt: Row = {"id": 1, "token": 3}
    value: Row = {"data": b"[1]", "json": True}
    submit: Row = {"message": 1, "payloads": [b"\0\xff"], "json": False, "policy": policy, "delay": 0, "dedup_id": "d"}
    submit |= {"after": []}
    report: Row = {"message": 4, "receipt": receipt, "progress": Some({"percent": 50, "note": "half"})}
    report |= {"lines": ["one"], "dropped": 0}
    finish: Row = {
        "message": 6,
        "worker": worker,
        "receipt": receipt,
        "ending": 0,
        "result": value,
        "text": "",
        "delay": 0,
    }
    cron: Row = {
        "minutes": 1,
        "hours": 1 << 9,
        "days": 2**32 - 2,
        "months": 2**13 - 2,
        "weekdays": 2,
        "either_day": False,
    }
    cron |= {"zone": [{"at": 0, "biased_offset": 86400 + 9 * 3600}]}
    schedule: Row = {"message": 8, "name": "s", "every": 0, "cron": cron, "cron_text": "0 9 * * mon"}
    schedule |= {"zone_name": "Asia/Tokyo", "missed": 2, "payload": value, "policy": policy}
    headers: list[Row] = [{"name": "tenant", "value": "a"}]
    entry: Row = {"entry_kind": 12, "key": "1 pay", "scope": "", "turn": 2, "branch": 0, "delay": 0, "time": 0}
    entry |= {"status": 0, "value": value, "text": "", "debt": 1}
    effects: list[Row] = [
        {"message": 70, "child_kind": "k", "payload": value, "policy": policy},
        {"message": 71, "job": {"kind": "k", "id": 2}, "name": "go", "value": value},
        {"message": 72, "child": {"kind": "k", "id": 2}},
        {"message": 73, "mailbox": "go", "number": 1},
        {"message": 74, "actor": "cart/ada", "record": b"r"},
        {"message": 75, "actor": "cart/ada", "record": b"r"},
        {"message": 76},
    ]
    waits: list[Row] = [{"wait_kind": "signal", "name": "go", "until": second}]

    def advance(first: Row) -> Row:
        changes = [{"entry": first, "effect": None}, *({"entry": entry, "effect": Some(one)} for one in effects)]
        return batch({"message": 61, "receipt": receipt, "number": 0, "changes": changes, "caveat": "", "waits": waits})

    parked: Row = {"message": 63, "until": 0, "seen_mail": 1, "mailboxes": ["go"], "any_mailbox": False, "waits": waits}
    terms: Row = {"token": 3, "ordered": True, "has_rows": False, "inline_result": False, "timed": False}
    terms |= {"submitted": second, "started": 2 * second}
    rights: Row = {"allow": ["call:=pay"], "secrets": ["PW=prod/db"], "paths": ["/srv/a:rw"]}
    address: Row = {"active_id": "", "signal": "", "value": {"data": b"", "json": False}}
    heir: Row = submit | {"headers": [], "address": address, "rights": rights}
    confined: Row = {"entry": entry, "effect": Some(effects[0] | {"rights": rights})}
    answer: Row = {"entry": entry | {"entry_kind": 25, "key": "\tanswer"}, "effect": Some({"message": 86})}
    scope: Row = {"path": "0123456789abcdef", "cause": "its scope has ended"}
    requests: dict[str, Row] = {
        "submit": batch(submit),
        "take": batch({"message": 2, "worker": worker, "count": 2, "waiter": 9}),
        "report and record": batch(
            report, {"message": 5, "receipt": receipt, "key": "1 pay", "role": 1, "value": value}
        ),
        "dependency": batch(
            submit | {"policy": policy | {"tags": ["gpu"]}, "dedup_id": "", "after": [{"kind": "k", "id": 1}]}
        ),
        "finish": batch(finish),
        "withdraw and cancel": batch({"message": 3, "worker": worker, "waiter": 9}, {"message": 7, "id": 2}),
        "schedule": batch(schedule, {"message": 9, "name": "old"}),
        "serial schedule": batch(schedule | {"message": 18}),
        "configure": batch({"message": 17, "retry_for": 600 * second, "failed_retention": 0}),
        "schedule with an author": batch(schedule) | {"author": {"tickets": ["ticket-" + "a" * 32]}},
        "submit with headers": batch(submit | {"headers": headers}),
        "retry, pause and purge": batch(
            {"message": 14, "id": 1}, {"message": 15, "paused": True}, {"message": 16, "ids": [1], "finished_by": 7}
        ),
        "signal, receive and spawn": batch(
            {"message": 40, "id": 1, "name": "go", "data": b"1", "json": True},
            {"message": 41, "receipt": receipt, "key": "1 \tsignal go", "mailbox": "go"},
            {"message": 42, "receipt": receipt, "key": "1 \tchild k", "kind": "k", "payload": value, "policy": policy},
        ),
        "open": {"message": 11, "node": Fixed(bytes(range(32))), "tags": ["gpu"], "workflow": True},
        "own": {"message": 60},
        "advance": advance(entry),
        "accuse": batch({"message": 64, "id": 1, "attempt": 2, "reason": "a stray", "delay": second}),
        "submit for another": batch(heir | {"submitter": {"tickets": ["ticket-" + "a" * 32]}}),
        "schedule with rights": batch(schedule | {"message": 81, "is_serial": True, "rights": rights}),
        "child with rights": batch(
            {"message": 61, "receipt": receipt, "number": 0, "changes": [confined], "caveat": "", "waits": []}
        ),
        "ask": batch({"message": 83, "id": 1, "name": "add", "data": b"1", "json": True}),
        "answer": batch(
            {"message": 61, "receipt": receipt, "number": 0, "changes": [answer], "caveat": "", "waits": []}
        ),
        "own until a deadline": {"message": 82, "scope": scope, "time_left": second, "overdue": "it is late"},
    }
    delivery: Row = {"receipt": receipt, "payload": value, "attempt": 1, "has_steps": False, "compensating": False}
    delivery |= {"tick": 0, "retention": second}
    outcome: Row = {"refusal": None, "first_id": 0, "changed": False, "deliveries": [delivery], "position": 0}
    grant: Row = {"message": 12, "worker": worker, "deliveries": [delivery]}
    delivered: Row = {"headers": [{"token": 3, "headers": headers}]}
    return {
        "valid": [
            *(valid("request", name, request) for name, request in requests.items()),
            valid("reply", "one job", {"message": 13, "outcomes": [outcome]}),
            valid("reply", "grant", grant),
            valid("suspension", "awaiting", {"message": 43, "mailbox": "go"}),
            valid("suspension", "diverged", {"message": 44, "reason": "a new step"}),
            valid("suspension", "continued", {"message": 45, "payload": value}),
            valid("reply", "one job with headers", {"message": 13, "outcomes": [outcome]} | delivered),
            valid("reply", "grant with headers", grant | delivered),
            valid("reply", "grant with terms", grant | {"headers": [], "terms": [terms]}),
            valid("reply", "grant to an heir", grant | {"headers": [], "terms": [], "rights": [], "heirs": [3]}),
            valid("suspension", "parked", parked),
            valid("run", "advanced", {"message": 62, "written": 1, "now": 2, "last_mail": 3, "answers": [entry]}),
            valid("run", "log", {"message": 51, "time": 2, "attempt": 1, "started": 1, "entries": [entry]}),
            valid("run", "call record", {"message": 33, "reply": b"7", "error": None}),
        ],
        "invalid": [
            invalid("request", "ending 5", batch(finish | {"ending": 5}), "out of range"),
            invalid("request", "rank 201", batch(submit | {"policy": policy | {"rank": 201}}), "out of range"),
            invalid("request", "no attempts", batch(submit | {"policy": policy | {"attempts_max": 0}}), "out of range"),
            invalid("request", "entry kind 26", advance(entry | {"entry_kind": 26}), "out of range"),
            invalid("request", "debt 3", advance(entry | {"debt": 3}), "out of range"),
            invalid("request", "kind 14", {"message": 14}, "unknown kind"),
        ],
    }
