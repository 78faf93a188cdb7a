"""Takes one object's actions in its model, with plain values."""

from collections import Counter, defaultdict
from typing import Any

from models.model import Model, TheseNodes
from solver import UnprovedError

ZERO = {"Flag": False, "Number": 0, "Node": ""}


class RefusedError(UnprovedError):
    """The engine has done what the model cannot."""


class Follower:
    def __init__(self, model: type[Model], taken: Counter[str], **start: Any) -> None:
        """Variables are zero unless `start` names them. One with a value for each node is a defaultdict there."""
        self.taken = taken
        self.tables: dict[str, defaultdict[str, Any]] = {}
        values = {}
        for name, kind in model.variables().items():
            if kind in ZERO:
                values[name] = start.get(name, ZERO[kind])
            else:
                self.tables[name] = start.get(name, defaultdict(type(ZERO[kind.removesuffix("s")])))
                values[name] = self.tables[name].__getitem__
        self.nodes = TheseNodes({node for table in self.tables.values() for node in table})
        self.state = model(self.nodes, values)
        if not self.state.initial():
            raise RefusedError("the model cannot start so")

    def __getitem__(self, variable: str) -> Any:
        return self.state.values[variable]

    def take(self, action: str, *arguments: str | int) -> None:
        self.nodes.nodes += [node for node in arguments if isinstance(node, str) and node not in self.nodes.nodes]
        guard, changes = getattr(self.state, action)(*arguments)
        if not guard:
            raise RefusedError(f"the model cannot {action}{arguments}")
        tables = {name: changes.pop(name) for name in self.tables if name in changes}
        after = {name: {node: table(node) for node in self.nodes.nodes} for name, table in tables.items()}
        for name, table in after.items():
            self.tables[name].update(table)
        self.state = type(self.state)(self.nodes, self.state.values | changes)
        self.taken[action] += 1
