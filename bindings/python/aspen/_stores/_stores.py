"""The blocking API of named stores. A `timeout` is in seconds, and 10 when None.

scripts/gen_asyncio writes the asyncio version of this file.
"""

from __future__ import annotations

import builtins

from .._actors._actors import Actors
from .._admin._admin import Admin
from .._base._durations import Duration
from .._base._namespace import namespace
from .._base._run import run
from .._collections._collections import Collections
from .._coord._coord import Coordination
from .._daemons._daemon_node import Daemons
from .._jobs._jobs import Jobs
from .._kv._key_value import KeyValue
from .._plugins._docs import Docs
from .._plugins._plugins import Plugins
from .._plugins._secrets import Secrets
from .._plugins._sql import Sql
from .._queue._queue import Queues
from .._scope._scope import Scoping
from . import _store_calls
from ._store_calls import StoreBase, StoreInfo


class Stored(Collections, Coordination, Queues, Scoping, Sql):
    """What every store has. On a node, these are of the default store."""

    @namespace
    def kv(self) -> KeyValue:
        """The replicated key-value store."""
        return KeyValue(self)

    @namespace
    def plugins(self) -> Plugins:
        """Shared libraries that run in this node."""
        return Plugins(self)

    @namespace
    def docs(self) -> Docs:
        """Automerge documents, which the cluster checks and merges."""
        return Docs(self)

    def secrets(self, vault: str, *, fingerprint: str = "") -> Secrets:
        """A vault of secrets, transit keys and CAs. With a `fingerprint`, calls refuse any other vault."""
        return Secrets(self, vault, fingerprint)

    @namespace
    def admin(self) -> Admin:
        """Forced actions, operators' signatures and the audit log."""
        return Admin(self)

    @namespace
    def jobs(self) -> Jobs:
        """The jobs of the store."""
        return Jobs(self)

    @namespace
    def actors(self) -> Actors:
        """The actors of the store."""
        return Actors(self)

    @namespace
    def daemons(self) -> Daemons:
        """The daemons of the store."""
        return Daemons(self)


class Store(StoreBase, Stored):
    """A named store, with its own keys, revisions, leases, objects, jobs, daemons and actors: `node.store(name)`.

    It needs no closing: its workers, hosts and locks end with the node.
    """


class Stores(Stored):
    """The methods of a node for named stores."""

    def store(self, name: str) -> Store:
        """The store with this name, or with "" the default one. It does not wait.

        Calls raise NotFound while there is no such store, and for good once the one that they used is deleted.
        """
        return Store._of(self, name)

    def create_store(self, name: str, *, replicas: int | None = None, timeout: Duration | None = None) -> Store:
        """Creates an empty store on 1 to 7 members, 3 by default. Needs the admin permission.

        Errors: AlreadyExists, LimitExceeded (256 stores), Unsupported (a member runs an older release).
        """
        run(_store_calls.create(self, name, replicas, timeout))
        return self.store(name)

    def set_store_replicas(self, name: str, replicas: int, *, timeout: Duration | None = None) -> None:
        """Sets a store's number of replicas, from 1 to 7. The moves follow. Needs the admin permission.

        Errors: NotFound, Unsupported (a member runs an older release).
        """
        run(_store_calls.set_replicas(self, name, replicas, timeout))

    def delete_store(self, name: str, *, timeout: Duration | None = None) -> None:
        """Deletes a store with all that is in it. Needs the admin permission. Errors: NotFound."""
        run(_store_calls.delete(self, name, timeout))

    def stores(self, *, timeout: Duration | None = None) -> builtins.list[StoreInfo]:
        """The named stores that this node's ticket may use, by name."""
        return run(_store_calls.listing(self, timeout))
