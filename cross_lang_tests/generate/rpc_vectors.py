"""rpc.json: "RPC" in docs/reference/wire.md.

"services", "targets" and "json" are arguments for serve() and call(), each with its error or null.
"traceparents" says which headers reach the handler. "grpc" is the mapping that the gRPC adapters share.
"""

from messages import Row, invalid, valid

INVALID = "INVALID_ARGUMENT"
LIMIT = "LIMIT_EXCEEDED"


def services() -> list[Row]:
    examples: list[tuple[str, list[str], str | None]] = [
        ("math", ["add", "sub"], None),
        ("app/v1.größe", ["größe"], None),
        ("s" * 255, ["m" * 255], None),
        ("", ["add"], INVALID),
        ("two words", ["add"], INVALID),
        ("s" * 256, ["add"], LIMIT),
        ("bad", [], INVALID),
        ("bad", [""], INVALID),
        ("bad", ["a.b"], INVALID),
        ("bad", ["\x1b[2J"], INVALID),
        ("bad", ["m" * 256], LIMIT),
    ]
    return [{"name": name, "methods": methods, "error": error} for name, methods, error in examples]


def targets() -> list[Row]:
    accepted = [("math", "add"), ("app/v1.größe", "größe"), ("s" * 255, "m" * 255)]
    rows: list[Row] = [{"target": f"{s}.{m}", "service": s, "method": m, "error": None} for s, m in accepted]
    rows += [{"target": t, "error": INVALID} for t in ("", "math", ".add", "math.", "a b.add", "math.add\n")]
    rows += [{"target": t, "error": LIMIT} for t in ("s" * 256 + ".add", "math." + "m" * 256)]
    return rows


def json_bodies() -> list[Row]:
    examples = {
        None: ["null", ' {"a": [1, -2.5e3, "\\u00e9"]}\n', "[" * 256 + "]" * 256],
        INVALID: ["", "{", "[1,]", "NaN", "1e999", "1 2", '"\\ud800"', "\ufeff{}"],
        LIMIT: ["[" * 257 + "]" * 257],
    }
    return [{"text": text, "error": error} for error, texts in examples.items() for text in texts]


def traceparents() -> list[Row]:
    good = f"00-{'a1' * 16}-{'b2' * 8}-01"
    examples = {
        True: [good, f"01{good[2:]}-more"],
        False: ["", good.upper(), good + "-more", "ff" + good[2:], *(good.replace(id, "00") for id in ("a1", "b2"))],
    }
    return [{"text": text, "kept": kept} for kept, texts in examples.items() for text in texts]


def grpc() -> Row:
    codes = {
        1: ["CANCELLED"],
        2: ["REMOTE_ERROR"],  # without a status from 1 to 16
        4: ["DEADLINE_EXCEEDED"],
        7: ["PERMISSION_DENIED"],
        8: ["OVERLOADED", LIMIT],
        12: ["NOT_FOUND"],
        13: ["BAD_REQUEST", INVALID, "INTERNAL"],
        14: ["UNAVAILABLE", "CONNECTION_LOST", "SHUTDOWN"],
    }
    # The values of a key that ends with -bin are in hex here.
    metadata = [
        ([["tenant", "acme"]], {"tenant": "acme"}),
        ([["role", "a, b"], ["role", ""], ["role", "c"]], {"role": "a, b\n\nc"}),
        ([["token-bin", "00ff0a"], ["token-bin", "ab"]], {"token-bin": "AP8K\nqw=="}),
    ]
    return {
        "codes": [{"error": error, "code": code} for code, errors in codes.items() for error in errors],
        "metadata": [{"pairs": pairs, "headers": headers} for pairs, headers in metadata],
    }


def rpc() -> Row:
    body: Row = {"encoding": 1, "data": b"[1,2]"}
    call: Row = {
        "message": 3,
        "id": 300,
        "service": "math",
        "method": "add",
        "shape": 0,
        "timeout": 5_000_000_000,
        "body": body,
        "headers": [{"name": "tenant", "value": "größe"}],
        "idempotency_key": "order-7",
    }
    raised = {"code": 27, "maybe_applied": True, "message": "division by zero"}
    tag = {"name": "etag", "value": "größe\r\n"}
    full = {"code": 18, "maybe_applied": False, "message": "full"}
    return {
        "valid": [
            valid("methods", "methods", {"message": 1, "methods": ["add", "sub"]}),
            valid("frame", "ping", {"message": 1}),
            valid("frame", "pong", {"message": 2}),
            valid("frame", "call", call),
            valid("frame", "cancel", {"message": 4, "id": 300}),
            valid("frame", "credit", {"message": 5, "id": 1, "bytes": 2**24}),
            valid("frame", "reply", {"message": 6, "id": 300, "body": body}),
            valid("frame", "accepted", {"message": 7, "id": 1}),
            valid("frame", "part", {"message": 8, "id": 1, "body": {"encoding": 0, "data": b"\0\xff"}}),
            valid("frame", "finished", {"message": 9, "id": 1}),
            valid("frame", "failed", {"message": 10, "id": 2, "error": raised, "status": 404}),
            valid("frame", "refused", {"message": 11, "id": 2, "error": full}),
            valid("frame", "goodbye", {"message": 12}),
            valid("frame", "shed", {"message": 13, "id": 2, "error": full}),
            valid("frame", "queued", {"message": 14, "id": 2, "busy": 8}),
            valid("frame", "started", {"message": 15, "id": 2}),
            valid("frame", "head", {"message": 16, "frame": bytes([6, 3, 2, 0, 0])}),
            valid("frame", "metadata", {"message": 17, "id": 2, "headers": [tag], "trailers": call["headers"]}),
            valid("frame", "duplex", call | {"shape": 3, "body": {"encoding": 0, "data": b""}, "headers": []}),
        ],
        "invalid": [
            invalid("methods", "unsorted", {"message": 1, "methods": ["b", "a"]}, "not ascending"),
            invalid("frame", "kind 18", {"message": 18}, "unknown kind"),
            invalid("frame", "too many handlers", {"message": 14, "id": 2, "busy": 4097}, "out of range"),
            invalid("frame", "shape 4", call | {"shape": 4}, "out of range"),
            invalid("frame", "status 2^16", {"message": 10, "id": 2, "error": raised, "status": 2**16}, "out of range"),
            invalid("frame", "id 0", call | {"id": 0}, "out of range"),
            invalid("frame", "timeout 2^63", call | {"timeout": 2**63}, "out of range"),
            invalid("frame", "encoding 2", call | {"body": body | {"encoding": 2}}, "out of range"),
            invalid("frame", "too much credit", {"message": 5, "id": 1, "bytes": 2**24 + 1}, "out of range"),
            invalid("frame", "an extra field", call | {"extra": 1}, "bytes left over"),
        ],
        "services": services(),
        "targets": targets(),
        "json": json_bodies(),
        "traceparents": traceparents(),
        "grpc": grpc(),
    }
