"""C guests on `aspen wasm host` processes."""

import json
import re
import signal
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from itertools import pairwise
from pathlib import Path

import aspen
import pytest
from running.demo_support import ASPEN, COMPILE_GUEST
from operator_support import until
from wasm_support import ALLOW, failure, host_starter

FOREVER = 10**12


@pytest.fixture(scope="module")
def guest(tmp_path_factory):
    path = tmp_path_factory.mktemp("guest") / "guest.wasm"
    subprocess.run([*COMPILE_GUEST, "-o", path, Path(__file__).parent / "guests/guest.c"], check=True)
    return path


@pytest.fixture(scope="module")
def account(tmp_path_factory):
    """Compiles guests/account.c as it is in a version."""

    def build(version: int, fee: int, padding: int = 8) -> Path:
        path = tmp_path_factory.mktemp("account") / "account.wasm"
        macros = [f"-DFORMAT={version}", f"-DFEE={fee}", f"-DPADDING={padding}"]
        subprocess.run([*COMPILE_GUEST, *macros, "-o", path, Path(__file__).parent / "guests/account.c"], check=True)
        return path

    return build


@pytest.fixture(scope="module")
def node(cluster):
    with aspen.connect(cluster.ticket) as connected:
        yield connected


@pytest.fixture(scope="module")
def start_host(cluster):
    with host_starter(cluster.ticket) as start:
        yield start


@pytest.fixture(scope="module")
def run(node, guest, start_host):
    start_host()
    digest = node.blobs.put(guest.read_bytes())
    return lambda entry, data=b"", **grant: node.wasm.run(digest, data, entry=entry, timeout=60, **grant)


class Idle(aspen.Daemon):
    def process(self, event): ...
    def restore(self, state): ...
    def snapshot(self):
        return b""


def test_a_daemon_counts_and_migrates_beside_guests_that_misbehave(node, guest, start_host):
    hosts = [start_host("--pool", "busy") for _ in range(3)]
    assert node.wasm.deploy("counter", guest, "daemon", pool="busy", timeout=60).hosts == 3
    counter = node.daemons.spawn("counter", "visits", timeout=60)
    node.wasm.deploy("loop", guest, "service", pool="busy", fuel=FOREVER, timeout=60)
    counts, done = [], threading.Event()

    def count():
        while not done.is_set():
            counts.append(int(counter.call(b"", timeout=60)))

    def misbehave():
        for entry, cause in [("hog", "ran out of memory"), ("overstep", 'denied kv-write on "secret"')]:
            assert cause in failure(node.wasm.run, guest, entry=entry, pool="busy", timeout=60)

    def loop(client, entry, host):
        with pytest.raises(aspen.AspenError):
            client.call(f"loop.{entry}", b"", provider=host.id, timeout=600)

    def advance():
        goal = len(counts) + 20
        while len(counts) < goal:
            assert not counting.done(), counting.result()
            time.sleep(0.01)

    with ThreadPoolExecutor(12) as threads, aspen.connect(node.ticket()) as client:
        endless = [threads.submit(loop, client, entry, host) for entry in ("spin", "spin_on_host") for host in hosts]
        counting, others = threads.submit(count), threads.submit(misbehave)
        try:
            for _ in range(3):
                advance()
                target = next(host for host in hosts if host.id != counter.info().host)
                assert counter.migrate(to=target.id, timeout=60).host == target.id
            others.result()
            assert not any(call.done() for call in endless)
            for how in (signal.SIGTERM, signal.SIGKILL):
                advance()
                next(host for host in hosts if host.id == counter.info().host).send_signal(how)
            advance()
        finally:
            done.set()
        counting.result()
    assert counts == list(range(1, len(counts) + 1))
    assert node.kv.get("secret") is None


def test_a_daemon_outlives_its_failed_events(node, guest, run):
    node.wasm.deploy("fragile", guest, "daemon", fuel=10**7, allow=["publish:app/"], timeout=60)
    daemon = node.daemons.spawn("fragile", "fragile", timeout=60)
    causes = {"spin": "out of fuel", "hog": "out of memory", "get": "replayed", "shout": "denied publish"}
    # Each crash leaves a frame on the guest's stack, which has room for three.
    for event, cause in [*causes.items(), *[("crash", "unreachable")] * 5]:
        assert cause in failure(daemon.call, event.encode())
    with node.subscribe("app/due") as reminders:
        assert daemon.call(b"remind") == b"1"
        assert reminders.next(timeout=60).data == b"tea"
    state = daemon.snapshot()
    assert len(state) < 2**15
    assert node.daemons.spawn("fragile", "copy", snapshot=state).call(b"") == b"2"
    assert "deploy that one" in failure(
        node.daemons.spawn, "fragile", "other", snapshot=state.replace(state[5:9], b"0000", 1)
    )
    with pytest.raises(aspen.AlreadyExists, match="is a daemon kind .* `snapshot` and `restore`"):
        node.wasm.deploy("fragile", guest, "daemon", version=2)
    with pytest.raises(aspen.AlreadyExists, match="stop the kind's daemons"):
        node.wasm.remove("fragile")
    with node.daemons.register("native", Idle):
        node.daemons.spawn("native", "native")
        with pytest.raises(aspen.AlreadyExists, match="stop the kind's daemons"):
            node.wasm.deploy("native", guest, "daemon")


def test_another_module_takes_over_portable_daemons_under_load(node, guest, account, start_host):
    def deploy(code, version):
        return node.wasm.deploy("account", code, "daemon", pool="bank", version=version, timeout=60)

    for _ in range(2):
        start_host("--pool", "bank")
    first, second = account(0, fee=1), account(2, fee=5)
    deploy(first, 0)
    daemon = node.daemons.spawn("account", "ada", timeout=60)
    with pytest.raises(aspen.AlreadyExists, match="give another version"):
        deploy(second, 0)
    with pytest.raises(aspen.AlreadyExists, match="exports `snapshot` and `restore`"):
        deploy(guest, 2)
    with pytest.raises(aspen.InvalidArgument, match="only a daemon kind has a version"):
        node.wasm.deploy("echo", guest, "job", version=1)

    balances = [0, int(daemon.call(b"100", timeout=60))]
    with ThreadPoolExecutor(1) as threads:
        deploying = threads.submit(deploy, second, 2)
        while not deploying.done() or balances[-1] - balances[-2] == 99:
            balances.append(int(daemon.call(b"100", timeout=60)))
    assert (deploying.result().version, deploying.result().pool, deploying.result().methods) == (2, "bank", [])
    steps = [after - before for before, after in pairwise(balances)]
    assert steps == sorted(steps, reverse=True) and set(steps) == {99, 95}
    assert daemon.info().version == 2
    assert daemon.snapshot()[:8] == (100 * balances[-1]).to_bytes(8, "little")


def test_a_portable_state_may_exceed_the_limit_of_a_reply(node, account, run):
    def deploy(version):
        code = account(version, fee=0, padding=5 << 20)
        node.wasm.deploy("large", code, "daemon", version=version, timeout=60)

    deploy(2)
    daemon = node.daemons.spawn("large", "large", timeout=60)
    assert daemon.call(b"7", timeout=60) == b"7"
    assert "not an account" in failure(node.daemons.spawn, "large", "small", snapshot=b"x", timeout=60)
    deploy(3)
    until(lambda: daemon.info().version == 3)
    assert daemon.call(b"?", timeout=60) == b"restored 2, replayed 0"
    assert daemon.call(b"1", timeout=60) == b"8"


def test_going_back_restores_a_diverged_daemon(node, account, start_host):
    def deploy(code, version):
        node.wasm.deploy("ledger", code, "daemon", pool="branch", version=version, timeout=60)

    host, first = start_host("--pool", "branch"), account(1, fee=1)
    deploy(first, 1)
    daemon = node.daemons.spawn("ledger", "bob", timeout=60)
    assert [daemon.call(b"100", timeout=60) for _ in range(2)] == [b"99", b"198"]
    host.kill()
    host.wait()
    deploy(account(2, fee=5), 2)
    start_host("--pool", "branch")
    until(lambda: daemon.info().phase == "diverged")
    deploy(first, 1)
    until(lambda: daemon.info().phase == "running")
    assert daemon.call(b"?", timeout=60).endswith(b"replayed 2")
    assert daemon.call(b"100", timeout=60) == b"297"


def test_limits_end_one_run(run):
    for entry in ("spin", "spin_on_host", "spin_on_memory"):
        assert "out of fuel after 100000000 units" in failure(run, entry, fuel=10**8)
    assert "its limit is 4194304" in failure(run, "hog", memory_bytes=2**22)
    assert "its limit is 1000" in failure(run, "run", memory_bytes=1000)
    for entry in ("wait", "spin"):
        assert "time limit of 100 ms" in failure(run, entry, time_limit=0.1, fuel=FOREVER)
    assert "does not provide" in failure(run, "unknown")
    assert 'exports no function "none"' in failure(run, "none")
    assert '"kv-write", which the host does not have' in failure(run, "overstep", allow=["kv-write"])
    assert "the host allows 268435456" in failure(run, "run", memory_bytes=2**29)
    assert "outside its memory to `fd_write`" in failure(run, "stray")
    assert run("fresh").fuel == run("fresh").fuel > 60_000


def test_a_guest_uses_what_it_is_granted(node, run):
    node.kv.put("app/in", "text")
    with node.serve("upper", {"run": bytes.upper}), node.subscribe("app/done") as done:
        for missing in ("kv-read", "call", "kv-write"):
            allow = [entry for entry in ALLOW if not entry.startswith(missing)]
            assert f"denied {missing}" in failure(run, "cluster", allow=allow)
        run("cluster", allow=ALLOW)
        assert done.next(timeout=60).data == b"TEXT"
    assert (node.kv.get("app/in"), node.kv.get("app/out").value) == (None, b"TEXT")
    shared, private = (node.blobs.put(pin, pin=pin).encode() for pin in ("app/a", "other"))
    assert run("read_blob", shared, allow=ALLOW).output == b"pp/a"
    for digest in (private, b"0" * 64):
        assert "denied blob-read" in failure(run, "read_blob", digest, allow=ALLOW)


def test_children_link_receive_and_only_narrow(node, run):
    family = {"allow": ALLOW, "children": 3}
    assert run("bequeath", **family).output == b"heirloom"
    assert "denied `spawn`" in failure(run, "bequeath", allow=ALLOW)
    assert "which its parent does not have" in failure(run, "depend", b"overstep kv-write", **family)
    assert "linked to ended: the guest was denied kv-read" in failure(run, "depend", b"cluster publish:app/", **family)
    assert run("supervise", b"run", **family).output == b""
    assert b"denied `spawn`" in run("supervise", b"breed", **family).output
    assert b"out of memory" in run("supervise", b"hog", **family).output
    assert run("breed", **family).output == b"3"
    assert "out of fuel" in failure(run, "depend", b"spin", fuel=10**7, **family)
    assert run("hoard", **family).output == b"64"
    job = re.search(r"wasm/\d+", failure(run, "gang", fuel=10**9, children=8))[0]
    assert 10**9 < int(node.jobs.get(job).logs()[-1].text.split()[1]) < 2 * 10**9


def test_deployed_jobs_and_services(node, guest, run):
    node.wasm.deploy("echo", guest, "job", timeout=60)
    job = node.jobs.submit("echo", b"hello")
    assert job.result(timeout=60) == b"hello"
    fuel = run("run", b"hello").fuel
    assert [line.text for line in job.logs()] == ["a line\\x1b[2J", f"used {fuel} units of fuel"]

    made = node.wasm.deploy("echo", guest, "service", fuel=10**6, timeout=60)
    assert "run" in made.methods and "_heir" not in made.methods
    assert "out of fuel" in failure(node.call, "echo.spin", b"")
    assert node.call("echo.run", b"hello") == b"hello"
    pins = node.blobs.stat(made.digest).pins
    assert node.wasm.remove("echo", timeout=60)
    assert len(node.blobs.stat(made.digest).pins) == len(pins) - 1
    assert "echo" not in [service.name for service in node.services()]
    assert "is a WebAssembly pool" in failure(node.jobs.submit("wasm", 1).result, timeout=60)


def test_a_narrow_ticket_runs_guests_but_cannot_deploy(node, guest, run):
    with aspen.connect(node.ticket(allow=["job:wasm", "blob-write:wasm"])) as tenant:
        assert tenant.wasm.run(guest, b"hi", timeout=60).output == b"hi"
        with pytest.raises(aspen.PermissionDenied, match="admin"):
            tenant.wasm.deploy("mine", guest, "job")


def test_a_grant_serves_only_its_pools_users_and_ends_with_its_ticket(node, guest, start_host):
    start_host("--pool", "lent", "--names", "team/")
    ticket = node.ticket(allow=["admin", "blob-write:lent"])
    with aspen.connect(ticket) as deployer:
        deployer.wasm.deploy("lender", guest, "daemon", pool="lent", allow=["publish:app/"], timeout=60)
    with aspen.connect(node.ticket(allow=["daemon"])) as outsider, pytest.raises(aspen.PermissionDenied, match="pool"):
        outsider.daemons.spawn("lender", "team/a", timeout=60)
    with aspen.connect(node.ticket(allow=["daemon", "job:lent"])) as user, node.subscribe("app/due") as reminders:
        with pytest.raises(aspen.PermissionDenied, match="start with team/"):
            user.daemons.spawn("lender", "other/a", timeout=60)
        user.daemons.spawn("lender", "team/a", timeout=60).call(b"remind")
        assert reminders.next(timeout=60).data == b"tea"

    node.revoke(ticket)
    until(lambda: not node.daemons.get("team/a").info().host)
    assert any("deployed it was revoked" in finding.detail for finding in node.diagnose(timeout=60))
    with aspen.connect(node.ticket(allow=["admin"])) as admin:
        admin.daemons.get("team/a").stop()
        assert admin.wasm.remove("lender", timeout=60)
    assert [entry.action for entry in node.admin.audit() if entry.target == "lender"] == ["wasm-deploy", "wasm-remove"]


def test_a_guest_needs_the_permission_that_a_channels_policy_asks_for(node, run):
    node.set_channel_policy("app/due", publish_permission="kv-read:app/hr/")
    try:
        assert "the policy for" in failure(run, "on_timer", allow=["publish:app/"])
        run("on_timer", allow=["publish:app/", "kv-read:app/"])
    finally:
        node.remove_channel_policy("app/due")


def test_a_missing_wasmtime_fails_the_guest_and_not_the_host(node, guest, start_host):
    host = start_host("--pool", "bare", "--library", "/nowhere/libwasmtime.so")
    node.wasm.deploy("stuck", guest, "daemon", pool="bare", timeout=60)
    assert "cannot load Wasmtime" in failure(node.daemons.spawn, "stuck", "stuck", timeout=60)
    host.terminate()
    assert host.wait(60) == 0


def test_the_command(cluster, node, guest, run):
    def wasm(*arguments):
        command = [ASPEN, "wasm", *map(str, arguments), "-o", "json", "--ticket", cluster.ticket]
        done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
        return json.loads(done.stdout) if done.returncode == 0 else done.stdout + done.stderr

    assert wasm("run", guest, "hi")["output"] == "hi"
    assert "denied kv-write" in wasm("run", guest, "--entry", "overstep")
    assert "the pool empty has a host" in wasm("run", guest, "--pool", "empty", "--timeout", "2s")
    made = wasm("deploy", "typed", guest, "--as", "job", "--memory", "1MiB", "--allow", "kv-read:app/")
    assert (made["memory_bytes"], made["allow"]) == (2**20, ["kv-read:app/"])
    assert made in wasm("list")["deployments"]
    assert wasm("remove", "typed")["existed"]
    assert wasm("deploy", "typed", guest, "--as", "daemon", "--version", "3")["version"] == 3
