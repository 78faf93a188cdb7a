"""An App in real processes: under `python -m aspen run`, uvicorn and gunicorn."""

import contextlib
import http.client
import os
import signal
import socket
import subprocess
import sys
import time

import aspen
import pytest
from support import WAIT, wait_until

SHOP = """
import asyncio, os, time
import aspen

app = aspen.App()

@app.method("shop.version")
async def version(_):
    return "first"

@app.job("pid")
def pid(_):
    return os.getpid()

@app.job("hold", concurrency=2)
def hold(key: str):
    app.store.kv.put(f"started/{key}", "")
    while key == "forever" or app.store.kv.get(key) is None:
        time.sleep(0.02)
    if key == "failing":
        raise OSError("Ctrl-C has ended a child process")
    return "finished"

@app.on_stop
def stopped():
    print("stop hook", flush=True)
"""

SIGNALLING = """
import signal, threading

@app.job("signal")
def signal_own_thread(_):
    signal.pthread_kill(threading.get_ident(), signal.SIGTERM)
"""

WEB = """
from shop import app
import aspen

def wsgi(environ, start_response):
    start_response("200 OK", [])
    if environ["PATH_INFO"] == "/start":
        try:
            app.start()
        except aspen.Unsupported as error:
            return [str(error).encode()]
    if environ["PATH_INFO"] == "/wait":
        with app.node.subscribe("gate") as gate, app.store.kv.watch("gate") as watch:
            app.store.kv.put("waiting/1", "")
            message = gate.next()
            app.store.kv.put("waiting/2", "")
            return [message.data + watch.next().events[0].entry.value]
    return [app.node.call("shop.version").encode()]

async def asgi(scope, receive, send):
    if scope["type"] == "lifespan":
        await receive()
        async with await aspen.aio.connect() as node, app.start(node):
            await send({"type": "lifespan.startup.complete"})
            await receive()
        return await send({"type": "lifespan.shutdown.complete"})
    await send({"type": "http.response.start", "status": 200})
    await send({"type": "http.response.body", "body": (await app.aio.call("shop.version")).encode()})
"""

GUNICORN_HOOKS = """
def post_worker_init(worker):
    from shop import app
    app.start()

def worker_exit(server, worker):
    from shop import app
    app.stop()
"""


class Process:
    def __init__(self, popen, log):
        self.popen, self._log = popen, log

    @property
    def output(self):
        return self._log.read_text()

    def says(self, text, times=1):
        wait_until(lambda: self.output.count(text) >= times or self.popen.poll() is not None)
        assert self.output.count(text) >= times, self.output


@pytest.fixture
def member(tmp_path):
    with aspen.found(tmp_path / ".member", "127.0.0.1:0") as node:
        yield node


@pytest.fixture
def python_m(tmp_path):
    """Starts `python -m` in a folder with the programs above, and kills its process group after the test."""
    (tmp_path / "shop.py").write_text(SHOP)
    (tmp_path / "web.py").write_text(WEB)
    started = []

    def start(*arguments, ticket="", descriptors=()):
        log = tmp_path / f"{len(started)}.log"
        with log.open("w") as file:
            popen = subprocess.Popen(
                [sys.executable, "-B", "-m", *arguments],
                cwd=tmp_path,
                env={**os.environ, "ASPEN_TICKET": ticket, "HOME": str(tmp_path), "XDG_RUNTIME_DIR": str(tmp_path)},
                stdout=file,
                stderr=file,
                pass_fds=descriptors,
                start_new_session=True,
            )
        started.append(Process(popen, log))
        return started[-1]

    yield start
    for process in started:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.popen.pid, signal.SIGKILL)
        process.popen.wait()
        print(process.output)


def holding(node, key):
    job = node.jobs.submit("hold", key, attempts_max=1)
    wait_until(lambda: node.kv.get(f"started/{key}"))
    return job


def assert_handed_back(node, job):
    with node.jobs.worker("hold", lambda _: "elsewhere"):
        assert job.result(WAIT) == "elsewhere"


def test_the_grace_period_ends_a_hung_job(member, python_m):
    runner = python_m("aspen", "run", "shop.py", "--grace", "0.1", ticket=member.ticket())
    runner.says("aspen: serving shop.py as")
    job = holding(member, "forever")
    runner.popen.terminate()
    assert runner.popen.wait(WAIT) == 0
    assert runner.output.endswith("stop hook\naspen: stopped\n")
    assert_handed_back(member, job)


def test_a_signal_that_another_thread_receives_stops_the_runner(member, python_m, tmp_path):
    (tmp_path / "shop.py").write_text(SHOP + SIGNALLING)
    runner = python_m("aspen", "run", "shop.py", ticket=member.ticket())
    runner.says("aspen: serving shop.py as")
    member.jobs.submit("signal")
    assert runner.popen.wait(WAIT) == 0
    assert runner.output.endswith("stop hook\naspen: stopped\n")


def test_a_failure_during_a_stop_costs_no_attempt(member, python_m):
    runner = python_m("aspen", "run", "shop:app", ticket=member.ticket())
    job = holding(member, "failing")
    runner.popen.terminate()
    wait_until(lambda: not any(kind.workers for kind in member.jobs.kinds()))
    member.kv.put("failing", "")
    assert runner.popen.wait(WAIT) == 0
    assert_handed_back(member, job)


def test_ctrl_c_waits_for_jobs_and_a_second_one_does_not(member, python_m):
    runner = python_m("aspen", "run", "shop:app", "--grace", "3600", ticket=member.ticket())
    runner.says("method shop.version, job pid, job hold\n")
    short, hung = holding(member, "short"), holding(member, "forever")
    runner.popen.send_signal(signal.SIGINT)
    wait_until(lambda: member.services() == [])
    member.kv.put("short", "")
    assert short.result(WAIT) == "finished"
    time.sleep(0.3)  # an earlier signal would count as a copy of the first
    assert runner.popen.poll() is None
    runner.popen.send_signal(signal.SIGINT)
    assert runner.popen.wait(WAIT) == 0
    assert "Traceback" not in runner.output
    assert_handed_back(member, hung)


def test_a_revoked_runner_exits(member, python_m):
    ticket = member.ticket(roles="client")
    runner = python_m("aspen", "run", "shop", "--grace", "0.1", ticket=ticket)
    runner.says("aspen: serving")
    member.revoke(ticket)
    assert runner.popen.wait(WAIT) == 1
    assert "revoked" in runner.output.partition("aspen: error:")[2]


def test_a_runner_with_a_ticket_file_blames_no_ticket_for_its_deleted_store(member, python_m, tmp_path) -> None:
    (tmp_path / "ticket").write_text(member.ticket(roles="client"))
    member.create_store("doomed")
    runner = python_m("aspen", "run", "shop", "--grace", "0.1", "--store", "doomed", ticket="@ticket")
    runner.says("aspen: serving")
    member.delete_store("doomed")
    assert runner.popen.wait(WAIT) == 1
    said = runner.output.partition("aspen: error:")[2]
    assert "store" in said and "ticket" not in said


def test_reload_survives_a_syntax_error(python_m, tmp_path):
    def save(text):
        (tmp_path / ".new").write_text(text)
        (tmp_path / ".new").replace(tmp_path / "shop.py")

    runner = python_m("aspen", "run", "shop", "--embedded", "data", "--reload")
    runner.says("aspen: serving")
    save(SHOP + "def (")
    runner.says("aspen: error: SyntaxError")
    save(SHOP.replace('"pid"', '"new"'))
    runner.says("job new")
    runner.popen.terminate()
    assert runner.popen.wait(WAIT) == 0
    assert runner.output.count("aspen: shop.py changed; reloading") == runner.output.count("stop hook") == 2


@pytest.mark.parametrize(
    ("arguments", "status", "text"),
    [
        ("shop", 1, "set ASPEN_TICKET, or run without a cluster with --embedded"),
        ("nowhere.shop", 1, "there is no module 'nowhere.shop'"),
        ("web:wsgi", 1, "web:wsgi is not an aspen.App; use web:app"),
        ("shop --grace soon", 2, "'soon' is not 0 to 86400 seconds"),
    ],
)
def test_the_runner_names_mistakes(python_m, arguments, status, text):
    runner = python_m("aspen", "run", *arguments.split())
    assert runner.popen.wait(WAIT) == status
    assert text in runner.output and "Traceback" not in runner.output


@pytest.fixture
def listener():
    with socket.create_server(("127.0.0.1", 0)) as bound:
        yield bound


@contextlib.contextmanager
def request(listener, path):
    with contextlib.closing(http.client.HTTPConnection(*listener.getsockname(), timeout=WAIT)) as connection:
        connection.request("GET", path)
        yield connection


def get(listener, path):
    with request(listener, path) as connection:
        return connection.getresponse().read().decode()


@pytest.mark.parametrize(
    "command",
    [
        "uvicorn --fd {} web:asgi",
        "gunicorn --bind fd://{} web:wsgi",
        "gunicorn --bind fd://{} --preload --workers 2 --threads 2 web:wsgi",
    ],
)
def test_a_web_server_serves_handlers_and_drains_them(member, python_m, listener, tmp_path, command):
    pytest.importorskip(command.split()[0])
    (tmp_path / "gunicorn.conf.py").write_text(GUNICORN_HOOKS)
    if "--preload" in command:  # the master connects before it forks
        (tmp_path / "web.py").write_text(WEB + "app.store.kv.put('preloaded', '')")
    descriptor = listener.fileno()
    server = python_m(*command.format(descriptor).split(), ticket=member.ticket(), descriptors=[descriptor])
    assert get(listener, "/") == "first"
    assert (member.jobs.submit("pid").result(WAIT) == server.popen.pid) == ("uvicorn" in command)
    job = holding(member, "short")
    server.popen.terminate()
    wait_until(lambda: member.services() == [])
    member.kv.put("short", "")
    assert job.result(WAIT) == "finished"
    assert server.popen.wait(WAIT) in (0, -signal.SIGTERM)
    assert "stop hook" in server.output and "Traceback" not in server.output


def test_under_gevent_calls_yield_and_handlers_are_refused(member, python_m, listener):
    pytest.importorskip("gunicorn")
    pytest.importorskip("gevent")
    descriptor = listener.fileno()
    arguments = f"gunicorn --bind fd://{descriptor} --worker-class gevent web:wsgi".split()
    python_m(*arguments, ticket=member.ticket(), descriptors=[descriptor])
    assert "gevent" in get(listener, "/start")
    with member.serve("shop", {"version": lambda _: "remote"}), request(listener, "/wait") as waiting:
        for number, release in enumerate([member.publish, member.kv.put], 1):
            wait_until(lambda number=number: member.kv.get(f"waiting/{number}"))
            assert get(listener, "/") == "remote"
            release("gate", str(number))
        assert waiting.getresponse().read() == b"12"


WHERE = """
import aspen

app = aspen.App({})

@app.job("where")
async def where(_):
    await app.aio_store.kv.put("ran", app.store.name)
"""


@pytest.mark.parametrize(
    ("program", "flags", "variable", "store"),
    [
        ("", [], "", ""),
        ("", [], "a", "a"),
        ("", ["--store", "b"], "a", "b"),
        ("", ["--store", ""], "a", ""),
        ("store='b'", ["--store", "b"], "a", "b"),
        ("store='b'", [], "a", "b"),
        ("store=''", [], "a", ""),
        ("", ["--defaults", "0.2"], "a", ""),
        ("", ["--defaults", "0.2", "--store", "b"], "a", "b"),
        ("defaults='0.4'", ["--defaults", "0.2"], "a", "a"),
    ],
)
def test_the_runner_chooses_its_store(member, python_m, tmp_path, monkeypatch, program, flags, variable, store):
    monkeypatch.setenv("ASPEN_STORE", variable)
    member.create_store("a"), member.create_store("b")
    (tmp_path / "where.py").write_text(WHERE.format(program))
    runner = python_m("aspen", "run", "where", *flags, ticket=member.ticket())
    runner.says(f'aspen: working in the store "{store}"' if store else "aspen: working in the default store")
    member.store(store).jobs.submit("where").result(WAIT)
    assert member.store(store).kv.get("ran").value == store.encode()
    assert ('$ASPEN_STORE is "a"' in runner.output) == bool(program and not flags)
    assert ("ASPEN_DEFAULTS=0.2" in runner.output) == bool(variable and not program and not flags)


def test_the_runner_refuses_a_store_that_contradicts_the_program(python_m, tmp_path):
    (tmp_path / "where.py").write_text(WHERE.format("store='a'"))
    runner = python_m("aspen", "run", "where", "--store", "b", "--embedded", "data")
    assert runner.popen.wait(WAIT) == 1
    assert '--store is "b", but the program names the store "a"' in runner.output


def test_an_embedded_runner_creates_the_store_that_it_is_given(python_m):
    for _ in "new", "again":
        runner = python_m("aspen", "run", "shop", "--store", "b", "--embedded", "data")
        runner.says("aspen: serving")
        runner.popen.terminate()
        assert runner.popen.wait(WAIT) == 0
