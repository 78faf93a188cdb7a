#!/usr/bin/env python3
"""Runs `gen_asyncio --check` on a copy of the Python package."""

import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PACKAGE = "bindings/python/aspen"


class GenAsyncioTest(unittest.TestCase):
    def test_check_names_stale_missing_and_orphaned_files(self) -> None:
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(ROOT / PACKAGE, root / PACKAGE)
        (root / "scripts").mkdir()
        script = shutil.copy(ROOT / "scripts/gen_asyncio", root / "scripts")
        files = {path.name: path for path in root.rglob("*.py")}
        with files["_admin.py"].open("a") as source:
            source.write("\n    def more(self) -> None:\n        run(self._more())\n")
        files["_aio_bus.py"].write_text(files["_aio_bus.py"].read_text().replace("await run", "run", 1))
        files["_aio_lease.py"].unlink()
        files["_wasm.py"].unlink()
        done = subprocess.run([sys.executable, script, "--check"], capture_output=True, text=True)
        self.assertEqual(done.returncode, 1)
        for name in "admin", "bus", "lease":
            self.assertIn(f"_aio_{name}.py is stale; run scripts/gen_asyncio", done.stderr)
        self.assertIn("_aio_wasm.py has no source", done.stderr)
        self.assertEqual(len(done.stderr.splitlines()), 4, done.stderr)


if __name__ == "__main__":
    unittest.main()
