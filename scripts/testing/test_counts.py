"""How many tests a runner says have passed and failed, and which have failed."""

import json
import os
import re
import xml.etree.ElementTree

FAILURES = [
    r"(?:FAILED|ERROR) (\S+\.py\b(?:[^\s\[]*\[.*?\]|\S*))(?: - .*)?",  # pytest
    r"(?:FAIL|ERROR): (\w+ \(.*)",  # unittest
    r"\[  FAILED  \] ([\w/]+\.[\w/]+).*",  # GoogleTest
    r" *\d+/\d+ Test +#\d+: (\S+) \.*[\w ]*\*\*\*(?!Skipped).*",  # ctest
    r" *--- FAIL: (\S+).*",  # go test
    r" *✖ (.*) \([\d.]+ms\)",  # node --test
    r"FAILED: (?:\[code=\d+\] )?(\S+).*",  # ninja
    r"lint: (\S+ FAILED: .*) \(\d+ s\)",
    r"(?: *[\d.]+ s +)?(.+?): FAILED: .*",  # scripts/check_docs
]

# What each runner prints: the number of tests, the number of skipped ones, and whether the first includes the second.
SUMMARIES = [
    (r"^(?:sim|mutants): (\d+) (?:runs|planted),", r"(?!)", False),
    (r"(\d+) passed.* in \d+\.\d+s", r"(\d+) skipped.* in \d+\.\d+s", False),  # pytest
    (r"Ran (\d+) tests? in \d", r"OK \(skipped=(\d+)", True),  # unittest
    (r"\[  PASSED  \] (\d+) test", r"\[  SKIPPED \] (\d+) test", False),  # GoogleTest
    (r"^(?:#|ℹ) pass (\d+)$", r"^(?:#|ℹ) skipped (\d+)$", False),  # node --test
]


def ran_and_skipped(text: str) -> tuple[int, int] | None:
    """Of a command that has succeeded. None if it has printed no summary."""
    text = re.sub(r"\x1b\[[0-9;]*m", "", text).rpartition("sanitize: running")[2]  # it may run the demo first
    if own := re.search(r"^(\d+) passed, \d+ failed\n*\Z", text, re.MULTILINE):
        return int(own[1]), sum(total(skips, text) for _, skips, _ in SUMMARIES)
    counts = [
        (max(0, total(tests, text) - includes * total(skips, text)), total(skips, text))
        for tests, skips, includes in SUMMARIES
        if re.search(f"{tests}|{skips}", text, re.MULTILINE)
    ]
    if not counts and (entries := total(r"tests failed out of (\d+)$", text)):  # ctest, about programs that print none
        counts = [(entries - text.count("***Skipped"), text.count("***Skipped"))]
    return (sum(ran for ran, _ in counts), sum(skipped for _, skipped in counts)) if counts else None


def failures(text: str) -> list[str]:
    """The names of the failed tests in a runner's output, each once."""
    lines = re.sub(r"\x1b\[[0-9;]*m", "", text).splitlines()
    names = (found[1] for line in lines for pattern in FAILURES if (found := re.fullmatch(pattern, line)))
    return list(dict.fromkeys(names))


def from_output(text, status):
    """(passed, failed) of a script that printed `text` and exited with `status`.

    Understands the summaries of pytest, `node --test` and `go test -v`, and lines `N passed, N failed`, which
    take precedence. A script that fails or runs nothing counts as a failure, whatever it printed.
    """
    text = re.sub(r"\x1b\[[0-9;]*m", "", text)
    own = re.findall(r"^(\d+) passed, (\d+) failed$", text, re.MULTILINE)
    if own:
        passed, failed = (sum(int(number) for number in column) for column in zip(*own))
    else:
        passed = failed = 0
        for summary in re.findall(r"^(?:=+ )?(\d+ [a-z].*) in \d+\.\d+s.*$", text, re.MULTILINE):
            passed += total(r"(\d+) passed", summary)
            failed += total(r"(\d+) (?:failed|errors?)", summary)
        passed += total(r"^(?:#|ℹ) pass (\d+)$", text)
        failed += total(r"^(?:#|ℹ) (?:fail|cancelled) (\d+)$", text)
        passed += len(re.findall(r"^\s*--- PASS: ", text, re.MULTILINE))
        failed += len(re.findall(r"^\s*--- FAIL: ", text, re.MULTILINE))
    if failed == 0 and (status != 0 or passed == 0):
        failed = 1
    return passed, failed


def total(pattern, text):
    return sum(int(number) for number in re.findall(pattern, text, re.MULTILINE))


def from_ctest(junit_path, gtest_folder):
    """(passed, failed) of a ctest run: the cases of each GoogleTest program, one for every other test.

    `gtest_folder` holds what the programs wrote under GTEST_OUTPUT=json:FOLDER/.
    """
    passed = failed = 0
    try:
        suite = xml.etree.ElementTree.parse(junit_path).getroot()
    except (OSError, xml.etree.ElementTree.ParseError):
        return 0, 1
    for test in suite.iter("testcase"):
        if test.get("status") == "disabled" or "SKIP_" in (skip_reason(test) or ""):
            continue
        cases_passed, cases_failed = gtest_cases(gtest_folder, test.get("name"))
        test_failed = test.get("status") != "run"
        if test_failed and cases_failed == 0:  # it crashed, or its fault was not in a case
            cases_failed = 1
        elif not test_failed and cases_passed == 0:
            cases_passed = 1
        passed += cases_passed
        failed += cases_failed
    return passed, failed if passed + failed > 0 else 1


def skip_reason(test):
    skipped = test.find("skipped")
    return None if skipped is None else skipped.get("message")


def gtest_cases(folder, name):
    for file_name in (f"{name}_test.json", f"{name}.json"):
        path = os.path.join(folder, file_name)
        if os.path.exists(path):
            with open(path, encoding="utf-8") as file:
                suites = json.load(file)["testsuites"]
            cases = [case for suite in suites for case in suite["testsuite"] if case["result"] == "COMPLETED"]
            failed = sum(1 for case in cases if "failures" in case)
            return len(cases) - failed, failed
    return 0, 0
