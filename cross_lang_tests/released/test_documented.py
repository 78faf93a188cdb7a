"""Each release's own scripts/check_docs runs the examples of its manual, and compares what they print."""

import re
import subprocess
import sys

import pytest
from release_trees import COMMITS, ENVIRONMENT, with_own_bindings, with_todays_bindings


@pytest.mark.long
@pytest.mark.parametrize("binding", ["own", "today"])
@pytest.mark.parametrize("release", COMMITS)
def test_the_examples_print_what_their_manual_says(release, binding):
    tree = with_own_bindings(release, "python", "node") if binding == "own" else with_todays_bindings(release)
    command = [sys.executable, "scripts/check_docs"]
    done = subprocess.run(command, cwd=tree, env=ENVIRONMENT, capture_output=True, text=True, check=False)
    print(done.stdout, done.stderr)
    verdicts = re.findall(r" (\S+ \(\w+\)): (ok|FAILED)", done.stdout)  # not the links, which lead into today's files
    assert [name for name, verdict in verdicts if verdict != "ok"] == []
    assert len(verdicts) > 100
    assert re.search(r"^\d+ passed, \d+ failed$", done.stdout, re.MULTILINE)
