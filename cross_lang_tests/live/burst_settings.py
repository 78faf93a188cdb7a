"""The settings in which a burst runs. Each is made for one test, so a failure leaves no load for the next."""

import contextlib
import ctypes
import os
import shutil
import subprocess
from collections.abc import AsyncIterator, Callable, Iterator
from pathlib import Path
from typing import NamedTuple

import pytest
from aspen import aio
from running.demo_support import BUILD, Cluster, Node

SETTINGS = ["embedded", "three_members", "prefix_ticket", "slow_link"]
PREFIX = "team-"
WAIT = 120  # seconds; only a failing test waits that long
CLONE_NEWNET = 0x40000000
NEAR, FAR = "10.77.0.1", "10.77.0.2"
LINK = "--round-trip-ms 10 --loss 0 --mbit 100 --queue-bytes 250000 --seed 1"
libc = ctypes.CDLL(None, use_errno=True)


class Nodes(NamedTuple):
    node: aio.Node  # makes the calls
    peer: aio.Node  # serves, hosts and subscribes; embedded, it is `node`
    admin: aio.Node
    link_bytes: Callable[[], int] | None = None  # that have crossed the slow link, in both directions


@contextlib.contextmanager
def namespace(of_process: int | None = None) -> Iterator[None]:
    """Puts this thread, and the nodes and processes that it starts, in a new network namespace or in a process's."""
    with open("/proc/thread-self/ns/net") as former:
        if of_process is not None:
            with open(f"/proc/{of_process}/ns/net") as target:
                assert libc.setns(target.fileno(), CLONE_NEWNET) == 0
        elif libc.unshare(CLONE_NEWNET) != 0:
            pytest.skip(f"cannot make a network namespace: {os.strerror(ctypes.get_errno())}")
        try:
            yield
        finally:
            assert libc.setns(former.fileno(), CLONE_NEWNET) == 0


def bring_up(device: str, own: str, other: str) -> None:
    commands = f"link set lo up\naddress add {own} peer {other} dev {device}\nlink set {device} up txqueuelen 20000"
    subprocess.run(["ip", "-batch", "-"], input=commands, text=True, check=True)


@contextlib.contextmanager
def slow_link() -> Iterator[int]:
    """Puts this thread at the near end of bench/cpp/link.cc. Yields the id of a process at the far end."""
    if not shutil.which("ip") or not os.access("/dev/net/tun", os.R_OK | os.W_OK):
        pytest.skip("the slow link needs `ip` and /dev/net/tun")
    command = [f"{BUILD}/bin/bench_link", "forward", *LINK.split()]
    with namespace(), subprocess.Popen(command, stdout=subprocess.PIPE) as forwarder:
        try:
            assert forwarder.stdout is not None
            assert forwarder.stdout.readline()
            bring_up("far", NEAR, FAR)
            with namespace(forwarder.pid):
                bring_up("near", FAR, NEAR)
            yield forwarder.pid
        finally:
            forwarder.kill()


def link_bytes(far_process: int) -> int:
    counters = Path(f"/proc/{far_process}/net/dev").read_text().split("near:")[1].split()
    return int(counters[0]) + int(counters[8])


@contextlib.contextmanager
def members(directory: Path, count: int, host: str = "127.0.0.1") -> Iterator[str]:
    """Yields the ticket of one member or of three. None of them may exit."""
    cluster = Cluster(str(directory))
    used: list[Node] = cluster.nodes[:count]
    try:
        for member in used:
            member.listen = f"{host}:0"
            cluster.ticket = member.start(["--join", cluster.ticket] if cluster.ticket else ["--bootstrap"])["ticket"]
        if count > 1:
            cluster.wait_until_whole()
        yield cluster.ticket
    finally:
        exited = [member.last_words() for member in used if member.process and not member.running()]
        for member in used:
            if member.process:
                member.kill()
            shutil.rmtree(member.directory, ignore_errors=True)
        cluster.stop()
        assert not exited


@contextlib.asynccontextmanager
async def nodes_in(setting: str, directory: Path) -> AsyncIterator[Nodes]:
    """Deletes the nodes' data at the end, since the whole table writes tens of GiB. The members' logs stay."""
    async with contextlib.AsyncExitStack() as stack:
        data = directory / "clients"
        data.mkdir()
        stack.callback(shutil.rmtree, data)

        async def connect(ticket: str, name: str, host: str = "127.0.0.1") -> aio.Node:
            return await stack.enter_async_context(await aio.connect(ticket, key_file=data / name, listen=f"{host}:0"))

        if setting == "embedded":
            node = await stack.enter_async_context(await aio.open(data / "node"))
            yield Nodes(node, node, node)
        elif setting == "three_members":
            ticket = stack.enter_context(members(directory, 3))
            peer = await connect(ticket, "peer")
            yield Nodes(await connect(ticket, "node"), peer, peer)
        elif setting == "prefix_ticket":
            admin = await connect(stack.enter_context(members(directory, 1)), "admin")
            ticket = await admin.ticket(prefix=PREFIX)
            peer = await connect(ticket, "peer")
            yield Nodes(await connect(ticket, "node"), peer, admin)
        else:
            assert setting == "slow_link"
            far = stack.enter_context(slow_link())
            ticket = stack.enter_context(members(directory, 1, NEAR))
            peer = await connect(ticket, "peer", NEAR)
            with namespace(far):
                node = await connect(ticket, "node", FAR)
            yield Nodes(node, peer, peer, lambda: link_bytes(far))
