"""Compares a blob transfer with a streamed RPC body. Exits with 1 if the blob has less than 80% of the rate.

One member and one client, both bench/rpc_load through the C API, move 64 MiB at a time over QUIC on loopback.

  blob transfer      the client opens a blob and reads it in 1 MiB parts. The member reads it from its page cache, and
                     the client verifies every chunk. The blob is too large for the client's cache
  streamed RPC body  the client streams a body from memory to a handler that counts it; the faster of 64 KiB and 1 MiB
                     parts
  blob put           the client writes new blobs. The member hashes and syncs each, so the disk bounds it. No goal

The measurements alternate, and each row is the median of its rounds. Needs `make build`.
"""

import argparse
import os
import statistics
import sys
import tempfile

from measuring.harness import Trial
from measuring.namespaces import isolate
from measuring.report import ROOT, load_before, print_markdown

BODY_MIB = 64
RATIO_MIN = 0.8


def mib_per_second(build: str, directory: str, seconds: float, load: str, part_bytes: int = 2**20) -> float:
    program = os.path.join(build, "bin", "rpc_load")
    with tempfile.TemporaryDirectory(dir=directory) as data, Trial(seconds) as trial:
        target = trial.start([program, "serve"], dir=data).read()["target"]
        parts = BODY_MIB * 2**20 // part_bytes
        client = trial.start([program, load], target=target, bytes=part_bytes, parts=parts, seconds=seconds)
        return trial.measure(client).per_s * BODY_MIB


def rows(build: str, directory: str, quick: bool) -> dict[str, float]:
    """MiB per second of the two compared rows."""
    seconds, rounds = (0.5, 1) if quick else (2.5, 3)
    blob, rpc = [], []
    for _ in range(rounds):
        blob.append(mib_per_second(build, directory, seconds, "blob-get"))
        rpc.append(max(mib_per_second(build, directory, seconds, "upload", size) for size in (2**16, 2**20)))
    return {"blob transfer": statistics.median(blob), "streamed RPC body": statistics.median(rpc)}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--quick", action="store_true", help="one short round")
    parser.add_argument("--build", default=f"{ROOT}/build/release")
    arguments = parser.parse_args()
    isolate()
    load_before()
    with tempfile.TemporaryDirectory(prefix="bench-") as directory:
        rates = rows(arguments.build, directory, arguments.quick)
        rates["blob put"] = mib_per_second(arguments.build, directory, 0.5 if arguments.quick else 2.5, "blob-put")
    rpc = rates["streamed RPC body"]
    table = [[name, f"{rate:,.0f}", f"{rate / rpc:.2f}x"] for name, rate in rates.items()]
    print_markdown([["", "MiB/s", "against RPC"], *table])
    met = rates["blob transfer"] >= RATIO_MIN * rpc
    print(f"\nThe goal of {RATIO_MIN}x for a blob transfer is {'met' if met else 'missed'}.")
    return 0 if met else 1


if __name__ == "__main__":
    sys.exit(main())
