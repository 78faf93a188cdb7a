"""The goals of bench/rpc_memory, at full size."""

import subprocess

import pytest
from demo_support import ROOT


@pytest.mark.long
def test_streams_and_open_calls_use_bounded_memory():
    done = subprocess.run([f"{ROOT}/bench/rpc_memory"], capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
