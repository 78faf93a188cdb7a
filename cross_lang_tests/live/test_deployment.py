"""Runs the commands and settings of deploy/ as plain processes on loopback, and takes them through an outage."""

import json
import re
import shutil
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from pathlib import Path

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
        # Only the first pod has the label of a zone.
        for name, value in (("$(ZONE)", "" if number else "north"), ("$(NODE)", f"machine-{number}")):
            self.variables = {key: text.replace(name, value) for key, text in self.variables.items()}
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


def test_the_failure_domain_is_the_zone_or_else_the_machine(pods: list[Pod]) -> None:
    said = pods[0].aspen("doctor", "-o", "json")
    assert set(re.findall(r"zone=[\w-]*", said)) == {"zone=north", "zone=machine-1", "zone=machine-2"}


def test_a_pod_outlives_the_revocation_of_its_ticket(pods: list[Pod]) -> None:
    pod = pods[1]
    root_key = "--root-key", pod.variables["ASPEN_SECRET_FILE"]
    application = pod.aspen("ticket", "create", *root_key, "--prefix", "app/").strip()
    leaked = (pod.volume / "cluster.ticket").read_text()
    pod.aspen("ticket", "revoke", *root_key, leaked, "--timeout", "30s")
    assert "was revoked" in pod.aspen("status", "--ticket", leaked, status=1)
    until(lambda: pod.aspen("health", "--strict", status=None) == "healthy\n")
    pod.aspen("kv", "put", "app/key", "value", "--ticket", application)
    assert pod.process.poll() is None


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


def test_the_backup_jobs_and_the_restore_patch(pods: list[Pod], tmp_path: Path) -> None:
    def local(name: str) -> str:
        text = (DEPLOY / name).read_text().replace("/etc/aspen-backup", str(tmp_path))
        return text.replace("s3://backups/aspen", str(tmp_path / "bucket")).replace("\\\n", "")

    manual = (DEPLOY.parent / "docs/operating/deployment.md").read_text()
    create = re.findall(r"`ticket` \| from `aspen (.*)`", manual)[0]
    (tmp_path / "ticket").write_text(
        pods[0].aspen(*create.replace("FILE", pods[0].variables["ASPEN_SECRET_FILE"]).split())
    )
    (tmp_path / "key").write_text("0123456789abcdef" * 4)
    (tmp_path / "credentials").write_text("AWS_ACCESS_KEY_ID=unused\nAWS_SECRET_ACCESS_KEY=unused\n")
    pods[0].aspen("kv", "put", "order", "paid")
    unit, job = local("aspen-backup.service"), local("kubernetes-backup.yaml")
    for command, text in (
        (re.findall(r"ExecStart=(.*)", unit)[0].split(), unit),
        (["aspen", *re.findall(r"^ {12}- ([^{\s]+)$", job, re.MULTILINE)], job),
    ):
        variables = pods[0].variables | {"ASPEN_TICKET": re.findall(r'@[^"\s]+', text)[0]}
        with subprocess.Popen([*command, "-o", "json"], env=variables, stdout=subprocess.PIPE) as schedule:
            try:
                assert schedule.stdout and json.loads(schedule.stdout.readline())["keys"] > 0
            finally:
                schedule.terminate()
    until(lambda: re.search(r"aspen_reports_period_seconds.* 3600", pods[0].aspen("metrics")))

    patch = dict(re.findall(r'(\w+), value: "(.*)"', local("kubernetes-restore.yaml")))
    for pod in pods:
        pod.kill()
        shutil.rmtree(pod.volume / "data")
    for pod in pods:
        plain, pod.variables = pod.variables, pod.variables | patch
        pod.start()
        pod.variables = plain
    for pod in pods:
        pod.wait()
    assert pods[2].aspen("kv", "get", "order").strip() == "paid"
    pods[0].aspen("status", "--ticket", f"@{tmp_path}/ticket")
    until(lambda: pods[0].aspen("health", "--strict", status=None) == "healthy\n")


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
