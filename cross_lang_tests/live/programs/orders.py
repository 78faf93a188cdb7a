"""Sends three consumers a snapshot in CBOR, and prints each value that it receives or its error."""

from dataclasses import dataclass

import aspen


@dataclass
class Item:
    count: int
    price: float


@dataclass
class Order:
    name: str
    items: list[Item]
    code: bytes | None = None


with aspen.connect() as node:
    producer = node.produce("orders", Order, encoding="cbor")
    producer.set_snapshot(Order("python ✓", [Item(2, 0.1)], b"\0\xff"))
    consumer = node.consume("orders", Order)
    producer.wait_for_consumers(3)
    for message in consumer:
        try:
            order = message.value
            print(message.kind, order.name, len(order.items), (order.code or b"").hex(), flush=True)
        except aspen.DecodeError as error:
            print(error.message, flush=True)
