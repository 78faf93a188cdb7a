"""`python -m aspen run`: loads an App, connects, serves until a signal or a change of the source, and stops in order.

The app runs on a thread of its own, so the main thread always reacts to signals, which arrive as KeyboardInterrupt.
"""

from __future__ import annotations

import argparse
import importlib
import logging
import math
import os
import signal
import sys
import threading
import time
import traceback
from contextlib import suppress
from pathlib import Path

from .._base import _calls, _gevent
from .._base._defaults import stated_release
from .._base._defaults_gen import BY_RELEASE
from .._base._lifetime import store_title
from .._base._run import run
from .._monitor._log import log_to_logging
from .._node import _node
from ..errors import AlreadyExists, AspenError, InvalidArgument
from ._app import GRACE_SECONDS, App
from ._reload import POLL_SECONDS, Reloader

_RELOAD_GRACE_SECONDS = 1.0
_HOOK_SECONDS = 10.0  # beyond the grace period, for handing back and for the stop hooks
_REPEAT_SECONDS = 0.25  # wrappers such as `timeout` deliver one signal twice: to the process and to its group
_EXIT_SECONDS = 5.0  # for the program's exit handlers and its threads


def _seconds(text: str) -> float:
    try:
        seconds = float(text)
    except ValueError:
        seconds = math.nan
    if not 0 <= seconds <= 86400:
        raise argparse.ArgumentTypeError(f"{text!r} is not 0 to 86400 seconds (from --grace or $ASPEN_GRACE)")
    return seconds


def _parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m aspen", epilog="The other commands are those of `aspen`.")
    about = "Serves an App until SIGTERM or Ctrl-C. It connects with the ticket in $ASPEN_TICKET."
    command = parser.add_subparsers(required=True, dest="command").add_parser("run", help=about, description=about)
    command.add_argument("target", metavar="MODULE[:NAME]", help="a module or file, and its App; by default `app`")
    command.add_argument("--store", metavar="NAME", help="a named store; by default $ASPEN_STORE, or the default one")
    command.add_argument("--defaults", choices=list(BY_RELEASE), help="a release's defaults; sets $ASPEN_DEFAULTS")
    command.add_argument("--embedded", metavar="DIR", help="use a store in DIR, without a network")
    command.add_argument("--reload", action="store_true", help="restart when a Python file in this folder changes")
    command.add_argument(
        "--grace",
        metavar="SECONDS",
        type=_seconds,
        default=os.environ.get("ASPEN_GRACE") or None,
        help="how long running work may take after a stop; by default $ASPEN_GRACE, or 25, or 1 with --reload",
    )
    command.add_argument("--tag", action="append", default=[], help="a tag of the node; may be repeated")
    command.add_argument("--log-level", choices=["debug", "info", "warn", "error"], default="warn")
    options = parser.parse_args()
    if options.grace is None:
        options.grace = _RELOAD_GRACE_SECONDS if options.reload else GRACE_SECONDS
    return options


def _say(text: str) -> None:
    printable = "".join(character if character.isprintable() else ascii(character)[1:-1] for character in text)
    print(f"aspen: {printable}", file=sys.stderr, flush=True)


def _report(error: BaseException) -> None:
    if isinstance(error, AspenError):
        _say(f"error: {'; '.join([str(error), *getattr(error, '__notes__', [])])}")
    else:
        traceback.print_exception(error)
        _say(f"error: {type(error).__name__}: {error}")


def _load(target: str) -> App:
    source, _, name = target.partition(":")
    folder = Path.cwd()
    if source.endswith(".py"):
        folder, source = Path(source).resolve().parent, Path(source).stem
    if not source or source.startswith("."):
        raise InvalidArgument(f"{target!r} names no module; write it as in shop:app")
    sys.path.insert(0, str(folder))
    try:
        module = importlib.import_module(source)
    except ModuleNotFoundError as error:
        if not f"{source}.".startswith(f"{error.name}."):
            raise  # one that the program imports
        raise InvalidArgument(f"there is no module {source!r} in {folder} or on Python's path") from None
    app = getattr(module, name or "app", None)
    if not isinstance(app, App):
        others = [f"{source}:{key}" for key, value in vars(module).items() if isinstance(value, App)]
        remedy = f"use {' or '.join(others)}" if others else "define one with `app = aspen.App()`"
        raise InvalidArgument(f"{source}:{name or 'app'} is not an aspen.App; {remedy}")
    if not app._titles():
        raise InvalidArgument(f"{target} has no handlers; import the modules that declare them")
    return app


class _Runner:
    def __init__(self, options: argparse.Namespace) -> None:
        self._options = options
        self._signalled: float | None = None  # when the first signal came
        self._stopping = False
        self._hurried = False  # by a second signal
        self._app: App | None = None
        self._node: _node.Node | None = None

    def run(self) -> int:
        """The exit status. With --reload it returns only after a signal."""
        reloader = changed = None
        status = 0
        self._take_signals()
        try:
            try:
                reloader = Reloader() if self._options.reload else None
                changed = self._serve(reloader)
            except (Exception, SystemExit) as error:
                _report(error)
                status = 1
            finally:
                self._stop()
            if reloader is not None and self._signalled is None:
                self._stopping = False
                while not (changed := changed or reloader.changed()):
                    time.sleep(POLL_SECONDS)
                _say(f"{changed} changed; reloading")
                reloader.restart()
        except KeyboardInterrupt:
            return 0
        except OSError as error:
            _say(f"error: {error}")
            return 1
        return status

    def _take_signals(self) -> None:
        for number in (signal.SIGINT, signal.SIGTERM):
            signal.signal(number, self._on_signal)

    def _on_signal(self, number: int, frame: object) -> None:
        if self._signalled is None:
            self._signalled = time.monotonic()
            if not self._stopping:
                raise KeyboardInterrupt
        elif time.monotonic() > self._signalled + _REPEAT_SECONDS and not self._hurried:
            self._hurried = True
            raise KeyboardInterrupt

    def _serve(self, reloader: Reloader | None) -> str | None:
        """Returns the file that has changed, or None if the app has stopped."""
        options = self._options
        if options.store is not None:
            os.environ["ASPEN_STORE"] = options.store  # as the command does, so that child processes inherit it
            App._runner_store = options.store
        if options.defaults is not None:
            os.environ["ASPEN_DEFAULTS"] = options.defaults
        app = _load(options.target)
        release = stated_release(app._release)
        store = app._store_name(release)
        if options.store not in (None, store):
            raise InvalidArgument(
                f'--store is "{options.store}", but the program names {store_title(store)}; remove one of the two'
            )
        self._take_signals()  # from whatever the program has imported
        logging.basicConfig(format="%(asctime)s %(levelname)s %(name)s: %(message)s")  # unless the program has
        logger = logging.getLogger("aspen")
        logger.setLevel(logger.level or options.log_level.upper())
        _gevent.refuse("an App")
        log_to_logging(options.log_level)
        if options.embedded is not None:
            self._node = _node.open(options.embedded, tags=options.tag, defaults=release)
            if store and store == os.environ.get("ASPEN_STORE"):  # no command can reach this node to create it
                with suppress(AlreadyExists):
                    self._node.create_store(store)
        elif os.environ.get("ASPEN_TICKET", "").strip():
            self._node = _node.connect(tags=options.tag, defaults=release)
        else:
            raise InvalidArgument("no ticket: set ASPEN_TICKET, or run without a cluster with --embedded DIR")
        self._app = app
        _say(f"working in {store_title(store)}")
        app.start(self._node, grace=options.grace)
        _say(f"serving {options.target} as {self._node.id}: {', '.join(app._titles())}")
        while not app.wait(POLL_SECONDS if reloader else None):
            if reloader is not None and (changed := reloader.changed()):
                return changed
        return None

    def _stop(self) -> None:
        self._stopping = True
        if (node := self._node) is None:
            return
        try:
            running = self._app and self._app._running
            if running and not running._ended.done():
                running._request_stop()
                _say(f"stopping; running work has {self._options.grace:g} s to finish")
                running._ended.wait(self._options.grace + _HOOK_SECONDS)
            node.close()
        except (KeyboardInterrupt, TimeoutError) as reason:
            if isinstance(reason, TimeoutError):
                _say("a hook hangs, or an async handler blocks the event loop; not waiting for it")
            if self._app is not None:
                self._app._running = None  # or the exit would wait for it
            if not node.closed:  # the engine hands back what still runs
                node._mark_closed()
                run(_calls.close(node._native))
        _say("stopped")


def main() -> int:
    runner = _Runner(_parse())
    # A process that a handler forks, as multiprocessing does, must still die of SIGTERM.
    os.register_at_fork(after_in_child=_restore_signals)
    status = runner.run()
    # The exit waits for threads that are not daemons, such as one behind a cancelled `asyncio.to_thread`.
    timer = threading.Timer(_EXIT_SECONDS, os._exit, [status])
    timer.daemon = True
    timer.start()
    _restore_signals()
    sys.stdout.flush()
    return status


def _restore_signals() -> None:
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    signal.signal(signal.SIGINT, signal.default_int_handler)
