"""`aspen doctor` and the metrics show the work of actors and jobs that waits for an operator."""

import os
import re
import subprocess
import time
from pathlib import Path

import aspen
from running.demo_support import BUILD

FINDINGS = (
    "the schedule default of job kind tick is stopped",
    "the hook default of job kind changed is stopped",
    "job kind later has 1 job that a revocation has cancelled",
    "has 1 dead letter",
    "which has no host",
)
GAUGES = {"triggers_stopped": 2, "jobs_revoked": 1, "actors_dead": 1, "actors_blocked": 1}


@aspen.actor("clerk")
class Clerk:
    def post(self) -> None:
        aspen.current_actor().send("absent", b"")
        aspen.current_actor().tell("unhosted", "a", "run")


def test_kept_work_is_reported_in_every_store(tmp_path: Path) -> None:
    with aspen.found(tmp_path / "a", "127.0.0.1:0") as admin:
        environment = {**os.environ, "ASPEN_TICKET": admin.ticket()}

        def command(*words: str) -> str:
            return subprocess.run(
                [f"{BUILD}/bin/aspen", *words], env=environment, text=True, capture_output=True
            ).stdout

        def missing() -> list[str]:
            doctor, metrics = command("doctor"), admin.metrics()
            series = [f"aspen_{of}{name}.* {value}$" for of in ("", "stores_") for name, value in GAUGES.items()]
            absent = [one for one in series if not re.search(one, metrics, re.MULTILINE)]
            return absent + [one for one in FINDINGS if doctor.count(one) != 2]

        admin.create_store("named")
        ticket = admin.ticket(allow=["admin", "job"])
        with aspen.connect(ticket) as old:
            for name in "", "named":
                store, jobs = admin.store(name), old.store(name).jobs
                store.actors.register(Clerk)
                store.actors.get(Clerk, "a").post()
                jobs.schedule("tick", every=0.1, overlap="skip")
                jobs.hook("changed", prefix="k")
                jobs.submit("later", after=[jobs.submit("gate")])
        assert command("ticket", "revoke", "--keep-work", ticket).count("goes on") == 6
        assert "is stopped" not in command("doctor")
        command("ticket", "revoke", ticket)
        deadline = time.monotonic() + 60
        for name in "", "named":
            while admin.store(name).jobs.schedules()[0].next:  # the store has not heard of the revocation
                assert time.monotonic() < deadline
                time.sleep(0.1)
            admin.store(name).jobs.worker("gate", str)
        while absent := missing():
            assert time.monotonic() < deadline, absent
            time.sleep(0.5)
