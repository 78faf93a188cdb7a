"""The rows of the table of bursts for stored data: the store, collections, queues, logs and blobs."""

import asyncio
import json

import aspen
from burst_settings import WAIT
from burst_support import DIGITS, KIB, MIB, NAME, Burst, collect, name_of, row, until
from running.demo_support import BUILD


async def put_all(burst: Burst) -> None:
    await burst.run(lambda n: burst.node.kv.put(name_of(n), burst.value(n), timeout=WAIT))


@row(heavy=True)
async def kv_put_get(burst: Burst) -> None:
    await put_all(burst)
    await burst.read(lambda n: burst.node.kv.get(name_of(n), timeout=WAIT), lambda entry: entry.value)


@row(size_max=MIB - KIB)
async def kv_scans(burst: Burst) -> None:
    kv = burst.node.kv
    await burst.admin.kv.create_index(NAME, NAME, "json:/name", timeout=WAIT)
    await burst.run(lambda n: kv.put(name_of(n), f'{{"name": "{n}", "data": "{burst.text(n)}"}}', timeout=WAIT))

    def data(entry: aspen.Entry) -> bytes:
        return entry.value[-burst.size - 2 : -2]

    await burst.read(lambda n: collect(kv.range(name_of(n), timeout=WAIT)), lambda found: data(*found))
    await burst.read(lambda n: collect(kv.scan_index(NAME, str(n), timeout=WAIT)), lambda found: data(found[0].entry))
    for entries in await asyncio.gather(*(collect(kv.range(NAME, timeout=WAIT)) for _ in range(2))):
        burst.expect_once(map(data, entries))


@row()
async def kv_previous_values(burst: Burst) -> None:
    kv = burst.node.kv
    await put_all(burst)
    await burst.read(lambda n: kv.cas(name_of(n), "", expect=aspen.ABSENT, timeout=WAIT), lambda cas: cas.current.value)

    async def replace(n: int) -> bytes:
        if n % 2:
            return (await kv.delete(name_of(n), previous=True, timeout=WAIT)).previous.value
        return (await kv.put(name_of(n), "", previous=True, timeout=WAIT)).previous.value

    await burst.read(replace)


@row()
async def kv_transactions(burst: Burst) -> None:
    def put_and_get(n: int):
        batch = burst.node.kv.batch().check(name_of(n), aspen.ABSENT)
        return batch.put(name_of(n), burst.value(n)).get(name_of(n)).apply(timeout=WAIT)

    await burst.read(put_and_get, lambda applied: applied.results[-1].value)


@row()
async def kv_optimistic_transactions(burst: Burst) -> None:
    kv = burst.node.kv

    async def create(n: int) -> None:
        branch = await kv.branch(name_of(n), timeout=WAIT)
        branch.put(name_of(n), burst.value(n))
        await branch.commit(timeout=WAIT)

    async def remove(transaction, n: int) -> bytes:
        [entry] = [await transaction.get(name_of(n))] if n % 2 else await collect(transaction.range(name_of(n)))
        transaction.delete(name_of(n))
        return entry.value

    await burst.run(create)
    await burst.read(lambda n: kv.transact(lambda transaction: remove(transaction, n), timeout=WAIT))
    assert not await collect(kv.range(NAME, timeout=WAIT))


@row()
async def kv_watches(burst: Burst) -> None:
    kv = burst.node.kv
    async with await kv.watch(NAME, timeout=WAIT) as live:
        _, events = await asyncio.gather(put_all(burst), collect(live, len(burst.numbers)))
    burst.expect_once(event.entry.value for event in events)
    revisions = {event.key.decode(): event.revision for event in events}

    async def from_history(n: int) -> bytes:
        async with await kv.watch(key=name_of(n), revision=revisions[name_of(n)] - 1, timeout=WAIT) as watch:
            return (await anext(watch)).entry.value

    await burst.read(from_history)


@row()
async def named_store(burst: Burst) -> None:
    await burst.admin.create_store(NAME, timeout=WAIT)
    kv = burst.node.store(NAME).kv
    await burst.run(lambda n: kv.put(name_of(n), burst.value(n), timeout=WAIT))
    await burst.read(lambda n: kv.get(name_of(n), timeout=WAIT), lambda entry: entry.value)


@row("plugin_call_stream plugin_stream_next", size_max=MIB, count_max=256)
async def sql_queries(burst: Burst) -> None:
    await burst.node.plugins.load("sql", path=f"{BUILD}/lib/aspen-sql.so", timeout=WAIT)
    await burst.node.kv.put(NAME, burst.value(0), timeout=WAIT)

    async def select(_: int) -> str:
        [(value,)] = await collect(await burst.node.sql("select value from kv where key = ?", [NAME], timeout=WAIT))
        return value

    await burst.read(select, only=0)


@row("group_query_local", heavy=True)
async def raft_group(burst: Burst) -> None:
    class Numbers(aspen.StateMachine):
        def __init__(self) -> None:
            self.applied = []

        def apply(self, command):
            self.applied.append(burst.number(command.data))
            return command.data

        def query(self, question):
            return question or self.save()

        def save(self):
            return json.dumps(sorted(self.applied))

        def load(self, state):
            self.applied = json.loads(state)

    if burst.node is burst.peer:
        group = founder = await burst.node.open_group(7, Numbers(), found=True, timeout=WAIT)
    else:
        founder = await burst.peer.open_group(NAME, Numbers(), key=bytes(16), found=True, timeout=WAIT)
        group = await burst.node.open_group(NAME, Numbers(), key=bytes(16), timeout=WAIT)
    await burst.read(lambda n: group.propose(burst.value(n), timeout=WAIT))
    await burst.read(lambda n: group.query(burst.value(n), local=n % 2 == 0, timeout=WAIT))
    assert json.loads(await founder.query(timeout=WAIT)) == burst.numbers


@row(
    "collection_write collection_read collection_feed_open collection_feed_describe collection_feed_next", size_max=MIB
)
async def map_entries(burst: Burst) -> None:
    entries = burst.node.map(NAME)
    async with entries.watch(timeout=WAIT) as watch:
        await burst.run(lambda n: entries.put(str(n), burst.value(n), timeout=WAIT))
        burst.expect_once(change.value for change in await collect(watch, len(burst.numbers)))
    await burst.read(lambda n: entries.get(str(n), timeout=WAIT))
    burst.expect_once(value for _, value in await collect(entries.items(timeout=WAIT)))


@row("collection_write collection_wait", size_max=MIB)
async def list_pops_and_cell_waits(burst: Burst) -> None:
    items, cell = burst.node.list(NAME), burst.node.once(name_of(0))
    await burst.run(lambda n: items.append(burst.value(n), timeout=WAIT))
    burst.expect_once(await burst.run(lambda _: items.pop(timeout=WAIT)))
    await asyncio.gather(burst.read(lambda _: cell.wait(timeout=WAIT), only=0), cell.set(burst.value(0), timeout=WAIT))


@row("registry_register registry_lookup registry_lookup_prefix registry_watch_next", size_max=15 * KIB)
async def registry_metadata(burst: Burst) -> None:
    registry = burst.node.registry
    await burst.run(lambda n: registry.register(name_of(n), "host:1", {"data": burst.text(n)}, timeout=WAIT))
    await burst.read(lambda n: registry.lookup(name_of(n), timeout=WAIT), lambda found: found[0].metadata["data"])
    burst.expect_once(each.metadata["data"] for each in await registry.lookup_prefix(NAME, timeout=WAIT))
    async with registry.watch_prefix(NAME, timeout=WAIT) as watch:
        burst.expect_once(each.metadata["data"] for each in await collect(watch, len(burst.numbers)))


@row("election_campaign election_leader election_observe leader_watch_next", size_max=4 * KIB, count_max=1000)
async def election_values(burst: Burst) -> None:
    elections = [burst.node.election(name_of(n)) for n in burst.numbers]
    held = await burst.run(lambda n: elections[n].campaign(burst.value(n), timeout=WAIT))
    await burst.read(lambda n: elections[n].leader(timeout=WAIT), lambda leader: leader.value)
    watches = await burst.run(lambda n: elections[n].observe(timeout=WAIT))
    await burst.read(lambda n: anext(watches[n]), lambda leader: leader.value)
    await burst.run(lambda n: held[n].resign(timeout=WAIT))


@row("queue_put queue_peek queue_take queue_ack", size_max=MIB)
async def queue_takes(burst: Burst) -> None:
    queue = burst.node.queue(NAME)
    ids = await burst.run(lambda n: queue.put(burst.value(n), timeout=WAIT))
    await burst.read(lambda n: queue.peek(1, after=ids[n] - 1, timeout=WAIT), lambda found: found[0].data)

    async def take(_: int) -> bytes:
        item = await queue.take(timeout=WAIT)
        await item.ack(timeout=WAIT)
        return item.data

    burst.expect_once(await burst.run(take))


@row("queue_try_take queue_nack queue_dead_letters", size_max=MIB, count_max=1000)
async def many_queues(burst: Burst) -> None:
    queues = [burst.node.queue(name_of(n)) for n in burst.numbers]
    await burst.run(lambda n: queues[n].put(burst.value(n), timeout=WAIT))
    items = await burst.run(lambda n: queues[n].try_take(timeout=WAIT))
    burst.expect_once(item.data for item in items)
    await burst.run(lambda n: items[n].reject(timeout=WAIT))
    await burst.read(lambda n: collect(queues[n].dead_letters(timeout=WAIT)), lambda found: found[0].data)


@row("queue_work worker_next worker_finish", size_max=MIB)
async def queue_worker(burst: Burst) -> None:
    queue, handled = burst.node.queue(NAME), []

    async def handle(item) -> None:
        handled.append(item.data)

    await burst.run(lambda n: burst.peer.queue(NAME).put(burst.value(n), timeout=WAIT))
    worker = await queue.work(handle, concurrency=1000, timeout=WAIT)
    await until(lambda: len(handled) >= len(burst.numbers))
    assert await worker.drain(WAIT) == 0
    burst.expect_once(handled)


@row("event_log_append event_log_read log_reader_next")
async def one_log(burst: Burst) -> None:
    log = burst.node.event_log(NAME)
    await burst.run(lambda n: log.append(burst.value(n), timeout=WAIT), limit=64 * MIB // (burst.size + KIB))

    async def read() -> None:
        burst.expect_once(record.data for record in await collect(await log.read(timeout=WAIT)))

    await asyncio.gather(read(), read())


@row("event_log_append event_log_read log_reader_next", heavy=True)
async def many_logs(burst: Burst) -> None:
    logs = [burst.node.event_log(name_of(n)) for n in range(24)]
    await burst.run(lambda n: logs[n % len(logs)].append(burst.value(n), timeout=WAIT))
    readers = await asyncio.gather(*(log.read(timeout=WAIT) for log in logs))
    burst.expect_once(record.data for records in await asyncio.gather(*map(collect, readers)) for record in records)


@row("fold_open fold_next fold_answer fold_wait fold_checkpoint fold_watch_open fold_watch_next", count_max=128)
async def folds(burst: Burst) -> None:
    log = burst.node.event_log(NAME)
    await log.append(burst.value(0), timeout=WAIT)

    def open_fold(n: int, function):
        return log.fold(function, b"", checkpoint=str(n), encode=bytes, decode=bytes, timeout=WAIT)

    async def save(n: int) -> None:
        async with open_fold(n, lambda _, record: burst.value(n)[:DIGITS] + record.data[DIGITS:]) as fold:
            await fold.wait(timeout=WAIT)
            await fold.checkpoint(timeout=WAIT)

    async def resume(n: int) -> bytes:
        async with open_fold(n, lambda *_: b"folded twice") as fold, fold.watch(timeout=WAIT) as watch:
            return (await anext(watch)).state

    await burst.run(save)
    await burst.read(resume)


@row("model_write model_query model_watch_snapshot model_watch_next model_export model_import", size_max=64 * KIB)
async def memories(burst: Burst) -> None:
    del burst.numbers[40 * MIB // burst.size :]  # a model's encoded state is at most 64 MiB
    async with burst.node.memories(NAME, timeout=WAIT) as model, model.watch(timeout=WAIT) as watch:
        await burst.read(lambda n: model.store(burst.text(n), id=str(n), timeout=WAIT), lambda item: item.content)
        await burst.read(lambda n: model.get(str(n), timeout=WAIT), lambda item: item.content)
        burst.expect_once(change.item.content for change in await collect(watch, len(burst.numbers)))
        lines = (await model.export(timeout=WAIT)).splitlines()
    async with burst.node.memories(name_of(0), timeout=WAIT) as copy:
        await burst.run(lambda n: copy.import_(lines[n], timeout=WAIT))
        async with copy.watch(timeout=WAIT) as watch:
            burst.expect_once(item.content for item in watch.snapshot)


@row("bus_emit bus_flush bus_poll bus_subscribe bus_subscription_next", size_max=999_000)
async def bus_events(burst: Burst) -> None:
    async with burst.node.bus(NAME, url="log://", shards=4, timeout=WAIT) as bus:
        await burst.run(lambda n: bus.emit({"data": burst.text(n)}, timeout=WAIT))
        await bus.flush(timeout=WAIT)
        async with bus.subscribe(timeout=WAIT) as subscription:
            burst.expect_once(event.value["data"] for event in await collect(subscription, len(burst.numbers)))
        for page in await asyncio.gather(*(bus.poll(limit=1, timeout=WAIT) for _ in burst.numbers[::100] * 4)):
            assert burst.number(page.events[0].value["data"]) in burst.numbers


@row("blob_put blob_get", count_max=1200)
async def blobs(burst: Burst) -> None:
    digests = await burst.run(lambda n: burst.node.blobs.put(burst.value(n), pin=NAME, timeout=WAIT))
    await burst.read(lambda n: burst.node.blobs.get(digests[n], timeout=WAIT))


@row("blob_create blob_writer_write blob_writer_finish blob_open blob_reader_read", count_max=64)
async def blob_streams(burst: Burst) -> None:
    writers = await burst.run(lambda _: burst.node.blobs.create(pin=NAME, timeout=WAIT))
    await burst.run(lambda n: writers[n].write(burst.value(n)))
    digests = await burst.run(lambda n: writers[n].finish())
    readers = await burst.run(lambda n: burst.node.blobs.open(digests[n], timeout=WAIT))
    await burst.read(lambda n: readers[n].read())


@row("blob_link", count_max=1000)
async def blob_links(burst: Burst) -> None:
    async def read(request):
        return burst.value(int(request["path"]))[request["offset"] :][: request["length"]]

    async with burst.peer.serve(NAME, {"read": read}, timeout=WAIT):
        digests = await burst.run(lambda n: burst.node.blobs.link(f"{NAME}:{n}", pin=NAME, timeout=WAIT))
        await burst.read(lambda n: burst.node.blobs.get(digests[n], timeout=WAIT))
