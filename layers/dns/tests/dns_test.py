"""The command, the server and the registry's probes, with dig as the client. usage: dns_test.py ASPEN"""

import socket
import struct
import subprocess
import threading
import unittest
from http.server import BaseHTTPRequestHandler, HTTPServer

from dns_case import Server
from layer_case import SECONDS_MAX, Cluster, until


class Web:
    """An HTTP server on loopback, whose `status` may also be raw bytes. It keeps its port while it is stopped."""

    def __init__(self, host):
        self.status, self.paths = 200, []
        self.holder = socket.socket()
        self.holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self.holder.bind((host, 0))
        self.port = self.holder.getsockname()[1]
        self.address = f"{host}:{self.port}"
        self.start()

    def start(self):
        class Handler(BaseHTTPRequestHandler):
            def do_GET(handler):
                self.paths.append(handler.path)
                status = self.status
                handler.wfile.write(status if isinstance(status, bytes) else b"HTTP/1.0 %d Any\r\n\r\n" % status)

        self.server = HTTPServer(self.holder.getsockname(), Handler)
        threading.Thread(target=self.server.serve_forever, args=[0.1], daemon=True).start()

    def stop(self):
        self.server.shutdown()
        self.server.server_close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()
        self.holder.close()


class Dns(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(1))
        cls.server = Server(cls.cluster, "Example.TEST")

    def dns(self, *words, **options):
        return self.cluster.ok("dns", *words, **options)

    def refused(self, cause, *words, **options):
        done = self.cluster.run("dns", *words, **options)
        self.assertIn(cause, done.stderr.decode())
        self.assertIn(done.returncode, (1, 2, 3))
        return done.stderr

    def becomes(self, query, *values, status="NOERROR", server=None):
        server = server or self.server
        until(lambda: (reply := server.ask(query)).status == status and reply.values == sorted(values))

    def register(self, *words):
        program = self.cluster.start("registry", "register", *words)
        self.addCleanup(program.kill)
        program.line()
        return program

    def test_changes_reach_the_answers(self):
        def serial():
            return int(self.server.ask("example.test SOA").values[0].split()[2])

        before = serial()
        self.dns("set", "WWW.a.example.test", "a", "192.0.2.1", "192.0.2.2", "--ttl", "1m")
        self.becomes("www.a.example.test A +tcp", "192.0.2.1", "192.0.2.2")
        until(lambda: serial() > before)
        reply = self.server.ask("wWw.A.exAmple.teSt A")
        self.assertEqual((reply.question, reply.flags), (";wWw.A.exAmple.teSt. IN A", "qr aa rd"))
        self.assertEqual(reply.answer[0], "wWw.A.exAmple.teSt. 60 IN A 192.0.2.1")
        for query in "www.a.example.test AAAA", "a.example.test A":
            reply = self.server.ask(query)
            self.assertEqual((reply.status, reply.answer, reply.authority[0].split()[3]), ("NOERROR", [], "SOA"))
        self.assertRegex(self.dns("list", "a.example.test"), r"www.a.example.test. +A +60 +no +192.0.2.2")
        self.refused("both a CNAME and other", "set", "www.a.example.test", "CNAME", "b.test")
        self.dns("delete", "www.a.example.test")
        self.becomes("a.example.test A", status="NXDOMAIN")
        self.assertEqual(self.cluster.run("dns", "delete", "www.a.example.test", "A").returncode, 3)

    def test_a_zone_does_not_answer_for_a_served_zone_below_it(self):
        records = b"* A 192.0.2.9\nwww CNAME web.service.sub\n@ MX 1 web.service.sub"
        self.dns("import", "outer.test", "-", stdin=records)
        server = Server(self.cluster, "outer.test", "sub.outer.test")
        self.addCleanup(server.program.kill)
        self.assertEqual(server.ask("www.outer.test A").values, ["web.service.sub.outer.test."])
        self.assertEqual(server.ask("outer.test MX").additional, [])

    def test_a_zone_has_no_cname_at_its_own_name(self):
        self.dns("set", "known.test", "SOA", "ns.known.test me.known.test 1 1 1 1 1")
        self.refused("both a CNAME and other", "set", "known.test", "CNAME", "b.test")
        server = Server(self.cluster, "bare.test")
        self.addCleanup(server.program.kill)
        self.dns("set", "bare.test", "CNAME", "b.test")
        until(lambda: "own name cannot have a CNAME" in server.program.errors())
        self.assertEqual(server.ask("bare.test A").answer, [])

    def test_a_leased_record_ends_with_its_lease(self):
        lease = self.cluster.ok("lease", "grant", "10m").split()[0]
        self.dns("set", "job.example.test", "TXT", 'a; "b"', "--lease", lease)
        self.becomes("job.example.test TXT", r'"a; \"b\""')
        self.cluster.ok("lease", "revoke", lease)
        self.becomes("job.example.test TXT", status="NXDOMAIN")
        self.refused("lease", "set", "job.example.test", "TXT", "x", "--lease", lease)

    def test_an_import_changes_only_its_own_records(self):
        def imported(zone, text, *flags):
            return list(self.cluster.json("dns", "import", zone, "-", *flags, stdin=text).values())

        self.assertEqual(imported("b.test", "a A 10.0.0.1\r\nb A 10.0.0.2\r\n".encode("utf-16")), [0, 0, 2])
        imported("sub.b.test", b"@ SOA ns me 1 1 1 1 1\n NS ns\nns A 10.0.0.3\nown A 10.0.0.4")
        lease = self.cluster.ok("lease", "grant", "10m").split()[0]
        self.dns("set", "leased.b.test", "A", "10.0.0.5", "--lease", lease)
        self.refused("line 2: `10.0.0`", "import", "b.test", "-", "--replace", stdin=b"c A 10.0.0.1\nd A 10.0.0")
        self.refused("both a CNAME", "import", "b.test", "-", stdin=b"b CNAME a")
        self.refused("no records", "import", "b.test", "-", "--replace")
        self.assertEqual(imported("b.test", b"a A 10.0.0.1\nb CNAME a", "--replace"), [1, 1, 1])
        exported = [" ".join(line.split()[::3][:2]) for line in self.dns("export", "b.test").splitlines()]
        expected = ["b.test. SOA", "b.test. NS", "a.b.test. A", "b.b.test. CNAME", "ns.sub.b.test. A", "sub.b.test. NS"]
        self.assertEqual(exported, expected)
        self.assertEqual(self.cluster.json("dns", "delete", "-r", "b.test"), {"deleted": 8})

    def test_imports_of_a_parent_and_its_child_leave_each_other_alone(self):
        self.dns("import", "eu.p.test", "-", stdin=b"@ NS ns\nns A 10.0.0.1\nwww A 10.0.0.2")
        child = self.dns("export", "eu.p.test")
        parent = b"eu NS old.eu\n DS 1 13 2 abcd\nns.eu A 10.0.0.9"
        done = self.cluster.json("dns", "import", "p.test", "-", "--replace", stdin=parent)
        self.assertEqual(len(done["warnings"]), 2)
        self.assertEqual(self.dns("export", "eu.p.test"), child)
        self.dns("import", "eu.p.test", "-", "--replace", stdin=b"ns A 10.0.0.1")
        self.assertRegex(self.dns("export", "p.test"), "NS ns.eu.p.test.\n.* DS 1 13 2 abcd")
        self.assertIn(r"\\# 6 00010d02abcd", self.cluster.ok("kv", "get", "dns/test/p/eu/TYPE43"))

    def test_aliases_lead_to_other_served_zones_and_a_missing_service_is_cached_briefly(self):
        self.dns("import", "one.test", "-", stdin=b"$TTL 1d\n@ SOA ns me 1 1 1 1 1h\nwww A 10.0.0.1")
        self.dns("import", "two.test", "-", stdin=b"www CNAME www.one.test.\ndb CNAME db.service.one.test.")
        server = Server(self.cluster, "one.test", "two.test")
        self.addCleanup(server.program.kill)
        self.assertEqual(server.ask("www.two.test A").values, ["10.0.0.1", "www.one.test."])
        self.assertEqual(server.ask("one.test NS").values, ["ns.one.test."])
        for name, ttl in ("db.two", 5), ("_db._tcp.service.one", 5), ("service.one", 5), ("db.one", 3600):
            self.assertRegex(server.ask(f"{name}.test A").authority[0], f"^one.test. {ttl} IN SOA")

    def test_a_zone_may_exceed_a_transaction_and_a_page(self):
        self.dns("import", "big.test", "-", stdin="".join(f"h{i:05} A 10.0.0.1\n" for i in range(10_050)).encode())
        server = Server(self.cluster, "big.test", "--no-services")
        self.assertEqual(server.ask("h10049.big.test A").values, ["10.0.0.1"])
        self.assertEqual(server.program.end(), 0)

    def test_bad_arguments_are_refused(self):
        self.assertNotIn(b"maybe", self.refused("PREFERENCE HOST", "set", "c.test", "MX", "10", "mail.c.test"))
        self.refused("not a time", "set", "c.test", "A", "10.0.0.1", "--ttl", "soon")
        self.refused("at most 64000", "set", "c.test", "TXT", "x" * 65_000)
        self.refused("IP:PORT", "serve", "c.test", "--listen", "127.0.0.1")
        self.refused("choose another port", "serve", "c.test", "--listen", self.server.address)
        self.refused("missing.zone", "import", "c.test", self.cluster.folder / "missing.zone")

    def test_tcp_serves_split_and_pipelined_queries_beside_idle_clients(self):
        host, port = self.server.address.split(":")
        for _ in range(300):
            self.enterContext(socket.create_connection((host, port))).send(b"\0")
        client = self.enterContext(socket.create_connection((host, port), SECONDS_MAX))
        stream = self.enterContext(client.makefile("rb"))
        question = b"\7example\4test\0\0\6\0\1"
        queries = b"".join(struct.pack(">7H", 12 + len(question), i, 0, 1, 0, 0, 0) + question for i in range(200))
        for part, ids in (queries[:45], [0]), (queries[45:], range(1, 200)):
            client.sendall(part)
            for i in ids:
                reply = stream.read(int.from_bytes(stream.read(2)))
                self.assertEqual(struct.unpack(">4H", reply[:8]), (i, 0x8400, 1, 1))
        client.sendall(b"\xff\xff")
        self.assertEqual(stream.read(), b"")

    def test_a_server_on_all_addresses_replies_from_the_one_that_was_asked(self):
        if subprocess.run(["unshare", "-n", "true"], capture_output=True).returncode != 0:
            self.skipTest("a network namespace needs root")
        script = """ip link set lo up
            read -r ready < <(exec aspen node --dir node --bootstrap --listen 127.0.0.1:0 --log error); pids=$!
            trap 'kill -KILL $pids' EXIT
            ASPEN_TICKET=$(python3 -c 'import json, sys; print(json.load(sys.stdin)["ticket"])' <<<"$ready")
            [ -z "$ASPEN_STORE" ] || aspen store create "$ASPEN_STORE" >/dev/null
            for listen in 0.0.0.0:53 [::]:54; do
              read -r < <(exec aspen dns serve z --listen $listen); pids="$! $pids"
              dig -r @127.0.0.9 -p ${listen##*:} +short z SOA
            done"""
        output = self.cluster.folder / "output"
        with output.open("w") as file:
            subprocess.run(["unshare", "-n", "bash", "-fec", script], cwd=self.cluster.folder, stdout=file,
                           env=self.cluster.environment(), timeout=SECONDS_MAX)  # fmt: skip
        self.assertEqual(output.read_text().count("hostmaster.z."), 2)

    def test_healthy_endpoints_are_served(self):
        self.dns("set", "*.example.test", "TXT", "wild")
        self.addCleanup(self.dns, "delete", "*.example.test")
        addresses = ["192.0.2.1:80"], ["[2001:db8::1]:81"], ["db.test:82"], ["192.0.2.9:83", "--unhealthy"]
        programs = [self.register("api", *words) for words in addresses]
        four, six = "c0000201.api.service.example.test.", f"20010db8{1:024}.api.service.example.test."
        self.becomes("_api._tcp.service.example.test SRV", f"1 1 80 {four}", f"1 1 81 {six}", "1 1 82 db.test.")
        self.becomes("API.service.example.test A", "192.0.2.1")
        self.becomes("api.service.example.test AAAA", "2001:db8::1")
        self.assertIn(f"{four} 5 IN A 192.0.2.1", self.server.ask("api.service.example.test SRV").additional)
        self.dns("set", "api.service.example.test", "A", "192.0.2.7")
        self.becomes("api.service.example.test A", "192.0.2.7")
        self.dns("delete", "api.service.example.test")
        for program in programs[:3]:
            program.end()
        self.becomes("api.service.example.test SRV")
        programs[3].end()
        self.becomes("api.service.example.test TXT", status="NXDOMAIN")

    def test_a_team_serves_only_what_its_ticket_covers(self):
        self.register("blue/web", "192.0.2.1:80")
        until(lambda: "the service `blue/web` is not served" in self.server.program.errors())
        ticket = self.cluster.restricted("kv-read:dns/.plugin", "kv-read:dns/test/blue/", "coordinate:blue/")
        self.refused("cannot read the registry", "serve", "blue.test", "--listen=127.0.0.1:0", ticket=ticket)
        server = Server(self.cluster, "blue.test", "--services", "blue/", ticket=ticket)
        self.assertEqual(server.ask("web.service.blue.test A").values, ["192.0.2.1"])

    def test_a_tcp_probe_follows_an_endpoint_that_stops_and_returns(self):
        steady, web = self.enterContext(Web("127.0.0.2")), self.enterContext(Web("127.0.0.3"))
        self.register("tcp", steady.address, "--probe=tcp", "--probe-interval=100ms")
        self.register("tcp", web.address, "--probe=tcp", "--probe-interval=100ms")
        self.becomes("tcp.service.example.test A", "127.0.0.2", "127.0.0.3")
        web.stop()
        self.becomes("tcp.service.example.test A", "127.0.0.2")
        web.start()
        self.becomes("tcp.service.example.test A", "127.0.0.2", "127.0.0.3")

    def test_an_http_probe_needs_a_good_status(self):
        web = self.enterContext(Web("127.0.0.2"))
        web.status = 503
        self.register("http", "127.0.0.4:80", f"--probe=http://{web.address}/up?a=1", "--probe-interval=100ms")
        self.becomes("http.service.example.test A")
        for bad in 404, b"SSH-2.0-other\r\n", b"":
            web.status = 302
            self.becomes("http.service.example.test A", "127.0.0.4")
            web.status = bad
            self.becomes("http.service.example.test A")
        self.assertEqual(set(web.paths), {"/up?a=1"})

    def test_an_http_probe_gives_up_on_a_silent_endpoint(self):
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.register("silent", f"127.0.0.1:{silent.getsockname()[1]}", "--probe=http")
        self.becomes("silent.service.example.test A")
        self.assertRegex(self.enterContext(silent.accept()[0]).recv(4096), b"^GET / HTTP/1.1\r\nHost: 127.0.0.1:")


if __name__ == "__main__":
    unittest.main()
