"""The blocking Python program of test_call_endings.py."""

import json
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any, Self

import aspen

MESSAGE = "\tno such\r\nitem ☺"


class SourceError(Exception):
    pass


def say(line: str) -> None:
    sys.stdout.write(f"{line}\n")
    sys.stdout.flush()


def begin() -> None:
    call = aspen.current_call()
    if call.headers["plan"] == "decline":
        raise aspen.RetryElsewhere("not here")
    call.send_headers({"h": call.headers["tag"]})
    call.set_trailers({"t": call.headers["tag"]})


def hangs() -> bool:
    """Raises if the plan is to fail."""
    plan = aspen.current_call().headers["plan"]
    if plan == "status":
        raise aspen.StatusError(404, MESSAGE)
    if plan == "raise":
        raise RuntimeError("boom")
    return plan == "hang"


@contextmanager
def reported_wait() -> Iterator[None]:
    tag = aspen.current_call().headers["tag"]
    say(f"started {tag}")
    try:
        yield
    except BaseException:
        say(f"ended {tag} error")
        raise
    say(f"ended {tag} complete")


class Handlers:
    def __init__(self, node: aspen.Node) -> None:
        self._node = node

    def _after_request(self) -> int:
        if hangs():
            with self._node.subscribe("endings/quiet") as quiet, reported_wait():
                next(quiet, None)
        return 2

    def _after_first_part(self, parts: Iterator[int]) -> int:
        if hangs():
            with reported_wait():
                next(parts, None)
        list(parts)
        return 2

    def unary(self, request: int) -> int:
        begin()
        return self._after_request()

    def stream(self, request: int) -> Iterator[int]:
        begin()
        yield 1
        yield self._after_request()

    def upload(self, parts: Iterator[int]) -> int:
        begin()
        next(parts)
        return self._after_first_part(parts)

    def duplex(self, parts: Iterator[int]) -> Iterator[int]:
        begin()
        next(parts)
        yield 1
        yield self._after_first_part(parts)


@dataclass
class Command:
    shape: str
    provider: str
    plan: str
    ending: str
    tag: str
    parts: list[int] = field(default_factory=list)
    metadata: aspen.ReplyMetadata = field(default_factory=aspen.ReplyMetadata)

    @classmethod
    def parse(cls, line: str) -> Self:
        shape, provider, plan, ending, tag = line.split()
        return cls(shape, provider, plan, ending, tag)

    @property
    def target(self) -> str:
        return f"endings.{self.shape}"

    @property
    def options(self) -> dict[str, Any]:
        headers = {"plan": self.plan, "tag": self.tag}
        timeout = 3 if self.ending == "deadline" else 600
        return {"headers": headers, "provider": self.provider, "timeout": timeout, "metadata": self.metadata}

    def report(self, error: Exception | None) -> None:
        result = {"parts": self.parts, "code": "SOURCE" if error else "OK", "status": 0, "message": ""}
        if isinstance(error, aspen.AspenError):
            result |= {"code": error.code, "status": getattr(error, "status", 0), "message": error.remote_message}
        say(json.dumps(result | {"headers": self.metadata.headers, "trailers": self.metadata.trailers}))


def source(command: Command, call_ended: threading.Event) -> Iterator[int]:
    yield 1
    if command.ending == "source":
        sys.stdin.readline()
        raise SourceError
    if command.plan == "hang":
        call_ended.wait()


def read_reply(command: Command, stream: aspen.Stream) -> None:
    def cancel() -> None:
        sys.stdin.readline()
        stream.close()

    if command.ending == "cancel":
        threading.Thread(target=cancel).start()
    for part in stream:
        command.parts.append(part)
        if command.ending == "leave":
            sys.stdin.readline()
            stream.close()


def run(node: aspen.Node, command: Command) -> None:
    if command.shape == "stream":
        with node.call_stream(command.target, 1, **command.options) as stream:
            read_reply(command, stream)
    elif command.shape == "duplex":
        with node.call_duplex(command.target, **command.options) as duplex:
            duplex.send(1)
            if command.plan != "hang":
                duplex.finish()
            read_reply(command, duplex)
    else:
        call_ended = threading.Event()
        request = source(command, call_ended) if command.shape == "upload" else 1
        try:
            command.parts.append(node.call(command.target, request, **command.options))
        finally:
            call_ended.set()


def main() -> None:
    with aspen.connect(defaults="0.4") as node:
        handlers = Handlers(node)
        node.serve("endings", {name: getattr(handlers, name) for name in ("unary", "stream", "upload", "duplex")})
        say(node.id)
        while line := sys.stdin.readline():
            command = Command.parse(line)
            try:
                run(node, command)
                command.report(None)
            except (aspen.AspenError, SourceError) as error:
                command.report(error)


if __name__ == "__main__":
    main()
