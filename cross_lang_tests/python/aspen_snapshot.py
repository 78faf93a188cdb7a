"""Decodes a snapshot of the store: all its chunks, in order."""

from aspen_protocol import KEY, Row, ascending, fields, index_row, items, other_use, owner, record, require, share
from aspen_wire import Decoder, domain_hash


def session_row(d: Decoder) -> Row:
    row = fields(d, counter="u64", last_used="i64", acknowledged_below="u64")
    row["replies"] = items(d, 4096, lambda d: fields(d, sequence="u64", reply={"bytes": 8_454_144}))
    sequences = [reply["sequence"] for reply in row["replies"]]
    require(ascending(sequences), "order")
    require(all(0 <= s - row["acknowledged_below"] < 4096 for s in sequences) and row["counter"] == 0)
    return {**row, **owner(d)}


def history_name(rest: bytes) -> tuple[bytes, int]:
    key, at = b"", 0
    while rest[at : at + 2] != b"\0\1":
        require(at < len(rest))
        key += rest[at : at + 1]
        require(rest[at] != 0 or rest[at + 1 : at + 2] == b"\xff")
        at += 2 if rest[at] == 0 else 1
    require(len(rest) == at + 10 and 0 < len(key) <= 4096)
    return key, int.from_bytes(rest[at + 2 :], "big")


def change_item(d: Decoder) -> Row:
    row = fields(d, kind="u8", key=KEY, previous="u64")
    require(1 <= row["kind"] <= 2)
    return row


def history_row(rest: bytes, d: Decoder, compacted: int) -> Row:
    key, revision = history_name(rest)
    row: Row = {"history": key, "until": d.u64(), "record": record(d)}
    require(row["record"]["mod_revision"] == revision < row["until"] and row["until"] > compacted)
    return row


def changes_row(rest: bytes, d: Decoder, compacted: int) -> Row:
    row: Row = {"changes": number(rest), "items": items(d, 10_000, change_item)}
    require(ascending([item["key"] for item in row["items"]]), "order")
    require(row["items"] != [] and row["changes"] >= compacted)
    return row


def lease_row(rest: bytes, d: Decoder) -> Row:
    row = fields(d, ttl="i64")
    if int(row["ttl"]) == 0:
        row = {"for_put": d.boolean(), "ends": d.limited(2**62 - 1), **fields(d, ttl="i64")}
        require(row["for_put"] or row["ends"] != 0)
    row.update(fields(d, granted="i64"))
    row = {"lease": number(rest), **row, "keys": d.limited(10_000), "key_bytes": d.limited(8_388_608)}
    row["prefix"] = d.value(KEY)
    if d.position < d.end:
        row["value_bytes"] = d.limited(33_554_432)
        require(row["value_bytes"] > 0 or d.position < d.end)
        row.update(share(d, of_lease=True))
    return row


def attachment_row(rest: bytes) -> Row:
    require(8 < len(rest) <= 8 + 4096)
    return {"attached_to": number(rest[:8]), "key": rest[8:]}


def quota_row(rest: bytes, d: Decoder) -> Row:
    require(len(rest) <= 4096)
    row: Row = {"quota": rest, **fields(d, bytes_max="u64", keys_max="u64", bytes="u64", keys="u64")}
    if d.position < d.end:
        if cursor := d.value(KEY):
            row["cursor"] = cursor
        if d.position < d.end:
            row["other"] = other_use(d)
        require("cursor" in row or "other" in row)
    return row


def index_entry_row(rest: bytes) -> Row:
    require(8 < len(rest) <= 8 + 24_579)
    return {"entry_of": number(rest[:8]), "entry": rest[8:]}


def number(rest: bytes) -> int:
    require(len(rest) == 8)
    return int.from_bytes(rest, "big")


def snapshot_row(key: bytes, value: bytes, compacted: int) -> Row:
    if key and key[0] - 64 in (1, 3, 4, 5, 6, 10):
        return {"system": snapshot_row(bytes([key[0] - 64]) + key[1:], value, compacted)}
    decoder = Decoder(value)
    row: Row
    if key == b"\0":
        row = {"progress": fields(decoder, applied="u64", time="i64", compacted="u64")}
        require(row["progress"]["compacted"] <= row["progress"]["applied"])
        if decoder.position != decoder.end:
            row["cluster_version"] = decoder.u64()
            require(row["cluster_version"] in (2, 3, 4, 5, 6, 7))
    elif key[:1] == b"\3":
        row = history_row(key[1:], decoder, compacted)
    elif key[:1] == b"\4":
        row = changes_row(key[1:], decoder, compacted)
    elif key[:1] == b"\5":
        row = lease_row(key[1:], decoder)
    elif key[:1] == b"\6":
        row = attachment_row(key[1:])
    elif key[:1] == b"\7":
        row = quota_row(key[1:], decoder)
    elif key[:1] == b"\x08":
        row = {"index": number(key[1:]), **index_row(decoder)}
        if decoder.position != decoder.end:
            row["cut_from"] = decoder.value(KEY)
    elif key[:1] == b"\x09":
        row = index_entry_row(key[1:])
    elif key == b"\x0a":
        row = {"lease_time": decoder.limited(2**62 - 1)}
    elif key[:1] == b"\x0b":
        row = {"own_key": decoder.value(KEY), **lease_row(key[1:], decoder)}
    elif key[:1] == b"\x0c":
        row = {"ends": number(key[1:9]), "end_of": number(key[9:])}
        require(row["ends"] < 2**62)
    elif key[:1] == b"\1" and 1 < len(key) <= 4097:
        row = {"key": key[1:], "record": record(decoder)}
    else:
        require(key[:1] == b"\2" and len(key) == 11 and key[9:] == b"\0\0")
        row = {"session": int.from_bytes(key[1:9], "big"), **session_row(decoder)}
    decoder.finish()
    return row


def decode_snapshot(chunks: list[bytes], index: int) -> list[Row]:
    rows: list[Row] = []
    previous, last_key, ended = bytes(32), b"", False
    for sequence, chunk in enumerate(chunks):
        require(not ended)
        require(chunk[:32] == domain_hash("aspen/kv/snapshot/2", previous, chunk[32:]), "hash")
        previous = chunk[:32]
        d = Decoder(chunk[32:])
        require(d.u64() == sequence)
        ended = d.boolean()
        count = d.u64()
        require(not ended or count == len(rows))
        for _ in range(0 if ended else count):
            key, value = d.value({"bytes": 24_588}), d.value({"bytes": 13_631_488})
            require(not rows or key > last_key, "order")
            last_key = key
            compacted = rows[0].get("progress", {}).get("compacted", 0) if rows else 0
            rows.append(snapshot_row(key, value, compacted))
        d.finish()
    require(ended)
    require(bool(rows) and rows[0].get("progress", {}).get("applied") == index)
    return rows
