"""What must be true of the ledger of outputs.py. No cluster is needed here.

A room is a daemon that numbers its events from 1, and publishes each number. Records are in the order of their writing:

    bid       room, number: an acknowledged event
    end       the same, for a room's last event
    run       room, number, time_ms; `version` and `compatible` of the host that processed or replayed that event
    restore   the version that `wrote` a snapshot; `version` and `compatible` of the host that read it
    output    room, number, missed, is_live; `reader`, `pattern`, `delivery` and `group` of the subscription
    faults    nothing has failed or restarted before this record
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable
from itertools import takewhile

from orders import Breaches, Receipt, describe
from traffic_rules import ByKind, by_kind

LOSSY_IS_SILENT = "lossy subscriptions lack the last output"


def repeated(records: Iterable[Receipt], *fields: str) -> list[tuple[object, ...]]:
    counts = Counter(tuple(record[field] for field in fields) for record in records)
    return [key for key, count in counts.items() if count > 1]


def subscription_breaches(outputs: list[Receipt], ends: list[Receipt]) -> Breaches:
    """Of one subscription. A message of one room may count the lost outputs of another."""
    before: dict[str, tuple[int, int]] = {}  # room: its last number, and `missed` up to that message
    lost = missed = 0
    disordered, gaps, uncounted = [], [], []
    for output in outputs:
        number, missed_before = before.get(output["room"], (output["number"] - 1, missed))
        missed += output["missed"]
        if (gap := output["number"] - number - 1) < 0:
            disordered.append(output)
            continue
        before[output["room"]] = output["number"], missed
        if gap:
            gaps.append(output | {"gap": gap})
            if gap > missed - max(lost, missed_before):
                uncounted.append(gaps[-1])
            else:
                lost += gap
    reader, pattern, delivery = (outputs[0][field] for field in ("reader", "pattern", "delivery"))
    matching = (end for end in ends if pattern.endswith(("/*", "/" + end["room"])))
    silent = [(reader, pattern, end) for end in matching if before.get(end["room"], (0, 0))[0] < end["number"]]
    yield "outputs are repeated or out of order", disordered
    yield "lost outputs are not counted", uncounted
    yield "reliable subscriptions lose outputs", gaps if delivery == "reliable" else []
    yield f"{delivery} subscriptions lack the last output", silent


def group_breaches(ledger: list[Receipt], ends: list[Receipt]) -> Breaches:
    """The queue groups exist before the first output."""
    outputs = [one for one in ledger if one.get("group")]
    calm = [one for one in takewhile(lambda one: one["kind"] != "faults", ledger) if one.get("group")]
    key = "group", "room", "number"
    yield "repeats in a queue group are not marked", repeated((one for one in outputs if one["is_live"]), *key)
    yield "outputs are repeated without a failure", repeated(calm, *key)
    got = {(one["group"], one["room"], one["number"]) for one in outputs if one["delivery"] == "reliable"}
    last = {end["room"]: end["number"] for end in ends}
    due = {(group, room, n + 1) for group, room in {one[:2] for one in got} for n in range(last.get(room, 0))}
    yield "reliable queue groups lose outputs", due - got


def state_breaches(records: ByKind) -> Breaches:
    def is_foreign(version: int, host: Receipt) -> bool:
        return version != host["version"] and version not in host["compatible"]

    def first_version(run: Receipt) -> int:
        return first.setdefault((run["room"], run["number"], run["time_ms"]), run["version"])

    first: dict[tuple[str, int, int], int] = {}
    newer = [one for one in records["restore"] if one["wrote"] > one["version"]]
    yield "hosts restored a newer version's snapshot", [one for one in newer if is_foreign(one["wrote"], one)]
    foreign_runs = [run for run in records["run"] if is_foreign(first_version(run), run)]
    yield "hosts replayed another version's events", foreign_runs
    yield "acknowledged events are lost", repeated(records["bid"] + records["end"], "room", "number")


def output_problems(ledger: list[Receipt], live_readers: Collection[int]) -> list[str]:
    records = by_kind(ledger)
    subscriptions = defaultdict(list)
    for output in records["output"]:
        if not output["group"]:
            subscriptions[output["reader"], output["pattern"], output["delivery"]].append(output)
    found: defaultdict[str, list[object]] = defaultdict(list)
    for (reader, _, _), outputs in subscriptions.items():
        for what, culprits in subscription_breaches(outputs, records["end"] if reader in live_readers else []):
            found[what] += culprits
    oracles = iter(found.items()), group_breaches(ledger, records["end"]), state_breaches(records)
    return [problem for breaches in oracles for problem in describe(breaches)]
