"""Serves the stock over aspen, or with --grpc HOST:PORT over plain gRPC."""

import argparse
import signal
from concurrent.futures import ThreadPoolExecutor

import aspen
import aspen.grpc
import grpc
from handlers import Stock
from stock_pb2_grpc import add_StockServicer_to_server  # type: ignore[import-not-found]


def serve(server: grpc.Server) -> None:
    add_StockServicer_to_server(Stock(), server)
    server.start()
    signal.signal(signal.SIGTERM, lambda *_: server.stop(grace=30))
    print("ready", flush=True)
    server.wait_for_termination()


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--grpc", metavar="HOST:PORT")
if address := parser.parse_args().grpc:
    server = grpc.server(ThreadPoolExecutor())
    server.add_insecure_port(address)
    serve(server)
else:
    with aspen.connect(defaults="0.5") as node:
        serve(aspen.grpc.server(node))
