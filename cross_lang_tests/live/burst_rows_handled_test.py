"""The rows of the table of bursts for data that a program handles: calls, messages, actors, daemons and jobs."""

import asyncio
import io
import json

import aspen
from burst_settings import WAIT
from burst_support import KIB, MIB, NAME, Burst, collect, name_of, row

JSON_MAX = MIB - KIB  # leaves space for the JSON around a value


async def echo(request):
    return request


@row("rpc_call service_next", heavy=True)
async def rpc_requests(burst: Burst) -> None:
    handled = []

    async def take(request):
        handled.append(burst.number(request))

    async with burst.peer.serve(NAME, {"take": take}, timeout=WAIT):
        await burst.run(lambda n: burst.node.call(f"{NAME}.take", burst.value(n), timeout=WAIT))
    assert sorted(handled) == burst.numbers


@row("rpc_call service_reply", heavy=True)
async def rpc_replies(burst: Burst) -> None:
    async def give(number):
        return burst.value(number)

    async with burst.peer.serve(NAME, {"give": give}, timeout=WAIT):
        await burst.read(lambda n: burst.node.call(f"{NAME}.give", n, timeout=WAIT))


@row("rpc_call_with_metadata service_send_headers service_set_trailers", heavy=True)
async def rpc_replies_with_metadata(burst: Burst) -> None:
    def entries(number: int) -> dict[str, str]:
        return {"number": str(number), "padding": "x" * 15 * KIB}

    async def give(number):
        aspen.current_call().send_headers(entries(number))
        aspen.current_call().set_trailers(entries(number))
        return burst.value(number)

    async def call(n: int) -> bytes:
        metadata = aspen.ReplyMetadata()
        reply = await burst.node.call(f"{NAME}.give", n, metadata=metadata, timeout=WAIT)
        assert metadata.headers == metadata.trailers == entries(n)
        return reply

    async with burst.peer.serve(NAME, {"give": give}, timeout=WAIT):
        await burst.read(call)


@row("rpc_call_all")
async def rpc_to_all(burst: Burst) -> None:
    async def call(n: int) -> bytes:
        [reply] = await burst.node.call_all(f"{NAME}.echo", burst.value(n), timeout=WAIT)
        if reply.error:
            raise reply.error
        return reply.value

    async with burst.peer.serve(NAME, {"echo": echo}, timeout=WAIT):
        await burst.read(call)


@row(
    "rpc_call_stream rpc_open rpc_stream_send rpc_stream_finish rpc_stream_next service_receive service_send",
    count_max=1500,  # an embedded node has an operation at each end of a stream
)
async def rpc_streams(burst: Burst) -> None:
    async def give(number):
        yield burst.value(number)

    async def echo_parts(parts):
        async for part in parts:
            yield part

    async def download(n: int) -> list[bytes]:
        return await collect(await burst.node.call_stream(f"{NAME}.give", n, timeout=WAIT))

    async def exchange(n: int) -> list[bytes]:
        async with burst.node.call_duplex(f"{NAME}.echo", timeout=WAIT) as call:
            await call.send(burst.value(n), timeout=WAIT)
            await call.finish(timeout=WAIT)
            return await collect(call)

    async with burst.peer.serve(NAME, {"give": give, "echo": echo_parts}, timeout=WAIT):
        await burst.read(download, b"".join)
        await burst.read(exchange, b"".join)


@row("channel_publish channel_publish_many channel_publish_report channel_flush subscription_next", heavy=True)
async def channel_messages(burst: Burst) -> None:
    def publish(n: int):
        if n % 3 == 0:
            return burst.node.publish_many(name_of(n % 8), [burst.value(n)], timeout=WAIT)
        send = burst.node.publish if n % 3 == 1 else burst.node.publish_report
        return send(name_of(n % 8), burst.value(n), timeout=WAIT)

    async with burst.peer.subscribe(f"{NAME}/*", delivery="reliable", timeout=WAIT) as subscription:
        _, messages = await asyncio.gather(burst.run(publish), collect(subscription, len(burst.numbers)))
        await burst.node.flush(timeout=WAIT)
    burst.expect_once(message.data for message in messages)


@row("producer_send producer_snapshot channel_subscribe", size_max=4 * MIB - KIB, count_max=300)
async def typed_streams(burst: Burst) -> None:
    producers = await burst.run(lambda n: burst.peer.produce(name_of(n), str, timeout=WAIT))
    await burst.run(lambda n: producers[n].set_snapshot(burst.text(n), timeout=WAIT))
    consumers = await burst.run(lambda n: burst.node.consume(name_of(n), str, delivery="reliable", timeout=WAIT))
    await burst.read(lambda n: anext(consumers[n]), lambda message: message.value)
    await asyncio.gather(
        burst.run(lambda n: producers[n].send(burst.text(n), timeout=WAIT)),
        burst.read(lambda n: anext(consumers[n]), lambda message: message.value),
    )


async def host_actors(burst: Burst):
    """Returns a function that calls an actor."""

    @aspen.actor(NAME)
    class Actor:
        def __init__(self) -> None:
            self.data = self.noted = ""  # encoding a list at every call would take most of the time

        def note(self, data):
            self.noted += f" {burst.number(data)}"
            return data

        def numbers(self):
            return sorted(map(int, self.noted.split()))

        def forward(self, data):
            aspen.current_actor().tell(NAME, "one", "note", [data])

        def forward_early(self, data):
            aspen.current_actor().tell(NAME, "one", "note_when_open", [data])

        def note_when_open(self, data):
            if self.data != "open":
                raise ValueError("closed")
            self.note(data)

        def put(self, data):
            self.data = data

        def get(self):
            return self.data

    await burst.peer.actors.register(Actor, timeout=WAIT)
    return lambda id, method, *arguments: burst.node.actors.call(NAME, str(id), method, arguments, timeout=WAIT)


@row("actor_call actor_host_next actor_host_answer", size_max=JSON_MAX)
async def one_actor(burst: Burst) -> None:
    call = await host_actors(burst)
    await burst.read(lambda n: call("one", "note", burst.text(n)))
    assert await call("one", "numbers") == burst.numbers


@row("actor_call actor_get actor_list actor_set_state", size_max=JSON_MAX)
async def many_actors(burst: Burst) -> None:
    call, actors = await host_actors(burst), burst.node.actors
    await burst.run(lambda n: call(n, "put", burst.text(n)))
    await burst.run(lambda n: actors.set_state(NAME, str(n), {"data": burst.text(n)}, timeout=WAIT))
    await burst.read(lambda n: call(n, "get"))
    await burst.read(lambda n: actors.info(NAME, str(n), timeout=WAIT), lambda info: json.loads(info.state)["data"])
    assert len(await collect(actors.list(NAME, timeout=WAIT))) == len(burst.numbers)


@row("actor_host_emit", size_max=JSON_MAX)
async def actor_tells(burst: Burst) -> None:
    call = await host_actors(burst)
    await burst.run(lambda n: call(n, "forward", burst.text(n)))
    while len(noted := await call("one", "numbers")) < len(burst.numbers):
        await asyncio.sleep(0.05)
    assert noted == burst.numbers


@row("actor_dead_letters actor_retry", size_max=JSON_MAX)
async def actor_dead_letters(burst: Burst) -> None:
    call, actors = await host_actors(burst), burst.node.actors
    await burst.run(lambda n: call(n, "forward_early", burst.text(n)))
    while len(letters := await collect(actors.dead_letters(NAME, timeout=WAIT))) < len(burst.numbers):
        await asyncio.sleep(0.5)
    await call("one", "put", "open")
    names = {burst.number(json.loads(letter.arguments)[0]): letter.name for letter in letters}
    await burst.run(lambda n: actors.retry(names[n], timeout=WAIT))
    assert await call("one", "numbers") == burst.numbers


async def host_echoes(burst: Burst) -> None:
    class Echo(aspen.Daemon):
        """Answers an empty event with the numbers of all others."""

        def __init__(self) -> None:
            self.noted = []

        def process(self, event):
            if event.data:
                self.noted.append(burst.number(event.data))
            return event.data or self.snapshot()

        def snapshot(self):
            return json.dumps(sorted(self.noted))

        def restore(self, state):
            self.noted = json.loads(state)

    await burst.peer.daemons.register(NAME, Echo, timeout=WAIT)


async def call_and_send(burst: Burst, receiver) -> None:
    async def deliver(n: int) -> None:
        if n % 4 == 3:
            await receiver.send(burst.value(n), timeout=WAIT)
        else:
            assert burst.number(await receiver.call(burst.value(n), timeout=WAIT)) == n

    await burst.run(deliver)


class Keeper(aspen.Daemon):
    state = b""

    def process(self, event):
        self.state = event.data or self.state
        return b"" if event.data else self.state

    def snapshot_to(self, file):
        file.write(self.state)

    def restore_from(self, file):
        self.state = file.read()


@row("daemon_call daemon_send daemon_host_next daemon_host_answer")
async def one_daemon(burst: Burst) -> None:
    await host_echoes(burst)
    daemon = await burst.node.daemons.spawn(NAME, NAME, timeout=WAIT)
    await call_and_send(burst, daemon)
    assert json.loads(await daemon.call(timeout=WAIT)) == burst.numbers


@row("daemon_call", heavy=True)
async def daemon_replies(burst: Burst) -> None:
    await burst.peer.daemons.register(NAME, Keeper, timeout=WAIT)
    daemon = await burst.node.daemons.spawn(NAME, NAME, snapshot=burst.value(0), timeout=WAIT)
    await burst.read(lambda _: daemon.call(timeout=WAIT), only=0)


@row("daemon_call daemon_stop", count_max=600)
async def many_daemons(burst: Burst) -> None:
    await burst.peer.daemons.register(NAME, Keeper, timeout=WAIT)
    daemons = await burst.run(lambda n: burst.node.daemons.spawn(NAME, name_of(n), timeout=WAIT))
    await burst.run(lambda n: daemons[n].call(burst.value(n), timeout=WAIT))
    await burst.read(lambda n: daemons[n].call(timeout=WAIT))
    await burst.run(lambda n: daemons[n].stop(timeout=WAIT))


@row(
    "daemon_spawn daemon_host_read daemon_host_write daemon_migrate "
    "daemon_snapshot daemon_snapshot_read daemon_snapshot_to_blob",
    count_max=200,
)
async def daemon_states(burst: Burst) -> None:
    await burst.peer.daemons.register(NAME, Keeper, timeout=WAIT)
    spawn = burst.node.daemons.spawn
    daemons = await burst.run(lambda n: spawn(NAME, name_of(n), snapshot=burst.value(n), timeout=WAIT))
    if burst.node is not burst.peer:
        await burst.node.daemons.register(NAME, Keeper, timeout=WAIT)
        await burst.run(lambda n: daemons[n].migrate(timeout=WAIT))

    async def snapshot(n: int) -> bytes:
        if n % 4 == 0:
            return await burst.peer.blobs.get(await daemons[n].snapshot_to_blob(pin=NAME, timeout=WAIT), timeout=WAIT)
        await daemons[n].snapshot_to(file := io.BytesIO(), timeout=WAIT)
        return file.getvalue()

    await burst.read(snapshot)
    await burst.run(lambda n: daemons[n].stop(timeout=WAIT))


@row("daemon_host_emit daemon_verify")
async def daemon_outputs(burst: Burst) -> None:
    class Publisher(Keeper):
        def process(self, event):
            event.publish(NAME, burst.value(int(event.data)))

    await burst.peer.daemons.register(NAME, Publisher, timeout=WAIT)
    daemon = await burst.node.daemons.spawn(NAME, NAME, timeout=WAIT)
    async with burst.node.subscribe(NAME, delivery="reliable", timeout=WAIT) as subscription:
        sends = burst.run(lambda n: daemon.send(str(n), timeout=WAIT))
        _, messages = await asyncio.gather(sends, collect(subscription, len(burst.numbers)))
    burst.expect_once(message.data for message in messages)
    await burst.run(lambda n: burst.node.daemons.verify([messages[n]], timeout=WAIT))


@row("daemon_certificate daemon_verify_history")
async def signed_daemon(burst: Burst) -> None:
    class Publisher(Keeper):
        def process(self, event):
            event.publish(NAME, burst.value(int(event.data)))

    await burst.peer.daemons.register(NAME, Publisher, signed=True, timeout=WAIT)
    daemon = await burst.node.daemons.spawn(NAME, NAME, timeout=WAIT)
    async with burst.node.subscribe(NAME, delivery="reliable", timeout=WAIT) as subscription:
        sends = burst.run(lambda n: daemon.send(str(n), timeout=WAIT))
        _, messages = await asyncio.gather(sends, collect(subscription, len(burst.numbers)))
    network = (await burst.node.status(timeout=WAIT)).network_id

    async def verify(n: int) -> None:
        certificates = [await daemon.certificate(timeout=WAIT)]
        await burst.node.daemons.verify_history([messages[n]], certificates, network=network, partial=True)

    await burst.run(verify)


@row("daemon_quarantined")
async def daemon_quarantine(burst: Burst) -> None:
    class Crasher(Keeper):
        def process(self, event):
            if event.data:
                raise ValueError("on purpose")

    await burst.peer.daemons.register(NAME, Crasher, timeout=WAIT)
    daemon = await burst.node.daemons.spawn(NAME, NAME, restart_on_error=True, timeout=WAIT)
    await daemon.send(burst.value(0), timeout=WAIT)
    await daemon.call(timeout=WAIT)
    await burst.read(lambda _: daemon.quarantined(timeout=WAIT), lambda events: events[0].data, only=0)


@row("daemon_group_call daemon_group_send")
async def replica_group(burst: Burst) -> None:
    await host_echoes(burst)
    group = await burst.node.daemons.replica_group(NAME, NAME, 4, timeout=WAIT)
    await call_and_send(burst, group)
    noted = []
    for member in await group.members(timeout=WAIT):
        daemon = await burst.node.daemons.get(member.name, timeout=WAIT)
        noted += json.loads(await daemon.call(timeout=WAIT))
    assert sorted(noted) == burst.numbers


@row("jobs_submit scope_submit jobs_get jobs_find jobs_worker_next jobs_worker_succeed jobs_result", size_max=MIB)
async def jobs(burst: Burst) -> None:
    async with burst.node.scope() as scope:
        submitters = [burst.node.jobs, scope]
        submitted = await burst.run(lambda n: submitters[n % 2].submit(NAME, burst.value(n), timeout=WAIT))
        await burst.read(lambda n: submitted[n].info(timeout=WAIT), lambda info: info.payload)
        async with burst.node.jobs.worker(NAME, echo, concurrency=500, timeout=WAIT):
            await burst.read(lambda n: submitted[n].result(WAIT))
    assert len(await collect(burst.node.jobs.list(NAME, timeout=WAIT))) == len(burst.numbers)


@row("daemon_supervise scope_supervise daemon_supervisor_add", size_max=64 * KIB, count_max=100)
async def supervised_jobs(burst: Burst) -> None:
    handled = asyncio.Queue()

    async def take(payload):
        handled.put_nowait(payload)

    async def supervise(n):
        child = aspen.JobChild(NAME, "stage", burst.value(n))
        if n % 3:
            return await [burst.node.daemons, scope][n % 2].supervise(f"{NAME}-{n}", [child], timeout=WAIT)
        group = await scope.supervise(f"{NAME}-{n}", [aspen.Supervisor("empty")], timeout=WAIT)
        return await group.add(child, timeout=WAIT)

    async with burst.node.scope() as scope, burst.peer.jobs.worker(NAME, take, concurrency=500, timeout=WAIT):
        await burst.run(supervise)
        burst.expect_once([await asyncio.wait_for(handled.get(), WAIT) for _ in burst.numbers])


@row("jobs_worker_log jobs_logs", size_max=64 * KIB)  # one call logs no more
async def job_logs(burst: Burst) -> None:
    async with burst.peer.jobs.worker(NAME, lambda _: aspen.current_job().log(burst.text(0)), timeout=WAIT):
        job = await burst.node.jobs.submit(NAME, timeout=WAIT)
        await job.result(WAIT)
    await burst.read(lambda _: job.logs(timeout=WAIT), lambda lines: "".join(line.text for line in lines), only=0)


@row("jobs_schedule_set jobs_schedules", size_max=JSON_MAX, count_max=1000)
async def job_schedules(burst: Burst) -> None:
    await burst.run(lambda n: burst.node.jobs.schedule(NAME, burst.value(n), every=86400, name=str(n), timeout=WAIT))
    assert sorted(int(each.name) for each in await burst.node.jobs.schedules(timeout=WAIT)) == burst.numbers


async def run_workflows(burst: Burst, function, meanwhile=None):
    """Runs a workflow for each number, which it must return. None may lose an attempt."""
    submitted = await burst.run(lambda n: burst.node.jobs.submit(NAME, n, attempts_max=1, timeout=WAIT))
    async with burst.node.jobs.workflow(NAME, function, concurrency=500, timeout=WAIT):
        if meanwhile:
            await burst.run(lambda n: meanwhile(submitted[n], n))
        assert await burst.run(lambda n: submitted[n].result(WAIT)) == burst.numbers
    return submitted


@row("jobs_worker_issue jobs_worker_turn jobs_worker_complete jobs_history", size_max=MIB, count_max=1000)
async def workflow_steps(burst: Burst) -> None:
    async def replayed(number, flow):
        value = await flow.step("make", echo, burst.value(number))
        await flow.sleep(0.01)
        return burst.number(value)

    submitted = await run_workflows(burst, replayed)
    await burst.read(
        lambda n: submitted[n].history(timeout=WAIT),
        lambda events: next(event.value for event in events if event.kind == "step"),
    )


@row("jobs_signal", size_max=64 * KIB, count_max=1100)
async def workflow_signals(burst: Burst) -> None:
    async def signalled(_, flow):
        return burst.number(await flow.wait("data"))

    await run_workflows(burst, signalled, lambda job, n: job.signal("data", burst.value(n), timeout=WAIT))


@row("jobs_send_request jobs_worker_reply", size_max=64 * KIB, count_max=1000)
async def workflow_requests(burst: Burst) -> None:
    async def answering(_, flow):
        got = []
        flow.on("data", lambda value: got.append(burst.number(value)) or value)
        await flow.condition(lambda: got)
        return got[0]

    async def ask(job, number):
        assert burst.number(await job.request("data", burst.value(number), timeout=WAIT)) == number

    await run_workflows(burst, answering, ask)


@row("jobs_values", size_max=64 * KIB, count_max=1000)
async def workflow_values(burst: Burst) -> None:
    async def publishing(number, flow):
        flow.set("data", burst.value(number))
        return number

    submitted = await run_workflows(burst, publishing)
    await burst.read(lambda n: submitted[n].get("data", timeout=WAIT))


@row("jobs_worker_continue_as_new", size_max=1_000_000, count_max=600)
async def workflow_children(burst: Burst) -> None:
    async def parent(payload, flow):
        if isinstance(payload, int):
            await flow.continue_as_new(await flow.child(NAME + "-child", burst.value(payload)))
        return burst.number(payload)

    async with burst.peer.jobs.worker(NAME + "-child", echo, concurrency=500, timeout=WAIT):
        await run_workflows(burst, parent)
