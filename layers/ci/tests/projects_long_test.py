"""Three projects with real tools go from a push to a deploy, under load. usage: projects_long_test.py ASPEN

`scripts/setup --long` fetches their packages. The builds have no network.
"""

import contextlib
import http.client
import shutil
import socket
import subprocess
import sys
import threading
import unittest
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

from ci_case import JUDGES, Repo, TeamCase, states
from layer_case import until

PROJECTS = Path(__file__).parent / "projects"
NGINX = JUDGES / "nginx/usr/sbin/nginx"
CHECK = f"""{sys.executable} -Ic 'import http.client as h, os
c = h.HTTPConnection("127.0.0.1", int(os.environ["PORT"]))
c.request("GET", "/"); assert c.getresponse().status == 200'"""
# It tries the other host only while no byte of the answer has been passed on, so it cannot hide a cut request.
BALANCER = """daemon off; master_process off; pid nginx.pid; events {{}}
http {{
  access_log off;
  client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
  upstream hosts {{ server 127.0.0.1:{1} max_fails=0; server 127.0.0.1:{2} max_fails=0; }}
  server {{ listen 127.0.0.1:{0}; location / {{ proxy_pass http://hosts; proxy_buffering off; }} }}
}}"""


def get(port: int, path: str) -> str:
    with contextlib.closing(
        http.client.HTTPConnection("127.0.0.1", port, timeout=100)
    ) as connection:
        connection.request("GET", path)
        response = connection.getresponse()
        assert response.status == 200, f"{path}: {response.status}"
        return response.read().decode()


class Load:
    """One client with quick requests, and four whose requests take a second, so each host always has some."""

    def __init__(self, port: int) -> None:
        self.port, self.done = port, threading.Event()
        self.versions: list[str] = []
        self.failures: list[str] = []

    def client(self, path: str) -> None:
        while not self.done.wait(0.02):
            try:
                lines = get(self.port, path).split()
                assert lines[-1:] == ["end"], f"{path} was cut short"
                self.versions.append(lines[0])
            except (AssertionError, OSError, http.client.HTTPException) as error:
                self.failures.append(repr(error))

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        clients = [
            threading.Thread(target=self.client, args=(path,))
            for path in ["/"] + ["/slow"] * 4
        ]
        for client in clients:
            client.start()
        try:
            yield
        finally:
            self.done.set()
            for client in clients:
                client.join()


class Projects(TeamCase):
    repository: Repo

    def reserved_port(self) -> int:
        """The socket does not listen. It keeps the port while a server restarts."""
        holder = self.enterContext(socket.socket())
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        return int(holder.getsockname()[1])

    def set_up(self, project: str) -> None:
        """A repository, a runner, two hosts, and a load balancer on `self.port`."""
        self.assertTrue(
            (JUDGES / "projects/installed").exists(), "run scripts/setup --long"
        )
        self.repository = repo = Repo(self.cluster, project)
        shutil.copytree(PROJECTS / project, repo.path, dirs_exist_ok=True)
        self.runner("--read", f"{JUDGES / 'projects'}:/packages")
        self.folder = folder = self.cluster.folder / project
        folder.mkdir()
        self.cluster.ok("deploy", "keygen", folder / "key")
        self.port, *ports = (self.reserved_port() for _ in range(3))
        for port in ports:
            options = (
                "--state",
                folder / str(port),
                "--name",
                f"web{port}",
                "--trust",
                folder / "key.pub",
            )
            words = (
                "deploy",
                "launch",
                project,
                *options,
                "--check",
                CHECK,
                "--",
                "release/start",
            )
            self.addCleanup(
                self.cluster.start(*words, PORT=str(port), SERVER=str(NGINX)).end
            )
        until(lambda: self.cluster.ok("deploy", "status", project).count("web") == 2)
        (folder / "nginx.conf").write_text(BALANCER.format(self.port, *ports))
        balancer = subprocess.Popen(
            [NGINX, "-p", folder, "-c", "nginx.conf", "-e", folder / "errors"]
        )
        self.enterContext(balancer)
        self.addCleanup(balancer.terminate)

    def push(self, version: str) -> int:
        """Pushes a commit and its tag, and returns the number of the run."""
        repo = self.repository
        repo.commit()
        repo.git("tag", "-am", version, f"v{version}")
        repo.git("push", "-q", f"aspen://{repo.name}", f"v{version}")
        until(lambda: any(run["ref"] == f"refs/tags/v{version}" for run in repo.runs()))
        return int(repo.runs()[0]["run"])

    def deploy(self, run: int) -> None:
        repo, archive = self.repository, self.folder / "release.tar"
        repo.wait(run)
        repo.ci("artifact", run, "pack", "release", archive)
        self.cluster.ok(
            "deploy",
            "start",
            repo.name,
            archive,
            "--key",
            self.folder / "key",
            "--stable=1s",
        )

    def roll_out_under_load(self) -> None:
        self.deploy(self.push("1.0"))
        second, load = self.push("1.1"), Load(self.port)
        self.repository.wait(second)
        with load.running():
            until(lambda: len(load.versions) > 10 or load.failures)
            self.deploy(second)
            self.cluster.ok("deploy", "restart", self.repository.name)
        print(
            f"{self.repository.name}: {dict(Counter(load.versions))}, {len(load.failures)} failed",
            file=sys.stderr,
        )
        self.assertEqual(load.failures, [])
        self.assertEqual(set(load.versions), {"1.0", "1.1"})
        self.assertEqual({get(self.port, "/") for _ in range(4)}, {"1.1\nend\n"})

    def test_python_with_setuptools_scm_and_gunicorn(self) -> None:
        self.set_up("python")
        self.roll_out_under_load()

    def test_java_with_maven(self) -> None:
        self.set_up("java")
        self.roll_out_under_load()
        repo = self.repository
        source = repo.path / "src/main/java/Till.java"
        source.write_text(source.read_text().replace("price * count", "price + count"))
        run = self.push("1.2")
        self.assertEqual(
            states(repo.wait(run, "failed")), {"build": "failed", "pack": "skipped"}
        )
        report = repo.ci(
            "artifact", run, "build", "target/surefire-reports/TillTest.txt"
        )
        self.assertIn("expected:<6> but was:<5>", report)

    def test_a_static_site_with_nginx(self) -> None:
        self.set_up("site")
        self.roll_out_under_load()
        self.assertEqual(
            [each["path"] for each in self.repository.wait(2)["steps"][0]["artifacts"]],
            ["release/"],
        )
        paths = "/pages/3000.html", "/latest", "/.htaccess", "/.well-known/security.txt"
        self.assertEqual(
            [get(self.port, path) for path in paths],
            ["page 3000\n", "1.1\nend\n", "hidden\n", "contact\n"],
        )


if __name__ == "__main__":
    unittest.main()
