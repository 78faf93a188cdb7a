"""The Stock service, as written for gRPC. It needs the stubs that grpcio-tools generates from ../stock.proto."""

import threading
from collections.abc import Iterator

import grpc
from stock_pb2 import Item, Level  # type: ignore[import-not-found]
from stock_pb2_grpc import StockServicer  # type: ignore[import-not-found]


class Stock(StockServicer):  # type: ignore[misc]
    def __init__(self) -> None:
        self._counts = {"tea": 3, "teapot": 1, "cup": 12}
        self._lock = threading.Lock()

    def Get(self, item: Item, context: grpc.ServicerContext) -> Level:
        if item.name not in self._counts:
            context.abort(grpc.StatusCode.NOT_FOUND, f"no such item: {item.name}")
        return Level(name=item.name, count=self._counts[item.name])

    def List(self, prefix: Item, context: grpc.ServicerContext) -> Iterator[Level]:
        for name, count in sorted(self._counts.copy().items()):
            if name.startswith(prefix.name):
                yield Level(name=name, count=count)

    def Deliver(self, deliveries: Iterator[Level], context: grpc.ServicerContext) -> Level:
        total = 0
        for delivery in deliveries:
            with self._lock:
                self._counts[delivery.name] = self._counts.get(delivery.name, 0) + delivery.count
            total += delivery.count
        return Level(count=total)

    def Check(self, items: Iterator[Item], context: grpc.ServicerContext) -> Iterator[Level]:
        for item in items:
            yield self.Get(item, context)
