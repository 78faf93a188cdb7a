"""Runs the commands and settings of deploy/ as plain processes on loopback, and takes them through an outage."""

import json
import re
import shutil
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime

import pytest
from operator_support import DEPLOY, PATH, fetch, run, until

MANIFEST = (DEPLOY / "kubernetes.yaml").read_text()


class Pod:
    """The image's command, with the image's and the manifest's variables."""

    def __init__(self, folder, number, ports):
        self.volume = folder / str(number)
        self.volume.mkdir()
        image = (DEPLOY / "Dockerfile").read_text().replace("/var/lib/aspen", str(self.volume))
        self.variables = dict(re.findall(r"(ASPEN_\w+)=(\S+)", image) + re.findall(r'(\w+), value: "(.*)"', MANIFEST))
        for name in ("ASPEN_PEER", "ASPEN_ADVERTISE"):
            value = self.variables[name].replace("$(POD)", f"aspen-{number}")
            self.variables[name] = re.sub(r"aspen-(\d)[^,]*", lambda pod: f"localhost:{ports[int(pod[1])]}", value)
        self.variables |= {"ASPEN_LISTEN": f"127.0.0.1:{ports[number]}", "ASPEN_METRICS_LISTEN": "127.0.0.1:0"}
        self.variables["ASPEN_SECRET_FILE"] = self.variables["ASPEN_SECRET_FILE"].replace("/etc/aspen", str(folder))
        self.variables["PATH"] = PATH
        self.start()

    def start(self):
        with open(self.volume / "log", "w") as log:
            self.process = subprocess.Popen(["aspen", "node"], env=self.variables, stdout=subprocess.PIPE, stderr=log)

    def wait(self):
        ready = json.loads(self.process.stdout.readline())
        assert ready["ticket"] is None
        self.id, self.http = ready["node_id"], ready["metrics_listen"]
        until(lambda: fetch(self.http, "/readyz") == (200, "ok\n"))

    def kill(self):
        self.process.kill()
        self.process.wait()
        self.process.stdout.close()

    def aspen(self, *arguments, status=0):
        return run("aspen", *arguments, status=status, **self.variables)

    def logged(self, words):
        return [json.loads(line) for line in (self.volume / "log").read_text().splitlines() if words in line]


@pytest.fixture(scope="module")
def pods(tmp_path_factory):
    folder = tmp_path_factory.mktemp("pods")
    (folder / "secret").write_text("s" * 64 + "\n")
    sockets = [socket.socket(type=socket.SOCK_DGRAM) for _ in range(3)]
    for one in sockets:
        one.bind(("127.0.0.1", 0))
    ports = [one.getsockname()[1] for one in sockets]
    for one in sockets:
        one.close()
    pods = [Pod(folder, number, ports) for number in range(3)]
    try:
        for pod in pods:
            pod.wait()
        yield pods
    finally:
        for pod in pods:
            pod.kill()


def test_the_unit_reads_the_example_settings():
    command = re.search(r"ExecStart=(.*)", (DEPLOY / "aspen.service").read_text())[1].split()
    assert "/var/lib/aspen/data" in run(*(word.replace("/etc/aspen", str(DEPLOY)) for word in command), "--check")


def test_the_http_server(pods, tmp_path):
    address = pods[0].http
    with socket.create_connection(address.split(":")) as stalled:
        stalled.sendall(b"GET /met")
        status, text = fetch(address, "/metrics")
    assert status == 200 and f'aspen_raft_voters{{node_id="{pods[0].id[:8]}"}}' in text
    run("promtool", "check", "metrics", stdin=text)
    assert fetch(address, "/healthz", "HEAD") == (200, "")
    assert fetch(address, "/other")[0] == 404
    assert fetch(address, "/metrics", "POST")[0] == 405
    node = "aspen", "node", "--dir", tmp_path / "new", "--listen", "127.0.0.1:0", "--bootstrap", "--metrics-listen"
    assert "already in use" in run(*node, address, status=1)
    assert "must be HOST:PORT" in run(*node, "127.0.0.1:99999", status=2)
    assert not (tmp_path / "new").exists()


def test_doctor_measures_a_working_cluster(pods):
    ticket = pods[0].aspen("ticket", "create", "--allow", "publish:x", "--valid", "1h").split()[0]
    findings = json.loads(pods[0].aspen("doctor", "--ticket", ticket, "-o", "json"))["findings"]
    details = {finding["check"]: finding["detail"] for finding in findings}
    assert details["reachability"] == "3 of 3 members answer"
    assert re.search(r"\d{4,5} bytes", details["MTU"])
    assert "median" in details["sync latency"] and "iB" in details["free space"] and "within" in details["clock skew"]
    assert "the ticket in use expires in" in details["ticket expiry"]
    assert "remedy: make one that lasts longer" in pods[0].aspen("doctor", "--ticket", ticket, "--strict", status=1)


def test_a_lost_volume_and_a_rolling_update_wait_only_for_readiness(pods):
    pods[0].aspen("log", "create", "orders")
    until(lambda: pods[0].aspen("health", "--strict", status=None) == "healthy\n")
    for number in (2, 1, 0):
        pods[number].kill()
        if number == 2:
            shutil.rmtree(pods[number].volume / "data")
        pods[number - 1].aspen("log", "append", "orders", number, "--timeout", "30s")
        pods[number].start()
        pods[number].wait()
    assert pods[2].aspen("log", "read", "orders").split() == ["2", "1", "0"]
    members = json.loads(pods[2].aspen("status", "-o", "json"))["members"]
    assert {member["node_id"] for member in members} == {pod.id for pod in pods}


def test_an_outage_is_reported_everywhere(pods):
    founder, second, survivor = pods
    until(lambda: survivor.aspen("health", status=None) == "healthy\n")
    founder.kill()
    said = until(lambda: survivor.aspen("health", "--timeout", "4s", status=None), lambda text: "degraded" in text)
    assert founder.id[:8] in said and "error" not in said

    second.kill()
    with ThreadPoolExecutor() as pool:
        reports = [pool.submit(survivor.aspen, command, status=1) for command in ("health", "doctor")]
        assert fetch(survivor.http, "/readyz")[0] == 503
        assert fetch(survivor.http, "/healthz")[0] == 200
        survivor.aspen("status")
        line = until(lambda: survivor.logged("no quorum: 1 of 3 voters reachable"))[0]
        assert all("no quorum: 1 of 3 voters reachable" in report.result() for report in reports)
    assert line["level"] == "error" and datetime.fromisoformat(line["time"]) <= datetime.now(UTC)
    assert re.search(r"aspen_raft_has_leader\S+ 0\n", fetch(survivor.http, "/metrics")[1])

    for pod in (founder, second):
        pod.start()
        pod.wait()
    until(lambda: survivor.logged("quorum restored"))
    until(lambda: survivor.aspen("health", "--strict", status=None) == "healthy\n")
    founder.process.terminate()
    assert founder.process.wait(60) == 0
    assert all(line.keys() == {"time", "level", "message"} for line in founder.logged(""))
