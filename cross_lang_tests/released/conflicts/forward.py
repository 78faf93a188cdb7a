"""A second member of the cluster of ASPEN_TICKET advertises an address that never answers, as if behind a firewall."""
# 0.3: not reached
# 0.4: reached

import json
import os
import socket
import subprocess

ASPEN = os.environ["ASPEN"]

with socket.socket(type=socket.SOCK_DGRAM) as deaf:
    deaf.bind(("127.0.0.1", 0))
    command = [ASPEN, "node", "--dir", "data", "--listen", "127.0.0.1:0", "--join", os.environ["ASPEN_TICKET"]]
    command += ["--advertise", f"127.0.0.1:{deaf.getsockname()[1]}", "--data-only"]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as member:
        try:
            assert member.stdout
            ping = [ASPEN, "ping", json.loads(member.stdout.readline())["node_id"], "--timeout", "8s"]
            done = subprocess.run(ping, stdout=subprocess.PIPE, text=True, check=False)
            print("reached" if done.returncode == 0 else "not reached")
        finally:
            member.kill()
