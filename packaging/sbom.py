"""The list of all that a package bundles, as a CycloneDX document."""

import json
import re
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any
from urllib.parse import quote

from common import RELEASE, VERSION, run

Component = dict[str, Any]


def component(kind: str, name: str, version: str) -> Component:
    """`kind` begins the package URL, such as "npm" or "deb/debian"."""
    return {"type": "library", "name": name, "version": version, "purl": f"pkg:{kind}/{quote(name)}@{quote(version)}"}


def debian(packages: Iterable[str]) -> Iterator[Component]:
    for line in run("dpkg-query", "--show", "-f", "${Package} ${Version}\n", *packages).splitlines():
        yield component("deb/debian", *line.split())


def compiled() -> Iterator[Component]:
    """The libraries of cmake/sources.cmake."""
    for line in (RELEASE / "sources/list.txt").read_text().splitlines():
        name, version, sha256, licence, url = line.split()
        source = {"type": "distribution", "url": url, "hashes": [{"alg": "SHA-256", "content": sha256}]}
        details = {"licenses": [{"license": {"id": licence}}], "externalReferences": [source]}
        yield component("generic", name, version) | details


def listed_in(licences: Path, kind: str) -> Iterator[Component]:
    """The packages that head the sections of a layer's licenses.txt."""
    for name, version in re.findall(r"^={4,} (\S+) v?(\d\S*) ", licences.read_text(), re.MULTILINE):
        yield component(kind, name, version)


def write(path: Path, components: Iterable[Component]) -> None:
    document = {
        "bomFormat": "CycloneDX",
        "specVersion": "1.5",
        "version": 1,
        "metadata": {"component": {"type": "library", "name": "aspen", "version": VERSION}},
        "components": sorted(components, key=lambda one: str(one["purl"])),
    }
    path.write_text(json.dumps(document, indent=2) + "\n")
