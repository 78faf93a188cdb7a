"""Seeded concurrent workflows in every language: effects run once, branches get their own values, races keep winners.

ASPEN_WORKFLOW_SEED gives the first seed.
"""

import os
import random
import threading
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import aspen
import pytest
import random_workflows
from conftest import DEFAULT_INTERPRETERS, NODE, PYTHON

FIRST_SEED = int(os.environ.get("ASPEN_WORKFLOW_SEED", "1"))
LANGUAGES = {"asyncio": 1000, "node": 1000, "go": 1000, "python": 200, "cpp": 200}  # programs of a long test
MODES = "plain", "leaving", "crashing"
QUICK_PROGRAMS = 10
MIXED_PROGRAMS = 100
RUNS_AT_ONCE = 16
WAIT = 180


@aspen.actor("ledger")
class Ledger:
    def __init__(self):
        self.labels = []

    def add(self, label):
        self.labels.append(label)
        return label

    def read(self):
        return self.labels


@pytest.fixture(scope="module")
def node(cluster):
    with aspen.connect(cluster.ticket) as connected, connected.jobs.worker("echo", lambda label: label, 8):
        connected.actors.register(Ledger)
        yield connected


class Interpreter:
    """A worker process, and the effects that it and its predecessors have printed."""

    def __init__(self, programs, language, kind, leaving, effects, interpreter=None, **variables):
        environment = {**programs.environment, "ASPEN_REPLAY_ALWAYS": str(int(leaving)), **variables}
        arguments = (environment["ASPEN_TICKET"], kind, *(["asyncio"] if language == "asyncio" else []))
        source = "python" if language == "asyncio" else language
        options = {"interpreter": interpreter, "env": environment}
        self._launch = lambda: programs.start(source, "workflow_interpreter", *arguments, **options)
        self.effects = effects
        self.jobs = set()
        self.start()

    def start(self):
        self._process = self._launch()
        ready = threading.Event()
        self._reader = threading.Thread(target=self._read, args=(ready,))
        self._reader.start()
        assert ready.wait(WAIT)

    def _read(self, ready):
        for line in self._process.stdout:
            ready.set()
            if line.startswith("effect "):
                _, job, label, key, attempt = line.split()
                self.jobs.add(job)
                self.effects[job].steps[label].append((key, int(attempt)))
                self.effects[job].order.append((label, int(attempt)))

    def kill(self):
        assert self._process.poll() is None, "the worker has ended"
        self._process.kill()
        self._process.wait()
        self._reader.join()


def feed(job, label, count):
    """Signals and requests in turn. A handler in a branch that loses its race may never get them."""
    with suppress(aspen.InvalidArgument, aspen.Cancelled):
        for item in range(count):
            if item % 2:
                assert job.request(label, item, timeout=WAIT) == item + 1
            else:
                job.signal(label, item, timeout=WAIT)


def await_pause(job):
    deadline = time.monotonic() + WAIT
    while not (info := job.info()).error.startswith("paused"):
        assert not info.finished, f"{job.id} is {info.state} with a failed branch"
        assert time.monotonic() < deadline
        time.sleep(0.05)
    assert "a branch has failed" in info.error
    job.terminate()


def execute(node, kind, seed, explicit):
    program, chance = random_workflows.generate(seed, explicit), random.Random(seed)
    job = node.jobs.submit(kind, program, attempts_max=100, backoff=0.01, timeout=WAIT)
    parts = list(random_workflows.walk(program))
    names = [part[1] for part in parts if part[0] in ("signal", "select")]
    with ThreadPoolExecutor(len(parts)) as pool:
        feeds = [pool.submit(feed, job, *part[1:]) for part in parts if part[0] == "handler"]
        for name in chance.sample(names, len(names)):
            time.sleep(chance.random() * 0.05)
            try:
                job.signal(name, name, timeout=WAIT)
            except aspen.InvalidArgument:  # it has ended
                break
        value = await_pause(job) if random_workflows.pauses(program) else job.result(WAIT)
    for one in feeds:
        one.result()
    return program, job, value


def run_programs(node, programs, language, mode, count, defaults=""):
    kind, seeds = f"{language}-{mode}-{count}-{defaults}", range(FIRST_SEED, FIRST_SEED + count)
    effects_of = defaultdict(random_workflows.Effects)
    named = {"ASPEN_DEFAULTS": defaults} if defaults else {}
    interpreter = Interpreter(programs, language, kind, mode in ("leaving", "mixed"), effects_of, **named)
    default = DEFAULT_INTERPRETERS["node" if language == "node" else "python"]
    others = [Interpreter(programs, language, kind, True, effects_of, default)] if mode == "mixed" else []
    with ThreadPoolExecutor(RUNS_AT_ONCE) as pool:
        running = [pool.submit(execute, node, kind, seed, bool(defaults)) for seed in seeds]
        for progress in running[2 :: max(count // 5, 10)] if mode == "crashing" else ():
            progress.exception()
            interpreter.kill()
            interpreter.start()
        runs = [one.result() for one in running]
    for one in (interpreter, *others):
        one.kill()
    assert all(len(one.jobs & interpreter.jobs) >= count // 10 for one in others), "few runs have changed versions"
    for seed, (program, job, value) in zip(seeds, runs, strict=True):
        if random_workflows.pauses(program):
            continue
        effects = effects_of[job.id]
        effects.calls = node.actors.get(Ledger, job.id).read()
        children = [event.name for event in job.history() if event.kind == "child"]
        effects.children.update(node.jobs.get(child).info().payload for child in children)
        try:
            random_workflows.check(program, value, effects, mode == "crashing")
            assert mode == "crashing" or not job.failures()
        except AssertionError as error:
            error.add_note(f"seed {seed}: {program}\nvalue: {value}\nfailures: {job.failures()}")
            raise


@pytest.mark.parametrize("defaults", ["", "0.5"])
@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("language", LANGUAGES)
def test_a_sample_of_programs(node, programs, language, mode, defaults):
    run_programs(node, programs, language, mode, QUICK_PROGRAMS, defaults)


if {"python": PYTHON, "node": NODE} != DEFAULT_INTERPRETERS:  # under scripts/test_version

    @pytest.mark.parametrize("language", ["asyncio", "python", "node"])
    def test_two_versions_replay_each_others_histories(node, programs, language):
        """Their workers share the runs, and leave each run after every turn."""
        run_programs(node, programs, language, "mixed", MIXED_PROGRAMS)


@pytest.mark.long
@pytest.mark.parametrize("defaults", ["", "0.5"])
@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("language", LANGUAGES)
def test_all_programs(node, programs, language, mode, defaults):
    run_programs(node, programs, language, mode, LANGUAGES[language], defaults)
