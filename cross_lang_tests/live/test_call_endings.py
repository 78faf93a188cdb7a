"""Each shape of call ends in each way, from every language to every language.

A program `endings` connects with the defaults of 0.4, serves "endings" and prints its node's id. The service has the
methods unary, stream, upload and duplex. Values are JSON numbers. The request's headers `plan` and `tag` guide a
handler:

    decline   asks at once for a retry elsewhere, with the message "not here"
    (others)  sends the headers {"h": tag}, sets the trailers {"t": tag}, and reads the request or its first part;
              with a streamed reply it sends the part 1; and then:
    complete  reads the rest of the request, and replies or sends 2
    status    fails with the status 404 and MESSAGE
    raise     fails with an ordinary error "boom"
    hang      prints "started TAG" and waits: for the next part of a streamed request, else for a message of a
              subscription that gets none. Then it prints "ended TAG error", or "ended TAG complete" if the wait
              raised none.

The program also runs one command per line, SHAPE PROVIDER PLAN ENDING TAG. A request is 1, or begins with the part 1.

    read      finishes the request, unless the plan is hang, and reads the reply to its end
    deadline  has a timeout of 3 s; the source of a streamed request stays waiting
    cancel    the same without a timeout; at the next line of input, another thread or task cancels or closes the call
    leave     at the next line, leaves its loop over the reply on purpose, after the first part
    source    at the next line, the source of the request's parts fails

It prints one JSON object: parts (the reply's values), code (OK, an error's code, or SOURCE for the source's own
error), status, message (the handler's exact one, or ""), headers and trailers.
"""

import itertools
import json

import pytest
from test_matrix import Peer

PROGRAMS = {
    "cpp": ("cpp", "endings"),
    "python": ("python", "endings"),
    "asyncio": ("python", "endings_aio"),
    "node": ("node", "endings"),
    "go": ("go", "endings"),
}
SHAPES = ("unary", "stream", "upload", "duplex")
STREAMED_REPLY = ("stream", "duplex")
MESSAGE = "\tno such\r\nitem ☺"
TAGS = map(str, itertools.count())


def start(programs, language):
    return Peer(programs.start(*PROGRAMS[language]))


@pytest.fixture(scope="module")
def servers(programs):
    return {language: start(programs, language) for language in PROGRAMS}


@pytest.fixture(scope="module")
def clients(programs, servers):
    return {language: start(programs, language) for language in PROGRAMS}


@pytest.fixture(params=PROGRAMS)
def server(request, servers):
    return servers[request.param]


def begin(clients, shape, server, plan, ending):
    tags = {language: next(TAGS) for language in clients}
    for language, client in clients.items():
        client.write(shape, server.id, plan, ending, tags[language])
    return tags


def results(clients):
    return {language: json.loads(client.read()) for language, client in clients.items()}


def expect_lines(server, form, tags):
    assert {server.read() for _ in tags} == {form.format(tag) for tag in tags.values()}


@pytest.mark.parametrize("plan", ["complete", "status", "raise", "decline"])
@pytest.mark.parametrize("shape", SHAPES)
def test_the_handler_ends_the_call(server, clients, shape, plan):
    tags = begin(clients, shape, server, plan, "read")
    first = [1] if shape in STREAMED_REPLY else []
    for language, result in results(clients).items():
        expected = {"parts": first, "status": 0, "headers": {"h": tags[language]}, "trailers": {"t": tags[language]}}
        if plan == "complete":
            expected |= {"parts": [*first, 2], "code": "OK", "message": ""}
        elif plan == "status":
            expected |= {"code": "REMOTE_ERROR", "status": 404, "message": MESSAGE}
        elif plan == "raise":
            assert result.pop("message").endswith("boom"), language
            expected |= {"code": "REMOTE_ERROR"}
        else:
            expected |= {"parts": [], "code": "UNAVAILABLE", "message": "not here", "headers": {}, "trailers": {}}
        assert result == expected, language


ENDINGS = [
    *((shape, "deadline", "DEADLINE_EXCEEDED") for shape in SHAPES),
    *((shape, "cancel", "CANCELLED") for shape in SHAPES),
    *((shape, "leave", "OK") for shape in STREAMED_REPLY),
    ("upload", "source", "SOURCE"),
]


@pytest.mark.parametrize(("shape", "ending", "code"), ENDINGS)
def test_the_caller_ends_the_call(server, clients, shape, ending, code):
    if ending == "cancel" and shape not in STREAMED_REPLY:  # another thread cannot cancel a blocking `call`
        clients = {language: client for language, client in clients.items() if language != "python"}
    tags = begin(clients, shape, server, "hang", ending)
    expect_lines(server, "started {}", tags)
    if ending != "deadline":
        for client in clients.values():
            client.write("now")
    assert {language: result["code"] for language, result in results(clients).items()} == dict.fromkeys(clients, code)
    expect_lines(server, "ended {} error", tags)


@pytest.mark.parametrize("language", PROGRAMS)
@pytest.mark.parametrize("shape", SHAPES)
def test_the_provider_dies(programs, clients, language, shape):
    server = start(programs, language)
    expect_lines(server, "started {}", begin(clients, shape, server, "hang", "read"))
    server.process.kill()
    codes = {name: result["code"] for name, result in results(clients).items()}
    assert codes == dict.fromkeys(clients, "CONNECTION_LOST")


def test_the_caller_dies(programs, server):
    callers = {shape: start(programs, "cpp") for shape in SHAPES}
    tags = {shape: begin({shape: caller}, shape, server, "hang", "read")[shape] for shape, caller in callers.items()}
    expect_lines(server, "started {}", tags)
    for caller in callers.values():
        caller.process.kill()
    expect_lines(server, "ended {} error", tags)
