"""Health, diagnostics and metrics."""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from typing import Literal

from .. import _native
from .._base._calls import Call, to_text
from .._base._durations import Duration, to_nanoseconds
from .._base._lifetime import NodeBase

HealthState = Literal["healthy", "degraded", "unhealthy"]
Verdict = Literal["ok", "warning", "failure"]

_STATES: tuple[HealthState, ...] = ("healthy", "degraded", "unhealthy")
_VERDICTS: tuple[Verdict, ...] = ("ok", "warning", "failure")


@dataclass(frozen=True, slots=True)
class Health:
    """The health of the cluster. It is true unless the state is "unhealthy"."""

    state: HealthState
    problems: list[str]
    """The cause of an unhealthy state comes first."""

    def __bool__(self) -> bool:
        return self.state != "unhealthy"


@dataclass(frozen=True, slots=True)
class Finding:
    """A result of a diagnostic check."""

    check: str
    verdict: Verdict
    node: str
    """The member concerned, or empty."""
    detail: str
    remedy: str


def health(node: NodeBase, timeout: Duration | None) -> Call[Health]:
    def read(op: _native.Op) -> Health:
        state, problems = _native.read_health(op)
        return Health(_STATES[state], problems)

    return Call(partial(_native.health_check, node._native, to_nanoseconds(timeout)), read)


def check_ready(node: NodeBase, timeout: Duration | None) -> Call[None]:
    return Call(partial(_native.health_ready, node._native, to_nanoseconds(timeout)), lambda op: None)


def diagnose(node: NodeBase, timeout: Duration | None) -> Call[list[Finding]]:
    def read(op: _native.Op) -> list[Finding]:
        return [Finding(check, _VERDICTS[verdict], *rest) for check, verdict, *rest in _native.read_finding_list(op)]

    return Call(partial(_native.health_diagnose, node._native, to_nanoseconds(timeout)), read)


def metrics(node: NodeBase, of: str, timeout: Duration | None) -> Call[str]:
    submit = partial(_native.metrics_text, node._native, to_text(of, "of"), to_nanoseconds(timeout))
    return Call(submit, lambda op: op.reply().decode())
