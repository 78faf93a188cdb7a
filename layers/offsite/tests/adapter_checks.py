"""The contract of a blob adapter, for each kind of storage."""

import json

from layer_case import MIB
from offsite_case import OffsiteCase


def check_adapter(test: OffsiteCase, location: object, *options: object) -> None:
    cluster = test.cluster
    server = cluster.start("offsite", "serve", "cold", location, *options, store="")
    test.assertEqual(server.line(), "serving cold")

    def call(method: str, **request: object) -> bytes:
        done = cluster.run("call", f"cold.{method}", json.dumps(request), store="")
        test.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    write = "call", "cold.write", "--raw", "-", "--timeout", "1m"
    for name, size in ("empty", 0), ("a ü+%20&?#=~*.txt", 1000), ("large", 3 * MIB):
        path, data = f"aspen-blob-{name}", test.random.randbytes(size)
        cluster.ok(*write, stdin=path.encode() + b"\n" + data, store="")
        test.assertEqual(json.loads(call("stat", path=path)), {"size": size})
        for offset, length in (0, 0), (990, 20), (size, 5):
            test.assertEqual(call("read", path=path, offset=offset, length=length), data[offset:][:length])
        call("delete", path=path)
        call("delete", path=path)
        test.assertEqual(json.loads(call("stat", path=path)), {"size": None})
    test.fails("is missing", "blob", "link", "cold:large", store="")
    reader = cluster.restricted("call:cold", "admin:team/")
    test.fails("for members", *write, stdin=b"aspen-blob-a\n", ticket=reader, store="")
    test.fails("for members", "call", "cold.delete", '{"path": "aspen-blob-a"}', ticket=reader, store="")
    for body in b"../a\n", b"/a\n", b"\n", b"a", b"a\n", b"aspen-blob-a/b\n":
        test.fails("a path", *write, stdin=body, store="")
    data = test.random.randbytes(4 * MIB)
    digest = cluster.ok("blob", "put", stdin=data, store="").strip()
    cluster.ok("blob", "convert", digest, "--outside", "cold", "--timeout", "1m", store="")
    test.assertEqual(cluster.run("blob", "get", digest, store="").stdout, data)
    test.assertEqual(server.end(), 0)
