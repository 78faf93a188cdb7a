"""Measures the cost of a message and of a call at 10 and 10,000 channels or services, and at 3 and 30 peers.

One node uses all names in turn, with bodies of 128 bytes and three operations in flight. Exits with 1 if an operation
in the larger mesh takes over 1.5 times the CPU time. Needs `make build`.
"""

import sys
from functools import partial

from measuring.harness import Goal, Result, Row, Trial, argument_parser, run
from measuring.member import start_member

GROWTH_MAX = 1.5


def measure(build: str, options: dict[str, object], trial: Trial) -> Result:
    environment = start_member(trial, build)
    return trial.measure(trial.start([f"{build}/bin/scale_load"], environment, **options, seconds=trial.seconds))


def main() -> int:
    arguments = argument_parser(__doc__).parse_args()

    def row(name: str, unit: str, varied: str, sizes: tuple[int, int], **fixed: object) -> Row:
        systems = {f"{size:,} {unit}": partial(measure, arguments.build, fixed | {varied: size}) for size in sizes}
        small, large = systems
        return Row(name, systems, [Goal(small, at_most=GROWTH_MAX, figure="cpu_us_per_op", system=large)])

    rows = [
        row("publish, 3 peers", "channels", "names", (10, 10_000), peers=3),
        row("call, 10 peers", "services", "names", (10, 10_000), peers=10, calls=True),  # a node has at most 1,024
        row("publish, 30 channels", "peers", "peers", (3, 30), names=30),
        row("call, 30 services", "peers", "peers", (3, 30), names=30, calls=True),
    ]
    return run(arguments, rows)


if __name__ == "__main__":
    sys.exit(main())
