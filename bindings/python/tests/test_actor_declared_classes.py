"""With the 0.5 defaults, a random actor class behaves like the same object in memory, or is refused by name.

ASPEN_ACTOR_CLASSES=1000 gives the full size.
"""

import logging
import os
from collections import Counter
from pathlib import Path
from typing import Any

import pytest
from actor_classes import PRELUDE
from declared_classes import IMPORTS, DeclaredSource
from test_actor_classes import CALLS, define

import aspen

pytest.importorskip("attrs")

CLASSES = int(os.environ.get("ASPEN_ACTOR_CLASSES", "30"))


def check_calls(source: DeclaredSource, actor: Any, expected: Any, story: list[str], counts: Counter[str]) -> None:
    for _ in range(CALLS // 2):
        field, statement, is_kept = source.statement()
        story.append(statement)
        try:
            actor.run(statement)
        except aspen.RemoteError as error:
            if any(name in str(error) for name in source.faults):
                raise
            if "# odd" not in story:  # after a value of another type, the statement itself may raise
                assert not is_kept and field.name in str(error), str(error)
            counts["refused calls"] += 1
        else:
            expected.run(statement)
            counts["kept calls"] += 1
            story += [] if is_kept else ["# odd"]
        assert actor.show() == expected.show()


def check_class(node: aspen.Node, seed: int, counts: Counter[str], monkeypatch: pytest.MonkeyPatch) -> None:
    source, kind = DeclaredSource(seed), f"kind{seed}"
    text, story = IMPORTS.removeprefix(PRELUDE) + source.text(), [f"seed {seed}", source.text()]
    expected = define(text, f"memory{seed}", monkeypatch)()
    getattr(expected, "on_load", lambda: None)()
    fresh = expected.show()
    try:
        for host in range(2):
            with node.actors.register(aspen.actor(kind)(define(text, f"host{host}_{seed}", monkeypatch))):
                check_calls(source, node.actors.get(kind, "ada"), expected, story, counts)
                assert node.actors.get(kind, f"other{host}").show() == fresh
    except (TypeError, aspen.RemoteError) as error:
        assert any(name in str(error) for name in source.faults), "\n".join([*story, str(error)])
        counts["refused classes"] += 1
    except AssertionError as error:
        raise AssertionError("\n".join([*story, str(error)])) from None
    else:
        counts["equal classes"] += 1


def test_random_classes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(logging.getLogger("aspen"), "disabled", True)
    counts: Counter[str] = Counter()
    failures = []
    with aspen.open(tmp_path, defaults="0.5") as node:
        for seed in range(CLASSES):
            try:
                check_class(node, seed, counts, monkeypatch)
            except AssertionError as error:
                failures.append(str(error))
    print(f"{len(failures)} failed; {dict(counts)}")
    assert not failures, "\n\n".join(failures[:5])
    assert counts["equal classes"] > 2 * counts["refused classes"] > 0
    assert counts["kept calls"] > 2 * counts["refused calls"] > 0
