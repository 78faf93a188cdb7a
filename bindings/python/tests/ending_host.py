"""Hosts version 1 of a till, which counts euros, and ends with its node open. Run by test_daemon_endings.py."""

import asyncio
import atexit
import multiprocessing
import os
import signal
import sys
import threading
import time

import aspen
from aspen import aio

NAME, STYLE, ENDING = os.environ["CASE"].split()


class Euros(aspen.Daemon):
    total = 0

    def process(self, event):
        if event.data == b"hang":
            threading.Event().wait()
        if event.data == b"exit":
            sys.exit(9)
        self.total += int(event.data)

    def snapshot(self):
        return str(self.total)

    def restore(self, state):
        self.total = int(state)


class AsyncEuros(Euros):
    async def process(self, event):
        super().process(event)

    async def snapshot(self):
        await asyncio.sleep(0)
        return super().snapshot()


def wait_for_the_test():
    print("ready", flush=True)
    os.read(0, 1)


def end():
    if ENDING == "exit":
        sys.exit(3)
    if ENDING == "raise":
        raise LookupError
    if ENDING == "interrupt":
        signal.raise_signal(signal.SIGINT)


def blocking():
    node = aspen.connect()
    (node.store("shop") if ENDING == "store" else node).daemons.register(NAME, Euros, version=1)
    if ENDING == "fork":
        if os.fork() == 0:
            sys.exit()
        os.wait()
    if ENDING == "hook":
        atexit.register(lambda: node.daemons.get(NAME).call("0"))
    wait_for_the_test()
    while ENDING == "idle" and threading.active_count() > 2 + (sys.version_info[:2] == (3, 12)):
        time.sleep(0.1)
    end()


async def main():
    node = await aio.connect()
    await node.daemons.register(NAME, AsyncEuros, version=1)
    await asyncio.to_thread(wait_for_the_test)
    end()
    await asyncio.sleep(0)  # where Ctrl-C cancels it


app = aspen.App()
if STYLE in ("app", "runner"):
    app.daemon(NAME, version=1)(AsyncEuros)

if STYLE == "blocking":
    blocking()
elif STYLE == "child":
    child = multiprocessing.get_context("fork").Process(target=blocking)
    child.start()
    child.join()
elif STYLE == "aio":
    asyncio.run(main())
elif STYLE == "loop":
    loop = asyncio.new_event_loop()
    loop.run_until_complete(main())
    if ENDING == "close":
        loop.close()
elif STYLE == "thread":
    loop = asyncio.new_event_loop()
    threading.Thread(target=loop.run_forever, daemon=True).start()
    asyncio.run_coroutine_threadsafe(main(), loop).result()
elif STYLE == "app":
    app.start()
    wait_for_the_test()
else:
    print("ready", flush=True)
