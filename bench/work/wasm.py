"""Times the start of a cached WebAssembly module, beside bare Wasmtime. Exits with 1 when the goal is missed.

A start makes a new instance of a compiled C guest, calls `_initialize` and a function that increments a variable, and
frees the instance. Both systems are in one process and count fuel.

  bare    Wasmtime's C API with its default configuration and resolved imports, on the calling thread
  pooled  the same with its pooling allocator, which reuses memory as aspen does
  aspen   `aspen_wasm_run` with `local` on an embedded node: from the caller to the engine thread, to a guest thread and
          back

The systems alternate, and each figure is the median of five rounds. Needs `make build` and `scripts/setup --lint`.
"""

import argparse
import statistics
import subprocess
import sys
import tempfile
from collections import defaultdict
from pathlib import Path

from measuring.report import ROOT, print_markdown

sys.path.append(f"{ROOT}/scripts")
from running.demo_support import COMPILE_GUEST

RATIO_MAX = 2
GUEST = "#include <aspen_guest.h>\nvolatile int count;\nASPEN_EXPORT(run) { ++count; }\n"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=Path, default=Path(ROOT) / "build/release", help="the build directory")
    parser.add_argument("--quick", action="store_true", help="0.5 s for each row, not 5")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="aspen-bench-") as work:
        module = f"{work}/guest.wasm"
        subprocess.run([*COMPILE_GUEST, "-o", module, "-x", "c", "-"], input=GUEST, text=True, check=True)
        command = [str(arguments.build / "bin/wasm_start"), f"{work}/node", module, "0.5" if arguments.quick else "5"]
        lines = subprocess.check_output(command, text=True).splitlines()
    rounds: dict[tuple[str, str], list[list[float]]] = defaultdict(list)
    for system, in_flight, runs, *times in map(str.split, lines):
        rounds[system, in_flight].append([float(seconds) * 1e6 / int(runs) for seconds in times])
    costs = {row: [statistics.median(column) for column in zip(*each, strict=True)] for row, each in rounds.items()}
    bare = costs["bare", "1"][0]
    rows = [[*row, f"{wall:.1f}", f"{cpu:.1f}", f"{wall / bare:.2f}x"] for row, (wall, cpu) in costs.items()]
    print_markdown([["", "in flight", "us per start", "CPU us per start", "against bare"], *rows])
    met = costs["aspen", "1"][0] <= RATIO_MAX * bare
    print(f"\nThe goal of at most {RATIO_MAX}x with one in flight is {'met' if met else 'missed'}.")
    return 0 if met else 1


if __name__ == "__main__":
    sys.exit(main())
