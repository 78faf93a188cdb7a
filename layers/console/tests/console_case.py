"""A running console, the application and the repository that it shows, and the browser's tests."""

import contextlib
import http.client
import json
import os
import subprocess
import tempfile
import time
from pathlib import Path
from urllib.parse import urlencode, urlsplit

from layer_case import SECONDS_MAX, STORE, Background, Cluster

HERE = Path(__file__).resolve().parent
PYTHON = HERE.parents[2] / "build/demo/venv/bin/python"  # has the package aspen
_home = tempfile.TemporaryDirectory(prefix="aspen-console-home-")
os.environ.update(XDG_CACHE_HOME=_home.name, GIT_CONFIG_GLOBAL="/dev/null", GIT_CONFIG_NOSYSTEM="1")


class Console:
    def __init__(self, cluster, *options, ticket=None, **variables):
        self.program = cluster.start("ui", "--listen=127.0.0.1:0", "-o", "json", *options, ticket=ticket, **variables)
        ready = json.loads(self.program.line())
        self.url, self.token, self.address = ready["url"], ready["token"], urlsplit(ready["url"]).netloc

    def open(self, method, path, body=None, token=None, **headers):
        """An empty token is none. In the name of a header, _ stands for -."""
        token = self.token if token is None else token
        headers = {name.replace("_", "-"): value for name, value in headers.items()}
        connection = http.client.HTTPConnection(self.address, timeout=SECONDS_MAX)
        credential = {"Authorization": f"Bearer {token}"} if token else {}
        connection.request(method, path, body, {"Connection": "close", **credential, **headers})
        return connection.getresponse()

    def ask(self, method, route, token=None, **parameters):
        """The status and the reply."""
        query, body = ("", json.dumps(parameters)) if method == "POST" else (f"?{urlencode(parameters)}", None)
        with self.open(method, f"/api/v1/{route}{query}", body, token) as response:
            return response.status, json.load(response)

    def get(self, route, **parameters):
        status, reply = self.ask("GET", route, **parameters)
        assert status == 200, reply
        return reply

    def post(self, route, **parameters):
        status, reply = self.ask("POST", route, **parameters)
        assert status == 200, reply
        return reply

    def refusal(self, route, **parameters):
        """The status and the code, such as "403 READ_ONLY"."""
        status, reply = self.ask("POST", route, **parameters)
        assert status != 200, reply
        return f"{status} {reply['error']['code']}"

    def all(self, route, **parameters):
        """The items of all pages."""
        items, deadline = [], time.monotonic() + SECONDS_MAX
        while (page := self.post(route, **parameters))["next"]:
            assert time.monotonic() < deadline, f"{route} has no last page: {parameters}"
            items += page["items"]
            parameters["after"] = page["next"]
        return items + page["items"]

    @contextlib.contextmanager
    def events(self, route, headers=None, token=None, **parameters):
        """Gives an iterator of events, each a dict of its fields with the data decoded."""

        def read(response):
            event, deadline = {}, time.monotonic() + SECONDS_MAX
            for line in response:  # heartbeats keep the socket from timing out
                assert time.monotonic() < deadline, f"{route} sent no event and did not end: {self.program.errors()}"
                name, _, value = line.decode().rstrip("\n").partition(": ")
                if name:
                    event[name] = json.loads(value) if name == "data" else value
                elif "data" in event:
                    yield event
                    event = {}
                else:
                    event = {}

        with self.open("GET", f"/api/v1/{route}?{urlencode(parameters)}", None, token, **headers or {}) as response:
            assert response.status == 200, response.read()
            yield read(response)


@contextlib.contextmanager
def shop(cluster, *modes):
    """Runs shop.py, and gives what it printed."""
    assert PYTHON.exists(), "the Python package is missing; run `make demo`"
    if "hostile" in modes:
        with Cluster(1) as source:
            cluster.ok("mirror", "add", "eu", "--from", source.ticket, "--prefix", "<img src=x>/")
    command = [str(PYTHON), str(HERE / "shop.py"), str(cluster.folder), *modes]
    program = Background(command, cluster.environment(), cluster.folder / "shop.log")
    try:
        yield json.loads(program.line())
    finally:
        program.kill()


def run_python(cluster, program):
    """The program finds the tests' store in `n`. Returns what it prints."""
    program = f"import aspen\nwith aspen.connect() as node:\n n = node.store({STORE!r})\n {program}"
    return subprocess.check_output([PYTHON, "-c", program], env=cluster.environment(), timeout=SECONDS_MAX, text=True)


def make_repository(cluster, text=""):
    """The repository `shop` with a pipeline, an issue and a patch, which all hold `text`. Returns the options of a
    console that signs as its maintainer, and the ids."""
    clone, key, author = (cluster.folder / name for name in ("clone", "grace", "ada"))

    def git(*words):
        env = cluster.environment()
        subprocess.run(["git", *words], cwd=clone, env=env, check=True, capture_output=True, timeout=SECONDS_MAX)

    def commit(message, files, branch):
        for name, contents in files.items():
            (clone / name).parent.mkdir(exist_ok=True)
            (clone / name).write_text(contents)
        git("add", "-A")
        git("commit", "-m", message)
        git("push", "aspen://shop", f"HEAD:refs/heads/{branch}")

    clone.mkdir()
    git("init", "-b", "main")
    git("config", "user.name", "Ada Lovelace")
    git("config", "user.email", "ada@example.org")
    for each in key, author:
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", each.name, "-f", each], check=True)
    cluster.ok("forge", "create", json.dumps({"repo": "shop", "description": f"The tea shop's back end {text}"}))
    cluster.ok("repo", "maintainer", "add", f"{key}.pub", "--repo=shop", "--key", key)
    prices = '"""Prices, in cents."""\n\n\ndef total(items):\n    cents = sum(item.cents for item in items)\n'
    readme = f"# Shop\n\nSells **tea**. Start it with `python -m aspen run shop:app`.\n\n- orders\n- prices\n\n{text}\n"
    steps = {
        "build": {"run": "echo 'compiling 2 files'; tar cvf shop.tar src", "artifacts": ["shop.tar"]},
        "test": {"needs": ["build"], "run": "cat README.md; sleep 3; echo 'test_total ... ok'; echo '1 passed'"},
    }
    files = {"README.md": readme, "src/prices.py": prices + "    return cents + 490\n"}
    commit(f"Add prices {text}", files | {".aspen/ci.json": json.dumps({"steps": steps})}, "main")
    free = f"    if cents >= 5000:  # ships free {text}\n        return cents\n    return cents + 490\n"
    commit("Ship large orders for free", {"src/prices.py": prices + free}, "free-shipping")
    signed = "--repo=shop", "--key", author
    body = f"Customers leave at the last step when they see the **shipping fee**.\n\n{text}"
    issue = cluster.ok("issue", "open", f"Large orders pay for shipping {text}", "--body", body, *signed, cwd=clone)
    body = f"Orders from 50.00 ship for free. See `total()`.\n\n{text}"
    title = f"Ship large orders for free {text}"
    patch = cluster.ok("patch", "open", title, "--body", body, "--commit=free-shipping", *signed, cwd=clone)
    return ("--key", key), {"issue": issue.strip(), "patch": patch.strip()}


def in_browser(cluster, script, *options, **scene):
    """Runs a script of this folder with Node.js. It finds `scene` in the variable SCENE."""
    environment = cluster.environment() | {"SCENE": json.dumps({"folder": str(cluster.folder), **scene})}
    subprocess.run(["node", *options, HERE / script], env=environment, check=True, timeout=900)
