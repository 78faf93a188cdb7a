"""wasm.json: "WebAssembly" in docs/reference/wire.md, and small guests with what running them gives."""

from messages import Row, encode, invalid, valid

DIGEST = "ab" * 32
READ, WRITE, GET, FAIL, JSON = (bytes([0x10, index]) for index in range(5))  # calls of the imports
DROP, WRAP = b"\x1a", b"\xa7"
HOST_CALL_FUEL = 1000
START_FUEL = 5  # to copy the three bytes of data into a new instance


def i32(*values: int) -> bytes:
    """Pushes numbers from -64 to 63."""
    return b"".join(bytes([0x41, value & 0x7F]) for value in values)


def module(body: bytes) -> bytes:
    """A guest with one page of memory that starts with "key", and `body` as its function `run`."""
    imports = [("read", 1), ("write", 1), ("get", 1), ("fail", 1), ("json", 2)]
    sections = {
        1: b"\x03\x60\0\0\x60\x02\x7f\x7f\x01\x7e\x60\0\x01\x7e",
        2: b"\x05" + b"".join(encode("aspen") + encode(name) + bytes([0, kind]) for name, kind in imports),
        3: b"\x01\0",
        5: b"\x01\0\x01",
        7: b"\x01" + encode("run") + b"\0\x05",
        10: b"\x01" + encode(b"\0" + body + b"\x0b"),
        11: b"\x01\0" + i32(0) + b"\x0b" + encode("key"),
    }
    return b"\0asm\x01\0\0\0" + b"".join(bytes([number]) + encode(section) for number, section in sections.items())


def guests() -> list[Row]:
    """Each gets the input 42, 100,000 units of fuel, 1 MiB of memory and no permission."""
    echo = i32(0, 0, 63) + READ + WRAP + WRITE + DROP

    def good(name: str, body: bytes, json: bool, fuel: int) -> Row:
        return {"name": name, "hex": module(body).hex(), "output": "42", "json": json, "fuel": START_FUEL + fuel}

    def bad(name: str, code: bytes, reason: str, error: str = "REMOTE_ERROR") -> Row:
        return {"name": name, "hex": code.hex(), "error": error, "reason": reason}

    # Entering a function, and each instruction but `drop` and `end`, costs one unit, as does each byte copied.
    return [
        good("echo", echo, False, 7 + 2 * (HOST_CALL_FUEL + 2)),
        good("echo as JSON", echo + JSON + DROP, True, 8 + 3 * HOST_CALL_FUEL + 4),
        bad("an endless loop", module(b"\x03\x40\x0c\0\x0b"), "ran out of fuel after 100000 units"),
        bad("too much memory", module(i32(16) + b"\x40\0" + DROP), "asked for 1114112 bytes, and its limit is 1048576"),
        bad("a trap", module(b"\0"), "unreachable"),
        bad("a load out of bounds", module(i32(-4) + b"\x28\x02\0" + DROP), "out of bounds memory access"),
        bad("an argument out of bounds", module(i32(-4, 8) + WRITE + DROP), "outside its memory"),
        bad("endless recursion", module(b"\x10\x05"), "call stack exhausted"),
        bad("a denied call", module(i32(0, 3) + GET + DROP), 'denied kv-read on "key"'),
        bad("a failure", module(i32(0, 3) + FAIL + DROP), "the guest failed: key"),
        bad("an ill-typed function", module(DROP), "the module is invalid"),
        bad("a module that is cut short", module(echo)[:-2], "cut short", "INVALID_ARGUMENT"),
        bad("the text format", b"(module)", "not WebAssembly", "INVALID_ARGUMENT"),
    ]


def wasm() -> Row:
    terms: Row = {"allow": ["kv-read:a/"], "memory_bytes": 2**20, "fuel": 1000, "children": 2, "time_limit": 10**9}
    deployment: Row = {"message": 1, "pool": "wasm", "role": 1, "digest": DIGEST, "terms": terms}
    deployment |= {"methods": ["add"], "pin": "wasm/0123456789abcdef"}
    versioned = deployment | {"pool": "", "role": 2, "methods": ["wasm", "2", "portable"]}
    command = deployment | {"pool": "", "role": 0, "methods": ["wasm", "0", "command", ".a-l", ".eA=b", ".d/data"]}
    request: Row = {"message": 2, "digest": DIGEST, "entry": "run", "terms": terms, "input": b"a"}
    launch: Row = {"args": ["-l"], "env": ["A=b"], "directories": ["/data:rw"]}
    image: Row = {"message": 4, "digest": DIGEST, "pages": 2, "globals": bytes(16)}
    image |= {"extents": [{"offset": 4096, "data": b"abc"}]}
    return {
        "valid": [
            valid("deployment", "service", deployment),
            valid("deployment", "versioned daemon kind", versioned),
            valid("deployment", "command", command),
            valid("request", "run", request),
            valid("request", "run with a launch", request | {"launch": launch}),
            valid("result", "result", {"message": 3, "output": b"42", "json": True, "fuel": 2011}),
            valid("image", "image", image),
        ],
        "invalid": [
            invalid("deployment", "role 3", deployment | {"role": 3}, "out of range"),
            invalid("image", "more than 512 MiB", image | {"pages": 8193}, "out of range"),
        ],
        "guests": guests(),
    }
