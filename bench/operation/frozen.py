"""Measures the longest wait of a client while one of three members is frozen. Exits with 1 if it is over 1 s.

The client appends 256 bytes to an event log and puts blobs of 1 MiB, one of each at a time, with pauses of 10 ms. Then
a member gets SIGSTOP, so its sockets stay open and nothing answers. It stays frozen for --seconds and until the last
operation has completed. Each role is frozen in turn, and the worst round counts. Needs `make build`.
"""

import signal
import sys
from functools import partial

from measuring.harness import Limit, Result, Row, Trial, argument_parser, program, run
from measuring.member import start_members
from measuring.report import run_json

# Whether the frozen member leads the log, and the store.
ROLES = {
    "leader of the log and the store": (True, True),
    "leader of the log": (True, False),
    "leader of the store": (False, True),
    "follower": (False, False),
}


def freeze(build: str, leads_log: bool, leads_store: bool, trial: Trial) -> Result:
    ticket, members = start_members(trial, build, 3)
    load = trial.start([program(f"{build}/bin/frozen_load"), "write"], target=ticket, seconds=trial.seconds)
    log_leader = load.read()["leader"]
    frozen = next(member for member in members if (member == log_leader) == leads_log)
    store_leader = next(member for member in members if (member == frozen) == leads_store)
    run_json([f"{build}/bin/aspen", "member", "lead", store_leader, "--ticket", ticket, "-o", "json"])
    load.resume()
    load.read()
    members[frozen].popen.send_signal(signal.SIGSTOP)
    return Result(maxima=load.read())


if __name__ == "__main__":
    arguments = argument_parser(__doc__).parse_args()
    systems = {role: partial(freeze, arguments.build, *leads) for role, leads in ROLES.items()}
    limits = [Limit(f"longest {what}, s", at_most=1) for what in ("append", "blob put")]
    sys.exit(run(arguments, [Row("one of three members frozen", systems, limits=limits)]))
