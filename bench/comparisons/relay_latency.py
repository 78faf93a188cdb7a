"""The latency of a relayed call beside that of a direct one, for bench/transport/networking.py.

A caller and a provider, each a storeless node in a process of its own, exchange 32-byte calls one at a time on
loopback. A third process is the member and the relay. For the relayed figure both nodes advertise a port that
never answers and have hole punching off; the relay's counter must show two packets per call.
"""

import socket
import subprocess
from functools import partial
from pathlib import Path
from typing import Any

from measuring.harness import QUICK_SECONDS, SECONDS, Result, Row, Trial, measure_row, summary


def calls(command: str, relayed: bool, trial: Trial) -> Result:
    load = str(Path(command).with_name("rpc_load"))
    member = [command, "node", "--bootstrap", "--relay", "-o", "json"]
    ticket = trial.start(member, dir=f"{trial.directory}/node", listen="127.0.0.1:0").read()["ticket"]
    silent = trial.enter_context(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
    silent.bind(("127.0.0.1", 0))
    hidden: dict[str, Any] = {"unreachable_at": f"127.0.0.1:{silent.getsockname()[1]}"} if relayed else {}
    trial.start([load, "serve"], target=ticket, **hidden).read()
    caller = trial.start([load, "echo"], target=ticket, bytes=32, in_flight=1, seconds=trial.seconds, **hidden)
    result = trial.measure(caller)
    metrics = subprocess.check_output([command, "metrics", "--ticket", ticket], text=True)
    counters = [line for line in metrics.splitlines() if line.startswith("aspen_relay_forwarded_packets_total")]
    forwarded = sum(float(line.split()[-1]) for line in counters)
    if (forwarded >= 1.9 * result.per_s * trial.seconds) != relayed:
        raise SystemExit(f"bench: the calls took the wrong path: the relay forwarded {forwarded:.0f} packets")
    return result


def measure(command: str, quick: bool) -> tuple[float, float]:
    """The median latency of a direct and of a relayed call, in microseconds."""
    systems = {"direct": partial(calls, command, False), "relayed": partial(calls, command, True)}
    row = Row("one call at a time", systems)
    results = measure_row(row, systems, QUICK_SECONDS if quick else SECONDS, 1 if quick else 3)
    return summary(results["direct"]).p50_us, summary(results["relayed"]).p50_us
