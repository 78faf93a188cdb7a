"""Tests a program on a simulated cluster, in virtual time. Under pytest, use the fixture `simulation`:

    async def test_transfers(simulation):
        await simulation.start(main)            # main(node) is the program; it runs again after a crash
        client = await simulation.connect()
        with simulation.faults("all"):
            ...

Elsewhere, set ASPEN_SIMULATION=1 and call `run`.
"""

from ._base._loading import load_all as _load_all
from ._base._public import publish as _publish
from ._simulation._runner import SimulationFailed, run
from ._simulation._scheduler import NotReplayable
from ._simulation._simulation import Host, Simulation

__all__ = ["Host", "NotReplayable", "Simulation", "SimulationFailed", "run"]

_load_all()
for _public in map(globals().__getitem__, __all__):
    _publish(_public, __name__)
