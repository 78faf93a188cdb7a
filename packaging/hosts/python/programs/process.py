"""The working directory, the collector, signals, threads and the exit."""

import contextlib
import contextvars
import gc
import logging
import os
import resource
import signal
import threading
import time

import aspen


def check_chdir():
    os.mkdir("elsewhere")
    with aspen.open("data") as node:
        os.chdir("elsewhere")
        node.create_store("more").kv.put("key", "value")
        node.event_log("log").append("record")
        for number in range(100):
            node.kv.put(str(number), os.urandom(1_000_000))
    with aspen.open("../data") as node:
        assert len(list(node.kv.range(keys_only=True))) == 100 and not os.listdir()


def check_collection():
    ticket = aspen.found("member", "127.0.0.1:0").ticket()
    aspen.connect(ticket).serve("service", {"echo": lambda request: request})
    aspen.connect(ticket).lock("lock")
    aspen.open("data").kv.put("key", "value")
    assert aspen.open("data").kv.get("key")
    gc.collect()
    with aspen.connect(ticket) as node, node.lock("lock", timeout=30):
        assert node.call("service.echo", 1) == 1


def check_ctrl_c_and_idle_waits():
    signal.signal(signal.SIGINT, signal.default_int_handler)
    app = aspen.App()
    with aspen.connect() as node, aspen.connect() as other, other.lock("lock"), app.start(node):
        waits = node.subscribe("quiet").next, node.kv.watch("quiet").next, node.queue("empty").take
        for wait in (*waits, lambda: node.lock("lock"), app.wait):
            threading.Timer(2, signal.raise_signal, [signal.SIGINT]).start()
            before = resource.getrusage(resource.RUSAGE_THREAD).ru_nvcsw
            with contextlib.suppress(KeyboardInterrupt):
                wait()
                raise AssertionError(f"{wait} has returned")
            assert resource.getrusage(resource.RUSAGE_THREAD).ru_nvcsw - before < 15, wait


def check_close_in_a_signal_handler():
    node = aspen.connect()
    quiet = node.subscribe("quiet")
    signal.signal(signal.SIGALRM, lambda *_: node.close())
    signal.alarm(1)
    assert list(quiet) == [] and node.closed


def check_exit_while_a_daemon_thread_logs():
    node, busy = aspen.connect(), threading.Event()

    class Shipper(logging.Handler):
        def emit(self, record):
            node.kv.put("log", record.msg)
            busy.set()

    def log():
        while True:
            logging.warning("line")
            time.sleep(0)

    logging.root.addHandler(Shipper())
    threading.Thread(target=log, daemon=True).start()
    assert busy.wait(20)


def check_context_variables():
    user = contextvars.ContextVar("user", default="nobody")

    def visit(name):
        before = user.get()
        user.set(name)
        return before

    with aspen.connect() as node, node.serve("service", {"visit": visit}), node.jobs.worker("visit", visit):
        for name in "abc":
            assert node.call("service.visit", name) == node.jobs.submit("visit", name).result(20) == "nobody"


def check_too_few_threads():
    with aspen.connect() as node, node.jobs.worker("echo", lambda value: value):
        logging.disable()
        threading.stack_size(1 << 60)  # no thread can start
        job = node.jobs.submit("echo", 1, attempts_max=1)
        time.sleep(1)
        threading.stack_size(0)
        assert job.result(20) == 1
