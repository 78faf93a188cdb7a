"""A second network namespace behind a veth pair, on which the kernel really cuts TCP and UDP into packets."""

import subprocess

from measuring.harness import Trial, program
from measuring.link import FAR, NEAR
from measuring.namespaces import MTU, ip


def connect(trial: Trial, mtu: int = MTU) -> list[str]:
    """Makes the pair, until the trial ends. Returns the command that runs another at its far end."""
    holder = trial.start(["unshare", "--net", "sh", "-c", "echo {}; read line"])
    trial.processes.remove(holder)
    holder.read()
    far = ["nsenter", f"--net=/proc/{holder.popen.pid}/ns/net"]
    ip(f"link add name far type veth peer name near netns {holder.popen.pid}")
    trial.callback(ip, "link delete dev far")
    for enter, device, own in ([], "far", NEAR), (far, "near", FAR):
        offloads = [program("/usr/sbin/ethtool", "scripts/setup --bench"), "--offload", device]
        offloads += ["tso", "off", "tx-udp-segmentation", "off", "gro", "on"]
        subprocess.run([*enter, *offloads], check=True, stdout=subprocess.DEVNULL)
        ip(f"link set lo up\naddress add {own}/24 dev {device}\nlink set dev {device} up mtu {mtu}", enter)
    return far
