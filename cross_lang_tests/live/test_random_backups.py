"""Every backup that the policy promises restores whole, no id is issued twice, and a rehearsal harms nothing."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
from running.demo_support import ASPEN, ROOT
from random_backups import Scenario

sys.path.append(f"{ROOT}/layers/offsite/tests")
from minio_server import MinioServer


def test_a_sample(tmp_path):
    Scenario(tmp_path, str(tmp_path / "repository"), seed=0).run(rounds=1)


@pytest.mark.long
@pytest.mark.parametrize("seed", range(1, 21))
def test_many_sequences(tmp_path, seed):
    Scenario(tmp_path, str(tmp_path / "repository"), seed).run(rounds=5)


@pytest.mark.long
@pytest.mark.parametrize("seed", [101, 102])
def test_on_a_real_s3_server(tmp_path, monkeypatch, seed):
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        monkeypatch.delenv(name)
    settings = {"AWS_ACCESS_KEY_ID": "tester", "AWS_SECRET_ACCESS_KEY": "tester/secret+1", "no_proxy": "*"}
    for name, value in {**settings, "AWS_CONFIG_FILE": os.devnull}.items():
        monkeypatch.setenv(name, value)
    server = MinioServer(tmp_path)
    monkeypatch.setenv("AWS_ENDPOINT_URL", server.url)
    server.start()
    try:
        Scenario(tmp_path, "s3://vault/prod", seed).run(rounds=2)
    finally:
        server.kill()


def test_the_rehearsal_of_the_manual(tmp_path):
    page = Path(ROOT, "docs/operating/rehearsal.md").read_text()
    script, output = re.findall(r"```(?:sh|text)\n(.*?)```", page, re.S)
    environment = {**os.environ, "PATH": f"{Path(ASPEN).parent}:{os.environ['PATH']}"}
    command = ["timeout", "--signal=KILL", "180", "bash", "-euo", "pipefail", "-c", script]
    assert subprocess.check_output(command, cwd=tmp_path, env=environment, text=True) == output
