"""Signed daemons in real processes, judged by `aspen daemon verify` without a ticket."""

import base64
import json
import signal
import subprocess

import aspen
import pytest
from conftest import interrupt
from running.demo_support import ASPEN
from test_daemons import WAIT, command, host


def verify(lines, network, *flags, encoding="utf-8"):
    arguments = [ASPEN, "daemon", "verify", "-", "--network", network, "-o", "json", *flags]
    text = "\r\n".join(map(json.dumps, lines)).encode(encoding)
    done = subprocess.run(arguments, input=text, capture_output=True, check=False)
    return json.loads(done.stdout)["daemons"] if done.returncode == 0 else json.loads(done.stderr)["error"]["message"]


def as_line(message):
    encoded = {f"{name}_base64": base64.b64encode(getattr(message, name)).decode() for name in ("cause", "data")}
    return {"channel": message.channel, "data": message.data.decode(), **encoded}


@pytest.fixture(scope="module")
def node(cluster):
    with aspen.connect(cluster.ticket) as connected:
        yield connected


def test_a_history_verifies_after_three_languages_a_kill_and_a_fork(cluster, programs, node):
    hosts = [host(programs, "signed", language) for language in ("python", "node", "go")]
    network = node.status().network_id
    tape = node.daemons.spawn("signed", "books/main", on=hosts[0].id, timeout=WAIT)
    identity = tape.info().identity
    outputs = []
    with node.subscribe("books/>") as sizes:
        for target in hosts:
            tape.migrate(target.id, timeout=WAIT)
            tape.call("a", timeout=WAIT)
            outputs.append(sizes.next(timeout=WAIT))
        tape.send("b", timeout=WAIT)
        interrupt(hosts[-1], signal.SIGKILL)
        tape.call("c", timeout=WAIT)
        outputs += [sizes.next(timeout=WAIT) for _ in range(2)]
        fork = node.daemons.spawn("signed", "books/fork", parent="books/main", timeout=WAIT)
        assert fork.call("d", timeout=WAIT) == b"6"
        outputs.append(sizes.next(timeout=WAIT))

    links = node.daemons.verify_history(outputs, [tape.certificate(), fork.certificate()], network=network)
    assert [link.host for link in links[:3]] == [process.id for process in hosts]
    assert [link.identity for link in links] == [identity] * 5 + [fork.info().identity]

    certificates = [json.loads(command(cluster, "certificate", one.name)) for one in (tape, fork)]
    a, b, *rest = [*map(as_line, outputs), *certificates]
    for encoding in ("utf-8", "utf-16"):
        rows = verify([a, b, *rest], network, encoding=encoding)
        assert [(row["outputs"], row["forked_from"], row["forked_at"]) for row in rows] == [
            (1, identity, 5),
            (5, None, None),
        ]
    assert "missing before output 1" in verify([a, *rest], network)
    assert "output 1 was changed" in verify([a, b | {"data": "9"}, *rest], network)
    assert "output 1 was changed" in verify([a, b | {"channel": "other"}, *rest], network)
    assert "line 2" in verify([a, [], *rest], network)
    assert "another network" in verify([a, b, *rest], node.id)


def test_what_sub_prints_verifies(cluster, programs, node):
    host(programs, "signed-clock")
    clock = node.daemons.spawn("signed-clock", "clock", timeout=WAIT)
    clock.call("tick", timeout=WAIT)
    arguments = [ASPEN, "sub", "clock", "--count", "3", "-o", "json", "--ticket", cluster.ticket]
    text = subprocess.check_output(arguments, timeout=WAIT) + command(cluster, "certificate", "clock")
    clock.stop()
    [row] = verify(map(json.loads, text.splitlines()), node.status().network_id, "--partial")
    assert row["outputs"] == 3
