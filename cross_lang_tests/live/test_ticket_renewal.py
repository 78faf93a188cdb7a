"""Running nodes take new tickets from their files, and a leaked ticket is revoked with the root key."""

import json
import re
import subprocess
import time
from pathlib import Path

import aspen
import pytest
from running.demo_support import Cluster
from operator_support import PATH, ROOT, run, until


def test_the_drill_of_the_manual_for_a_leaked_ticket(tmp_path: Path) -> None:
    page = (ROOT / "docs/operating/revocation.md").read_text()
    script, output = re.findall(r"```(?:sh|text)\n(.*?)```", page, re.DOTALL)
    command = ["timeout", "--signal=KILL", "180", "bash", "-euxo", "pipefail", "-c", script]
    done = subprocess.run(command, cwd=tmp_path, env={"PATH": PATH}, text=True, stdout=subprocess.PIPE, check=False)
    assert (done.returncode, done.stdout) == (0, output), "".join(log.read_text() for log in tmp_path.glob("*.log"))


def test_a_program_outlives_its_first_ticket(cluster: Cluster, tmp_path: Path) -> None:
    # As Kubernetes mounts a secret: the name is a link, and an update points it at another file.
    file = tmp_path / "ticket"

    def mount(name: str, ticket: str) -> None:
        (tmp_path / name).write_text(ticket + "\r\n", encoding="utf-16")
        (tmp_path / "link").symlink_to(name)
        (tmp_path / "link").replace(file)

    with aspen.connect(cluster.ticket) as admin:
        lasting = admin.ticket(prefix="renewal")
        brief = admin.ticket(prefix="renewal", valid=8)
        end = json.loads(run("aspen", "ticket", "inspect", brief, "-o", "json"))["not_after_unix_ns"]
        mount("first", brief)
        with aspen.connect(f"@{file}") as node, node.serve("renewal", {"echo": lambda request: request}):
            with node.kv.watch("renewal") as watch, node.subscribe("renewal") as subscription:
                mount("second", lasting)
                until(lambda: time.time_ns() > end + 10**9)
                admin.kv.put("renewal", "v")
                assert watch.next(timeout=30)
                with aspen.connect(lasting) as newcomer:
                    assert newcomer.call("renewal.echo", 7) == 7
                    newcomer.publish("renewal", b"y")
                    assert subscription.next(timeout=30)


def test_bad_files_and_keys_are_named(cluster: Cluster, tmp_path: Path) -> None:
    file = tmp_path / "ticket"
    with pytest.raises(aspen.AspenError, match="cannot read the ticket file"):
        aspen.connect(f"@{file}")
    file.write_text("\n")
    with pytest.raises(aspen.TicketInvalid, match="is empty"):
        aspen.connect(f"@{file}")
    # Gateways inspect a stranger's ticket before they connect with it.
    file.write_text(cluster.ticket)
    with pytest.raises(aspen.TicketInvalid):
        aspen.inspect_ticket(f"@{file}")

    assert "holds no node" in run("aspen", "ticket", "root-key", tmp_path, status=None)
    aspen.open(tmp_path / "other").close()
    key = tmp_path / "root.key"
    key.write_text(run("aspen", "ticket", "root-key", tmp_path / "other"), encoding="utf-16")
    said = run("aspen", "ticket", "create", "--root-key", key, status=None, ASPEN_TICKET=cluster.ticket)
    assert "the root key is of network" in said
    assert "pass its file as `--root-key`" in run("aspen", "status", "--ticket", f"@{key}", status=None)
