"""A random actor class behaves like a plain object in memory, or its call is refused by name.

ASPEN_ACTOR_CLASSES=1000 gives the full size.
"""

import dataclasses
import logging
import os
import sys
import types
from collections import Counter
from typing import Any

import aspen
import pytest
from actor_classes import PRELUDE, Source

pydantic = pytest.importorskip("pydantic")

CLASSES = int(os.environ.get("ASPEN_ACTOR_CLASSES", "60"))
CALLS = 10


def described(value: Any) -> Any:
    if isinstance(value, pydantic.BaseModel):
        return type(value).__name__, vars(value), value.__pydantic_private__
    if dataclasses.is_dataclass(value):
        return repr(value)
    return ("set", sorted(value)) if isinstance(value, set) else value


def show(actor: object, names: list[str]) -> str:
    return ascii({name: described(getattr(actor, name, "absent")) for name in names})


def define(text: str, name: str, monkeypatch: pytest.MonkeyPatch) -> Any:
    """In a module of its own, so that it shares no default with another definition."""
    module = types.ModuleType(name)
    monkeypatch.setitem(sys.modules, name, module)
    vars(module)["show"] = show
    exec(PRELUDE + text, vars(module))
    return module.Actor


def check_class(node: aspen.Node, seed: int, counts: Counter[str], monkeypatch: pytest.MonkeyPatch) -> None:
    source = Source(seed)
    text, kind = source.text(), f"kind{seed}"
    expected = define(text, f"memory{seed}", monkeypatch)()
    fresh = expected.show()
    actor, history, is_odd = node.actors.get(kind, "ada"), [], set()
    for host in range(2):
        cls = define(text, f"host{host}_{seed}", monkeypatch)
        with node.actors.register(aspen.actor(kind, lossy_values="refuse")(cls)):
            for _ in range(CALLS // 2):
                field, statement, is_kept = source.statement()
                history.append(statement)
                story = "\n".join([f"seed {seed}", text, *history])
                try:
                    actor.run(statement)
                except aspen.RemoteError as error:
                    if field.name not in is_odd:  # after a value of another type, the statement itself may raise
                        assert not is_kept and field.name in str(error), f"{story}\n{error}"
                    counts["refused"] += 1
                else:
                    expected.run(statement)
                    counts["kept"] += 1
                    is_odd |= set() if is_kept else {field.name}
                assert actor.show() == expected.show(), story
            assert node.actors.get(kind, f"other{host}").show() == fresh, story


def test_random_classes(embedded: aspen.Node, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(logging.getLogger("aspen"), "disabled", True)
    counts: Counter[str] = Counter()
    failures = []
    for seed in range(CLASSES):
        try:
            check_class(embedded, seed, counts, monkeypatch)
        except (AssertionError, aspen.RemoteError) as error:
            failures.append(f"seed {seed}: {error}")
    print(f"{CLASSES} classes, {len(failures)} failed; calls: {dict(counts)}")
    assert not failures, "\n\n".join(failures[:5])
    assert counts["kept"] > 2 * counts["refused"] > 0
