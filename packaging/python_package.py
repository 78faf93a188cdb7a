"""The manylinux wheels and the sdist."""

import shutil
import sys
from importlib import metadata
from pathlib import Path

import simulation_package
from bundle import Bundle
from common import CROSS, OUT, ROOT, SYSROOT, VERSION, run

# Only the DHT plug-in needs these, and takes them from the system.
NOT_BUNDLED = ("libtorrent-rasterbar.so.*", "libssl.so.*", "libcrypto.so.*")


def cross_variables(python: str) -> list[str]:
    """What makes this machine's `python` build a wheel for the same version on ARM64."""
    version = run(python, "-c", "import sysconfig; print(sysconfig.get_python_version())")
    headers = SYSROOT / f"usr/include/python{version}"
    if not headers.is_dir():
        sys.exit(f"packages: there are no ARM64 headers for Python {version}; use PYTHONS=/usr/bin/python3")
    return [
        "_PYTHON_HOST_PLATFORM=linux-aarch64",
        f"SETUPTOOLS_EXT_SUFFIX=.cpython-{version.replace('.', '')}-aarch64-linux-gnu.so",
        f"SKBUILD_CMAKE_DEFINE=CMAKE_TOOLCHAIN_FILE={ROOT}/cmake/arm64.cmake;Python_INCLUDE_DIR={headers}",
        "SKBUILD_INSTALL_STRIP=false",  # this machine's strip cannot read the files, so the linker does it
        "LDFLAGS=-s",
    ]


def write_wheel(python: str, work: Path) -> Bundle:
    pip = ["env", *(cross_variables(python) if CROSS else []), sys.executable, "-m", "pip", "--python", python]
    run(*pip, "wheel", "--no-deps", "--wheel-dir", work / "built", ROOT)
    repair = ["auditwheel", "repair", "--zip-compression-level=0", *(f"--exclude={name}" for name in NOT_BUNDLED)]
    if CROSS:
        folders = f"{SYSROOT}/usr/lib/aarch64-linux-gnu:{SYSROOT}/lib/aarch64-linux-gnu"
        repair = ["env", f"AUDITWHEEL_LD_LIBRARY_PATH={folders}", *repair]
    run(*repair, "-w", work / "repaired", *work.glob("built/*.whl"))
    run("wheel", "unpack", "--dest", work, *work.glob("repaired/*.whl"))
    tree = work / f"aspen-{VERSION}"
    bundle = Bundle(tree)
    licences = tree / f"aspen-{VERSION}.dist-info/licenses"
    bundle.copy_licences(licences)
    pybind11 = next(file for file in metadata.files("pybind11") or [] if file.name == "LICENSE")
    (licences / "pybind11").write_text(pybind11.read_text())
    packed = Path(shutil.copytree(tree, work / "packed"))  # the bundle keeps the whole tree
    simulation_package.split_wheel(packed)
    run("wheel", "pack", "--dest-dir", OUT, packed)
    return bundle


def write_sdist() -> None:
    commit = ROOT / "COMMIT"  # for cmake/release.cmake, as the package has no .git
    in_checkout = (ROOT / ".git").exists()
    if in_checkout:
        commit.write_text(run("git", "rev-parse", "HEAD"))
    try:
        run(sys.executable, "-P", "-m", "build", "--sdist", "--no-isolation", "--outdir", OUT, ROOT)
    finally:
        if in_checkout:
            commit.unlink()
