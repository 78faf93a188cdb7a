"""`make dogfood`, with a step that repackages the existing binaries instead of building them."""

import subprocess
import sys
from pathlib import Path

if __name__ == "__main__":
    script = Path(__file__).resolve().parents[2] / "scripts/dogfood"
    sys.exit(subprocess.run([script, "--aspen", sys.argv[1], "--step", "repackage"], check=False).returncode)
