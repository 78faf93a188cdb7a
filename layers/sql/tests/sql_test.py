"""`aspen sql`, its servers and the extension, on real processes."""

import json
import os
import pty
import re
import select
import signal
import subprocess
import unittest
from pathlib import Path

import oracle
from cli_case import ASPEN
from layer_case import SECONDS_MAX, Cluster, until

LIBRARY = Path(ASPEN).parents[1] / "lib/aspen-sql.so"
ENDLESS = "with recursive n(i) as (select 1 union all select i + 1 from n) "


def load(cluster, prefix, count):
    for start in range(0, count, 4000):
        numbers = range(start, min(count, start + 4000))
        oracle.put_all(
            cluster, {f"{prefix}{n:05}".encode(): b'{"n": %d}' % n for n in numbers}
        )


class Case(unittest.TestCase):
    def results(self, query, *options, cluster=None, **more):
        """The rows of all statements, and the summaries."""
        done = (cluster or self.cluster).run(
            "sql", query, "-o", "json", "--stats", *options, **more
        )
        self.assertEqual(done.returncode, 0, done.stderr)
        return [
            tuple(json.loads(line).values()) for line in done.stdout.splitlines()
        ], done.stderr.decode()

    def rows(self, query, *options, **more):
        return self.results(query, *options, **more)[0]

    def refused(self, pattern, query, *options, cluster=None, **more):
        done = (cluster or self.cluster).run("sql", query, *options, **more)
        self.assertNotEqual(done.returncode, 0, query)
        self.assertRegex(done.stderr.decode(), pattern)

    def serve(self, *options, cluster=None, **more):
        server = (cluster or self.cluster).start("sql", "serve", *options, **more)
        self.addCleanup(server.kill)
        server.line()
        return server


class Random(Case):
    def test_queries_match_plain_tables(self):
        with Cluster(1) as cluster:
            plain = oracle.fill(cluster)
            self.serve(cluster=cluster)
            found = oracle.differences(cluster, plain, range(400))
            self.assertFalse(found[:6], "\n".join(found[:6]))


class Queries(Case):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(1))
        load(cls.cluster, "a/", 3000)
        load(cls.cluster, "b/", 200)
        cls.cluster.ok("index", "create", "n", "a/", "json:/n")
        for log in "a/log", "b/log":
            cls.cluster.ok("log", "append", log, stdin=b"x\n" * 500)

    def test_a_query_reads_about_the_rows_that_it_returns(self):
        cases = {
            "select * from kv where key = 'a/00007'": (1, 1),
            "select * from kv where key in ('a/00007', 'b/00001', 'c')": (2, 2),
            "select * from kv where key like 'A/0001%'": (10, 10),
            "select * from kv where key < 'b' order by key desc limit 5 offset 2": (
                5,
                7,
            ),
            "select * from kv where key glob 'a/*' limit 10": (10, 16),
            "select * from kv b join kv a on a.key = 'a' || substr(b.key, 2) where b.key glob 'b/*'": (
                200,
                400,
            ),
            "select * from kv b cross join kv a on a.value = b.value where b.key glob 'b/*' and a.key < 'c'": (
                400,
                3500,
            ),
            "select * from kv_index('n') where term between 10 and 19": (10, 10),
            "select * from kv_index('n') order by term desc limit 3": (3, 3),
            "select * from records where log = 'a/log' and offset >= 100 and offset < 110": (
                10,
                10,
            ),
            "select * from records where log = 'a/log' order by offset desc limit 4": (
                4,
                4,
            ),
            "select * from records where log = 'a/log' and time_ms > 9e12": (0, 0),
            "select 1 from kv cross join logs where key glob 'b/*' and name < 'c'": (
                400,
                210,
            ),
        }
        summaries = re.findall(
            r"(\d+) rows?; (\d+) read", self.results(";".join(cases))[1]
        )
        for (query, (rows, read_max)), (given, read) in zip(
            cases.items(), summaries, strict=True
        ):
            self.assertEqual(int(given), rows, query)
            self.assertLessEqual(int(read), read_max, query)
        plan = self.rows(
            "explain select * from kv where key > 'a' order by key desc limit 1"
        )
        self.assertEqual(
            plan[0], ("SCAN kv: pushed down key > ?, order by key desc, limit ?",)
        )

    def test_text_terms_are_converted_as_in_a_plain_table(self):
        terms = [b"2", b'"2"', b'" 2.0"', b'"-1"', b'"10"', b'"2x"', b'"x"', b"1", b"7"]
        oracle.put_all(self.cluster, {b"t/%d" % n: b'{"t": %s}' % t for n, t in enumerate(terms)})
        self.cluster.ok("index", "create", "t", "t/", "json:/t")
        revision = self.cluster.json("kv", "list", "--limit", "1")["revision"]
        self.cluster.ok("kv", "put", "t/later", "x")
        equal = "select term from kv_index('t') where term = cast(2 as integer) order by term;"
        less = "select term from kv_index('t') where term < cast(2 as integer) order by term desc;"
        for options in (), ("--revision", revision):
            rows = self.rows(equal + less + "select term from kv_index('t') where term = 2", *options)
            self.assertEqual([term for (term,) in rows], [2, " 2.0", "2", "-1", 1, 2])

    def test_a_join_on_fields_is_not_quadratic(self) -> None:
        cluster = self.enterContext(Cluster(1))
        load(cluster, "a/", 10_000)
        load(cluster, "b/", 10_000)
        cluster.ok("kv", "put", "c", "not JSON")
        a, b, on = "a.key glob 'a/*'", "b.key glob 'b/*'", "a.value ->> 'n' = b.value ->> 'n'"
        ranged = "b.key >= 'b/' and b.key < 'b0'"
        one, two = (f"(select value ->> 'n' as n from kv where key glob '{name}/*')" for name in "ab")
        for query in (
            f"select count(*) from kv a join kv b on {on} where {a} and {b}",
            f"select count(*) from kv a, kv b where {a} and {b} and json_extract(a.value, '$.n') = b.value ->> 'n'",
            f"select count(b.key) from kv a left join kv b on {b} and ({on}) where {a}",
            f"select count(*) from kv a, kv b where {a} and b.key > 'b' and json_valid(b.value) and {on}",
            f"select count(*) from kv a, kv b where {a} and {b} and cast(substr(a.key, 3) as int) = b.value ->> 'n'",
            f"select count(*) from kv a where {a} and exists (select 1 from kv b where {b} and {on})",
            f"select count(*) from kv a, kv b where {a} and {b} and {on} collate nocase and date() > '2000'",
            f"select count(*) from kv a, kv b where {a} and {b} and {on.replace('=', 'is')}",
            f"select count(*) from kv a, kv b where {a} and {ranged} and ({on} or a.value ->> 'x' = b.value ->> 'y')",
            f"select count(*) from kv a left join kv b on {b} and a.value ->> 'x' = b.value ->> 'y' where {a}",
            f"select count(a.key) from (select * from kv a where {a}) a right join kv b on {b} and {on}",
            f"with p as {one}, q as {two} select count(*) from p join q on p.n = q.n",
            f"select count(*) from {one} left join {two} using (n)",
        ):
            with self.subTest(query):
                self.assertRegex(cluster.ok("sql", f"explain {query}", "-o", "json"), "hash join|AUTOMATIC")
                self.assertEqual(self.rows(query, "--timeout", "1m", cluster=cluster), [(10_000,)])
        # It ends neither in time nor at the limit of compared rows, however fast the machine is.
        endless = "(with recursive r(i) as (select 1 union all select i + 1 from r) select count(*) from r)"
        query = f"select {endless} from {one} full join {two} using (n)"
        self.refused("with left joins", query, "--setting", "timeout=3s", cluster=cluster)
        last = "(select value, value ->> 'n' as n from kv where key >= 'b/09990')"
        valid = "json_valid(p.value) and json_valid(q.value)"
        query = f"select count(*) from {last} p, {last} q where {valid} and p.n = q.n"
        self.assertEqual(self.rows(query, cluster=cluster), [(10,)])
        self.refused("not JSON", f"select count(*) from kv a, kv b where {a} and {on}", cluster=cluster)

    def shell(self, *statements: str) -> list[str]:
        env = self.cluster.environment()
        if preload := env.get("ASPEN_HOST_PRELOAD"):
            env |= {"LD_PRELOAD": preload, "ASAN_OPTIONS": env["ASAN_OPTIONS"] + ":detect_leaks=0"}
        command = ["sqlite3", ":memory:", f".load {LIBRARY}", *statements]
        return subprocess.check_output(command, text=True, env=env, stderr=subprocess.PIPE).split()

    def refused_in_shell(self, cause: str, *statements: str) -> None:
        with self.assertRaises(subprocess.CalledProcessError) as caught:
            self.shell(*statements)
        self.assertIn(cause, caught.exception.stderr)

    def test_a_large_join_on_fields_without_an_index_is_refused(self) -> None:
        rows = "(select version, value ->> 'n' as n from kv where key glob 'b/*')"
        many = "with recursive a(n) as (select 0 union all select n + 1 from a limit 100000)"
        join = "select count(*) > 0 from a cross join b on b.version > a.n and a.n = b.n"
        self.refused_in_shell("as materialized", f"{many}, b as {rows} {join}")
        self.assertEqual(self.shell(f"{many}, b as materialized {rows} {join}"), ["1"])

    def test_the_extension_keeps_collations(self) -> None:
        query = "select count(*) from kv where key = 'B/00001' collate nocase or key = 'B/00002' collate nocase"
        plain = "select count(*) from kv where key in ('b/00001', 'B/00002')"
        self.assertEqual(self.shell(plain, query, f"create temp view v as {query}", "select * from v"), ["1", "2", "2"])

    def test_a_list_of_rows_keeps_its_collation(self) -> None:
        query = "select count(*) from kv where (key, 1) in (select 'B/00001' collate nocase, 1) or key = 'b/00002'"
        self.assertEqual(self.rows(query), [(2,)])
        self.assertEqual(self.shell(query.replace("(key", "(+key")), ["2"])
        table = "create table names(y collate nocase); insert into names values ('B/00001')"
        view = "create view listed as select count(*) from kv where (key, 1) in (select y, 1 from names)"
        self.refused_in_shell("(+a, +b)", query)
        self.refused_in_shell("(+a, +b)", table, view, "select * from listed")
        self.assertEqual(self.shell(table, view, query.replace(" collate nocase", "")), ["1"])

    def test_a_transaction_of_the_extension_has_one_snapshot(self) -> None:
        self.addCleanup(self.cluster.ok, "kv", "delete", "changing")
        put = ".system env -u LD_PRELOAD aspen kv put changing x >/dev/null"
        read = "select version from kv where key = 'changing'"
        twice = read, put, read
        seen = self.shell(put, "begin", *twice, "commit", "begin immediate", *twice, "rollback", *twice, "begin", read)
        self.assertEqual(seen, list("1122344"))

    def test_percentiles(self):
        numbers = "(select value ->> 'n' as n from kv where key glob 'b/*')"
        calls = "median(n), percentile(n, 25), percentile_cont(n, 1), percentile_disc(n, 0.5), median(null)"
        window = f"select median(n) over (order by n rows 2 preceding) from {numbers} limit 4"
        rows = self.rows(f"select {calls} from {numbers}; {window}")
        self.assertEqual(rows, [(99.5, 49.75, 199, 99, None), (0,), (0.5,), (1,), (2,)])
        self.refused("from 0 to 100", "select percentile(1, 101)")

    def test_errors_and_refusals(self):
        self.refused(
            'line 3, column 12: near "="', "select 1;\nselect 2\nwhere 'é' +=1"
        )
        self.refused("no such table: absent.*lists them", "select * from absent")
        self.refused("has 1 parameters, but got 2", "select ?", "--params", "[1, 2]")
        self.refused(
            "has no earlier revisions", "select * from records", "--revision", "1"
        )
        file = self.cluster.folder / "file"
        writes = [
            "delete from kv",
            "create table t(a)",
            "update sqlite_master set sql = ''",
            "pragma page_count",
        ]
        writes += [
            f"attach '{file}' as f",
            f"vacuum into '{file}'",
            f"select load_extension('{file}')",
            "begin",
        ]
        for write in writes:
            self.refused("only a SELECT", write)
        self.refused("no such table", "select * from sqlite_stmt")
        self.assertFalse(file.exists())

    def test_budgets_end_a_query(self):
        self.refused(
            "time budget",
            ENDLESS + "select count(*) from n",
            "--setting",
            "timeout=100ms",
        )
        self.refused("time budget", "select 1 from kv a, kv b, kv c where a.version + b.version + c.version = 0",
                     "--setting", "timeout=200ms")  # fmt: skip
        self.refused(
            "budget of 100 rows", "select count(*) from kv", "--rows-max", "100"
        )
        hogs = (
            "zeroblob(9000), i from n order by -i",
            "distinct printf('%9000d', i) from n",
            "median(i) from n",
        )
        for hog in *hogs, "json_group_array(i) from n":
            self.refused(
                "memory budget",
                f"{ENDLESS} select * from (select {hog}) order by 1",
                "--memory-max",
                "1MiB",
            )
        self.refused("exceeds 16777216 bytes", "select hex(zeroblob(100000000))")
        self.refused(
            "shorten one", "select instr(printf('%900000d', 1), printf('%400000d', 2))"
        )

    def test_ctrl_c_cancels(self):
        query = self.cluster.start(
            "sql",
            ENDLESS + "select i from n where i = 1",
            "-o",
            "csv",
            "--timeout",
            "1h",
        )
        self.assertEqual([query.line(), query.line()], ["i", "1"])
        self.assertEqual(query.end(signal.SIGINT), 130)

    def test_text_stays_text(self):
        query = """select '=1+1' as "@a", ' -2', -2, 'x;+y', 'a"b', null, '', x'00ff', char(27) || '[2J' as e"""
        head, row = self.cluster.ok("sql", query, "-o", "csv").splitlines()
        self.assertTrue(head.startswith("'@a,"), head)
        self.assertEqual(row, """'=1+1," '-2",-2,"x;'+y","a""b",,"",x'00ff',\x1b[2J""")
        numbers = self.cluster.ok("sql", "select '-118.40', '+15550100', '-1+A1'", "-o", "csv")
        self.assertEqual(numbers.splitlines()[1], "-118.40,+15550100,'-1+A1")
        for output in "table", "json":
            self.assertNotIn("\x1b", self.cluster.ok("sql", query, "-o", output))
        script = "-- a; b\r\nselect ';'\r\n;;select :a -- c".encode("utf-16")
        self.assertEqual(
            self.rows("-", "--params", '{"a": 1.0}', stdin=script), [(";",), (1.0,)]
        )

    def test_the_prompt_has_a_history(self):
        def session(*exchanges):
            ours, theirs = pty.openpty()
            env = self.cluster.environment() | {
                "XDG_STATE_HOME": str(self.cluster.folder),
                "TERM": "xterm",
            }
            with subprocess.Popen(
                [ASPEN, "sql"], stdin=theirs, stdout=theirs, stderr=theirs, env=env
            ) as program:
                try:
                    for typed, expected in (b"", b"sql> "), *exchanges:
                        os.write(ours, typed)
                        shown = b""
                        while not re.search(expected, shown, re.DOTALL):
                            self.assertTrue(
                                select.select([ours], [], [], SECONDS_MAX)[0], shown
                            )
                            shown += os.read(ours, 4096)
                    os.write(ours, b".quit\n")
                    self.assertEqual(program.wait(SECONDS_MAX), 0)
                finally:
                    program.kill()
                    os.close(ours)
                    os.close(theirs)

        session(
            (b"nonsense;\n", b"syntax error.*sql> "),
            (b"select\n", rb"\.\.\.> "),
            (b"6 * 7;\n", b"42.*sql> "),
        )
        session((b"\x10\n", b"42.*sql> "))
        self.assertEqual(
            (self.cluster.folder / "aspen/sql_history").stat().st_mode & 0o777, 0o600
        )

    def test_the_extension_loads_into_the_shell_and_python(self):
        query = "select count(*), median(value ->> 'n') from kv join mine on key = name"
        setup = "create table mine as select 'a/00004' as name union select 'b/00006'"
        program = f"""import sqlite3, sys
db = sqlite3.connect(":memory:")
db.enable_load_extension(True)
db.load_extension({str(LIBRARY)!r})
db.execute("select aspen_connect(?)", [sys.stdin.read()])
db.execute({setup!r})
print(*db.execute({query!r}).fetchone(), sep="|")"""
        shell = ["sqlite3", ":memory:", f".load {LIBRARY}", setup, query]
        for command, ticket in (shell, None), (["/usr/bin/python3", "-c", program], ""):
            env = self.cluster.environment(ticket)
            if preload := env.get("ASPEN_HOST_PRELOAD"):  # scripts/sanitize: these hosts have no sanitizer
                env |= {"LD_PRELOAD": preload, "ASAN_OPTIONS": env["ASAN_OPTIONS"] + ":detect_leaks=0"}
            done = subprocess.run(
                command,
                input=self.cluster.ticket,
                capture_output=True,
                text=True,
                env=env,
                check=False,
            )
            self.assertEqual(
                (done.returncode, done.stdout), (0, "2|5.0\n"), done.stderr
            )
        self.cluster.run("store", "create", "other")
        self.cluster.run("--store", "other", "kv", "put", "a/00004", '{"n": 9}')
        env |= {"ASPEN_STORE": "other", "ASPEN_TICKET": self.cluster.ticket}
        self.assertEqual(subprocess.check_output(shell, text=True, env=env), "1|9.0\n")

    def test_a_ticket_sees_its_own_rows_also_through_servers_and_caches(self):
        self.serve("--setting", "service=shared")
        options = "--setting", "service=shared", "--federate"
        query = "select count(*) from kv where key < 'c'; select count(*) from records where log < 'c'"
        a, b = (
            self.cluster.restricted(f"kv-read:{p}", f"log-read:{p}", "call:shared")
            for p in ("a/", "b/")
        )
        for federate in "always", "never":
            for ticket, counts in (
                (None, [3200, 1000]),
                (a, [3000, 500]),
                (b, [200, 500]),
            ):
                self.assertEqual(
                    self.rows(query, *options, federate, ticket=ticket),
                    [(n,) for n in counts],
                )
        hidden = "select * from kv where key = 'a/00001'; select * from records where log = 'a/log'"
        self.assertEqual(self.rows(hidden, *options, "always", ticket=b), [])
        self.assertEqual(
            self.rows(
                "select name from logs; select name from logs where name = 'a/log'",
                ticket=b,
            ),
            [("b/log",)],
        )
        self.refused("may not read it", "select * from kv_index('n')", ticket=b)
        self.refused("admin", "select * from audit", ticket=b)
        self.refused(
            "lacks the permission kv-read",
            query,
            *options,
            "auto",
            ticket=self.cluster.restricted("call"),
        )

    def test_a_server_with_a_narrower_ticket_gives_no_shorter_answer(self):
        self.serve(
            "--setting",
            "service=narrow",
            ticket=self.cluster.restricted("kv-read:b/", "serve:narrow"),
        )
        query = "select count(*) from kv where key < 'c'", "--setting", "service=narrow"
        self.assertEqual(self.rows(*query), [(3200,)])
        self.refused("allows less", *query, "--federate", "always")

    def test_the_cache_follows_the_data(self):
        def cached(query, *options):
            rows, summaries = self.results(query, *options)
            return [row[0] for row in rows], [
                read == "0" for read in re.findall(r"(\d+) read", summaries)
            ]

        keys, clock = (
            "select count(*) from kv where key glob 'b/*';",
            "select count(unixepoch()) from records;",
        )
        self.assertEqual(cached(keys * 2), ([200, 200], [False, True]))
        self.assertEqual(cached(clock * 2)[1], [False, False])
        self.serve("--setting", "service=cache")
        options = "--setting", "service=cache", "--federate", "always"
        self.cluster.ok("log", "append", "d", stdin=b"x\n" * 100)
        load(self.cluster, "d/", 100)
        both = "select count(distinct key) from kv where key glob 'd/*';"
        both += "select count(distinct offset) from records where log = 'd'"
        self.assertEqual(cached(both, *options), ([100, 100], [False, False]))
        self.assertEqual(cached(both, *options), ([100, 100], [True, True]))
        revision = self.cluster.json("kv", "list", "--limit", "1")["revision"]
        self.cluster.ok("kv", "put", "d/more", "x")
        self.cluster.ok("log", "append", "d", "x")
        self.assertEqual(cached(both, *options), ([101, 101], [False, False]))
        self.assertEqual(
            self.rows(both.split(";")[0], *options, "--revision", revision), [(100,)]
        )
        self.cluster.ok("log", "remove", "d")
        self.assertEqual(cached(both, *options)[0], [101, 0])

    def test_an_aggregate_is_merged_from_slices(self):
        self.serve("--setting", "service=slices")
        query = "select substr(key, 1, 1), count(*), avg(value ->> 'n') from kv where key < 'c' group by 1"
        options = "--setting", "service=slices", "--setting", "slice_rows=1000"
        rows, summary = self.results(query, *options)
        self.assertEqual(rows, [("a", 3000, 1499.5), ("b", 200, 99.5)])
        self.assertLess(int(re.search(r"(\d+) bytes from 1 of", summary)[1]), 1000)
        merge = "in the caller: select _0, coalesce(sum(_1), 0), (total(_2) / sum(_3)) from aspen_partial group by _0"
        self.assertEqual(self.rows("explain " + query, *options)[-1], (merge,))

    def test_a_query_survives_the_death_of_its_servers(self):
        servers = [self.serve("--setting", "service=doomed") for _ in range(2)]
        query = "select key, printf('%3000d', 1) from kv where key glob 'a/*'"
        program = self.cluster.start(
            "sql", query, "-o", "csv", "--stats", "--setting", "service=doomed"
        )
        output = os.fdopen(os.dup(program.process.stdout.fileno()))
        self.addCleanup(output.close)
        keys = [output.readline()[:7] for _ in range(2)][1:]
        for server in servers:
            server.kill()
        self.assertEqual(
            keys + [line[:7] for line in output], [f"a/{n:05}" for n in range(3000)]
        )
        self.assertLess(
            int(re.search(r"3000 rows.* (\d+) bytes from", program.errors())[1]),
            3000 * 3000,
        )

    def test_a_long_query_keeps_its_revision_after_compaction(self):
        load(self.cluster, "long/", 6000)
        query = "select key, value ->> 'n', printf('%3000d', 1) from kv where key glob 'long/*' order by key "

        def watches():
            return sum(map(int, re.findall(r"(?m)^aspen_stores?_watches\S* (\d+)", self.cluster.ok("metrics"))))

        until(lambda: watches() == 0)  # the watch of an earlier query can outlast its process
        programs, outputs = [], []
        for order in "asc", "desc":
            programs.append(self.cluster.start("sql", query + order, "-o", "csv", "--federate", "never", "--stats"))
            outputs.append(self.enterContext(os.fdopen(os.dup(programs[-1].process.stdout.fileno()))))
        until(lambda: watches() == 2)
        for value in b"{}", b"[]":
            keys = [b"long/%05d%s" % (n, end) for n in range(0, 6000, 7) for end in (b"", b"x")]
            oracle.put_all(self.cluster, dict.fromkeys(keys, value))
        for number in 1, 3000, 5999:
            revision = self.cluster.json("kv", "remove", f"long/{number:05}")["revision"]
        self.cluster.ok("kv", "compact", revision)
        wanted = [[f"long/{n:05}", str(n)] for n in range(6000)]
        self.assertEqual([line.split(",")[:2] for line in outputs[0]][1:], wanted)
        self.assertEqual([line.split(",")[:2] for line in outputs[1]][1:], wanted[::-1])
        for program in programs:  # it has read the new keys too, so it did read past the compaction
            self.assertGreater(int(re.search(r"(\d+) (rows )?read", program.errors())[1]), 6000)

    def test_a_trimmed_log_is_an_error_that_names_it(self):
        self.cluster.ok("log", "append", "trimmed", stdin=b"x\n" * 10)
        self.cluster.ok("log", "trim", "trimmed", 4)
        query = "select count(*) from records where log = 'trimmed'"
        self.assertEqual(self.rows(query), [(6,)])
        self.refused(
            "the log `trimmed`: it was trimmed, and now begins at offset 4",
            query + " and offset >= 2",
        )

    def test_a_search_by_time_notices_a_trim_during_the_query(self):
        for log in "timed/1", "timed/2":
            self.cluster.ok("log", "append", log, stdin=b"x\n" * 200)
        query = "select printf('%30000d', 1) from records where log glob 'timed/*' and time_ms > 1"
        program = self.cluster.start("sql", query, "-o", "csv")
        program.line()
        self.cluster.ok("log", "trim", "timed/2", 190)
        program.process.stdout.read()
        self.assertEqual(program.process.wait(SECONDS_MAX), 1)
        self.assertIn("the log `timed/2`: it was trimmed", program.errors())


class Operation(Case):
    QUERY = "select count(*) from kv; select count(*) from records"

    def test_members_backups_revocation_and_lost_logs(self):
        with Cluster(1) as self.cluster:
            load(self.cluster, "a/", 200)
            self.cluster.ok("log", "append", "log", stdin=b"x\n" * 200)
            self.cluster.replace_member()
            self.serve()
            self.assertEqual(
                self.rows(self.QUERY, "--federate", "always"), [(200,), (200,)]
            )
            self.assertEqual(
                self.rows(self.QUERY, cluster=self.cluster.restored()), [(200,), (200,)]
            )

            ticket = self.cluster.restricted("kv-read", "serve:own")
            server = self.serve("--setting", "service=own", ticket=ticket)
            script = self.cluster.folder / "script.sql"
            script.write_text("select count(*) from kv;" * 20_000)
            reader = self.cluster.start("sql", f"@{script}", "-o", "csv", ticket=ticket)
            self.assertEqual([reader.line() for _ in range(4)], ["count(*)", "200"] * 2)
            self.cluster.revoke(ticket)
            reader.process.stdout.read()
            until(lambda: not reader.running() and not server.running())
            self.assertIn("revoked", reader.errors())
            self.assertIn("revoked", server.errors())

            self.cluster.members[0].kill()
            self.assertNotEqual(
                self.cluster.run("sql", self.QUERY, "--timeout", "300ms").returncode, 0
            )

    def test_an_unreachable_log_is_an_error_that_names_it(self):
        with Cluster(3) as self.cluster:
            self.cluster.ok("log", "create", "lonely", "--replicas", 1)
            self.cluster.ok("log", "append", "lonely", "x")
            [(holder,)] = self.rows("select leader from logs where name = 'lonely'")
            next(
                member for member in self.cluster.members if member.id == holder
            ).kill()
            self.cluster.leader()
            self.refused(
                "the log `lonely`",
                "select * from records where log = 'lonely'",
                "--setting",
                "timeout=1s",
            )
            self.refused("the log `lonely`", "select count(*) from records")

    def test_a_full_disk_does_not_stop_a_sort(self):
        with Cluster(small_disk=True) as self.cluster:
            load(self.cluster, "a/", 1000)
            self.cluster.fill_disk()
            sort = "select count(*) from (select distinct printf('%8000s', key) from kv where key glob 'a/*')"
            self.assertEqual(self.rows(sort), [(1000,)])


unittest.main()
