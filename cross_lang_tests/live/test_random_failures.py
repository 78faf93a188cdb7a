"""Seeded workflows that fail, in every language and with the 0.4 defaults: they do what they do in memory.

All runs begin on a good release, and go on with a broken one when they have reached their first signal. Then the
release is rolled back. ASPEN_WORKFLOW_SEED gives the first seed.
"""

import contextlib
import random
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor

import aspen
import pytest
import random_failures
import random_workflows
from test_random_workflows import FIRST_SEED, LANGUAGES, WAIT, Interpreter

QUICK_PROGRAMS = 24
BATCH = 250
RUNS_AT_ONCE = 50
ENDED = "succeeded", "failed", "cancelled"

remote = defaultdict(list)  # the labels of children and calls, by seed
mended = set()


def answer(label):
    remote[label.partition(".")[0]].append(label)
    if label.endswith(("!", "?")) and label not in mended:
        raise aspen.PermanentError(label)
    return label


@aspen.actor("ledger")
class Ledger:
    def add(self, label):
        return answer(label)


@pytest.fixture(scope="module")
def node(cluster):
    with aspen.connect(cluster.ticket) as connected, connected.jobs.worker("echo", answer, 8):
        connected.actors.register(Ledger)
        yield connected


class Operator:
    """Does to one run what its model says."""

    def __init__(self, node, kind, seed):
        self.seed, self.chance = seed, random.Random(seed)
        self.program = random_failures.generate(seed)
        self.model = random_failures.run_in_memory(self.program)
        if self.model.signals and self.chance.random() < 0.3:
            self.model = random_failures.run_in_memory(self.program, self.chance.choice(self.model.signals))
        self.outages, self.sent, self.late = list(self.model.mended), set(), []
        self.has_paused = False
        self.job = node.jobs.submit(kind, self.program, backoff=0.01, timeout=WAIT)

    def advance(self, signals, resumes=False):
        """Until the run has ended or paused, or waits when `signals` have been sent."""
        deadline = time.monotonic() + WAIT
        while time.monotonic() < deadline:
            waits = [wait.name for wait in self.job.waits() if wait.kind == "signal" and wait.until is None]
            info = self.job.info()
            if info.state == "failed" and self.outages:
                mended.add(self.outages.pop(0))
                self.job.retry()
            elif info.error.startswith("paused") and resumes:
                with contextlib.suppress(aspen.InvalidArgument):  # it has just gone on by itself
                    self.job.retry()
            elif info.state in ENDED or info.error.startswith("paused"):
                self.has_paused = self.has_paused or info.state not in ENDED
                return
            elif info.state == "delayed" and waits and waits[0] not in self.sent:
                if not signals:
                    return
                signals -= 1
                self.sent.add(waits[0])
                self.answer(waits[0], resumes)
            else:
                time.sleep(0.1)
        raise TimeoutError(f"seed {self.seed}: {info}")

    def answer(self, name, sends_late_signals):
        if name == self.model.cancel_at:
            self.job.cancel()
            return
        self.job.signal(name, name)
        for _ in range(3 * sends_late_signals):
            time.sleep(self.chance.random() * 0.02)
            try:
                self.job.signal("late", len(self.late))
            except aspen.InvalidArgument as error:
                if error.reason != "signals_closed":
                    raise
                return
            self.late.append(len(self.late))

    def check(self, steps):
        model, info = self.model, self.job.info()
        expected = model.value and [*model.value[:-1], self.late]
        value = self.job.result() if info.state == "succeeded" else None
        found = info.state, value, steps, remote.pop(f"f{self.seed}", [])
        assert found == (model.state, expected, model.steps, model.remote), f"seed {self.seed}: {self.program}\n{info}"


def run_batch(node, programs, language, seeds):
    kind, effects, operators = f"{language}-failing-{seeds[0]}", defaultdict(random_workflows.Effects), []
    mended.clear()
    phases = ("good", 0), ("broken", 1), ("rolled back", 1000)
    with ThreadPoolExecutor(RUNS_AT_ONCE) as pool:
        for release, signals in phases:
            variables = {"ASPEN_DEFAULTS": "0.4", "RELEASE": release}
            leaving = release == "rolled back" and seeds[0] // BATCH % 2 == 1
            interpreter = Interpreter(programs, language, kind, leaving, effects, **variables)
            operators = operators or list(pool.map(lambda seed: Operator(node, kind, seed), seeds))
            list(pool.map(Operator.advance, operators, *([one] * len(seeds) for one in (signals, signals > 1))))
            interpreter.kill()
    for operator in operators:
        operator.check(effects[operator.job.id].order)
    return operators


@pytest.mark.parametrize("language", LANGUAGES)
def test_a_sample_of_programs(node, programs, language):
    operators = run_batch(node, programs, language, range(FIRST_SEED, FIRST_SEED + QUICK_PROGRAMS))
    assert any(operator.has_paused for operator in operators)
    assert {operator.model.state for operator in operators} == set(ENDED)


@pytest.mark.long
@pytest.mark.parametrize("language", LANGUAGES)
def test_all_programs(node, programs, language):
    seeds = range(FIRST_SEED, FIRST_SEED + LANGUAGES[language])
    for first in range(0, len(seeds), BATCH):
        run_batch(node, programs, language, seeds[first : first + BATCH])
