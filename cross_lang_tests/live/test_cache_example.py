"""Runs examples/cache as its README describes, and audits what it acknowledged while it was disturbed."""

import json
import shutil
import time
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

import aspen
import pytest
from ledger_support import (
    CALL_SECONDS,
    WAIT,
    Ledger,
    Span,
    edited,
    open_site,
    operate,
    repeated,
    restore_from_before_a_deploy,
    until_empty,
)
from members_support import until
from running.demo_support import ROOT, checked

pytestmark = pytest.mark.long

EXAMPLE = Path(ROOT, "examples/cache")
SERVER = "kv-read:data/", "kv-write:data/", "serve:=cache", "subscribe:cache/purge", "publish:cache/hot"
DAEMON = "daemon:=cache-hot"
HOT_READS = 100
WRITES_PER_KEY = 3
RECORDS_MIN = 40  # of each kind


class Put(NamedTuple):
    key: str
    value: str
    revision: int
    span: Span


class CacheLedger(Ledger):
    """Writes and reads through the servers, and sends the daemon batches that each make one new key hot."""

    def __init__(self, site, size):
        super().__init__(site)
        self.user = site.connect("call:=cache")
        self.auditor = site.connect("kv-read:data/", "subscribe:cache/hot", DAEMON)
        self.hot = self.auditor.daemons.get("cache-hot")
        self.puts, self.hits = [], []
        self.sent, self.refused, self.announced = {}, [], []  # numbers of batches
        self.changes = []  # (revision, value), as a watch delivered them
        self.gaps = []  # the revisions that the watch reported as lost
        self.consume(self.watch, self.auditor.kv.watch("data/"))
        self.consume(self.listen, self.auditor.subscribe("cache/hot", delivery="reliable", queue_messages=8))
        self.produce(self.send)
        for writer in range(2 * size):
            self.produce(self.write, writer, "x" * 100 * size)

    def counts(self):
        return {name: len(getattr(self, name)) for name in ("puts", "hits", "sent", "announced")}

    def get(self, key, after=0, timeout=CALL_SECONDS):
        return self.user.call("cache.get", {"key": key, "after": after}, timeout=timeout)

    def write(self, writer, padding):
        for number in self.rounds(0.1):
            key, value = f"{writer}/{number // WRITES_PER_KEY}", f"{writer}:{number}:{padding}"
            start = time.monotonic()
            try:
                revision = self.user.call("cache.put", {"key": key, "value": value}, timeout=CALL_SECONDS)
                self.puts.append(Put(key, value, revision, Span.since(start)))
                for _ in range(3):
                    item = self.get(key, after=revision)
                    if self.must_last(Span.since(start)):
                        assert item["revision"] >= revision, f"a stale read of {key}"
                        assert item["revision"] > revision or item["value"] == value
                    if item["hit"]:
                        self.hits.append(key)
            except aspen.AspenError as error:
                print(repr(error))  # the put may have been applied, so its value is not used again

    def send(self):
        for number in self.rounds(0.1):
            start = time.monotonic()
            try:
                self.hot.send(json.dumps({f"batch-{number}": HOT_READS}), timeout=CALL_SECONDS)
                self.sent[number] = Span.since(start)
            except aspen.AspenError as error:
                if error.applied == "no":
                    self.refused.append(number)

    def listen(self, subscription):
        for message in subscription:
            assert self.undone or not message.missed
            self.announced += batches(dict.fromkeys(json.loads(message.data)))
            self.dawdle()

    def watch(self, watch):
        while not self.closed.is_set():
            try:
                events = watch.next(timeout=1).events
                self.changes += [(event.revision, event.entry.value.decode()) for event in events]
                self.dawdle()
            except aspen.DeadlineExceeded:
                pass
            except aspen.Compacted:
                watch = self.auditor.kv.watch("data/", timeout=WAIT)
                self.gaps.append(range(self.changes[-1][0] + 1, watch.revision + 1))

    def audit(self, restores):
        self.audit_keys(restores)
        self.audit_daemon(restores)
        assert self.hot.info(timeout=WAIT).version == 2
        self.raise_failure()

    def audit_keys(self, restores):
        puts = [put for put in self.puts if self.must_last(put.span)]
        assert min(len(puts), len(self.hits)) >= RECORDS_MIN

        def stored():
            entries = self.auditor.kv.range("data/", timeout=WAIT)
            return {entry.key.decode().removeprefix("data/"): entry.mod_revision for entry in entries}

        def stale_keys():
            revisions = stored()
            keys = sorted({put.key for put in self.puts}) * 3  # some reads reach each server
            return [key for key in keys if self.get(key, timeout=WAIT)["revision"] != revisions.get(key, 0)]

        def unwatched_puts():
            changes = set(self.changes)
            missing = [put.revision for put in puts if (put.revision, put.value) not in changes]
            return [revision for revision in missing if not any(revision in gap for gap in self.gaps)]

        revisions = stored()
        assert [put for put in puts if revisions.get(put.key, 0) < put.revision] == [], "lost"
        assert any(put.key not in revisions for put in self.puts) == bool(restores)
        until_empty(stale_keys)
        until_empty(unwatched_puts)
        assert len(self.gaps) == restores
        assert all(earlier < later for (earlier, _), (later, _) in pairwise(self.changes))
        assert repeated(value for _, value in self.changes) == [], "applied twice"

    def audit_daemon(self, restores):
        sent = {number for number, span in self.sent.items() if self.must_last(span)}
        assert len(sent) >= RECORDS_MIN
        totals = batches(json.loads(self.hot.snapshot(timeout=WAIT)))
        assert sent - totals.keys() == set(), "lost"
        assert set(totals.values()) == {HOT_READS}, "applied twice"
        assert totals.keys() & self.refused == set(), "refused, but applied"

        def unannounced_batches():
            return sent - set(self.announced)

        until_empty(unannounced_batches)
        # A restore repeats the outputs that its backup has as undelivered. A send that timed out may be applied late.
        ordered = [number for number in self.announced if number in self.sent]
        assert sum(earlier >= later for earlier, later in pairwise(ordered)) <= restores, ordered
        assert restores or repeated(self.announced) == []


def batches(keys):
    """The entries of the ledger's own batches, by number. The other keys are those that the servers report."""
    return {int(key.removeprefix("batch-")): value for key, value in keys.items() if key.startswith("batch-")}


@pytest.fixture(scope="module")
def versions(tmp_path_factory):
    """The commands of the example, and of a next version whose daemon gives other outputs."""
    folder = tmp_path_factory.mktemp("cache")
    changes = {"hotVersion = 1 ": "hotVersion = 2 ", "hotReads   = 100 ": "hotReads   = 50 "}
    (folder / "hot.go").write_text(edited(EXAMPLE / "hot.go", changes))
    (folder / "overlay.json").write_text(json.dumps({"Replace": {f"{EXAMPLE}/hot.go": f"{folder}/hot.go"}}))
    build = [shutil.which("go") or "/usr/local/go/bin/go", "build", "-buildvcs=false"]
    checked([*build, "-o", f"{folder}/v1", "."], "go build", cwd=EXAMPLE)
    checked([*build, "-o", f"{folder}/v2", f"-overlay={folder}/overlay.json", "."], "go build", cwd=EXAMPLE)
    return [[f"{folder}/v1"], [f"{folder}/v2"]]


@pytest.fixture
def site(tmp_path, versions):
    with open_site(tmp_path) as site:
        site.launch("servers", versions, *SERVER, DAEMON)
        site.json("daemon", "spawn", "hot", "cache-hot", "--restart-on-error", "--wait")
        yield site


def test_the_readme(site):
    def get():
        return site.json("call", "cache.get", '{"key": "tea"}')

    (servers,) = site.programs
    node = site.connect("call:=cache", "subscribe:cache/hot")
    hot = node.subscribe("cache/hot")
    revision = site.json("call", "cache.put", '{"key": "tea", "value": "green"}')
    until(lambda: get() == {"value": "green", "revision": revision, "found": True, "hit": True})
    for _ in range(HOT_READS):
        node.call("cache.get", {"key": "tea"}, timeout=WAIT)
    assert json.loads(hot.next(timeout=WAIT).data) == ["tea"]
    site.json("kv", "delete", "data/tea")
    until(lambda: not get()["found"])
    assert site.run("pub", "cache/purge", "all").returncode == 0
    until(lambda: all("purged" in log.read_text() for log in servers.logs.values()))


@pytest.mark.parametrize("size", [1, 10])
def test_operations_and_failures_lose_and_repeat_nothing(site, size):
    ledger = CacheLedger(site, size)
    operate(site, ledger)
    ledger.audit(restores=0)


def test_a_restore_undoes_only_what_followed_the_backup(site):
    ledger = CacheLedger(site, size=1)
    restore_from_before_a_deploy(site, ledger, hosts=site.programs[0])
    ledger.audit(restores=1)
