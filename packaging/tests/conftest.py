"""Runs shell scripts in disposable Debian roots, or on this machine."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

HERE = Path(__file__).parent
ROOT = HERE.parent.parent
sys.path.append(str(HERE.parent))
# Changes go to an overlay. The mounts and the processes end with the namespaces, whose only network is loopback.
ENTER = """
mkdir work root
mount -t overlay overlay -o "lowerdir=$1,upperdir=upper,workdir=work" root
mount -t proc proc root/proc
ip link set lo up
chroot root env -i -C /project HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin bash -c "$2"
"""
PRELUDE = "set -euxo pipefail; . programs/functions.sh\n"


def run(command, **options):
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, **options)
    if done.returncode != 0:
        pytest.fail(done.stdout[-6000:], pytrace=False)
    print(*(line for line in done.stdout.splitlines() if line.startswith("installed in")), end=" ")


@pytest.fixture(scope="session")
def roots():
    if os.geteuid() != 0:
        pytest.exit("the package tests need root, for debootstrap and chroot", 1)
    folder = Path(os.environ.get("ASPEN_TEST_ROOTS", ROOT / "build/package-roots")).absolute()
    subprocess.run([HERE / "make-roots", folder], check=True)
    return folder


@pytest.fixture
def in_root(roots, tmp_path):
    def run_script(name, script):
        shutil.copytree(ROOT / "dist", tmp_path / "upper/dist")
        shutil.copytree(ROOT / "examples", tmp_path / "upper/examples")
        shutil.copytree(HERE / "programs", tmp_path / "upper/project/programs")
        unshare = ["unshare", "--mount", "--net", "--pid", "--kill-child"]
        run([*unshare, "sh", "-ec", ENTER, "enter", roots / name, PRELUDE + script], cwd=tmp_path, timeout=600)
        shutil.rmtree(tmp_path / "upper")

    return run_script


@pytest.fixture(scope="session")
def repository(tmp_path_factory):
    """A git repository with the working tree's files, committed or not."""
    folder = tmp_path_factory.mktemp("repository")
    script = """
        git ls-files -z --cached --others --exclude-standard | tar c --null --ignore-failed-read -T - | tar x -o -C "$0"
        cd "$0" && git init -q && git add -A && git -c user.name=test -c user.email=test@localhost commit -qm test
    """
    run(["sh", "-ec", script, folder], cwd=ROOT)
    return folder


@pytest.fixture
def on_host(repository, tmp_path):
    """Builds are unoptimised here: they are quicker and follow the same steps."""
    shutil.copytree(HERE / "programs", tmp_path / "programs")
    unoptimised = "-DCMAKE_CXX_FLAGS_RELEASE=-O0"
    environment = {"ASPEN_CMAKE_ARGS": unoptimised, "CMAKE_ARGS": unoptimised, **os.environ}
    environment.update(ROOT=str(ROOT), REPOSITORY=str(repository), ASPEN_LIB_DIR="")
    return lambda script: run(["bash", "-c", PRELUDE + script], cwd=tmp_path, env=environment, timeout=3600)
