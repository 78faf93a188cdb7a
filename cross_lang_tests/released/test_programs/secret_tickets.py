"""A program with the cluster's secret hands out a ticket. Then the program's own ticket is revoked."""
# 0.3: the made ticket is refused
# 0.4: the made ticket works

import json
import os
import secrets
import socket
import subprocess
from pathlib import Path

import aspen

Path("secret").write_text(secrets.token_hex(32))
with socket.socket(type=socket.SOCK_DGRAM) as probe:
    probe.bind(("127.0.0.1", 0))
    address = f"127.0.0.1:{probe.getsockname()[1]}"
command = [os.environ["ASPEN"], "node", "--dir", "data", "--listen", address, "--secret-file", "secret"]
with subprocess.Popen([*command, "--expect", "1", "--peer", address], stdout=subprocess.PIPE) as member:
    try:
        assert member.stdout
        with aspen.connect(json.loads(member.stdout.readline())["ticket"]) as admin:
            with aspen.connect(secret_file="secret", peers=[address]) as program:
                program.kv.put("app/key", b"value")
                own, made = program.ticket(), program.ticket(prefix="app/")
            admin.revoke(own)
        try:
            with aspen.connect(made) as holder:
                holder.kv.get("app/key")
            print("the made ticket works")
        except aspen.PermissionDenied:
            print("the made ticket is refused")
    finally:
        member.kill()
