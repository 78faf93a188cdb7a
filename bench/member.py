"""The one member that the storeless nodes of a messaging benchmark join."""

from harness import Trial


def start_member(trial: Trial, build: str) -> dict[str, str]:
    """Returns the environment that holds its ticket."""
    command = [f"{build}/bin/aspen", "node", "--bootstrap", "-o", "json"]
    ready = trial.start(command, dir=f"{trial.directory}/member", listen="127.0.0.1:0").read()
    return {"ASPEN_TICKET": ready["ticket"]}
