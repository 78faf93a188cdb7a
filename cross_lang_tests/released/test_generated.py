"""Generated actor classes and workflows keep their results from one release to the next.

LANGUAGE/generate.py writes a program that uses only the API of release 0.2. The program composes its cases from
*traits*, and prints each case's traits and its result or error. LANGUAGE/differences.toml lists the traits whose
results may differ: by a row of capi/defaults.toml, or because an earlier release's result was wrong.
"""

import json
import os
import runpy
import shutil
import tempfile
import tomllib
from pathlib import Path

import pytest
from release_trees import TODAY, compile_program, output_of, with_own_bindings

HERE = Path(__file__).parent
LANGUAGES = ["python", "node", "go", "cpp"]
SEED = int(os.environ.get("ASPEN_SAMPLE_SEED", "1"))
OPTIONS = tomllib.loads((TODAY / "capi/defaults.toml").read_text())["options"]


class Probe:
    def __init__(self, language, count, folder):
        self.language, self.count, self.folder = language, count, folder
        listed = tomllib.loads((HERE / language / "differences.toml").read_text())
        self.rows, self.corrections = listed.get("rows", {}), listed.get("corrections", {})
        self.commands = {}
        self.differed = set()  # the listed traits

    def run(self, tree, **variables):
        if tree not in self.commands:
            source = Path(tempfile.mkdtemp(dir=self.folder))
            runpy.run_path(str(HERE / self.language / "generate.py"))["write"](source, SEED, self.count)
            self.commands[tree] = compile_program(tree, self.language, source)
        output = output_of([*self.commands[tree], tempfile.mkdtemp(dir=self.folder)], self.folder, **variables)
        cases = {case["case"]: case for case in map(json.loads, output.splitlines())}
        assert len(cases) == len(output.splitlines()) > 0
        return cases

    def changed_in(self, release):
        return {trait for trait, option in self.rows.items() if release in OPTIONS[option]["since"]}

    def unlisted(self, title, before, after, allowed, may_refuse=False):
        """A case that had no result may have any now."""
        assert before.keys() == after.keys()
        found = []
        for name, old in before.items():
            new = after[name]
            if "error" in old or new == old:
                continue
            self.differed |= (reasons := set(allowed) & set(old["traits"]))
            if not reasons and not (may_refuse and "error" in new):
                found.append(f"{title}: {old} became {new}")
        worked = sum("error" not in case for case in before.values())
        print(f"{self.language}, {title}: {worked} of {len(before)} cases compared, {len(found)} unlisted differences")
        assert worked > len(before) / 10
        return found


@pytest.mark.parametrize("language", LANGUAGES)
def test_the_defaults_differ_only_by_their_rows(language, tmp_path):
    probe = Probe(language, 10, tmp_path)
    old, new = (probe.run(TODAY, ASPEN_DEFAULTS=release) for release in ("0.2", ""))
    found = probe.unlisted("0.2 to none", old, new, {*probe.changed_in("0.3"), *probe.corrections.get("0.2", ())})
    assert not found, "\n".join(found)


@pytest.mark.long
@pytest.mark.parametrize("language", LANGUAGES)
def test_every_difference_from_a_release_is_listed(language, tmp_path):
    probe = Probe(language, 200, tmp_path)
    old = {release: probe.run(with_own_bindings(release, language)) for release in ("0.2", "0.3")}
    new = {release: probe.run(TODAY, ASPEN_DEFAULTS=release) for release in ("0.2", "", "0.4")}
    wrong = {release: set(probe.corrections.get(release, ())) for release in old}
    found = [
        *probe.unlisted("0.2 to its defaults", old["0.2"], new["0.2"], wrong["0.2"]),
        *probe.unlisted("0.2 to today", old["0.2"], new[""], wrong["0.2"] | probe.changed_in("0.3")),
        *probe.unlisted("0.3 to today", old["0.3"], new[""], wrong["0.3"]),
        *probe.unlisted("today to 0.4", new[""], new["0.4"], probe.changed_in("0.4"), may_refuse=True),
    ]
    assert not found, "\n".join(found)
    assert probe.differed == {*probe.rows, *wrong["0.2"], *wrong["0.3"]}, "a listed trait makes no difference"


@pytest.mark.long
def test_a_planted_refusal_is_caught(tmp_path):
    (installed,) = TODAY.glob("build/demo/venv/lib/*/site-packages/aspen")
    table = shutil.copytree(installed, tmp_path / "planted/aspen") / "_base/_defaults_gen.py"
    table.write_text(table.read_text().replace('lossy_values="warn"', 'lossy_values="refuse"'))
    probe = Probe("python", 0, tmp_path)
    old = probe.run(with_own_bindings("0.2", "python"))
    listed = {*probe.changed_in("0.3"), *probe.corrections.get("0.2", ())}
    assert not probe.unlisted("today", old, probe.run(TODAY), listed)
    assert probe.unlisted("planted", old, probe.run(TODAY, PYTHONPATH=str(tmp_path / "planted")), listed)
