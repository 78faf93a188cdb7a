"""State machines of the program's own: a sum that the members of a group keep."""

from __future__ import annotations

import asyncio
import gc
import threading
import time
import weakref
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from typing import Any

import aspen
import pytest
from aspen import aio
from cluster import SIZE, InProcessCluster
from test_aio import leftovers
from test_lifecycle import finish, program

GROUP = 7


class Sum(aspen.StateMachine):
    def __init__(self) -> None:
        self.total = 0
        self.commands: list[aspen.Command] = []
        self.threads: set[int] = set()

    def apply(self, command: aspen.Command) -> str | None:
        self.threads.add(threading.get_ident())
        self.commands.append(command)
        if command.data == b"silence":
            return None
        if command.data == b"what":
            raise KeyError
        self.total += int(command.data)
        return str(self.total)

    def query(self, question: bytes) -> str:
        if question:
            raise ValueError(f"{question.decode()}? \udc80")
        return str(self.total)

    def save(self) -> str:
        return str(self.total)

    def load(self, state: bytes) -> None:
        self.total = int(state)


def workers() -> int:
    return sum(thread.name == "aspen state machine" for thread in threading.enumerate())


def at_once(calls: list[Callable[[], Any]]) -> list[Any]:
    """Members that come back need each other."""
    with ThreadPoolExecutor(len(calls)) as pool:
        return [made.result() for made in [pool.submit(call) for call in calls]]


@contextmanager
def members(root: Path) -> Iterator[list[aspen.Node]]:
    with InProcessCluster(root) as cluster:
        yield [node for _, node in cluster._nodes.values()]


def test_waits_follow_the_leader_and_local_reads_need_no_quorum(tmp_path: Path) -> None:
    with ThreadPoolExecutor() as pool, members(tmp_path) as nodes:
        groups = {node.id: node.open_group(GROUP, Sum(), found=node is nodes[0], timeout=30) for node in nodes}
        first = groups[nodes[1].id].wait_online()
        leader = groups.pop(first.id)
        leader.propose("5")
        elected = {id: pool.submit(group.wait_is_leader) for id, group in groups.items()}
        changes = [pool.submit(group.wait_leader_changed, first.id) for group in groups.values()]
        leader.close()
        second = max((change.result(60) for change in changes), key=lambda seen: seen.term)
        assert second.term > first.term and elected.pop(second.id).result(60).id == second.id

        leader = groups.pop(second.id)
        [last] = groups.values()
        last.wait_online()
        leader.close()
        assert last.query(local=True) == b"5"
        for needs_quorum in (last.query, last.wait_online):
            with pytest.raises(aspen.DeadlineExceeded):
                needs_quorum(timeout=0.1)
        waiting = pool.submit(last.wait_is_leader)
        last.close()
        with pytest.raises(aspen.NotFound):
            waiting.result(60)


def test_waits_on_an_embedded_node(node: Any) -> None:
    with node.open_group(GROUP, Sum(), found=True) as group:
        assert group.wait_is_leader().id == group.wait_online().id == node.id
        assert group.query(local=True) == b"0"
        with pytest.raises(aspen.DeadlineExceeded):
            group.wait_leader_changed(timeout=0.02)


def test_three_nodes_keep_a_sum(tmp_path: Path) -> None:
    with members(tmp_path) as nodes, ExitStack() as stack:
        machines = [Sum() for _ in nodes]
        groups = [
            stack.enter_context(node.open_group(GROUP, machine, found=node is nodes[0], timeout=30))
            for node, machine in zip(nodes, machines)
        ]
        assert workers() == SIZE
        assert [group.propose(str(i)) for i, group in enumerate(groups, 5)] == [b"5", b"11", b"18"]
        assert [group.query() for group in groups] == [b"18"] * SIZE
        first = machines[0].commands
        assert [command.data for command in first] == [b"5", b"6", b"7"]
        assert all(machine.commands == first and len(machine.threads) == 1 for machine in machines)
        assert first[0].index < first[1].index < first[2].index
        assert time.time() - 60 < first[0].time <= first[1].time <= first[2].time < time.time() + 60
        [status] = nodes[0].status().groups
        assert status.id == GROUP and set(status.voters) == {node.id for node in nodes}

        with pytest.raises(aspen.InvalidArgument, match="invalid literal.*'x'") as caught:
            groups[1].propose("x")
        assert caught.value.applied == "no"
        with pytest.raises(aspen.InvalidArgument, match="KeyError"):
            groups[1].propose("what")
        with pytest.raises(aspen.InvalidArgument, match="why"):
            groups[1].query("why")
        assert groups[1].propose("silence") == b""

        groups[2].leave()
        with pytest.raises(aspen.NotFound):
            groups[2].propose("1")
        groups[2].close()
        assert groups[1].propose("1") == b"19" and machines[2].total == 18
        assert workers() == SIZE - 1
    assert workers() == 0


def test_a_client_joins_a_group_by_name_and_key(tmp_path: Path) -> None:
    with aspen.found(tmp_path / "member", "127.0.0.1:0") as member:
        client = aspen.connect(member.ticket(), key_file=tmp_path / "key")
        with client, member.open_group("sum", Sum(), key=b"k" * 16, found=True) as first:
            with pytest.raises(aspen.PermissionDenied):
                client.open_group("sum", Sum(), key=b"x" * 16)
            with pytest.raises(TypeError):
                client.open_group("sum", Sum())
            with client.open_group("sum", Sum(), key=b"k" * 16, timeout=30) as second:
                assert (first.propose("5"), second.propose("2")) == (b"5", b"7")


def test_a_restart_brings_the_state_back(tmp_path: Path) -> None:
    with members(tmp_path) as nodes:
        places = [(tmp_path / str(i), node.address) for i, node in enumerate(nodes)]
        ticket = nodes[0].ticket()
        groups = [node.open_group(GROUP, Sum(), found=node is nodes[0], timeout=30) for node in nodes]
        for _ in range(10):
            groups[1].propose("2")
    assert workers() == 0
    nodes = at_once([partial(aspen.join, dir, address, ticket) for dir, address in places])
    try:
        groups = at_once([partial(node.open_group, GROUP, Sum(), timeout=30) for node in nodes])
        assert [group.query(timeout=30) for group in groups] == [b"20"] * SIZE
        assert groups[2].propose("1") == b"21"
    finally:
        at_once([node.close for node in nodes])
    assert workers() == 0


class TestOneNode:
    def test_both_flavours(self, node: Any) -> None:
        machine = Sum()
        with node.open_group(GROUP, machine, found=True) as group:
            assert group.number == GROUP
            assert [group.propose(command) for command in ("1", b"2", bytearray(b"3"))] == [b"1", b"3", b"6"]
            with pytest.raises(aspen.LimitExceeded):
                group.propose(b"1" * (aspen.LIMITS["VALUE_BYTES"] + 1))
            with pytest.raises(TypeError):
                group.propose(1)
        group.close()
        for call in (group.query, lambda: group.propose("1")):
            with pytest.raises(aspen.NotFound):
                call()
        with pytest.raises(aspen.InvalidArgument, match="served a group before"):
            node.open_group(GROUP, machine)
        with node.open_group(GROUP, Sum()) as again:
            assert again.query() == b"6"
            group.close()
            assert again.query() == b"6"
            again.leave()
        with pytest.raises(aspen.NotFound):
            again.leave()
        with node.open_group(GROUP, Sum(), found=True) as anew:
            assert anew.query() == b"0"

    def test_what_is_refused(self, node: Any) -> None:
        machine = Sum()
        for wrong in (0, 1, 2**62):
            with pytest.raises(aspen.InvalidArgument, match=str(wrong)):
                node.open_group(wrong, Sum(), found=True)
        with pytest.raises(TypeError):
            node.open_group("7", machine, found=True)
        with node.open_group(GROUP, machine, found=True) as group:
            with pytest.raises(aspen.AlreadyExists):
                node.open_group(GROUP, Sum())
            assert workers() <= 1 and group.propose("1") == b"1"
        assert workers() == 0

    def test_its_node_closes_it(self, tmp_path: Path) -> None:
        node = aspen.open(tmp_path / "n")
        with node.open_group(GROUP, Sum(), found=True) as group:
            group.propose("1")
            node.close()
            assert workers() == 0
            with pytest.raises(aspen.Shutdown) as caught:
                group.propose("1")
            assert caught.value.applied == "no"

    def test_a_forgotten_node_ends_it(self, tmp_path: Path) -> None:
        node = aspen.open(tmp_path / "n")
        node.open_group(GROUP, kept := Sum(), found=True).propose("1")
        machine = weakref.ref(kept)
        del kept
        assert machine() is not None and workers() == 1
        with pytest.warns(ResourceWarning, match="was not closed"):
            del node
            gc.collect()
        deadline = time.monotonic() + 10
        while workers() > 0 or machine() is not None:
            assert time.monotonic() < deadline
            time.sleep(0.01)

    def test_a_machine_that_cannot_save_or_load_goes_on(self, embedded: aspen.Node) -> None:
        class Forgetful(Sum):
            def save(self) -> str:
                raise OSError("no paper")

        with embedded.open_group(GROUP, Forgetful(), found=True) as group:
            for _ in range(100):
                group.propose("1")
            assert group.query() == b"100"

    def test_many_commands_at_once(self, embedded: aspen.Node) -> None:
        with embedded.open_group(GROUP, Sum(), found=True) as group, ThreadPoolExecutor(16) as pool:
            assert sorted(map(int, pool.map(group.propose, ["1"] * 500))) == list(range(1, 501))


def test_nobody_has_founded_it(tmp_path: Path) -> None:
    with aspen.found(tmp_path / "a", "127.0.0.1:0") as first:
        with aspen.join(tmp_path / "b", "127.0.0.1:0", first.ticket()) as second:
            with pytest.raises(aspen.DeadlineExceeded):
                second.open_group(GROUP, Sum(), timeout=0.5)
            assert workers() == 0
            first.open_group(GROUP, Sum(), found=True)
            assert second.open_group(GROUP, Sum(), timeout=30).propose("1") == b"1"
        with aspen.connect(first.ticket()) as client, pytest.raises(aspen.Unsupported):
            client.open_group(GROUP, Sum())


class TestAsyncio:
    def test_three_nodes_on_one_loop(self, tmp_path: Path) -> None:
        async def main() -> None:
            async with await aio.found(tmp_path / "0", "127.0.0.1:0") as first:
                nodes = [first]
                for i in range(1, SIZE):
                    nodes.append(await aio.join(tmp_path / str(i), "127.0.0.1:0", await first.ticket()))
                machines = [Sum() for _ in nodes]
                groups = [
                    await node.open_group(GROUP, machine, found=node is first, timeout=30)
                    for node, machine in zip(nodes, machines)
                ]
                answers = await asyncio.gather(*(groups[i % SIZE].propose("1") for i in range(300)))
                assert sorted(map(int, answers)) == list(range(1, 301))
                assert await asyncio.gather(*(group.query() for group in groups)) == [b"300"] * SIZE
                assert {ident for machine in machines for ident in machine.threads} == {threading.get_ident()}
                with pytest.raises(aspen.InvalidArgument, match="invalid literal"):
                    await groups[0].propose("x")
                await groups[1].leave()
                await groups[2].close()
                for node in nodes[1:]:
                    await node.close()
            assert asyncio.all_tasks() == {asyncio.current_task()}

        asyncio.run(main())
        assert leftovers() == 0

    def test_an_open_that_is_cancelled_leaves_nothing(self, tmp_path: Path) -> None:
        async def main() -> None:
            async with await aio.open(tmp_path / "n") as node:
                for i in range(20):
                    opening = asyncio.ensure_future(node.open_group(GROUP, Sum(), found=True))
                    await asyncio.sleep(i / 2000)
                    opening.cancel()
                    try:
                        await (await opening).close()
                    except asyncio.CancelledError:
                        pass
                    assert asyncio.all_tasks() == {asyncio.current_task()}
                async with await node.open_group(GROUP, Sum(), found=True) as group:
                    assert await group.propose("1") == b"1"

        asyncio.run(main())
        assert leftovers() == 0

    def test_a_loop_that_ends_takes_its_machines_along(self, tmp_path: Path) -> None:
        async def begin() -> aio.Group:
            group = await node.open_group(GROUP, Sum(), found=True)
            await group.propose("1")
            return group

        async def go_on(group: aio.Group) -> None:
            with pytest.raises(aspen.Unavailable) as caught:
                await group.propose("1")
            assert caught.value.applied == "maybe"  # it is in the log
            await group.close()
            assert await (await node.open_group(GROUP, Sum())).query() == b"2"
            await node.close()

        node = asyncio.run(aio.open(tmp_path / "n"))
        asyncio.run(go_on(asyncio.run(begin())))
        assert leftovers() == 0


def test_interpreter_exit_with_an_open_group(tmp_path: Path) -> None:
    returned, out, err = finish(
        program(
            """
            import aspen, sys
            class Count(aspen.StateMachine):
                count = 0
                def apply(self, command):
                    self.count += 1
                    return str(self.count)
                query = save = load = lambda *_: b""
            node = aspen.open(sys.argv[1])
            print(node.open_group(7, Count(), found=True).propose("").decode(), flush=True)
            """,
            tmp_path / "n",
        )
    )
    assert (returned, out) == (0, "1\n"), err
    assert "was not closed" in err and "Fatal" not in err
