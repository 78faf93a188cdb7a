import gc
import re

import aspen
import pytest
from support import rows

GUESTS = rows("wasm", "guests")
ECHO = bytes.fromhex(GUESTS[0]["hex"])


def test_guests_follow_the_fixtures(node):
    node.wasm.host()
    gc.collect()
    for guest in GUESTS:
        arguments, limits = (bytes.fromhex(guest["hex"]), 42), {"fuel": 100_000, "memory_bytes": 2**20}
        if "error" in guest:
            with pytest.raises(aspen.AspenError, match=re.escape(guest["reason"])) as caught:
                node.wasm.run(*arguments, **limits)
            assert caught.value.name == guest["error"]
        else:
            assert node.wasm.run(*arguments, **limits)[:2] == (42 if guest["json"] else b"42", guest["fuel"])


def test_a_deployment_is_listed_and_removed(node, tmp_path):
    (tmp_path / "echo.wasm").write_bytes(ECHO)
    with node.wasm.host(pool="p", allow=["call"]):
        made = node.wasm.deploy("echo", tmp_path / "echo.wasm", "service", pool="p", allow=["call:a"], time_limit=2)
        assert made == ("echo", "service", made.digest, "p", ["call:a"], None, None, 0, 2, ["run"], 1)
        assert made.version == 0
        assert node.wasm.deployments() == [made]
        assert node.call("echo.run", b"hi") == b"hi"
        assert node.wasm.run(made.digest, b"hi", pool="p", local=True)[::2] == (b"hi", None)
        assert [node.wasm.remove("echo"), node.wasm.remove("echo")] == [True, False]
        with pytest.raises(aspen.InvalidArgument, match="only a daemon kind has a version"):
            node.wasm.deploy("echo", ECHO, "service", pool="p", version=2)
    with pytest.raises(aspen.NotFound, match="does not host"):
        node.wasm.run(ECHO, pool="p", local=True)
    with pytest.raises(aspen.InvalidArgument, match=r"pathlib\.Path"):
        node.wasm.run("echo.wasm")
