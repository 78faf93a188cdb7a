"""Runs examples/sensors as its README describes."""

import shutil
import subprocess
import threading

from running.demo_support import ASPEN, ROOT, WORK, checked

EXAMPLE = f"{ROOT}/examples/sensors"
WAIT = 60


def read_line(process):
    watchdog = threading.Timer(WAIT, process.kill)
    watchdog.start()
    line = process.stdout.readline()
    watchdog.cancel()
    return line.rstrip("\n")


def test_readings_become_alerts(programs):
    def start(*command):
        process = subprocess.Popen(command, env=programs.environment, stdout=subprocess.PIPE, encoding="utf-8")
        programs.started.append(process)
        return process

    go, sensor = shutil.which("go") or "/usr/local/go/bin/go", f"{WORK}/sensor"
    checked([go, "build", "-buildvcs=false", "-o", sensor, "."], "go build", cwd=EXAMPLE)
    kitchen = start(sensor, "kitchen", "21.5", "34")
    monitor = start("node", shutil.copy(f"{EXAMPLE}/monitor.mjs", f"{WORK}/node"))
    limits = start(f"{WORK}/venv/bin/python", f"{EXAMPLE}/limits.py")
    assert [read_line(monitor), read_line(monitor)] == ["kitchen 21.5 ok", "kitchen 34 too warm"]
    assert read_line(limits) == "alerts/kitchen 4.0 °C over the limit"
    assert kitchen.wait(WAIT) == 0

    start(sensor, "attic", "20")
    assert "no limit for attic" in read_line(monitor)
    start(ASPEN, "pub", "readings", '{"room": "cellar", "celsius": "cold"}')
    assert read_line(monitor) == 'skipped: field "celsius": expected a number, got a string'
