"""Starts the `aspen` command. This module is outside the package, because importing that would slow every run."""

import os
import signal
import sys


def main(*words: str) -> None:
    program = os.path.join(os.path.dirname(__file__), "aspen", "aspen")
    for ignored_by_python in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(ignored_by_python, signal.SIG_DFL)
    try:
        os.execv(program, ["aspen", *words, *sys.argv[1:]])
    except OSError as error:
        sys.exit(f"aspen: cannot run {program}: {error.strerror}; reinstall the package without ASPEN_LIB_DIR")


def git_remote() -> None:
    main("git_remote")


def age_plugin() -> None:
    main("secret", "age-plugin")
