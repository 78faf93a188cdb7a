import shutil
from pathlib import Path

import pytest
from host_support import ROOT, package, run


@pytest.fixture(scope="session")
def tarball():
    return package(f"aspen-*-linux-{run('node', '-p', 'process.arch').strip()}.tgz")


@pytest.fixture(scope="session")
def project(tmp_path_factory, tarball):
    """A folder with the programs and the package, which npm installs without scripts."""
    folder = tmp_path_factory.mktemp("node")
    for programs in (Path(__file__).parent / "programs", ROOT / "bindings/node/test/guest"):
        shutil.copytree(programs, folder, dirs_exist_ok=True)
    (folder / "package.json").write_text("{}")
    run("npm", "install", "--offline", "--ignore-scripts", "--no-audit", "--no-update-notifier", tarball, cwd=folder)
    return folder


@pytest.fixture
def here(project, ticket, tmp_path):
    """Runs a command in the project."""
    quiet = {"DO_NOT_TRACK": 1, "DENO_NO_UPDATE_CHECK": 1, "NO_COLOR": 1}
    defaults = {"cwd": project, "timeout": 120, "HOME": tmp_path, "TMPDIR": tmp_path, **quiet}
    return lambda *command, **options: run(*command, **{**defaults, **options})
