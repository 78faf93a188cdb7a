"""The blocking Python program of test_matrix.py."""

import itertools
import json
import os
import signal
import sys
import threading
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import aspen

SERVICE = "cross_lang_echo_sum"


@dataclass
class Request:
    text: str
    numbers: list[int]


@dataclass
class Reply:
    echo: str
    sum: int


def echo_sum(request: Request) -> Reply:
    return Reply(request.text, sum(request.numbers))


def running(request: Request) -> Iterator[Reply]:
    return (Reply(request.text, so_far) for so_far in itertools.accumulate(request.numbers))


def each(requests: Iterator[Request]) -> Iterator[Reply]:
    return map(echo_sum, requests)


def total(requests: Iterator[Request]) -> Reply:
    replies = list(each(requests))
    return Reply("".join(reply.echo for reply in replies), sum(reply.sum for reply in replies))


def hang(report: bool) -> None:
    if report:
        print("started", flush=True)
    aspen.current_call().wait_cancelled()
    if report:
        print("cancelled", flush=True)


def fail(status: int) -> None:
    raise aspen.StatusError(status, "kaputt ✗") if status else ValueError("kaputt ✗")


def context(_: object) -> list[object]:
    call = aspen.current_call()
    return [call.caller, call.headers["tenant"], call.time_left]


def call_options(provider: str, timeout_ms: str) -> dict[str, Any]:
    return {"provider": provider, "timeout": int(timeout_ms) / 1000, "headers": {"tenant": "größe"}}


def describe(error: aspen.AspenError) -> str:
    return f"= {error.code} {getattr(error, 'status', 0)} {error.applied} {error}"


def interrupt_at_next_line() -> None:
    sys.stdin.readline()
    os.kill(os.getpid(), signal.SIGUSR1)


def call(node: aspen.Node, shape: str, provider: str, method: str, timeout_ms: str, *texts: str) -> Iterator[object]:
    target, options, bodies = f"{SERVICE}.{method}", call_options(provider, timeout_ms), map(json.loads, texts)
    if shape == "stream":
        yield from node.call_stream(target, next(bodies), **options)
    elif shape == "duplex":
        with node.call_duplex(target, **options) as duplex:
            for body in bodies:
                duplex.send(body)
                yield duplex.next()
            duplex.finish()
            yield from duplex
    else:
        if shape == "cancel":
            threading.Thread(target=interrupt_at_next_line).start()
        try:
            yield node.call(target, bodies if shape == "upload" else next(bodies), **options)
        except KeyboardInterrupt:
            raise aspen.Cancelled from None


def main() -> None:
    signal.signal(signal.SIGUSR1, signal.default_int_handler)
    handlers: list[Any] = [echo_sum, running, each, total, hang, fail, context]
    with aspen.connect() as node, node.subscribe(f"matrix/{node.id}") as messages:
        node.serve(SERVICE, {handler.__name__: handler for handler in handlers})
        print(node.id, flush=True)
        while line := sys.stdin.readline():
            verb, *fields = line.rstrip("\n").split("\t")
            try:
                if verb == "publish":
                    node.publish(fields[0], bytes.fromhex(fields[1]))
                elif verb == "receive":
                    message = messages.next()
                    print(json.dumps([message.publisher, message.data.hex()]))
                else:
                    for reply in call(node, verb, *fields):
                        print(json.dumps(reply))
                print("= OK", flush=True)
            except aspen.AspenError as error:
                print(describe(error), flush=True)


if __name__ == "__main__":
    main()
