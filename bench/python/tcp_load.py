"""The TCP side of bench/distance and bench/trains: sends a body over one connection, and waits for the receipt."""

import argparse
import json
import socket
import sys
import time

MIB = 1 << 20


def report(**line: object) -> None:
    print(json.dumps(line), flush=True)


def open_socket(congestion: str) -> socket.socket:
    stream = socket.socket()
    try:
        stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, congestion.encode())
    except OSError as error:
        sys.exit(f"TCP cannot use {congestion} ({error.strerror}); as root, run `modprobe tcp_{congestion}` and add it "
                 "to the sysctl net.ipv4.tcp_allowed_congestion_control")  # fmt: skip
    stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return stream


def serve(host: str, sizes: list[int], congestion: str) -> None:
    listener, buffer = open_socket(congestion), bytearray(MIB)
    listener.bind((host, 0))
    listener.listen()
    report(port=listener.getsockname()[1])
    stream, _ = listener.accept()
    for mib in sizes:
        left = mib * MIB
        while left:
            left -= stream.recv_into(buffer, min(left, MIB)) or sys.exit("the sender has closed")
        stream.sendall(b"k")


def count(host: str, seconds: float, congestion: str) -> None:
    """Measures what arrives in a fixed time, so that a starved flow ends too."""
    listener, buffer = open_socket(congestion), bytearray(MIB)
    listener.bind((host, 0))
    listener.listen()
    report(port=listener.getsockname()[1])
    stream, _ = listener.accept()

    def receive(duration: float) -> dict[str, float]:
        began, size = time.monotonic(), 0
        while time.monotonic() - began < duration:
            size += stream.recv_into(buffer) or sys.exit("the sender has closed")
        return {"operations": size / MIB, "seconds": time.monotonic() - began}

    receive(seconds / 5)
    report(measuring=True)
    report(**receive(seconds), p50_us=0, p99_us=0)


def send(host: str, port: int, sizes: list[int], congestion: str) -> None:
    stream, part = open_socket(congestion), bytes(MIB)
    stream.connect((host, port))

    def transfer(mib: int) -> float:
        began = time.monotonic()
        for _ in range(mib):
            stream.sendall(part)
        if stream.recv(1) != b"k":
            sys.exit("the receiver has closed")
        return time.monotonic() - began

    transfer(sizes[0])
    report(measuring=True)
    report(operations=sizes[1], seconds=transfer(sizes[1]), p50_us=0, p99_us=0)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--host", required=True, help="of the receiver")
    parser.add_argument("--port", type=int, help="of the receiver; without it, this is the receiver")
    parser.add_argument("--warm-up-mib", type=int, required=True)
    parser.add_argument("--mib", type=int, required=True)
    parser.add_argument("--congestion", default="bbr")
    parser.add_argument("--seconds", type=float, help="the receiver measures for this long instead")
    given = parser.parse_args()
    if given.port:
        send(given.host, given.port, [given.warm_up_mib, given.mib], given.congestion)
    elif given.seconds:
        count(given.host, given.seconds, given.congestion)
    else:
        serve(given.host, [given.warm_up_mib, given.mib], given.congestion)
    sys.stdin.read()
