"""A link with delay, loss and a bottleneck between the benchmark's network namespace and a second one (link.cc).

`Link.connect` returns the command that runs a program in the second one, where its address is FAR instead of NEAR.
"""

import signal
from dataclasses import dataclass

from measuring.harness import Trial, program
from measuring.namespaces import MTU, ip

NEAR, FAR = "10.77.0.1", "10.77.0.2"
DEVICE_PACKETS = 20_000  # that a device holds until the forwarder reads them


@dataclass(frozen=True)
class Link:
    round_trip_ms: float = 30
    loss: float = 0  # the share of packets, in each direction
    mbit: float = 200  # in each direction; low enough that two cores are not the limit
    queue: float = 1  # of the bottleneck, in bandwidth-delay products
    reordered: float = 0  # the share of packets that the next three overtake
    subnet: bool = False  # an Ethernet that both ends are on, instead of a route
    first_round_trip_ms: float | None = None  # holds until the measurement begins

    def __str__(self) -> str:
        loss = f"{self.loss * 100:g}%" if self.loss else "no"
        first = "" if self.first_round_trip_ms is None else f"{self.first_round_trip_ms:g} ms and then "
        return f"{self.mbit:g} Mbit/s, {first}{self.round_trip_ms:g} ms, {loss} loss"

    @property
    def bytes_per_s(self) -> float:
        return self.mbit * 1e6 / 8

    def connect(self, trial: Trial, programs: str) -> list[str]:
        """Makes the link, until the trial ends. Returns the command that runs another at its far end."""
        queue_bytes = max(round(self.queue * self.bytes_per_s * self.round_trip_ms / 1000), 2 * MTU)
        command = [program(f"{programs}/bench_link"), "forward"]
        if self.first_round_trip_ms is not None:
            command += ["--first-round-trip-ms", str(self.first_round_trip_ms)]
        forwarder = trial.start(command, round_trip_ms=self.round_trip_ms, loss=self.loss, mbit=self.mbit,
                                queue_bytes=queue_bytes, reordered=self.reordered, ethernet=int(self.subnet),
                                seed=trial.round_number)  # fmt: skip
        trial.processes.remove(forwarder)  # its CPU time is no system's
        forwarder.read()
        trial.when_measuring.append(lambda: forwarder.popen.send_signal(signal.SIGUSR1))
        far = ["nsenter", f"--net=/proc/{forwarder.popen.pid}/ns/net"]
        for enter, device, own, other in ([], "far", NEAR, FAR), (far, "near", FAR, NEAR):
            address = f"{own}/24" if self.subnet else f"{own} peer {other}"
            ip(f"link set lo up mtu {MTU}\naddress add {address} dev {device}\n"
               f"link set {device} up mtu {MTU} txqueuelen {DEVICE_PACKETS}", enter)  # fmt: skip
        return far
