"""The goals of bench/messaging/rpc_memory.py, at full size."""

import subprocess

import pytest
from running.demo_support import ROOT


@pytest.mark.long
def test_streams_and_open_calls_use_bounded_memory():
    done = subprocess.run([f"{ROOT}/bench/run", "rpc_memory"], capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
