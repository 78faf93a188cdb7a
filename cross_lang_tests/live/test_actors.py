"""Actors in real processes that are cordoned and killed, and the command."""

import json
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import aspen
from running.demo_support import ASPEN

WAIT = 90


def test_every_reply_is_stored_once_through_a_cordon_and_a_kill(cluster: Any, programs: Any) -> None:
    def command(*words: str) -> Any:
        arguments = [ASPEN, *words, "--ticket", cluster.ticket, "--timeout", f"{WAIT}s", "-o", "json"]
        return json.loads(subprocess.run(arguments, stdout=subprocess.PIPE, check=True).stdout)

    started = [programs.start("python", "actor_host") for _ in range(3)]
    hosts = {process.stdout.readline().strip(): process for process in started}
    rolls = [command("actor", "call", "dice", "d", "roll")]
    done = threading.Event()
    with aspen.connect(cluster.ticket) as node, ThreadPoolExecutor() as pool:

        def roll() -> None:
            while not done.is_set():
                rolls.append(node.actors.call("dice", "d", "roll", timeout=WAIT))
                time.sleep(0.005)  # the state has a limit

        def wait_for_move(old: str) -> str:
            deadline = time.monotonic() + WAIT
            while (new := node.actors.info("dice", "d").host) == old:
                assert time.monotonic() < deadline
                time.sleep(0.05)
            rolls.append(node.actors.call("dice", "d", "roll", timeout=WAIT))
            return new

        callers = [pool.submit(roll) for _ in range(4)]
        try:
            first = node.actors.info("dice", "d").host
            command("cordon", first)
            second = wait_for_move(first)
            hosts[second].kill()
            wait_for_move(second)
        finally:
            done.set()
        for caller in callers:
            caller.result()
    assert sorted(json.loads(command("actor", "info", "dice", "d")["state"])["rolls"]) == sorted(rolls)
    command("actor", "delete", "dice", "d")
    assert command("actor", "list") == {"actors": []}


def test_the_command_settles_dead_letters_and_repairs_a_state(cluster: Any) -> None:
    def command(*words: str, status: int = 0) -> Any:
        done = subprocess.run([ASPEN, "actor", *words, "--ticket", cluster.ticket, "-o", "json"], capture_output=True)
        assert (done.returncode == 0) == (status == 0), done
        return json.loads(done.stdout) if done.stdout else done.stderr.decode()

    @aspen.actor("till")
    class Till:
        def __init__(self):
            self.cents = None

        def forward(self, to, cents):
            aspen.current_actor().tell("till", to, "add", [cents])

        def add(self, cents):
            self.cents += cents
            return self.cents

    with aspen.connect(cluster.ticket) as node:
        node.actors.register(Till)
        for to, cents in ("a", 1), ("a", 2), ("b", 4), ("b", 8):
            node.actors.get(Till, to).forward(to, cents)
        deadline = time.monotonic() + WAIT
        while len(letters := command("dead", "till")["dead_letters"]) < 4:
            assert time.monotonic() < deadline
        assert [one["arguments"] for one in letters] == ["[1]", "[2]", "[4]", "[8]"]
        assert "not" in command("set-state", "till", "a", "{cents: 0}", status=1)
        command("set-state", "till", "a", '{"cents": 0}')
        assert command("retry", "till", status=1) == {"retried": 2, "left": 2}
        assert command("discard", "till", letters[2]["name"]) == {"discarded": 1, "left": 0}
        assert command("discard", "till", "b") == {"discarded": 1, "left": 0}
        assert "no dead letter" in command("retry", "till", "b", status=1)
        assert [command("call", "till", "a", "add", "[1]", "--idempotency-key", "k") for _ in range(2)] == [4, 4]
