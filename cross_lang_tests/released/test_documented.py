"""Each release's own scripts/check_docs runs the examples of its manual, and compares what they print."""

import re
import subprocess
import sys

import pytest
from release_trees import COMMITS, ENVIRONMENT, compile_program, with_own_bindings, with_todays_bindings

# Edits of what a page expects, where its release's result was wrong: the page, the old text and the new one.
CORRECTIONS = {
    # A zone needs an NS record.
    "0.2": [("layers/dns/README.md", "192.0.2.7\nwww.shop.", "192.0.2.7\nshop.test. 300 IN NS shop.test.\nwww.shop.")],
}
# A checker fails an example that writes to standard error. These warnings about an old default change no result.
WARNINGS = ["the daemon kind .* has no version"]
IGNORED = '.* held the engine up for .*\\n"'


@pytest.mark.long
@pytest.mark.parametrize("binding", ["own", "today"])
@pytest.mark.parametrize("release", COMMITS)
def test_the_examples_print_what_their_manual_says(release, binding, tmp_path):
    tree = with_own_bindings(release, "python", "node") if binding == "own" else with_todays_bindings(release)
    # On a busy machine, the first build of the Go binding takes longer than an example may.
    (tmp_path / "main.go").write_text('package main\nimport _ "aspen"\nfunc main() {}\n')
    compile_program(tree, "go", tmp_path)
    for page, old, new in CORRECTIONS.get(release, ()):
        (tree / page).write_text((tree / page).read_text().replace(old, new))
    checker = tree / "scripts/check_docs"
    checker.write_text(checker.read_text().replace(f'r"{IGNORED}', f'r".*({"|".join(WARNINGS)}).*\\n|{IGNORED}'))
    command = [sys.executable, "scripts/check_docs"]
    done = subprocess.run(command, cwd=tree, env=ENVIRONMENT, capture_output=True, text=True, check=False)
    print(done.stdout, done.stderr)
    verdicts = re.findall(r" (\S+ \(\w+\)): (ok|FAILED)", done.stdout)  # not the links, which lead into today's files
    assert [name for name, verdict in verdicts if verdict != "ok"] == []
    assert len(verdicts) > 100
    assert re.search(r"^\d+ passed, \d+ failed$", done.stdout, re.MULTILINE)
