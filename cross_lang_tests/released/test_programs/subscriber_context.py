"""A subscriber keeps the previous message in a context variable."""
# 0.3: ['none', 'first']
# 0.4: ['none', 'none']

import queue
from contextvars import ContextVar

import aspen

app, previous = aspen.App(), ContextVar("previous", default="none")
seen: queue.Queue[str] = queue.Queue()


@app.subscriber("events")
async def handle(message: aspen.Message) -> None:
    seen.put(previous.get())
    previous.set(message.data.decode())


with aspen.open("data") as node, app.start(node):
    node.publish("events", "first")
    node.publish("events", "second")
    print([seen.get(), seen.get()])
