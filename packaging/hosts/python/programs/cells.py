"""Runs cells in a Jupyter kernel. Each is run, run again, and then edited and run."""

import threading

from jupyter_client.manager import start_new_kernel

HANDLERS = """
def answer(_):
    return VERSION
def consume(_):
    seen.put(VERSION)
@aspen.actor("actor")
class Actor:
    def answer(self):
        return VERSION
class Daemon(aspen.Daemon):
    def process(self, event): return b"VERSION"
    def snapshot(self): return b""
    def restore(self, state): pass
node.serve("service", {"answer": answer})
node.jobs.worker("job", answer)
node.queue("queue").work(consume)
node.actors.register(Actor)
node.daemons.register("kind", Daemon)
daemon = node.daemons.spawn("kind", "daemon")
for _ in range(6):
    node.queue("queue").put("")
    found = node.call("service.answer"), node.jobs.submit("job").result(30), node.actors.get(Actor, "a").answer()
    found += seen.get(timeout=30), int(daemon.call(b""))
    assert set(found) == {VERSION}, found
"""
DECLARATIONS = """
@app.job("app")
def job(_):
    return VERSION
@app.subscriber("news")
def hear(_):
    seen.put(VERSION)
@app.on_start
def begin():
    seen.put("begun")
"""
APP_CHECK = """
assert seen.get(timeout=30) == "begun"
for _ in range(6):
    await app.aio.publish("news", "")
    assert await (await app.aio.jobs.submit("app")).result(30) == VERSION
    assert await asyncio.to_thread(seen.get, timeout=30) == VERSION
assert seen.empty()
"""
# Each with a cell that prepares it, and one that cleans up.
REPEATED = [
    ("", "node = aspen.open('data')" + HANDLERS, "node.close()"),
    ("node = aspen.open('other')", HANDLERS, "node.close()"),
    ("", "node = aspen.connect()" + HANDLERS, ""),
    ("", "member = await aspen.aio.found('member', '127.0.0.1:0')  # VERSION", ""),
    ("", f"app = aspen.App(){DECLARATIONS}app.start(){APP_CHECK}", "app.stop()"),
    ("app = aspen.App()", f"{DECLARATIONS}app.start(){APP_CHECK}", "app.stop()"),
    ("app = aspen.App()", f"{DECLARATIONS}await app.start(member){APP_CHECK}", "await app.stop_async()"),
]


def main(with_ids):
    manager, client = start_new_kernel()

    def run(code, cell=None, error=None):
        metadata = {"cellId": cell or code} if with_ids else {}
        content = {"code": code, "silent": False, "stop_on_error": False}
        client.shell_channel.send(request := client.session.msg("execute_request", content, metadata=metadata))
        while (reply := client.get_shell_msg(timeout=90))["parent_header"]["msg_id"] != request["msg_id"]:
            pass
        assert reply["content"].get("ename") == error, "\n".join([code, *reply["content"].get("traceback", ())])

    try:
        run("import aspen, asyncio, queue; seen = queue.Queue(); kept = []")
        for before, cell, after in REPEATED:
            run(before)
            for version in "112":
                run(cell.replace("VERSION", version), cell)
            run(after)

        for _ in range(2):
            run("kept.append(node.subscribe('quiet', group='group'))")
        run("kept[0].next(0.1)", error="Cancelled")
        threading.Timer(2, manager.interrupt_kernel).start()
        run("kept[1].next()", error="KeyboardInterrupt")

        # What is not run again stays, and keeps its refusals.
        run("workers = [node.jobs.worker('two', answer) for _ in range(2)]")
        run("workers.append(node.jobs.worker('two', answer))")
        run("assert not any(worker.wait(0.2) for worker in workers)")
        run("both = aspen.open('twice'), aspen.open('twice')", error="InUse")
        run("for _ in range(2): node.serve('twice', {'answer': answer})", error="AlreadyExists")
    finally:
        manager.shutdown_kernel(now=True)
