"""monitor.json: "Monitoring" in docs/reference/wire.md."""

from membership_vectors import NOW, key
from messages import Fixed, Row, Some, invalid, valid


def monitor() -> Row:
    member: Row = {"node": Fixed(key("node")), "address": b"10.0.0.1:7000", "voter": True, "connected": True}
    member |= {"lag": 2, "round_trip": 300_000, "packet_bytes": 1444}
    vitals: Row = {"leads": True, "stopped": False, "confirmed": True, "trouble": b"", "commit": 9}
    vitals |= {"cluster_version": 2, "cluster_version_max": 3, "election": 300 * 10**6}
    vitals |= {"disk_bytes": 2**34, "free_bytes": 2**30, "sync_median": 10**6, "sync_max": 10**7, "members": [member]}
    vitals |= {"degraded_logs": Some(1)}
    sample = {"name": "channels_sent_total", "label": "channel", "label_value": "news", "value": 7}
    report: Row = {"message": 2, "release": "0.1.0", "received_at": NOW, "sent_at": NOW + 1, "ticket_expiry": 0}
    row: Row = {"message": 1, "title": "vault prod", "server": "keeper", "problem": "", "remedy": "", "expires_ms": 0}
    row |= {"succeeded_ms": 0, "period": 0, "keeps_since_ms": 0}
    return {
        "valid": [
            valid("frame", "ask", {"message": 1, "topic": 2, "wait": 10**9}),
            valid("frame", "member", report | {"vitals": Some(vitals), "samples": []}),
            valid("frame", "client", report | {"vitals": None, "samples": [sample]}),
            valid("row", "report", row),
        ],
        "invalid": [
            invalid("frame", "topic 4", {"message": 1, "topic": 4, "wait": 0}, "out of range"),
            invalid("frame", "a wait of 4 s", {"message": 1, "topic": 2, "wait": 4 * 10**9}, "out of range"),
        ],
    }
