"""With ASPEN_TEST_STORE=NAME, the tests' nodes do all that a store can do in that named store.

The first node of each network creates it, and plants decoys in the default store. A test fails if it touches one.
The package's own code still sees the default store on a node, so that its mistakes are not hidden.
"""

import functools
import inspect
import os
import re
import sys
import time

import aspen
from aspen import aio
from aspen._app._views import views_of
from decoys import Decoys

STORE = os.environ.get("ASPEN_TEST_STORE", "")

# Parts of the ids of tests that are skipped, by reason.
SKIPPED = {
    "it names its stores itself": [
        "test_stores.py",
        "test_placement.py",
        "test_the_runner_chooses_its_store",
        "test_an_ending",
    ],
    "it is about how a node ends, and the decoys keep theirs alive": [
        "test_a_forgotten_node",
        "test_only_the_store_of_a_node_is_kept",
        "test_interpreter_exit_closes_nodes",
        "test_ctrl_c_while_writing",
        "test_a_forked_child_cannot_use_the_parents_node",
    ],
    "it is about the process, and the decoys change its imports and references": ["test_guest.py"],
    "it lists a ticket's permissions or a node's Raft groups": [
        "test_a_ticket_with_permissions",
        "test_what_a_ticket_allows",
        "test_three_nodes_keep_a_sum",
    ],
    "it uses WebAssembly or a program that work in the default store": ["test_wasm.py", "test_torture.py"],
    "it counts the default store's keys in a backup": [
        "test_backup.py::test_a_new_node_begins",
        "test_backup.py::test_a_backup_as_a_stream",
        "test_backup.py::test_verification",
        "test_backup.py::test_asyncio",
    ],
}
# What a ticket with a prefix has. It cannot be given a store as well, so these stand in for it.
ON_A_PREFIX = "kv-read kv-write publish subscribe call serve coordinate job daemon blob-read blob-write invite"

source = ""  # of the running test
_planted = []
_changes = []


def skip_reason(test_id):
    return next((reason for reason, parts in SKIPPED.items() if any(part in test_id for part in parts)), None)


def marked(name):
    """The name of a pin that belongs to the tests' store."""
    return f"{name}@store={STORE}" if STORE else name


def listed(name):
    """How a list of all stores' things names one of the tests' store."""
    return f'{name} in store "{STORE}"' if STORE else name


def preamble():
    """The first line of a test's own program."""
    return f"import sys; sys.path.append({os.path.dirname(__file__)!r}); import in_store\n" if STORE else ""


def source_of(test):
    """The test and the helpers of its file, without the other tests."""
    parts = re.split(r"^(?=def |class |@)", inspect.getsource(inspect.getmodule(test)), flags=re.MULTILINE)
    return "".join(part for part in parts if not part.startswith("def test_")) + inspect.getsource(test)


def check():
    """Returns what has happened to the decoys."""
    _look()
    _planted.clear()
    changes, _changes[:] = list(dict.fromkeys(_changes)), []
    return changes


def _look():
    for decoys in list(_planted):
        try:
            _changes.extend(decoys.changes())
        except (aspen.Shutdown, aspen.Unavailable, aspen.DeadlineExceeded, aspen.PermissionDenied):
            _planted.remove(decoys)  # the test has ended their node or their quorum


def _prepare(node):
    node = views_of(node).blocking
    if all(store.name != STORE for store in node.stores()):
        node.create_store(STORE)
        _planted.append(Decoys(node.store(""), source))


def _spread(node):
    """A test may end a member as soon as another has joined, so the store has to be on the new one by then."""
    node = views_of(node).blocking
    wanted, end = min(3, len(node.status().members)), time.monotonic() + 60
    while any(len(one.nodes) < wanted or one.adding for one in node.placements() if one.name == STORE):
        assert time.monotonic() < end
        time.sleep(0.05)


def _after(module, name, step):
    function = getattr(module, name)

    def blocking(*arguments, **options):
        step(node := function(*arguments, **options))
        return node

    async def awaited(*arguments, **options):
        step(node := await function(*arguments, **options))
        return node

    setattr(module, name, functools.wraps(function)(awaited if inspect.iscoroutinefunction(function) else blocking))


def _route(cls, name):
    def get(node):
        inside = sys._getframe(1).f_globals["__name__"].startswith("aspen.")
        return getattr(super(cls, node) if inside or node.closed else node.store(STORE), name)

    setattr(cls, name, property(get, doc=getattr(cls, name).__doc__))


def _patch(module):
    close, ticket = module.Node.close, module.Node.ticket

    @functools.wraps(close)
    def close_checked(node):
        with aspen.detached():
            _look()
        return close(node)

    @functools.wraps(ticket)
    def ticket_with_store(node, *arguments, **options):
        if set(options) == {"prefix"} and options["prefix"]:
            options = {"allow": [f"{permission}:{options['prefix']}" for permission in ON_A_PREFIX.split()]}
        if isinstance(options.get("allow"), list) and options["allow"]:
            options["allow"] = [*options["allow"], f"kv-read:nothing/@store={STORE}"]
        return ticket(node, *arguments, **options)

    module.Node.close, module.Node.ticket = close_checked, ticket_with_store
    for name in dir(module.Store):
        if not name.startswith("_") and name not in ("name", "closed"):
            _route(module.Node, name)
    for name, step in ("open", _prepare), ("found", _prepare), ("join", _spread):
        _after(module, name, step)


def prepare_cluster(ticket):
    """For members in other processes. Returns the client that keeps the decoys."""
    _prepare(node := aspen.connect(ticket))
    return node


if STORE:
    os.environ["ASPEN_STORE"] = STORE  # for Apps and the command
    _patch(aspen)
    _patch(aio)
