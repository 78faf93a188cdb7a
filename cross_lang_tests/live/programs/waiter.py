"""Follows plans that wait, for test_inspector.py. usage: waiter.py NAME STORE [gevent]

Each line of the input is a plan, and runs as a task of its own. A plan is a series of verbs with one argument each:

    lock L, permit S     acquires it, and keeps it
    meet B               waits for the other party of a barrier
    call S, job K, actor KIND/ID, daemon D
                         passes the rest of the plan to that handler, and waits for it
    spawn -, detach -    starts the rest as another task, and does not wait for it

A plan never returns. The program handles all that is named NAME; the job kind NAME-one has one slot, and NAME-flow
runs its plan in a step.
"""

import sys

if GEVENT := "gevent" in sys.argv[3:]:
    from gevent import fileobject, monkey  # type: ignore[import-untyped]

    monkey.patch_all()
    sys.stdin = fileobject.FileObject(0, "r")

import contextlib
import contextvars
import threading

import aspen

NAME = sys.argv[1]
node = aspen.connect()
store = node.store(sys.argv[2])


def spawn(plan: str) -> None:
    threading.Thread(target=contextvars.copy_context().run, args=(follow, plan), daemon=True).start()


def follow(plan: str) -> None:
    kept = []
    while " " in plan:
        verb, name, plan = plan.split(" ", 2)
        if verb == "lock":
            kept.append(store.lock(name))
        elif verb == "permit":
            kept.append(store.semaphore(name, 1).acquire())
        elif verb == "meet":
            store.barrier(name, 2).wait()
        elif verb == "call":
            node.call(f"{name}.follow", plan, timeout=600)
        elif verb == "job":
            store.jobs.submit(name, plan).result()
        elif verb == "actor":
            kind, id = name.split("/")
            store.actors.call(kind, id, "follow", [plan], timeout=600)
        elif verb == "daemon":
            store.daemons.get(name).call(plan, timeout=600)
        else:
            with aspen.detached() if verb == "detach" else contextlib.nullcontext():
                spawn(plan)
            break
    threading.Event().wait()


@aspen.actor(NAME)
class Actor:
    def follow(self, plan: str) -> None:
        follow(plan)


class Daemon(aspen.Daemon):
    def process(self, event: aspen.DaemonEvent) -> None:
        follow(event.data.decode())

    def snapshot(self) -> bytes:
        return b""

    def restore(self, state: bytes) -> None:
        pass


if not GEVENT:
    node.serve(NAME, {"follow": follow})
    store.jobs.worker(NAME, follow, 32)
    store.jobs.worker(f"{NAME}-one", follow)
    store.jobs.workflow(f"{NAME}-flow", lambda plan, flow: flow.step("follow", follow, plan))
    store.queue(NAME).work(lambda item: follow(item.data.decode()), 32)
    store.actors.register(Actor)
    store.daemons.register(NAME, Daemon)
print(node.id, flush=True)
for line in sys.stdin:
    spawn(line.strip())
