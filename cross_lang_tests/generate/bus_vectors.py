"""The event bus's filters (docs/guides/event-bus.md). Events and filters are JSON; `matches` lists event indexes."""

EVENTS = [
    '{"type":"order","total":250,"customer":{"name":"Zoë","tags":["new","eu"]}}',
    '{"type":"order","total":99.5,"note":null}',
    '{"type":"refund","total":"250","id":9007199254740993}',
    '[{"type":"order"}]',
    "7",
]

VALID = [
    ("{}", [0, 1, 2, 3, 4]),
    ('{"type":"order"}', [0, 1]),
    ('{"total":250.0}', [0]),
    ('{"type":"order","total":{"$gt":99,"$lte":99.5}}', [1]),
    ('{"total":{"$gte":"2"}}', [2]),
    ('{"total":{"$lt":99.5}}', []),
    ('{"id":{"$gt":9007199254740992}}', [2]),
    ('{"customer.name":"Zo\\u00eb","customer.tags.1":{"$eq":"eu"}}', [0]),
    ('{"customer.tags":["new","eu"]}', [0]),
    ('{"customer.tags":"eu"}', []),
    ('{"0.type":"order"}', [3]),
    ('{"note":null}', [1]),
    ('{"note":{"$exists":false}}', [0, 2, 3, 4]),
    ('{"type":{"$ne":"order"}}', [2, 3, 4]),
    ('{"total":{"$in":[99.5,"250"]}}', [1, 2]),
    ('{"$or":[{"type":"refund"},{"$and":[{"type":"order"},{"total":250}]}]}', [0, 2]),
    ('{"$not":{"type":"order","total":250}}', [1, 2, 3, 4]),
]

INVALID = [
    ("{type: 1}", "is not JSON"),
    ("[1]", "is a JSON object"),
    ('{"a":{"$regex":"x"}}', "is not an operator"),
    ('{"$gt":1}', "is not allowed here"),
    ('{"a":{"$in":1}}', "takes an array"),
    ('{"a":{"$gt":null}}', "takes a number or a string"),
    ('{"$or":[]}', "one or more filters"),
    ('{"a..b":1}', "is not a path"),
    ('{"a":{"$gt":1},"a":{"$lt":5}}', "is given twice"),
]


def bus() -> dict[str, object]:
    return {
        "events": EVENTS,
        "valid": [{"filter": text, "matches": matches} for text, matches in VALID],
        "invalid": [{"filter": text, "reason": reason} for text, reason in INVALID],
    }
