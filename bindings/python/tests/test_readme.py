"""The README's first program runs as written."""

import os
import subprocess
import sys
from pathlib import Path


def test_the_first_program():
    readme = (Path(os.environ["ASPEN_FIXTURES"]).parents[1] / "README.md").read_text()
    program = readme.split("```python\n")[1].split("```")[0]
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=60, check=False)
    assert (done.stdout, done.stderr, done.returncode) == ("b'6'\n", "", 0)
