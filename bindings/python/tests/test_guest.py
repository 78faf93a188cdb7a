"""The package in someone's process. packaging/hosts/python has the tests that need a real host."""

import asyncio
import contextvars
import gc
import pickle
import queue
import threading
import weakref
from unittest import mock

import aspen
import pytest
from aspen import aio
from support import WAIT, wait_until
from test_fork import check

user = contextvars.ContextVar("user", default="nobody")


def test_parts_load_on_first_use_and_only_once(tmp_path):
    text = """
        assert "aspen._node" not in sys.modules and set(aspen.__all__) <= set(dir(aspen))
        with aspen.open("a") as node, node.lock("l"):
            assert type(node.kv.put("k", "v")).__module__ == "aspen" and "asyncio" not in sys.modules
            for name in [name for name in sys.modules if name.startswith("aspen")]:
                del sys.modules[name]
            from aspen import *
            assert type(node) is Node and NotFound is aspen.errors.NotFound and Workflow is aspen.Workflow
    """
    check(text, tmp_path)


def test_a_fork_without_hooks_and_the_last_exit_handler(tmp_path):
    text = """
        import ctypes, logging.handlers
        warnings.simplefilter("ignore", ResourceWarning)
        member, app = aspen.found("a", "127.0.0.1:0"), aspen.App()
        os.environ["ASPEN_TICKET"] = member.ticket()
        parents = app.node
        if ctypes.PyDLL(None).fork() == 0:
            os._exit(0 if parents.closed and app.node.kv.put("child", "") else 1)
        assert os.wait()[1] == 0

        class Stored(logging.Handler):
            def emit(self, record):
                parents.kv.put(record.msg, "")

        logging.root.addHandler(logging.handlers.MemoryHandler(9, target=Stored()))
        logging.warning("last")
    """
    check(text, tmp_path)
    with aspen.open(tmp_path / "a") as node:
        assert [entry.key for entry in node.kv.range()] == [b"child", b"last"]


def test_a_long_wait_passes_signals_on_and_hears_those_of_other_threads(tmp_path):
    text = """
        read, write = os.pipe2(os.O_NONBLOCK)
        signal.set_wakeup_fd(write)
        with aspen.open("a") as node, node.subscribe("quiet") as quiet:
            try:
                threading.Timer(0.2, signal.raise_signal, [signal.SIGINT]).start()
                quiet.next()
            except KeyboardInterrupt:
                assert os.read(read, 9) == bytes([signal.SIGINT]) and signal.set_wakeup_fd(-1) == write
    """
    check(text, tmp_path)


def test_a_handled_ctrl_c_in_a_late_import_keeps_the_exit_status(tmp_path):
    text = """
        import dataclasses
        dataclasses.dataclass = lambda *_, **__: exec("raise KeyboardInterrupt")
        try:
            aspen.Node
            sys.exit("not interrupted")
        except KeyboardInterrupt:
            pass
    """
    check(text, tmp_path)


def test_a_member_lives_until_it_is_closed(tmp_path):
    member = weakref.ref(aspen.found(tmp_path, "127.0.0.1:0"))
    gc.collect()
    with pytest.warns(ResourceWarning):
        aspen.connect(member().ticket()).kv.put("k", "v")
    member().close()
    assert member() is None


def test_a_client_that_serves_files_lives_until_it_is_closed(tmp_path):
    with aspen.found(tmp_path, "127.0.0.1:0") as member:
        client = aspen.connect(member.ticket())
        client.blobs.serve_files("disk", tmp_path)
        client = weakref.ref(client)
        gc.collect()
        client().close()
        assert client() is None


def test_every_namespace_can_be_mocked(node):
    node = getattr(node, "_inner", node)
    for owner in node, node.store(""):
        for name in "actors admin blobs daemons docs jobs kv mesh plugins registry wasm".split():
            if not hasattr(type(owner), name):
                continue
            method = next(one for one in dir(getattr(owner, name)) if one[0] != "_")
            with mock.patch.object(getattr(owner, name), method, autospec=True) as fake:
                assert getattr(getattr(node, name), method) is fake
                assert getattr(getattr(node.store("other"), name, None), method, None) is not fake
            assert getattr(getattr(owner, name), method) is not fake
            with mock.patch.object(owner, name, autospec=True) as fake:
                assert getattr(owner, name) is fake
            assert getattr(owner, name) is not fake


def test_handlers_wait_for_a_thread_and_get_fresh_contexts(embedded, monkeypatch):
    seen, refused, start = queue.Queue(), set(), threading.Thread.start

    def visit(*_):
        seen.put(user.get())
        user.set("ada")

    async def visit_later(_):
        await asyncio.sleep(0)
        visit()

    def start_unless_first(thread):
        if thread.name not in refused:
            wait = threading.Timer(0.05, refused.add, [thread.name])
            start(wait)
            raise RuntimeError("can't start new thread")
        start(thread)

    @aspen.actor("visitor")
    class Visitor:
        def visit(self):
            visit()

    app = aspen.App()
    for declare in app.job("j"), app.consumer("q"), app.subscriber("s"):
        declare(visit)
    app.subscriber("s")(visit_later)
    embedded.actors.register(Visitor)
    embedded.daemons.register("d", lambda: mock.Mock([], process=visit, snapshot=bytes, restore=len))
    log = embedded.event_log("l")
    log.append("")
    with app.start(embedded), log.fold(visit, 0, start=1):
        monkeypatch.setattr(threading.Thread, "start", start_unless_first)
        daemon = embedded.daemons.spawn("d", "d")
        for _ in range(2):
            embedded.jobs.submit("j", attempts_max=1)
            embedded.queue("q", attempts_max=1).put("")
            embedded.publish("s", "")
            embedded.actors.get(Visitor, "v").visit()
            daemon.call(b"")
            log.append("")
        assert [seen.get(timeout=WAIT) for _ in range(14)] == ["nobody"] * 14
    with pytest.raises(RuntimeError):
        embedded.serve("unserved", {"m": visit})
    wait_until(lambda: not embedded.services())


def test_a_subscription_is_shared_in_one_loop_after_another(tmp_path):
    async def read_two():
        first, second, _ = await asyncio.gather(news.next(WAIT), news.next(WAIT), node.publish_many("n", ["a", "b"]))
        return first.data + second.data

    node = asyncio.run(aio.open(tmp_path))
    news = asyncio.run(node.subscribe("n"))
    assert [asyncio.run(read_two()) for _ in range(2)] == [b"ab"] * 2
    asyncio.run(node.close())


def test_a_pickled_error_keeps_its_field():
    with pytest.raises(aspen.DecodeError) as caught:
        aspen.decode(b'[""]', list[int])
    assert pickle.loads(pickle.dumps(caught.value)).field == "[0]"


def test_only_a_pools_workers_lose_the_context_of_the_handler(tmp_path):
    text = """
        import concurrent.futures, contextvars, multiprocessing
        forking, own = multiprocessing.get_context("fork"), contextvars.ContextVar("own")

        def variables():
            return [variable.name for variable in contextvars.copy_context()]

        def work(_):
            own.set(1)
            reader, writer = forking.Pipe()
            forking.Process(target=lambda: writer.send(aspen.current_job().id)).start()
            assert reader.poll(20) and reader.recv() == aspen.current_job().id
            with concurrent.futures.ProcessPoolExecutor(1, forking) as executor, forking.Pool(1) as pool:
                return executor.submit(variables).result(20) + pool.apply_async(variables).get(20)

        async def work_async(_):
            return work(_)

        app = aspen.App()
        app.job("plain")(work)
        app.job("async")(work_async)
        with aspen.open("a") as node, app.start(node):
            for kind in "plain", "async":
                assert node.jobs.submit(kind, attempts_max=1).result(30) == ["own", "own"]
    """
    check(text, tmp_path)


def test_a_child_leaves_inherited_blocks_alone(tmp_path):
    text = """
        with aspen.open("a") as node, node.lock("l") as held, node.jobs.worker("j", str), node.queue("q").work(str):
            with node.kv.branch("b/"), node.blobs.create():
                child = os.fork()
            if child == 0:
                signal.alarm(4)
                sys.exit(0)
            assert os.wait()[1] == 0 and not held.lost
    """
    check(text, tmp_path)


def test_an_apps_node_and_store_can_be_mocked(embedded):
    app = aspen.App()
    app.job("j")(str)
    with app.start(embedded):
        for name in "node", "store", "aio", "aio_store":
            with mock.patch.object(app, name) as fake:
                assert getattr(app, name) is fake
            assert getattr(app, name) is not fake


def test_a_cell_closes_no_unrelated_work(tmp_path):
    text = """
        shell = {"__name__": "IPython.core.interactiveshell", "names": globals()}
        sys.modules[shell["__name__"]] = sys
        exec("def run_cell_async(raw_cell): info = object(); exec(raw_cell, names)", shell)
        run = shell["run_cell_async"]
        run("first = aspen.open('a')")
        run("first = aspen.open('a')  # edited")
        try:
            run("with aspen.open('a') as other: sys.exit(1)")
        except aspen.InUse:
            pass
        with first, aspen.open("b") as second:
            for node in first, second:
                run("node.serve('s', {'m': lambda _: 1})")
            assert first.call("s.m", timeout=5) == 1
    """
    check(text, tmp_path)
