"""Calls a Ray actor on loopback for bench/daemons, and prints the rates. usage: ray_load.py SECONDS"""

import importlib
import json
import os
import sys
import tempfile
import time
from unittest import mock


class Counter:
    total = 0

    def process(self, data: bytes) -> bytes:
        self.total += 1
        return data


def main(seconds: float) -> None:
    # Despite its name, the second makes Ray use the loopback address on Linux too.
    os.environ.update(RAY_USAGE_STATS_ENABLED="0", RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER="0")
    ray = importlib.import_module("ray")
    figures = {}
    # Ray's API server contacts cloud metadata services even with usage statistics off. Actors do not need it.
    with mock.patch("ray._private.node.Node.start_api_server"), tempfile.TemporaryDirectory() as directory:
        os.environ["HOME"] = directory  # Ray stores a token there
        ray.init("local", num_gpus=0, resources={"TPU": 0}, include_dashboard=False, _temp_dir=directory)
        try:
            actor = ray.remote(Counter).remote()
            for in_flight in (128, 1, 128):  # the first warms up
                count, began = 0, time.perf_counter()
                while time.perf_counter() - began < seconds:
                    count += len(ray.get([actor.process.remote(bytes(32)) for _ in range(in_flight)]))
                figures[f"ray_calls_per_s_{in_flight}"] = count / (time.perf_counter() - began)
        finally:
            ray.shutdown()
    print(json.dumps(figures))


if __name__ == "__main__":
    main(float(sys.argv[1]))
