"""The JSON API, its guards and the command, on one member."""

import base64
import json
import re
import signal
import subprocess
import unittest
from urllib.parse import urlsplit

from console_case import HERE, Console, run_python, shop
from layer_case import SECONDS_MAX, Cluster, until

CURL = "curl", "-sSN", "--noproxy", "*", "--max-time", str(SECONDS_MAX)


class Api(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(1))
        cls.console = Console(cls.cluster, "--allow-origin=https://app.example", "--allow-host=console.example")
        cls.scene = cls.enterClassContext(shop(cls.cluster))
        cls.routes = cls.console.get("routes")["items"]

    def status(self, *request, **options):
        with self.console.open(*request, **options) as response:
            return response.status

    def test_the_reference_has_every_route_and_parameter(self):
        rows = re.findall(r"^\| (GET|POST) `(\S+)` \|(.*?)\|", (HERE.parent / "API.md").read_text(), re.MULTILINE)
        documented = {name: (method == "POST", set(re.findall(r"`(\w+)`", cell))) for method, name, cell in rows}
        names = [set(re.findall(r"(?:^| )(\w+)", route["parameters"])) for route in self.routes]
        real = {route["name"]: (route["writes"], its) for route, its in zip(self.routes, names, strict=True)}
        self.assertEqual(documented, real)

    def test_the_inspector_shows_what_the_ticket_may_see(self):
        until(lambda: len(self.console.get("inspector/list", prefix="deploy/shop")["items"]) == 2)
        (wait,) = self.console.get("inspector/list", prefix="lock_acquire")["items"]
        self.assertIn("deploy/shop is held by", wait["awaits"])
        tree = self.console.all("inspector/list", node=wait["node"], engine=True, limit=20)
        self.assertTrue(len(tree) > 20 and tree[0]["depth"] == 0 and any(row["depth"] > 1 for row in tree))
        other = self.cluster.ok("ticket", "create", "--allow", "kv-read:other/").strip()
        self.assertEqual([row for row in self.console.all("inspector/list", token=other) if row["name"]], [])
        self.assertRegex(self.console.refusal("inspector/list", token=other, node=wait["node"]), "^40[34] ")

    def test_every_route_needs_a_token(self):
        for route in self.routes:
            self.assertEqual(self.console.refusal(route["name"], token=""), "401 UNAUTHENTICATED")
        for token in self.console.token[:-1], self.console.token + "0", "aspen1", self.cluster.ticket[:-4]:
            self.assertEqual(self.status("GET", "/api/v1/session", token=token), 401)
        self.assertEqual(self.status("GET", f"/api/v1/session?token={self.console.token}", token=""), 200)

    def test_other_hosts_and_origins_are_refused(self):
        for path in "/", "/api/v1/session":
            for host in "evil.example", "127.0.0.1.evil.example:80", "":
                self.assertEqual(self.status("GET", path, Host=host), 403)
            for origin in "http://evil.example", "null", "http://127.0.0.1:1", "https://app.example.org":
                self.assertEqual(self.status("GET", path, Origin=origin), 403)
            self.assertEqual(self.status("GET", path, Host="localhost:9", Origin="http://localhost:9"), 200)
            self.assertEqual(self.status("GET", path, Host="console.example"), 200)
        with self.console.open("OPTIONS", "/api/v1/keys/put", token="", Origin="https://app.example") as response:
            self.assertEqual(response.headers["Access-Control-Allow-Origin"], "https://app.example")
        with self.console.open("GET", "/jobs?kind=a", token="") as response:
            self.assertIn("default-src 'none'", response.headers["Content-Security-Policy"])
            self.assertNotRegex(response.read().decode(), f"//|{self.console.token}")

    def test_writes_need_post_and_are_refused_in_the_read_only_mode(self):
        viewer = Console(self.cluster, "--read-only")
        for name in [route["name"] for route in self.routes if route["writes"]]:
            self.assertEqual(self.status("GET", f"/api/v1/{name}"), 405)
            self.assertEqual(viewer.refusal(name), "403 READ_ONLY")
        self.assertEqual(viewer.refusal("keys/put", key="a", token=self.cluster.ticket), "403 READ_ONLY")
        self.assertEqual(viewer.refusal("sql/query", query="delete from kv"), "400 INVALID_ARGUMENT")
        self.assertEqual(viewer.get("daemons/get", name="visits")["phase"], "running")

    def test_bad_requests(self):
        for route, parameters in [
            ("jobs/get", {}),
            ("jobs/get", {"id": 1}),
            ("jobs/list", {"stat": "failed"}),
            ("jobs/list", {"state": "name"}),
            ("jobs/list", {"after": "soon"}),
            ("jobs/list", {"after": "1-1-charge"}),
            ("jobs/list", {"limit": 201}),
            ("jobs/list", {"limit": -1}),
            ("jobs/list", {"timeout_ms": 300_001}),
            ("keys/put", {"key": "a", "text": "a", "json": 1}),
            ("keys/put", {"key": "a", "json_text": "{"}),
            ("keys/put", {"key": "a", "base64": "*"}),
            ("queues/discard", {"name": "mail"}),
            ("queues/discard", {"name": "mail", "id": 0}),
            ("forge/review", {"repo": "r", "id": "1", "commit": "1", "verdict": "approve", "key": "key-file"}),
        ]:
            self.assertEqual(self.console.refusal(route, **parameters), "400 BAD_REQUEST", parameters)
        for body in "[]", "{", '{"key":"a","key":"b"}', '{"key":"a","json":' + "[" * 9999:
            self.assertEqual(self.status("POST", "/api/v1/keys/put", body), 400)
        for query in "key=a&key=b", "key=%ff", "key=a&revision=1.5":
            self.assertEqual(self.status("GET", f"/api/v1/keys/get?{query}"), 400)
        self.assertEqual(self.status("POST", "/api/v1/keys/put", Content_Length=str(8 * 2**20 + 1)), 413)
        self.assertEqual(self.console.refusal("forge/checkout"), "404 NO_ROUTE")
        self.assertEqual(self.console.refusal("keys/get", key="a"), "404 NOT_FOUND")

    def test_keys(self):
        console, binary = self.console, base64.b64encode(b"k/\xff\0").decode()
        for key in "k/a", "k/b/1", "k/b/2", "k/b/3", "k/b/4/5", "k/b0", "k/c/", "l":
            console.post("keys/put", key=key, text="é" * 600)
        revision = console.post("keys/put", key_base64=binary, base64=binary, if_revision=0)["revision"]
        self.assertEqual(console.refusal("keys/put", key_base64=binary, if_revision=0), "412 CONDITION_FAILED")
        entry = console.get("keys/get", key_base64=binary)
        self.assertEqual((entry["value"], entry["mod_revision"]), ({"base64": binary, "size": 4}, revision))
        listed = console.all("keys/list", prefix="k/", folders=True, limit=2)
        self.assertEqual([one.get("key") for one in listed], ["k/a", "k/b/", "k/b0", "k/c/", None])
        self.assertEqual(listed[0]["value"], {"size": 1200, "text": "é" * 512, "truncated": True})
        self.assertEqual(len(console.all("keys/list", prefix="k/", limit=3)), 8)
        self.assertTrue(console.post("keys/delete", key="l")["existed"])
        query = {"query": "select count(*) from kv where key glob ?", "params": ["k/b/*"]}
        self.assertEqual(console.post("sql/query", **query)["rows"], [[4]])

    def test_a_watch_resumes_after_the_last_event(self):
        with self.console.events("keys/watch", prefix="w/") as events:
            self.console.post("keys/put", key="w/1", text="a")
            first = next(events)
        self.console.post("keys/delete", key="w/1")
        with self.console.events("keys/watch", {"Last-Event-ID": first["id"]}, prefix="w/") as events:
            self.assertEqual((first["data"]["value"]["text"], next(events)["data"]["deleted"]), ("a", True))

    def test_curl_calls_publishes_and_subscribes(self):
        def curl(route, *options):
            url = f"http://{self.console.address}/api/v1/{route}"
            return [*CURL, "--oauth2-bearer", self.console.token, url, *options]

        request = '{"target": "prices.quote", "json": {"item": "tea"}}'
        reply = json.loads(subprocess.check_output(curl("services/call", "-d", request)))
        self.assertEqual(reply["json"], {"cents": 450, "item": "tea"})
        with subprocess.Popen(curl("channels/subscribe?pattern=news/*"), stdout=subprocess.PIPE) as reader:
            try:
                self.assertEqual(reader.stdout.readline(), b": open\n")
                text = "one\n\nevent: forged\ndata: 1"
                self.assertEqual(self.console.post("channels/publish", channel="news/a", text=text)["delivered"], 1)
                line = next(line for line in reader.stdout if line.startswith(b"data: "))
                self.assertEqual(json.loads(line[6:])["value"]["text"], text)
            finally:
                reader.kill()
        until(lambda: self.console.post("channels/publish", channel="news/a")["attempted"] == 0)

    def job(self, kind, number=1):
        return f"{kind}/{self.scene['first_job'] + number - 1}"

    def test_jobs(self):
        console = self.console
        job = console.post("jobs/submit", kind="fulfil", json={"order": 1})["id"]
        waiting = [{"kind": "signal", "name": "approval", "until_ms": 0}]
        until(lambda: console.get("jobs/waits", id=job)["items"] == waiting)
        for name, values in ("", ["packed"]), ("status", ["packed"]), ("other", []):
            published = console.get("jobs/values", id=job, name=name)["items"]
            self.assertEqual([one["value"]["json"] for one in published], values)
        console.post("jobs/signal", id=job, name="approval", json="ada")
        self.assertEqual(console.get("jobs/result", id=job, timeout_ms=100_000)["json"], "approved by ada")
        steps = [event["name"] for event in console.get("jobs/history", id=job)["items"] if event["kind"] == "step"]
        self.assertEqual(steps, ["reserve stock", "print label", "ship"])
        self.assertIn("in authorize", console.get("jobs/failures", id=self.job("charge"))["items"][0]["trace"])
        self.assertEqual(console.refusal("jobs/result", id=self.job("charge")), "502 REMOTE_ERROR")
        self.assertTrue(console.post("jobs/pause", kind="fulfil")["changed"])
        job = console.post("jobs/submit", kind="fulfil")["id"]
        self.assertEqual(console.refusal("jobs/result", id=job, timeout_ms=50), "504 DEADLINE_EXCEEDED")
        self.assertTrue(console.post("jobs/cancel", id=job)["changed"])
        self.assertTrue(console.post("jobs/resume", kind="fulfil")["changed"])

    def test_pages_list_each_job_once_though_they_share_a_time(self):
        program = "for k in 'aba': n.jobs.submit_many('p' + k, range(25))"
        run_python(self.cluster, program)
        runs = ("pa", 50), ("pb", 25), ("pa", 25)
        newest = [self.job(kind, n) for kind, top in runs for n in range(top, top - 25, -1)]
        for state in "", "ready":
            listed = [job["id"] for job in self.console.all("jobs/list", state=state, limit=10)]
            self.assertEqual([job for job in listed if job.startswith("p")], newest)
        self.assertEqual([kind["name"] for kind in self.console.all("jobs/kinds", prefix="p", limit=1)], ["pa", "pb"])
        self.assertEqual([kind["ready"] for kind in self.console.all("jobs/kinds", prefix="pb")], [25])

    def test_pages_keep_their_place_while_jobs_change_state(self):
        console, query = self.console, {"kind": "redo", "state": "cancelled", "limit": 3}
        program = "for j in n.jobs.submit_many('redo', range(9)): j.cancel()"
        run_python(self.cluster, program)
        older = [self.job("redo", n) for n in range(6, 0, -1)]
        first = console.get("jobs/list", **query)
        for job in first["items"]:
            console.post("jobs/retry", id=job["id"])
        self.assertEqual([job["id"] for job in console.all("jobs/list", **query, after=first["next"])], older)
        query["limit"] = 1
        after = console.get("jobs/list", **query)["next"]
        for job in first["items"]:
            console.post("jobs/cancel", id=job["id"])
        self.assertEqual([job["id"] for job in console.all("jobs/list", **query, after=after)], older[1:])

    def test_a_rare_state_is_listed_wherever_its_jobs_are(self):
        numbers = {"old": range(1, 13), "new": range(11990, 12001), "spread": (1, 2, 5001, 12000)}
        program = f"""for kind, numbers in {numbers}.items():
        jobs = [job for _ in range(12) for job in n.jobs.submit_many(kind, range(1000), timeout=100)]
        for number in numbers: jobs[number - 1].cancel()
 print(jobs[0].id.rpartition("/")[2])"""
        with Cluster(1) as cluster:
            base = int(run_python(cluster, program)) - 1
            console = Console(cluster)
            newest = {kind: [f"{kind}/{base + n}" for n in reversed(numbers[kind])] for kind in reversed(numbers)}
            newest[""] = [job for jobs in newest.values() for job in jobs]
            for kind, jobs in newest.items():
                listed = console.all("jobs/list", kind=kind, state="cancelled", limit=5)
                self.assertEqual([job["id"] for job in listed], jobs)

    def test_a_ticket_has_only_its_own_rights_until_it_is_revoked(self):
        console, ticket = self.console, self.cluster.restricted("kv-read:t/", "kv-write:t/", "subscribe:t/", "job:t/")
        console.post("keys/put", key="other", text="private")
        console.post("keys/put", key="t/a", text="mine", token=ticket)
        for route, parameters in [
            ("keys/get", {"key": "other"}),
            ("keys/list", {}),
            ("keys/watch", {}),
            ("jobs/failures", {"id": self.job("charge")}),
            ("jobs/waits", {"id": self.job("charge")}),
            ("jobs/values", {"id": self.job("charge")}),
            ("jobs/retry", {"id": self.job("charge")}),
            ("jobs/list", {"kind": "charge", "state": "failed"}),
            ("services/call", {"target": "prices.quote"}),
            ("channels/publish", {"channel": "t/a"}),
            ("daemons/migrate", {"name": "visits"}),
            ("audit/list", {}),
            ("forge/repos", {}),
        ]:
            self.assertEqual(console.refusal(route, token=ticket, **parameters), "403 PERMISSION_DENIED", route)
        self.assertEqual(console.post("sql/query", query="select key from kv", token=ticket)["rows"], [["t/a"]])
        own = Console(self.cluster, ticket=ticket)
        with console.events("channels/subscribe", token=ticket, pattern="t/>") as events:
            self.cluster.revoke(ticket)
            self.assertEqual([event["event"] for event in events], ["failure"])
        self.assertIn(console.ask("GET", "keys/get", key="t/a", token=ticket)[0], (401, 403))
        until(lambda: not own.program.running())

    def test_a_ticket_uses_the_consoles_store_if_it_may(self):
        self.cluster.run("store", "create", "orders")
        console = Console(self.cluster, ASPEN_STORE="orders")
        self.console.post("keys/put", key="orders/1", text="decoy")
        console.post("keys/put", key="orders/1", text="paid", token=self.cluster.restricted("kv-write:orders"))
        self.assertIn("paid", str(console.get("keys/get", key="orders/1")))
        self.assertIn("decoy", str(self.console.get("keys/get", key="orders/1")))
        outsider = self.cluster.restricted("kv-write:t/")
        self.assertEqual(console.refusal("keys/put", key="t/1", text="x", token=outsider), "403 PERMISSION_DENIED")

    def test_an_idle_ticket_makes_way_and_a_busy_one_does_not(self):
        console, ticket = Console(self.cluster), self.cluster.restricted("kv-read:t/")
        places = [i for i, letter in enumerate(ticket) if letter.isalpha()]
        first, *others, last = (ticket[:i] + ticket[i].upper() + ticket[i + 1 :] for i in places[:33])
        for each in others:
            self.enterContext(console.events("keys/watch", token=each, prefix="t/"))
        with console.events("keys/watch", token=first, prefix="t/"):
            self.assertEqual(console.refusal("session", token=last), "429 OVERLOADED")
        until(lambda: console.ask("GET", "session", token=last)[0] == 200)

    def test_a_daemons_quarantine(self) -> None:
        def ids() -> list[int]:
            return [event["id"] for event in self.console.all("daemons/quarantine", name="visits", limit=1)]

        for _ in range(2):
            self.cluster.ok("daemon", "send", "visits", "bad")
        until(lambda: ids() == [1, 2])
        self.console.post("daemons/retry", name="visits", id=1)
        until(lambda: ids() == [2, 3])
        for id in ids():
            self.console.post("daemons/discard", name="visits", id=id)
        self.assertEqual(ids(), [])

    def test_queues_hosts_and_blobs(self):
        console = self.console
        self.assertEqual(console.post("queues/put", name="mail", text="x")["id"], 4)
        self.assertEqual(console.post("queues/discard", name="mail", id=1), {"items": 1})
        self.assertEqual(console.post("queues/redrive", name="mail", all=True), {"items": 1})
        self.assertEqual([item["id"] for item in console.all("queues/items", name="mail")], [2, 3, 4])
        host = console.get("daemons/get", name="visits")["host"]
        (other,) = (one["id"] for one in console.get("hosts/list")["items"] if one["id"] != host)
        self.assertEqual([len(console.all("daemons/list", host=each)) for each in (host, other)], [1, 0])
        console.post("hosts/drain", id=other)
        console.post("hosts/uncordon", id=other)
        audited = console.all("audit/list", limit=1, store="")  # a drain is for all stores
        self.assertEqual([one["action"] for one in audited][:2], ["uncordon", "drain"])
        digest = self.cluster.ok("blob", "put", "-", stdin="añb".encode()).split()[0]
        parts = [console.get("blobs/read", digest=digest, offset=at, length=n)["value"] for at, n in ((0, 2), (1, 3))]
        self.assertEqual([part["text"] for part in parts], ["a", "ñb"])

    def test_a_ticket_cannot_sign_with_the_consoles_key(self):
        (self.cluster.folder / "key").write_text("unused")
        console = Console(self.cluster, "--key", self.cluster.folder / "key")
        comment = {"repo": "r", "kind": "issue", "id": "1", "body": "b"}
        self.assertEqual(console.refusal("forge/comment", token=self.cluster.ticket, **comment), "403 NO_KEY")

    def test_secret_values_are_never_shown(self):
        key, value = ("--key-file", self.cluster.folder / "keeper"), "correct-horse-battery"
        self.cluster.ok("secret", "init", "prod", *key)
        self.cluster.start("secret", "serve", "prod", *key).line()
        self.cluster.ok("secret", "put", "prod/db", stdin=value.encode())
        keepers = [one for one in self.console.get("services/list")["items"] if one["name"] != "prices"]
        self.assertTrue(keepers)
        for keeper in keepers:
            target = f"{keeper['name']}.{keeper['methods'][0]}"
            self.assertEqual(self.console.refusal("services/call", target=target), "403 SECRET")
        values = [one["value"] for one in self.console.all("keys/list", prefix="secrets/")]
        self.assertTrue(values)
        for one in values:
            self.assertNotIn(value.encode(), one.get("text", "").encode() + base64.b64decode(one.get("base64", "")))

    def test_a_quiet_watch_resumes_after_a_compaction(self):
        with self.console.open("GET", "/api/v1/keys/watch?prefix=quiet/") as stream:
            revision = max(self.console.post("keys/put", key="busy", text="x")["revision"] for _ in range(3))
            last = until(lambda: (line := stream.readline())[:3] == b"id:" and int(line[3:]) >= revision and line[4:-1])
        self.cluster.ok("kv", "compact", revision)
        self.console.post("keys/put", key="quiet/a", text="x")
        with self.console.events("keys/watch", {"Last-Event-ID": last}, prefix="quiet/") as events:
            self.assertEqual(next(events)["data"]["key"], "quiet/a")

    def test_streams_are_limited_and_do_not_delay_the_end(self):
        console = Console(self.cluster)
        for _ in range(64):
            self.enterContext(console.events("keys/watch", prefix="quiet/"))
        self.assertEqual(console.refusal("keys/watch"), "429 OVERLOADED")
        self.assertEqual(console.program.end(), 0)
        lines = console.program.errors().splitlines()
        self.assertEqual([line for line in lines if "held the engine up" not in line], [])  # a busy machine causes that

    def test_the_browser_gets_a_link_that_works_once(self):
        browser, opened = self.cluster.folder / "browser", self.cluster.folder / "opened"
        browser.write_text(f'#!/bin/sh\necho "$1$ASPEN_TICKET" > {opened}.new && mv {opened}.new {opened}\n')
        browser.chmod(0o755)
        token = self.cluster.folder / "token"
        token.write_text("\ufeff" + "x" * 32 + "\r\n")
        console = Console(self.cluster, "--open", "--token-file", token, BROWSER=str(browser))
        until(opened.exists)
        self.assertRegex(opened.read_text(), r"/\?launch=[0-9a-f]{48}\n")
        for location in "/?token=" + "x" * 32, None:
            with console.open("GET", "/?" + urlsplit(opened.read_text().strip()).query, token="") as response:
                self.assertEqual(response.headers["Location"], location)

    def test_bad_options(self):
        for option, cause in [
            ("--listen=7780", "HOST:PORT"),
            (f"--listen={self.console.address}", "already in use"),
            ("--allow-origin=*", "https://app.example.com"),
            ("--token-file=/dev/null", "32 to 128"),
        ]:
            done = self.cluster.run("ui", option)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn(cause, done.stderr.decode())

    def test_up_serves_the_console_of_its_network(self):
        up = self.cluster.start("up", "--ui", "--nodes=3", "-o", "json", ticket="")
        ticket, console = json.loads(up.line())["ticket"], json.loads(up.line())
        command = [*CURL, f"{console['api']}/cluster/status?token={console['token']}"]
        self.assertEqual(len(json.loads(subprocess.check_output(command))["members"]), 3)
        self.assertEqual(self.console.refusal("session", token=ticket), "401 TICKET_INVALID")
        self.assertEqual(up.end(signal.SIGINT), 0)
        self.assertNotEqual(subprocess.run(command, capture_output=True).returncode, 0)


class Events(unittest.TestCase):
    def test_a_replaced_member_a_restore_and_a_log_that_is_made_again(self):
        with Cluster(1) as cluster:
            console, ticket = Console(cluster), cluster.restricted("kv-read:a/")
            console.post("keys/put", key="a/1", text="kept")
            with console.events("keys/watch", token=ticket, prefix="a/") as events:
                old, new = cluster.members[0], cluster.add_member()
                cluster.wait_until_healthy()
                # A client asks for the members only every 2 s. A read shows each of the two nodes the new leader,
                # before the only member that it knows has gone.
                cluster.ok("member", "lead", new.id)
                for token in console.token, ticket:
                    console.get("keys/get", key="a/1", token=token, timeout_ms=100_000)
                cluster.ok("member", "remove", old.id)
                old.kill()
                console.post("keys/put", key="a/2", text="new")
                self.assertEqual(next(events)["data"]["key"], "a/2")
            (member,) = console.get("cluster/status")["members"]
            self.assertEqual(member["node_id"], new.id)

            cluster.ok("log", "append", "orders", "first")
            page = console.get("logs/read", name="orders")
            self.assertEqual([one["value"]["text"] for one in page["items"]], ["first"])
            cluster.ok("log", "delete", "orders")
            cluster.ok("log", "append", "orders", "second")
            self.assertEqual(console.refusal("logs/read", name="orders", id=page["log"]["id"]), "404 NOT_FOUND")

            restored = Console(cluster.restored())
            self.assertEqual(restored.get("keys/get", key="a/1")["value"]["text"], "kept")
            self.assertEqual(restored.refusal("session", token=console.token), "401 UNAUTHENTICATED")

    def test_a_full_disk(self):
        with Cluster(1, small_disk=True) as cluster:
            console = Console(cluster)
            console.post("keys/put", key="a", text="1")
            cluster.fill_disk()
            _, reply = console.ask("POST", "keys/put", key="b", text="2", timeout_ms=2000)
            self.assertRegex(reply["error"]["message"], "disk|space")
            self.assertTrue(any(one["remedy"] for one in console.get("cluster/doctor")["items"]))
            self.assertTrue(console.post("keys/delete", key="a")["existed"])


if __name__ == "__main__":
    unittest.main(verbosity=2)  # ctest drops an unfinished line of dots at a time-out
