"""Follows the tutorial as a reader would: in one shell, in one language, with only that language's package."""

import contextlib
import os
import re
import shlex
import signal
import subprocess
from dataclasses import dataclass
from pathlib import Path

from manual.doc_pages import FENCE, TAB

SECONDS_MAX = 600


@dataclass
class Step:
    commands: str
    output: str | None = None
    failure: str = ""  # if set, the commands must fail and print this


def patched(text: str, diff: str) -> str:
    old, new = ("".join(line[1:] for line in diff.splitlines(True) if line[0] in (sign, " ")) for sign in "-+")
    if text.count(old) != 1:
        raise ValueError(f"the file does not have these lines exactly once:\n{old}")
    return text.replace(old, new)


def steps(page: str, language: str) -> list[Step]:
    """Blocks fenced as `bash` install the package, and are not run."""
    page = TAB.sub(lambda tab: tab["body"] if tab["label"] == language else "", page)
    files: dict[str, str] = {}
    found: list[Step] = []
    for part in re.finditer(FENCE + r"|^<!-- fails: (?P<failure>[^\n]*) -->$", page, re.MULTILINE | re.DOTALL):
        kind, code = part["language"], part["code"]
        if part["failure"]:
            found[-1].failure = part["failure"]
        elif kind == "text":
            found[-1].output = code
        elif kind == "sh":
            found.append(Step(code))
        elif kind != "bash":
            name = code.split()[1]
            files[name] = patched(files[name], code) if kind == "diff" else code
            found.append(Step(f"printf %s {shlex.quote(files[name])} >{name}\n"))
    return found


def follow(page: str, language: str, folder: Path, programs: Path) -> str:
    """Returns what went wrong, or nothing."""
    todo = steps(page, language)
    for step in todo:
        if not step.failure:  # a search that finds its bug stops early; one that passes gets fewer seeds here
            step.commands = re.sub(r"ASPEN_SIM_SEEDS=\S+", "ASPEN_SIM_SEEDS=1..10", step.commands)
    script = "".join(
        f"{{ {step.commands}}} >{number}.out 2>{number}.err {'&& exit 1' if step.failure else ''}\n: >{number}.done\n"
        for number, step in enumerate(todo)
    )
    env = {name: value for name, value in os.environ.items() if not name.startswith("ASPEN_")}
    env["PATH"] = f"{programs}:{env['PATH']}"
    with subprocess.Popen(["bash", "-ec", script], cwd=folder, env=env, start_new_session=True) as shell:
        try:
            with contextlib.suppress(subprocess.TimeoutExpired):
                shell.wait(SECONDS_MAX)
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGKILL)
    for number, step in enumerate(todo):
        output, errors = ((folder / f"{number}.{stream}").read_text() for stream in ("out", "err"))
        if not (folder / f"{number}.done").exists() or step.output not in (None, output) or step.failure not in output:
            logs = "".join(f"{log.name}:\n{log.read_text()[-1000:]}" for log in sorted(folder.glob("*.log")))
            expected = step.output or step.failure or "success"
            return f"after\n{step.commands}expected\n{expected}\nbut it printed\n{output}{errors}{logs}"
    return ""
