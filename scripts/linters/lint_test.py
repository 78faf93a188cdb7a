"""scripts/lint against a small repository with one fault per tool."""

import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

# Path: its text, and the name of the finding.
FAULTS = {
    "core/half.h": ("#pragma once\ninline double half(int n) { return 1.0 * (n / 2); }\n", "integer-division"),
    "core/same_test.cc": ("bool same(int n) { return n == n; }\n", "redundant-expression"),
    # Large enough for the precompiled headers.
    "tools/moved.cc": (
        "#include <map>\nint f(std::map<int, int> m) { auto n = std::move(m); return m[0]; }" + "\n" * 10_000,
        "use-after-move",
    ),
    "tools/unused_test.py": ("import os\n", "F401"),
    "tools/untyped": ("#!/usr/bin/env python3\ndef same(n):\n    return n\n", "no-untyped-def"),
    "tools/unquoted": ("#!/bin/sh\nls $1\n", "SC2086"),
    "lib/unused.test.mjs": ("const unused = 1;\n", "no-unused-vars"),
    "lib/untyped.js": ("exports.same = (n) => n;\n", "TS7006"),
    "go/same.go": ("package p\n\nfunc Same(n int) bool { return n == n }\n", "SA4000"),
}
# These use the faulty files. The two C++ files cannot share a translation unit.
CLEAN = {
    "core/a.cc": '#include "core/half.h"\nstatic int clash;\n',
    "core/b.cc": "static int clash;\n",
    "lib/user.js": "require('./untyped.js').same(1);\n",
    "tools/plain_test.py": "def same(n):\n    return n\n",
    "go/go.mod": "module p\n\ngo 1.19\n",
    "go/user.go": "package p\n\nfunc User() bool { return Same(1) }\n",
}


def lint(*arguments, exempt=()):
    files = {path: text for path, (text, _) in FAULTS.items()} | CLEAN
    files["scripts/linters/exempt.txt"] = "\n".join(exempt)
    with tempfile.TemporaryDirectory() as root:
        for path, text in files.items():
            Path(root, path).parent.mkdir(parents=True, exist_ok=True)
            Path(root, path).write_text(text)
        command = [sys.executable, Path(__file__).resolve().parents[1] / "lint", "--root", root, *arguments]
        done = subprocess.run(command, cwd=root, capture_output=True, text=True)
    return done.returncode, done.stdout + done.stderr


class LintTest(unittest.TestCase):
    def test_faults_in_new_files_are_found(self):
        status, output = lint()
        self.assertEqual(status, 1, output)
        for _, finding in FAULTS.values():
            self.assertIn(finding, output)

    def test_faults_in_exempt_files_are_ignored(self):
        status, output = lint(exempt=FAULTS)
        self.assertEqual(status, 0, output)
        self.assertIn("5 passed, 0 failed", output)

    def test_only_named_files_are_checked(self):
        self.assertIn("0 passed, 1 failed", lint("tools/unquoted")[1])

    def test_a_missing_file_is_an_error(self):
        status, output = lint("missing.py")
        self.assertEqual(status, 2)
        self.assertIn("missing.py is not a file", output)


if __name__ == "__main__":
    unittest.main()
