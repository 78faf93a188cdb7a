"""Go programs, built with the vendored package."""

import re
from pathlib import Path

import pytest
from host_support import COMMAND, run
from native_support import expecting_messages, run_shipped

TESTS = re.findall(r"func (Test\w+)", (Path(__file__).parent / "programs/hosts_test.go").read_text())


@pytest.mark.parametrize("name", TESTS)
def test_in_its_own_process(prefix, ticket, tmp_path, name):
    output = run(prefix / "bin/programs.test", "-test.v", "-test.timeout=90s", f"-test.run=^{name}$", cwd=tmp_path)
    assert f"--- PASS: {name} " in output


@pytest.mark.parametrize("ending", ["close", "close-after-signal", "flush"])
def test_orderly_exits_deliver_messages(prefix, ticket, ending):
    with expecting_messages(3000):
        run(prefix / "bin/shipped", ending)


def test_exit_without_close_keeps_writes(prefix, ticket):
    run(prefix / "bin/shipped", "return")
    assert "return" in run(COMMAND, "kv", "get", "ending")


def test_shipped_folder_in_a_bare_root(prefix):
    assert run_shipped(prefix, "shipped", "sql") == "[42]\n"
