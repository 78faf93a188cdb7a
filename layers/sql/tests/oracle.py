"""Seeded random queries, run on a cluster and on plain SQLite tables with the same rows."""

import base64
import json
import random
import sqlite3
import struct
import threading
from typing import Any

from layer_case import Cluster

ODD_KEYS = [b"5", b"05", b"5.0", b"-1", b"a", b"A", b"a ", b"a\0", b"a\0b", b"a%", b"a_", b"a*", b"a[", b"k", b"k0"]
ODD_KEYS += ["é/1".encode(), "É/1".encode(), b"k/\xff", b"k/\xff\xff", b"\xf0", b"USER/1", b"uSeR/2", b"user0"]
ODD_VALUES = [b"", b"plain", b"\0\xff", b"12", "ü".encode(), b"a\0b"]
TERMS: list[Any] = [None, True, False, 0, 1, -3, 7, 2**62, 0.5, 1.0, -2.5, 1e300, "", "a", "B", "ab", "7", [1, "a"], {}]
PLAIN_IN_USE = threading.Lock()
LOGS = {"app/a": 90, "app/b": 35, "App/c": 3, "web": 20}
COLUMNS = "key text, value, create_revision integer, mod_revision integer, version integer, lease integer"
FIELD = "iif(json_valid(cast({0} as text)) and typeof({0}) = 'text', {0} ->> '{1}', null)"


def typed(data: bytes) -> str | bytes:
    try:
        return data if b"\0" in data else data.decode()
    except UnicodeDecodeError:
        return data


def text_of(data: bytes) -> str | bytes:
    try:
        return data.decode()
    except UnicodeDecodeError:
        return data


def put_all(cluster: Cluster, pairs: dict[bytes, bytes], **more: int) -> None:
    def coded(data: bytes) -> dict[str, str]:
        return {"base64": base64.b64encode(data).decode()}

    puts = [{"put": coded(key), "value": coded(value), **more} for key, value in pairs.items()]
    cluster.ok("kv", "txn", "-", stdin=json.dumps({"then": puts}).encode())


def packed(term: Any) -> bytes:
    """A tuple of one item, for the few kinds of items that are used here."""
    if isinstance(term, float):
        bits = struct.unpack(">Q", struct.pack(">d", term))[0]
        return b"\x21" + struct.pack(">Q", bits ^ (2**64 - 1 if term < 0 else 2**63))
    if isinstance(term, int):
        return b"\x14" if term == 0 else bytes([0x15, term] if term > 0 else [0x13, 255 + term])
    return b"\0" if term is None else (b"\1" + term if isinstance(term, bytes) else b"\2" + term.encode()) + b"\0"


def fill(cluster: Cluster) -> sqlite3.Connection:
    """Writes the data to the cluster, and returns a database with the same rows and no indexes."""
    chance = random.Random(1)

    def document() -> bytes:
        fields = {"n": chance.randrange(20), "s": chance.choice("abcAB"), "f": chance.randrange(40) / 4}
        fields |= {"t": chance.choice(TERMS), "to": f"k/{chance.randrange(70)}"}
        return json.dumps({name: value for name, value in fields.items() if chance.random() < 0.9}).encode()

    keys = [f"{prefix}/{n}".encode() for prefix, count in (("k", 60), ("K", 10), ("user", 25)) for n in range(count)]
    for share in (1.0, 0.5, 0.2):
        chosen = [key for key in keys + ODD_KEYS if chance.random() < share]
        put_all(cluster, {key: document() if chance.random() < 0.85 else chance.choice(ODD_VALUES) for key in chosen})
    items: list[Any] = [None, 0, 1, 7, -3, 0.5, 7.0, -2.5, "a", "B", b"ab", b""]
    tuples = {f"t/{n}".encode(): chance.choice(items) for n in range(30)}
    lease = int(cluster.json("lease", "grant", "24h")["lease"])
    put_all(cluster, {key: packed(item) for key, item in tuples.items()}, lease=lease)
    for index in ("t", "k/", "json:/t"), ("f", "user/", "number:/f"), ("v", "a", "value"), ("p", "t/", "tuple:0"):
        cluster.ok("index", "create", *index)

    plain = sqlite3.connect(":memory:", check_same_thread=False)
    plain.text_factory = text_of
    plain.execute("pragma automatic_index = off")
    plain.execute(f"create table kv({COLUMNS})")
    plain.execute(f"create table kv_index(term, {COLUMNS}, name text)")
    plain.execute("create table records(log text, offset integer, time_ms integer, data)")
    for entry in cluster.json("kv", "list")["entries"]:
        key, value = base64.b64decode(entry["key_base64"]), base64.b64decode(entry["value_base64"])
        row = key, typed(value), entry["create_revision"], entry["mod_revision"], entry["version"], entry["lease"]
        plain.execute("insert into kv values (cast(? as text), ?, ?, ?, ?, ?)", row)
        fields = json.loads(value) if value.startswith(b"{") else {}
        terms = [("p", tuples[key])] if key in tuples else [("v", value)] if key.startswith(b"a") else []
        if key.startswith(b"k/") and fields.get("t", {}) != {}:
            terms += [("t", term) for term in (fields["t"] if isinstance(fields["t"], list) else [fields["t"]])]
        if key.startswith(b"user/") and "f" in fields:
            terms.append(("f", fields["f"]))
        for name, term in terms:
            place = "cast(? as text)" if isinstance(term, bytes) else "?"
            insert = f"insert into kv_index values ({place}, cast(? as text), ?, ?, ?, ?, ?, ?)"
            plain.execute(insert, (term, *row, name))
    for log, count in LOGS.items():
        for part in (count // 3, count - count // 3):
            cluster.ok("log", "append", log, stdin=b"".join(document() + b"\n" for _ in range(part)))
        for line in cluster.ok("log", "read", log, "-o", "json").splitlines():
            record = json.loads(line)
            values = log, record["offset"], record["time_ns"] // 10**6, record["data"]
            plain.execute("insert into records values (?, ?, ?, ?)", values)
    return plain


class Queries:
    """Every query has a total order, or no LIMIT."""

    def __init__(self, plain: sqlite3.Connection, seed: int) -> None:
        self.chance = random.Random(seed)
        self.keys = [key for (key,) in plain.execute("select cast(key as blob) from kv")]
        self.times = [time for (time,) in plain.execute("select time_ms from records")]

    def pick(self, *choices: Any) -> Any:
        return self.chance.choice(choices)

    def key(self) -> str:
        if self.chance.random() < 0.12:
            return str(self.pick("null", "5", "5.0", "-1", "''", "x'61'", "x''", "'zzz'", "'k/' || 1"))
        key = self.pick(*self.keys)[: self.pick(None, None, None, 1, 2, 3)]
        return f"'{text}'" if isinstance(text := typed(key), str) else f"cast(x'{key.hex()}' as text)"

    def compare(self, column: str, constant: Any) -> str:
        kind, negation = self.chance.random(), self.pick("", "", "", "", "not ")
        if kind < 0.15:
            return f"{column} {negation}in ({', '.join(constant() for _ in range(self.chance.randrange(5)))})"
        if kind < 0.3:
            return f"{column} {negation}between {constant()} and {constant()}"
        operator = self.pick("=", "=", "=", "<", "<=", ">", ">=", "!=", "is", "is not")
        sides = [column, constant() + self.pick(*[""] * 8, " collate nocase", " collate rtrim")]
        return f" {operator} ".join(sides if self.chance.random() < 0.8 else reversed(sides))

    def on_keys(self, table: str) -> str:
        kind = self.chance.random()
        if kind < 0.5:
            return self.compare(f"{table}.key{self.pick(*[''] * 9, ' collate nocase')}", self.key)
        if kind < 0.75:
            start = self.pick("k/", "K/1", "user/", "uSER/1", "a", "", "é", "5", "k/5", "t/", "a[", "a\\")
            globs, likes = ("*", "?", "", "*1", "[0-3]*", "[^1]"), ("%", "_", "", "%1", "_%")
            glob, like = f"glob '{start}{self.pick(*globs)}'", f"like '{start}{self.pick(*likes)}'"
            return f"{table}.key {self.pick(glob, glob, like, like, 'not ' + glob, like + ' escape ' + repr('/'))}"
        column = self.pick(f"{table}.version", f"{table}.lease", FIELD.format(f"{table}.value", "n"))
        return self.compare(column, lambda: str(self.pick(1, 2, 10, "null", "'2'")))

    def on_records(self, table: str) -> str:
        def offset() -> str:
            return str(self.pick(*[self.chance.randrange(-2, 95)] * 5, 0, 2.5, 3.0, "null", "'7'", "'x'", 1e30, -1e30))

        def time() -> str:
            return str(self.pick(*[self.pick(*self.times) + self.pick(-1, 0, 0, 1, 0.5)] * 6, 0, 2**63 - 1, "null"))

        logs = [repr(name) for name in (*LOGS, "missing", "app/", "no such", "")]
        return str(
            self.pick(
                self.compare(f"{table}.log", lambda: self.pick(*logs, "null", "5")),
                f"{table}.log = {self.pick(*logs[:4])}",
                f"{table}.log {self.pick('like', 'glob')} {self.pick(*map(repr, ['app/*', 'app/%', 'w%', '*']))}",
                self.compare(f"{table}.offset", offset),
                self.compare(f"{table}.offset", offset),
                self.compare(f"{table}.time_ms", time),
            )
        )

    def on_terms(self, table: str) -> str:
        terms = "null", "0", "1", "1.0", "-3", "7", "0.5", "5.25", "4611686018427387904", "9e999", "-9e999", "x'00'"
        return self.compare(f"{table}.term", lambda: self.pick(*terms, "''", "'a'", "'B'", "'7'", "'plain'", "'{'"))

    def where(self, condition: Any, table: str, depth: int = 0) -> str:
        if depth == 2 or self.chance.random() < 0.55:
            return str(condition(table))
        both = self.where(condition, table, depth + 1), self.where(condition, table, depth + 1)
        return f"({both[0]} {self.pick('and', 'and', 'or')} {both[1]})"

    def ending(self, *orders: str) -> str:
        if self.chance.random() < 0.3:
            return ""
        direction = self.pick("", " desc")
        order = ", ".join(term + self.pick(*[direction] * 9, "") for term in self.pick(*orders).split(", "))
        limit = f" limit {self.pick(0, 1, 3, 20, -1)}{self.pick('', '', ' offset 2', ' offset 30')}"
        return f" order by {order}{self.pick('', limit, limit)}"

    def scan(self) -> str:
        columns = self.pick("*", "key", "key, length(value), version")
        return f"select {columns} from kv a where {self.where(self.on_keys, 'a')}{self.ending('key', 'version, key')}"

    def log_scan(self) -> str:
        log, orders = self.pick(("", ("log, offset",)), (f"log = '{self.pick(*LOGS)}' and ", ("offset",)))
        if self.chance.random() < 0.2:
            return f"select time_ms from records a where {log}{self.on_records('a')}{self.ending('time_ms')}"
        return f"select * from records a where {log}{self.where(self.on_records, 'a')}{self.ending(*orders)}"

    def index_scan(self) -> str:
        where = f"a.name = '{self.pick(*'tttppfv')}' and {self.pick('1', *[self.where(self.on_terms, 'a')] * 5)}"
        if self.chance.random() < 0.25:
            return f"select a.key, b.key from kv b, kv_index a where {where} and a.term = b.version and b.key < 'a'"
        return f"select term, key, value, lease from kv_index a where {where}{self.ending('term, key')}"

    def aggregate(self) -> str:
        table, data, name, condition = self.pick(
            ("kv", "value", "key", self.on_keys), ("records", "data", "log", self.on_records)
        )
        number = self.pick(FIELD.format(data, "n"), FIELD.format(data, "f"), f"length({data})")
        calls = [f"{function}({number})" for function in ("sum", "avg", "min", "max", "total", "count")]
        calls += ["count(*)", "count(*)", f"max({name})", f"min({name})", f"count(distinct {number})"]
        calls += [f"max(count(*), 3) * 2 - sum({number})", f"cast(count({data}) as text)"]
        calls += [f"json_object('m', max(json_array({number})))"]
        group = self.pick(name, f"substr({name}, 1, 2)", FIELD.format(data, "s"), f"typeof({data})")
        results = f"{self.pick(*calls)} as x, {self.pick(*calls)} y"
        source = f"from {table} a where {self.pick('1', *[self.where(condition, 'a')] * 2)}"
        if self.chance.random() < 0.3:
            return f"select {self.pick(results, self.pick(*calls))} {source}"
        having = self.pick("", "", " having count(*) > 2", " having x > 5", " having g != 'a'", " having x = '3'")
        ending = self.ending("g", "x, 1", "count(*), g", "y + 1, g")
        return f"select {group} as g, {results} {source} group by {self.pick('1', 'g', group)}{having}{ending}"

    def join(self) -> str:
        to, n = FIELD.format("a.value", "to"), FIELD.format("a.value", "n")
        left, ending = self.where(self.on_keys, "a"), self.ending("1, 2")
        kind = self.pick("join", "left join", "cross join", "right join", "full join")
        if self.chance.random() < 0.25:
            on = f"b.log = '{self.pick(*LOGS)}' and b.offset {self.pick('=', '=', '<')} {n} and {self.on_records('b')}"
            return f"select a.key, b.offset from kv a {self.pick('join', 'left join')} records b on {on} where {left}"
        on = "b.key = " + self.pick(to, to, n, "a.version + 3", "upper(a.key)")
        on = self.pick(on, on, "b.key = a.key collate nocase", f"b.version = {n}", "b.key glob a.key || '?'")
        on += self.pick("", f" and {self.on_keys('b')}")
        return str(
            self.pick(
                *[f"select a.key, b.key from kv a {kind} kv b on {on} where {left}{ending}"] * 3,
                f"select key from kv a where {left} and {self.pick('', 'not ')}exists (select 1 from kv b where {on})",
                f"select key, (select max(b.key) from kv b where {on}) from kv a where {left}{ending}",
                f"select key, version from kv where key in (select {to} from kv a where {left}){ending}",
            )
        )

    def collated(self) -> str:
        source, column, texts = self.pick(
            ("kv where", "key", ("a", "A", "a ", "k/1", "K/2 ", "user/1", "USER/2")),
            ("records where", "log", ("APP/A", "app/c", "web ", "app/b")),
            ("kv_index where name = 't' and", "term", ("A", "b", "a ", "AB", "7")),
        )

        def text() -> str:
            return f"'{self.pick(*texts)}'{self.pick('', ' collate binary', ' collate nocase', ' collate rtrim')}"

        def term() -> str:
            equalities = f"{column} = {text()}", f"{text()} = {column}"
            others = (
                self.compare(column, text),
                f"{column} in (select {text()})",
                f"({column}, 1) {self.pick('=', '<', '>=')} ({text()}, 1)",
                f"({column}, 1) in (select {text()}, 1)",
            )
            return str(self.pick(*equalities * 3, *others))

        return f"select {column} from {source} ({' or '.join(term() for _ in range(self.pick(1, 2, 2, 3)))})"

    def field_join(self) -> str:
        def side(table: str) -> str:
            name = self.pick("n", "n", "f", "t", "t", "s", "to")
            field = self.pick(f"{table}.value ->> '{name}'", f"json_extract({table}.value, '$.{name}')")
            field = f"iif(json_valid({table}.value), {field}, null)"
            changed = f"cast({field} as {self.pick('text', 'integer')})", f"lower({field})", f"coalesce({field}, 1)"
            collated = f"upper({field}) collate nocase", f"({field}) || ' ' collate rtrim"
            return str(self.pick(*[field] * 5, *changed, *collated, f"{table}.key", f"{table}.version"))

        on, more = (self.pick(" = ", " = ", " is ").join(map(side, self.pick("ab", "ba"))) for _ in range(2))
        around = "({})", "not {}", "{} = 0", "{} is null", "1 between 0 and {}", "{} and " + more, "{} or " + more
        on = self.pick(*["{}"] * 6, *around, *around[-2:], "{} and b.key < 'l'").format(on)
        kind = self.pick("join", "left join", "cross join")
        outer, few = self.pick("right join", "full outer join"), f"a.key glob '{self.pick('k/1', 'K', '[0-9a]')}*'"
        one, two = f"select key, {side('a')} x from kv a where {few}", f"select key, {side('b')} x from kv b"
        return str(
            self.pick(
                *[f"select a.key, b.key from kv a {kind} kv b on {on} where {few}{self.ending('1, 2')}"] * 3,
                f"select a.key, b.key from (select * from kv a where {few}) a {outer} kv b on {on}",
                f"select a.key, b.key from kv a {outer} kv b on {few} and ({on}) where b.key is null or b.key < 'l'",
                f"select a.key, b.key from kv a {kind} kv b on b.version > a.version where {few} and ({on})",
                f"select count(*), count(c.key) from kv a, kv b {kind} kv c on c.key = 'k' and ({on}) where {few}",
                f"select key from kv a where {few} and {self.pick('', 'not ')}exists (select 1 from kv b where {on})",
                f"with p as ({one}) select p.key, q.key from p {kind} ({two}) q using (x)",
            )
        )

    def other(self) -> str:
        one, two = (f"select key, version from kv a where {self.where(self.on_keys, 'a')}" for _ in range(2))
        window = "sum(version) over (order by key rows 2 preceding), rank() over (partition by version order by key)"
        return str(
            self.pick(
                f"{one} {self.pick('union', 'union all', 'except', 'intersect')} {two}{self.ending('1')}",
                f"select key, {window} from ({one}){self.ending('key')}",
                f"select distinct {self.pick('version', 'key')} from ({one}){self.ending('1')}",
                f"select count(*), max(key) from ({one} order by key desc limit 7 offset 1) where version > 1",
            )
        )

    def next(self) -> str:
        kinds = self.scan, self.scan, self.log_scan, self.index_scan, self.aggregate, self.aggregate, self.join
        return str(self.pick(*kinds, self.other, self.collated, self.field_join)())


def cell_of(cell: Any) -> Any:
    return base64.b64decode(cell[0][1]) if isinstance(cell, list) else cell


def results_of(cluster: Cluster, queries: list[str], *options: str) -> list[list[tuple[Any, ...]]]:
    script = "".join(f"{query};\nselect 0 as the_end;\n" for query in queries)
    done = cluster.run("sql", "-o", "json", *options, stdin=script.encode())
    results: list[list[tuple[Any, ...]]] = [[]]
    for line in done.stdout.split(b"\n")[:-1]:
        if line == b'{"the_end":0}':
            results.append([])
        else:
            results[-1].append(tuple(cell_of(cell) for _, cell in json.loads(line, object_pairs_hook=list)))
    assert done.returncode == 0, f"{options}: {queries[len(results) - 1]}: {done.stderr.decode()}"
    return results[:-1]


def differences(cluster: Cluster, plain: sqlite3.Connection, seeds: range) -> list[str]:
    """Needs a server. The third run reads an earlier revision, which makes the indexes use their copies."""
    with PLAIN_IN_USE:
        queries = [Queries(plain, seed).next() for seed in seeds]
        expected = {query: plain.execute(query).fetchall() for query in queries}
    revision = cluster.json("kv", "list", "--limit", "1")["revision"]
    cluster.ok("kv", "txn", '{"then": [{"put": "brief", "value": ""}, {"delete": "brief"}]}')
    runs = [
        (queries, ("--federate", "never")),
        (queries, ("--federate", "always", "--setting", "slice_rows=40")),
        ([query for query in queries if "kv_index" in query], ("--revision", str(revision))),
    ]
    found = []
    for chosen, options in runs:
        for query, rows in zip(chosen, results_of(cluster, chosen, *options), strict=True):
            got, wanted = list(map(repr, rows)), list(map(repr, expected[query]))
            ordered = " order by " in query.rpartition(")")[2] or " order by count(*)" in query
            if got != wanted if ordered else sorted(got) != sorted(wanted):
                found.append(f"{options}: {query}\n  got {got[:8]} ({len(got)})\n  not {wanted[:8]} ({len(wanted)})")
    return found
