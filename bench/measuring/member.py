"""The members that the storeless nodes of a benchmark join."""

from measuring.harness import Process, Trial, program


def start_members(trial: Trial, build: str, count: int, host: str = "127.0.0.1") -> tuple[str, dict[str, Process]]:
    """Returns a ticket that names them all, and their processes by node id."""
    command, ticket, members = [program(f"{build}/bin/aspen"), "node", "-o", "json"], "", {}
    for number in range(count):
        member = trial.start(command, dir=f"{trial.directory}/member-{number}", listen=f"{host}:0",
                             bootstrap=not ticket, join=ticket or False)  # fmt: skip
        ready = member.read()
        ticket, members[ready["node_id"]] = ready["ticket"], member
    return ticket, members


def start_member(trial: Trial, build: str) -> dict[str, str]:
    """Returns the environment that holds its ticket."""
    return {"ASPEN_TICKET": start_members(trial, build, 1)[0]}
