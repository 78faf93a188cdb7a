"""A small application for the console to show. It prints its two hosts' ids, and runs until it is killed.

usage: shop.py FOLDER [hostile] [traffic]

The card issuer is down until FOLDER/issuer-up exists. A daemon's restore waits while FOLDER/hold exists.
"""

import itertools
import json
import logging
import math
import os
import random
import sys
import threading
import time
from dataclasses import dataclass, field
from pathlib import Path

import aspen
from aspen import Child, Supervisor

FOLDER = Path(sys.argv[1])
HOSTILE = "<img/src=x/onerror=alert(1)><script>alert(2)</script>\"'&amp;"
logging.getLogger("aspen").disabled = True


class Counter(aspen.Daemon):
    total = 0

    def process(self, event):
        if event.data == b"bad":
            raise ValueError("a bad event")
        self.total += 1
        return str(self.total)

    def snapshot(self):
        return str(self.total)

    def restore(self, state):
        while (FOLDER / "hold").exists():
            time.sleep(0.1)
        self.total = int(state)


@aspen.actor("cart")
@dataclass
class Cart:
    items: dict[str, int] = field(default_factory=dict)

    def add(self, name: str, count: int) -> None:
        self.items[name] = self.items.get(name, 0) + count

    def share(self, name: str, count: str) -> None:
        aspen.current_actor().tell("cart", aspen.current_actor().id, "add", [name, count])


def authorize(card):
    if not (FOLDER / "issuer-up").exists():
        raise ConnectionError(f"the issuer of card {card} does not answer")


def charge(order):
    aspen.current_job().log(f"charging {order['cents']} cents")
    authorize(order["card"])
    return {"receipt": f"r-{order['order']}"}


def fulfil(order, flow):
    flow.step("reserve stock", lambda: time.sleep(0.2) or {"shelf": "B-12"})
    flow.child("thumbnail", order)
    flow.sleep(0.4)
    flow.step("print label", lambda: time.sleep(0.3) or "1Z 999 AA1")
    flow.set("status", "packed")
    return flow.step("ship", lambda by=flow.wait("approval"): f"approved by {by}")  # noqa: B008


def refuse(text):
    aspen.current_job().log(text)
    raise aspen.PermanentError(text)


def ask(text, flow):
    flow.set(text, text)
    return flow.wait(text, timeout=3600)


def ended(job):
    try:
        job.result(timeout=100)
    except aspen.RemoteError:
        pass


def dead_letters(name, payloads, reason):
    queue = web.queue(name)
    for payload in payloads:
        queue.put(payload)
        queue.take().reject(reason)
    return queue


def add_hostile():
    kept.append(web.jobs.worker(HOSTILE, refuse))
    ended(web.jobs.submit(HOSTILE, HOSTILE))
    kept.append(web.jobs.workflow("ask", ask))
    web.jobs.submit("ask", HOSTILE)
    web.daemons.spawn("counter", HOSTILE)
    web.actors.call("cart", HOSTILE, "add", [HOSTILE, 1])
    web.actors.call("cart", HOSTILE, "share", [HOSTILE, HOSTILE])
    web.kv.put(HOSTILE + "\u202e", HOSTILE)
    web.kv.put("ticket", web_node.ticket(allow=["kv-read:public/"]))
    web_node.event_log(HOSTILE).append(HOSTILE)
    dead_letters(HOSTILE, [HOSTILE], HOSTILE)
    kept.append(web.lock(f"lock/{HOSTILE}"))
    kept.append(web_node.serve("evil", {"echo": lambda text: text}))


def add_rest():
    pool = Supervisor("workers", [Child("counter", "a"), Child("counter", "b")])
    web.daemons.supervise("checkout", [Child("counter", "db"), pool, Child("counter", "api")], strategy="rest_for_one")
    web.daemons.get("checkout/workers/b").kill("out of memory")
    web.daemons.replica_group("counter", "search", 2)
    for name in "ada", "grace", "linus":
        web.actors.call("cart", name, "add", ["green tea", len(name)])
        web.kv.put(f"users/{name}", json.dumps({"name": name.title(), "email": f"{name}@example.org", "plan": "pro"}))
    web.kv.put("config/shipping", json.dumps({"free_above_cents": 5000, "carriers": ["dhl", "ups"]}))
    web.kv.put("motd", "Welcome to the shop")
    web.kv.put("version", "2.4.1")
    web.kv.set_quota("users/", bytes_max=300, keys_max=1000)
    web.kv.set_quota("reports/", bytes_max=2**20, covers="all")
    web_node.blobs.put(b"day,orders,cents\n" + b"monday,412,1893400\n" * 9000, pin="reports/monday")
    web.jobs.schedule("report", name="nightly", cron="0 3 * * *")
    web.jobs.submit("report", {"day": "monday"})
    web.jobs.submit("fulfil", {"order": 1041}).signal("approval", "grace")
    web.jobs.submit("fulfil", {"order": 1043})


def traffic():
    orders, daemon = web_node.event_log("orders"), web.daemons.get("visits")
    for number in itertools.count(2000):
        order = json.dumps({"order": number, "cents": random.randrange(500, 9000)})
        for _ in range(round(3 + 2 * math.sin(time.monotonic() / 4) + random.random())):
            web_node.publish(random.choice(["orders/created", "orders/paid", "stock/low"]), order)
            web_node.call("prices.quote", {"item": "tea"})
            daemon.send("1")
        orders.append(order)
        if random.random() < 0.6:
            web.jobs.submit("thumbnail", {"order": number})
        time.sleep(0.25)


web_node, worker_node = aspen.connect(tags=["web", "zone=a"]), aspen.connect(tags=["worker", "zone=b"])
web, worker = (node.store(os.environ.get("ASPEN_STORE", "")) for node in (web_node, worker_node))
kept = [
    worker.jobs.worker("charge", charge),
    worker.jobs.worker("thumbnail", lambda order: time.sleep(0.05) or {"width": 128}, concurrency=4),
    worker.jobs.workflow("fulfil", fulfil),
    worker_node.serve("prices", {"quote": lambda request: {"cents": 450, **request}, "list": lambda _: ["tea"]}),
]
for node in web, worker:
    node.daemons.register("counter", Counter)
    node.actors.register(Cart)
web.daemons.spawn("counter", "visits", on=web_node.id)
charged = web.jobs.submit("charge", {"order": 1042, "card": "4242", "cents": 1999}, attempts_max=2, backoff=0.2)
ended(charged)
mail = dead_letters("mail", ['{"to": "ada@exampel.org"}', '{"to": "root@invalid"}'], "550 no such domain")
mail.put('{"to": "grace@example.org", "template": "receipt"}')
kept.append(web.lock("deploy/shop"))
threading.Thread(target=lambda: worker.lock("deploy/shop"), daemon=True).start()
if "hostile" in sys.argv:
    add_hostile()
if "traffic" in sys.argv:
    add_rest()
    threading.Thread(target=traffic, daemon=True).start()
first_job = int(charged.id.rpartition("/")[2])  # of every kind; it is 1 only in the default store
print(json.dumps({"hosts": [web_node.id, worker_node.id], "hostile": HOSTILE, "first_job": first_job}), flush=True)
threading.Event().wait()
