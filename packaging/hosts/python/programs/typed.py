"""A user's program for type checkers."""

# pyright: strict

from dataclasses import dataclass
from typing import assert_type

import aspen
from aspen import aio


@dataclass
class Order:
    count: int


@aspen.actor("counter")
class Counter:
    def add(self, number: int) -> int:
        return number

    async def order(self) -> Order:
        return Order(1)


def double(number: int) -> int:
    return 2 * number


async def fetch() -> str:
    return ""


def workflow(number: int, flow: aspen.Workflow) -> None:
    assert_type(flow.step("a", double, number), int)
    assert_type(flow.step("b", Order, 1, returns=Order), Order)
    print(flow.step("c", Order, 1)["count"])  # a workflow without `typed` gets a dict


async def async_workflow(number: int, flow: aio.Workflow) -> None:
    assert_type(await flow.step("a", double, number), int)
    assert_type(await flow.step("b", fetch), str)


def blocking(node: aspen.Node) -> None:
    assert_type(node.kv.cas("key", "value", expect=aspen.ABSENT), aspen.CasResult)
    assert_type(node.actors.get(Counter, "a").add(1), int)
    node.jobs.workflow("flow", workflow)


async def awaiting(node: aio.Node) -> int:
    proxy = node.actors.get(Counter, "a")
    declared: Counter = node.actors.get(Counter, "b")
    await declared.order()
    if await proxy.add(1) + 1 > 2:
        return (await proxy.order()).count
    return await proxy.add(1)
