"""Writes the random programs over the store, channels and RPC. random_work.py writes the others.

A program is a list of steps. A step is a JSON object with an `op`; programs/interpreter.py defines what each does.
Bytes are text, {"hex": "ff"} or {"zeros": COUNT}. `on`, `lease` and `revision` are the index of the earlier step that
made the handle or the number. If that step made none, the number is one that does not exist yet.

No result may depend on timing. So a step with a short timeout has no other way to end, and a streaming call has at most
one fault. Programs share a node: their names contain the seed, and each ends by removing what it stored.
"""

import json
from collections.abc import Callable
from typing import Any

from random_writer import BAD_NAMES, KEYS, OVERSIZED, PREFIXES, SHORT_MS, TEXTS, TRACE, VALUES, Step, Writer


class Store(Writer):
    def key(self) -> Any:
        return self.mostly(KEYS, ["", {"zeros": 70_000}])

    def bounds(self) -> Step:
        start, end = self.pick(*KEYS), self.pick(*KEYS)
        prefix = {"prefix": self.pick(*PREFIXES)}
        return dict(self.pick(prefix, prefix, {"start": start}, {"end": end}, {"start": start, "end": end}))

    def put(self) -> Step:
        lease = {"lease": self.earlier("grant")} if self.chance(0.15) else {}
        return {"op": "put", "key": self.key(), "value": self.data(), **lease}

    def access(self) -> Step:
        """What the store, batches, transactions and branches all have."""
        page = self.some(limit=self.pick(1, 2, 10**6), reverse=True, keysOnly=True)
        scan = {"op": "range", **self.mostly([self.bounds()], [{}, {"prefix": ""}]), **page}
        point = {"op": self.pick("get", "get", "delete"), "key": self.key()}
        return dict(self.pick(self.put(), self.put(), point, point, scan, {"op": "deleteRange", **self.bounds()}))

    def check(self) -> Step:
        subject = {"key": self.key()} if self.chance(0.7) else self.bounds()
        field = self.pick("absent", "present", "value", "version", "revision", "createRevision", "unchangedSince")
        operands = {"value": self.pick(*TEXTS), "version": self.pick(0, 1, 2), "revision": self.earlier("put")}
        return {**subject, "field": field, "relation": self.pick("==", "!=", "<", ">"), **operands}

    def batch(self, depth: int = 0) -> Step:
        def part() -> Step:
            if depth < 2 and self.chance(0.15):
                return self.batch(depth + 1)
            step = self.access()
            return step | self.some(previous=True) if step["op"] not in ("get", "range") else step

        branches = {"steps": self.several(part, 3), "otherwise": self.several(part, 2)}
        return {"op": "batch", "checks": self.several(self.check, 2), **branches}

    def use_store(self) -> None:
        step = self.pick(self.access(), self.access(), self.batch())
        if step["op"] in ("get", "range"):
            step |= self.some(revision=self.earlier("put"))
        elif step["op"] in ("put", "delete"):
            step |= self.some(previous=True)
        self.steps.append(step)

    def compare_and_swap(self) -> None:
        put = self.earlier("put")
        expect = {"field": self.pick("absent", "present", "value", "revision"), "revision": put}
        known = self.steps[put]
        self.add("cas", key=known["key"], value=self.data(), expect=expect | {"value": known["value"]})

    def draft(self) -> None:
        parts = {"steps": self.several(self.access, 4), "meanwhile": self.several(self.put, 2)}
        if self.chance(0.5):
            self.add("transact", attempts=self.pick(1, 2), **parts)
        else:
            self.add("branch", prefix=self.pick("", "", "a"), **parts)

    def administer(self) -> None:
        match self.random.randrange(6):
            case 0:
                lease = self.add("grant", ttlMs=self.mostly([600_000], [1]))
                self.add("put", key=self.key(), value="leased", lease=lease)
            case 1:
                self.add("revoke", lease=self.earlier("grant"))
            case 2:
                self.add("attach", key=self.key(), lease=self.earlier("grant"))
            case 3:
                self.add("compact", revision=self.earlier("put"))
                self.add("get", key="a", revision=0)
            case 4:
                self.add("setQuota", prefix="a", keysMax=self.pick(1, 2))
                self.cleanup.append({"op": "setQuota", "prefix": "a"})
            case _:
                self.add("watch", prefix=self.pick("", "a", "b/"), revision=0, previous=self.chance(0.5))


class Channels(Writer):
    def channel(self) -> Any:
        return self.mostly([f"{self.name}/{tail}" for tail in ("a", "a", "b", "a/é")], [*BAD_NAMES, "a/*"])

    def pattern(self) -> Any:
        return self.mostly([f"{self.name}/{tail}" for tail in ("a", "*", ">", "a/>", "*/é")], BAD_NAMES)

    def limits(self) -> Step:
        limits = self.some(delivery=self.pick("lossy", "ordered", "reliable"))
        if self.chance(0.5):
            limits |= {"overflow": self.pick("block", "drop_oldest", "drop_newest", "disconnect")}
            limits |= self.pick({"queueMessages": 1}, {"queueMessages": 3}, {"queueBytes": 400})
        return limits

    def subscribe(self) -> None:
        options = self.limits() | self.some(group=self.mostly([f"é{len(self.steps)}"], BAD_NAMES), retained=False)
        if self.chance(0.1):
            options |= self.pick({"publisherTags": ["gpu"]}, {"publisherTags": ["!gpu"]}, {"publisher": "nobody"})
        self.add("subscribe", name=self.pattern(), options=options)

    def publish(self) -> None:
        op = self.pick("publish", "publish", "publishMany", "publishReport")
        messages = self.several(self.data, 4) if op == "publishMany" else [self.data()]
        self.add(op, name=self.channel(), messages=messages, options=self.headers() | {"wait": False})

    def use_subscription(self) -> None:
        if (on := self.earlier("subscribe")) >= 0:
            self.add(self.pick("read", "read", "read", "statistics", "ack", "close"), on=on)

    def set_policy(self) -> None:
        pattern = self.pattern()
        options = self.limits() | self.some(retain=self.mostly([1, 2], [10_001]))
        if self.chance(0.3):
            options |= self.pick({"publishTags": ["gpu"]}, {"subscribeTags": ["gpu"]}, {"publishPermission": "fly"})
        self.add("setPolicy", name=pattern, options=options)
        self.add("policies")
        self.cleanup.append({"op": "removePolicy", "name": pattern})
        self.several(self.publish, 3)
        self.subscribe()

    def join_late(self) -> None:
        name = f"{self.name}-{len(self.steps)}"
        self.add("setPolicy", name=name, options={"retain": self.pick(1, 2)})
        self.add("publishMany", name=name, messages=self.several(self.data, 3), options=self.headers())
        self.add("read", on=self.add("subscribe", name=name, options=self.some(retained=False)))
        self.add("removePolicy", name=name)

    def share_work(self) -> None:
        """A group's first turn goes to a random member, so each must get an equal share of equal messages."""
        name = f"{self.name}-{len(self.steps)}"
        options = {"group": "g", "delivery": "reliable"}
        first, _ = (self.add("subscribe", name=name, options=options) for _ in range(2))
        self.add("publishMany", name=name, messages=[self.pick(*TEXTS)] * self.pick(2, 4), options={})
        self.add("read", on=first)
        if self.chance(0.5):
            self.add("ack", on=first)
        self.add("close", on=first)

    def end_a_wait(self) -> None:
        name = f"{self.name}-{len(self.steps)}"
        on = self.add("subscribe", name=name, options={"overflow": "disconnect", "queueMessages": 1})
        if self.chance(0.5):
            self.add("next", on=on, timeoutMs=SHORT_MS)
        else:
            self.add("publishMany", name=name, messages=["1", "2", "3"], options={})
            self.add("read", on=on)
            self.add("next", on=on)

    def typed_stream(self) -> None:
        name = f"{self.name}-{len(self.steps)}"
        options = self.some(encoding="cbor", consumersMax=1)
        producer = self.add("produce", name=self.mostly([name], BAD_NAMES), options=options)
        consumers = [self.add("consume", name=name, options={})]
        if self.chance(0.5):
            self.add("snapshot", on=producer, bodies=[self.doubtful_order()])
        self.add("send", on=producer, bodies=self.several(self.order, 3), options=self.headers())
        consumers += self.several(lambda: self.add("consume", name=name, options={}), 1)
        texts = [json.dumps(self.doubtful_order()) for _ in range(4)] + [self.pick("", "{", "NaN", {"hex": "22ff22"})]
        self.add("publishMany", name=name, messages=texts, options={})
        self.add("consumers", on=producer)
        for on in consumers:
            self.add("read", on=on)


class Calls(Writer):
    def body(self) -> Any:
        deep = json.loads("[" * 257 + "]" * 257)
        return self.mostly([*VALUES, {"hex": ""}, {"hex": "ff00"}], [OVERSIZED, deep])

    def call_options(self) -> Step:
        good: list[Step] = [{"key": "é"}, {"routing": "least_loaded"}, {"routing": "nearest"}, {"attemptsMax": 3}]
        good += [{}, {}, {"idempotencyKey": self.pick("k", "ключ")}, {"headers": TRACE}]
        good += [{"headers": TRACE | {"traceparent": "x"}}]  # the call drops both headers
        bad: list[Step] = [{"attemptsMax": 101}, {"hedgeAfterMs": 5}, {"key": "k" * 1025}, {"provider": "nobody"}]
        bad += [{"tags": ["a b"]}, {"idempotencyKey": "\0"}]
        return self.headers() | dict(self.mostly(good, bad))

    def add_call(self, shape: str, method: str, bodies: list[Any], **more: Any) -> None:
        self.add(shape, **{"name": f"{self.name}.{method}", "bodies": bodies, "options": self.call_options()} | more)

    def call_untyped(self) -> None:
        shape = self.pick("call", "call", "callStream")
        method, body = self.pick(
            ("echo", self.body()),
            ("echo", self.body()),
            ("fail", self.pick(0, 1, 404, 65535, "404")),
            ("context", None),
            ("count", None),
            ("relay", f"{self.name}.{self.pick('context', 'context', 'order', 'absent')}"),
            (self.pick("absent", "", "a b", "\0", "m" * 256), None),
        )
        self.add_call(shape, method, [body])

    def call_typed(self) -> None:
        """Any shape of call to any shape of handler."""
        shape = self.pick("call", "callStream", "upload", "duplex")
        method = self.pick("order", "lines", "total", "each")
        last = self.pick(self.order(), self.order(), self.doubtful_order(), self.doubtful_order())
        last = self.mostly([last], [{"hex": "7b7d"}])
        bodies = [last]
        if shape in ("upload", "duplex") and (method == "total" or (shape, method) == ("duplex", "each")):
            bodies = self.several(self.order, 3) + self.mostly([[last], [last], []], [[OVERSIZED]])
        self.add_call(shape, method, bodies, lockstep=method == "each")

    def call_in_vain(self) -> None:
        shape, target = self.pick("call", "callStream", "upload", "duplex"), f"{self.name}-nobody.echo"
        if shape.startswith("call") and self.chance(0.5):
            target = f"{self.name}.hang"
        self.add(shape, name=target, bodies=[None], options={}, timeoutMs=SHORT_MS)

    def trip_breaker(self) -> None:
        for _ in range(3):
            options = {"breakerFailures": 2, "breakerCooldownMs": 600_000}
            self.add_call("call", "fail", [self.pick(0, 0, 7)], options=options)

    def serve(self) -> None:
        name = self.pick(self.name, f"{self.name}.é{len(self.steps)}", self.pick(*BAD_NAMES[:2], "\0", "s" * 256))
        on = self.add("serve", name=name)
        self.add("services", name=self.name)
        self.add("drain", on=on)


class Program(Store, Channels, Calls):
    def write(self) -> list[Step]:
        self.add("put", key="a", value="first")
        service = self.add("serve", name=self.name)
        self.add("consume", name=f"{self.name}-barrier", options={})
        themes: list[dict[Callable[[], None], float]] = [
            {self.use_store: 6, self.compare_and_swap: 1, self.draft: 1.5, self.administer: 2},
            {self.subscribe: 2, self.publish: 5, self.use_subscription: 2, self.set_policy: 0.4},
            {self.call_untyped: 3, self.call_typed: 4, self.typed_stream: 0.6, self.trip_breaker: 0.2},
        ]
        weights = dict.fromkeys([self.end_a_wait, self.share_work, self.join_late, self.call_in_vain, self.serve], 0.25)
        for theme in themes:
            emphasis = self.pick(0.3, 1, 3)
            weights |= {action: weight * emphasis for action, weight in theme.items()}
        for action in self.random.choices(list(weights), list(weights.values()), k=20):
            action()
        for on in [i for i, step in enumerate(self.steps) if step["op"] == "subscribe"]:
            self.add("read", on=on)
        self.add("drain", on=service)
        self.add("range")
        self.add("deleteRange", start={"hex": "00"})
        return self.steps + self.cleanup


def generate(seed: int) -> list[Step]:
    return Program(seed).write()
