"""Serves each room's temperature limit, and prints the alerts."""

import contextlib
from dataclasses import dataclass

import aspen

LIMITS = {"kitchen": 30, "cellar": 15}


@dataclass
class Reading:
    room: str
    celsius: float


def excess(reading: Reading) -> float:
    """The annotation makes this a typed handler: any other request gets BAD_REQUEST."""
    if reading.room not in LIMITS:
        raise aspen.StatusError(404, f"no limit for {reading.room}")
    return reading.celsius - LIMITS[reading.room]


# Subscribing comes first, so no alert that follows a call is missed.
with (
    contextlib.suppress(KeyboardInterrupt),
    aspen.connect(defaults="0.5") as node,
    node.subscribe("alerts/*") as alerts,
):
    node.serve("limits", {"excess": excess})
    for alert in alerts:
        print(alert.channel, alert.data.decode(), flush=True)
