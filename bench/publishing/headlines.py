"""The README's table and the bars of the chart: aspen's rates as ratios, each with its conditions."""

from collections.abc import Iterator

from measuring.link import Link
from publishing.chart import Bar

Rows = dict[str, dict[str, dict[str, float]]]  # by row, system and heading

C = "aspen, 1 per call"
LARGE = "bulk, 1 MiB messages, 4 in flight"
STREAMED = "bulk, 16 MiB bodies in 64 KiB parts"
SMALL_CALLS = {
    "128 in flight, C": "gRPC",
    "Go, 128 goroutines": "grpc-go",
    "Node, 128 in flight": "grpc-js",
    "Python, 128 asyncio tasks": "grpcio",
}
# The work and its conditions; then the row, the other system and ours.
SUMMARY = (
    ("RPCs of 32 bytes", "C, 128 in flight", "RPC, 32 B, 128 in flight, C", "gRPC with TLS", "aspen"),
    ("RPCs of 1 MiB", "C, 4 in flight", LARGE, "gRPC with TLS", "aspen"),
    ("streamed bodies of 16 MiB", "C, parts of 64 KiB", STREAMED, "gRPC with TLS", "aspen"),
    ("messages of 128 bytes", "C, one subscriber", "channel, 128 B, 1:1", "NATS with TLS", C),
    ("synced puts of 256 bytes", "three members, 64 clients", "put, 64 clients", "etcd with TLS", "aspen"),
    ("synced puts of 64 KiB", "three members, 64 clients", "put of 64 KiB, 64 clients", "etcd with TLS", "aspen"),
    ("synced appends of 256 bytes", "three replicas, 64 clients", "three replicas, 64 clients", "JetStream", "aspen"),
    ("synced jobs", "Python, three members, one at a time", "one at a time", "Celery", "aspen, 3 members"),
)


class Headlines:
    def __init__(self, rows: Rows) -> None:
        self.rows = rows

    def table(self) -> list[list[str]]:
        rows = ([work, how, peer, self.ratio(row, peer, ours)] for work, how, row, peer, ours in SUMMARY)
        return [["work", "conditions", "compared with", "aspen's rate"], *rows]

    def ratio(self, row: str, peer: str, system: str = "aspen") -> str:
        """In bold if it is a loss."""
        ratio = self.bar(row, peer, system).ratio
        return f"**{ratio:.2f}x**" if ratio < 1 else f"{ratio:.{int(ratio < 10)}f}x"

    def bar(self, row: str, peer: str, system: str = "aspen", title: str = "") -> Bar:
        ratio = self.rows[row][system]["per second"] / self.rows[row][peer]["per second"]
        ours = "" if system == "aspen" else system.removeprefix("aspen, ") + " "
        label = f"{title or row}: {ours}to {peer}"
        return Bar(label.replace(C, "C").replace("1 per call", "C"), ratio)

    def bars(self) -> Iterator[Bar]:
        for row, peer in SMALL_CALLS.items():
            yield self.bar(f"RPC, 32 B, {row}", f"{peer} with TLS")
        for row in LARGE, STREAMED:
            yield from (self.bar(row, peer) for peer in ("gRPC with TLS", "gRPC without TLS"))
        for link in (Link(loss=loss) for loss in (0, 0.001, 0.01)):
            for system in "streamed call", "blob get", "blob put":
                yield self.bar(f"transfer in MiB, {link}", "TCP with BBR", system, str(link))
        others = ("NATS with TLS", C), ("NATS", C), ("Zenoh, Python", "aspen, Python")
        for peer, system in *others, (C, "aspen, Node"), (C, "aspen, Go"):
            yield from (self.bar(f"channel, 128 B, 1:{count}", peer, system) for count in (1, 10))
        for row in "put, 64 clients", "put of 64 KiB, 64 clients":
            yield from (self.bar(row, peer) for peer in ("etcd with TLS", "etcd"))
        yield self.bar("by size: get, 64 clients", "small store", "large store", "get, 64 clients")
        yield self.bar("three replicas, 64 clients", "JetStream", title="log appends, 64 clients")
        yield self.bar("lock hand-overs, 16 contenders", "etcd")
        yield self.bar("put, take and ack, 64 clients", "JetStream")
        for row in "one at a time", "batches":
            yield self.bar(row, "Celery", "aspen, 3 members", f"jobs, {row}")
