"""The files of deploy/, and the packages' list of what they bundle."""

import json
import os
import shutil
import subprocess
import tarfile

import kubernetes_validate
import pytest
import yaml
from conftest import ROOT, run
from cyclonedx.schema import SchemaVersion
from cyclonedx.validation.json import JsonStrictValidator

KUBERNETES = "1.33"


def documents(name):
    return list(yaml.safe_load_all((ROOT / "deploy" / name).read_text()))


@pytest.mark.parametrize("name", ["kubernetes.yaml", "kubernetes-backup.yaml"])
def test_kubernetes_schema(name):
    for document in documents(name):
        kubernetes_validate.validate(document, KUBERNETES, strict=True)


def test_kubernetes_patch_schema():
    (members,) = (one for one in documents("kubernetes.yaml") if one["kind"] == "StatefulSet")
    members["spec"] |= documents("kubernetes-restore.yaml")[0]["spec"]
    kubernetes_validate.validate(members, KUBERNETES, strict=True)
    members["spec"]["template"]["spec"]["containers"][0]["volumeMount"] = []
    with pytest.raises(kubernetes_validate.ValidationError):
        kubernetes_validate.validate(members, KUBERNETES, strict=True)


def test_bill_of_materials():
    with tarfile.open(next(ROOT.glob("dist/aspen-*-linux-*.tar.gz"))) as archive:
        names = archive.getnames()
        text = archive.extractfile(next(name for name in names if name.endswith("aspen.cdx.json"))).read().decode()
    assert JsonStrictValidator(SchemaVersion.V1_5).validate_str(text) is None
    versions = {one["name"]: one["version"] for one in json.loads(text)["components"]}
    assert {"ngtcp2", "blake3", "libgnutls30", "preact", "automerge"} <= versions.keys()
    assert tuple(map(int, versions["rocksdb"].split("."))) >= (9, 10)


def test_image(roots, tmp_path):
    """debootstrap's smallest system stands in for the base image, because the test uses no registry."""
    buildah = f"buildah --root {tmp_path}/store --runroot {tmp_path}/run --storage-driver vfs"
    (tmp_path / "context").mkdir()
    shutil.copy(next(ROOT.glob("dist/aspen_*.deb")), tmp_path / "context")
    build = f"""
        base=$({buildah} from scratch)
        {buildah} add --quiet "$base" {roots}/base /
        {buildah} commit --quiet "$base" localhost/base
        {buildah} build --pull-never --from localhost/base -f {ROOT}/deploy/Dockerfile -t aspen context
        {buildah} from --pull-never --name member localhost/aspen
    """
    options = {"cwd": tmp_path, "env": {**os.environ, "BUILDAH_ISOLATION": "chroot"}, "timeout": 600}
    run(["unshare", "--mount", "bash", "-ec", build], **options)
    image = json.loads(subprocess.check_output([*buildah.split(), "inspect", "--type", "image", "aspen"]))["OCIv1"]
    command = " ".join([*image["config"]["Entrypoint"], *image["config"]["Cmd"]])
    inside = f"""
        [ "$(id -u)" = 10001 ]
        ASPEN_BOOTSTRAP=true ASPEN_ADVERTISE=127.0.0.1:7000 {command} &
        until aspen health; do kill -0 $!; sleep 0.2; done
        aspen kv put greeting hello
        aspen kv get greeting | grep hello
        kill $! && wait $!
    """
    enter = f'ip link set lo up; {buildah} run member -- bash -exc "$0"'
    run(["unshare", "--mount", "--net", "bash", "-ec", enter, inside], **options)
