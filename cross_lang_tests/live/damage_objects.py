"""Damages the rows of a sole member's queue, job kind, list or blobs. After a salvage, the intact ones work."""

import contextlib
import random
from dataclasses import dataclass
from pathlib import Path

import aspen
from damage_rows import missing_from, spoil
from damage_support import WAIT, Site

COUNT, BLOBS = 400, 150
NEAR_BLOCK_MAX = 100  # a zeroed block of the disk spoils two blocks of a table, and a job's row has 90 bytes
TARGETS = "item", "job", "payload", "list", "blob"


@dataclass(frozen=True)
class DamagedObject:
    target: str  # one of TARGETS
    way: str  # as for spoil()
    store: str = ""

    def __str__(self) -> str:
        return f"object-{self.target}-{self.way}-{'named' if self.store else 'default'}"


class Objects:
    def __init__(self, row: DamagedObject) -> None:
        self.row = row
        draw = random.Random(str(row))
        self.texts = {target: [draw.randbytes(60).hex() for _ in range(COUNT)] for target in TARGETS}
        self.blobs: dict[str, bytes] = {}
        self.job_ids: list[str] = []

    def store(self, node: aspen.Node) -> aspen.Node | aspen.Store:
        return node.store(self.row.store) if self.row.store else node

    def fill(self, node: aspen.Node) -> None:
        store = self.store(node)
        store.queue("q").put_many(self.texts["item"], timeout=WAIT)
        for payload, dedup_id in zip(self.texts["payload"], self.texts["job"], strict=True):
            self.job_ids.append(store.jobs.submit("k", payload, dedup_id=dedup_id[:32], timeout=WAIT).id)
        for text in self.texts["list"]:
            store.list("l").append(text, timeout=WAIT)
        for number, text in enumerate(self.texts["blob"][:BLOBS]):
            data = text.encode() * (1 if number % 50 else 20_000)  # those have an index of chunks
            self.blobs[node.blobs.put(data, pin="test", timeout=WAIT)] = data
        for number in range(12):  # the journal then lacks the first entries
            store.kv.put(f"ballast/{number}", bytes(1 << 20), timeout=WAIT)

    def damage(self, folder: Path) -> None:
        middle = sorted(self.blobs)[BLOBS // 2] if self.row.target == "blob" else self.texts[self.row.target][200]
        text = middle[:32].encode()
        table = max(path for path in folder.glob("*.sst") if text in path.read_bytes())
        spoil(table, self.row.way, table.read_bytes().index(text))

    def expect(self, folder: Path, target: str, found: list[str]) -> None:
        texts = self.texts[target]
        assert found == [text for text in texts if text in set(found)], f"a wrong {target}, or a wrong order"
        lost = missing_from(folder, {text.encode(): text.encode() for text in texts})
        unreachable = {text for text in texts if text.encode() not in lost} - set(found)
        is_near = self.row.target in (target, "job" if target == "payload" else "")
        assert len(unreachable) <= (NEAR_BLOCK_MAX if is_near else 0), f"{len(unreachable)} intact, of {target}"

    def check(self, node: aspen.Node, damaged_folder: Path) -> None:
        store = self.store(node)
        queue, items = store.queue("q"), []
        while item := queue.try_take(timeout=WAIT):
            items.append(item.data.decode())
            item.ack(timeout=WAIT)
        self.expect(damaged_folder, "item", items)
        self.expect(damaged_folder, "list", [item.decode() for item in store.list("l").items(timeout=WAIT)])
        results = []
        with store.jobs.worker("k", lambda payload: payload):
            for job_id, payload in zip(self.job_ids, self.texts["payload"], strict=True):
                with contextlib.suppress(aspen.NotFound, aspen.RemoteError):
                    results.append(store.jobs.get(job_id).result(timeout=WAIT))
                    assert results[-1] == payload
            assert store.jobs.submit("k", "new", timeout=WAIT).result(timeout=WAIT) == "new"
        self.expect(damaged_folder, "payload", results)
        for digest, data in self.blobs.items():
            assert node.blobs.get(digest, timeout=WAIT) == data


def check_object(folder: Path, row: DamagedObject) -> None:
    with Site(folder) as site:
        (member,) = site.found(1, row.store)
        objects = Objects(row)
        with aspen.connect(site.ticket, timeout=WAIT) as node:
            objects.fill(node)
        member.stop()
        state = next(member.directory.glob("stores/*/" if row.store else "state/"))
        objects.damage(state)
        status, output = site.run("salvage", member.directory)
        site.notes.append(output[:4000])
        assert status == 0 and not member.problems(), output
        (set_aside,) = member.directory.glob(f"damaged/*/{state.relative_to(member.directory)}")
        with aspen.connect(member.start().ticket, timeout=WAIT) as node:
            objects.check(node, set_aside)
        site.wait_until_healthy()
