"""Each layer's data in a copy: written at the origin, read in a cluster that never used the layer, and promoted."""

import os
import signal
import subprocess
import tempfile
import unittest
from typing import NamedTuple

from layer_case import SECONDS_MAX
from sites import Site

PRELUDE = """
trap 'kill $(jobs -p) 2>/dev/null || true; wait' EXIT
serve() { : >ready; aspen "$@" >ready & until test -s ready; do kill -0 $!; sleep 0.1; done; }
git() { command git -c user.name=A -c user.email=a@example.org "$@"; }
push() { git -C work add .; git -C work commit --allow-empty -m $2; git -C work push aspen://$1 HEAD:refs/heads/main; }
launch() {
  aspen deploy launch shop --state $1 --name $1 --trust key.pub --check true -- ./server &
  until aspen deploy status shop | grep $1; do sleep 0.1; done
}
release() {
  printf '#!/bin/sh\\ntouch %s\\nexec sleep 600\\n' $PWD/$1 >server; chmod +x server; tar -cf shop.tar server
  aspen deploy start shop shop.tar --key key --label $1 --stable 100ms
}
"""
KEEPER = "serve secret serve v --key-file key"
# What `sql keep` stores. The command cannot host the daemon that a real cause needs.
LINEAGE = '{"parent": null, "previous": null, "daemon": "pay", "position": 1, "number": 0, "target": "t", "data": "x"}'


class Row(NamedTuple):
    mirrors: list[str]
    fill: str
    read: str
    write: str


ROWS = {
    "ci": Row(
        ["--ci built", "--repo built"],
        """aspen repo create built; serve ci runner --dir one; git init work; mkdir work/.aspen
        echo '{"steps": {"s": {"run": "echo tea >out", "artifacts": ["out"]}}}' >work/.aspen/ci.json
        push built 1; aspen ci wait built 1
        sed -i 's/echo/sleep 20; echo/' work/.aspen/ci.json; push built 2
        until aspen ci list built | grep running; do sleep 0.1; done; kill -9 $!""",
        "aspen ci artifact built 1 s out | grep tea",
        """aspen ci cancel built 2; aspen ci retry built 2; serve ci runner --dir two; aspen ci wait built 2
        push built 3; aspen ci wait built 3""",
    ),
    "deploy": Row(
        ["--bundle deploy/shop/"],
        "aspen deploy keygen key; launch one; release v1",
        "aspen deploy history shop | grep v1",
        "rm v1; launch two; until test -e v1; do sleep 0.1; done; release v2",
    ),
    "dns": Row(
        ["--prefix dns/test/z/"],
        "aspen dns set www.z.test A 192.0.2.1",
        """serve dns serve z.test --listen 127.0.0.1:0
        dig @127.0.0.1 -p $(sed 's/.*://;q' ready) www.z.test | grep 192.0.2.1""",
        "aspen dns set mail.z.test A 192.0.2.2",
    ),
    "docs": Row(
        ["--docs t/"], "aspen doc set t/1 /tea 1", "aspen doc get t/1 --json | grep tea", "aspen doc set t/1 /n 2"
    ),
    "forge": Row(
        ["--repo r"],
        "aspen repo create r; git init work; push r tea",
        "rm -rf clone; git clone aspen://r clone; git -C clone log | grep tea",
        "push r milk",
    ),
    "fuse": Row(
        ["--bundle fuse/v/"],
        "head -c 200000 /dev/urandom >data; mkdir m; serve mount m --volume v; cp data m/file",
        "aspen volume list; serve mount m --volume v --read-only; cmp data m/file",
        "serve mount m --volume v; echo more | tee -a data m/file m/new",
    ),
    "notes": Row(["--prefix notes/"], "aspen jot tea", "aspen jot | grep tea", "aspen jot milk"),
    "secrets": Row(
        ["--prefix secrets/v/"],
        f"""aspen secret init v --key-file key; {KEEPER}; printf tea | aspen secret put v/a
        aspen secret age-identity v/files >identity; echo milk | age -e -i identity >sealed""",
        f"{KEEPER}; aspen secret get v/a | grep tea; age -d -i identity sealed | grep milk",
        f"{KEEPER}; printf x | aspen secret put v/b",
    ),
    "sql": Row(
        ["--prefix sql/lineage/"],
        f"aspen kv put sql/.plugin 'sql format 1'; aspen kv put sql/lineage/{1:064} '{LINEAGE}'",
        "aspen sql 'select daemon from lineage' | grep pay",
        f"aspen kv get sql/.plugin; aspen kv put sql/lineage/{2:064} '{LINEAGE}'",
    ),
}
WITHOUT_DATA = {"console", "import", "mirror", "offsite", "support"}


def shell(site: Site, script: str, folder: str) -> None:
    command, pipe = ["bash", "-ec", PRELUDE + script], subprocess.PIPE
    with subprocess.Popen(
        command, cwd=folder, env=site.environment(), stdout=pipe, stderr=subprocess.STDOUT, process_group=0
    ) as process:
        try:
            output = process.communicate(timeout=SECONDS_MAX)[0]
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGTERM)
            output = process.communicate()[0]
    assert process.returncode == 0, f"{script}\n{output[-2000:].decode(errors='replace')}"


def check_layer(layer: str, origin: Site, copy: Site) -> None:
    if layer == "fuse" and not os.access("/dev/fuse", os.W_OK):
        raise unittest.SkipTest("needs /dev/fuse")
    row, folder = ROWS[layer], tempfile.mkdtemp(dir=origin.folder)
    mirrors = {f"{layer}{number}": what.split() for number, what in enumerate(row.mirrors)}
    for name, what in mirrors.items():
        copy.mirror(name, origin, *what)
    shell(origin, row.fill, folder)
    for name in mirrors:
        assert not (problem := copy.synced(name)["problem"]), problem
    shell(copy, row.read, folder)
    for name in mirrors:
        assert not (warnings := copy.json("mirror", "promote", name)["warnings"]), warnings
    for script in row.write, row.read:
        shell(copy, script, folder)
