"""The blocking API of restores into a running cluster, and of the upgrade hold.

scripts/gen_asyncio writes the asyncio version of this file.
"""

from __future__ import annotations

import os

from .. import _api_gen as _api
from .._api_gen import Restored, UpgradeState
from .._base._durations import Duration
from .._base._lifetime import NodeBase
from .._base._run import run
from .._daemons._daemon_event import refuse_in_daemon


class Maintenance(NodeBase):
    """The methods of a node for restores and upgrades."""

    def store_restore(
        self, name: str, backup: str | os.PathLike[str], *, new_name: str | None = None, timeout: Duration | None = None
    ) -> Restored:
        """Makes the named store, with its logs and blobs, from a backup's directory on this machine.

        It needs a member's ticket, and has no timeout by default. Errors: AlreadyExists, NotFound, Corrupt.
        """
        refuse_in_daemon()
        return run(_api.store_restore(self, name, os.fspath(backup), new_name=new_name, timeout=timeout))

    def event_log_restore(
        self, name: str, backup: str | os.PathLike[str], *, new_name: str | None = None, timeout: Duration | None = None
    ) -> Restored:
        """Like `store_restore`, for a log with its cursors, checkpoints and blobs."""
        refuse_in_daemon()
        return run(_api.event_log_restore(self, name, os.fspath(backup), new_name=new_name, timeout=timeout))

    def upgrade_hold(self, *, timeout: Duration | None = None) -> None:
        """Keeps the cluster version and the stored formats until `upgrade_finish`. Needs the admin permission."""
        refuse_in_daemon()
        run(_api.upgrade_hold(self, timeout=timeout))

    def upgrade_finish(self, *, timeout: Duration | None = None) -> None:
        """Raises the cluster version and ends the hold. Needs the admin permission.

        While a member is down or not upgraded, it fails and the hold stays.
        """
        refuse_in_daemon()
        run(_api.upgrade_finish(self, timeout=timeout))

    def upgrade_status(self, *, timeout: Duration | None = None) -> UpgradeState:
        """Whether the upgrade is held. `status` has the versions. Needs the admin permission."""
        return run(_api.upgrade_status(self, timeout=timeout))
