"""A program's handlers, declared with decorators, and started and stopped together."""

from __future__ import annotations

import asyncio
import inspect
import os
import threading
from collections.abc import Callable, Iterable
from functools import partial
from typing import Any, TypeVar

from .._actors._actor_class import kind_of
from .._base import _exit, _gevent, _notebook
from .._base._arguments import to_name
from .._base._defaults import defaults_of, to_release, warn_of_conflict
from .._base._dispatcher import check_function, log
from .._base._durations import Duration, to_nanoseconds, to_seconds
from .._base._lifetime import store_title
from .._base._namespace import namespace
from .._native import forks
from .._node._aio_node import Node as AsyncNode
from .._node._node import Node, connect
from .._stores._aio_stores import Store as AsyncStore
from .._stores._stores import Store
from .._tracing._interceptors import Interceptor
from ..errors import AlreadyExists, InvalidArgument
from . import _handlers
from ._handlers import Handler, Start
from ._running import Plan, RunningApp
from ._views import Views, views_of

F = TypeVar("F", bound=Callable[..., Any])
Hook = Callable[[], object]

GRACE_SECONDS = 25.0  # Kubernetes and gunicorn kill a process after 30

_in_use: set[App] = set()  # that have started or connected, and have to end with the process


class App:
    """The jobs, workflows, methods, subscribers, queue consumers, actors and daemons of a program.

        app = aspen.App()

        @app.job("resize", concurrency=4)
        def resize(photo: Photo) -> Thumbnail: ...

    `python -m aspen run MODULE:app` or `start` serves them. Plain handlers run on threads, and async ones on one event
    loop. A handler's first parameter is decoded by its annotation. The decorators return the function unchanged.
    The jobs, workflows, consumers, actors and daemons are those of `store`, or else of $ASPEN_STORE.
    The name "" is the default store.
    With `inherit_lifetime`, every operation in a method, a job or an actor's method ends with that call or attempt.
    The defaults of 0.4 turn that on for methods only.
    `defaults` is the release that the program was written for, such as "0.4"; by default it is the node's.
    """

    _runner_store: str | None = None  # from --store

    def __init__(
        self,
        *,
        interceptors: Iterable[Interceptor] = (),
        store: str | None = None,
        inherit_lifetime: bool | None = None,
        defaults: str | None = None,
    ) -> None:
        self._release = to_release(defaults)
        self._inherit_lifetime = inherit_lifetime
        self._store = None if store is None else to_name(store, "store name")
        self._interceptors = list(interceptors)
        self._methods: dict[str, dict[str, Handler]] = {}  # by service
        self._service_options: dict[str, dict[str, Any]] = {}
        self._handlers: dict[str, Start] = {}  # the others, by title
        self._on_start: list[Callable[[], object]] = []
        self._on_stop: list[Callable[[], object]] = []
        self._given: Views | None = None
        self._lock = threading.RLock()
        self._own: Views | None = None
        self._running: RunningApp | None = None
        self._forks = forks[0]
        self._identity = object()
        self._places: dict[tuple[str, object], int] = {}  # of hooks and subscribers, by title and function name

    def _leave_parent(self) -> None:
        """After a fork, the handlers and the connection are the parent's. The child connects and starts for itself."""
        if self._forks != forks[0]:
            lock, inherited = threading.RLock(), (self._own, self._running)
            # No other thread can run between the check and the assignments, because nothing is called or freed.
            if self._forks != forks[0]:
                self._lock, self._own, self._running, self._forks = lock, None, None, forks[0]
            del inherited

    def _current(self) -> RunningApp | None:
        self._leave_parent()
        return self._running

    def job(self, kind: str, concurrency: int = 1, **options: Any) -> Callable[[F], F]:
        """Declares `function(payload)` for a kind of job. The options are those of `Jobs.worker`."""
        return self._job(kind, False, {"concurrency": concurrency, **options})

    def workflow(self, kind: str, concurrency: int = 1, **options: Any) -> Callable[[F], F]:
        """Declares `function(payload, flow)` for a kind of job. As `Jobs.workflow`, and `strict` by default."""
        return self._job(kind, True, {"concurrency": concurrency, **options})

    def method(self, target: str) -> Callable[[F], F]:
        """Declares `function(request)` for "service.method". Its own calls inherit its deadline and cancellation."""
        service, _, name = _name(target, "method").rpartition(".")
        if not service or not name:
            raise InvalidArgument(f'the method is {target!r}; name it "service.method"')

        def declare(function: F) -> F:
            self._check(function, f"method {target}", name in self._methods.get(service, ()), streams=True)
            self._methods.setdefault(service, {})[name] = function
            return function

        return declare

    def service(self, name: str, **options: Any) -> None:
        """Sets options of `Node.serve`, such as `concurrency_max`, for the methods of one service."""
        self._is_redeclared(f"service {name}")
        self._service_options.setdefault(_name(name, "service"), {}).update(options)

    def subscriber(self, pattern: str, group: str | None = None, **options: Any) -> Callable[[F], F]:
        """Declares `function(message)`, which gets one message at a time. The options are those of `Node.subscribe`.

        A parameter annotated with another type than `Message` gets the decoded data. In a queue group, delivery is
        reliable by default. An exception is logged. With `failed_messages="retry"`, the default from release 0.4 on,
        a reliable queue group then gets the message again.
        """
        title = f"subscriber {_name(pattern, 'subscriber')}"

        def declare(function: F) -> F:
            others = sum(other == title or other.startswith(f"{title} (") for other in self._handlers)
            place = self._place(function, title, others)
            start = partial(_handlers.subscriber, pattern, function, {"group": group, **options})
            self._handlers[f"{title} ({place + 1})" if place else title] = start
            return function

        return declare

    def consumer(self, queue: str, concurrency: int = 1, visibility: Duration = 30, **options: Any) -> Callable[[F], F]:
        """Declares `function(item)` for a queue, as in `Queue.work`: a return acks the item and an exception nacks it.

        A parameter annotated with another type than `QueueItem` gets the decoded data.
        """
        title = f"consumer {_name(queue, 'consumer')}"
        options = {"concurrency": concurrency, "visibility": visibility, **options}

        def declare(function: F) -> F:
            self._check(function, title, title in self._handlers)
            self._handlers[title] = partial(_handlers.consumer, queue, function, options)
            return function

        return declare

    def actor(self, cls: F) -> F:
        """Declares a class that `aspen.actor` has decorated, as in `Actors.register`."""
        if not isinstance(cls, type):
            raise TypeError('app.actor takes a class: write @app.actor above @aspen.actor("KIND")')
        title = f"actor {kind_of(cls)}"
        self._check(cls, title, title in self._handlers)
        self._handlers[title] = partial(_handlers.actor, cls, bool(self._inherit_lifetime))
        return cls

    def daemon(self, kind: str, **options: Any) -> Callable[[F], F]:
        """Declares a Daemon subclass or a factory, with the options of `Daemons.register`.

        When the app stops, its daemons are saved and move to other hosts.
        """
        title = f"daemon {_name(kind, 'daemon')}"

        def declare(factory: F) -> F:
            self._check(factory, title, title in self._handlers)
            self._handlers[title] = partial(_handlers.daemon, kind, factory, options)
            return factory

        return declare

    def on_start(self, function: F) -> F:
        """Declares `function()`, which runs on the app's event loop before any handler starts."""
        self._on_start = self._with_hook(self._on_start, function, "the start hook")
        return function

    def on_stop(self, function: F) -> F:
        """Declares `function()`, which runs after the handlers have stopped. The last one declared runs first."""
        self._on_stop = self._with_hook(self._on_stop, function, "the stop hook")
        return function

    @namespace
    def node(self) -> Node:
        """The node given to `start`, with the blocking API. Without one, each process connects by $ASPEN_TICKET."""
        return self._views().blocking

    @namespace
    def aio(self) -> AsyncNode:
        """The same node as `node`, with the asyncio API."""
        return self._views().aio

    @namespace
    def store(self) -> Store:
        """The app's store on `node`. A job that is submitted here reaches the app's workers."""
        views = self._views()
        return views.blocking.store(views.store)

    @namespace
    def aio_store(self) -> AsyncStore:
        """The same store as `store`, with the asyncio API."""
        views = self._views()
        return views.aio.store(views.store)

    def start(self, node: Node | AsyncNode | None = None, *, grace: Duration = GRACE_SECONDS) -> RunningApp:
        """Starts all handlers, or none. When the app stops, running work has `grace` seconds to finish.

        With a node of `aspen.aio`, the app runs on this event loop: `async with app.start(node)`, or `await` it.
        Otherwise it gets a thread for its loop, and is serving when this returns. Without a node it uses its own
        connection, and closes that when it stops. No signal handler is installed.
        """
        _gevent.refuse("an App")
        grace = to_seconds(grace or 0.001, "grace")  # to the engine, zero is the default
        to_nanoseconds(grace, "grace")
        loop = asyncio.get_running_loop() if isinstance(node, AsyncNode) else None
        self._leave_parent()
        release = self._release or (node._release if node else "")
        claim = _notebook.Claim(release, "app", self._identity, frozenset(self._titles()))
        for old in claim.replaced:
            old._request_stop()
            if old._loop is not asyncio._get_running_loop() or loop is None:
                old._stop()
        with self._lock:
            if self._running not in claim.replaced:
                self._refuse_running()
            handlers = {**self._services(), **self._handlers}
            self._given = None if node is None else self._intercepted(views_of(node))
            after = [old._ended for old in claim.replaced if old._loop is loop]
            plan = Plan(self._views(), node is None, grace, handlers, self._on_start, self._on_stop, after)
            running = self._running = claim.keep(RunningApp(plan, loop))
            _in_use.add(self)
        return running.__enter__() if loop is None else running

    def stop(self) -> None:
        """Stops taking work, waits for what runs until the grace period ends, and hands back the rest.

        It does nothing unless the app is running. A node that was given to `start` stays open.
        """
        if running := self._current():
            running._stop()

    async def stop_async(self) -> None:
        """As `stop`, for asyncio."""
        if running := self._current():
            await running._stop_async()

    def wait(self, timeout: Duration | None = None) -> bool:
        """Waits until the app has stopped. False on timeout.

        Errors: Unavailable if it stopped because a handler could take no more work, as after a revocation.
        """
        return (running := self._current()) is None or running._wait(timeout)

    def _job(self, kind: str, workflow: bool, options: dict[str, Any]) -> Callable[[F], F]:
        noun = "workflow" if workflow else "job"
        title = f"{noun} {_name(kind, noun)}"

        def declare(function: F) -> F:
            self._check(function, title, f"job {kind}" in self._handlers or f"workflow {kind}" in self._handlers)
            self._handlers[title] = partial(
                _handlers.job, kind, function, workflow, options, inherit_lifetime=bool(self._inherit_lifetime)
            )
            return function

        return declare

    def _place(self, function: object, title: str, count: int) -> int:
        """Checks one more of `count` functions with one title. It comes last, unless a notebook declares it again."""
        name = _name_of(function, self._release)
        if not self._check(function, title, False, name=name):
            self._places[title, name] = count
        return self._places.setdefault((title, name), count)

    def _with_hook(self, hooks: list[Hook], function: Hook, title: str) -> list[Hook]:
        place = self._place(function, title, len(hooks))
        return [*hooks[:place], function, *hooks[place + 1 :]]

    def _is_redeclared(self, title: str, name: object = None) -> bool:
        """Whether a notebook declares it again. Only a notebook may declare something while the app runs."""
        if _notebook.current_run(self._release) is None:
            self._refuse_running()
        elif (running := self._current()) and not running._ended.done():
            log.warning("the app is running, so %s takes effect at the next app.start()", title)
        return _notebook.is_repeated(self._release, (self._identity, title, name))

    def _check(self, function: object, title: str, taken: bool, streams: bool = False, name: object = None) -> bool:
        """Returns whether the function replaces an earlier one."""
        again = self._is_redeclared(title, name)
        check_function(function, title)
        if taken and not again:
            raise AlreadyExists(f"{title} is declared twice; an app has one handler for it")
        if not streams and (inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function)):
            raise TypeError(f"{title} is a generator, whose body would never run; use a plain or async function")
        return again

    def _refuse_running(self) -> None:
        if (running := self._current()) and not running._ended.done():
            raise RuntimeError("the app is running; stop it before you declare a handler or start it again")

    def _services(self) -> dict[str, Start]:
        if unused := self._service_options.keys() - self._methods.keys():
            raise InvalidArgument(f"the service {min(unused)!r} has options but no method; declare one with app.method")
        defaults = {"inherit_lifetime": self._inherit_lifetime}
        return {
            f"service {name}": partial(_handlers.service, name, methods, defaults | self._service_options.get(name, {}))
            for name, methods in self._methods.items()
        }

    def _titles(self) -> list[str]:
        methods = [f"method {service}.{name}" for service, names in self._methods.items() for name in names]
        return [*methods, *self._handlers]

    def _views(self) -> Views:
        if given := self._given:
            return given
        self._leave_parent()
        with self._lock:
            if self._own is None or self._own.blocking.closed:
                self._own = self._intercepted(views_of(connect(defaults=self._release)))
                _in_use.add(self)
            return self._own

    def _intercepted(self, views: Views) -> Views:
        node = views.blocking
        node.intercept(*(one for one in self._interceptors if one not in node._interceptors))
        release = self._release or node._release
        store = self._store_name(release)
        if self._store is not None and (variable := os.environ.get("ASPEN_STORE")) and variable != store:
            log.warning('$ASPEN_STORE is "%s", but the program names %s, and works there', variable, store_title(store))
        if store and not (release or self._store or self._runner_store):
            warn_of_conflict("store", f"the app follows $ASPEN_STORE and works in {store_title(store)}")
        return views._replace(store=store, release=self._release)

    def _store_name(self, release: str) -> str:
        if self._store is not None:
            return self._store
        if defaults_of(release).store == "environment":
            return os.environ.get("ASPEN_STORE", "")
        return self._runner_store or ""


def _name_of(function: object, release: str) -> object:
    """What a function keeps when a notebook defines it again. Lambdas and closures are told apart by their cell."""
    name, run = getattr(function, "__qualname__", ""), _notebook.current_run(release)
    return name if name.isidentifier() or run is None else (name, run.cell)


def _name(name: str, decorator: str) -> str:
    if callable(name):
        raise TypeError(f'app.{decorator} takes a name: write @app.{decorator}("NAME")')
    return to_name(name, f"the {decorator}'s name")


def _stop_all() -> None:
    for app in list(_in_use):
        if (running := app._current()) and running._loop.is_running():
            running._stop()


def _close_all() -> None:
    while _in_use:
        if (own := _in_use.pop()._own) is not None:
            own.blocking.close()


_exit.stoppers.append(_stop_all)
_exit.closers.append(_close_all)  # after the module of nodes has added its own, so this runs first
