"""Generated actor classes and workflows keep their results from one release to the next.

LANGUAGE/generate.py writes a program that uses only the API of release 0.2. The program composes its cases from
*traits*, and prints each case's traits and its result or error. LANGUAGE/differences.toml lists the traits whose
results may differ: by a row of capi/defaults.toml, or because an earlier release's result was wrong. Its
`unordered` traits issue steps in an order that varies, so chance decides whether `step_order` pauses them.
"""

import json
import os
import runpy
import shutil
import tempfile
import tomllib
from pathlib import Path

import pytest
from release_trees import TODAY, as_released, compile_program, output_of, with_own_bindings

HERE = Path(__file__).parent
LANGUAGES = ["python", "node", "go", "cpp"]
SEED = int(os.environ.get("ASPEN_SAMPLE_SEED", "1"))
OPTIONS = tomllib.loads((TODAY / "capi/defaults.toml").read_text())["options"]
COLUMNS = ["0.2", "0.3", "none", "0.4"]


def default_of(row, column):
    since = OPTIONS[row]["since"]
    return [since[one] for one in COLUMNS[: COLUMNS.index(column) + 1] if one in since][-1]


class Probe:
    def __init__(self, language, count, folder):
        self.language, self.count, self.folder = language, count, folder
        listed = tomllib.loads((HERE / language / "differences.toml").read_text())
        self.rows, self.corrections = listed.get("rows", {}), listed.get("corrections", {})
        self.unordered = set(listed.get("unordered", ()))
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

    def changed(self, first, second):
        """The traits of the rows in which two columns differ."""
        return {trait for trait, row in self.rows.items() if default_of(row, first) != default_of(row, second)}

    def corrected(self, release):
        return set(self.corrections.get(release, ()))

    def unlisted(self, title, before, after, allowed, may_accept=True, may_refuse=False):
        """With `may_accept`, a case that had no result may have any now. The texts of errors are not compared."""
        assert before.keys() == after.keys()
        found = []
        for name, old in before.items():
            new = after[name]
            if new == old or ("error" in old and (may_accept or "error" in new)):
                continue
            self.differed |= (reasons := set(allowed) & set(old["traits"]))
            if not reasons and not (may_refuse and "error" in new):
                found.append(f"{title}: {old} became {new}")
        worked = sum("error" not in case for case in before.values())
        print(f"{self.language}, {title}: {worked} of {len(before)} cases worked, {len(found)} unlisted differences")
        assert worked > len(before) / 10
        return found


@pytest.mark.parametrize("language", LANGUAGES)
def test_the_defaults_differ_only_by_their_rows(language, tmp_path):
    probe = Probe(language, 10, tmp_path)
    old, new = (probe.run(TODAY, ASPEN_DEFAULTS=release) for release in ("0.2", ""))
    found = probe.unlisted("0.2 to none", old, new, probe.changed("0.2", "none") | probe.corrected("0.2"))
    assert not found, "\n".join(found)


@pytest.mark.long
@pytest.mark.parametrize("language", LANGUAGES)
def test_every_difference_from_a_release_is_listed(language, tmp_path):
    probe = Probe(language, 200, tmp_path)
    old = {
        "0.2": probe.run(with_own_bindings("0.2", language)),
        "0.3": probe.run(as_released("0.3", language)),
        "none": probe.run(as_released("0.4", language)),
        "0.4": probe.run(as_released("0.4", language), ASPEN_DEFAULTS="0.4"),
    }
    new = {column: probe.run(TODAY, ASPEN_DEFAULTS=column.replace("none", "")) for column in old}
    found = []
    for column, cases in old.items():
        wrong = probe.corrected(column)
        allowed = wrong | (probe.unordered if default_of("step_order", column) == "fixed" else set())
        found += probe.unlisted(f"{column} to its column", cases, new[column], allowed, may_accept=column == "0.2")
        if column in ("0.2", "0.3"):
            found += probe.unlisted(f"{column} to none", cases, new["none"], wrong | probe.changed(column, "none"))
    found += probe.unlisted("none to 0.4", new["none"], new["0.4"], probe.changed("none", "0.4"), may_refuse=True)
    assert not found, "\n".join(found)
    listed = {*probe.rows, *probe.corrected("0.2"), *probe.corrected("0.3")}
    assert probe.differed - probe.unordered == listed, "a listed trait makes no difference"


@pytest.mark.long
def test_a_planted_refusal_is_caught(tmp_path):
    (installed,) = TODAY.glob("build/demo/venv/lib/*/site-packages/aspen")
    table = shutil.copytree(installed, tmp_path / "planted/aspen") / "_base/_defaults_gen.py"
    table.write_text(table.read_text().replace('lossy_values="warn"', 'lossy_values="refuse"'))
    probe = Probe("python", 0, tmp_path)
    old = probe.run(with_own_bindings("0.2", "python"))
    listed = probe.changed("0.2", "none") | probe.corrected("0.2")
    assert not probe.unlisted("today", old, probe.run(TODAY), listed)
    assert probe.unlisted("planted", old, probe.run(TODAY, PYTHONPATH=str(tmp_path / "planted")), listed)
