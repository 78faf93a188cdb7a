"""A timer closes a stream that the main thread is reading."""
# 0.3: ended after [1]
# 0.4: CANCELLED after [1]
# warns: closed the stream

import threading
from collections.abc import Iterator

import aspen


def rows(_: object) -> Iterator[int]:
    yield 1
    aspen.current_call().wait_cancelled(30)


with aspen.open("data") as node:
    node.serve("export", {"rows": rows})
    stream, got = node.call_stream("export.rows"), []
    try:
        for row in stream:
            got.append(row)
            threading.Timer(0.1, stream.close).start()
        print("ended after", got)
    except aspen.AspenError as error:
        print(error.code, "after", got)
