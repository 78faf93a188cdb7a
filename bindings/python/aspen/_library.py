"""Loads the simulation library in place of libaspen.so, under pytest or with ASPEN_SIMULATION=1.

The alias is an empty library that has the soname of libaspen.so and needs libaspen_sim.so. Once it is loaded, the
extension and all plug-ins bind to it. Outside a simulation the two libraries do the same.
"""

from __future__ import annotations

import os
import sys
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import ctypes

ALIAS = os.path.join(os.path.dirname(__file__), "libaspen_sim_alias.so")

simulator: ctypes.CDLL | None = None
if ("_aspen_pytest" in sys.modules or os.environ.get("ASPEN_SIMULATION") == "1") and os.path.exists(ALIAS):
    import ctypes

    simulator = ctypes.CDLL(ALIAS)
