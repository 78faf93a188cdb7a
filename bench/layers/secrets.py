"""Compares the secrets layer with Vault on Raft storage. Exits with 1 when a goal is missed.

aspen has one member and one keeper, and syncs each access to its log before it answers. Vault has one server with
TLS, is used with its root token over HTTP/1.1 connections that stay open, and runs without an audit device and with a
file device, which does not sync. One Go program drives both, with 64 calls in flight. Values have 64 bytes.

  get       the latest version of 64 secrets, in turn (KV version 2)
  encrypt   transit, with one key of each system's default type
  put       a new version of 64 secrets
  issue     a stored P-256 certificate with a new key

Needs `make build` and `scripts/setup --bench`.
"""

import json
import os
import subprocess
import sys
from functools import cache, partial
from pathlib import Path

from measuring.clusters import free_ports
from measuring.harness import Goal, Installed, Result, Row, System, Trial, argument_parser, program, run
from measuring.member import start_member
from measuring.report import ROOT

AUDITED = "Vault, audited"
ROWS = {"get": ("get", 64), "encrypt": ("encrypt", 64), "put": ("put", 64), "issue": ("issue", 64)}
ROWS["get, one at a time"] = ("get", 1)


@cache
def load_program(peers: str) -> str:
    environment = {**os.environ, "PATH": f"{os.environ['PATH']}:/usr/local/go/bin"}
    command = ["go", "build", "-buildvcs=false", "-o", f"{peers}/secrets_load", "."]
    subprocess.run(command, cwd=f"{ROOT}/bench/go/secrets_load", env=environment, check=True)
    return f"{peers}/secrets_load"


def on_aspen(build: str, peers: str, work: str, in_flight: int, trial: Trial) -> Result:
    environment = start_member(trial, build) | {"ASPEN_PLUGIN_PATH": f"{build}/lib"}
    secret, key = [program(f"{build}/bin/aspen"), "secret"], f"{trial.directory}/keeper.key"
    create = [*secret, "init", "bench", "--key-file", key]
    subprocess.run(create, env={**os.environ, **environment}, stdout=subprocess.DEVNULL, check=True)
    trial.start([*secret, "serve", "bench", "-o", "json"], environment, key_file=key).read()
    load = trial.start([load_program(peers)], environment, work=work, in_flight=in_flight, seconds=trial.seconds)
    return trial.measure(load)


def on_vault(peers: str, work: str, in_flight: int, trial: Trial, *, audited: bool) -> Result:
    address, cluster_address = (f"127.0.0.1:{port}" for port in free_ports(2))
    certificate, key = trial.certificate()
    listener = {"address": address, "cluster_address": cluster_address}
    configuration = {
        "storage": {"raft": {"path": trial.directory, "node_id": "one", "performance_multiplier": "1"}},
        "listener": {"tcp": listener | {"tls_cert_file": certificate, "tls_key_file": key}},
        "api_addr": f"https://{address}",
        "cluster_addr": f"https://{cluster_address}",
        "disable_mlock": True,
        "log_level": "error",
    }
    path = Path(trial.directory, "vault.json")
    path.write_text(json.dumps(configuration))
    vault = program(f"{peers}/vault/bin/vault", "scripts/setup --bench")
    trial.start([vault, "server", f"-config={path}"], {"HOME": trial.directory, "CHECKPOINT_DISABLE": "1"})
    audit = f"{trial.directory}/audit.log" if audited else ""
    options = {"vault": address, "certificate": certificate, "audit": audit, "work": work, "in_flight": in_flight}
    return trial.measure(trial.start([load_program(peers)], None, seconds=trial.seconds, **options))


def main() -> int:
    arguments = argument_parser(__doc__).parse_args()
    install = partial(load_program, arguments.peers)
    rows = []
    for name, shape in ROWS.items():
        systems: dict[str, System] = {
            "aspen": Installed(install, partial(on_aspen, arguments.build, arguments.peers, *shape)),
            "Vault": Installed(install, partial(on_vault, arguments.peers, *shape, audited=False)),
        }
        goals = [Goal("Vault")]
        if name in ("get", "encrypt"):
            systems[AUDITED] = Installed(install, partial(on_vault, arguments.peers, *shape, audited=True))
            goals = [Goal("Vault", at_least=3), Goal(AUDITED, at_least=3)]
        rows.append(Row(name, systems, goals))
    return run(arguments, rows)


if __name__ == "__main__":
    sys.exit(main())
