import asyncio
import math
import numbers
from fractions import Fraction

import aspen
import pytest
from aspen import aio

ENDLESS = (
    "with recursive n(i) as (select 1 union all select i + 1 from n) select i from n"
)


def test_sql_takes_parameters_and_streams_typed_rows(node):
    node.kv.put("a", '{"n": 1}')
    rows = node.sql(
        "select key, value ->> 'n' as n from kv where key = :key", {"key": b"a"}
    )
    assert (rows.columns, list(rows), rows.summary.rows_read) == (
        ["key", "n"],
        [("a", 1)],
        1,
    )
    rows = node.sql("select key from kv where key > 'a'")
    assert (rows.columns, list(rows), rows.summary.rows) == (["key"], [], 0)

    values = None, 2.0, 2**62, "é", b"\0\xff", -math.inf
    assert repr(list(node.sql("select ?, ?, ?, ?, ?, ? from kv", values))) == repr(
        [values]
    )
    with pytest.raises(aspen.InvalidArgument, match="line 1, column 8"):
        node.sql("select from")
    with pytest.raises(TypeError, match="params"):
        node.sql("select ?", "a")

    with node.sql(ENDLESS) as rows:
        assert next(rows) == (1,)
    assert len(list(node.sql(ENDLESS + " limit 20000"))) == 20000
    with pytest.raises(aspen.LimitExceeded, match="rows_max"):
        list(node.sql(ENDLESS, rows_max=200))


def test_sql_takes_other_types_of_numbers(node):
    @numbers.Integral.register  # as numpy does
    class Int64:
        def __int__(self):
            return 2**62 + 1

    assert repr(list(node.sql("select ?, ?", [Int64(), Fraction(1, 2)]))) == repr([(2**62 + 1, 0.5)])


def test_a_cancelled_task_ends_its_query(tmp_path):
    async def main():
        async with await aio.open(tmp_path / "node") as node:
            assert [row async for row in node.sql("select 1")] == [(1,)]
            with pytest.raises(TimeoutError):
                async with asyncio.timeout(0.2):
                    await node.sql(ENDLESS + " where i < 0", timeout=3600)
            async with asyncio.timeout(60):
                while not any(
                    line.startswith("aspen_plugins_calls_running")
                    and line.endswith(" 0")
                    for line in (await node.metrics()).splitlines()
                ):
                    await asyncio.sleep(0.1)

    asyncio.run(main())


class Relay(aspen.Daemon):
    """Sends a list of names to the first of them, and publishes once the list is empty."""

    def process(self, event):
        if event.cause:
            self.node.plugins.call(
                "sql.keep",
                {"cause": event.cause.hex(), "data": event.data.hex()},
                load=True,
            )
        target, _, rest = event.data.decode().partition(" ")
        event.send(target, rest) if target else event.publish("out", "done")

    def snapshot(self):
        return b""

    def restore(self, state):
        pass


def test_a_recursive_query_follows_an_outputs_causes(embedded):
    Relay.node = node = embedded
    node.daemons.register("relay", Relay)
    first, *_ = [node.daemons.spawn("relay", name) for name in "abc"]
    with node.subscribe("out") as outputs:
        first.send("b c")
        message = outputs.next(timeout=60)
    last = node.plugins.call(
        "sql.keep", {"cause": message.cause.hex(), "data": message.data.hex()}
    )
    rows = node.sql(
        """with recursive chain as (
             select * from lineage where hash = ?
             union all select lineage.* from chain join lineage on lineage.hash = chain.parent)
           select daemon, target, data from chain""",
        [last],
    )
    assert (list(rows), rows.summary.rows_read) == (
        [("c", "out", "done"), ("b", "c", ""), ("a", "b", "c")],
        3,
    )
    assert list(
        node.sql("select name, kind from daemons where name in ('b', 'no such')")
    ) == [("b", "relay")]
    assert list(node.sql("select count(*) from daemons where phase = 'running'")) == [
        (3,)
    ]


def test_the_cluster_is_in_tables(embedded):
    node = embedded

    def sql(query):
        return list(node.sql(query))

    failures = iter([ValueError("first try")])

    def flaky(_):
        if failure := next(failures, None):
            raise failure

    with node.jobs.worker("flaky", flaky):
        (done := node.jobs.submit("flaky", 1, attempts_max=2)).result(timeout=60)
    idle = node.jobs.submit("idle", 1)
    assert sql("select id, state, attempts from jobs") == [
        (done.id, "succeeded", 2),
        (idle.id, "ready", 0),
    ]
    assert sql("select id from jobs where state = 'ready' and submitted_ms > 0") == [
        (idle.id,)
    ]
    assert sql(
        f"select id from jobs where state = 'odd' or id = '{idle.id}' or kind = 'no such'"
    ) == [(idle.id,)]
    attempts = sql(
        f"select attempt, state, error like '%first try%' from job_attempts where job = '{done.id}'"
    )
    assert attempts == [(1, "failed", 1), (2, "succeeded", None)]
    assert sql("select name, succeeded, ready from job_kinds") == [
        ("flaky", 1, 0),
        ("idle", 0, 1),
    ]

    node.queue("mail").put("hello")
    assert sql("select name, ready from queues") == [("mail", 1)]
    node.blobs.put(b"12345")
    assert sql("select b.size from blobs a cross join blobs b using (digest)") == [(5,)]
    node.kv.put("brief", "x", ttl=3600)
    assert sql("select key, ttl_ms from kv join leases on id = lease") == [
        ("brief", 3_600_000)
    ]
    node.registry.register("web", "127.0.0.1:80")
    with node.lock("door"), node.serve("math", {"abs": abs}):
        assert sql("select name, kind, waiting from locks") == [("door", "lock", 0)]
        assert sql(
            "select name, methods, state from services join peers on id = provider"
        ) == [("math", '["abs"]', "alive")]
        assert sql("select service, address from endpoints") == [
            ("web", "127.0.0.1:80")
        ]
    node.admin.force("freeze", duration=1)
    assert sql("select count(*) from audit where action = 'freeze'") == [(1,)]


def test_a_query_sees_one_revision_or_fails(embedded):
    node = embedded
    node.kv.create_index("n", "k/", "json:/n")
    for start in range(0, 40_000, 4000):
        batch = node.kv.batch()
        for n in range(start, start + 4000):
            batch.put(f"k/{n:05}", f'{{"n": {n}}}')
        batch.apply()
    node.event_log("log").append_many(["x"] * 16_000)
    wide = "select {}, printf('%.200c', 'x') from {}"  # so that it waits for its reader
    sources = ("value ->> 'n'", "kv"), ("term", "kv_index('n')"), ("offset", "records")
    keys, terms, records = (node.sql(wide.format(*source)) for source in sources)
    node.kv.delete("k/39990")
    node.kv.put("k/39991", '{"n": -1}')
    node.event_log("log").append("later")
    assert [row[0] for row in keys] == [row[0] for row in terms] == list(range(40_000))
    assert sum(1 for _ in records) == 16_000

    # The query cannot keep 10,000 earlier values in 1 MiB, however soon it begins to watch.
    keys = node.sql(wide.format(*sources[0]), memory_max=1 << 20)
    node.kv.delete_range(prefix="k/2")
    revision = node.kv.put("k/39992", "{}")
    node.kv.compact(revision)
    with pytest.raises(aspen.Compacted, match="the store"):
        list(keys)
    with pytest.raises(aspen.Compacted, match="cannot read the store"):
        list(node.sql("select * from kv", revision=revision - 1))
    records = node.sql("select offset, printf('%.20000c', 'x') from records")
    node.event_log("log").trim(16_000)
    with pytest.raises(aspen.Compacted, match="the log `log`"):
        list(records)
