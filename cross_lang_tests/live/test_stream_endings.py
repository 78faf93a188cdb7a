"""Every language follows fixtures/endings.json, and an abandoned read takes nothing.

A program `streams` prints a line when it is ready, and then one for each command:

    open KIND NAME   opens a stream, with the 0.5 defaults. A take or a lock has nothing to open, and each read is one
    read TIMEOUT     reads an item; TIMEOUT is none, short, zero, negative or largest. A watch reads a batch
    loop             takes an item as a loop does
    do ACTION        close or drain
    during ACTION    close, drain, close-node or cancel, from another thread or task while a loop waits
    abandon N SEED   reads N items, and gives up its reads at random moments, in each way that the language has

A read prints its item, "end", or the code of its error. Items are the numbers from 1; a lock's is 1.
The test itself runs the steps `feed N`, `poll` (`read zero` until that gives an item) and `during feed`.
"""

import itertools
import json
import os
import queue
import random
import subprocess
import time

import pytest
from conftest import BUILD, ROOT, SOURCES, WORK, command
from test_matrix import WAIT, Peer

TABLE = json.loads((ROOT / "cross_lang_tests/fixtures/endings.json").read_text())
PROGRAMS = {
    "c": ("c", "streams"),
    "cpp": ("cpp", "streams"),
    "python": ("python", "streams"),
    "asyncio": ("python", "streams_aio"),
    "node": ("node", "streams"),
    "go": ("go", "streams"),
}
NAMES = (f"stream{number}" for number in itertools.count())
ABANDONED_KINDS = [kind for kind in TABLE["kinds"] if kind != "lock"]
SEED = int(os.environ.get("ASPEN_SEED", "1"))


def can_be_written(language, kind, ending):
    return not any(
        language in row["languages"] and kind in row["kinds"] and ending in row["endings"]
        for row in TABLE["cannot_be_written"]
    )


def steps_of(kind, ending):
    row = TABLE["endings"][ending]
    return row.get(kind) or row.get(TABLE["kinds"][kind]) or row.get("all")


class Feeder:
    """Makes the items of the streams."""

    def __init__(self, node):
        self.node, self.parts, self.locks = node, {}, {}
        self.service = node.serve("feeder", {"parts": self.send_parts})

    def send_parts(self, name):
        yield from iter(self.parts[name].get, None)

    def prepare(self, kind):
        name = next(NAMES)
        self.parts[name] = queue.SimpleQueue()
        if kind == "lock":
            self.locks[name] = self.node.lock(name)
        return name

    def feed(self, kind, name, number):
        item = str(number).encode()
        if kind in ("subscription", "group"):
            self.node.publish(name, item)
        elif kind == "log":
            self.node.event_log(name).append(item)
        elif kind == "collection":
            self.node.map(name).put(item, item)
        elif kind == "watch":
            self.node.kv.put(f"{name}/key", item)
        elif kind == "call":
            self.parts[name].put(item)
        elif kind == "take":
            self.node.queue(name).put(item)
        else:
            self.locks.pop(name).release()

    def finish(self, name):
        self.parts[name].put(None)


@pytest.fixture(scope="module")
def feeder(cluster):
    import aspen

    with aspen.connect(cluster.ticket, defaults="0.5") as node:
        feeder = Feeder(node)
        yield feeder
        for name in feeder.parts:
            feeder.finish(name)


def ask(peer, *fields):
    peer.write(*fields)
    return peer.read()


def run_step(peer, feeder, kind, name, step):
    verb, *arguments = step.split()
    if verb == "feed":
        for number in range(1, int(arguments[0]) + 1):
            feeder.feed(kind, name, number)
        feeder.node.flush()
        return "ok"
    if verb == "poll":
        deadline = time.monotonic() + WAIT
        while (outcome := ask(peer, "read", "zero")) == "DEADLINE_EXCEEDED" and time.monotonic() < deadline:
            time.sleep(0.01)
        return outcome
    if step == "during feed":
        peer.write("read", "largest")
        time.sleep(0.02)
        feeder.feed(kind, name, 1)
        return peer.read()
    return ask(peer, verb, *arguments)


def differences_from_table(peer, feeder, language):
    found = {}
    for kind, ending in itertools.product(TABLE["kinds"], TABLE["endings"]):
        if (steps := steps_of(kind, ending)) is None or not can_be_written(language, kind, ending):
            continue
        name = feeder.prepare(kind)
        assert ask(peer, "open", kind, name) == "ok"
        for step, *expected in steps:
            if [outcome := run_step(peer, feeder, kind, name, step)] != (expected or ["ok"]):
                found[f"{kind}, {ending}"] = f"`{step}` gave {outcome}, not {expected}"
                break
        feeder.finish(name)
    return found


def check_abandoned_reads(peer, feeder, language, count, seed):
    for kind in filter(lambda kind: can_be_written(language, kind, "abandoned reads"), ABANDONED_KINDS):
        name, pauses = feeder.prepare(kind), random.Random(seed)
        assert ask(peer, "open", kind, name) == "ok"
        peer.write("abandon", count, seed)
        for number in range(1, count + 1):
            feeder.feed(kind, name, number)
            time.sleep(pauses.choice([0, 0.001, 0.003]))
        # Few reads wait long enough for a take, so the reader is far behind the feeder.
        items, expected = peer.read(WAIT + count / 5).split(), [str(number) for number in range(1, count + 1)]
        feeder.finish(name)
        # A queue promises no order for an item that was given back.
        assert (sorted(items) == sorted(expected)) if kind == "take" else items == expected, (kind, seed)


def start(programs, language):
    return Peer(programs.start(*PROGRAMS[language]))


@pytest.mark.parametrize("language", PROGRAMS)
def test_table(programs, feeder, language):
    assert differences_from_table(start(programs, language), feeder, language) == {}


@pytest.mark.parametrize("language", PROGRAMS)
@pytest.mark.parametrize("count", [25, pytest.param(1500, marks=pytest.mark.long)])
def test_abandoned_reads_take_nothing(programs, feeder, language, count):
    check_abandoned_reads(start(programs, language), feeder, language, count, SEED)


def sanitized(language):
    """The engine is instrumented too once `make asan` has built it."""
    folders = ROOT / "build/asan/lib", f"{BUILD}/lib"
    libraries = next(path for path in folders if os.path.exists(f"{path}/libaspen.so"))
    program = f"{WORK}/streams-{language}-asan"
    source = ["-xc" if language == "c" else "-std=c++20", f"{SOURCES}/streams.{language}", f"-I{ROOT}/capi/include"]
    linking = [f"-L{libraries}", f"-Wl,-rpath,{libraries}", "-laspen", "-pthread", "-o", program]
    checks = ["-g", "-fsanitize=address,undefined,fuzzer-no-link", "-fno-sanitize-recover=all"]
    subprocess.run(["clang++-19", *checks, *source, *linking], check=True)
    return [program]


def under_valgrind(language):
    checks = ["--error-exitcode=9", "--leak-check=full"]
    checks += ["--errors-for-leak-kinds=definite", "--show-leak-kinds=definite"]
    return ["valgrind", "--quiet", "--fair-sched=yes", *checks, *command(language, "streams")]


@pytest.mark.long
@pytest.mark.parametrize("checked", [sanitized, under_valgrind])
@pytest.mark.parametrize("language", ["c", "cpp"])
def test_memory_is_clean(programs, feeder, language, checked):
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "encoding": "utf-8"}
    process = subprocess.Popen(checked(language), env=programs.environment, **pipes)
    programs.started.append(process)
    peer = Peer(process)
    assert differences_from_table(peer, feeder, language) == {}
    check_abandoned_reads(peer, feeder, language, 200, SEED)
    process.stdin.close()
    assert process.wait(WAIT) == 0


@pytest.mark.long
def test_coroutines_run_in_a_programs_own_loop(programs):
    program = f"{WORK}/loops-cpp"
    linking = [f"-L{BUILD}/lib", f"-Wl,-rpath,{BUILD}/lib", "-laspen", "-luv", "-pthread", "-o", program]
    subprocess.run(["c++", "-std=c++20", f"-I{ROOT}/capi/include", f"{SOURCES}/loops.cpp", *linking], check=True)
    for loop in ("epoll", "libuv", "asio"):
        assert subprocess.check_output([program, loop], env=programs.environment, timeout=WAIT) == b"500\n"
