"""Supervisors, groups and drains, with host processes that are killed."""

import collections
import json
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import aspen
import pytest
from running.demo_support import ASPEN


@pytest.fixture
def run(programs):
    def command(line):
        done = subprocess.run(
            [ASPEN, *line.split(), "-o", "json", "--timeout", "60s"],
            env=programs.environment,
            stdout=subprocess.PIPE,
            check=True,
            timeout=600,
        )
        return json.loads(done.stdout)

    return command


def start_hosts(programs, count):
    processes = [programs.start("python", "fleet_host", f"zone={i}") for i in range(count)]
    return {process.stdout.readline().strip(): process for process in processes}


def wait_until(condition):
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.2)


def test_groups_survive_a_killed_host(programs, run):
    def members(group, field):
        return [member[field] for member in run(f"daemon group members {group}")["members"]]

    hosts = start_hosts(programs, 3)
    run("daemon supervise shop a=counter b=counter c=counter,transient --strategy one_for_all --spread zone")
    run("daemon group replica counter pool 3 --spread zone")
    run("daemon group standby counter warm 2")
    names = [daemon["name"] for daemon in run("daemon list")["daemons"]]
    for name in names:
        run(f"daemon call {name} 1")
    wait_until(lambda: members("warm", "position") == [1, 1])
    active, standby = members("warm", "host")
    hosts.pop(active).kill()
    assert [run(f"daemon call {name} 1")["reply"] for name in names] == ["2"] * 7
    assert members("warm", "host")[0] == standby
    assert sorted(text.partition(":")[0] for text in members("shop", "last_exit")) == ["lost", "shutdown", "shutdown"]

    assert run(f"drain {standby[:8]}") == {"id": standby, "state": "drained"}
    assert standby not in members("pool", "host")
    run(f"uncordon {standby}")
    run("daemon group resize pool 2")
    wait_until(lambda: set(members("pool", "host")) == set(hosts))
    run("daemon group fork warm trial 1")
    assert run("daemon group call trial 1 --key k")["reply"] == "3"
    run("daemon spawn counter solo")
    for line in "monitor warm solo", "demonitor warm solo", "link solo warm", "kill warm why":
        run(f"daemon {line}")
    assert run("daemon exits solo --count 1")["message"] == "warm: killed: why"
    run("daemon unlink solo warm")
    run("daemon resume solo")
    assert run("daemon call solo 1")["reply"] == "1"
    run("daemon stop solo")
    for group in run("daemon group list")["groups"]:
        run(f"daemon group stop {group['name']}")
    assert run("daemon list") == {"daemons": []}
    for process in hosts.values():
        process.stdin.close()
        assert process.wait(60) == 0


@pytest.mark.long
def test_1000_daemons_drain_under_load_and_survive_every_process(cluster, programs, run):
    hosts = start_hosts(programs, 3)
    full = next(iter(hosts))
    totals = {f"d{i}": 0 for i in range(1000)}
    drained = threading.Event()

    def call_until_drained(daemons):
        while not drained.is_set():
            for daemon in daemons:
                totals[daemon.name] += 1
                assert int(daemon.call("1")) == totals[daemon.name]

    with aspen.connect(cluster.ticket) as node, ThreadPoolExecutor(8) as pool:
        daemons = list(pool.map(lambda name: node.daemons.spawn("counter", name, on=full, timeout=60), totals))
        callers = [pool.submit(call_until_drained, daemons[i::8]) for i in range(8)]
        began = time.monotonic()
        try:
            run(f"drain {full}")
        finally:
            drained.set()
        print(f"drained in {time.monotonic() - began:.1f} s, during {sum(totals.values())} calls")
        for caller in callers:
            caller.result()
        loads = collections.Counter(info.host for info in node.daemons.list())
        assert set(loads) == set(hosts) - {full} and min(loads.values()) > 450

    for process in [*hosts.values(), *cluster.nodes]:
        process.kill()
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda member: member.start([]), cluster.nodes))
        began = time.monotonic()
        hosts = start_hosts(programs, 2)
        with aspen.connect(cluster.ticket) as node:
            wait_until(lambda: all(info.host in hosts and info.phase == "running" for info in node.daemons.list()))
            print(f"back in {time.monotonic() - began:.1f} s: {[host.daemons for host in node.daemons.hosts()]}")
            assert list(pool.map(lambda name: int(node.daemons.get(name).call("0")), totals)) == list(totals.values())


def test_the_command_builds_a_tree_and_holds_a_scope(programs, run, request):
    class Echo(aspen.Daemon):
        def process(self, event):
            return event.data

        def snapshot(self):
            return b""

        def restore(self, state):
            pass

    node = aspen.connect(programs.environment["ASPEN_TICKET"])
    request.addfinalizer(node.close)
    node.daemons.register("plain", Echo)
    run("daemon supervise tree db=plain,transient,shutdown=5s pool=,restarts-max=2,period=1m pool/a=plain")
    run("daemon group add tree pool/b=plain")
    run("daemon group remove tree pool/a")
    members = run("daemon group members tree")["members"]
    assert [member["name"] for member in members] == ["tree/db", "tree/pool", "tree/pool/b"]
    run("daemon group stop tree")

    words = ASPEN, "scope", "--spawn", "held=plain", "--submit", 'unserved={"a": 1}'
    with subprocess.Popen(words, env=programs.environment, stdout=subprocess.PIPE, text=True) as scope:
        daemon, job = (scope.stdout.readline().strip() for _ in range(2))
        assert node.daemons.get(daemon).call("x") == b"x"
        scope.terminate()
    assert node.jobs.get(job).info().state == "cancelled"
    with pytest.raises(aspen.NotFound):
        node.daemons.get(daemon)


def test_the_command_supervises_jobs_and_keeps_a_deadline(programs, run):
    with aspen.connect(programs.environment["ASPEN_TICKET"]) as node, node.jobs.worker("stage", lambda value: value):
        run('daemon supervise line a=stage,temporary,attempts-max=2,attempt-timeout=1m,job={"x":1,"y":",job"}')
        run("daemon group add line b=stage,job,temporary")
        wait_until(lambda: all(each["last_exit"] == "normal" for each in run("daemon group members line")["members"]))
        jobs = [node.jobs.get(each["job"]) for each in run("daemon group members line")["members"]]
        assert [job.result() for job in jobs] == [{"x": 1, "y": ",job"}, None]
        run("daemon group stop line")

    def scope(*words):
        return subprocess.run([ASPEN, "scope", *words], env=programs.environment, capture_output=True, text=True)

    late = scope("--name", "nightly", "--deadline", "1s", "--submit", "unserved")
    assert late.returncode != 0
    assert 'the deadline of the scope "nightly" has passed' in late.stderr
    assert scope("--deadline", "100ms").returncode == 0
