"""The gRPC adapters across languages: gRPC's interop cases, and the service that docs/guides/grpc.md moves."""

import contextlib
import os
import socket
import subprocess

from running import grpc_programs
import pytest
from running.grpc_programs import GENERATED, command

WAIT = 180
INTEROP = "cross_lang_tests/live/grpc_interop"
# A mesh cannot tell a service that does not exist from one that is down, so that case gets UNAVAILABLE.
KNOWN_FAILURE = "unimplemented_service"
EXAMPLES = {"python": "python/{}.py", "node": "node/{}.mjs", "go": "go/{}"}
OUTPUT = "tea: 3\ntea teapot\ndelivered 7\ncup: 12\nNOT_FOUND: no such item: milk\n"


@pytest.fixture(scope="module")
def environment(cluster):
    return os.environ | grpc_programs.ENVIRONMENT | {"ASPEN_TICKET": cluster.ticket}


@pytest.fixture(scope="module")
def interop():
    """Each language's program, with the arguments that follow `serve` or `run`."""
    go = command(f"{INTEROP}/go")
    schema = GENERATED / "schema.bin"
    schema.write_bytes(subprocess.check_output([*go, "schema"]))
    files = [f"grpc/testing/{name}.proto" for name in ("empty", "messages", "test")]
    grpc_programs.generate_python(f"--descriptor_set_in={schema}", *files)
    generated = ("--generated", str(GENERATED))
    return {
        "go": (go, ()),
        "python": (command(f"{INTEROP}/interop.py"), generated),
        "asyncio": (command(f"{INTEROP}/interop.py"), (*generated, "--aio")),
        "node": (command(f"{INTEROP}/interop.mjs"), generated),
    }


@contextlib.contextmanager
def serving(words, environment):
    with subprocess.Popen(words, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as server:
        try:
            assert server.stdout.readline() == "ready\n"
            yield server
        finally:
            server.kill()


def output_of(words, environment):
    done = subprocess.run(words, env=environment, capture_output=True, text=True, timeout=WAIT, check=False)
    assert done.stdout, done.stderr
    return done.stdout


@pytest.mark.parametrize("language", ["go", "python", "asyncio", "node"])
def test_every_client_passes_the_interop_cases(environment, interop, language):
    program, options = interop[language]
    with serving([*program, "serve", *options], environment) as server:
        for client, (runner, arguments) in interop.items():
            lines = output_of([*runner, "run", *arguments], environment).splitlines()
            failed = [line for line in lines if not line.endswith(" ok")]
            assert len(lines) == 14, (client, lines)
            assert [line.split()[0] for line in failed] == [KNOWN_FAILURE], (client, failed)
        server.stdin.close()
        assert server.wait(WAIT) == 0


@pytest.mark.parametrize("transport", ["aspen", "grpc"])
@pytest.mark.parametrize("language", EXAMPLES)
def test_the_example_gives_the_same_output_on_both_transports(environment, language, transport):
    def words(of, role):
        return [*command(f"examples/grpc/{EXAMPLES[of].format(role)}"), *options]

    with socket.create_server(("127.0.0.1", 0)) as unused:
        options = ["--grpc", f"127.0.0.1:{unused.getsockname()[1]}"] if transport == "grpc" else []
    with serving(words(language, "server"), environment) as server:
        for client in EXAMPLES:
            assert output_of(words(client, "client"), environment) == OUTPUT, client
        server.terminate()
        assert server.wait(WAIT) == 0
