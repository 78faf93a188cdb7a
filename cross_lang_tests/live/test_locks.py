"""Locks whose holders, and whose cluster's leader, are killed and paused."""

import json
import signal
import subprocess
import time

import pytest
from conftest import interrupt
from running.demo_support import ASPEN

LANGUAGES = ["python", "node", "go"]


@pytest.fixture
def aspen(programs):
    def start(*arguments):
        pipes = dict.fromkeys(["stdin", "stdout", "stderr"], subprocess.PIPE)
        process = subprocess.Popen([ASPEN, *arguments], env=programs.environment, text=True, **pipes)
        programs.started.append(process)
        return process

    return start


def finish(process):
    output = "".join(process.communicate(timeout=30))
    return process.returncode, output


def advance(holder, lines=1):
    holder.stdin.write("\n" * lines)
    holder.stdin.flush()


def answer(process):
    return process.stdout.readline().strip()


def test_fenced_counters_are_exact(programs, aspen):
    """Each language's holder is killed on one counter and paused on another, while the others contend."""
    rounds = 10
    counters = {
        (f"{victim}-{fault.name}", victim, fault): {}
        for victim in LANGUAGES
        for fault in (signal.SIGKILL, signal.SIGSTOP)
    }
    for (name, _, _), holders in counters.items():
        holders.update({language: programs.start(language, "holder", name) for language in LANGUAGES})
    stale = {}
    for (name, victim, fault), holders in counters.items():
        advance(holders[victim])
        stale[name] = int(answer(holders[victim]))
        interrupt(holders[victim], fault)
        for language in set(LANGUAGES) - {victim}:
            advance(holders[language], 2 * rounds)

    for (name, victim, fault), holders in counters.items():
        tokens = set()
        for language in set(LANGUAGES) - {victim}:
            lines = holders[language].communicate(timeout=60)[0].split()
            assert lines[1::2] == ["written"] * rounds
            tokens.update(map(int, lines[::2]))
        assert len(tokens) == 2 * rounds
        assert min(tokens) > stale[name]
        total = 2 * rounds
        if fault == signal.SIGSTOP:
            holders[victim].send_signal(signal.SIGCONT)
            refused, token, written = holders[victim].communicate("\n" * 3, timeout=60)[0].split()
            assert (refused, written) == ("fenced", "written")
            assert int(token) > max(tokens)
            total += 1
        assert finish(aspen("kv", "get", name)) == (0, str(total))


def test_the_command_runs_with_the_token(aspen):
    script = '"$0" kv put out "$1" --fence "$ASPEN_FENCE" >/dev/null; echo $ASPEN_LOCK_TOKEN; read line; exit 7'
    holder = aspen("lock", "job", "--", "sh", "-c", script, ASPEN, "[a, b]", "--help")
    token = int(answer(holder))
    assert finish(aspen("lock", "job", "--try", "--", "true"))[0] == 3
    assert "DEADLINE_EXCEEDED" in finish(aspen("lock", "job", "--timeout", "200ms", "--", "true"))[1]
    assert finish(holder) == (7, "")
    assert "FENCED" in finish(aspen("kv", "del", "out", "--fence", f"job:{token}"))[1]
    assert finish(aspen("kv", "get", "out")) == (0, "[a, b]")
    assert "cannot run" in finish(aspen("lock", "job", "--", "/no/such/program"))[1]
    assert finish(aspen("lock", "job", "other", "--", "true"))[0] == 2


def test_the_command_and_its_children_end_with_the_lock(aspen):
    stubborn = ["--ttl", "1s", "--grace", "50ms", "--", "sh", "-c", "trap '' TERM; sleep 100 & echo ready; wait"]
    paused, killed = aspen("lock", "paused", *stubborn), aspen("lock", "killed", *stubborn)
    assert answer(paused) == answer(killed) == "ready"
    interrupt(paused, signal.SIGSTOP)
    killed.kill()
    assert finish(aspen("lock", "paused", "--", "true")) == (0, "")
    paused.send_signal(signal.SIGCONT)
    code, output = finish(paused)  # the pipes end only when `sleep` has
    assert code == 1
    assert "was lost" in output
    assert finish(killed) == (-signal.SIGKILL, "")


def test_elect(aspen):
    assert finish(aspen("elect", "cron"))[0] == 3
    observer, first = aspen("elect", "cron", "--observe"), aspen("elect", "cron", "a")
    assert answer(observer) == "a"
    leader = json.loads(finish(aspen("elect", "cron", "-o", "json"))[1])
    assert (leader["token"], leader["value"]) == (int(answer(first)), "a")
    second = aspen("elect", "cron", "b", "--", "echo", "leading")
    first.terminate()
    assert finish(second) == (0, "leading\n")
    assert answer(observer) == "b"
    observer.terminate()
    assert finish(first) == finish(observer) == (0, "")


def test_a_stalled_leader_cannot_expire_a_lock_renewed_with_its_successor(cluster, aspen):
    ttl = 6
    holder = aspen("lock", "stall", "--ttl", str(ttl), "--", "sh", "-c", "echo $ASPEN_FENCE; cat")
    fence = answer(holder)
    leader_id = cluster.status()["leader"]
    leader = next(node.process for node in cluster.nodes if node.id == leader_id)
    interrupt(leader, signal.SIGSTOP)
    time.sleep(ttl + 0.5)
    leader.send_signal(signal.SIGCONT)
    cluster.wait_until_whole()
    assert finish(aspen("kv", "put", "stall", "x", "--fence", fence))[0] == 0
    assert finish(holder) == (0, "")
