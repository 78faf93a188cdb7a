"""Copies of the packages in dist/, renamed as PYPI_NAME and NPM_NAME do it."""

import argparse
import shutil
import sys
from pathlib import Path

import names
import pytest
from conftest import HERE, PRELUDE, ROOT, run


@pytest.fixture(scope="module")
def dist(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("renamed") / "dist"
    shutil.copytree(ROOT / "dist", folder, ignore=shutil.ignore_patterns("arm64"))
    names.rename_all(folder, "Team.aspen-mesh", "@team/mesh")
    return folder


def shell(folder: Path, script: str) -> None:
    shutil.copytree(HERE / "programs", folder / "programs")
    run(["bash", "-c", PRELUDE + script], cwd=folder, timeout=600)


def test_python(dist: Path, tmp_path: Path) -> None:
    shell(tmp_path, f"""
        {sys.executable} -m venv --without-pip venv
        pip='{sys.executable} -m pip --python venv install --no-compile'
        $pip pytest
        $pip --no-index --find-links {dist} --find-links {dist}/simulation 'team-aspen-mesh[simulation]'
        tour venv/bin/python programs/tour.py
        venv/bin/aspen version
        ASPEN_SIMULATION=1 venv/bin/python -c 'import aspen.simulation as s; s.run(s.Simulation.connect, seeds=1)'
        tar xf {dist}/team_aspen_mesh-*.tar.gz
        grep -x 'name = "Team.aspen-mesh"' team_aspen_mesh-*/pyproject.toml
        grep -x 'Name: Team.aspen-mesh' team_aspen_mesh-*/PKG-INFO
    """)


@pytest.mark.parametrize(("alias", "module"), [("aspen@file:", "aspen"), ("", "@team/mesh")])
def test_npm(dist: Path, tmp_path: Path, alias: str, module: str) -> None:
    [package] = dist.glob("team-mesh-*.tgz")
    shell(tmp_path, f"""
        npm install --prefix . --offline --no-audit {alias}{package} {dist}/simulation/team-mesh-simulation-*.tgz
        node_modules/.bin/aspen version
        node -e "require('{module}/simulation').simulate('connect', (world) => world.connect(), {{ seeds: 1 }})"
    """)


@pytest.mark.parametrize("name", ["two words", "../up", "-flag", "naïve", "a/b"])
def test_invalid_names_are_refused(name: str) -> None:
    for check in names.pypi_name, names.npm_name:
        with pytest.raises(argparse.ArgumentTypeError, match="write it like"):
            check(name)
