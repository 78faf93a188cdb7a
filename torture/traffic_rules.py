"""What must be true of the records of traffic.py. No cluster is needed here.

A record has a "kind", and these fields. An outcome is "ok", or what the error said: "no" (not applied) or "maybe".

    list      store, revision; the digests `cached` of a list, and `stored` of a range at the list's revision
    cache     the same, after the cache has followed a watch up to `revision`
    event     store, revision, key; the key's version `before` in the cache, and `after` in the event (0: absent)
    stall     store, revision: a watch did not reach this acknowledged write, although the cluster had healed
    call      id, outcome, reply
    run       id, reply: a handler ran
    publish   id, outcome, channel, and the message's `number` among the channel's successful publishes
    message   id, subscriber, missed
    hold      token; monotonic nanoseconds `since` and `until`, between which the lock was not reported lost
    add       token, value: an acknowledged increment of the counter, fenced by the lock
    late      token, outcome: a fenced write after the lock's release
"""

from collections import Counter, defaultdict
from collections.abc import Collection
from itertools import pairwise
from operator import itemgetter

from orders import Breaches, Receipt, describe

ByKind = defaultdict[str, list[Receipt]]


def by_kind(records: list[Receipt]) -> ByKind:
    kinds: ByKind = defaultdict(list)
    for record in records:
        kinds[record["kind"]].append(record)
    return kinds


def cache_breaches(records: ByKind) -> Breaches:
    def follows(event: Receipt) -> bool:
        return bool(event["after"] == event["before"] + 1 if event["after"] else event["before"])

    yield "lists are not of their revision", [one for one in records["list"] if one["cached"] != one["stored"]]
    yield "caches differ from the store", [one for one in records["cache"] if one["cached"] != one["stored"]]
    yield "watches skip or repeat changes", [event for event in records["event"] if not follows(event)]
    yield "watches stay silent", records["stall"]


def call_breaches(records: ByKind) -> Breaches:
    runs = Counter(run["id"] for run in records["run"])
    replies = {(run["id"], run["reply"]) for run in records["run"]}
    answered = {(call["id"], call["reply"]) for call in records["call"] if call["outcome"] == "ok"}
    yield "calls ran twice", [call for call, count in runs.items() if count > 1]
    yield "refused calls ran", runs.keys() - {call["id"] for call in records["call"] if call["outcome"] != "no"}
    yield "replies are not from their call's handler", answered - replies


def channel_breaches(records: ByKind, live_subscribers: Collection[int]) -> Breaches:
    published = {one["id"]: one for one in records["publish"] if one["outcome"] == "ok"}
    newest = {one["channel"]: one["number"] for one in published.values()}
    streams = defaultdict(list)
    for message in records["message"]:
        if publish := published.get(message["id"]):
            streams[message["subscriber"], publish["channel"]].append(publish | message)
    steps = [(b["number"] - a["number"], b) for stream in streams.values() for a, b in pairwise(stream)]
    ends = [stream[-1] for (subscriber, _), stream in streams.items() if subscriber in live_subscribers]
    yield "refused messages arrived", {message["id"] for message in records["message"]} - published.keys()
    yield "messages are repeated or out of order", [message for step, message in steps if step < 1]
    yield "lost messages are miscounted", [one for step, one in steps if step >= 1 and one["missed"] != step - 1]
    yield "subscriptions stay silent", [last for last in ends if last["number"] != newest[last["channel"]]]


def lock_breaches(records: ByKind) -> Breaches:
    holds = list(pairwise(sorted(records["hold"], key=itemgetter("since"))))
    adds = pairwise(sorted(records["add"], key=itemgetter("token")))
    yield "a lock had two holders", [(a, b) for a, b in holds if b["since"] < a["until"]]
    yield "fencing tokens do not rise", [(a, b) for a, b in holds if b["token"] <= a["token"]]
    yield "increments under a lock are lost", [(a, b) for a, b in adds if b["value"] <= a["value"]]
    yield "released locks still allow writes", [late["token"] for late in records["late"] if late["outcome"] == "ok"]


def traffic_problems(records: ByKind, live_subscribers: Collection[int]) -> list[str]:
    channels = channel_breaches(records, live_subscribers)
    oracles = cache_breaches(records), call_breaches(records), channels, lock_breaches(records)
    return [problem for breaches in oracles for problem in describe(breaches)]
