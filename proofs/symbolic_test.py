"""The executor agrees with the processor, and fails on what it cannot prove."""

import itertools
import subprocess
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import code_proofs
from solver import UnprovedError

HEAD = '#include "proofs/rules/proof.h"\n'
EDGES = [0, 1, 2**31, 2**32 - 1, 2**63, 2**64 - 1]
EXPRESSIONS = ["a + b", "a - b", "a * b", "a / (b / 2 + 1)", "uint32_t(a) - uint32_t(b)", "int8_t(a) * int16_t(b)"]
EXPRESSIONS += ["a <= b", "int64_t(a) < int64_t(b)", "int32_t(a) >= int64_t(b)", "(a > 1) ^ (b > 0)", "a && !b ? a : b"]
FAILURES = {
    'prove("small", any_number() + 1 > 0);': "'small' does not hold",
    "int64_t n = any_number(); ++n;": "the behaviour is defined",
    "uint64_t n = 1 / any_number();": "the behaviour is defined",
    "char text[2]; int at = 2; text[at] = 0;": "invalid memory",
    "int* freed = new int; delete freed; *freed = 1;": "invalid memory",
    'int never; prove("zero", never == 0);': "uninitialised",
    "double half = any_number() / 2.0;": "unknown instruction",
    "uint64_t n = any_number() >> 1;": "unknown instruction",
    "void elsewhere(); elsewhere();": "unknown function",
    'given(any_up_to(1) > 1); prove("anything", false);': "can never hold",
    'prove("one", true); if (any_up_to(1) > 1) prove("other", true);': "no path reaches 'other'",
    "for (;;) given(true);": "has not ended",
    'uint64_t n = [] { if (any_bool()) return 1; return 2; }(); prove("first", n == 1);': "'first' does not hold",
    'uint64_t n = any_number(); [=] { if (n > 5) return; }(); prove("large", n > 5);': "'large' does not hold",
    'uint64_t n = any_number(); [=] { if (n > 5) return; }(); prove("small", n <= 5);': "'small' does not hold",
}


class Executor(unittest.TestCase):
    def setUp(self) -> None:
        self.source = Path(self.enterContext(tempfile.TemporaryDirectory()), "test.cc")

    def prove(self, body: str) -> str:
        self.source.write_text(f"{HEAD}THEOREM(test) {{ {body} }}")
        return code_proofs.prove(self.source)

    def test_symbolic_numbers_behave_as_the_processor_does(self) -> None:
        pairs = list(itertools.product(EDGES, EDGES))
        shown = "".join(f'printf("%lu ", uint64_t({each}));' for each in EXPRESSIONS)
        cases = "".join(f"{{ uint64_t a = {a}U, b = {b}U; {shown} }}" for a, b in pairs)
        self.source.write_text(f"#include <cstdint>\n#include <cstdio>\nint main() {{ {cases} }}")
        subprocess.run(["clang++-19", "-w", self.source, "-o", self.source.with_suffix("")], check=True)
        results = iter(subprocess.check_output(self.source.with_suffix(""), text=True).split())
        body = "uint64_t a = any_number(), b = any_number();"
        for a, b in pairs:
            claims = "".join(f'prove("{a} {b}: {each}", uint64_t({each}) == {next(results)}U);' for each in EXPRESSIONS)
            body += f"if (all_hold(a == {a}U, b == {b}U)) {{ {claims} return; }}"
        self.assertIn(f"{len(pairs) * len(EXPRESSIONS)} obligations", self.prove(body))

    def test_what_is_wrong_or_not_understood_fails(self) -> None:
        self.enterContext(mock.patch("symbolic.executor.JUMPS_MAX", 100))
        for body, error in FAILURES.items():
            with self.subTest(body), self.assertRaisesRegex(UnprovedError, error):
                self.prove(body)

    def test_a_solver_that_gives_up_fails(self) -> None:
        self.enterContext(mock.patch("solver.SOLVER_SECONDS_MAX", 1))
        numbers = "".join(f"__int128 {name} = any_between(1, 1 << 30);" for name in "xyz")
        with self.assertRaisesRegex(UnprovedError, "gave up"):
            self.prove(f'{numbers} prove("Fermat", x * x * x + y * y * y != z * z * z);')
