"""Ordinary programs and the guest packages, in C, Go and Rust, on `aspen wasm host` processes."""

import functools
import os
import shutil
import subprocess
import time
from pathlib import Path

import aspen
import pytest
from running.demo_support import ASPEN, COMPILE_GUEST, ROOT
from operator_support import until
from wasm_support import ALLOW, failure, host_starter

GUESTS = Path(__file__).parent / "guests"
LANGUAGES = ["c", pytest.param("go", marks=pytest.mark.long), pytest.param("rust", marks=pytest.mark.long)]
SECONDS = 300  # includes compiling


def build_rust(name, path):
    """With the distribution's compiler, whose library for WASI scripts/setup installs."""
    target = min(Path("/usr/lib/rustlib").glob("wasm32-wasi*")).name
    rustc = ["/usr/bin/rustc", "--edition=2021", "-O", "-Dwarnings", f"--target={target}", "-Cstrip=debuginfo"]
    crate = path.with_name("libaspen_guest.rlib")
    source = f"{ROOT}/bindings/rust_guest/src/lib.rs"
    subprocess.run([*rustc, "--crate-type=rlib", "--crate-name=aspen_guest", "-o", crate, source], check=True)
    kind = [] if name == "tool" else ["--crate-type=cdylib", f"--extern=aspen_guest={crate}"]
    subprocess.run([*rustc, *kind, "-o", path, GUESTS / f"{name}.rs"], check=True)


@pytest.fixture(scope="module")
def build(tmp_path_factory):
    @functools.cache
    def built(language, name):
        path = tmp_path_factory.mktemp(language) / "guest.wasm"
        if language == "rust":
            build_rust(name, path)
        elif language == "go":
            go = [shutil.which("go") or "/usr/local/go/bin/go", "build", "-buildvcs=false", "-o", path]
            what = {"tool": ["./tool"], "packaged": ["-buildmode=c-shared", "./packaged"]}.get(name, [name])
            environment = {**os.environ, "GOOS": "wasip1", "GOARCH": "wasm"}
            subprocess.run([*go, *what], cwd=GUESTS, env=environment, check=True)
        else:
            clang = [word for word in COMPILE_GUEST if name != "tool" or "reactor" not in word]
            subprocess.run([*clang, "-o", path, GUESTS / f"{name}.c"], check=True)
        return path

    return built


@pytest.fixture(scope="module")
def node(cluster):
    with aspen.connect(cluster.ticket) as connected:
        yield connected


@pytest.fixture
def start_host(cluster, tmp_path_factory):
    with host_starter(cluster.ticket) as start:
        yield functools.partial(start, "--cache", tmp_path_factory.getbasetemp() / "compiled")


@pytest.mark.parametrize("language", LANGUAGES)
def test_an_ordinary_program_runs_as_a_job(cluster, node, build, start_host, language):
    start_host("--pool", language)
    tool, large = build(language, "tool"), b"abc" * 100_000
    run = functools.partial(node.wasm.run, tool, pool=language, timeout=SECONDS)
    result = run(large)
    assert result.output == large.upper()
    assert [line.text for line in node.jobs.get(result.job).logs()] == ["one", "two"]

    began = int(time.time())
    first, second = (run(args=["facts"], env={"WHO": "Zoë"}).output.decode().split() for _ in range(2))
    assert first[0] == "Zoë" and began <= int(first[1]) <= time.time() and int(first[2]) >= 19
    assert first[3] != second[3]
    assert "exited with code 3: failed" in failure(run, args=["ls", "/"])

    node.wasm.deploy(f"facts-{language}", tool, "job", pool=language, args=["facts"], env={"WHO": "me"}, timeout=60)
    assert node.jobs.submit(f"facts-{language}", b"").result(timeout=SECONDS).startswith(b"me ")
    command = [ASPEN, "wasm", "run", tool, "--pool", language, "--arg", "facts", "--env", "WHO=you", "--timeout=60s"]
    assert subprocess.check_output([*command, "--ticket", cluster.ticket]).startswith(b"you ")


@pytest.mark.parametrize("language", LANGUAGES)
def test_a_program_gets_only_the_directories_that_it_is_granted(node, build, start_host, tmp_path, language):
    source, target, pool = tmp_path / "in", tmp_path / "out", f"files-{language}"
    (source / "many").mkdir(parents=True)
    target.mkdir()
    for number in range(500):
        (source / f"many/file-{number}").touch()
    (source / "data").write_bytes(os.urandom(1_500_000))
    (tmp_path / "private").write_text("private")
    (source / "inside").symlink_to("data")
    (source / "outside").symlink_to("../private")
    (target / "up").symlink_to(tmp_path)
    os.mkfifo(source / "pipe")
    start_host("--pool", pool, "--dir", f"/in={source}", "--dir", f"/out={target}:rw")

    def run(line, directories=("/in", "/out:rw")):
        tool = build(language, "tool")
        return node.wasm.run(tool, args=line.split(), directories=directories, pool=pool, timeout=SECONDS).output

    assert (run("ls /in/many"), run("size /in/data")) == (b"500\n", b"1500000\n")
    for line in ("mkdir /out/sub", "cp /in/inside /out/sub/a", "mv /out/sub/a /out/b", "rm /out/sub"):
        run(line)
    assert (target / "b").read_bytes() == (source / "data").read_bytes()
    refused = ["cp /in/outside /out/c", "cp /in/../private /out/c", "cp /in/pipe /out/c", "cp /in/data /out/up/c"]
    refused += ["rm /out/up/private", "cp /out/b /in/c", "rm /in/data", "mv /in/data /out/c", "mkdir /in/c"]
    for line in refused:
        assert "exited with code 3" in failure(run, line), line
    assert "exited with code 3" in failure(run, "rm /out/b", ["/out"])
    assert "exited with code 3" in failure(run, "size /in/data", ["/out"])
    assert 'write the directory "/in", which the host does not allow' in failure(run, "", ["/in:rw"])
    assert sorted(os.listdir(target)) == ["b", "up"] and sorted(os.listdir(tmp_path)) == ["in", "out", "private"]


def test_a_job_with_rights_gets_no_more_of_its_deployment(node, build, start_host, tmp_path):
    (tmp_path / "data").write_text("tea")
    vault, readable = node.secrets("guests"), ["kv-read:secrets/guests/secret/who"]
    vault.call("serve", key=vault.call("init")["key"])
    vault.put("who", "hidden")
    start_host("--pool", "rights", "--dir", f"/in={tmp_path}:rw", f"--allow={readable[0]}")
    tool, deploy = build("c", "tool"), functools.partial(node.wasm.deploy, pool="rights", timeout=60)
    deploy("size", tool, "job", args=["size", "/in/data"], directories=["/in"])
    deploy("who", tool, "job", args=["facts"], env={"WHO": "me"}, allow=readable)
    deploy("keys", build("c", "packaged"), "job", allow=ALLOW, children=1)

    def run(kind, **rights):
        return node.jobs.submit(kind, b"", attempts_max=1, **rights).result(timeout=SECONDS)

    assert run("size") == run("size", paths=["/in"]) == b"3\n"
    assert "exited with code 3" in failure(run, "size", paths=[])
    assert '"/in:rw", which is not among' in failure(run, "size", paths=["/in:rw"])
    assert run("who", secrets=["WHO=guests/who"]).startswith(b"hidden ")
    assert "the secret guests/who" in failure(run, "size", secrets=["WHO=guests/who"])
    assert "denied kv-" in failure(run, "keys", allow=["publish:app/"])
    assert "kv-read:other/" in failure(run, "keys", allow=["kv-read:other/"])


@pytest.mark.long
def test_gofmt_is_a_job_kind(node, build, start_host):
    start_host("--pool", "gofmt")
    node.wasm.deploy("format", build("go", "cmd/gofmt"), "job", pool="gofmt", timeout=60)
    assert node.jobs.submit("format", b"package  p;var x=1").result(timeout=SECONDS) == b"package p\n\nvar x = 1\n"


@pytest.mark.parametrize("language", LANGUAGES)
def test_a_guest_uses_ranges_transactions_queues_jobs_and_logs(node, build, start_host, language):
    pool = f"data-{language}"
    start_host("--pool", pool)
    node.wasm.deploy("app/upper", build("c", "tool"), "job", pool=pool, timeout=60)

    def run(allow):
        node.kv.delete("app/k/b")
        for key in ("app/k/a", "app/k/c", "app/l"):
            node.kv.put(key, "1")
        return node.wasm.run(build(language, "packaged"), pool=pool, allow=allow, children=1, timeout=SECONDS).output

    assert run(ALLOW) == b"app/k/a=1 app/k/b=2 =ITEM "
    queue = node.queue("app/q")
    assert queue.peek() == []
    for missing in ("kv-read", "kv-write", "coordinate", "job") if language == "c" else ():
        assert f"denied {missing}" in failure(run, [entry for entry in ALLOW if not entry.startswith(missing)])
    if language == "c":
        queue.take(timeout=60).ack()  # the guest that was denied `job` held it


def test_children_run_on_other_hosts(node, build, start_host):
    for _ in range(2):
        start_host("--pool", "app/far", "--concurrency", "1")
    run = functools.partial(node.wasm.run, build("c", "packaged"), pool="app/far", allow=ALLOW, children=2, timeout=60)
    assert sorted(run(entry="scatter").output) == list(b"01")
    assert len({node.jobs.get(f"app/far.children/{number}").info().worker for number in (1, 2)}) == 2
    assert "denied kv-write" in failure(run, b"_meet", entry="abandon")
    run(b"_sleep", entry="abandon")
    until(lambda: node.jobs.get("app/far.children/4").info().state == "cancelled")
    for kind in (b"app/far", b"app/far.children"):
        assert "denied the jobs of a pool" in failure(run, kind, entry="submit")


@pytest.mark.parametrize("language", LANGUAGES)
def test_a_daemons_time_and_randomness_replay(node, build, start_host, language):
    name = f"dice-{language}"
    host = start_host("--pool", name)
    node.wasm.deploy(name, build(language, "packaged"), "daemon", pool=name, timeout=60)
    daemon = node.daemons.spawn(name, name, timeout=SECONDS)
    began = int(time.time())
    daemon.call(b"", timeout=60)
    before = daemon.call(b"", timeout=60)
    times, randoms = zip(*(map(int, event.split(b":")) for event in before.split()), strict=True)
    assert began <= times[0] - 3600 <= time.time() and randoms[0] != randoms[1]  # it has slept for an hour
    host.kill()
    start_host("--pool", name)
    assert daemon.call(b"", timeout=SECONDS).startswith(before)


def test_compiled_code_is_kept_on_disk_and_checked(node, build, tmp_path):
    def is_cached(cache):
        hits = node.status().modules["wasm"].get("cache_hits_total", 0)
        with node.wasm.host(pool="cached", cache=cache):
            assert node.wasm.run(build("c", "tool"), b"a", pool="cached", local=True, timeout=60).output == b"A"
        return node.status().modules["wasm"]["cache_hits_total"] > hits

    assert [is_cached(tmp_path) for _ in range(2)] == [False, True]
    (file,) = tmp_path.iterdir()
    file.write_bytes(file.read_bytes()[:-1] + b"?")
    assert [is_cached(tmp_path) for _ in range(2)] == [False, True]
    tmp_path.chmod(0o777)
    assert not is_cached(tmp_path)


def test_compiling_has_a_deadline(node, build):
    run = functools.partial(node.wasm.run, build("c", "tool"), b"a", pool="hasty", local=True, timeout=60)

    def works():
        try:
            return run().output == b"A"
        except aspen.RemoteError:
            return False

    with node.wasm.host(pool="hasty", cache="off", compile_time_limit=1e-6):
        assert "raise the host's `compile_time_limit`" in failure(run)
        until(works)
