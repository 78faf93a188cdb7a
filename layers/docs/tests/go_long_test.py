"""automerge-go edits a document through the Go binding."""

import subprocess
import unittest
from pathlib import Path

from layer_case import Cluster


class Go(unittest.TestCase):
    def test_edits_made_offline_converge(self):
        with Cluster(1) as cluster:
            environment = cluster.environment()
            environment["PATH"] += ":/usr/local/go/bin"
            command = ["go", "test", "-count=1", "-buildvcs=false", "."]
            subprocess.run(command, cwd=Path(__file__).parent / "go", env=environment, check=True)


if __name__ == "__main__":
    unittest.main()
