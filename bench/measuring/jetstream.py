"""Three nats-server processes on loopback, with JetStream syncing every write."""

import json
import socket
from pathlib import Path

from measuring.clusters import MEMBERS, Cluster, free_ports, until


class JetStream(Cluster):
    name = "jetstream"

    def __init__(self, program: str, directory: str) -> None:
        super().__init__(directory)
        self.program = program
        self.ports = free_ports(2 * MEMBERS)

    def start(self) -> None:
        routes = [f"127.0.0.1:{port}" for port in self.ports[MEMBERS:]]
        for member, route in enumerate(routes):
            config = {
                "server_name": f"port-{self.ports[member]}",  # the load finds the stream's leader by it
                "listen": f"127.0.0.1:{self.ports[member]}",
                "jetstream": {"store_dir": self.data(member), "sync_interval": "always"},
                "cluster": {"name": "bench", "listen": route, "routes": [f"nats://{other}" for other in routes]},
            }
            path = Path(self.data(member) + ".conf")
            path.write_text(json.dumps(config, indent=1))
            self.spawn(member, [self.program, "--config", str(path)])
        until("the start of nats-server", self.listens)

    def listens(self) -> bool:
        self.still_runs(0)
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.ports[0])) == 0
