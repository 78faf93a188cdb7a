"""predicate.json: "Predicates" in docs/guides/capabilities.md. The outcomes are stated, not computed."""

from messages import Row

TAGS = ["edge", "rack=7", "region=eu", "role=db", "role=web", "tenant=acme", "zone=süd"]
CAPABILITIES = {
    "memory_gib": 16,
    "load": 0.25,
    "gpu": {"count": 2, "vendor": "nvidia"},
    "tpu": {"count": 0},
    "driver": "12.10",
    "models": ["llama-3", "whisper"],
    "spot": False,
    "rack": 9,
    "note": 'say "hi"',
    "offset": -1.5,
}

MATCHING = [
    "",
    "edge",
    "gpu",
    "not spot and not tpu and not absent",
    "memory_gib >= 16 and memory_gib <= 16.0",
    "memory_gib>8&&!(load>0.5)",
    "memory_gib < 1e2 AND offset < -1",
    "spot == false",
    "gpu.vendor == 'nvidia' and gpu.vendor = nvidia",
    'gpu.vendor != "amd"',
    'gpu.vendor in ["amd", "nvidia"]',
    'driver > "12.9" and driver >= "12.010"',
    'models contains "whisper"',
    'models matches "llama-*" and models matches "*l*a*3"',
    'role == "db" and role == "web"',
    'zone == "süd"',
    'rack == 9 and tag("rack=7")',
    'tenant == "acme" and region in [eu, us]',
    'note == "say \\"hi\\""',
    "absent or edge and gpu",
    "edge or absent and spot",
    "(" * 16 + "edge" + ")" * 16,
]

FAILING = [
    ("memory_gib > 16", "`memory_gib > 16` is false: memory_gib is 16"),
    ("spot", "`spot` is false: spot is false"),
    ("not edge", "`edge` is true: edge is true"),
    ("absent != 1", "`absent != 1` is false: absent is not set"),
    ("driver >= 12", '`driver >= 12` is false: driver is "12.10", which has another type'),
    ('models contains "llama"', '`models contains "llama"` is false: models is "llama-3", "whisper"'),
    ('models matches "w*r*r"', '`models matches "w*r*r"` is false: models is "llama-3", "whisper"'),
    ('role != "db"', '`role != "db"` is false: role is "db", "web"'),
    ('tag("gpu")', 'lacks the tag "gpu"'),
    ('not (tag("edge") or spot)', 'has the tag "edge"'),
    ("(edge or absent) and spot", "`spot` is false: spot is false"),
    ("load <\n0.1 or fpga", "`load < 0.1` is false: load is 0.25; `fpga` is false: fpga is not set"),
]

INVALID = [
    (" ", 2),
    ("gpu and", 8),
    ("gpu edge", 5),
    ("(gpu", 5),
    ("gpu)", 4),
    ("and gpu", 1),
    ("16 < memory_gib", 1),
    ("memory_gib >=", 14),
    ("memory_gib >= 16GB", 15),
    ("spot < true", 8),
    ('zone == "süd" or', 17),
    ('zone == "a', 9),
    ("zone == “a”", 9),
    ('zone == "a\\n"', 11),
    ('zone == "\x1b"', 10),
    ("zone in a", 9),
    ("zone in []", 10),
    ("tag()", 5),
]


def predicate() -> Row:
    too_deep = {"where": "not " * 17 + "edge", "error": "LIMIT_EXCEEDED", "position": 65}
    return {
        "tags": TAGS,
        "capabilities": CAPABILITIES,
        "valid": [{"where": where, "reason": reason} for where, reason in [(one, "") for one in MATCHING] + FAILING],
        "invalid": [{"where": where, "error": "INVALID_ARGUMENT", "position": at} for where, at in INVALID]
        + [too_deep],
    }
