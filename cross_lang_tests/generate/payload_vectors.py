"""payload.json: the JSON forms of docs/concepts/payloads.md.

Each binding declares a record with an optional field of each `type`. It decodes {TYPE: JSON}, and encodes the result.
That gives {TYPE: WRITTEN}, or an error whose path is `field`.
"""

from messages import Row

UUID = "0192b1c4-7e5a-7c3d-9f10-a2b3c4d5e6f7"

UNCHANGED = {
    "any": [
        '{"a":[true,null,"größe 🌲",1.5],"b":{}}',
        "[9007199254740991,9007199254740992,-9007199254740993]",
        "[9223372036854775807,-9223372036854775808,18446744073709551615,18446744073709551616]",
        "1" + "0" * 400 + "1",
        "[1e+20,1.2345678901234568e+18,1e+300,0.30000000000000004]",
        '["12345678901234567890","\\"12345678901234567890\\\\",12345678901234567890]',
        '{"__proto__":12345678901234567890}',
        '"\\\\ud800"',
        "[" * 255 + "]" * 255,
    ],
    "integer": ["0", "-5", "1234567890123456789", "-9223372036854775808"],
    "float": ["0.1", "1e+20", "1.7976931348623157e+308"],
    "bytes": ['"AP8="'],
    "instant": [
        '"2024-02-29T12:30:45Z"',
        '"2024-02-29T12:30:45.5+05:30"',
        '"1969-12-31T23:59:59.123456-08:00"',
        '"2024-02-29T12:30:45.123456789Z"',
        '"0001-01-01T00:00:01Z"',
        '"9999-12-31T23:59:59.999Z"',
    ],
    "uuid": [f'"{UUID}"'],
    "decimal": ['"19.90"', '"-0.000001"', '"12345678901234567890123456789012345.678"', '"1E+3"'],
    "lines": ['[{"sku":"a","count":9007199254740993}]'],
    "prices": ['{"a":"1.10","é":"2"}'],
}
REWRITTEN = [
    ("any", '"\\ud83c\\udf32"', '"🌲"'),
    ("integer", "2.0", "2"),
    ("integer", "-0", "0"),
    ("integer", "1e3", "1000"),
    ("float", "1152921504606846976", "1.152921504606847e+18"),
    ("float", "1234567890123456800", "1.2345678901234568e+18"),
    ("uuid", f'"{UUID.upper()}"', f'"{UUID}"'),
    ("lines", '[{"count":1,"sku":"a","unknown":1}]', '[{"sku":"a","count":1}]'),
]
REFUSED = {
    "any": ["1e999"],
    "integer": ["1.5", '"1"', "true"],
    "float": ["9007199254740993", "1" + "0" * 400, '"1.5"', "-1e999"],
    "bytes": ['"AP8"', '"-_-_"', "[0]"],
    "instant": [
        '"2024-02-29T12:30:45"',
        '"2024-02-29 12:30:45Z"',
        '"2024-02-29"',
        '"2023-02-29T12:30:45Z"',
        '"2024-02-29T24:00:00Z"',
        '"2016-12-31T23:59:60Z"',
        '"2024-02-29T12:30:45.1234567891Z"',
        '"2024-02-29T12:30:45+24:00"',
        '"0000-01-01T00:00:00Z"',
        "1709209845",
    ],
    "uuid": [f'"{UUID.replace("-", "")}"', f'"{{{UUID}}}"', f'"{UUID}\\n"', "5"],
    "decimal": ["19.9", "19", '"NaN"', '"Infinity"', '"1_000"', '" 1"', '"١"', '""'],
}
REFUSED_INSIDE = [
    ("any", '{"a":[0,1e999]}', "any.a[1]"),
    ("lines", '[{"sku":"a","count":1},{"sku":"b"}]', "lines[1].count"),
    ("lines", '[{"sku":null,"count":1}]', "lines[0].sku"),
    ("prices", '{"a":1.1}', "prices.a"),
]
NOT_JSON = [b"", b"{", b"{} {}", b"\xef\xbb\xbf{}", b'{"any":"\xff"}', b"{'any':1}"]


def payloads() -> Row:
    valid = [(kind, text, text) for kind, texts in UNCHANGED.items() for text in texts] + REWRITTEN
    invalid = [(kind, text, kind) for kind, texts in REFUSED.items() for text in texts] + REFUSED_INSIDE
    return {
        "about": "docs/concepts/payloads.md. {TYPE: JSON} decodes and is encoded as {TYPE: WRITTEN}, "
        "or is refused at `field`.",
        "valid": [{"type": kind, "json": text, "written": written} for kind, text, written in valid],
        "invalid": [{"type": kind, "json": text, "field": field} for kind, text, field in invalid],
        "not_json": [{"hex": data.hex()} for data in NOT_JSON],
    }
