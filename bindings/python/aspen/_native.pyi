# aspen.h, one function each: its comments are the reference. Times are nanoseconds, 0 the default. `queue` None
# means that the operation is waited for with Op.wait.

from collections import deque
from collections.abc import Callable
from contextvars import ContextVar
from types import ModuleType
from typing import Any

MODE_EMBEDDED: int
MODE_FOUND: int
MODE_JOIN: int
MODE_CLIENT: int
ROLE_CLIENT: int
ROLE_MEMBER: int
IF_ABSENT: int
IF_PRESENT: int
IF_VALUE: int
IF_REVISION: int
TARGET_VALUE: int
TARGET_VERSION: int
TARGET_CREATE_REVISION: int
TARGET_MOD_REVISION: int
TARGET_LEASE: int
TARGET_EXISTS: int
TARGET_UNCHANGED_SINCE: int
READ_LINEARIZABLE: int
READ_STALE: int
READ_LEASE: int
EQUAL: int
NOT_EQUAL: int
LESS: int
GREATER: int
RESULT_CHANGE: int
RESULT_DELETE_RANGE: int
RESULT_GET: int
RESULT_RANGE: int
RESULT_TRANSACTION: int
RESULT_END: int
EVENT_PUT: int
EVENT_DELETE: int
JOB_LOAD: int
JOB_APPLY: int
JOB_QUERY: int
JOB_SAVE: int
DIRECTORY_OPEN: int
DIRECTORY_CREATE: int
DIRECTORY_OPEN_OR_CREATE: int

class Queue:
    def __init__(self) -> None: ...
    @property
    def fd(self) -> int: ...
    def poll(self) -> list[int]:
        """The tags of all completed operations, oldest first."""

class Op:
    def wait(self, timeout_ns: int = -1) -> bool:
        """Whether it completed within `timeout_ns` (negative: no limit). Runs signal handlers meanwhile."""
    def done(self) -> bool: ...
    def spin(self) -> bool:
        """Like `done`, after polling for up to 200 us with the GIL."""
    def set_queue(self, queue: Queue, tag: int, /) -> None: ...
    def cancel(self) -> None: ...
    def status(self) -> int: ...
    def message(self) -> str: ...
    def remote_failure(self) -> tuple[str, dict[str, str], dict[str, str]]:
        """(the handler's message, headers, trailers) of a call that has failed."""
    def applied_maybe(self) -> bool: ...
    def retryable(self) -> bool: ...
    def text(self) -> str: ...
    def take_node(self) -> Node | None: ...
    def take_txn(self) -> Txn | None: ...
    def conflicts(self) -> list[tuple[bytes, bytes]]:
        """(start, end) of each."""
    def take_watch(self) -> Watch | None: ...
    def events(
        self,
    ) -> list[
        tuple[int, int, tuple[bytes, bytes, int, int, int, int], tuple[bytes, bytes, int, int, int, int] | None]
    ]:
        """(kind, revision, entry, previous entry) of each."""
    def leases(self) -> list[tuple[int, int, int, int]]:
        """(lease, ttl_ns, remaining_ns, keys) of each."""
    def quotas(self) -> list[tuple[bytes, int, int, int, int, bool, dict[str, int]]]:
        """(prefix, bytes_max, keys_max, bytes, keys, counting, bytes by kind) of each."""
    def index_values(self) -> list[bytes]:
        """Of a scan: the value, a packed tuple, of each entry."""
    def jobs(self) -> list[tuple[int, int, int, bytes]]:
        """(kind, index, time_unix_ns, data) of each."""
    def answer(self, job: int, data: bytes, /) -> None: ...
    def refuse(self, job: int, message: bytes, /) -> None: ...
    def reply(self) -> bytes: ...
    def revision(self) -> int: ...
    def succeeded(self) -> bool: ...
    def failed_condition(self) -> int: ...
    def entries(self) -> list[tuple[bytes, bytes, int, int, int, int]]:
        """(key, value, create_revision, mod_revision, version, lease) of each."""
    def changes(self) -> list[tuple[bool, int]]: ...
    def results(self) -> list[tuple[int, bool, bool, bool, int, int, int, int]]:
        """(kind, existed, succeeded, more, previous_revision, count, entry_begin, entry_end) of each."""
    def more(self) -> bool: ...
    def continuation(self) -> bytes: ...

class Batch:
    def __init__(self) -> None: ...
    def put(self, key: bytes, value: bytes, lease: int, previous: bool, /) -> None: ...
    def enqueue(self, queue: str, data: bytes, delay_ns: int, key: str, dedup_id: str, /) -> None: ...
    def ack(self, queue: str, receipt: str, /) -> None: ...
    def pin(self, digest: str, name: str, ttl_ns: int, /) -> None: ...
    def unpin(self, digest: str, name: str, /) -> None: ...
    def attach(self, key: bytes, lease: int, /) -> None: ...
    def delete(self, key: bytes, previous: bool, /) -> None: ...
    def delete_range(self, start: bytes, end: bytes, previous: bool, /) -> None: ...
    def get(self, key: bytes, /) -> None: ...
    def range(
        self,
        prefix: bytes | None,
        start: bytes | None,
        end: bytes | None,
        limit: int,
        reverse: bool,
        keys_only: bool,
        /,
    ) -> None: ...
    def check(self, key: bytes, comparison: int, expected: bytes, revision: int, /) -> None: ...
    def compare(
        self, target: int, relation: int, key: bytes, end: bytes | None, value: bytes, number: int, /
    ) -> None: ...
    def otherwise(self) -> None: ...
    def begin(self) -> None: ...
    def end(self) -> None: ...

class Node:
    @property
    def id(self) -> str: ...
    @property
    def address(self) -> str: ...
    @property
    def store_name(self) -> str: ...
    @property
    def store_serial(self) -> int: ...
    def store(self, name: str, /) -> Node: ...
    def close(self, queue: Queue | None, tag: int, /) -> Op: ...
    def ticket(
        self,
        roles: int,
        valid_ns: int,
        prefix: bytes,
        allow: list[str] | None,
        tags: list[str] | None,
        timeout_ns: int,
        queue: Queue | None,
        tag: int,
        /,
    ) -> Op: ...
    def status(self, timeout_ns: int, queue: Queue | None, tag: int, /) -> Op: ...
    def get(
        self,
        key: bytes,
        revision: int,
        consistency: int,
        staleness_ns: int,
        timeout_ns: int,
        queue: Queue | None,
        tag: int,
        /,
    ) -> Op: ...
    def put(
        self,
        key: bytes,
        value: bytes,
        lease: int,
        ttl_ns: int | None,
        previous: bool,
        fence: tuple[str, int] | None,
        timeout_ns: int,
        queue: Queue | None,
        tag: int,
        /,
    ) -> Op: ...
    def delete(self, key: bytes, previous: bool, fence: tuple[str, int] | None, timeout_ns: int, queue: Queue | None, tag: int, /) -> Op: ...
    def delete_range(
        self, start: bytes, end: bytes, fence: tuple[str, int] | None, timeout_ns: int, queue: Queue | None, tag: int, /
    ) -> Op: ...
    def cas(
        self,
        key: bytes,
        comparison: int,
        expected: bytes,
        revision: int,
        value: bytes,
        lease: int,
        fence: tuple[str, int] | None,
        timeout_ns: int,
        queue: Queue | None,
        tag: int,
        /,
    ) -> Op: ...
    def range(
        self,
        prefix: bytes | None,
        start: bytes | None,
        end: bytes | None,
        continuation: bytes | None,
        limit: int,
        reverse: bool,
        keys_only: bool,
        revision: int,
        consistency: int,
        staleness_ns: int,
        timeout_ns: int,
        queue: Queue | None,
        tag: int,
        /,
    ) -> Op: ...
    def apply(self, batch: Batch, fence: tuple[str, int] | None, timeout_ns: int, queue: Queue | None, tag: int, /) -> Op: ...
    def transaction(self) -> Txn: ...
    def branch(
        self, parent: Txn | None, prefix: bytes, timeout_ns: int, queue: Queue | None, tag: int, /
    ) -> Op: ...

    def watch(
        self,
        key: bytes | None,
        prefix: bytes | None,
        start: bytes | None,
        end: bytes | None,
        revision: int,
        previous: bool,
        puts: bool,
        deletes: bool,
        progress_ns: int,
        buffer_bytes: int,
        timeout_ns: int,
        queue: Queue | None,
        tag: int,
        /,
    ) -> Op: ...
    def lease_grant(self, ttl_ns: int, timeout_ns: int, queue: Queue | None, tag: int, /) -> Op: ...
    def lease_revoke(self, lease: int, timeout_ns: int, queue: Queue | None, tag: int, /) -> Op: ...
    def lease_keep_alive(self, lease: int, timeout_ns: int, queue: Queue | None, tag: int, /) -> Op: ...
    def lease_attach(
        self, lease: int, key: bytes, timeout_ns: int, queue: Queue | None, tag: int, /
    ) -> Op: ...
    def lease_info(
        self, lease: int, continuation: bytes | None, timeout_ns: int, queue: Queue | None, tag: int, /
    ) -> Op: ...
    def lease_list(self, after: int, timeout_ns: int, queue: Queue | None, tag: int, /) -> Op: ...
    def lease_keep(self, lease: int, queue: Queue | None, tag: int, /) -> Op: ...
    def lease_drop_keep(self, lease: int, /) -> None: ...
    def compact(self, revision: int, timeout_ns: int, queue: Queue | None, tag: int, /) -> Op: ...
    def quota_set(
        self,
        prefix: bytes,
        bytes_max: int,
        keys_max: int,
        covers_all: int,
        timeout_ns: int,
        queue: Queue | None,
        tag: int,
        /,
    ) -> Op: ...
    def quota_list(self, timeout_ns: int, queue: Queue | None, tag: int, /) -> Op: ...
    def leader_transfer(self, node_id: str | None, timeout_ns: int, queue: Queue | None, tag: int, /) -> Op: ...
    def backup(
        self,
        dir: str | None,
        stream: int,
        code: str,
        omit_stores: list[str],
        consistency: int,
        timeout_ns: int,
        queue: Queue | None,
        tag: int,
        /,
    ) -> Op: ...
    def index_create(
        self,
        name: str,
        prefix: bytes,
        extractor: str,
        timeout_ns: int,
        queue: Queue | None,
        tag: int,
        /,
    ) -> Op: ...
    def index_drop(self, name: str, timeout_ns: int, queue: Queue | None, tag: int, /) -> Op: ...
    def index_list(self, timeout_ns: int, queue: Queue | None, tag: int, /) -> Op: ...
    def index_scan(
        self,
        name: str,
        value: bytes | None,
        start: bytes | None,
        end: bytes | None,
        continuation: bytes | None,
        limit: int,
        reverse: bool,
        keys_only: bool,
        timeout_ns: int,
        queue: Queue | None,
        tag: int,
        /,
    ) -> Op: ...
    def directory_open(
        self, path: bytes, how: int, layer: bytes, timeout_ns: int, queue: Queue | None, tag: int, /
    ) -> Op: ...
    def directory_list(
        self, path: bytes, after: str | None, timeout_ns: int, queue: Queue | None, tag: int, /
    ) -> Op: ...
    def directory_move(
        self, source: bytes, target: bytes, timeout_ns: int, queue: Queue | None, tag: int, /
    ) -> Op: ...
    def directory_remove(self, path: bytes, timeout_ns: int, queue: Queue | None, tag: int, /) -> Op: ...

    def group_open(
        self,
        group: int,
        machine: Machine,
        found: bool,
        timeout_ns: int,
        queue: Queue | None,
        tag: int,
        /,
    ) -> Op: ...
    def group_open_named(
        self,
        name: str,
        key: bytes,
        machine: Machine,
        found: bool,
        timeout_ns: int,
        queue: Queue | None,
        tag: int,
        /,
    ) -> Op: ...
    def group_close(self, group: int, timeout_ns: int, queue: Queue | None, tag: int, /) -> Op: ...
    def group_leave(self, group: int, timeout_ns: int, queue: Queue | None, tag: int, /) -> Op: ...
    def group_propose(
        self, group: int, command: bytes, timeout_ns: int, queue: Queue | None, tag: int, /
    ) -> Op: ...
    def group_query(
        self, group: int, question: bytes, timeout_ns: int, queue: Queue | None, tag: int, /
    ) -> Op: ...

class Machine:
    def __init__(self) -> None: ...
    def next(self, queue: Queue | None, tag: int, /) -> Op: ...

class Watch:
    def next(self, timeout_ns: int, queue: Queue | None, tag: int, /) -> Op: ...
    def close(self) -> None: ...

class Txn:
    # Changes give None, or (status, message) when they are refused.
    def reset(self) -> None: ...
    def get(self, key: bytes, timeout_ns: int, queue: Queue | None, tag: int, /) -> Op: ...
    def range(
        self,
        prefix: bytes | None,
        start: bytes | None,
        end: bytes | None,
        continuation: bytes | None,
        limit: int,
        reverse: bool,
        keys_only: bool,
        timeout_ns: int,
        queue: Queue | None,
        tag: int,
        /,
    ) -> Op: ...
    def put(self, key: bytes, value: bytes, lease: int, /) -> tuple[int, str] | None: ...
    def delete(self, key: bytes, /) -> tuple[int, str] | None: ...
    def delete_range(self, start: bytes, end: bytes, /) -> tuple[int, str] | None: ...
    def enqueue(self, queue: str, data: bytes, delay_ns: int, key: str, dedup_id: str, /) -> tuple[int, str] | None: ...
    def ack(self, queue: str, receipt: str, /) -> tuple[int, str] | None: ...
    def pin(self, digest: str, name: str, ttl_ns: int, /) -> tuple[int, str] | None: ...
    def unpin(self, digest: str, name: str, /) -> tuple[int, str] | None: ...
    def fence(self, name: str, token: int, /) -> tuple[int, str] | None: ...
    def diff(self, timeout_ns: int, queue: Queue | None, tag: int, /) -> Op: ...
    def commit(self, timeout_ns: int, queue: Queue | None, tag: int, /) -> Op: ...

class NodeOptions:
    mode: int
    dir: str | None
    listen: str | None
    advertise: str | None
    ticket: str | None
    restore_from: str | None
    tags: list[str]
    key_file: str | None
    capabilities: list[str]
    relay: bool
    relay_bytes_per_second: int
    nat: str | None
    port_mapping: bool
    mdns: bool
    dht_bootstrap: list[str]
    peers_file: str | None
    listen_tcp: str | None
    advertise_tcp: str | None
    forward: str | None
    silence_timeout_ns: int
    defaults: str | None
    open_timeout_ns: int
    heartbeat_ns: int
    election_ns: int
    history_revisions: int
    history_ns: int
    dead_voter_ns: int
    journal_segment_bytes: int
    cache_bytes: int
    object_capacity_bytes: int
    clock_drift_ppm_max: int
    lease_reads: bool
    member_reads: bool
    upgrade_hold: bool
    data_only: bool
    secret_file: str | None
    expect: int
    peers: list[str]
    move_bytes_per_second: int
    def __init__(self) -> None: ...

def node_open(options: NodeOptions, queue: Queue | None, tag: int, /) -> Op: ...
def verify(dir: str, queue: Queue | None, tag: int, /) -> Op: ...
def ticket_inspect(ticket: str, /) -> Op: ...
def group_number(name: str, /) -> int: ...
def version() -> str: ...
def abi_version() -> int: ...
def limits() -> dict[str, int]: ...
def error_reason(code: int, message: bytes) -> str: ...
def error_type(message: bytes) -> str: ...
def errors() -> list[tuple[str, int, str, bool, str]]:
    """(name, number, "no" or "maybe", retryable, text) of each, as the library has them."""

forks: memoryview
"""Its only item counts the forks that led to this process, also those that ran none of Python's hooks."""
modules: dict[str, ModuleType]
"""The package's loaded modules, by name."""

def wait_readable(fd: int, timeout_ns: int, /) -> bool:
    """For the main thread. Runs signal handlers while it waits. A negative timeout is no limit."""

def begin_exit() -> None:
    """After all exit handlers: from now on waits of other threads do not return."""

def log_to_fd(fd: int, level: int, /) -> None: ...
def log_pipe(level: int, /) -> int: ...

class Lifetime:
    def __init__(self, handler: int, timeout_ns: int, /) -> None: ...
    @staticmethod
    def for_reads(handler: int, /) -> Lifetime:
        """One that only this thread's reads of subscriptions, watches and streams inherit."""
    def end(self) -> None: ...

handler: ContextVar[int | Lifetime]
task: ContextVar[Callable[[], int]]

def partition_of(key: bytes, count: int, /) -> int: ...
def node_id_format(id: bytes, /) -> str: ...
def node_id_parse(text: str, /) -> bytes | None: ...
def verify_signature(node_id: str, purpose: str, data: bytes, signature: bytes, /) -> bool: ...
def try_publish(node: Node | None, channel: object, data: object, timeout: object, /) -> Op | bool:
    """True if the message is queued, or the operation if that is pending or has failed. `timeout` is in seconds.

    False, with nothing done, if the arguments need a conversion or are wrong.
    """

class ItemIterator:
    def __next__(self) -> Any:
        """An offered item, unless the subclass's `_source.closed`; or else the result of its `_next_or_stop()`."""
    def _offer(self, items: deque[Any] | MessageBatch, due: float, /) -> None:
        """Lets `__next__` take from `items` until `due`, a monotonic time, in this process."""

class MessageBatch:
    def __len__(self) -> int: ...
    def popleft(self) -> Any:
        """Makes the next message. Errors: IndexError."""

class MessageReader:
    def __init__(self, message: type, kinds: tuple[str, ...], /) -> None: ...
    def read(self, op: Op, /) -> MessageBatch:
        """Like read_channel_message_list, as instances of `message`, whose __init__ is not called."""

# BEGIN generated by scripts/gen_api

ACTOR_EFFECT_PUBLISH: int
ACTOR_EFFECT_SEND: int
ACTOR_EFFECT_TELL: int
ACTOR_EFFECT_SET_TIMER: int
ACTOR_EFFECT_CANCEL_TIMER: int

class ActorHost:
    """This node's registration as a host of one kind of actors. After a close, running calls still
    end."""

    def close(self) -> None: ...

def take_actor_host(op: Op, /) -> ActorHost: ...

def read_actor_work_list(op: Op, /) -> list[tuple[int, str, str, bytes, bytes, bool, int, bool, str, dict[str, str], int, int, str]]:
    """(id, actor, method, params, state, is_new, version, follows, timer, headers, timeout_ns, handler,
    key)"""

def read_actor_info(op: Op, /) -> tuple[str, str, str, str, int, int, bytes, list[str], int]:
    """(name, kind, id, host, version, state_bytes, state, timers, outputs_pending)"""

def read_actor_info_list(op: Op, /) -> list[tuple[str, str, str, str, int, int, bytes, list[str], int]]:
    """(name, kind, id, host, version, state_bytes, state, timers, outputs_pending)"""

def read_actor_dead_letter_list(op: Op, /) -> list[tuple[str, str, str, str, bytes, str, str, str, int]]:
    """(name, kind, id, method, params, timer, sender, reason, failed_at_ms)"""

def actor_register(
    node: Node, kind: str, version: int, batches: bool, methods: list[str], method_timeout_ns: int, method_timeouts: list[str], idle_expiry_ns: int, overdue_max: int, retry_for_ns: int, partitions: int, stray_calls: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Makes this node a host of the actors of `kind`. It needs the permission `daemon` on `KIND/`.
    Result: take_actor_host."""

def actor_host_next(
    actor_host: ActorHost, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Waits for calls. They can run at the same time, except for one that `follows`. An item that failed,
    or whose new state is over the limit, leaves the state that it got. An empty batch means that the
    handle is closed. Result: read_actor_work_list."""

def actor_host_answer(
    actor_host: ActorHost, work: int, reply: bytes, state: bytes, /
) -> int:
    """Completes a call with its reply and the actor's whole state. The same state, without effects,
    writes nothing. Does not wait, and ignores a request that has ended."""

def actor_host_fail(
    actor_host: ActorHost, work: int, message: str, /
) -> int:
    """Fails a call. The caller gets REMOTE_ERROR with `message`, and the actor stays as it was. Does not
    wait, and ignores a request that has ended."""

def actor_host_emit(
    actor_host: ActorHost, work: int, effect: int, target: str, id: str, method: str, data: bytes, delay_ns: int, period_ns: int, /
) -> int:
    """Adds an effect to a call, before its answer. Effects are stored with the state, and take place
    once. An invalid effect fails the call. Does not wait, and ignores a request that has ended."""

def actor_call(
    node: Node, kind: str, id: str, method: str, params: bytes, caller: int, headers: dict[str, str], idempotency_key: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Calls a method of the actor `id` of `kind`, which its first call creates. An acknowledged call has
    changed the state exactly once. Result: Op.reply."""

def actor_get(
    node: Node, kind: str, id: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Reads a stored actor, without running it. Result: read_actor_info."""

def actor_list(
    node: Node, after: str, kind: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists actors by name. Pass an empty `after` for the first page, then the last name received; an
    empty page is the end. Result: read_actor_info_list."""

def actor_delete(
    node: Node, kind: str, id: str, caller: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Deletes an actor's state, timers, undelivered outputs and dead letters. A later call creates it
    again."""

def actor_set_state(
    node: Node, kind: str, id: str, state: bytes, sets_version: bool, version: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Replaces an actor's stored state, to repair it. It needs no host, and keeps the timers and
    outputs."""

def actor_dead_letters(
    node: Node, after: str, kind: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists dead letters by actor, the oldest first. Pass an empty `after` for the first page, then the
    last name received; an empty page is the end. Result: read_actor_dead_letter_list."""

def actor_retry(
    node: Node, letter: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Runs a dead letter's call again. If that succeeds, it counts once and the letter is gone; otherwise
    the letter stays."""

def actor_discard(
    node: Node, letter: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Deletes a dead letter."""

def read_forced_action(op: Op, /) -> tuple[str, str, str, str, str, int, str, list[str], int, int, list[str], bool]:
    """(request, network, action, target, arguments, expires_unix_ms, effect, daemons, daemons_total,
    required, signers, applied)"""

def read_operator_signature(op: Op, /) -> tuple[str, str]:
    """(key, signature)"""

def read_operator_key(op: Op, /) -> tuple[str, str]:
    """(key, secret)"""

def read_operators(op: Op, /) -> tuple[int, list[str]]:
    """(required, keys)"""

def read_audit_entry_list(op: Op, /) -> list[tuple[int, int, str, str, str, str, str, list[str]]]:
    """(revision, time_unix_ms, by, ticket, action, target, detail, signers)"""

def read_object_info_list(op: Op, /) -> list[tuple[str, str, int, int]]:
    """(kind, name, stored_bytes, claims)"""

def force(
    node: Node, action: str, target: str, to: str, duration_ns: int, required: int, keys: list[str], lifetime_ns: int, dry_run: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Forces `evict`, `restart`, `cutover`, `abort`, `accept` or `quarantine` on the daemon `target`; or,
    with an empty target, `freeze`, `thaw` or `operators`. If signatures are required, make a dry run,
    have its request signed, and submit that. Result: read_forced_action."""

def force_submit(
    node: Node, request: str, signatures: list[str], dry_run: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Carries out a signed request. A request works once; after that it fails with ALREADY_EXISTS.
    Result: read_forced_action."""

def force_inspect(
    node: Node, request: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Decodes a request, so that an operator sees what a signature would allow. Result:
    read_forced_action."""

def force_sign(
    node: Node, request: str, secret: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Signs a request with an operator's secret key. Result: read_operator_signature."""

def operator_keygen(
    node: Node, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Makes an operator's key pair, and stores it nowhere. Result: read_operator_key."""

def operator_list(
    node: Node, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Returns the operators' keys and how many of them must sign. Result: read_operators."""

def audit_list(
    node: Node, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists the administrative actions, oldest first: the latest 1,000 of each kind. Result:
    read_audit_entry_list."""

def object_list(
    node: Node, prefix: str, after_kind: str, after_name: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists the objects whose names start with `prefix`, after the given one: first job kinds, then the
    others, each by name. An empty page is the end. Result: read_object_info_list."""

def object_remove(
    node: Node, kind: str, name: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Deletes an object with all that it stores, and ends its claims. A large one takes several writes;
    repeat it after a timeout."""

def kv_protect(
    node: Node, prefix: str, lock: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Makes the keys with `prefix` read-only, except for writes that are fenced by the lock `lock`. An
    empty `lock` ends that. It needs the permission admin only on the prefix."""

class BlobWriter:
    """A blob that is being written. Closing it before it is finished stores nothing."""

    def close(self) -> None: ...

def take_blob_writer(op: Op, /) -> BlobWriter: ...

class BlobReader:
    """An open blob. It fetches ahead of sequential reads."""

    def close(self) -> None: ...

def take_blob_reader(op: Op, /) -> BlobReader: ...

class BlobFiles:
    """Provides the files of a directory as outside storage, until it is closed."""

    def close(self) -> None: ...

def take_blob_files(op: Op, /) -> BlobFiles: ...

def read_blob_info(op: Op, /) -> tuple[str, int, int, list[str], list[str], str, str, list[str], list[str]]:
    """(digest, size, replicas, holders, pins, location, code, shard_holders, pin_expiries)"""

def read_blob_info_list(op: Op, /) -> list[tuple[str, int, int, list[str], list[str], str, str, list[str], list[str]]]:
    """(digest, size, replicas, holders, pins, location, code, shard_holders, pin_expiries)"""

def read_blobs_collected(op: Op, /) -> tuple[int, int]:
    """(blobs, bytes)"""

def blob_put(
    node: Node, data: bytes, replicas: int, pin: str, ttl_ns: int, channel: str, code: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Stores a blob. Completes when a majority of its replicas is synced, or with a code all shards.
    Result: read_blob_info."""

def blob_get(
    node: Node, digest: str, offset: int, length: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Reads `length` verified bytes from `offset`, or fewer at the end. A `length` of 0 means all the
    rest. Result: Op.reply."""

def blob_create(
    node: Node, replicas: int, pin: str, ttl_ns: int, channel: str, code: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Starts a blob that is written in parts. Result: take_blob_writer."""

def blob_writer_write(
    blob_writer: BlobWriter, data: bytes, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Appends bytes, in the order of the calls. Completes when the holders keep up. An error ends the
    blob."""

def blob_writer_finish(
    blob_writer: BlobWriter, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Ends the blob. Completes when a majority of its replicas is synced, or with a code all shards.
    Result: read_blob_info."""

def blob_open(
    node: Node, digest: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Opens a blob for reading. Result: take_blob_reader."""

def blob_reader_info(
    blob_reader: BlobReader, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Describes the open blob, without asking a member. Result: read_blob_info."""

def blob_reader_read(
    blob_reader: BlobReader, offset: int, length: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Reads like blob_get. After an error the reader can still be used. Result: Op.reply."""

def blob_stat(
    node: Node, digest: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Describes a blob. Result: read_blob_info."""

def blob_list(
    node: Node, after: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists the blobs that the node may read, by digest. Pass an empty `after` for the first page, then
    the last name received; an empty page is the end. Result: read_blob_info_list."""

def blob_pin(
    node: Node, digest: str, name: str, ttl_ns: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Adds a pin, or extends the pin of that name. An empty `name` is the default pin. Result:
    read_blob_info."""

def blob_unpin(
    node: Node, digest: str, name: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Removes a pin, if the blob has it. Members delete a blob that has had no pin for a day. Result:
    read_blob_info."""

def blob_convert(
    node: Node, digest: str, code: str, replicas: int, outside: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Changes a blob to an erasure code or to full copies. It keeps its digest, and stays readable.
    Result: read_blob_info."""

def blob_collect(
    node: Node, grace_ns: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Deletes the blobs that have no pin now. Result: read_blobs_collected."""

def blob_link(
    node: Node, location: str, replicas: int, pin: str, ttl_ns: int, channel: str, code: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Adds a blob whose bytes stay in outside storage. `location` is STORE:PATH, where STORE is an RPC
    service. Result: read_blob_info."""

def blob_serve_files(
    node: Node, store: str, directory: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Provides the outside storage `store` from the files under `directory`. Result: take_blob_files."""

def blob_configure(
    node: Node, capacity_bytes: int, cache_bytes: int, repair_after_ns: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Changes this node's settings until it closes. 0 leaves a setting unchanged."""

BUS_OVERFLOW_BLOCK: int
BUS_OVERFLOW_FAIL: int
BUS_OVERFLOW_DROP_OLDEST: int
BUS_OVERFLOW_DROP_NEWEST: int

class Bus:
    """A producer and reader of one bus."""

    def close(self) -> None: ...

def take_bus(op: Op, /) -> Bus: ...

class BusSubscription:
    """Follows a bus from a cursor."""

    def close(self) -> None: ...

def take_bus_subscription(op: Op, /) -> BusSubscription: ...

def read_bus_event_list(op: Op, /) -> list[tuple[bytes, int, int, int, str, bool]]:
    """(data, shard, offset, time_ms, cursor, more)"""

def read_bus_counters(op: Op, /) -> tuple[int, int, int, int, int, int, int, int, int, int, str]:
    """(shards, emitted, stored, duplicates, dropped, buffered, buffered_bytes, retries, delivered,
    missed, error)"""

def bus_open(
    node: Node, name: str, url: str, shards: int, events_max: int, overflow: int, buffer_bytes: int, nonce_file: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Connects to the back end, and creates the bus if it does not exist. Result: take_bus."""

def bus_emit(
    bus: Bus, events: list[bytes], key: str, sequence: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Emits JSON events in order, all or none. Completes when they are buffered."""

def bus_flush(
    bus: Bus, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Completes when the back end has acknowledged all earlier events. After an error they stay
    buffered."""

def bus_poll(
    bus: Bus, cursor: str, filter: str, count_max: int, skip_removed: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Reads stored events without waiting for new ones. The last record has no data: it holds the next
    cursor. Result: read_bus_event_list."""

def bus_statistics(
    bus: Bus, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Reads the counters. Result: read_bus_counters."""

def bus_subscribe(
    bus: Bus, cursor: str, filter: str, count_max: int, skip_removed: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Opens a subscription at a cursor. Result: take_bus_subscription."""

def bus_subscription_next(
    bus_subscription: BusSubscription, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Waits for events, also through outages of the back end. An empty batch is the end of the stream.
    Result: read_bus_event_list."""

DELIVERY_AUTOMATIC: int
DELIVERY_LOSSY: int
DELIVERY_ORDERED: int
DELIVERY_RELIABLE: int
OVERFLOW_AUTOMATIC: int
OVERFLOW_BLOCK: int
OVERFLOW_DROP_OLDEST: int
OVERFLOW_DROP_NEWEST: int
OVERFLOW_DISCONNECT: int
VISIBILITY_GLOBAL: int
VISIBILITY_SUBNET_LOCAL: int
VISIBILITY_PARENT_VISIBLE: int
VISIBILITY_EXPORTED: int
MESSAGE_KIND_LIVE: int
MESSAGE_KIND_RETAINED: int
MESSAGE_KIND_SNAPSHOT: int
MESSAGE_KIND_REDELIVERED: int

class Producer:
    """The sending end of a typed stream."""

    def close(self) -> None: ...

def take_producer(op: Op, /) -> Producer: ...

class Subscription:
    """A subscription to the channels that match a pattern."""

    def close(self) -> None: ...

def take_subscription(op: Op, /) -> Subscription: ...

def read_channel_message_list(op: Op, /) -> list[tuple[str, bytes, str, int, int, int, int, dict[str, str], bytes, str]]:
    """(channel, data, publisher, session, sequence, missed, kind, headers, cause, error)"""

def read_subscription_counters(op: Op, /) -> tuple[int, int, int, int, int, int]:
    """(delivered, delivered_bytes, missed, queued, queued_bytes, publishers)"""

def read_publish_report(op: Op, /) -> tuple[int, int, list[str], list[str]]:
    """(attempted, delivered, refused, reasons)"""

def read_consumer_info_list(op: Op, /) -> list[tuple[str, int, str, int, int, int, int]]:
    """(node, subscription, state, sent, sent_bytes, dropped, queued_bytes)"""

def read_channel_policy_list(op: Op, /) -> list[tuple[str, str, list[str], str, list[str], int, int, int, int, int, str, str, int, list[str]]]:
    """(pattern, publish_permission, publish_tags, subscribe_permission, subscribe_tags, delivery,
    overflow, queue_bytes, queue_messages, retain, publish_where, subscribe_where, visibility,
    export_to)"""

def read_subnet_rules(op: Op, /) -> tuple[list[str]]:
    """(rules)"""

def read_subnet_node_list(op: Op, /) -> list[tuple[str, str]]:
    """(node, subnet)"""

def channel_publish(
    node: Node, channel: str, message: bytes, headers: dict[str, str], no_wait: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Publishes one message. Completes when it is queued for every subscriber."""

def channel_publish_many(
    node: Node, channel: str, messages: list[bytes], headers: dict[str, str], no_wait: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Publishes messages in order. Completes when they are queued for every subscriber."""

def channel_flush(
    node: Node, handled: bool, empty_groups: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Completes when the subscribers' nodes have everything that this node published before."""

def channel_subscribe(
    node: Node, pattern: str, group: str, delivery: int, overflow: int, queue_bytes: int, queue_messages: int, publisher: str, publisher_tags: list[str], skip_retained: bool, as_json: bool, attempts_max: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Subscribes to the channels that match `pattern`. Completes when the known publishers have the
    subscription. Result: take_subscription."""

def subscription_next(
    subscription: Subscription, count_max: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Acknowledges the previous batch and waits for messages. An empty batch is the end of the stream.
    Result: read_channel_message_list."""

def subscription_ack(
    subscription: Subscription, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """In a reliable queue group, acknowledges the messages that were read. In any subscription it counts
    as a read, so a program that works through a large batch is not frozen."""

def subscription_nack(
    subscription: Subscription, give_up: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """In a reliable queue group, has the next read return the last batch again, after a delay. After the
    last attempt the batch is dropped, and its publisher's next flush with `handled` fails."""

def subscription_drain(
    subscription: Subscription, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Stops new messages, and waits up to 5 s for those in transit. The stream ends after the last one
    has been read. In a reliable queue group it ends at the next read, and the unread messages of
    connected publishers go to other members."""

def subscription_statistics(
    subscription: Subscription, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Reads the counters. Result: read_subscription_counters."""

def channel_publish_report(
    node: Node, channel: str, message: bytes, headers: dict[str, str], no_wait: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Publishes one message. Completes when each subscriber's node has answered, or was silent for 3 s.
    Result: read_publish_report."""

def channel_produce(
    node: Node, channel: str, cbor: bool, to: str, consumer_tags: list[str], consumers_max: int, bytes_per_second: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Opens a producer. Its consumers are the subscriptions that match `channel`. Result:
    take_producer."""

def producer_send(
    producer: Producer, values: list[bytes], headers: dict[str, str], no_wait: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Publishes JSON values in order."""

def producer_snapshot(
    producer: Producer, state: bytes, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Sets the state after all values sent so far. A new consumer gets it, and then every later value."""

def producer_consumers(
    producer: Producer, active_min: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists the consumers once at least `active_min` are active. Has no default timeout. Result:
    read_consumer_info_list."""

def channel_policy_set(
    node: Node, pattern: str, publish_permission: str, publish_tags: list[str], subscribe_permission: str, subscribe_tags: list[str], delivery: int, overflow: int, queue_bytes: int, queue_messages: int, retain: int, publish_where: str, subscribe_where: str, visibility: int, export_to: list[str], timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Creates or replaces the policy for `pattern`. Needs the admin permission and a quorum."""

def channel_policy_remove(
    node: Node, pattern: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Removes the policy for `pattern`."""

def channel_policies(
    node: Node, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists the policies by pattern. Result: read_channel_policy_list."""

def subnet_set_rules(
    node: Node, rules: list[str], timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Replaces the subnet rules, each TAG:LEVELS such as region=eu:1. Needs the admin permission and a
    quorum."""

def subnet_get_rules(
    node: Node, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Reads the subnet rules. Result: read_subnet_rules."""

def subnet_nodes(
    node: Node, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists the subnet of each live node. Result: read_subnet_node_list."""

def read_clock_correction(op: Op, /) -> tuple[int]:
    """(shift_ns)"""

def clock_correct(
    node: Node, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Runs the time of each store that is ahead at half speed until it is right. Nothing expires early.
    Needs `admin`. Result: read_clock_correction."""

COLLECTION_KIND_MAP: int
COLLECTION_KIND_SET: int
COLLECTION_KIND_LIST: int
COLLECTION_KIND_CELL: int
COLLECTION_KIND_ONCE: int
COLLECTION_KIND_PRIORITY_QUEUE: int
COLLECTION_ACTION_PUT: int
COLLECTION_ACTION_REMOVE: int
COLLECTION_ACTION_SWAP: int
COLLECTION_ACTION_APPEND: int
COLLECTION_ACTION_INSERT: int
COLLECTION_ACTION_POP: int
COLLECTION_ACTION_CLEAR: int
COLLECTION_QUERY_SIZE: int
COLLECTION_QUERY_KEY: int
COLLECTION_QUERY_INDEX: int
COLLECTION_CHANGE_PUT: int
COLLECTION_CHANGE_INSERT: int
COLLECTION_CHANGE_REMOVE: int

class CollectionFeed:
    """A stream of a collection's items and changes."""

    def close(self) -> None: ...

def take_collection_feed(op: Op, /) -> CollectionFeed: ...

def read_collection_result(op: Op, /) -> tuple[int, int, bytes, bytes, int]:
    """(count, size, key, value, priority)"""

def read_collection_feed_info(op: Op, /) -> tuple[int]:
    """(revision)"""

def read_collection_item_list(op: Op, /) -> list[tuple[int, bytes, bytes, int, int, int]]:
    """(change, key, value, index, priority, revision)"""

def collection_write(
    node: Node, kind: int, name: str, action: int, keys: list[bytes], values: list[bytes], number: int, expected: list[bytes], timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Changes a collection atomically. A set takes no values; lists and cells take no keys. Result:
    read_collection_result."""

def collection_read(
    node: Node, kind: int, name: str, query: int, key: bytes, index: int, local: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Reads one item or the size. Result: read_collection_result."""

def collection_wait(
    node: Node, kind: int, name: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Waits, by default without a time limit, until there is an item, and returns the first value.
    Result: Op.reply."""

def collection_feed_open(
    node: Node, kind: int, name: str, initial: bool, follow: bool, local: bool, revision: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Starts a stream: with `initial` the items of one revision, and with `follow` every later change.
    Result: take_collection_feed."""

def collection_feed_describe(
    collection_feed: CollectionFeed, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Returns the revision of a feed's items, without asking a member. Result:
    read_collection_feed_info."""

def collection_feed_next(
    collection_feed: CollectionFeed, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Waits for the next items or changes. An empty batch is the end of the stream. Result:
    read_collection_item_list."""

def read_member_removal(op: Op, /) -> tuple[bool, list[str]]:
    """(was_member, losses)"""

def read_member_clearance(op: Op, /) -> tuple[list[str], bool]:
    """(obstacles, lasting)"""

def read_log_recovery(op: Op, /) -> tuple[str, int, int, int, int, str]:
    """(source, end, time_ns, survivors, voters, warning)"""

def read_recovery(op: Op, /) -> tuple[str, int, int, int, str]:
    """(source, time_ns, survivors, voters, warning)"""

def member_decommission(
    node: Node, node_id: str, force: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Does what aspen_member_remove does, with options and a full result. The default timeout is 10
    minutes. Meanwhile the node's metric `copies_removal_left` counts the copies that are still to move.
    Result: read_member_removal."""

def member_check(
    node: Node, node_id: str, empty: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Asks whether a member may be stopped or emptied: every store, log and Raft group must keep a
    majority of replicas that run and have caught up. An object with fewer than three replicas by its
    settings prevents only emptying. The member may be down already. It changes nothing, and needs the
    admin permission. Result: read_member_clearance."""

def event_log_recover(
    node: Node, name: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Restarts a log that has lost its majority for good, from its newest surviving replica. Records that
    only the lost replicas had are missing, and their offsets are used again. It needs the admin
    permission. Result: read_log_recovery."""

def store_recover(
    node: Node, name: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Restarts a named store that has lost its majority for good, from its newest surviving replica.
    Writes that only the lost replicas had are missing. It needs the admin permission. Result:
    read_recovery."""

def group_recover(
    node: Node, number: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Does the same for a program's Raft group, which must be open on the member with the newest replica.
    That member becomes its only one. Result: read_recovery."""

def group_forget(
    node: Node, number: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Stops reporting a program's Raft group as lost, once no member has a part in it. It needs the admin
    permission."""

WORK_KIND_CREATE: int
WORK_KIND_RESTORE: int
WORK_KIND_PROCESS: int
WORK_KIND_SNAPSHOT: int
WORK_KIND_DESTROY: int
WORK_KIND_CONTROL: int
DAEMON_EVENT_MESSAGE: int
DAEMON_EVENT_TIMER: int
DAEMON_EVENT_EXIT: int
DAEMON_EVENT_DOWN: int
DAEMON_EVENT_DRAIN: int
DAEMON_EVENT_SHUTDOWN: int
DAEMON_EVENT_BACKPRESSURE_ON: int
DAEMON_EVENT_BACKPRESSURE_OFF: int
EFFECT_PUBLISH: int
EFFECT_SEND: int
EFFECT_SET_TIMER: int
EFFECT_CANCEL_TIMER: int
EFFECT_EXIT: int

class DaemonHost:
    """This node's registration as a host of one kind. After a close, work continues while its daemons
    move away."""

    def close(self) -> None: ...

def take_daemon_host(op: Op, /) -> DaemonHost: ...

def read_daemon_work_list(op: Op, /) -> list[tuple[int, int, int, str, bytes, str, int, int, int, str, bytes, int, int, bool, int, dict[str, str], int]]:
    """(id, kind, instance, name, data, channel, position, missed, event, source, cause, time_ns, size,
    replaying, version, headers, handler)"""

def read_daemon_info(op: Op, /) -> tuple[str, str, str, int, str, list[str], str, bool, str, str, str, int, int, str, str, int]:
    """(name, kind, host, epoch, phase, subscriptions, target, is_volatile, group, exit_reason, parent,
    parent_position, version, problem, identity, life)"""

def read_daemon_info_list(op: Op, /) -> list[tuple[str, str, str, int, str, list[str], str, bool, str, str, str, int, int, str, str, int]]:
    """(name, kind, host, epoch, phase, subscriptions, target, is_volatile, group, exit_reason, parent,
    parent_position, version, problem, identity, life)"""

def read_migration(op: Op, /) -> tuple[str, int, int]:
    """(host, epoch, pause_ns)"""

def read_daemon_stats(op: Op, /) -> tuple[int, int, int, int, int, int, int, int, int, int, int, int, int, int, int, str]:
    """(position, mailbox, mailbox_bytes, processed, failed, refused, busy_ns, outputs, outputs_pending,
    outputs_dropped, timers, log_bytes, checkpoint_position, state_bytes, quarantined, snapshot_error)"""

def read_saved_snapshot(op: Op, /) -> tuple[bytes, int, int]:
    """(id, position, size)"""

def read_snapshot_blob(op: Op, /) -> tuple[str, int, int]:
    """(digest, position, size)"""

def read_quarantined_event_list(op: Op, /) -> list[tuple[int, int, int, str, str, bytes, int, int, str, str]]:
    """(id, position, event, source, channel, data, time_ns, attempts, reason, target)"""

def read_causal_link_list(op: Op, /) -> list[tuple[str, int, int, str, str, str, str]]:
    """(daemon, position, index, target, hash, previous, parent)"""

def read_signed_link_list(op: Op, /) -> list[tuple[str, int, int, str, str, str, str, str, str, str, int, str, int]]:
    """(daemon, position, index, target, hash, previous, parent, identity, store, host, epoch,
    forked_from, forked_at)"""

def daemon_register(
    node: Node, kind: str, stream_restore: bool, version: int, names: list[str], event_timeout_ns: int, is_signed: bool, compatible: list[int], timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Makes this node a host of the daemon kind `kind`. Result: take_daemon_host."""

def daemon_host_next(
    daemon_host: DaemonHost, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Waits for work. Run the items of one instance one at a time, in order; instances are independent.
    An empty batch means that the handle is closed. Result: read_daemon_work_list."""

def daemon_host_answer(
    daemon_host: DaemonHost, work: int, answer: bytes, /
) -> int:
    """Completes a work item. Does not wait, and ignores a request that has ended."""

def daemon_host_fail(
    daemon_host: DaemonHost, work: int, message: str, /
) -> int:
    """Fails a work item. For an event, the caller gets REMOTE_ERROR with `message` and the daemon keeps
    running. Does not wait, and ignores a request that has ended."""

def daemon_host_emit(
    daemon_host: DaemonHost, work: int, effect: int, name: str, data: bytes, delay_ns: int, period_ns: int, /
) -> int:
    """Adds an effect to an event, before its answer. Effects take place once, however often the event is
    replayed, and not at all if it fails. An invalid effect fails the event. A negative delay counts as 0.
    Does not wait, and ignores a request that has ended."""

def daemon_host_write(
    daemon_host: DaemonHost, work: int, part: bytes, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Adds a part to a snapshot, whose answer is the last part. Wait for each part before the next."""

def daemon_host_read(
    daemon_host: DaemonHost, work: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Returns the next part of a streamed restore; empty at the end. Wait for each part before the next.
    Result: Op.reply."""

def daemon_spawn(
    node: Node, kind: str, name: str, on: str, is_volatile: bool, mailbox: int, reject_when_full: bool, restart_on_error: bool, attempts_max: int, checkpoint_interval_ns: int, snapshot: list[bytes], parent: str, tags: list[str], spread: str, where: str, wait: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Starts the daemon `name` on a host of `kind`. Result: read_daemon_info."""

def daemon_get(
    node: Node, name: str, life: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Looks up a daemon. Result: read_daemon_info."""

def daemon_list(
    node: Node, after: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists daemons by name. Pass an empty `after` for the first page, then the last name received; an
    empty page is the end. Result: read_daemon_info_list."""

def daemon_call(
    node: Node, name: str, event: bytes, replayer: str, headers: dict[str, str], headers_optional: bool, life: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Sends an event and waits for the reply. A node's events reach a daemon in order, and each
    acknowledged event is applied exactly once. Result: Op.reply."""

def daemon_send(
    node: Node, name: str, event: bytes, replayer: str, headers: dict[str, str], headers_optional: bool, life: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Sends an event. Completes when it is durable, without waiting for the reply."""

def daemon_subscribe(
    node: Node, name: str, pattern: str, life: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Delivers the messages of the channels that match `pattern` to a daemon, as events."""

def daemon_follow(
    node: Node, name: str, log_name: str, start: int, life: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Delivers each record of an event log to a daemon once, through crashes and migrations. A daemon
    that follows the log already keeps its position."""

def daemon_migrate(
    node: Node, name: str, to: str, life: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Moves a running daemon to another host. After a failed migration it keeps running where it was. By
    default it may take 10 minutes. Result: read_migration."""

def daemon_stop(
    node: Node, name: str, life: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Stops a daemon and deletes its state."""

def daemon_statistics(
    node: Node, name: str, life: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Asks a daemon's host for its statistics. Works while the daemon is busy. Result:
    read_daemon_stats."""

def daemon_snapshot(
    node: Node, name: str, life: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Stores a snapshot that includes every acknowledged event. Result: read_saved_snapshot."""

def daemon_snapshot_read(
    node: Node, id: bytes, offset: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Returns the part of a stored snapshot that begins at `offset`; empty at the end. Result:
    Op.reply."""

def daemon_snapshot_to_blob(
    node: Node, name: str, replicas: int, pin: str, ttl_ns: int, code: str, life: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Takes a snapshot that includes every acknowledged event, and puts the state as a blob. Result:
    read_snapshot_blob."""

def daemon_quarantined(
    node: Node, name: str, after: int, life: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists a page of a daemon's quarantined events with ids above `after`; empty at the end. Result:
    read_quarantined_event_list."""

def daemon_discard(
    node: Node, name: str, id: int, life: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Deletes a quarantined event."""

def daemon_retry(
    node: Node, name: str, id: int, life: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Takes an event or an output out of the quarantine, and delivers it again. An event that fails again
    gets a new id."""

def daemon_verify(
    node: Node, causes: list[bytes], data: list[bytes], timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Checks that daemons' outputs, in order of arrival, are unchanged and have no gaps or repetitions.
    Result: read_causal_link_list."""

def daemon_certificate(
    node: Node, name: str, life: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Returns a signed daemon's certificate, which names its hosts so far, its parent and its latest
    outputs. Result: Op.reply."""

def daemon_verify_history(
    node: Node, networks: list[str], certificates: list[bytes], causes: list[bytes], data: list[bytes], partial: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Checks signed daemons' outputs, in order of arrival, against their certificates and the ids of the
    `networks` in which they ran. It works on any node and uses no network. Result:
    read_signed_link_list."""

LOG_DURABILITY_UNSPECIFIED: int
LOG_DURABILITY_SYNCED: int
LOG_DURABILITY_INTERVAL: int
LOG_DURABILITY_MEMORY: int
LOG_FROM_OFFSET: int
LOG_FROM_FIRST: int
LOG_FROM_END: int
LOG_FROM_TIME: int
LOG_FROM_CURSOR: int

class LogReader:
    """A stream of a log's records."""

    def close(self) -> None: ...

def take_log_reader(op: Op, /) -> LogReader: ...

def read_log_appended(op: Op, /) -> tuple[int, int, int, int]:
    """(offset, records, duplicates, end)"""

def read_log_record_list(op: Op, /) -> list[tuple[int, int, bytes, int]]:
    """(offset, time_ns, data, log_id)"""

def read_log_info(op: Op, /) -> tuple[str, int, int, int, int, int, int, int, int, int, str, list[str], int]:
    """(name, first, end, bytes, replicas, durability, sync_interval_ns, age_max_ns, records_max,
    bytes_max, leader, nodes, id)"""

def read_log_info_list(op: Op, /) -> list[tuple[str, int, int, int, int, int, int, int, int, int, str, list[str], int]]:
    """(name, first, end, bytes, replicas, durability, sync_interval_ns, age_max_ns, records_max,
    bytes_max, leader, nodes, id)"""

def read_log_producer(op: Op, /) -> tuple[str, int]:
    """(name, sequence)"""

def read_log_cursor_list(op: Op, /) -> list[tuple[str, int]]:
    """(name, offset)"""

def event_log_append(
    node: Node, name: str, records: list[bytes], conditional: bool, expected_offset: int, producer: str, sequence: int, log_id: int, changed_resend: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Appends records at consecutive offsets, all or none. A node's appends to one log keep their order.
    Result: read_log_appended."""

def event_log_read(
    node: Node, name: str, from_: int, offset: int, time_ns: int, cursor: str, follow: bool, count_max: int, log_id: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Opens a reader. Unless it follows the log, it ends where the log ends now. Result:
    take_log_reader."""

def log_reader_next(
    log_reader: LogReader, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Waits for the next records. After COMPACTED, aspen_op_revision is the oldest offset that is kept.
    An empty batch is the end of the stream. Result: read_log_record_list."""

def event_log_configure(
    node: Node, name: str, replicas: int, durability: int, sync_interval_ns: int, age_max_ns: int, records_max: int, bytes_max: int, first_offset: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Creates a log, or changes the settings that are not 0. Result: read_log_info."""

def event_log_get(
    node: Node, name: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Reports a log's extent, settings and replicas. Result: read_log_info."""

def event_log_list(
    node: Node, after: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists the logs that the node may read, by name. Pass an empty `after` for the first page, then the
    last name received; an empty page is the end. Result: read_log_info_list."""

def event_log_trim(
    node: Node, name: str, before: int, log_id: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Removes the records below the offset `before`. Result: read_log_info."""

def event_log_delete(
    node: Node, name: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Deletes a log with its records, cursors, producers and checkpoints."""

def event_log_producer(
    node: Node, name: str, producer: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Reports the highest sequence number that a producer has stored. Result: read_log_producer."""

def event_log_cursor_save(
    node: Node, name: str, cursor: str, offset: int, log_id: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Saves a consumer's position: the offset of the next record to read. Without a `log_id`, an offset
    above 0 is for the log in which this node last began to read at the cursor."""

def event_log_cursors(
    node: Node, name: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists a log's cursors by name. Result: read_log_cursor_list."""

def event_log_cursor_delete(
    node: Node, name: str, cursor: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Deletes a cursor, if it exists."""

class DaemonExits:
    """A stream of one daemon's exits."""

    def close(self) -> None: ...

def take_daemon_exits(op: Op, /) -> DaemonExits: ...

def read_daemon_group(op: Op, /) -> tuple[str, str, int, str, int]:
    """(name, kind, size, failure, life)"""

def read_daemon_group_list(op: Op, /) -> list[tuple[str, str, int, str, int]]:
    """(name, kind, size, failure, life)"""

def read_daemon_member_list(op: Op, /) -> list[tuple[str, str, str, int, int, str, str]]:
    """(name, host, phase, position, exits, last_exit, job)"""

def read_daemon_exit_list(op: Op, /) -> list[tuple[str, str, str, int]]:
    """(name, reason, message, count)"""

def read_host_info_list(op: Op, /) -> list[tuple[str, str, int, str]]:
    """(id, state, daemons, problem)"""

def read_host_info(op: Op, /) -> tuple[str, str, int, str]:
    """(id, state, daemons, problem)"""

def read_rebalanced(op: Op, /) -> tuple[int, int]:
    """(daemons, moved)"""

def daemon_supervise(
    node: Node, name: str, children: list[str], kinds: list[str], strategy: str, restarts_max: int, period_ns: int, backoff_ns: int, backoff_max_ns: int, restarts: list[str], tags: list[str], spread: str, is_volatile: bool, where: list[str], settings: list[str], payloads: list[bytes], rights: list[str], timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Creates a supervisor, which starts the daemons NAME/CHILD in order and restarts them when they
    exit. A daemon's setting is shutdown_ns=N. A child with an empty kind and the setting strategy=NAME is
    a nested supervisor, which also takes restarts_max, period_ns, backoff_ns and backoff_max_ns; its
    children follow it, named CHILD/OTHER. A child whose first setting is job=json or job=bytes is a job,
    which also takes attempts_max and attempt_timeout_ns. Result: read_daemon_group."""

def daemon_supervisor_add(
    node: Node, name: str, children: list[str], kinds: list[str], restarts: list[str], tags: list[str], where: list[str], settings: list[str], life: int, payloads: list[bytes], rights: list[str], timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Adds children to a running supervisor, and waits until they run. CHILD/OTHER goes to the nested
    supervisor CHILD. Result: read_daemon_group."""

def daemon_supervisor_remove(
    node: Node, name: str, child: str, life: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Shuts a supervisor's child down and deletes it, with its state and its own children."""

def daemon_replica_group(
    node: Node, kind: str, name: str, size: int, tags: list[str], spread: str, is_volatile: bool, where: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Starts `size` daemons of `kind`, named NAME/0, NAME/1 and so on, and keeps them running and spread.
    Result: read_daemon_group."""

def daemon_fork_group(
    node: Node, parent: str, name: str, size: int, tags: list[str], spread: str, is_volatile: bool, where: str, parent_life: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Starts `size` daemons, named NAME/0, NAME/1 and so on, from one snapshot of the daemon `parent`.
    Result: read_daemon_group."""

def daemon_standby_group(
    node: Node, kind: str, name: str, size: int, tags: list[str], spread: str, is_volatile: bool, where: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Starts the daemon `name` with `size` - 1 warm copies. If its host fails, the most current one takes
    over. Result: read_daemon_group."""

def daemon_group_get(
    node: Node, name: str, life: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Looks up a supervisor or a group. Result: read_daemon_group."""

def daemon_group_list(
    node: Node, after: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists supervisors and groups by name. Pass an empty `after` for the first page, then the last name
    received; an empty page is the end. Result: read_daemon_group_list."""

def daemon_group_members(
    node: Node, name: str, life: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists the members of a supervisor or a group, in order. Result: read_daemon_member_list."""

def daemon_group_call(
    node: Node, name: str, event: bytes, key: bytes, headers: dict[str, str], headers_optional: bool, life: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Sends an event to one member and waits for the reply. Result: Op.reply."""

def daemon_group_send(
    node: Node, name: str, event: bytes, key: bytes, headers: dict[str, str], headers_optional: bool, life: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Sends an event to one member, without waiting for the reply."""

def daemon_group_resize(
    node: Node, name: str, size: int, life: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Resizes a replica or standby group. Shrinking deletes the last replicas and their state. Result:
    read_daemon_group."""

def daemon_group_resume(
    node: Node, name: str, life: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Makes a supervisor that gave up start its children again. The caller replaces a revoked author."""

def daemon_group_stop(
    node: Node, name: str, life: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Deletes a supervisor or a group, with its members and their state."""

def daemon_link(
    node: Node, name: str, other: str, trap: bool, life: int, other_life: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Links two daemons: when one exits for any reason but `normal`, so does the other. JOB_ID.job names
    a job."""

def daemon_unlink(
    node: Node, name: str, other: str, life: int, other_life: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Removes a link."""

def daemon_monitor(
    node: Node, name: str, other: str, life: int, other_life: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Gives the daemon `name` an event when the daemon `other` exits."""

def daemon_demonitor(
    node: Node, name: str, other: str, life: int, other_life: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Removes a monitor."""

def daemon_kill(
    node: Node, name: str, message: str, life: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Makes a daemon exit with the reason `killed`. Its state is kept."""

def daemon_resume(
    node: Node, name: str, life: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Starts a daemon that has exited, with its state. The caller replaces a revoked author."""

def daemon_exits_open(
    node: Node, name: str, life: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Monitors a daemon from this program. If it has exited, that exit comes first. Result:
    take_daemon_exits."""

def daemon_exits_next(
    daemon_exits: DaemonExits, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Waits for exits. The last one has the reason `stopped`. An empty batch is the end of the stream.
    Result: read_daemon_exit_list."""

def daemon_hand_over(
    node: Node, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Closes this node's registrations and waits until their daemons have moved. Keep answering work
    meanwhile."""

def host_list(
    node: Node, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists the live hosts of daemons and the cordoned nodes. Needs the permission `admin`. Result:
    read_host_info_list."""

def host_cordon(
    node: Node, id: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Keeps further daemons off a node, and pauses its drain. Needs the permission `admin`."""

def host_uncordon(
    node: Node, id: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Ends a cordon or a drain. Needs the permission `admin`."""

def host_drain(
    node: Node, id: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Cordons a node and makes it migrate its daemons of all stores, without waiting. Needs the
    permission `admin`. Result: read_host_info."""

def daemon_rebalance(
    node: Node, kind: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Migrates daemons of a kind, or with an empty one of all kinds, to hosts that have fewer. Result:
    read_rebalanced."""

def host_drain_wait(
    node: Node, id: str, daemons: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Waits until a draining node is drained or no longer has `daemons` daemons. Fails if none of them
    can move. Result: read_host_info."""

FOLD_STEP_RESTORE: int
FOLD_STEP_APPLY: int
FOLD_STEP_SNAPSHOT: int
MODEL_KIND_TASKS: int
MODEL_KIND_MEMORIES: int
MODEL_ACTION_CREATE: int
MODEL_ACTION_UPDATE: int
MODEL_ACTION_REMOVE: int
MODEL_MARK_ANY: int
MODEL_MARK_YES: int
MODEL_MARK_NO: int
MODEL_ORDER_CREATED: int
MODEL_ORDER_UPDATED: int
MODEL_ORDER_ID: int

class Fold:
    """A running fold or model."""

    def close(self) -> None: ...

def take_fold(op: Op, /) -> Fold: ...

class FoldWatch:
    """A stream of a fold's states."""

    def close(self) -> None: ...

def take_fold_watch(op: Op, /) -> FoldWatch: ...

class ModelWatch:
    """A snapshot of a model's matching items, and a stream of their changes."""

    def close(self) -> None: ...

def take_model_watch(op: Op, /) -> ModelWatch: ...

def read_fold_work_list(op: Op, /) -> list[tuple[int, int, int, int, bytes, int]]:
    """(id, kind, offset, time_ns, data, log_id)"""

def read_fold_info(op: Op, /) -> tuple[int, int, int, str, str, str]:
    """(position, checkpoint_position, skipped, skip_reason, failure, checkpoint_error)"""

def read_fold_state_list(op: Op, /) -> list[tuple[int, bytes]]:
    """(position, data)"""

def read_model_item(op: Op, /) -> tuple[str, str, list[str], str, bool, int, int, bool]:
    """(id, text, tags, source, marked, created_us, updated_us, removed)"""

def read_model_item_list(op: Op, /) -> list[tuple[str, str, list[str], str, bool, int, int, bool]]:
    """(id, text, tags, source, marked, created_us, updated_us, removed)"""

def read_model_count(op: Op, /) -> tuple[int]:
    """(count)"""

def fold_open(
    node: Node, name: str, checkpoint: str, checkpoint_interval_ns: int, start: int, skip_errors: bool, log_id: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Starts a fold of the log `name`, whose state the program holds. Result: take_fold."""

def fold_next(
    fold: Fold, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Waits for work. Run the items in order, and answer the last one. The next batch comes after that.
    An empty batch means that the handle is closed. Result: read_fold_work_list."""

def fold_answer(
    fold: Fold, work: int, answer: bytes, /
) -> int:
    """Completes a batch, if `work` is its last item. Does not wait, and ignores a request that has
    ended."""

def fold_fail(
    fold: Fold, work: int, message: str, /
) -> int:
    """Fails an item and ends its batch: the earlier items count as done, and the later ones must not be
    run. Does not wait, and ignores a request that has ended."""

def fold_wait(
    fold: Fold, position: int, local: bool, log_id: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Waits until the fold reaches a position. If it stops before that, this fails with the reason.
    Result: read_fold_info."""

def fold_get(
    fold: Fold, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Reports a fold's progress, also after it has failed. Result: read_fold_info."""

def fold_checkpoint(
    fold: Fold, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Saves a checkpoint that includes every record appended before the call. Result: read_fold_info."""

def fold_checkpoint_delete(
    node: Node, name: str, checkpoint: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Deletes a checkpoint of the log `name`, if it exists."""

def fold_watch_open(
    fold: Fold, position: int, local: bool, log_id: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Waits like aspen_fold_wait, and starts a watch. Result: take_fold_watch."""

def fold_watch_next(
    fold_watch: FoldWatch, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Returns the current state first, and then waits for one that differs from the last. An empty batch
    is the end of the stream. Result: read_fold_state_list."""

def model_open(
    node: Node, kind: int, name: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Starts a model of the log `name`. Of the calls on a fold, those that wait, report or checkpoint
    apply to it. Result: take_fold."""

def model_write(
    fold: Fold, action: int, id: str, has_text: bool, text: str, has_tags: bool, tags: list[str], has_source: bool, source: str, mark: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Appends an event and waits until it is folded. Returns the item, or for a removal the item as it
    was. Result: read_model_item."""

def model_query(
    fold: Fold, ids: list[str], contains: str, tags: list[str], any_tags: list[str], source: str, mark: int, created_since_us: int, created_before_us: int, updated_since_us: int, updated_before_us: int, order: int, reverse: bool, limit: int, position: int, local: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Returns the items that meet every condition that is not 0 or empty. Result:
    read_model_item_list."""

def model_query_count(
    fold: Fold, ids: list[str], contains: str, tags: list[str], any_tags: list[str], source: str, mark: int, created_since_us: int, created_before_us: int, updated_since_us: int, updated_before_us: int, order: int, reverse: bool, limit: int, position: int, local: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Counts the items that a query would return. Result: read_model_count."""

def model_watch_open(
    fold: Fold, ids: list[str], contains: str, tags: list[str], any_tags: list[str], source: str, mark: int, created_since_us: int, created_before_us: int, updated_since_us: int, updated_before_us: int, order: int, reverse: bool, limit: int, position: int, local: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Runs a query without a limit and, in the same step, starts to collect the changes of its result.
    Result: take_model_watch."""

def model_watch_snapshot(
    model_watch: ModelWatch, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Returns, once, the items that matched when the watch was opened. Result: read_model_item_list."""

def model_watch_next(
    model_watch: ModelWatch, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Waits for changes. An item that changed several times appears once, in its latest state. An empty
    batch is the end of the stream. Result: read_model_item_list."""

def model_export(
    fold: Fold, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Returns all items as JSON Lines. Result: Op.reply."""

def model_import(
    fold: Fold, lines: bytes, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Checks all lines of an export, and then adds or replaces their items in batches. Result:
    read_model_count."""

GROUP_CONDITION_ONLINE: int
GROUP_CONDITION_LEADER: int
GROUP_CONDITION_LEADER_CHANGED: int

def read_group_leader(op: Op, /) -> tuple[str, int]:
    """(id, term)"""

def group_query_local(
    node: Node, group: int, question: bytes, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Asks this node's state machine. It needs no quorum, and the answer may be stale. Result:
    Op.reply."""

def group_wait(
    node: Node, group: int, condition: int, known: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Waits until a condition holds, by default without a time limit. Result: read_group_leader."""

def read_activity_list(op: Op, /) -> list[tuple[int, int, str, str, str, str, int, int, str, int, str, str, str, str, int]]:
    """(id, parent, kind, name, object, store, age_ns, time_left_ns, awaits, task, caller, node, host,
    program, pid)"""

def inspect(
    node: Node, of: str, engine: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists the activities of nodes, the oldest first. A node answers its own ticket, those that it was
    made from, and tickets with the admin permission. Result: read_activity_list."""

JOBS_COMMAND_STEP: int
JOBS_COMMAND_SLEEP: int
JOBS_COMMAND_DEADLINE: int
JOBS_COMMAND_WAIT: int
JOBS_COMMAND_START: int
JOBS_COMMAND_JOIN: int
JOBS_COMMAND_CHILD: int
JOBS_COMMAND_CALL: int
JOBS_COMMAND_SEND: int
JOBS_COMMAND_DEFER: int
JOBS_COMMAND_VERSION: int
JOBS_COMMAND_SET: int
JOBS_COMMAND_CONTINUE_AS_NEW: int
JOBS_COMMAND_CLOSE_SIGNALS: int
JOBS_COMMAND_HANDLE: int
JOBS_COMMAND_CONDITION: int
JOBS_TIMING_TURN: int
JOBS_TIMING_STRAY: int
JOBS_TIMING_RACE: int
JOBS_CHANGE_WITHDRAW: int
JOBS_CHANGE_RESUME: int
JOBS_CHANGE_CANCEL: int
JOBS_CHANGE_REFUSE: int
JOBS_CHANGE_ABANDON: int
JOBS_CHANGE_PAUSE: int
JOBS_CHANGE_FAIL_BRANCH: int
JOBS_CHANGE_AWAIT_BRANCH: int
JOBS_TRY_RETURNED: int
JOBS_TRY_FAILED: int
JOBS_TRY_REJECTED: int
JOBS_ACTION_KIND_VALUE: int
JOBS_ACTION_KIND_ERROR: int
JOBS_ACTION_KIND_STEP_ERROR: int
JOBS_ACTION_KIND_SKIPPED: int
JOBS_ACTION_KIND_RAISE: int
JOBS_ACTION_KIND_RUN: int
JOBS_ACTION_KIND_STOP: int
JOBS_ACTION_KIND_COMPENSATE: int
JOBS_ACTION_KIND_LEAVE: int

class JobsWorker:
    """Receives jobs of one kind. After it is closed, the attempts already received can still be
    answered."""

    def close(self) -> None: ...

def take_jobs_worker(op: Op, /) -> JobsWorker: ...

def read_jobs_submitted_list(op: Op, /) -> list[tuple[str]]:
    """(id)"""

def read_jobs_value(op: Op, /) -> tuple[bytes, bool]:
    """(data, json)"""

def read_jobs_cancelled(op: Op, /) -> tuple[bool]:
    """(changed)"""

def read_jobs_event_list(op: Op, /) -> list[tuple[int, int, str, str, bytes, bool]]:
    """(time_ms, attempt, kind, name, data, json)"""

def read_jobs_wait_list(op: Op, /) -> list[tuple[str, str, int]]:
    """(kind, name, until_ms)"""

def read_jobs_published_list(op: Op, /) -> list[tuple[str, bytes, bool]]:
    """(name, data, json)"""

def read_jobs_changed(op: Op, /) -> tuple[bool]:
    """(changed)"""

def read_jobs_count(op: Op, /) -> tuple[int]:
    """(jobs)"""

def read_jobs_info(op: Op, /) -> tuple[str, str, str, int, list[str], int, int, int, int, str, str, str, int, int, int, int, bytes, bool, str, dict[str, str], str, list[str], list[str], list[str]]:
    """(id, kind, state, priority, tags, attempt, attempts_max, steps, percent, note, error, worker,
    submitted_ms, started_ms, finished_ms, tick_ms, payload, json, result_blob, headers, rights, allow,
    secrets, paths)"""

def read_jobs_info_list(op: Op, /) -> list[tuple[str, str, str, int, list[str], int, int, int, int, str, str, str, int, int, int, int, bytes, bool, str, dict[str, str], str, list[str], list[str], list[str]]]:
    """(id, kind, state, priority, tags, attempt, attempts_max, steps, percent, note, error, worker,
    submitted_ms, started_ms, finished_ms, tick_ms, payload, json, result_blob, headers, rights, allow,
    secrets, paths)"""

def read_jobs_failure_list(op: Op, /) -> list[tuple[int, int, str, str, str]]:
    """(attempt, time_ms, worker, error, trace)"""

def read_jobs_log_line_list(op: Op, /) -> list[tuple[int, int, int, str]]:
    """(number, time_ms, attempt, text)"""

def read_jobs_kind_info_list(op: Op, /) -> list[tuple[str, int, int, int, int, int, int, int, int, int, bool]]:
    """(name, blocked, delayed, ready, running, succeeded, failed, cancelled, workers, schedules,
    paused)"""

def read_jobs_schedule_info_list(op: Op, /) -> list[tuple[str, str, int, str, str, str, int, str, int]]:
    """(kind, name, every_ns, cron, time_zone, missed, next_ms, last_job, refused)"""

def read_jobs_tick_list(op: Op, /) -> list[tuple[int]]:
    """(time_ms)"""

def read_jobs_hook_info_list(op: Op, /) -> list[tuple[str, str, bool, bytes]]:
    """(kind, name, members, prefix)"""

def read_jobs_request_list(op: Op, /) -> list[tuple[int, bool, str, bytes, bool, int, bool, int, dict[str, str], bool, int, str, bool, bool, list[str], list[str], list[str], bool, bool]]:
    """(token, cancel, id, payload, json, attempt, compensating, tick_ms, headers, ordered, handler,
    defaults, strict, confined, allow, secrets, paths, names_release, inherited)"""

def read_jobs_ticket(op: Op, /) -> tuple[str]:
    """(text)"""

def read_jobs_step(op: Op, /) -> tuple[str, bool, bool, bytes, bool, bool]:
    """(key, stop, recorded, data, json, skipped)"""

def read_jobs_compensation(op: Op, /) -> tuple[str, bytes, bool]:
    """(key, data, json)"""

def read_jobs_action_list(op: Op, /) -> list[tuple[int, int, bytes, bool, str, str, int, int, bool, int, int]]:
    """(kind, command, data, json, text, key, number, attempt, alone, status, time_ms)"""

def jobs_submit(
    node: Node, kind: str, payloads: list[bytes], json: bool, priority: int, tags: list[str], attempts_max: int, backoff_ns: int, attempt_timeout_ns: int, retention_ns: int, delay_ns: int, dedup_id: str, after: list[str], headers: dict[str, str], headers_optional: bool, active_id: str, signal_name: str, signal_value: bytes, signal_json: bool, allow: list[str], secrets: list[str], paths: list[str], confined: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Submits one job per payload, all or none. Completes when they are durable. Result:
    read_jobs_submitted_list."""

def jobs_result(
    node: Node, id: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Waits for a job to end. A failed job gives REMOTE_ERROR, and a cancelled one CANCELLED. Result:
    read_jobs_value."""

def jobs_cancel(
    node: Node, id: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Cancels a job, and asks a running attempt to stop. A workflow first compensates its steps. Result:
    read_jobs_cancelled."""

def jobs_terminate(
    node: Node, id: str, reason: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Ends a job as cancelled, at once and without a worker. A workflow does not compensate its steps,
    and its children are cancelled. The job cannot be retried. Result: read_jobs_cancelled."""

def jobs_retry(
    node: Node, id: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Makes a failed or cancelled job ready again, under the same id and with all its attempts. A
    workflow keeps its recorded steps, and a paused one tries the code again. Any other job, and a
    workflow that was compensated, gives INVALID_ARGUMENT."""

def jobs_signal(
    node: Node, id: str, name: str, value: bytes, json: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Sends a workflow a value of up to 64 KiB, which is kept until it waits for `name`. Completes when
    that is durable."""

def jobs_send_request(
    node: Node, id: str, name: str, value: bytes, json: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Sends a signal, and waits for its handler's result of up to 64 KiB. A refusal gives REMOTE_ERROR,
    and the job's end without a result CANCELLED. After a timeout, the handler may still run. It needs
    cluster version 7. Result: read_jobs_value."""

def jobs_history(
    node: Node, id: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Reads the steps, signals, sleeps, children and attempts of a job's current run, oldest first.
    Result: read_jobs_event_list."""

def jobs_waits(
    node: Node, id: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists up to 64 things that a workflow waits for. It is empty for any other job. Result:
    read_jobs_wait_list."""

def jobs_values(
    node: Node, id: str, name: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Reads the value `name` that a workflow has published, if there is one. An empty `name` means all.
    Result: read_jobs_published_list."""

def jobs_lookup(
    node: Node, kind: str, dedup_id: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Finds the retained job of a kind that was submitted with `dedup_id`. The list has one job or none.
    Result: read_jobs_submitted_list."""

def jobs_pause(
    node: Node, kind: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Stops handing a kind's jobs to workers. Running jobs finish, and new ones are accepted. Result:
    read_jobs_changed."""

def jobs_resume(
    node: Node, kind: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Ends a kind's pause. Result: read_jobs_changed."""

def jobs_purge(
    node: Node, kind: str, state: str, before_ms: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Deletes a kind's finished jobs with their logs, and unpins their results' blobs. It takes several
    writes, and by default up to 10 minutes; repeat it after a timeout. Result: read_jobs_count."""

def jobs_get(
    node: Node, id: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Reports a job's state and payload. Result: read_jobs_info."""

def jobs_list(
    node: Node, kind: str, state: str, after: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists jobs by kind and number. An empty `kind` or `state` means all. `after` is an id. Pass an
    empty `after` for the first page, then the last name received; an empty page is the end. Result:
    read_jobs_info_list."""

def jobs_find(
    node: Node, kind: str, state: str, after: str, limit: int, since_ms: int, before_ms: int, order: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Like aspen_jobs_list, with a limit, a span of time and an order. Pass an empty `after` for the
    first page, then the last name received; an empty page is the end. Result: read_jobs_info_list."""

def jobs_failures(
    node: Node, id: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Reads the failures of a job's last 20 attempts, oldest first. They are kept from cluster version 4
    on. Result: read_jobs_failure_list."""

def jobs_logs(
    node: Node, id: str, after: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Reads the lines of a job's log whose number is above `after`. Result: read_jobs_log_line_list."""

def jobs_kinds(
    node: Node, after: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists the kinds of jobs by name. Pass an empty `after` for the first page, then the last name
    received; an empty page is the end. Result: read_jobs_kind_info_list."""

def jobs_schedule_set(
    node: Node, kind: str, name: str, payload: bytes, json: bool, priority: int, tags: list[str], attempts_max: int, backoff_ns: int, attempt_timeout_ns: int, retention_ns: int, every_ns: int, cron: str, time_zone: str, missed: str, overlap: str, allow: list[str], secrets: list[str], paths: list[str], confined: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Creates or replaces a schedule. If its times are unchanged, so is its next tick."""

def jobs_schedule_remove(
    node: Node, kind: str, name: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Removes a schedule. Its jobs stay."""

def jobs_schedules(
    node: Node, after_kind: str, after_name: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists the schedules after the given one, by kind and name. An empty page is the end. Result:
    read_jobs_schedule_info_list."""

def jobs_cron_ticks(
    node: Node, cron: str, time_zone: str, after_ms: int, ticks_max: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Computes the first `ticks_max` ticks after a time; 0 means now. Result: read_jobs_tick_list."""

def jobs_hook_set(
    node: Node, kind: str, name: str, prefix: bytes, members: bool, priority: int, tags: list[str], attempts_max: int, backoff_ns: int, attempt_timeout_ns: int, retention_ns: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Creates or replaces a hook, which submits a job for each change of a key with the prefix, or of the
    store's members. Needs the permission admin."""

def jobs_hook_remove(
    node: Node, kind: str, name: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Removes a hook. Its jobs stay."""

def jobs_hooks(
    node: Node, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists all hooks by kind and name. Result: read_jobs_hook_info_list."""

def jobs_work(
    node: Node, kind: str, concurrency: int, lease_ns: int, tags: list[str], workflow: bool, strict: bool, turns: bool, replay_always: bool, lenient: bool, replay_checks: str, defaults: str, retry_for_ns: int, failed_retention_ns: int, on_error: str, step_policy: str, step_attempts_max: int, step_backoff_ns: int, step_timeout_ns: int, step_cancel_grace_ns: int, confines: bool, allow: list[str], requires_rights: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Starts a worker for a kind. Result: take_jobs_worker."""

def jobs_worker_next(
    jobs_worker: JobsWorker, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Waits for requests, also through outages. Once closed, waits until all answers are recorded. An
    empty batch means that the handle is closed. Result: read_jobs_request_list."""

def jobs_worker_succeed(
    jobs_worker: JobsWorker, token: int, result: bytes, json: bool, /
) -> int:
    """Answers an attempt with the job's result. One above 64 KiB is stored as a blob. Does not wait, and
    ignores a request that has ended."""

def jobs_worker_fail(
    jobs_worker: JobsWorker, token: int, message: str, permanent: bool, /
) -> int:
    """Answers an attempt with an error. A permanent one prevents further attempts. Does not wait, and
    ignores a request that has ended."""

def jobs_worker_fail_traced(
    jobs_worker: JobsWorker, token: int, message: str, trace: str, logged: bool, permanent: bool, /
) -> int:
    """Like aspen_jobs_worker_fail, with a stack trace, of which the first and the last 8 KiB are kept.
    Unless `logged` says that the job's log has it already, it is added there too. Does not wait, and
    ignores a request that has ended."""

def jobs_worker_release(
    jobs_worker: JobsWorker, token: int, /
) -> int:
    """Answers an attempt by handing its job back, for a handler that a shutdown interrupted. The attempt
    does not count. Does not wait, and ignores a request that has ended."""

def jobs_worker_ticket(
    jobs_worker: JobsWorker, token: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Makes a ticket with the permissions of a confined job. It ends with the attempt, and expires after
    2 minutes, so call this again every minute. The node's own ticket needs `invite`. Result:
    read_jobs_ticket."""

def jobs_worker_drain(
    jobs_worker: JobsWorker, grace_ns: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Closes the worker, and waits up to `grace_ns` for the answers of its attempts. Then it hands the
    remaining jobs back, without counting their attempts, asks those attempts to stop, and completes with
    their number. It may be called again with a shorter grace period. UNAVAILABLE means that the cluster
    has not recorded the attempts' ends within 5 s. Result: read_jobs_count."""

def jobs_worker_progress(
    jobs_worker: JobsWorker, token: int, percent: int, note: str, /
) -> int:
    """Reports an attempt's progress, from 0 to 100. Does not wait, and ignores a request that has
    ended."""

def jobs_worker_log(
    jobs_worker: JobsWorker, token: int, text: str, /
) -> int:
    """Appends lines to the job's log. Does not wait, and ignores a request that has ended."""

def jobs_worker_step(
    jobs_worker: JobsWorker, token: int, name: str, compensable: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Begins a workflow's step. A compensable one must be compensated if the workflow fails. Result:
    read_jobs_step."""

def jobs_worker_compensate(
    jobs_worker: JobsWorker, token: int, key: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Begins the compensation of the step `key` as a step. aspen_jobs_worker_unwind also chooses and
    records it. Result: read_jobs_step."""

def jobs_worker_record(
    jobs_worker: JobsWorker, token: int, key: str, value: bytes, json: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Records a step that has run. Completes when that is durable."""

def jobs_worker_sleep(
    jobs_worker: JobsWorker, token: int, duration_ns: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """A step that ends the attempt, and starts another after the duration. There it is `recorded`.
    Result: read_jobs_step."""

def jobs_worker_wait(
    jobs_worker: JobsWorker, token: int, name: str, duration_ns: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """A step whose value is the next signal `name`. Without one it ends the attempt, like a sleep. It
    gives DEADLINE_EXCEEDED, also in replays, if none arrives within `duration_ns`; 0: no limit. Result:
    read_jobs_step."""

def jobs_worker_start(
    jobs_worker: JobsWorker, token: int, kind: str, payload: bytes, json: bool, priority: int, tags: list[str], attempts_max: int, backoff_ns: int, attempt_timeout_ns: int, retention_ns: int, allow: list[str], secrets: list[str], paths: list[str], confined: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """A step that submits a child job once, and whose value is the child's id. A child that has not ended
    when the workflow ends is cancelled. Result: read_jobs_step."""

def jobs_worker_join(
    jobs_worker: JobsWorker, token: int, id: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """A step whose value is the result of the child `id`. Until then it ends the attempt, like a sleep. A
    child that failed or was cancelled gives REMOTE_ERROR. Result: read_jobs_step."""

def jobs_worker_version(
    jobs_worker: JobsWorker, token: int, name: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Sets `recorded` if the run takes the new side of the change `name`: unless it passed this point
    before. Result: read_jobs_step."""

def jobs_worker_continue_as_new(
    jobs_worker: JobsWorker, token: int, payload: bytes, json: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Ends the attempt, and starts the workflow again under its id with this payload and no steps. Its
    children and unreceived signals stay. Result: read_jobs_step."""

def jobs_worker_result(
    jobs_worker: JobsWorker, token: int, id: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Like aspen_jobs_result, for an attempt that waits. It gives LIMIT_EXCEEDED if only this worker can
    run the job, and all its attempts wait for jobs of its kind. Result: read_jobs_value."""

def jobs_worker_renamed(
    jobs_worker: JobsWorker, token: int, former: str, name: str, /
) -> int:
    """Lets the attempt's later steps `name` use the records of the steps `former`. Does not wait, and
    ignores a request that has ended."""

def jobs_worker_unwind(
    jobs_worker: JobsWorker, token: int, compensated: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Asks for the next compensation. Call it with an empty `compensated` when the workflow's function
    has ended in any way, and again with the key of each compensation that succeeds, which records it. If
    one fails, fail the attempt. After the last one the engine answers a compensating attempt itself, so
    the function's outcome is ignored. Result: read_jobs_compensation."""

def jobs_worker_issue(
    jobs_worker: JobsWorker, token: int, command: int, kind: int, name: str, target: str, id: str, data: bytes, json: bool, duration_ns: int, compensable: bool, concurrent: bool, timing: int, branch: int, place: str, /
) -> int:
    """Issues a command of a workflow whose worker has the option `turns`. Number the attempt's commands
    from 1. A bad command gets an error as its outcome, or fails the attempt if it has none. `compensable`
    says that a step or a child has a compensation. `concurrent` says that the command may race others; a
    run of an earlier release then becomes ordered. `branch` is a number that the issuing task has in
    every replay, or 0. `place` is the file and line, for errors. A `duration_ns` other than 0 limits each
    try of a step, and the wait for a child or a call. Does not wait, and ignores a request that has
    ended."""

def jobs_worker_configure(
    jobs_worker: JobsWorker, token: int, command: int, priority: int, tags: list[str], attempts_max: int, backoff_ns: int, attempt_timeout_ns: int, retention_ns: int, /
) -> int:
    """Gives options to the command that is issued next under this number. A child takes all of them. A
    step takes `attempts_max`, `backoff_ns` and `attempt_timeout_ns` as its policy, and then its last
    failure is recorded. Does not wait, and ignores a request that has ended."""

def jobs_worker_confine(
    jobs_worker: JobsWorker, token: int, command: int, allow: list[str], secrets: list[str], paths: list[str], /
) -> int:
    """States the rights of the child that is issued next under this number, as the options of
    aspen_jobs_submit do. Call it after aspen_jobs_worker_configure. It needs cluster version 7. Does not
    wait, and ignores a request that has ended."""

def jobs_worker_cancel_grace(
    jobs_worker: JobsWorker, token: int, command: int, grace_ns: int, /
) -> int:
    """Says for how long the step that is issued next under this number may go on after the job is
    cancelled. More than 3650 days means no limit. Does not wait, and ignores a request that has ended."""

def jobs_worker_change(
    jobs_worker: JobsWorker, token: int, command: int, change: int, reason: str, /
) -> int:
    """Withdraws, resumes or cancels a command, refuses a signal, reports a branch, or pauses the run.
    Does not wait, and ignores a request that has ended."""

def jobs_worker_complete(
    jobs_worker: JobsWorker, token: int, command: int, number: int, end: int, data: bytes, json: bool, text: str, /
) -> int:
    """Ends the try `number` of a step. Any thread may call it. The function sees the outcome only in a
    later action. Does not wait, and ignores a request that has ended."""

def jobs_worker_reply(
    jobs_worker: JobsWorker, token: int, command: int, end: int, cause: int, data: bytes, json: bool, text: str, /
) -> int:
    """Says that the handler has ended which got the value of the `handle` command. If it `returned`,
    `data` is a request's result. If it `rejected` the signal, `text` says why. If it `failed` with the
    error `text`, the run pauses. A request is refused instead if `cause` is a command whose error the
    handler did not catch. Does not wait, and ignores a request that has ended."""

def jobs_worker_end(
    jobs_worker: JobsWorker, token: int, failed: bool, cause: int, /
) -> int:
    """Says that the workflow's function, or the current compensation, has returned or `failed`. `cause`
    is the command whose error it did not catch, or whose value it could not decode. It is UINT32_MAX for
    a payload that it could not decode, and otherwise 0. Go on calling aspen_jobs_worker_turn until the
    action is `leave`. Does not wait, and ignores a request that has ended."""

def jobs_worker_turn(
    jobs_worker: JobsWorker, token: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Says that all branches of a workflow are blocked, and waits for what to do. Only the last action
    can be an outcome, `compensate` or `leave`. Perform the actions, let the function run until it is
    blocked, and call it again. The list is empty if the function has gone on meanwhile. One call at a
    time per attempt. Result: read_jobs_action_list."""

class Held:
    """A lock, permits of a semaphore, or a leadership. Closing it releases it in the background."""

    def close(self) -> None: ...

def take_held(op: Op, /) -> Held: ...

class LeaderWatch:
    """A stream of an election's leaders."""

    def close(self) -> None: ...

def take_leader_watch(op: Op, /) -> LeaderWatch: ...

class Barrier:
    """One party of a barrier. If its node ends while it is open, the barrier breaks."""

    def close(self) -> None: ...

def take_barrier(op: Op, /) -> Barrier: ...

def read_held_state(op: Op, /) -> tuple[str, int, bool]:
    """(name, token, lost)"""

def read_lock_claim_list(op: Op, /) -> list[tuple[str, str, bool, bool, int, int, int, str, str, str, int, int, int]]:
    """(name, kind, waiting, shared, permits, token, since_ms, node, host, program, pid, holders,
    waiters)"""

def read_leader(op: Op, /) -> tuple[bytes, int]:
    """(value, token)"""

def read_leader_list(op: Op, /) -> list[tuple[bytes, int]]:
    """(value, token)"""

def read_barrier_round(op: Op, /) -> tuple[int]:
    """(number)"""

def lock_acquire(
    node: Node, names: list[str], ttl_ns: int, no_wait: bool, shared: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Acquires all of the named locks, or none. Locks are not reentrant. Result: take_held."""

def semaphore_acquire(
    node: Node, name: str, permits: int, count: int, ttl_ns: int, no_wait: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Acquires `count` of a semaphore's `permits`. Result: take_held."""

def election_campaign(
    node: Node, name: str, value: bytes, ttl_ns: int, no_wait: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Waits to become the leader, and publishes `value`. Release the result to resign. Result:
    take_held."""

def held_info(
    held: Held, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Returns the fencing token, without asking the cluster. Result: read_held_state."""

def held_wait_lost(
    held: Held, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Waits until it is lost or released. Result: read_held_state."""

def held_release(
    held: Held, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Releases it, even if the call times out. FENCED means that it was lost before. May be repeated."""

def lock_list(
    node: Node, prefix: str, after: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists the holders and then the waiters of each name that starts with `prefix` and that the ticket
    allows. Pass an empty `after` for the first page, then the last name received; an empty page is the
    end. Result: read_lock_claim_list."""

def election_leader(
    node: Node, name: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Reads the current leader. Result: read_leader."""

def election_observe(
    node: Node, name: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Starts watching an election. Result: take_leader_watch."""

def leader_watch_next(
    leader_watch: LeaderWatch, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Delivers the current leader, if there is one, and then each new one. A slow reader skips older
    ones. An empty batch is the end of the stream. Result: read_leader_list."""

def barrier_join(
    node: Node, name: str, parties: int, ttl_ns: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Becomes a party of a barrier. Result: take_barrier."""

def barrier_wait(
    barrier: Barrier, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Waits until all parties wait. A party that dies or stops waiting breaks the round; the next wait
    starts a new one. Result: read_barrier_round."""

PEER_STATE_ALIVE: int
PEER_STATE_SUSPECT: int
PEER_STATE_FAILED: int
PEER_STATE_LEFT: int

class MeshWatch:
    """A stream of changes to peers."""

    def close(self) -> None: ...

def take_mesh_watch(op: Op, /) -> MeshWatch: ...

class ConnectionWatch:
    """A stream of this node's losses of the cluster, and its reconnections."""

    def close(self) -> None: ...

def take_connection_watch(op: Op, /) -> ConnectionWatch: ...

def read_peer_list(op: Op, /) -> list[tuple[str, int, list[str], list[str], str, int, str, str, int, str]]:
    """(id, state, addresses, tags, capabilities, round_trip_ns, host, program, pid, path)"""

def read_peer_verdict_list(op: Op, /) -> list[tuple[str, bool, str]]:
    """(id, matches, reason)"""

def read_connection_event_list(op: Op, /) -> list[tuple[bool, str]]:
    """(connected, reason)"""

def mesh_peers(
    node: Node, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists the known peers in every state, including this node. Result: read_peer_list."""

def mesh_find(
    node: Node, tags: list[str], where: str, tenant: str, region: str, ranked: bool, limit: int, cached: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists the live peers, including this node, that have all of `tags` and meet the options. Result:
    read_peer_list."""

def mesh_explain(
    node: Node, tags: list[str], where: str, tenant: str, region: str, ranked: bool, limit: int, cached: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Says for each known peer whether it has `tags` and meets the options, and if not, why. Result:
    read_peer_verdict_list."""

def mesh_set_capabilities(
    node: Node, change: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Merges NAME=VALUE or a JSON object into this node's capabilities; null removes one. Waits for the
    rate limit."""

def mesh_watch_open(
    node: Node, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Starts watching for changes to peers' states, addresses, tags and capabilities. Result:
    take_mesh_watch."""

def mesh_watch_next(
    mesh_watch: MeshWatch, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Waits for peers that changed. A reader that is behind gets only the latest state of each. An empty
    batch is the end of the stream. Result: read_peer_list."""

def connection_watch_open(
    node: Node, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Starts watching this node's connection to the cluster. The node reconnects by itself. Result:
    take_connection_watch."""

def connection_watch_next(
    connection_watch: ConnectionWatch, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Waits for events. They alternate, starting with a loss, which may have begun before the watch. An
    empty batch is the end of the stream. Result: read_connection_event_list."""

def sign(
    node: Node, purpose: str, data: bytes, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Signs up to 4 MiB with this node's key, and gives the 64 bytes that `aspen_verify_signature`
    checks. `purpose` is a name such as myapp/release/1; the signature is valid for no other. It uses no
    network. Result: Op.reply."""

HEALTH_STATE_HEALTHY: int
HEALTH_STATE_DEGRADED: int
HEALTH_STATE_UNHEALTHY: int
VERDICT_OK: int
VERDICT_WARNING: int
VERDICT_FAILURE: int

def read_health(op: Op, /) -> tuple[int, list[str]]:
    """(state, problems)"""

def read_finding_list(op: Op, /) -> list[tuple[str, int, str, str, str]]:
    """(check, verdict, node, detail, remedy)"""

def read_metric_sample_list(op: Op, /) -> list[tuple[str, str, str, str, int]]:
    """(node, name, label, label_value, value)"""

def health_check(
    node: Node, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Asks every member to confirm the quorum. An unreachable member is a result, not an error. Result:
    read_health."""

def health_ready(
    node: Node, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Fails with the cause unless this node can use the store now. A member waits for no other member's
    report."""

def health_diagnose(
    node: Node, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Checks the quorum, reachability, MTU, clock skew, sync latency, free space, versions, tickets,
    daemons, jobs and dead letters. Result: read_finding_list."""

def metrics_text(
    node: Node, of: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Returns metrics in Prometheus's text format. Other nodes name their channels, services, queues and
    daemons only to a ticket with the admin permission. Result: Op.reply."""

def metrics_samples(
    node: Node, of: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Returns the same metrics as records. Result: read_metric_sample_list."""

def read_number(op: Op, /) -> tuple[int]:
    """(value)"""

def read_rate_decision(op: Op, /) -> tuple[bool, int]:
    """(allowed, retry_after_ns)"""

def counter_add(
    node: Node, name: str, delta: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Adds to a counter, which starts at 0, and returns the new value. Result: read_number."""

def counter_set(
    node: Node, name: str, value: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Sets a counter. Result: read_number."""

def counter_get(
    node: Node, name: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Reads a counter. Result: read_number."""

def counter_delete(
    node: Node, name: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Deletes a counter, which frees its name."""

def sequence_next(
    node: Node, name: str, block: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Returns a unique number, from 1. A node's numbers rise; the rest of its block is lost when it
    closes. Result: read_number."""

def sequence_reserve(
    node: Node, name: str, count: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Reserves `count` consecutive numbers and returns the first. Result: read_number."""

def rate_limiter_acquire(
    node: Node, name: str, interval_ns: int, count: int, burst: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Waits for `count` tokens of a bucket that gains one every `interval_ns`. Fails at once if they
    would be too late."""

def rate_limiter_try(
    node: Node, name: str, interval_ns: int, count: int, burst: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Takes `count` tokens if the bucket has them now. Result: read_rate_decision."""

def read_placement_list(op: Op, /) -> list[tuple[str, int, list[str], str, list[str], list[str], list[str], str, int, int]]:
    """(name, replicas, nodes, leader, adding, removing, pinned_nodes, pinned_leader, bytes, lag)"""

def placement_list(
    node: Node, kind: str, after: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists the stores or logs that the node may use, by name, with their nodes, leaders, moves and pins.
    Pass an empty `after` for the first page, then the last name received; an empty page is the end.
    Result: read_placement_list."""

def placement_move(
    node: Node, kind: str, name: str, to: list[str], leader: str, unpin: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Pins the replicas or the leader of a store or a log to members, or removes its pins. It returns
    when the pins are stored, and the moves follow. It needs the admin permission, and is audited."""

class PluginStream:
    """A reply that comes in parts. Closing it cancels the call."""

    def close(self) -> None: ...

def take_plugin_stream(op: Op, /) -> PluginStream: ...

def read_plugin_info(op: Op, /) -> tuple[str, str, str, str, list[str]]:
    """(name, version, summary, path, methods)"""

def read_plugin_body(op: Op, /) -> tuple[bytes, bool]:
    """(data, json)"""

def read_plugin_body_list(op: Op, /) -> list[tuple[bytes, bool]]:
    """(data, json)"""

def plugin_load(
    node: Node, name: str, settings: dict[str, str], version: str, path: str, alias: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Finds aspen-NAME.so in the directories of ASPEN_PLUGIN_PATH or else beside libaspen, and starts it.
    It runs until it is unloaded or the node closes. Loading it again with the same options changes
    nothing. Result: read_plugin_info."""

def plugin_unload(
    node: Node, name: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Cancels a plug-in's calls, waits for them and stops it. It is unloaded even if its stop fails."""

def plugin_call(
    node: Node, target: str, request: bytes, json: bool, load: bool, duration_max_ns: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Calls a plug-in's method and waits for its reply. The timeout and a cancellation reach the method.
    Result: read_plugin_body."""

def plugin_call_stream(
    node: Node, target: str, request: bytes, json: bool, load: bool, duration_max_ns: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Calls a plug-in's method that replies in parts. Any other method gives one part at most. Result:
    take_plugin_stream."""

def plugin_stream_next(
    plugin_stream: PluginStream, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Waits for parts of the reply. A failure of the method is reported after the parts sent before it.
    An empty batch is the end of the stream. Result: read_plugin_body_list."""

NACK_ACTION_RETRY: int
NACK_ACTION_REJECT: int
NACK_ACTION_RELEASE: int

class Worker:
    """Takes items with bounded concurrency. After it is closed, the items already received can still be
    answered."""

    def close(self) -> None: ...

def take_worker(op: Op, /) -> Worker: ...

def read_queue_change(op: Op, /) -> tuple[int, int]:
    """(first_id, items)"""

def read_queue_item_list(op: Op, /) -> list[tuple[int, bytes, str, int, int, str, str, dict[str, str], str, int]]:
    """(id, data, key, attempt, token, receipt, reason, headers, state, handler)"""

def read_queue_info(op: Op, /) -> tuple[str, int, int, int, int, int, int, int, int, int, int, int]:
    """(name, ready, delayed, blocked, in_flight, dead, bytes, takers, put, acked, attempts_max,
    items_max)"""

def read_queue_info_list(op: Op, /) -> list[tuple[str, int, int, int, int, int, int, int, int, int, int, int]]:
    """(name, ready, delayed, blocked, in_flight, dead, bytes, takers, put, acked, attempts_max,
    items_max)"""

def queue_put(
    node: Node, name: str, payloads: list[bytes], delay_ns: int, key: str, dedup_id: str, attempts_max: int, items_max: int, backoff_ns: int, dedup_window_ns: int, headers: dict[str, str], headers_optional: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Appends items, all or none. Completes when they are durable. A node's puts keep their order.
    Result: read_queue_change."""

def queue_take(
    node: Node, name: str, count_max: int, visibility_ns: int, attempts_max: int, items_max: int, backoff_ns: int, dedup_window_ns: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Waits for at least one item. The node holds each until its ack or nack, or until the node ends.
    Result: read_queue_item_list."""

def queue_try_take(
    node: Node, name: str, count_max: int, visibility_ns: int, attempts_max: int, items_max: int, backoff_ns: int, dedup_window_ns: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Takes the items that are ready, which may be none. Result: read_queue_item_list."""

def queue_ack(
    node: Node, name: str, receipts: list[str], timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Removes delivered items, all or none. After a timeout or a cancellation the node keeps trying."""

def queue_nack(
    node: Node, name: str, receipts: list[str], action: int, reason: str, delay_ns: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Returns delivered items, all or none. After a timeout or a cancellation the node keeps trying."""

def queue_peek(
    node: Node, name: str, after: int, count_max: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists the items with ids above `after`, without taking them. It stops once it has 16 MiB of data.
    Result: read_queue_item_list."""

def queue_dead_letters(
    node: Node, name: str, after: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists dead letters by id. Pass 0 for the first page, then the last id received; an empty page is
    the end. Result: read_queue_item_list."""

def queue_redrive(
    node: Node, name: str, id: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Appends the dead letter `id`, or with 0 all of them, to the queue again, with no attempts counted.
    Result: read_queue_change."""

def queue_discard(
    node: Node, name: str, id: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Deletes the dead letter `id`, or with 0 all of them. Result: read_queue_change."""

def queue_delete(
    node: Node, name: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Deletes a queue with its items and settings."""

def queue_get(
    node: Node, name: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Reports a queue's counts, which are 0 if it does not exist. Result: read_queue_info."""

def queue_list(
    node: Node, after: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists queues by name. Pass an empty `after` for the first page, then the last name received; an
    empty page is the end. Result: read_queue_info_list."""

def queue_work(
    node: Node, name: str, count_max: int, visibility_ns: int, attempts_max: int, items_max: int, backoff_ns: int, dedup_window_ns: int, attempt_timeout_ns: int, retry_for_ns: int, dead_keys: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Starts a worker on a queue. Result: take_worker."""

def worker_next(
    worker: Worker, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Waits for a free slot and for items, also through outages. Once closed, waits until all items are
    answered. An empty batch means that the handle is closed. Result: read_queue_item_list."""

def worker_drain(
    worker: Worker, grace_ns: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Closes the worker and waits for its items to be answered. Returns the rest to the queue with no
    attempt used, also if it is cancelled, and reports their number. Closing the node returns them too.
    Result: read_queue_change."""

def worker_finish(
    worker: Worker, token: int, /
) -> int:
    """Acknowledges an item and frees its slot. Does not wait, and ignores a request that has ended."""

def worker_reject(
    worker: Worker, token: int, reason: str, /
) -> int:
    """Makes an item a dead letter without further attempts, and frees its slot. Does not wait, and
    ignores a request that has ended."""

def worker_fail(
    worker: Worker, token: int, reason: str, /
) -> int:
    """Returns an item for a retry and frees its slot. Does not wait, and ignores a request that has
    ended."""

class RegistryWatch:
    """A stream of a service's endpoints."""

    def close(self) -> None: ...

def take_registry_watch(op: Op, /) -> RegistryWatch: ...

def read_endpoint_list(op: Op, /) -> list[tuple[str, dict[str, str], bool, bool, str]]:
    """(address, metadata, healthy, removed, service)"""

def registry_register(
    node: Node, service: str, address: str, metadata: dict[str, str], unhealthy: bool, ttl_ns: int, probe: str, probe_interval_ns: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Adds or replaces an endpoint, and renews its lease until it is deregistered or the node closes."""

def registry_deregister(
    node: Node, service: str, address: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Removes an endpoint that this node registered."""

def registry_lookup(
    node: Node, service: str, include_unhealthy: bool, local: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists a service's healthy endpoints by address. Result: read_endpoint_list."""

def registry_watch_open(
    node: Node, service: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Starts a stream of a service's current endpoints, followed by every change. Result:
    take_registry_watch."""

def registry_lookup_prefix(
    node: Node, prefix: str, include_unhealthy: bool, local: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists the healthy endpoints of all services whose names start with `prefix`, by service and
    address. Result: read_endpoint_list."""

def registry_watch_prefix(
    node: Node, prefix: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Watches all services whose names start with `prefix`, including later ones. Current endpoints come
    first. Result: take_registry_watch."""

def registry_watch_next(
    registry_watch: RegistryWatch, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Waits for endpoints that were added, changed or removed. An empty batch is the end of the stream.
    Result: read_endpoint_list."""

PATH_KIND_DIRECT: int
PATH_KIND_RELAYED: int
PATH_KIND_LOCAL: int
PATH_KIND_TCP: int
NAT_CLASS_UNKNOWN: int
NAT_CLASS_OPEN: int
NAT_CLASS_CONE: int
NAT_CLASS_SYMMETRIC: int

def read_ping(op: Op, /) -> tuple[str, int, int, str, list[str]]:
    """(node, round_trip_ns, path, address, relays)"""

def read_nat_status(op: Op, /) -> tuple[int, bool, list[str], list[str], list[str], str, str, int, int, int, int, int, int]:
    """(nat, manual, local_addresses, observed_addresses, relays, port_mapping, mapped_address,
    relayed_connections, fallbacks, punch_attempts, punch_successes, forwarded_bytes, dropped_packets)"""

def mesh_ping(
    node: Node, peer: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Connects to a node if necessary, and measures one round trip. If it is unreachable, the error lists
    the paths tried. Result: read_ping."""

def mesh_nat(
    node: Node, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Asks peers where they see this node, and classifies its NAT. Waits at most a second for them.
    Result: read_nat_status."""

def health_report(
    node: Node, name: str, title: str, server: str, problem: str, remedy: str, expires_ms: int, serves: bool, succeeded_ms: int, period_ns: int, keeps_since_ms: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Stores the report on an object, if it has changed. That needs kv-write on `name`. With only
    kv-read, `serves` is all that takes effect."""

def health_retire(
    node: Node, name: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Deletes the report on an object, but none of its data. It needs kv-write on `name`, or admin."""

def read_restored(op: Op, /) -> tuple[int, int, int, list[str]]:
    """(time_ns, logs, blobs, omitted)"""

def store_restore(
    node: Node, name: str, backup: str, new_name: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Makes a named store from a backup, with its logs and the blobs that it pins or names by their
    digests. Result: read_restored."""

def event_log_restore(
    node: Node, name: str, backup: str, new_name: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Makes a log from a backup, with its cursors, the checkpoints of its folds and the blobs that it
    names by their digests. Result: read_restored."""

def read_revocation(op: Op, /) -> tuple[str, str, int]:
    """(id, by, time_unix_ms)"""

def read_revoked_member(op: Op, /) -> tuple[list[str], str]:
    """(revoked, warning)"""

def read_revocation_list(op: Op, /) -> list[tuple[str, str, int]]:
    """(id, by, time_unix_ms)"""

def read_belonging_list(op: Op, /) -> list[tuple[str, str, str]]:
    """(kind, name, fate)"""

def revoke(
    node: Node, target: str, keep_work: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Revokes a ticket, with all tickets and nodes made from it, or one node. `target` is a ticket, a
    ticket id or a node id. It may be repeated. Fails with INVALID_ARGUMENT if it would cut off a quorum
    or the caller. Result: read_revocation."""

def revoke_member(
    node: Node, member: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Removes a member and revokes it. Also revokes the ticket it joined with, unless another member or
    the caller depends on that. Result: read_revoked_member."""

def revocations(
    node: Node, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists the revoked tickets and nodes, oldest first. Result: read_revocation_list."""

def belongings(
    node: Node, target: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists what a ticket, or one made from it, has left in the cluster: at most 1,000 entries for jobs,
    and as many for daemons. `target` is a ticket or its id, revoked or not. Result:
    read_belonging_list."""

def wait_revoked(
    node: Node, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Waits until this node is revoked or a client's ticket expires, and then fails with the reason."""

ENCODING_RAW: int
ENCODING_JSON: int
REQUEST_KIND_UNARY: int
REQUEST_KIND_STREAM: int
REQUEST_KIND_CANCEL: int
REQUEST_KIND_CLIENT_STREAM: int
REQUEST_KIND_DUPLEX: int
ROUTING_ROUND_ROBIN: int
ROUTING_LEAST_LOADED: int
ROUTING_NEAREST: int

class RpcStream:
    """The caller's end of a streaming call. Closing it cancels the call."""

    def close(self) -> None: ...

def take_rpc_stream(op: Op, /) -> RpcStream: ...

class Service:
    """A service that this node provides. After it is closed, running calls have a grace period to end."""

    def close(self) -> None: ...

def take_service(op: Op, /) -> Service: ...

def read_rpc_body(op: Op, /) -> tuple[bytes, int]:
    """(data, encoding)"""

def read_rpc_response(op: Op, /) -> tuple[bytes, int, dict[str, str], dict[str, str]]:
    """(data, encoding, headers, trailers)"""

def read_rpc_reply_list(op: Op, /) -> list[tuple[str, bytes, int, int, str, bool, bool, int, bool, dict[str, str], dict[str, str], str]]:
    """(node, data, encoding, code, message, maybe_applied, retryable, application_status,
    maybe_incomplete, headers, trailers, remote_message)"""

def read_rpc_body_list(op: Op, /) -> list[tuple[bytes, int]]:
    """(data, encoding)"""

def read_service_info_list(op: Op, /) -> list[tuple[str, list[str], list[str]]]:
    """(name, methods, providers)"""

def read_allowed_prefix_list(op: Op, /) -> list[tuple[bytes]]:
    """(prefix)"""

def read_rpc_request_list(op: Op, /) -> list[tuple[int, int, str, bytes, int, str, int, dict[str, str], str, int]]:
    """(call, kind, method, data, encoding, caller, timeout_ns, headers, idempotency_key, handler)"""

def rpc_call(
    node: Node, target: str, request: bytes, encoding: int, duration_max_ns: int, headers: dict[str, str], routing: int, key: str, provider: str, tags: list[str], idempotency_key: str, attempts_max: int, attempt_timeout_ns: int, backoff_ns: int, hedge_after_ns: int, breaker_failures: int, breaker_cooldown_ns: int, where: str, fail_fast: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Calls a method and waits for its reply. The timeout and a cancellation reach the handler. Result:
    read_rpc_body."""

def rpc_call_with_metadata(
    node: Node, target: str, request: bytes, encoding: int, duration_max_ns: int, headers: dict[str, str], routing: int, key: str, provider: str, tags: list[str], idempotency_key: str, attempts_max: int, attempt_timeout_ns: int, backoff_ns: int, hedge_after_ns: int, breaker_failures: int, breaker_cooldown_ns: int, where: str, fail_fast: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Like `aspen_rpc_call`, and also returns the reply's headers and trailers. Result:
    read_rpc_response."""

def rpc_call_all(
    node: Node, target: str, request: bytes, encoding: int, need: int, duration_max_ns: int, headers: dict[str, str], routing: int, key: str, provider: str, tags: list[str], idempotency_key: str, attempts_max: int, attempt_timeout_ns: int, backoff_ns: int, hedge_after_ns: int, breaker_failures: int, breaker_cooldown_ns: int, where: str, fail_fast: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Calls every provider that matches `tags` and `where`. With `need` 0 the result has each one's reply
    or error, also after a timeout or a cancellation. Otherwise it has the first `need` replies, and the
    other calls are cancelled. Result: read_rpc_reply_list."""

def rpc_call_stream(
    node: Node, target: str, request: bytes, encoding: int, duration_max_ns: int, headers: dict[str, str], routing: int, key: str, provider: str, tags: list[str], idempotency_key: str, attempts_max: int, attempt_timeout_ns: int, backoff_ns: int, hedge_after_ns: int, breaker_failures: int, breaker_cooldown_ns: int, where: str, fail_fast: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Calls a method that replies in parts. Completes when a provider has accepted the call. Result:
    take_rpc_stream."""

def rpc_open(
    node: Node, target: str, duplex: bool, duration_max_ns: int, headers: dict[str, str], routing: int, key: str, provider: str, tags: list[str], idempotency_key: str, attempts_max: int, attempt_timeout_ns: int, backoff_ns: int, hedge_after_ns: int, breaker_failures: int, breaker_cooldown_ns: int, where: str, fail_fast: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Starts a call whose request follows in parts. Completes when a provider has accepted the call. Read
    the reply with `aspen_rpc_stream_next`. Result: take_rpc_stream."""

def rpc_stream_send(
    rpc_stream: RpcStream, part: bytes, encoding: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Sends one part of the request, and waits while the handler is behind. After a timeout the part
    stays queued. An invalid part fails the call. Once the call has ended the result is its error, or
    CANCELLED if it was answered."""

def rpc_stream_finish(
    rpc_stream: RpcStream, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Ends the request after the parts sent so far."""

def rpc_stream_next(
    rpc_stream: RpcStream, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Waits for parts of the reply. A failure of the call is reported after the parts sent before it.
    Once another thread has closed the stream, it completes with CANCELLED. An empty batch is the end of
    the stream. Result: read_rpc_body_list."""

def rpc_stream_metadata(
    rpc_stream: RpcStream, until_end: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Waits for the reply's headers, its first part or its end, and returns the metadata so far. It takes
    no part, and may run beside `aspen_rpc_stream_next`. If the call fails first, it has the call's error.
    Result: read_rpc_response."""

def rpc_services(
    node: Node, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists the services of the mesh. Result: read_service_info_list."""

def ticket_prefixes(
    node: Node, permission: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists the prefixes on which this node's own ticket has a permission, such as kv-read. It uses no
    network. Result: read_allowed_prefix_list."""

def ticket_own_id(
    node: Node, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Returns the id of this node's ticket, as the audit log shows it. It is empty for the founder, and
    uses no network. Result: Op.reply."""

def rpc_serve(
    node: Node, name: str, methods: list[str], concurrency_max: int, queue_max: int, grace_ns: int, tells_address: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Makes this node a provider of the service `name`. Result: take_service."""

def service_next(
    service: Service, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Waits for requests. They may be answered in any order, from any thread. A closed service reports
    cancellations until its calls have ended. An empty batch means that the handle is closed. Result:
    read_rpc_request_list."""

def service_receive(
    service: Service, call: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Waits for parts of a streamed request; an empty batch is its end. Completes with CANCELLED once the
    call has ended, so a request that was cut short never looks complete. Result: read_rpc_body_list."""

def service_caller_prefixes(
    service: Service, call: int, permission: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists the prefixes on which the caller's verified ticket has a permission, such as kv-read. It uses
    no network. Completes with CANCELLED once the call has ended. Result: read_allowed_prefix_list."""

def service_caller_ticket(
    service: Service, call: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Returns the id of the caller's verified ticket. Completes with CANCELLED once the call has ended.
    Result: Op.reply."""

def service_send(
    service: Service, call: int, part: bytes, encoding: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Sends one part of a streamed reply. Completes when the caller has credit for more, or with
    CANCELLED once the call has ended."""

def service_send_headers(
    service: Service, call: int, headers: dict[str, str], /
) -> int:
    """Gives the reply its headers: once, and before its first part. A streaming call gets them at once,
    and a unary call with its answer. Invalid headers fail the call. Does not wait, and ignores a request
    that has ended."""

def service_set_trailers(
    service: Service, call: int, trailers: dict[str, str], /
) -> int:
    """Replaces the trailers that the caller gets with the reply's end or the error. Invalid trailers fail
    the call. Does not wait, and ignores a request that has ended."""

def service_decline(
    service: Service, call: int, message: str, /
) -> int:
    """Answers that the handler has had no effect, so the call moves to another provider. It fails with
    UNAVAILABLE if none takes it, if its request is streamed, or if its streamed reply has begun. Does not
    wait, and ignores a request that has ended."""

def service_reply(
    service: Service, call: int, reply: bytes, encoding: int, /
) -> int:
    """Answers a call with one reply. An oversized reply fails the call. Does not wait, and ignores a
    request that has ended."""

def service_finish(
    service: Service, call: int, /
) -> int:
    """Ends a streamed reply. Does not wait, and ignores a request that has ended."""

def service_fail(
    service: Service, call: int, message: str, /
) -> int:
    """Fails a call. The caller gets REMOTE_ERROR with `message`. Does not wait, and ignores a request
    that has ended."""

def service_fail_with_stack(
    service: Service, call: int, message: str, stack: str, /
) -> int:
    """Fails a call with REMOTE_ERROR. The caller's message ends with an empty line, the line `Remote
    stack:` and `stack`, which loses its middle if both exceed 4 KiB. Does not wait, and ignores a request
    that has ended."""

def service_fail_with_status(
    service: Service, call: int, application_status: int, message: str, /
) -> int:
    """Fails a call with REMOTE_ERROR and a number that the caller reads with
    `aspen_op_application_status`. Does not wait, and ignores a request that has ended."""

def service_reject(
    service: Service, call: int, message: str, started: bool, /
) -> int:
    """Fails a call with BAD_REQUEST. `message` should name the field. Does not wait, and ignores a
    request that has ended."""

def service_drain(
    service: Service, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Closes the service, and waits until its running calls have ended or its grace period is over. A
    timeout lengthens the default grace period."""

def service_drain_within(
    service: Service, grace_ns: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Like `aspen_service_drain`, with a grace period that counts from now and replaces an earlier one. 0
    leaves it unchanged."""

def rpc_drain(
    node: Node, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Closes all services of this node and waits for the running calls of other nodes, with a default
    grace period of 2 s. `aspen_node_close` does so too, if there are such calls."""

class Scope:
    """Owns jobs and daemons. Closing or freeing it ends them, without waiting."""

    def close(self) -> None: ...

def take_scope(op: Op, /) -> Scope: ...

def read_scope_job(op: Op, /) -> tuple[str]:
    """(id)"""

def read_scope_group(op: Op, /) -> tuple[int]:
    """(life)"""

def scope_open(
    node: Node, lease_ns: int, name: str, deadline_ns: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Opens a scope. Result: take_scope."""

def scope_open_inner(
    scope: Scope, lease_ns: int, name: str, deadline_ns: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Opens a scope that ends before this one. Result: take_scope."""

def scope_submit(
    scope: Scope, kind: str, payload: bytes, json: bool, priority: int, tags: list[str], attempts_max: int, backoff_ns: int, attempt_timeout_ns: int, retention_ns: int, delay_ns: int, dedup_id: str, after: list[str], headers: dict[str, str], headers_optional: bool, active_id: str, signal_name: str, signal_value: bytes, signal_json: bool, allow: list[str], secrets: list[str], paths: list[str], confined: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Submits a job that is cancelled when the scope ends. It takes no `dedup_id`, and needs cluster
    version 4. Result: read_scope_job."""

def scope_spawn(
    scope: Scope, kind: str, name: str, on: str, is_volatile: bool, mailbox: int, reject_when_full: bool, restart_on_error: bool, attempts_max: int, checkpoint_interval_ns: int, snapshot: list[bytes], parent: str, tags: list[str], spread: str, where: str, wait: bool, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Starts a daemon that is shut down and deleted when the scope ends."""

def scope_supervise(
    scope: Scope, name: str, children: list[str], kinds: list[str], strategy: str, restarts_max: int, period_ns: int, backoff_ns: int, backoff_max_ns: int, restarts: list[str], tags: list[str], spread: str, is_volatile: bool, where: list[str], settings: list[str], payloads: list[bytes], rights: list[str], timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """As aspen_daemon_supervise, but it is stopped when the scope ends. Result: read_scope_group."""

def scope_replica_group(
    scope: Scope, kind: str, name: str, size: int, tags: list[str], spread: str, is_volatile: bool, where: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """As aspen_daemon_replica_group, but it is stopped when the scope ends. Result: read_scope_group."""

def scope_standby_group(
    scope: Scope, kind: str, name: str, size: int, tags: list[str], spread: str, is_volatile: bool, where: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """As aspen_daemon_standby_group, but it is stopped when the scope ends. Result: read_scope_group."""

def scope_fork_group(
    scope: Scope, parent: str, name: str, size: int, tags: list[str], spread: str, is_volatile: bool, where: str, parent_life: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """As aspen_daemon_fork_group, but it is stopped when the scope ends. Result: read_scope_group."""

def scope_finish(
    scope: Scope, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Ends its inner scopes, cancels its jobs and waits for their handlers, and then stops its daemons
    and groups."""

def read_store_info_list(op: Op, /) -> list[tuple[str, int, int, list[str]]]:
    """(name, id, replicas, nodes)"""

def store_create(
    node: Node, name: str, replicas: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Creates an empty store. It needs the admin permission."""

def store_set_replicas(
    node: Node, name: str, replicas: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Sets a store's number of replicas, from 1 to 7. The moves follow. It needs the admin permission."""

def store_delete(
    node: Node, name: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Deletes a store with all that is in it. It needs the admin permission."""

def store_list(
    node: Node, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """The stores that the node's ticket may use, by name. Result: read_store_info_list."""

def store_partitions(
    node: Node, name: str, count: int, create: bool, replicas: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Checks that the stores NAME-0, NAME-1 and so on exist, `count` of them and no more.
    aspen_partition_of picks one for a key."""

def read_upgrade_state(op: Op, /) -> tuple[bool]:
    """(held)"""

def upgrade_hold(
    node: Node, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Keeps the cluster version until aspen_upgrade_finish. The members may all still run the previous
    release."""

def upgrade_finish(
    node: Node, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Raises the cluster version and ends the hold. While a member is down or not upgraded, it fails and
    the hold stays."""

def upgrade_status(
    node: Node, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Reads the hold. Result: read_upgrade_state."""

class WasmHost:
    """Runs a pool's guests on this node. Closing it migrates its daemons, finishes its calls and gives up
    its jobs."""

    def close(self) -> None: ...

def take_wasm_host(op: Op, /) -> WasmHost: ...

def read_wasm_result(op: Op, /) -> tuple[bytes, bool, int, str]:
    """(output, json, fuel, job)"""

def read_wasm_deployment(op: Op, /) -> tuple[str, str, str, str, list[str], int, int, int, int, list[str], int, int, list[str]]:
    """(name, role, digest, pool, allow, memory_bytes, fuel, children, time_limit_ns, methods, hosts,
    version, directories)"""

def read_wasm_removed(op: Op, /) -> tuple[bool]:
    """(existed)"""

def read_wasm_deployment_list(op: Op, /) -> list[tuple[str, str, str, str, list[str], int, int, int, int, list[str], int, int, list[str]]]:
    """(name, role, digest, pool, allow, memory_bytes, fuel, children, time_limit_ns, methods, hosts,
    version, directories)"""

def wasm_start_host(
    node: Node, pool: str, allow: list[str], memory_bytes: int, fuel: int, children: int, time_limit_ns: int, concurrency: int, instances: int, library: str, names: list[str], directories: list[str], cache: str, compile_time_limit_ns: int, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lets this node run a pool's guests. Without Wasmtime it logs a warning, and each guest fails.
    Result: take_wasm_host."""

def wasm_run(
    node: Node, code: bytes, input: bytes, pool: str, allow: list[str], memory_bytes: int, fuel: int, children: int, time_limit_ns: int, entry: str, local: bool, arguments: list[str], environment: list[str], directories: list[str], timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Runs a module once, as a job of the pool. A guest that fails is REMOTE_ERROR, with the cause.
    Result: read_wasm_result."""

def wasm_deploy(
    node: Node, name: str, code: bytes, role: str, pool: str, allow: list[str], memory_bytes: int, fuel: int, children: int, time_limit_ns: int, version: int, arguments: list[str], environment: list[str], directories: list[str], timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Has the pool's hosts provide a module as the job kind, service or daemon kind `name`. `role` is
    job, service or daemon. Result: read_wasm_deployment."""

def wasm_remove(
    node: Node, name: str, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Removes a deployment. Its jobs wait until it is deployed again. A daemon kind must have no daemons.
    Result: read_wasm_removed."""

def wasm_deployments(
    node: Node, timeout_ns: int, queue: Queue | None, tag: int, /
) -> Op:
    """Lists the deployments of all pools, by name. Result: read_wasm_deployment_list."""

# END generated by scripts/gen_api
