"""Installs the wheel beside the hosts, and runs each test in a copy of programs/."""

import os
import shutil
import sys
from pathlib import Path

import pytest
from host_support import HOSTS, package, run


@pytest.fixture(scope="session")
def venv():
    folder = HOSTS / "python"
    assert folder.is_dir(), "run `scripts/setup --long`"
    pip = sys.executable, "-m", "pip", "--python", folder / "bin/python"
    run(*pip, "install", "--no-index", "--no-deps", "--force-reinstall", package(f"aspen-*{os.uname().machine}.whl"))
    return folder


@pytest.fixture(autouse=True)
def project(venv, ticket, tmp_path, monkeypatch):
    shutil.copytree(Path(__file__).parent / "programs", tmp_path, dirs_exist_ok=True)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("PATH", str(venv / "bin"), prepend=os.pathsep)
    monkeypatch.delenv("PYTHONPATH", raising=False)
