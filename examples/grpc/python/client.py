"""Calls the stock over aspen, or with --grpc HOST:PORT over plain gRPC."""

import argparse

import aspen
import aspen.grpc
import grpc
from stock_pb2 import Item, Level  # type: ignore[import-not-found]
from stock_pb2_grpc import StockStub  # type: ignore[import-not-found]


def shop(channel: grpc.Channel) -> None:
    stock = StockStub(channel)
    print("tea:", stock.Get(Item(name="tea")).count)
    print(*(level.name for level in stock.List(Item(name="tea"))))
    print("delivered", stock.Deliver(Level(name="spoon", count=count) for count in (2, 5)).count)
    for level in stock.Check(iter([Item(name="cup")])):
        print(f"{level.name}: {level.count}")
    try:
        stock.Get(Item(name="milk"))
    except grpc.RpcError as error:
        print(f"{error.code().name}: {error.details()}")


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--grpc", metavar="HOST:PORT")
if address := parser.parse_args().grpc:
    with grpc.insecure_channel(address, [("grpc.enable_http_proxy", 0)]) as channel:
        shop(channel)
else:
    with aspen.connect(defaults="0.5") as node, aspen.grpc.channel(node, "shop.Stock") as channel:
        shop(channel)
