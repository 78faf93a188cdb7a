"""The packages in dist/arm64 under qemu-user, beside this machine's build. Run with `make test-packages ARCH=arm64`."""

import json
import os
import random
import re
import select
import shlex
import subprocess
import sys
import sysconfig
import time

import pytest
from conftest import HERE, PRELUDE, ROOT, run

DIST = ROOT / "dist/arm64"
SYSROOT = ROOT / "build/arm64/sysroot"
QEMU = [ROOT / "build/arm64/qemu/usr/bin/qemu-aarch64-static", "-L", SYSROOT]
NATIVE = ROOT / "build/release/bin/aspen"
BLOB = random.Random(1).randbytes(2**20 + 12345)
SECONDS_MAX = 300


def output(*command, stdin=b""):
    done = subprocess.run(list(map(str, command)), input=stdin, capture_output=True, timeout=SECONDS_MAX)
    assert done.returncode == 0, (done.stdout + done.stderr).decode(errors="replace")[-4000:]
    return done.stdout


def emulated(launcher, program, *options):
    """Writes a script that runs `program`, as the kernel cannot start it by itself."""
    launcher.write_text(f'#!/bin/sh\nexec {shlex.join(map(str, [*QEMU, *options, program]))} "$@"\n')
    launcher.chmod(0o755)
    return launcher


@pytest.fixture(scope="session")
def tree(tmp_path_factory):
    folder = tmp_path_factory.mktemp("tarball")
    output("tar", "xf", *DIST.glob("aspen-*-linux-aarch64.tar.gz"), "-C", folder, "--strip-components=1")
    return folder


@pytest.fixture(scope="session")
def arm(tree, tmp_path_factory):
    return emulated(tmp_path_factory.mktemp("bin") / "aspen", tree / "bin/aspen")


@pytest.fixture
def shell(tree, tmp_path):
    """Runs a script that has programs/functions.sh, and `arm PROGRAM...` to emulate."""
    (tmp_path / "programs").symlink_to(HERE / "programs")
    variables = {"ROOT": ROOT, "DIST": DIST, "SYSROOT": SYSROOT, "PKG_CONFIG_PATH": tree / "lib/pkgconfig"}
    variables["ASPEN_FIXTURES"] = ROOT / "cross_lang_tests/fixtures"
    variables["CROSS_CC"] = f"clang-19 --target=aarch64-linux-gnu --sysroot={SYSROOT} -fuse-ld=lld -Qunused-arguments"
    start = f'arm() {{ {shlex.join(map(str, QEMU))} "$@"; }}\n{PRELUDE}'
    return lambda script: run(["bash", "-c", start + script], cwd=tmp_path, env=os.environ | variables, timeout=3600)


class Cluster:
    def __init__(self, folder):
        self.folder, self.ticket, self.processes, self.ready = folder, None, {}, {}

    def start(self, program, name, *how):
        """Forms the cluster, joins it, or opens the member's data again at its address. Returns the member's id."""
        if not how and name not in self.ready:
            how = ["--join", self.ticket] if self.ticket else ["--bootstrap"]
        listen = self.ready.get(name, {}).get("listen", "127.0.0.1:0")
        command = [program, "node", "--dir", self.folder / name, "--listen", listen, "--timeout", "2m", *how]
        process = self.processes[name] = subprocess.Popen(command, stdout=subprocess.PIPE)
        assert select.select([process.stdout], [], [], SECONDS_MAX)[0], f"{name} did not start"
        self.ready[name] = json.loads(process.stdout.readline())
        self.ticket = self.ready[name]["ticket"]
        return self.ready[name]["node_id"]

    def kill(self, name):
        with self.processes.pop(name) as process:
            process.kill()

    def ask(self, program, *arguments, stdin=b""):
        return output(program, "--ticket", self.ticket, "--timeout", "2m", *arguments, stdin=stdin)

    def json(self, program, *arguments, stdin=b""):
        return json.loads(self.ask(program, *arguments, "-o", "json", stdin=stdin))

    def write(self, program, name):
        """Bytes above 0x7f, numbers in an index, a document and a blob. Returns the blob's digest."""
        self.ask(program, "kv", "put", "--hex", f"ff80{name.encode().hex()}", "80ff7f")
        for number in (-(2**63), -0.5, 2**53 + 1, 1e300):
            self.ask(program, "kv", "put", f"n/{name}/{number}", json.dumps({"n": number}))
        self.ask(program, "doc", "set", name, "/text", "--text", "naïve")
        return self.json(program, "blob", "put", stdin=BLOB + name.encode())["digest"]

    def contents(self, program, names):
        return [
            self.json(program, "kv", "range")["entries"],
            self.json(program, "index", "scan", "numbers")["entries"],
            [self.ask(program, "doc", "get", name, "--json") for name in names],
            self.ask(program, "sql", "select key, value ->> 'n' from kv where key glob 'n/*' order by 2, 1"),
        ]


@pytest.fixture
def cluster(tmp_path):
    cluster = Cluster(tmp_path)
    yield cluster
    for name in list(cluster.processes):
        cluster.kill(name)


def test_the_engine_passes_the_fixtures():
    said = output(*QEMU, ROOT / "build/arm64/release/bin/fixtures_test", "--gtest_brief=1").decode()
    assert re.search(r"PASSED  \] [1-9]", said), said


def test_a_member_joins_native_ones_and_leads_them(cluster, arm):
    cluster.start(NATIVE, "a")
    cluster.start(NATIVE, "b")
    cluster.ask(NATIVE, "index", "create", "numbers", "n/", "json:/n")
    cluster.write(NATIVE, "before")
    joined = cluster.start(arm, "c")
    deadline = time.monotonic() + SECONDS_MAX
    while subprocess.run([NATIVE, "--ticket", cluster.ticket, "health", "--strict"], capture_output=True).returncode:
        assert time.monotonic() < deadline, cluster.ask(NATIVE, "status")
        time.sleep(0.5)
    assert [peer["node_id"] for peer in cluster.json(NATIVE, "find", 'arch == "aarch64"')["peers"]] == [joined]
    assert cluster.json(NATIVE, "member", "lead", joined) == {"leader": joined}
    digest = cluster.write(arm, "after")
    assert cluster.ask(NATIVE, "blob", "get", digest) == BLOB + b"after"
    expected = cluster.contents(NATIVE, ["before", "after"])
    assert len(expected[1]) == 8

    cluster.kill("a")  # every quorum now needs the ARM64 member
    assert cluster.contents(arm, ["before", "after"]) == expected
    cluster.ask(NATIVE, "kv", "put", "last", "written")
    assert b"written" in cluster.ask(arm, "kv", "get", "last")


def test_each_architecture_opens_the_data_of_the_other(cluster, arm):
    cluster.start(NATIVE, "a")
    cluster.ask(NATIVE, "index", "create", "numbers", "n/", "json:/n")
    digests = {}
    for name, writer, reader in (("native", NATIVE, arm), ("arm", arm, NATIVE)):
        digests[name] = cluster.write(writer, name)
        expected = cluster.contents(writer, digests)
        assert len(expected[1]) == 4 * len(digests)
        cluster.kill("a")
        assert json.loads(output(reader, "verify", cluster.folder / "a", "-o", "json"))["ok"]
        cluster.start(reader, "a")
        assert cluster.contents(reader, digests) == expected
        assert cluster.ask(reader, "blob", "get", digests[name]) == BLOB + name.encode()


def test_each_architecture_repairs_a_coded_backup_of_the_other(cluster, arm):
    cluster.start(NATIVE, "a")
    digest = cluster.json(NATIVE, "blob", "put", stdin=BLOB)["digest"]
    for name, writer, reader in (("native", NATIVE, arm), ("arm", arm, NATIVE)):
        backup = cluster.folder / f"{name}.backup"
        cluster.ask(writer, "backup", backup, "--code", "4+2")
        lost = list(backup.glob("*.[01]"))
        assert lost
        for shard in lost:
            shard.unlink()
        cluster.kill(*cluster.processes)
        cluster.start(reader, name, "--restore-from", backup)
        assert cluster.ask(reader, "blob", "get", digest) == BLOB


def test_the_data_of_a_released_version_opens(arm):
    run([sys.executable, "-B", ROOT / "tools/tests/stored_data_test.py", arm], timeout=1800)


def test_pages_of_64_kib(cluster, tree, tmp_path):
    """Some ARM64 kernels have them. A library or an allocator that was built for 4 KiB refuses to start there."""
    large = emulated(tmp_path / "aspen", tree / "bin/aspen", "-p", "65536")
    cluster.start(large, "a")
    cluster.ask(large, "kv", "put", "key", "value")
    assert b"value" in cluster.ask(large, "kv", "get", "key")


def test_every_layer_loads_with_bundled_libraries(tree, arm):
    layers = sorted(tree.glob("lib/aspen-*.so"))
    assert [layer.name for layer in layers] == sorted(file.name for file in ROOT.glob("build/release/lib/aspen-*.so"))
    assert b"cannot be used" not in output(arm, "help")
    for file in (tree / "bin/aspen", *layers):
        listed = output(*QEMU, SYSROOT / "lib/ld-linux-aarch64.so.1", "--list", file).decode()
        of_system = set(re.findall(r"/aarch64-linux-gnu/lib([^.]+)\.so", listed))
        assert {"c"} <= of_system <= {"c", "m", "z", "pthread", "gcc_s", "stdc++"}, listed


def test_wheel(shell):
    shell(f"""
        {sys.executable} -m zipfile --extract "$DIST"/aspen-*-manylinux_*_aarch64.whl site
        licensed site/aspen-*.dist-info/licenses
        export PYTHONPATH=$PWD/site:{sysconfig.get_path("purelib")} PYTHONDONTWRITEBYTECODE=1
        tour arm "$SYSROOT/usr/bin/python3" programs/tour.py
        cp -r "$ROOT/bindings/python/tests" .
        PYTEST_DISABLE_PLUGIN_AUTOLOAD=1 arm "$SYSROOT/usr/bin/python3" -m pytest -q tests/test_tuple.py
        {sys.executable} -m zipfile --extract "$DIST"/simulation/*_aarch64.whl site
        simulate='import aspen.simulation as s; s.run(s.Simulation.connect, seeds=1)'
        ASPEN_SIMULATION=1 arm "$SYSROOT/usr/bin/python3" -c "$simulate"
    """)


def test_npm_tarball(shell):
    shell("""
        mkdir -p node_modules/aspen
        tar xf "$DIST"/aspen-*-linux-arm64.tgz -C node_modules/aspen --strip-components=1
        test "$(node --print 'require("aspen/package.json").cpu.join()')" = arm64
        licensed node_modules/aspen/licenses
        cp programs/tour.mjs "$ROOT"/bindings/node/test/{wire,fixtures.test}.mjs .
        tour arm "$SYSROOT/usr/bin/node" tour.mjs
        arm "$SYSROOT/usr/bin/node" fixtures.test.mjs
    """)


def test_deb_with_c(shell):
    shell("""
        test "$(dpkg-deb --field "$DIST"/aspen_*_arm64.deb Architecture)" = arm64
        dpkg-deb --extract "$DIST"/aspen_*_arm64.deb .
        licensed usr/share/aspen/licenses
        export PKG_CONFIG_PATH=$PWD/usr/lib/pkgconfig
        pkg-config --cflags --libs aspen | xargs $CROSS_CC "$ROOT/examples/c/call.c"
        test "$(arm a.out data)" = 'hello, world'
    """)


def test_go(shell):
    shell("""
        tar xf "$DIST"/aspen-*-go.tar.gz
        cp programs/go/* .
        PATH=$PATH:/usr/local/go/bin
        go mod edit -replace=aspen="$(echo ./aspen-*-go)"
        CC=$CROSS_CC CGO_ENABLED=1 GOARCH=arm64 GOPROXY=off go build -o program .
        tour arm program
    """)
