"""A forked child exits cleanly and holds nothing of its parent's, whatever the parent's threads were doing."""

import textwrap

from test_lifecycle import finish, program

PRELUDE = """
import aspen, os, signal, sys, threading, warnings
warnings.simplefilter("ignore", DeprecationWarning)  # fork with threads
os.chdir(sys.argv[1])

def in_child(body=lambda: None, expected=7):
    pid = os.fork()
    if pid == 0:
        signal.alarm(20)
        body()
        sys.exit(expected)
    status = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    assert status == expected, status
"""


def check(text, directory):
    returned, _, err = finish(program(PRELUDE + textwrap.dedent(text), directory))
    assert (returned, err) == (0, "")


def test_children_exit_through_open_blocks_while_threads_are_busy(tmp_path):
    text = """
        class Echo:
            def process(self, event): return event.data
            def snapshot(self): return b""
            def restore(self, state): pass

        def load():
            while not done.is_set():
                node.call("s.echo", b"x")
                daemon.call(b"x")

        def refused():
            messaging = subscription.next, unread.__next__, lambda: node.publish("busy", b"")
            for wait in (*messaging, watch.next, lambda: node.call("s.echo", b"x")):
                try:
                    wait()
                except RuntimeError as error:
                    assert "fork" in str(error)
                else:
                    sys.exit(1)

        done = threading.Event()
        with (
            aspen.open("a") as node,
            node.serve("s", {"echo": lambda request: request}),
            node.daemons.register("echo", Echo, version=1),
            node.subscribe("quiet") as subscription,
            node.subscribe("busy") as unread,
            node.kv.watch("quiet") as watch,
            node.kv.grant(60) as lease,
            node.kv.branch("b/"),
        ):
            daemon = node.daemons.spawn("echo", "d")
            node.publish_many("busy", "1 2 3".split())
            next(unread), next(unread)  # the second batch holds the third
            threading.Thread(target=list, args=(subscription,), daemon=True).start()
            threads = [threading.Thread(target=load, daemon=True) for _ in range(3)]
            for thread in threads: thread.start()
            for _ in range(10): in_child(refused)
            done.set()
            for thread in threads: thread.join()
            lease.info()
        in_child()
    """
    check(text, tmp_path)


def test_a_child_has_none_of_the_descriptors_and_can_connect(tmp_path):
    text = """
        def child():
            assert os.listdir("/proc/self/fd") == before
            with aspen.connect(ticket) as own:
                own.kv.put("k", "child")

        before = os.listdir("/proc/self/fd")
        with aspen.found("a", "127.0.0.1:0") as node:
            ticket = node.ticket()
            with aspen.connect(ticket, key_file="key") as client:
                in_child(child)
                assert client.kv.get("k").value == b"child"
    """
    check(text, tmp_path)


def test_a_handler_may_fork(tmp_path):
    text = """
        with aspen.open("a") as node, node.serve("s", {"fork": lambda _: in_child(expected=0) or b"parent"}):
            assert node.call("s.fork", b"") == b"parent"
    """
    check(text, tmp_path)
