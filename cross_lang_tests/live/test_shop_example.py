"""Runs examples/shop as its README describes: restarts under load, and one request's trace."""

import json
import os
import re
import shutil
import socket
import subprocess
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

import aspen
import httpx2
import pytest
from running.demo_support import ROOT, WORK, checked

EXAMPLE = f"{ROOT}/examples/shop"
WAIT = 60
RESTARTS = 10
CUSTOMERS = 4
ORDERS_MAX = 5000  # of each customer


def until(condition, what):
    deadline = time.monotonic() + WAIT
    while not (value := condition()):
        assert time.monotonic() < deadline, f"waited too long for {what}"
        time.sleep(0.02)
    return value


class Program:
    """Its runs append to the same two files."""

    def __init__(self, folder, name, command, ready, **options):
        self.spans, self.log = Path(folder, f"{name}.out"), Path(folder, f"{name}.log")
        self.command, self.ready, self.options = command, ready, options
        self.process = None
        self.runs = 0

    def start(self, *arguments):
        with self.spans.open("a") as spans, self.log.open("a") as log:
            self.process = subprocess.Popen([*self.command, *arguments], stdout=spans, stderr=log, **self.options)
        self.runs += 1

    def serves(self):
        assert self.process.poll() is None, self.log.read_text()
        return self.log.read_text().count(self.ready) == self.runs

    def restart(self, *arguments):
        self.process.terminate()
        assert self.process.wait(WAIT) == 0, self.log.read_text()
        self.start(*arguments)
        until(self.serves, self.log.stem)


class Shop(NamedTuple):
    web: Program
    prices: Program
    worker: Program
    http: httpx2.Client

    def order(self, product, count, headers=None):
        answer = self.http.post("/orders", json={"product": product, "count": count}, headers=headers)
        assert answer.status_code == 202, answer.text + self.web.log.read_text()[-4000:]
        return answer.json()["receipt"]

    def receipt(self, path):
        answer = self.http.get(path)
        assert answer.status_code == 200, answer.text + self.web.log.read_text()[-4000:]
        return answer.json()


@pytest.fixture(scope="module")
def shop(cluster, tmp_path_factory):
    folder = tmp_path_factory.mktemp("shop")
    go = shutil.which("go") or "/usr/local/go/bin/go"
    checked([go, "build", "-buildvcs=false", "-o", f"{WORK}/shop", "."], "go build", cwd=EXAMPLE)
    shutil.copy(f"{EXAMPLE}/prices.mjs", f"{WORK}/node")
    # Only a request that brings a sampled trace context is recorded.
    env = {name: value for name, value in os.environ.items() if not name.startswith("OTEL_")}
    env |= {"ASPEN_TICKET": cluster.ticket, "OTEL_TRACES_SAMPLER": "parentbased_always_off"}
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        uvicorn = [f"{WORK}/venv/bin/python", "-B", "-m", "uvicorn", "web:api", "--no-access-log"]
        uvicorn += ["--fd", str(listener.fileno()), "--timeout-keep-alive", str(10 * WAIT)]
        runner = ["node_modules/.bin/aspen", "run", "prices.mjs"]
        programs = [
            Program(folder, "web", uvicorn, "startup complete", env=env, cwd=EXAMPLE, pass_fds=[listener.fileno()]),
            Program(folder, "prices", runner, "aspen: serving", env=env, cwd=f"{WORK}/node"),
            Program(folder, "worker", [f"{WORK}/shop"], "aspen: serving", env=env),
        ]
        url = f"http://127.0.0.1:{listener.getsockname()[1]}"
        try:
            for program in programs:
                program.start()
            until(lambda: all(program.serves() for program in programs), "the shop")
            with httpx2.Client(base_url=url, timeout=2 * WAIT, trust_env=False) as http:
                yield Shop(*programs, http)
        finally:
            for program in programs:
                if program.process:
                    program.process.kill()
                    program.process.wait()


def recorded_spans(shop):
    """(trace, span, parent, language, name) from the three console exporters, each of which has its own format."""
    patterns = {
        "python": r'"name": "(?P<name>[^"]*)",\s*"context": {\s*"trace_id": "0x(?P<trace>\w+)",'
        r'\s*"span_id": "0x(?P<id>\w+)".*?"parent_id": "0x(?P<parent>\w+)"',
        "node": r"\n  traceId: '(?P<trace>\w+)',\s*parentSpanContext: {[^}]*spanId: '(?P<parent>\w+)'"
        r".*?\n  name: '(?P<name>[^']*)',\s*id: '(?P<id>\w+)'",
    }
    for (language, pattern), program in zip(patterns.items(), (shop.web, shop.prices), strict=True):
        for span in re.finditer(pattern, program.spans.read_text(), re.DOTALL):
            yield span["trace"], span["id"], span["parent"], language, span["name"]
    for span in map(json.loads, shop.worker.spans.read_text().split("\n")[:-1]):
        own = span["SpanContext"]
        yield own["TraceID"], own["SpanID"], span["Parent"]["SpanID"], "go", span["Name"]


def test_one_request_gives_one_connected_trace(shop):
    trace, browser = "5" * 32, "7" * 16
    receipt = shop.receipt(shop.order("tea", 2, {"traceparent": f"00-{trace}-{browser}-01"}))
    assert receipt["total"] == "9.00"
    expected = [
        "python POST /orders",
        "  python prices.quote",
        "    node prices.quote",
        "  python send ship",
        "    go process ship",
        "      go send mail",
        "        node process mail",
        "      go send shop/shipped",
        "        python process shop/shipped",
    ]
    until(lambda: len(list(recorded_spans(shop))) >= len(expected), "the spans")
    spans = list(recorded_spans(shop))

    def tree(root, indent=""):
        for _, span, parent, language, name in sorted(spans, key=lambda span: span[4]):
            if parent == root:
                yield f"{indent}{language} {name}"
                yield from tree(span, indent + "  ")

    assert list(tree(browser)) == expected
    assert [span[0] for span in spans] == [trace] * len(expected)


def test_a_refusal_keeps_its_status(shop):
    answer = shop.http.post("/orders", json={"product": "coffee", "count": 1})
    assert (answer.status_code, "we do not sell coffee" in answer.text) == (404, True)
    assert shop.http.get("/receipts/999999").status_code == 404


def test_ten_restarts_under_load_fail_no_request_and_no_job(shop, cluster):
    done, receipts = threading.Event(), []

    def buy():
        for _ in range(ORDERS_MAX):
            if done.is_set():
                return
            receipts.append(shop.receipt(shop.order("tea", 2)))

    def packed():
        return Counter(re.findall(r"packing (ship/\d+)", shop.worker.log.read_text()))

    def wait_until_busy():
        wanted = len(receipts) + CUSTOMERS
        until(lambda: len(receipts) >= wanted or any(customer.done() for customer in customers), "load")
        large = shop.order("cup", 25).replace("/receipts", "ship")
        until(lambda: large in packed(), large)

    with ThreadPoolExecutor(CUSTOMERS + 1) as pool:
        customers = [pool.submit(buy) for _ in range(CUSTOMERS)]
        try:
            for turn in range(RESTARTS):
                wait_until_busy()
                prices = pool.submit(shop.prices.restart)
                # Every other worker has no grace period, so it hands its jobs back.
                shop.worker.restart("--grace", "25" if turn % 2 else "0")
                prices.result()
        finally:
            done.set()
        for customer in customers:
            customer.result()

    assert {receipt["total"] for receipt in receipts} == {"9.00"}
    assert max(packed().values()) > 1, "no job was handed back"
    with aspen.connect(cluster.ticket) as node:
        mail = node.queue("mail")

        def settled():
            jobs = list(node.jobs.list("ship"))
            return all(job.state in ("succeeded", "failed") for job in jobs) and jobs

        jobs = until(settled, "the jobs")
        assert {job.state for job in jobs} == {"succeeded"}
        assert [failure for job in jobs if job.attempt > 1 for failure in node.jobs.get(job.id).failures()] == []
        until(lambda: mail.info().acked == len(jobs), "the mail")
        assert (mail.info().put, mail.info().dead) == (len(jobs), 0)
        assert len(list(node.kv.range(prefix="shop/mail/"))) == len(jobs)
    assert [re.findall(".*failed.*", program.log.read_text()) for program in shop[:3]] == [[], [], []]
    print(f"{len(jobs)} orders, of which {sum(count > 1 for count in packed().values())} were handed back")
