"""Every language calls, and publishes to, every language, in separate processes. The cases are in echo_sum.json.

A program serves cross_lang_echo_sum, subscribes to "matrix/ITS_ID" and prints its id. Then it runs commands, one per
line with tab-separated fields, and ends the output of each with "= OK" or "= CODE STATUS APPLIED MESSAGE".

    SHAPE PROVIDER METHOD TIMEOUT_MS JSON...   calls with the header tenant=größe, and prints each reply
    publish CHANNEL HEX
    receive                                    prints the next message as ["PUBLISHER", "HEX"]

A duplex call waits for each reply before it sends more. The shape "cancel" is a unary call that the next line cancels.
"""

import json
import os
import subprocess
import threading
from pathlib import Path

import pytest
from running.demo_support import ASPEN

FIXTURE = json.loads(Path(__file__).with_name("echo_sum.json").read_text(encoding="utf-8"))
PROGRAMS = {
    "c": ("c", "echo_sum"),
    "cpp": ("cpp", "echo_sum"),
    "python": ("python", "echo_sum"),
    "asyncio": ("python", "echo_sum_aio"),
    "node": ("node", "echo_sum"),
    "go": ("go", "echo_sum"),
}
WAIT = 60


class Peer:
    def __init__(self, process):
        self.process = process
        self.id = self.read()

    def write(self, *fields):
        print(*fields, sep="\t", file=self.process.stdin, flush=True)

    def read(self, seconds=WAIT):
        watchdog = threading.Timer(seconds, self.process.kill)
        watchdog.start()
        line = self.process.stdout.readline()
        watchdog.cancel()
        assert line, f"{self.process.args} exited or hung"
        return line.rstrip("\n")

    def result(self):
        values = []
        while not (line := self.read()).startswith("= "):
            values.append(json.loads(line))
        return values, line[2:]


def start_all(programs):
    processes = {language: programs.start(*program) for language, program in PROGRAMS.items()}
    return {language: Peer(process) for language, process in processes.items()}


@pytest.fixture(scope="module")
def servers(programs):
    return start_all(programs)


@pytest.fixture(scope="module")
def clients(programs, servers):
    return start_all(programs)


@pytest.fixture(params=PROGRAMS)
def server(request, servers):
    return servers[request.param]


@pytest.mark.parametrize("case", FIXTURE["calls"], ids=lambda case: case["name"])
def test_calls(server, clients, case):
    bodies = [json.dumps(body, ensure_ascii=False) for body in case["send"]]
    for client in clients.values():
        client.write(case["shape"], server.id, case["method"], case.get("timeout_ms", 2000 * WAIT), *bodies)
        if case["shape"] == "cancel":
            assert server.read() == "started"
            client.write("now")
            assert server.read() == "cancelled"
    results = {language: client.result() for language, client in clients.items()}
    for language, (replies, outcome) in results.items():
        expected = case.get("error", {"code": "OK"})
        assert (replies, outcome.split()[0]) == (case["receive"], expected["code"]), (language, outcome)
        if outcome != "OK":
            _, status, applied, message = outcome.split(" ", 3)
            assert (int(status), applied) == (expected.get("status", 0), expected.get("applied", applied)), language
            assert expected.get("message", "") in message, language


def test_the_handler_sees_the_caller_its_headers_and_its_deadline(server, clients):
    for language, client in clients.items():
        client.write("unary", server.id, "context", 1_000_000, "null")
        assert client.result() == ([[client.id, "größe", pytest.approx(1000, abs=WAIT)]], "OK"), language


def test_publishing(server, clients):
    for language, client in clients.items():
        for data in FIXTURE["messages_hex"]:
            client.write("publish", f"matrix/{server.id}", data)
            assert client.result() == ([], "OK"), language
            server.write("receive")
            assert server.result() == ([[client.id, data]], "OK"), language


def test_the_command_as_a_client(cluster, servers):
    def call(method, *options, **streams):
        target = [f"cross_lang_echo_sum.{method}", "--provider", servers["go"].id]
        command = [ASPEN, "call", *target, *options, "--ticket", cluster.ticket, "-o", "json"]
        done = subprocess.run(command, capture_output=True, encoding="utf-8", timeout=WAIT, **streams)
        return json.loads(done.stderr)["error"] if done.returncode else list(map(json.loads, done.stdout.splitlines()))

    lines = '\ufeff{"text": "a", "numbers": [1]}\r\n\r\n{"text": "b", "numbers": [2]}'
    assert call("total", "--stream-input", input=lines) == [{"echo": "ab", "sum": 3}]
    assert [part["sum"] for part in call("each", "--stream-input", "--stream", input=lines)] == [1, 2]
    assert "line 3" in call("total", "--stream-input", input=lines + "x")["message"]
    assert "raw bytes" in call("total", "--stream-input", "--raw", input="x")["message"]
    assert call("context", "-H", "tenant: a=b")[0][1] == "a=b"
    assert call("fail", "404", "--attempts", "3")["status"] == 404
    assert "idempotency key" in call("context", "--hedge-after", "5ms")["message"]
    silent, writer = os.pipe()
    with open(silent) as stdin, open(writer, "w"):
        assert call("echo_sum", "--stream-input", stdin=stdin)["code"] == "BAD_REQUEST"
