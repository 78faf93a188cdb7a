/* aspen: a distributed system in a library. This header is the only door to the engine, for C, C++ and the
 * Python, Node and Go packages alike.
 *
 *   aspen_node_options_t options;
 *   aspen_node_options_init(&options, sizeof options);
 *   options.mode = ASPEN_MODE_EMBEDDED;
 *   options.dir = "/var/lib/app";
 *   aspen_op_t* op;
 *   aspen_node_open(&options, NULL, 0, &op);
 *   if (aspen_op_wait(op, -1) != ASPEN_OK || aspen_op_status(op) != ASPEN_OK) puts(aspen_op_message(op));
 *   aspen_node_t* node = aspen_op_take_node(op);
 *   aspen_op_free(op);
 *
 *   aspen_kv_put(node, "k", 1, "v", 1, NULL, NULL, 0, &op);
 *   aspen_op_wait(op, -1);
 *   aspen_op_free(op);
 *   aspen_node_free(node);
 *
 * Rules that hold for every function:
 *
 * Operations. A call that may take time makes an operation: `(..., queue, tag, &op)`. It completes exactly
 * once, never inside the call. Its completion is an event on `queue`, carrying `tag`; with a NULL queue it is
 * waited for with aspen_op_wait. The call itself returns ASPEN_OK, or ASPEN_INVALID_ARGUMENT when a pointer
 * it needs is NULL, or a struct_size is unknown (then no operation exists, *op is NULL, and aspen_op_message
 * of that NULL says so). Every other fault is the operation's status, with a message that names it.
 *
 * Streams. A handle owns its stream. A _next takes its items when the program learns that it has completed:
 * from a wait, from its event, or from a function that reads it. If it is freed before that, or the following
 * _next begins, that one gets the items, whatever its `count_max`. One _next may be pending at a time, but
 * one that was cancelled or freed does not count. docs/reference/endings.md has all the ways in which they
 * end.
 *
 * Ownership. Inputs are copied before a call returns. A `T** out` is the caller's and has one
 * aspen_<noun>_free, which takes NULL, runs on any thread and in any order. What is read from an operation
 * (texts, entries) is borrowed until aspen_op_free.
 *
 * Options. Structs with a `struct_size` are filled by their _init and grow only at the end; NULL means the
 * defaults. Times are nanoseconds. Strings are NUL-terminated UTF-8; keys and values are bytes. Leave fields
 * named padding_N zero.
 *
 * Threads. Every function may be called from any thread at the same time, except that an object must not be
 * freed while another thread is inside a call with it. The library calls back only aspen_log_fn. It installs
 * no signal handler and does not exit. It writes only the lines of aspen_log_set to standard error. After a
 * fork, a child's copies of handles are inert: calls with them are refused, freeing them leaves the parent
 * alone. A child opens nodes of its own; only clients, if the parent has opened a data directory.
 */
#ifndef ASPEN_H
#define ASPEN_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#if defined(__GNUC__)
#define ASPEN_API __attribute__((visibility("default")))
#else
#define ASPEN_API
#endif

typedef struct aspen_node aspen_node_t;       /* an opened node */
typedef struct aspen_op aspen_op_t;           /* one operation and its result */
typedef struct aspen_cq aspen_cq_t;           /* a completion queue */
typedef struct aspen_batch aspen_batch_t;     /* comparisons and operations, one step at one revision */
typedef struct aspen_txn aspen_txn_t;         /* a transaction that reads before it writes, or a branch */
typedef struct aspen_watch aspen_watch_t;     /* what changes in a range of keys, as it happens */
typedef struct aspen_tuple aspen_tuple_t;     /* a list of typed values, to be packed into a key */
typedef struct aspen_machine aspen_machine_t; /* a replicated state machine of the program's own */

/* ---- version ---------------------------------------------------------------------------------------- */

/* "major.minor.patch"; static. */
ASPEN_API const char* aspen_version(void);
/* Grows when functions or trailing struct fields are added; never shrinks within a major version. */
ASPEN_API uint32_t aspen_abi_version(void);
/* That of this header. */
enum { ASPEN_ABI_VERSION = 20 };

/* ---- errors ----------------------------------------------------------------------------------------- */

/* capi/errors.def explains each. Values are frozen. */
enum {
  ASPEN_OK = 0,
  ASPEN_INVALID_ARGUMENT = 1,
  ASPEN_LIMIT_EXCEEDED = 2,
  ASPEN_NOT_FOUND = 3,
  ASPEN_ALREADY_EXISTS = 4,
  ASPEN_PERMISSION_DENIED = 5,
  ASPEN_NOT_A_MEMBER = 6,
  ASPEN_GRANT_EXPIRED = 7,
  ASPEN_TICKET_INVALID = 8,
  ASPEN_WRONG_PEER = 9,
  ASPEN_PROTOCOL = 10,
  ASPEN_UNSUPPORTED = 11,
  ASPEN_CANCELLED = 12,
  ASPEN_DEADLINE_EXCEEDED = 13,
  ASPEN_SHUTDOWN = 14,
  ASPEN_UNAVAILABLE = 15,
  ASPEN_NOT_LEADER = 16,
  ASPEN_CONNECTION_LOST = 17,
  ASPEN_OVERLOADED = 18,
  ASPEN_SESSION_EXPIRED = 19,
  ASPEN_IN_USE = 20,
  ASPEN_WRONG_NODE = 21,
  ASPEN_CORRUPT = 22,
  ASPEN_IO = 23,
  ASPEN_INTERNAL = 24,
  ASPEN_COMPACTED = 25,
  ASPEN_QUOTA_EXCEEDED = 26,
  ASPEN_REMOTE_ERROR = 27,
  ASPEN_FENCED = 28,
  ASPEN_WRONG_KIND = 29,
  ASPEN_BARRIER_BROKEN = 30,
  ASPEN_BAD_REQUEST = 31,
  ASPEN_BACKPRESSURE = 32
};

/* What a failed mutation may have done. */
enum {
  ASPEN_APPLIED_NO = 0,   /* certainly not applied, now or later */
  ASPEN_APPLIED_MAYBE = 1 /* it may take effect, now or later */
};

/* The error table, for bindings. Codes run from 1 to aspen_error_count(). An unknown code has the name
 * "UNKNOWN", an empty text, is not retryable and maybe applied. Names and texts are static. */
ASPEN_API int32_t aspen_error_count(void);
ASPEN_API const char* aspen_error_name(int32_t code);
ASPEN_API const char* aspen_error_text(int32_t code);
ASPEN_API uint8_t aspen_error_retryable(int32_t code);
ASPEN_API int32_t aspen_error_applied(int32_t code);
/* The code of a name such as "NOT_LEADER"; -1 when there is none. */
ASPEN_API int32_t aspen_error_code(const char* name);
/* As aspen_op_reason, for an error that is a code and a message, such as one reply of aspen_rpc_call_all. */
ASPEN_API const char* aspen_error_reason(int32_t code, const char* message);
/* Finds the exception's name, such as KeyError, in the message of a REMOTE_ERROR or of a step's failure.
 * Returns a pointer into `message`, and stores the name's length, which is 0 if it names none. */
ASPEN_API const char* aspen_error_type(const char* message, size_t* size);

/* ---- limits ----------------------------------------------------------------------------------------- */

enum {
  ASPEN_LIMIT_KEY_BYTES = 1,
  ASPEN_LIMIT_VALUE_BYTES = 2,
  ASPEN_LIMIT_TRANSACTION_OPS = 3,
  ASPEN_LIMIT_TRANSACTION_BYTES = 4,
  ASPEN_LIMIT_RANGE_ENTRIES = 5,
  ASPEN_LIMIT_RANGE_BYTES = 6,
  ASPEN_LIMIT_FRAME_BYTES = 7,
  ASPEN_LIMIT_OPS_IN_FLIGHT = 8,
  ASPEN_LIMIT_TUPLE_BYTES = 9,
  ASPEN_LIMIT_TUPLE_DEPTH = 10,
  ASPEN_LIMIT_TRANSACTION_DEPTH = 11,
  ASPEN_LIMIT_BRANCH_DEPTH = 12,
  ASPEN_LIMIT_WATCHES = 13, /* that one node keeps open */
  ASPEN_LIMIT_WATCH_BUFFER_BYTES = 14,
  ASPEN_LIMIT_WATCH_REVISION_BYTES = 15,
  ASPEN_LIMIT_QUOTAS = 16,
  ASPEN_LIMIT_INDEXES = 17,
  ASPEN_LIMIT_INDEXES_OF_KEY = 18,
  ASPEN_LIMIT_INDEX_VALUES = 19, /* of one key */
  ASPEN_LIMIT_INDEX_VALUE_BYTES = 20,
  ASPEN_LIMIT_INDEX_DOCUMENT_BYTES = 21,
  ASPEN_LIMIT_LEASES = 22,
  ASPEN_LIMIT_LEASE_KEYS = 23,
  ASPEN_LIMIT_LEASE_TTL_MIN_NS = 24,
  ASPEN_LIMIT_LEASE_TTL_MAX_NS = 25,
  ASPEN_LIMIT_TRANSACTION_ROWS = 26, /* that it compares, or that its ranges pass over; a value of over 4 KiB
                                      * counts as several */
  ASPEN_LIMIT_TRANSACTION_REPLY_BYTES = 27,
  ASPEN_LIMIT_TRANSACTION_REPLACED_BYTES = 28, /* of values that it overwrites or deletes */
  ASPEN_LIMIT_REVISION_KEYS = 29,              /* that one step changes */
  ASPEN_LIMIT_REVISION_KEY_BYTES = 30,
  ASPEN_LIMIT_LEASE_VALUE_BYTES = 31
};

/* Limits run from 1 to aspen_limit_count(); an unknown one is 0 with the name "UNKNOWN". */
ASPEN_API int32_t aspen_limit_count(void);
ASPEN_API uint64_t aspen_limit_get(int32_t limit);
ASPEN_API const char* aspen_limit_name(int32_t limit);

/* ---- log -------------------------------------------------------------------------------------------- */

enum { ASPEN_LOG_DEBUG = 0, ASPEN_LOG_INFO = 1, ASPEN_LOG_WARN = 2, ASPEN_LOG_ERROR = 3, ASPEN_LOG_OFF = 4 };

/* Called from engine threads, or from a thread in aspen_op_wait or aspen_cq_wait, one line at a time; must
 * not call back into the library and must not block. `line` is not NUL-terminated. */
typedef void (*aspen_log_fn)(int32_t level, const char* line, size_t line_size, void* context);
/* Process-wide. NULL drops all lines. Until the first call, lines about lost data go to standard error. When
 * it returns, the former function is not running. */
ASPEN_API void aspen_log_set(aspen_log_fn function, void* context, int32_t level);
/* Logs to a pipe instead, and returns its read end, which the caller closes; -1 when the process is out of
 * descriptors. A line is "LEVEL UNIX_TIME_NS MESSAGE\n", cut to 4 KiB. While the pipe is full (1 MiB), lines
 * are dropped; a later line says how many. The next aspen_log_set or aspen_log_pipe ends the pipe. A forked
 * child does not write to it. */
ASPEN_API int32_t aspen_log_pipe(int32_t level);

/* ---- completion queues ------------------------------------------------------------------------------ */

typedef struct aspen_event {
  uint64_t tag;   /* as given with the operation */
  aspen_op_t* op; /* the operation; NULL when it was freed before it completed */
  int32_t status; /* aspen_op_status(op) */
  uint32_t reserved;
  uint64_t reserved2;
} aspen_event_t;

/* Returns ASPEN_OK, or ASPEN_IO when the process is out of descriptors. */
ASPEN_API int32_t aspen_cq_new(aspen_cq_t** out);
/* Events not yet taken are dropped; operations that still name the queue complete without it. */
ASPEN_API void aspen_cq_free(aspen_cq_t* queue);
/* A descriptor that is readable while events wait: for poll, epoll, an event loop. Not to be read or closed.
 * It also suits an edge trigger, because an aspen_cq_poll that leaves events behind signals it again. */
ASPEN_API int aspen_cq_fd(const aspen_cq_t* queue);
/* Takes up to `max` events, oldest first, and returns how many. Never waits. */
ASPEN_API size_t aspen_cq_poll(aspen_cq_t* queue, aspen_event_t* events, size_t max);
/* Waits until an event is there: ASPEN_OK, or ASPEN_DEADLINE_EXCEEDED after `timeout_ns` (negative: no
 * limit). */
ASPEN_API int32_t aspen_cq_wait(aspen_cq_t* queue, int64_t timeout_ns);
/* Adds an event with `tag`, a NULL op and ASPEN_OK, to wake a thread that waits on the queue. It takes a
 * lock, so it is not for signal handlers. */
ASPEN_API int32_t aspen_cq_post(aspen_cq_t* queue, uint64_t tag);

/* ---- operations ------------------------------------------------------------------------------------- */

/* Waits for completion: ASPEN_OK when complete (whatever its status), ASPEN_DEADLINE_EXCEEDED when
 * `timeout_ns` (negative: no limit) passed first; the operation goes on. */
ASPEN_API int32_t aspen_op_wait(aspen_op_t* op, int64_t timeout_ns);
ASPEN_API uint8_t aspen_op_done(const aspen_op_t* op);
/* Like aspen_op_done, but first polls for up to 200 us without sleeping. A read from memory usually
 * completes by then, sooner than a thread could be woken. After polling in vain, a thread polls less. */
ASPEN_API uint8_t aspen_op_spin(aspen_op_t* op);
/* Gives a queue and a tag to an operation that was made with a NULL queue. If it has completed, its event is
 * added at once. Returns ASPEN_INVALID_ARGUMENT if it has a queue already. */
ASPEN_API int32_t aspen_op_set_queue(aspen_op_t* op, aspen_cq_t* queue, uint64_t tag);
/* Asks it to end. Sticky and idempotent; the operation still completes, with CANCELLED or, when it was too
 * late, with its result. */
ASPEN_API void aspen_op_cancel(aspen_op_t* op);
/* A pending operation is cancelled and freed when it has completed; its event then carries a NULL op. Freeing
 * a pending aspen_node_open waits until what it began is undone. So keep a write or a publish until it has
 * completed. A take from a queue that is freed before the program saw it complete returns its items. */
ASPEN_API void aspen_op_free(aspen_op_t* op);

/* A deadline and a cancellation that operations inherit, on any node. `timeout_ns` 0 is no deadline. _end
 * cancels the pending operations, and later ones fail at once. _free also ends it. Operations that end or
 * keep other work inherit nothing: releases, acks, the renewal of leases, and waits for incoming requests. */
typedef struct aspen_lifetime aspen_lifetime_t;
ASPEN_API aspen_lifetime_t* aspen_lifetime_new(int64_t timeout_ns);
/* One without a deadline, which only the reads of subscriptions, watches and other streams inherit. */
ASPEN_API aspen_lifetime_t* aspen_lifetime_new_for_reads(void);
ASPEN_API void aspen_lifetime_end(aspen_lifetime_t* lifetime);
ASPEN_API void aspen_lifetime_free(aspen_lifetime_t* lifetime);
/* Applies to the operations that this thread starts from now on. `handler` is that field of the request that
 * the thread works on, or 0. `task` is any number for a coroutine that does one thing at a time. If it is 0,
 * an operation without a queue has the thread's id, and another has no task. aspen_inspect and the search for
 * deadlocks use both numbers. `lifetime` may be NULL. It may be freed while it is set, but that ends it:
 * the thread's operations then fail with CANCELLED until it calls this function again. */
ASPEN_API void aspen_set_origin(uint64_t handler, uint64_t task, const aspen_lifetime_t* lifetime);

/* The following read a completed operation; on a pending one they give the zero value (status: INTERNAL). */
ASPEN_API int32_t aspen_op_status(const aspen_op_t* op);
/* Of a _next: 1 if a loop over the stream is over, and nothing was cut short. That is an empty batch, or a
 * watch that was closed. With the defaults of 0.5 it is also the node's close, for a stream without an end of
 * its own. The last two have a status other than ASPEN_OK, so ask this first. */
ASPEN_API uint8_t aspen_op_ended(const aspen_op_t* op);
/* For people: which thing, which limit, what to do. Empty when the status is ASPEN_OK. */
ASPEN_API const char* aspen_op_message(const aspen_op_t* op);
/* For programs: the cause, such as "disk_full" (docs/reference/reasons.md); "" when it has none. Static. */
ASPEN_API const char* aspen_op_reason(const aspen_op_t* op);
ASPEN_API int32_t aspen_op_applied(const aspen_op_t* op);
ASPEN_API uint8_t aspen_op_retryable(const aspen_op_t* op);
/* The text an operation answers with (a ticket, a status document); "" when it has none. */
ASPEN_API const char* aspen_op_text(const aspen_op_t* op);
/* The node of a completed aspen_node_open, now the caller's; NULL when it failed or was taken already. */
ASPEN_API aspen_node_t* aspen_op_take_node(aspen_op_t* op);

/* ---- nodes ------------------------------------------------------------------------------------------ */

enum {
  ASPEN_MODE_EMBEDDED = 0, /* one store in `dir`, no network */
  ASPEN_MODE_FOUND = 1,    /* `dir` and `listen`: the first member of a new network */
  ASPEN_MODE_JOIN = 2,     /* `dir`, `listen` and `ticket`: a further member */
  ASPEN_MODE_CLIENT = 3    /* `ticket`, optionally `listen`: uses the network, stores nothing */
};

/* A directory that already holds a node is reopened as that node (FOUND and JOIN alike: it keeps its
 * identity, network and data; the ticket is then only checked to be of the same network). */
typedef struct aspen_node_options {
  uint32_t struct_size;
  int32_t mode;
  const char* dir;       /* data directory, created when absent (its parent must exist) */
  const char* listen;    /* "host:port"; port 0: any */
  const char* advertise; /* "host:port" the others dial; NULL: the address listened on */
  /* The text, or "@FILE". A running node takes a renewed ticket from that file
   * (docs/operating/revocation.md). */
  const char* ticket;
  int64_t open_timeout_ns; /* until the node serves; 0: 30 s */
  int64_t heartbeat_ns;    /* of the consensus leader; 0: 50 ms; at least 1 ms. The same on all members. */
  int64_t election_ns;     /* silence before an election; 0: 300 ms; 4 heartbeats to 60 s */
  /* The leader forgets earlier revisions by itself (COMPACTED) when more than `history_revisions` are kept
   * (0: 10,000) and what it forgets is older than `history_ns` (0: 60 s; negative: it never does). */
  uint64_t history_revisions;
  int64_t history_ns;
  int64_t dead_voter_ns; /* a voter that is dead or lags for so long loses its vote until it has caught up, by
                          * a change that all agree on; 0: never; at least 10 elections */
  uint64_t
      journal_segment_bytes; /* of the log's files, each made whole beforehand; 0: 16 MiB; 16 MiB to 1 GiB */
  uint32_t
      clock_drift_ppm_max; /* that a monotonic clock gains or loses, for leases; 0: 1,000; at most 100,000 */
  uint8_t lease_reads;     /* 1: promises the leader not to vote for another, so that it has a lease, which
                            * ASPEN_READ_LEASE uses. It helps when most members do */
  uint8_t member_reads; /* 1: linearizable reads at this node are served by it also when another one leads */
  /* Of a member with a `dir` that is new: a backup's directory (aspen_backup) that it begins with.
   * All of the backup is checked first, within open_timeout_ns; errors: NOT_FOUND, CORRUPT naming the file,
   * UNSUPPORTED; ALREADY_EXISTS when `dir` holds a node. NULL: none. */
  const char* restore_from;
  uint64_t cache_bytes; /* of memory, for what is read from the store's files; 0: 512 MiB; 1 MiB to 1 TiB */
  const char* const* tags; /* labels by which aspen_mesh_find finds this node */
  size_t tags_count;
  /* CLIENT only: a file that keeps the node's identity across restarts, created when absent. NULL: a new
   * identity each time. */
  const char* key_file;
  /* Typed facts about this node (docs/guides/capabilities.md). Each is NAME=VALUE or a JSON object. */
  const char* const* capabilities;
  size_t capabilities_count;
  /* The rest is explained in docs/operating/networking.md. */
  uint8_t relay;        /* 1: forwards encrypted packets between nodes that cannot dial each other */
  uint8_t port_mapping; /* 1: asks the router to forward the node's port, by NAT-PMP or UPnP */
  uint8_t mdns;         /* 1: finds members, and lets them be found, by multicast DNS */
  uint64_t relay_bytes_per_second; /* limits what the relay forwards; 0: the default */
  const char* nat;                 /* "open", "cone", "symmetric", "off" (no hole punching); NULL: detected */
  const char* const* dht_bootstrap; /* "host:port" of BitTorrent DHT nodes; none: no DHT */
  size_t dht_bootstrap_count;
  const char* peers_file; /* remembers peers' addresses; NULL: in `dir`, or beside `key_file` */
  /* What all queues, collections, jobs and coordination objects may store while this member leads; 0: half of
   * its disk; at least 1 MiB. */
  uint64_t object_capacity_bytes;
  /* The rest is explained in docs/operating/scaling.md and docs/operating/deployment.md. */
  uint8_t data_only; /* JOIN only. 1: holds logs, blobs and named stores, but not the default store */
  /* JOIN and CLIENT, instead of a ticket: a file with the secret that all nodes of the network share, or with
   * its root key. A CLIENT may have a ticket too, even a revoked or expired one, for the addresses in it. */
  const char* secret_file;
  uint32_t expect;          /* with a secret or `restore_from`: how many members the new cluster waits for */
  const char* const* peers; /* with a secret: "host:port" of other nodes; the node's own may be among them */
  size_t peers_count;
  uint64_t move_bytes_per_second; /* limits the copies that this member sends; 0: the default */
  /* With `restore_from` and JOIN. 1: the restored cluster is the backup's network, so its tickets stay valid.
   * The ticket or the secret is a member's of that network (docs/operating/backup.md). */
  uint8_t keep_tickets;
  uint8_t upgrade_hold; /* 1: as aspen_upgrade_hold, from the member's start on */
  /* "host:port" for nodes whose UDP is blocked; NULL: none. It makes the node a relay
   * (docs/operating/networking.md).
   */
  const char* listen_tcp;
  const char* advertise_tcp; /* the "ws://" or "wss://" URL that leads there; NULL: made from the address */
  /* The release whose defaults the program gets, such as "0.4" (docs/reference/defaults.md). NULL:
   * $ASPEN_DEFAULTS, or else "0.3". */
  const char* defaults;
  /* Whose packets a member forwards: "none", "members" or "all" (docs/operating/networking.md); NULL: by
   * `defaults`. */
  const char* forward;
  /* How long running calls and subscriptions wait for a silent peer: 2 s to 1 h; 0: 30 s. */
  int64_t silence_timeout_ns;
  /* CLIENT with the permission `admin`. 1: it also connects while the cluster is being restored. Such a
   * client is for administration; stores, logs and blobs may still be missing. */
  uint8_t during_restore;
} aspen_node_options_t;

/* The release whose defaults the node has. The text is static. */
ASPEN_API const char* aspen_node_defaults(const aspen_node_t* node);
/* The node's value of an option of the table of defaults, as static text. NULL if the option is unknown.
 * A NULL node stands for one that is opened without `defaults`, and so follows ASPEN_DEFAULTS. */
ASPEN_API const char* aspen_node_default(const aspen_node_t* node, const char* option);
/* An option's default in a release, as static text such as "true" or "refuse". NULL if either is unknown. */
ASPEN_API const char* aspen_defaults_get(const char* release, const char* option);

ASPEN_API void aspen_node_options_init(aspen_node_options_t* options, size_t struct_size);

/* Completes when the node serves: a founder and an embedded node at once, a joining one when it is a member
 * and has caught up, one that comes back when it has caught up or nobody leads, a client when it reached a
 * member. Take the node with aspen_op_take_node. */
ASPEN_API int32_t aspen_node_open(const aspen_node_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                  aspen_op_t** op);
/* Leaves: hands leadership on when it has it, completes all operations of the node (SHUTDOWN), flushes and
 * closes its data. Later calls with the node complete with SHUTDOWN. First it drains its services if they
 * have calls, as aspen_rpc_drain does, and moves its daemons, as aspen_daemon_hand_over does. Keep answering
 * their requests until then; cancelling the operation skips the rest of that. Plug-ins stop before all this.
 * If one fails to, the node closes and the operation has that error. */
ASPEN_API int32_t aspen_node_close(aspen_node_t* node, aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);
/* Closes an open node first, waiting for it. One whose transactions are not freed yet stays open until they
 * are. It neither drains services nor moves daemons. */
ASPEN_API void aspen_node_free(aspen_node_t* node);

/* Borrowed from the node. The id is 52 characters; the address is "" without a network. */
ASPEN_API const char* aspen_node_id(const aspen_node_t* node);
ASPEN_API const char* aspen_node_address(const aspen_node_t* node);

/* A handle to the same node whose keys, transactions, watches, leases, coordination objects, queues,
 * collections, jobs, daemons, actors and plug-ins are those of the named store (docs/guides/stores.md); "" is
 * the default store. It does not wait: operations fail with NOT_FOUND while there is no such store, and for
 * good once the store that they have used is deleted. Free it with aspen_node_free; it is not closed by
 * itself, and keeps the node open as a transaction does. Errors: INVALID_ARGUMENT. */
ASPEN_API int32_t aspen_node_store(aspen_node_t* node, const char* name, aspen_node_t** store);
/* Borrowed from the handle; "" for the default store. */
ASPEN_API const char* aspen_node_store_name(const aspen_node_t* node);
/* Equal for two handles of a node exactly if they share their locks, workers and hosts. 0: the default store.
 */
ASPEN_API uint64_t aspen_node_store_serial(const aspen_node_t* node);
/* Which of `count` partitions has the key: 0 to count - 1, and 0 if `count` is 0. It is the same in every
 * release and language (docs/reference/wire.md). */
ASPEN_API uint32_t aspen_partition_of(const void* key, size_t key_size, uint32_t count);

enum {
  ASPEN_ROLE_CLIENT = 1, /* use the store */
  ASPEN_ROLE_MEMBER = 2  /* also hold its data, vote, and change who the members are */
};

/* What a ticket allows: never more, nor longer, than the ticket of the node that makes it. */
typedef struct aspen_ticket_options {
  uint32_t struct_size;
  uint32_t roles;   /* ASPEN_ROLE_*, added up; 0: all that can be, with a prefix CLIENT */
  int64_t valid_ns; /* 0: as long as can be. What joins by it is a member for no longer, either, unless it is
                     * opened with a later ticket */
  const void* prefix; /* only keys that start with it; of CLIENT */
  size_t prefix_size; /* 0: all keys; at most 255 */
  int64_t timeout_ns; /* 0: 10 s */
  /* Only these permissions, each "PERMISSION" or "PERMISSION:PREFIX" (docs/operating/tickets.md), for a
   * CLIENT without `prefix`. NULL: all that can be. An empty list is INVALID_ARGUMENT. */
  const char* const* allow;
  size_t allow_count; /* at most 32 */
  /* The only tags that holders may claim, each TAG, PREFIX* or +TAG, which they always have
   * (docs/guides/capabilities.md). NULL: as this node's ticket. An empty list allows none. */
  const char* const* tags;
  size_t tags_count; /* at most 16 */
} aspen_ticket_options_t;

ASPEN_API void aspen_ticket_options_init(aspen_ticket_options_t* options, size_t struct_size);
/* Text: a new ticket, with which others can join or connect: whoever holds it, so treat it like a password.
 * It names the members there are now; one of them has to be there when it is used. Any node that came by a
 * ticket with `invite` can make one. Errors: UNSUPPORTED on an embedded node, PERMISSION_DENIED for more than
 * it may itself, LIMIT_EXCEEDED, INVALID_ARGUMENT; also when its own ticket was handed on twice before. */
ASPEN_API int32_t aspen_ticket_new(aspen_node_t* node, const aspen_ticket_options_t* options,
                                   aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);
/* The same with nothing but `valid_ns`. */
ASPEN_API int32_t aspen_node_ticket(aspen_node_t* node, int64_t valid_ns, aspen_cq_t* queue, uint64_t tag,
                                    aspen_op_t** op);
/* Text: a JSON document, {"node_id","network_id","mode","role","trouble","address","leader","term","commit",
 * "applied","members":[{"node_id","address","role","leader","reachable","lag","trouble","root_key"}],
 * "groups":[{"id","role","leader","term","commit","applied","voters","learners"}]}; of a client: as its
 * leader sees it. `role` is leader, follower, learner, candidate, client, removed, or failed: its disk has,
 * or its data are damaged, and it is to be started again or replaced. A member is `reachable` when it answers
 * the leader, and `lag` is how many committed entries it is not known to have; null where the leader was not
 * asked. `trouble` says why it has failed, or had better not lead: a disk that is nearly full or does not
 * answer; "" when all is well, or, of another member, as far as the leader knows. `groups` are the consensus
 * groups beside the store's that the program has opened on the node: their ids as text, for they may be above
 * 2^53, and their members by node id. */
ASPEN_API int32_t aspen_node_status(aspen_node_t* node, int64_t timeout_ns, aspen_cq_t* queue, uint64_t tag,
                                    aspen_op_t** op);

/* ---- identifiers ------------------------------------------------------------------------------------ */

/* The text form of a 32-byte node id: 52 characters and a NUL. */
ASPEN_API void aspen_node_id_format(const uint8_t id[32], char text[53]);
/* ASPEN_OK, or ASPEN_INVALID_ARGUMENT when `text` is not a node id in canonical form. */
ASPEN_API int32_t aspen_node_id_parse(const char* text, uint8_t id[32]);
/* 1 if aspen_sign on the node `node_id` made `signature` for this purpose and data. 0 otherwise, also for a
 * malformed argument. It does not check that the node belongs to a network. */
ASPEN_API uint8_t aspen_verify_signature(const char* node_id, const char* purpose, const void* data,
                                         size_t size, const void* signature, size_t signature_size);
/* Checks a ticket without using it. The operation is complete when this returns. Text: JSON
 * {"network_id","peers":[{"node_id","address"}],"roles","prefix_hex","not_after_unix_ns","version","allow",
 * "id"}, where `allow` lists its permissions, and `version` is 2 if it was made with `allow`. Errors:
 * TICKET_INVALID; GRANT_EXPIRED, and then the text is there too. */
ASPEN_API int32_t aspen_ticket_inspect(const char* ticket, aspen_op_t** op);
/* Text: the network's root key, for `secret_file`, from the data directory of its founder, which may be
 * running. The key can make and revoke every ticket, and cannot be revoked. The operation is complete when
 * this returns. Errors: NOT_FOUND if `dir` is not a founder's, CORRUPT, IO. */
ASPEN_API int32_t aspen_root_key_export(const char* dir, aspen_op_t** op);

/* ---- key-value store -------------------------------------------------------------------------------- */

/* Keys and values are bytes; a key is 1 to ASPEN_LIMIT_KEY_BYTES long. Every write has a revision, which
 * only grows. Writes are durable on a majority before they complete, and are applied exactly once however
 * often the engine had to send them. Requests find the leader by themselves. */

enum {
  ASPEN_READ_LINEARIZABLE = 0, /* sees every write that completed before the read began */
  ASPEN_READ_STALE = 1, /* what the nearest member has applied; may be old, unless `staleness_ns` says */
  ASPEN_READ_LEASE = 2  /* linearizable too, as long as clocks keep to aspen_node_options_t; asks no
                         * other member while the leader has a lease, else as LINEARIZABLE */
};

typedef struct aspen_call_options {
  uint32_t struct_size;
  int32_t consistency; /* of reads */
  int64_t timeout_ns;  /* 0: 10 s */
  /* Of reads: the store as it was right after this revision; 0: as it is. Errors: COMPACTED when that has
   * been forgotten, INVALID_ARGUMENT when it has not happened yet. */
  uint64_t revision;
  uint64_t lease;   /* of put and cas: the key goes when this lease does; 0: none. Errors: NOT_FOUND */
  uint8_t previous; /* of put and delete: the result's entry is what was there (none: nothing was) */
  /* Of STALE reads: sees at least every write that completed so long before the read began, by the clock of
   * the member that answers, which asks the leader when it cannot be sure; 0: any age. */
  int64_t staleness_ns;
  /* Of put, delete, delete_range, cas, apply and txn_commit: fails with FENCED, and writes nothing, unless
   * the token still holds this lock, semaphore or election (aspen_held_info). NULL and 0: no fence. */
  const char* fence_name;
  uint64_t fence_token;
} aspen_call_options_t;

ASPEN_API void aspen_call_options_init(aspen_call_options_t* options, size_t struct_size);

typedef struct aspen_entry {
  const uint8_t* key;
  size_t key_size;
  const uint8_t* value;
  size_t value_size;
  uint64_t create_revision; /* of the write that created the key */
  uint64_t mod_revision;    /* of the last write */
  uint64_t version;         /* 1 at creation, one more per write; starts again after a delete */
} aspen_entry_t;

/* Result: 0 or 1 entry; a missing key is no error. */
ASPEN_API int32_t aspen_kv_get(aspen_node_t* node, const void* key, size_t key_size,
                               const aspen_call_options_t* options, aspen_cq_t* queue, uint64_t tag,
                               aspen_op_t** op);
ASPEN_API int32_t aspen_kv_put(aspen_node_t* node, const void* key, size_t key_size, const void* value,
                               size_t value_size, const aspen_call_options_t* options, aspen_cq_t* queue,
                               uint64_t tag, aspen_op_t** op);
/* Puts a key that is deleted after `ttl_ns`. It gets a lease of its own (aspen_op_lease), which ends when the
 * key is deleted or put again. Such leases do not count against ASPEN_LIMIT_LEASES. */
ASPEN_API int32_t aspen_kv_put_ttl(aspen_node_t* node, const void* key, size_t key_size, const void* value,
                                   size_t value_size, int64_t ttl_ns, const aspen_call_options_t* options,
                                   aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);
/* Change 0 of the result says whether the key was there. */
ASPEN_API int32_t aspen_kv_delete(aspen_node_t* node, const void* key, size_t key_size,
                                  const aspen_call_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                  aspen_op_t** op);

/* Deletes all keys from `start` to `end` (exclusive; size 0: to the last), however many. What does not fit
 * one transaction takes several steps, so that others see a part of them gone. aspen_op_result 0 has their
 * count. When it fails, the message says how many are deleted; call again to go on. aspen_batch_delete_range
 * is for what has to go in one step. The default timeout applies to each step, an explicit one to the whole
 * call. */
ASPEN_API int32_t aspen_kv_delete_range(aspen_node_t* node, const void* start, size_t start_size,
                                        const void* end, size_t end_size, const aspen_call_options_t* options,
                                        aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Compare and swap. A comparison that does not hold is no error: aspen_op_succeeded is 0, and the result's
 * entry is what the key has instead (no entry: it is absent). */
enum {
  ASPEN_IF_ABSENT = 1,
  ASPEN_IF_PRESENT = 2,
  ASPEN_IF_VALUE = 3,   /* the value equals `expected` */
  ASPEN_IF_REVISION = 4 /* mod_revision equals `revision` */
};
/* Puts `value` if the comparison holds. `expected` and `revision` are read only by the comparison they are
 * for. */
ASPEN_API int32_t aspen_kv_cas(aspen_node_t* node, const void* key, size_t key_size, int32_t comparison,
                               const void* expected, size_t expected_size, uint64_t revision,
                               const void* value, size_t value_size, const aspen_call_options_t* options,
                               aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Keys from `start` (inclusive) to `end` (exclusive), or those with `prefix`, in order. A reply holds at most
 * ASPEN_LIMIT_RANGE_ENTRIES entries and ASPEN_LIMIT_RANGE_BYTES bytes, and fewer when `keys_only` leaves out
 * large values: while aspen_op_more, call again with `continuation` set to aspen_op_continuation and
 * everything else the same. A continuation is opaque.
 *
 * All pages are of the first one's aspen_op_revision; watch from the next revision. The node holds that
 * revision between pages. If it is lost nevertheless, the list resumes at the newest one, which
 * aspen_op_revision then gives. With an explicit `revision` it fails with COMPACTED instead. */
typedef struct aspen_range_options {
  uint32_t struct_size;
  int32_t consistency;
  int64_t timeout_ns;
  const void* prefix; /* not NULL: instead of start and end */
  size_t prefix_size;
  const void* start; /* NULL: from the first key */
  size_t start_size;
  const void* end; /* NULL or empty: to the last key */
  size_t end_size;
  const void* continuation;
  size_t continuation_size;
  uint64_t limit; /* entries; 0: as many as a reply holds */
  uint8_t reverse;
  uint8_t keys_only;
  uint64_t revision;    /* as in aspen_call_options_t */
  int64_t staleness_ns; /* as in aspen_call_options_t */
} aspen_range_options_t;

ASPEN_API void aspen_range_options_init(aspen_range_options_t* options, size_t struct_size);
ASPEN_API int32_t aspen_kv_range(aspen_node_t* node, const aspen_range_options_t* options, aspen_cq_t* queue,
                                 uint64_t tag, aspen_op_t** op);

/* A batch is a transaction: comparisons, what happens when all of them hold, and what happens else. All of it
 * is one step at one revision. Operations run in the order they were added and see what the ones before them
 * did; when one cannot be carried out, none is. At most ASPEN_LIMIT_TRANSACTION_OPS comparisons and
 * operations and ASPEN_LIMIT_TRANSACTION_BYTES, nested ones included. A batch can be applied more than once.
 *
 *   aspen_batch_check(batch, "lock", 4, ASPEN_IF_ABSENT, NULL, 0, 0);
 *   aspen_batch_put(batch, "lock", 4, "mine", 4);
 *   aspen_batch_else(batch);
 *   aspen_batch_get(batch, "lock", 4);
 *   aspen_kv_apply(node, batch, NULL, NULL, 0, &op);
 *
 * When a comparison does not hold, aspen_op_succeeded is 0, aspen_op_failed_condition tells which was the
 * first, and the result's first entry is that key's (none: it is absent). */
ASPEN_API int32_t aspen_batch_new(aspen_batch_t** out);
ASPEN_API void aspen_batch_free(aspen_batch_t* batch);
/* These return ASPEN_INVALID_ARGUMENT for a NULL pointer or an unknown comparison; sizes are checked when the
 * batch is applied. */
ASPEN_API int32_t aspen_batch_put(aspen_batch_t* batch, const void* key, size_t key_size, const void* value,
                                  size_t value_size);
ASPEN_API int32_t aspen_batch_delete(aspen_batch_t* batch, const void* key, size_t key_size);
ASPEN_API int32_t aspen_batch_check(aspen_batch_t* batch, const void* key, size_t key_size,
                                    int32_t comparison, const void* expected, size_t expected_size,
                                    uint64_t revision);

/* What a comparison is about. An absent key has no value, so that no comparison of it holds, and is 0 in
 * everything else. */
enum {
  ASPEN_TARGET_VALUE = 1,
  ASPEN_TARGET_VERSION = 2,
  ASPEN_TARGET_CREATE_REVISION = 3,
  ASPEN_TARGET_MOD_REVISION = 4,
  ASPEN_TARGET_LEASE = 5,
  ASPEN_TARGET_EXISTS = 6,         /* EQUAL to 0 or 1; of a range: whether there is a key in it */
  ASPEN_TARGET_UNCHANGED_SINCE = 7 /* EQUAL: nothing was put or deleted after revision `number` */
};
enum { ASPEN_EQUAL = 1, ASPEN_NOT_EQUAL = 2, ASPEN_LESS = 3, ASPEN_GREATER = 4 };

typedef struct aspen_compare {
  uint32_t struct_size;
  int32_t target;
  int32_t relation; /* of what is stored to what is given here */
  const void* key;
  size_t key_size;
  const void* end; /* not NULL: of every key from `key` to this one, exclusive; of size 0: to the last */
  size_t end_size;
  const void* value; /* of VALUE */
  size_t value_size;
  uint64_t number; /* of the others */
} aspen_compare_t;

ASPEN_API void aspen_compare_init(aspen_compare_t* compare, size_t struct_size);
ASPEN_API int32_t aspen_batch_compare(aspen_batch_t* batch, const aspen_compare_t* compare);
/* What is added from here on happens when a comparison does not hold. INVALID_ARGUMENT when it is said twice.
 */
ASPEN_API int32_t aspen_batch_else(aspen_batch_t* batch);
/* What is added between these is a transaction of its own, an operation of the one around it; at most
 * ASPEN_LIMIT_TRANSACTION_DEPTH inside each other. An END without a BEGIN is INVALID_ARGUMENT; so is applying
 * a batch in which an END is missing. */
ASPEN_API int32_t aspen_batch_begin(aspen_batch_t* batch);
ASPEN_API int32_t aspen_batch_end(aspen_batch_t* batch);
/* A put with a lease (0: none) and, if `previous` is 1, a result with the entry that was there. */
ASPEN_API int32_t aspen_batch_put_with(aspen_batch_t* batch, const void* key, size_t key_size,
                                       const void* value, size_t value_size, uint64_t lease,
                                       uint8_t previous);
/* Gives the key that lease (0: none) and leaves its value; nothing happens when it is absent. */
ASPEN_API int32_t aspen_batch_attach(aspen_batch_t* batch, const void* key, size_t key_size, uint64_t lease);
/* Appends an item to a queue, as aspen_queue_put does; `key` and `dedup_id` may be NULL. A full queue fails
 * the whole batch. Its result is an empty change. */
ASPEN_API int32_t aspen_batch_enqueue(aspen_batch_t* batch, const char* queue, const void* data, size_t size,
                                      int64_t delay_ns, const char* key, const char* dedup_id);
/* Acknowledges a queue's item. A stale receipt fails the whole batch with FENCED. */
ASPEN_API int32_t aspen_batch_ack(aspen_batch_t* batch, const char* queue, const char* receipt);
/* As aspen_blob_pin and aspen_blob_unpin, whose errors fail the whole batch; `name` may be NULL. A batch has
 * at most 256 of them, and each result is an empty change. Needs cluster version 4. */
ASPEN_API int32_t aspen_batch_pin(aspen_batch_t* batch, const char* digest, const char* name, int64_t ttl_ns);
ASPEN_API int32_t aspen_batch_unpin(aspen_batch_t* batch, const char* digest, const char* name);
/* A delete whose result, if `previous` is 1, has the entry that was there. */
ASPEN_API int32_t aspen_batch_delete_with(aspen_batch_t* batch, const void* key, size_t key_size,
                                          uint8_t previous);
/* All keys from `start` to `end` (exclusive; size 0: to the last). */
ASPEN_API int32_t aspen_batch_delete_range(aspen_batch_t* batch, const void* start, size_t start_size,
                                           const void* end, size_t end_size, uint8_t previous);
ASPEN_API int32_t aspen_batch_get(aspen_batch_t* batch, const void* key, size_t key_size);
/* Of the options: the range, limit, reverse and keys_only. */
ASPEN_API int32_t aspen_batch_range(aspen_batch_t* batch, const aspen_range_options_t* options);

ASPEN_API int32_t aspen_kv_apply(aspen_node_t* node, const aspen_batch_t* batch,
                                 const aspen_call_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                 aspen_op_t** op);

/* What the operations of an applied batch came to: those of the branches that ran, in their order, the
 * results of a nested transaction between its TRANSACTION and its END. */
enum {
  ASPEN_RESULT_CHANGE = 1,       /* of a put, delete or attach: `existed`, `previous_revision` */
  ASPEN_RESULT_DELETE_RANGE = 2, /* `count` keys were deleted */
  ASPEN_RESULT_GET = 3,          /* `existed` */
  ASPEN_RESULT_RANGE = 4,        /* `more`: the reply does not hold the whole range */
  ASPEN_RESULT_TRANSACTION = 5,  /* `succeeded` */
  ASPEN_RESULT_END = 6
};

typedef struct aspen_result {
  int32_t kind;
  uint8_t existed;
  uint8_t succeeded;
  uint8_t more;
  uint8_t reserved;
  uint64_t previous_revision; /* the mod_revision the key had; 0: it was absent */
  uint64_t count;
  size_t entry_begin; /* its entries: aspen_op_entry from this one to before the next */
  size_t entry_end;
} aspen_result_t;

ASPEN_API size_t aspen_op_result_count(const aspen_op_t* op);
/* ASPEN_OK, or ASPEN_NOT_FOUND past the end. */
ASPEN_API int32_t aspen_op_result(const aspen_op_t* op, size_t index, aspen_result_t* result);

/* Results of key-value operations. */

/* Of a write: its revision. Of a read: the newest revision it could see. Of COMPACTED: the oldest that is
 * kept, the first that can be read or watched. Of REMOTE_ERROR: the application status. */
ASPEN_API uint64_t aspen_op_revision(const aspen_op_t* op);
/* 1 when the write was made: always for put and delete, and when all conditions of a cas or batch held. */
ASPEN_API uint8_t aspen_op_succeeded(const aspen_op_t* op);
/* The index of the condition that did not hold; -1 when none. */
ASPEN_API int64_t aspen_op_failed_condition(const aspen_op_t* op);
ASPEN_API size_t aspen_op_entry_count(const aspen_op_t* op);
/* ASPEN_OK, or ASPEN_NOT_FOUND past the end. */
ASPEN_API int32_t aspen_op_entry(const aspen_op_t* op, size_t index, aspen_entry_t* entry);
/* The lease of that entry's key; 0: none. */
ASPEN_API uint64_t aspen_op_entry_lease(const aspen_op_t* op, size_t index);
/* One per operation of the branch that ran, nested ones not counted. */
ASPEN_API size_t aspen_op_change_count(const aspen_op_t* op);
/* Whether the key was there before, and its mod_revision then (0 when not). Either pointer may be NULL. */
ASPEN_API int32_t aspen_op_change(const aspen_op_t* op, size_t index, uint8_t* existed,
                                  uint64_t* previous_revision);
/* Of a range: whether entries are left, and where to go on. */
ASPEN_API uint8_t aspen_op_more(const aspen_op_t* op);
ASPEN_API const uint8_t* aspen_op_continuation(const aspen_op_t* op, size_t* size);

/* ---- history and quotas ------------------------------------------------------------------------------ */

/* Forgets what the keys were before `revision`: reads at earlier ones fail with COMPACTED. The operation's
 * revision is the oldest that can still be read. One that is not later than what was forgotten already
 * changes nothing. Errors: INVALID_ARGUMENT for a revision that has not happened; PERMISSION_DENIED when the
 * caller's ticket covers only some keys, here and below. */
ASPEN_API int32_t aspen_kv_compact(aspen_node_t* node, uint64_t revision, const aspen_call_options_t* options,
                                   aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* A quota bounds what all keys with a prefix may come to. Writes that would exceed one fail with
 * QUOTA_EXCEEDED, which names it; what shrinks is always allowed. At most ASPEN_LIMIT_QUOTAS.
 *
 * The keys that are there when a prefix gets a quota are counted first: at once when they are few, else in
 * the background, while everything goes on. Until all are counted the quota refuses nothing. */
typedef struct aspen_quota {
  const uint8_t* prefix;
  size_t prefix_size;
  uint64_t bytes_max; /* of keys and values; 0: any */
  uint64_t keys_max;  /* 0: any */
  uint64_t bytes;     /* that there are, as far as they are counted */
  uint64_t keys;
} aspen_quota_t;

/* Sets the quota of the prefix (empty: of all keys), also below what there is; with both limits 0 it has none
 * any more. With the 0.4 defaults, it covers what it did before. Errors: LIMIT_EXCEEDED. */
ASPEN_API int32_t aspen_quota_set(aspen_node_t* node, const void* prefix, size_t prefix_size,
                                  uint64_t bytes_max, uint64_t keys_max, const aspen_call_options_t* options,
                                  aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);
enum { ASPEN_COVERS_KEYS = 0, ASPEN_COVERS_ALL = 1, ASPEN_COVERS_DEFAULT = 2 };
/* Likewise, but with ASPEN_COVERS_ALL, bytes_max also limits the queues, collections, jobs, daemons, logs,
 * blobs and coordination objects whose names have the prefix. Errors: also UNSUPPORTED until all members are
 * upgraded. */
ASPEN_API int32_t aspen_quota_set_covering(aspen_node_t* node, const void* prefix, size_t prefix_size,
                                           uint64_t bytes_max, uint64_t keys_max, uint8_t covers_all,
                                           const aspen_call_options_t* options, aspen_cq_t* queue,
                                           uint64_t tag, aspen_op_t** op);
/* All quotas, by prefix; of a caller whose ticket covers only some keys, those within. */
ASPEN_API int32_t aspen_quota_list(aspen_node_t* node, const aspen_call_options_t* options, aspen_cq_t* queue,
                                   uint64_t tag, aspen_op_t** op);
ASPEN_API size_t aspen_op_quota_count(const aspen_op_t* op);
/* ASPEN_OK, or ASPEN_NOT_FOUND past the end. The prefix is borrowed from the operation. */
ASPEN_API int32_t aspen_op_quota(const aspen_op_t* op, size_t index, aspen_quota_t* quota);
/* 1 while keys of the quota are still to be counted, and it refuses nothing; else 0. */
ASPEN_API uint8_t aspen_op_quota_counting(const aspen_op_t* op, size_t index);
/* The name of the `kind`th kind of data that the quota counts ("keys", "queues", ...), whose bytes it stores
 * in `bytes`. NULL past the end, and for a quota that covers only keys. The name is static. */
ASPEN_API const char* aspen_op_quota_use(const aspen_op_t* op, size_t index, size_t kind, uint64_t* bytes);

/* ---- leases ------------------------------------------------------------------------------------------ */

/* A lease is time that keys are attached to when they are put (`lease` in aspen_call_options_t,
 * aspen_batch_put_with, aspen_txn_put; a put without one detaches), or later (aspen_lease_attach). When the
 * time has run out, or the lease is revoked, all its keys are deleted in one step, at one revision.
 *
 *   aspen_lease_grant(node, 10000000000, NULL, NULL, 0, &op);      ... wait: 10 s ...
 *   uint64_t lease = aspen_op_lease(op);
 *   options.lease = lease;
 *   aspen_kv_put(node, "member/1", 8, "here", 4, &options, NULL, 0, &op);
 *   aspen_lease_keep(node, lease, queue, tag, &kept);              the engine renews it from now on
 *
 * The leader counts the time, on its monotonic clock. A lease does not run out before its time has passed
 * since it was granted, and since the latest keep-alive that succeeded was called. A new leader goes on
 * from the last checkpoint of the time. What holds the leader up (a pause, a disk that stalls, no
 * majority) makes leases last longer, never shorter. So do writes that each take more than a fifth of the
 * shortest lease there is. Else its keys go within about 0.1 s and the time of two writes.
 *
 * There are at most ASPEN_LIMIT_LEASES, of ASPEN_LIMIT_LEASE_KEYS keys and
 * ASPEN_LIMIT_LEASE_VALUE_BYTES of values each. A ticket that covers only some
 * keys grants leases of such keys, and reaches no others: those do not exist for it. */
typedef struct aspen_lease {
  uint64_t lease;       /* its number, never 0 and never used again */
  int64_t ttl_ns;       /* what it was granted for */
  int64_t remaining_ns; /* before it runs out, if nobody keeps it alive */
  uint64_t keys;        /* attached; of a revoke: deleted */
} aspen_lease_t;

/* The operation's lease is the new one. `ttl_ns` is ASPEN_LIMIT_LEASE_TTL_MIN_NS to _MAX_NS. Errors:
 * INVALID_ARGUMENT, LIMIT_EXCEEDED when there are too many leases. */
ASPEN_API int32_t aspen_lease_grant(aspen_node_t* node, int64_t ttl_ns, const aspen_call_options_t* options,
                                    aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);
/* The same, but the lease also ends when its last key is deleted, or is put without it. */
ASPEN_API int32_t aspen_lease_grant_for_put(aspen_node_t* node, int64_t ttl_ns,
                                            const aspen_call_options_t* options, aspen_cq_t* queue,
                                            uint64_t tag, aspen_op_t** op);
/* Deletes its keys and the lease, now. Errors: NOT_FOUND. */
ASPEN_API int32_t aspen_lease_revoke(aspen_node_t* node, uint64_t lease, const aspen_call_options_t* options,
                                     aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);
/* Gives it all its time again, once. `keys` of the result is 0. Errors: NOT_FOUND when it has run out. */
ASPEN_API int32_t aspen_lease_keep_alive(aspen_node_t* node, uint64_t lease,
                                         const aspen_call_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                         aspen_op_t** op);
/* Attaches a key that is there to the lease, and leaves its value; with lease 0 detaches it. Change 0 of the
 * result says whether it was there; if not, nothing has happened. Errors: NOT_FOUND for the lease. */
ASPEN_API int32_t aspen_lease_attach(aspen_node_t* node, uint64_t lease, const void* key, size_t key_size,
                                     const aspen_call_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                     aspen_op_t** op);
/* The lease, and as entries its keys in order, without values and revisions: at most
 * ASPEN_LIMIT_RANGE_ENTRIES and ASPEN_LIMIT_RANGE_BYTES. While aspen_op_more, call again with
 * aspen_op_continuation (NULL: from the first key on). Errors: NOT_FOUND. */
ASPEN_API int32_t aspen_lease_info(aspen_node_t* node, uint64_t lease, const void* continuation,
                                   size_t continuation_size, const aspen_call_options_t* options,
                                   aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);
/* The leases with a higher number than `after` (0: all), by number, at most 10,000: while aspen_op_more, call
 * again with the last one's number. */
ASPEN_API int32_t aspen_lease_list(aspen_node_t* node, uint64_t after, const aspen_call_options_t* options,
                                   aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Has the engine renew the lease, each time a third of its time has passed, all leases that it keeps in as
 * few messages as it can, through failures of members, until the lease is dropped or gone. The operation
 * completes when that ends: with ASPEN_OK when it was dropped, NOT_FOUND when a renewal finds that the lease
 * has run out or was revoked; with defaults before 0.5, DEADLINE_EXCEEDED when none came through in its time;
 * CANCELLED, SHUTDOWN; OVERLOADED when there are 10,000 of these at the node, which do not count among
 * ASPEN_LIMIT_OPS_IN_FLIGHT. Cancelling or freeing it ends it too. The lease itself goes on until its time is
 * over. */
ASPEN_API int32_t aspen_lease_keep(aspen_node_t* node, uint64_t lease, aspen_cq_t* queue, uint64_t tag,
                                   aspen_op_t** op);
/* Ends every aspen_lease_keep of the lease at this node. ASPEN_OK, also when there is none; INVALID_ARGUMENT
 * for a NULL node. */
ASPEN_API int32_t aspen_lease_drop_keep(aspen_node_t* node, uint64_t lease);

/* The number of the first lease of the result; 0 when it has none. */
ASPEN_API uint64_t aspen_op_lease(const aspen_op_t* op);
/* One of everything but a list. */
ASPEN_API size_t aspen_op_lease_count(const aspen_op_t* op);
/* ASPEN_OK, or ASPEN_NOT_FOUND past the end. */
ASPEN_API int32_t aspen_op_lease_at(const aspen_op_t* op, size_t index, aspen_lease_t* lease);

/* ---- optimistic transactions and branches ----------------------------------------------------------- */

/* A transaction that reads before it knows what to write. All its reads are of one revision, with its own
 * changes over it; what it read is remembered, absent keys and the gaps of ranges included. Its commit is one
 * step that is made only if nothing of that has changed meanwhile: if aspen_op_succeeded is 0, reset it and
 * do everything again.
 *
 *   aspen_txn_new(node, &txn);
 *   do {
 *     aspen_txn_reset(txn);
 *     aspen_txn_get(txn, "n", 1, NULL, NULL, 0, &op);      ... wait, read the entry, free ...
 *     aspen_txn_put(txn, "n", 1, value, value_size, 0);
 *     aspen_txn_commit(txn, NULL, NULL, 0, &op);           ... wait ...
 *   } while (aspen_op_status(op) == ASPEN_OK && !aspen_op_succeeded(op));
 *
 * A branch is a copy of the keys with a prefix that costs nothing: it lives longer than a transaction, sees
 * the keys as they were when it was made with its own changes over them, checks at its commit also the keys
 * that it writes, and names those that are in conflict. A branch may have branches, which read through it and
 * are committed into it; at most ASPEN_LIMIT_BRANCH_DEPTH deep. To discard one, free it; its branches are
 * over then, as they are after its commit. An open branch holds back automatic compaction for an hour,
 * unless a disk is nearly full. Once its revision is compacted, its reads and its commit fail with COMPACTED.
 *
 * What is read and changed may come to ASPEN_LIMIT_TRANSACTION_OPS comparisons and operations and
 * ASPEN_LIMIT_TRANSACTION_BYTES. A branch may change ASPEN_LIMIT_REVISION_KEYS keys, and come to 32,768
 * operations; a changed key counts twice. A transaction is used by one thread at a time; its operations may
 * be under way together. */
ASPEN_API int32_t aspen_txn_new(aspen_node_t* node, aspen_txn_t** out);
/* Makes a branch of the store (`parent` NULL) or of another branch; take it with aspen_op_take_txn. The
 * operation's revision is the branch's. Errors: INVALID_ARGUMENT when the prefix is not within the parent's,
 * or the parent is no branch or has been committed; LIMIT_EXCEEDED. */
ASPEN_API int32_t aspen_txn_branch(aspen_node_t* node, aspen_txn_t* parent, const void* prefix,
                                   size_t prefix_size, const aspen_call_options_t* options, aspen_cq_t* queue,
                                   uint64_t tag, aspen_op_t** op);
/* The branch, now the caller's; NULL when it failed or was taken already, or its node is gone. */
ASPEN_API aspen_txn_t* aspen_op_take_txn(aspen_op_t* op);
/* Discards what was not committed. Operations under way go on. */
ASPEN_API void aspen_txn_free(aspen_txn_t* txn);
/* Forgets what a transaction has read and changed. INVALID_ARGUMENT on a branch. */
ASPEN_API int32_t aspen_txn_reset(aspen_txn_t* txn);

/* As aspen_kv_get and aspen_kv_range; of the options, the timeout (and the range). Entries that the
 * transaction has put itself have revisions of 0. */
ASPEN_API int32_t aspen_txn_get(aspen_txn_t* txn, const void* key, size_t key_size,
                                const aspen_call_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                aspen_op_t** op);
ASPEN_API int32_t aspen_txn_range(aspen_txn_t* txn, const aspen_range_options_t* options, aspen_cq_t* queue,
                                  uint64_t tag, aspen_op_t** op);
/* How a branch differs from the store at its revision, or from its parent: one aspen_op_watch_event for each
 * key, in key order, with the previous entry and a revision of 0. Keys that keep their value and lease are
 * left out. Errors: INVALID_ARGUMENT on a transaction; COMPACTED; LIMIT_EXCEEDED if the branch replaces more
 * than a commit may. */
ASPEN_API int32_t aspen_txn_diff(aspen_txn_t* txn, const aspen_call_options_t* options, aspen_cq_t* queue,
                                 uint64_t tag, aspen_op_t** op);
/* Changes are kept until the commit. They return ASPEN_OK, INVALID_ARGUMENT or LIMIT_EXCEEDED, and
 * aspen_txn_message says what was wrong. */
ASPEN_API int32_t aspen_txn_put(aspen_txn_t* txn, const void* key, size_t key_size, const void* value,
                                size_t value_size, uint64_t lease);
ASPEN_API int32_t aspen_txn_delete(aspen_txn_t* txn, const void* key, size_t key_size);
ASPEN_API int32_t aspen_txn_delete_range(aspen_txn_t* txn, const void* start, size_t start_size,
                                         const void* end, size_t end_size);
/* Makes the commit conditional on a fence, as in aspen_call_options_t. There may be several. */
ASPEN_API int32_t aspen_txn_fence(aspen_txn_t* txn, const char* name, uint64_t token);
/* As aspen_batch_enqueue and aspen_batch_ack, as part of the commit. */
ASPEN_API int32_t aspen_txn_enqueue(aspen_txn_t* txn, const char* queue, const void* data, size_t size,
                                    int64_t delay_ns, const char* key, const char* dedup_id);
ASPEN_API int32_t aspen_txn_ack(aspen_txn_t* txn, const char* queue, const char* receipt);
/* As aspen_batch_pin and aspen_batch_unpin, as part of the commit. */
ASPEN_API int32_t aspen_txn_pin(aspen_txn_t* txn, const char* digest, const char* name, int64_t ttl_ns);
ASPEN_API int32_t aspen_txn_unpin(aspen_txn_t* txn, const char* digest, const char* name);
/* What the last of these that failed said; "" when none has. Borrowed until the next one that fails. */
ASPEN_API const char* aspen_txn_message(const aspen_txn_t* txn);

/* Carries it out if nothing that it read has changed (aspen_op_succeeded). A transaction that was committed
 * is empty again; a branch is over, and one of another branch has handed its changes to that one. One that
 * changed nothing succeeds without asking anybody. INVALID_ARGUMENT of a branch that is over, and of a branch
 * of one. */
ASPEN_API int32_t aspen_txn_commit(aspen_txn_t* txn, const aspen_call_options_t* options, aspen_cq_t* queue,
                                   uint64_t tag, aspen_op_t** op);
/* Of a branch's commit that did not succeed: the keys that somebody else has changed, in order, of each range
 * that was read ASPEN_LIMIT_RANGE_ENTRIES at most. A range is named where the branch that it was to be
 * committed into has deleted one. Borrowed from the operation. */
typedef struct aspen_conflict {
  const uint8_t* start;
  size_t start_size;
  const uint8_t* end; /* exclusive; size 0: no end. Of one key: the key and a zero byte. */
  size_t end_size;
} aspen_conflict_t;
ASPEN_API size_t aspen_op_conflict_count(const aspen_op_t* op);
/* ASPEN_OK, or ASPEN_NOT_FOUND past the end. */
ASPEN_API int32_t aspen_op_conflict(const aspen_op_t* op, size_t index, aspen_conflict_t* conflict);

/* ---- watches ---------------------------------------------------------------------------------------- */

/* What changes in a range of keys, as it happens: every change once, in the order of the revisions, and all
 * changes of one revision together. When the member that serves it is lost, a watch goes on at another one
 * where it stood; nothing is left out or told twice.
 *
 *   aspen_watch_options_init(&options, sizeof options);
 *   options.prefix = "user/";
 *   options.prefix_size = 5;
 *   aspen_watch_open(node, &options, NULL, 0, &op);
 *   aspen_op_wait(op, -1);
 *   watch = aspen_op_take_watch(op);
 *   ...
 *   aspen_watch_next(watch, queue, tag, &op);               ... wait ...
 *   for (i = 0; aspen_op_watch_event(op, i, &event) == ASPEN_OK; i++) ...
 *
 * Bounds. The node keeps what was not asked for yet: at most `buffer_bytes` of it (a key with its values, and
 * 64 bytes for each change), and beside that one revision while its parts come in, at most
 * ASPEN_LIMIT_WATCH_REVISION_BYTES. A watch whose reader is slow loses nothing by that: the members wait, and
 * read what it has not seen from their stores. Only when compaction has overtaken it does it end, with
 * COMPACTED and a message that it has fallen behind. A single revision that changes more of the range than
 * ASPEN_LIMIT_WATCH_REVISION_BYTES ends it with LIMIT_EXCEEDED. It never goes on with a gap. */
typedef struct aspen_watch_options {
  uint32_t struct_size;
  uint8_t previous;   /* events bring what the key was before */
  uint8_t no_puts;    /* only deletes are told */
  uint8_t no_deletes; /* only puts are told */
  uint8_t reserved;
  const void* key; /* not NULL: this key alone */
  size_t key_size;
  const void* prefix; /* else, not NULL: keys that begin with this */
  size_t prefix_size;
  const void* start; /* else from this key; NULL: the first */
  size_t start_size;
  const void* end; /* to before this key; NULL or empty: the last one too */
  size_t end_size;
  uint64_t revision;     /* the first that is told, past or to come; 0: what comes after the open */
  int64_t progress_ns;   /* a mark about as often, also in a quiet store; 0: none; at least 100 ms */
  uint64_t buffer_bytes; /* 0: 1 MiB; at most ASPEN_LIMIT_WATCH_BUFFER_BYTES */
  int64_t timeout_ns;    /* of the open; 0: 10 s */
} aspen_watch_options_t;

ASPEN_API void aspen_watch_options_init(aspen_watch_options_t* options, size_t struct_size);

/* Completes when a member serves the watch. One from now on is told whatever is acknowledged from then on,
 * and nothing that was acknowledged before the call; it takes a linearizable read. The operation's revision
 * is the one before the first that is told. Take the watch with aspen_op_take_watch. Errors:
 * INVALID_ARGUMENT, PERMISSION_DENIED, LIMIT_EXCEEDED (ASPEN_LIMIT_WATCHES), UNAVAILABLE. */
ASPEN_API int32_t aspen_watch_open(aspen_node_t* node, const aspen_watch_options_t* options,
                                   aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);
/* The watch, now the caller's; NULL when it failed or was taken already. */
ASPEN_API aspen_watch_t* aspen_op_take_watch(aspen_op_t* op);

/* Completes with the events of one or more whole revisions, or with a mark, which has none. In both cases
 * everything up to aspen_op_revision was told, by this operation or one before: a watch that is opened with
 * the revision after that, at any node, goes on from there. It may take forever; cancelling it loses nothing,
 * the next one goes on. One at a time: another is INVALID_ARGUMENT while it is pending and not cancelled.
 *
 * A status of COMPACTED, LIMIT_EXCEEDED, PERMISSION_DENIED or SHUTDOWN ends the watch, and every further
 * operation says the same. To go on after COMPACTED, with the state as it is, read the range and watch from
 * the revision after that of the read. */
ASPEN_API int32_t aspen_watch_next(aspen_watch_t* watch, aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);
/* The same, with DEADLINE_EXCEEDED after `timeout_ns`; 0: no limit. */
ASPEN_API int32_t aspen_watch_next_within(aspen_watch_t* watch, int64_t timeout_ns, aspen_cq_t* queue,
                                          uint64_t tag, aspen_op_t** op);

enum { ASPEN_EVENT_PUT = 1, ASPEN_EVENT_DELETE = 2 };

typedef struct aspen_watch_event {
  int32_t kind;
  uint8_t has_previous; /* 0: not asked for, absent before, or before the oldest revision that is kept */
  uint8_t reserved[3];
  uint64_t revision;
  uint64_t lease;         /* of a put: that the key has; 0: none */
  aspen_entry_t entry;    /* of a put: as it is at that revision; of a delete: the key, and zeros */
  aspen_entry_t previous; /* as it was before; zeros when there is none */
} aspen_watch_event_t;

ASPEN_API size_t aspen_op_event_count(const aspen_op_t* op);
/* By revision, and by key within one. ASPEN_OK, or ASPEN_NOT_FOUND past the end. */
ASPEN_API int32_t aspen_op_watch_event(const aspen_op_t* op, size_t index, aspen_watch_event_t* event);
/* The lease of that event's `previous`; 0: none. */
ASPEN_API uint64_t aspen_op_event_previous_lease(const aspen_op_t* op, size_t index);

/* Ends the watch at once; a next that waits completes with CANCELLED. So do further ones; with defaults
 * before 0.5 they have INVALID_ARGUMENT. aspen_op_ended is 1 for all of them. */
ASPEN_API void aspen_watch_close(aspen_watch_t* watch);
/* Closes it too. The node need not be open any more. */
ASPEN_API void aspen_watch_free(aspen_watch_t* watch);

/* ---- secondary indexes ------------------------------------------------------------------------------ */

/* An index finds the keys with a prefix by what is in their values. It is kept in the same step as every
 * write, so a scan sees exactly what a read of the keys would.
 *
 *   aspen_index_create(node, "by-email", "user/", 5, "json:/email", NULL, NULL, 0, &op);
 *   ...
 *   aspen_tuple_add_text(tuple, "ada@example.org", 15);
 *   aspen_tuple_pack(tuple, NULL, 0, &value, &value_size);
 *   aspen_index_scan_options_init(&options, sizeof options);
 *   options.value = value, options.value_size = value_size;
 *   aspen_index_scan(node, "by-email", &options, NULL, 0, &op);      ... wait, read the entries, free ...
 *
 * The extractor says what is indexed:
 *
 * - json:POINTER: the value is JSON, and POINTER (RFC 6901, "" or "/user/email") is a place in it. Integers
 * of 64 bits are integers, other numbers doubles. A text with half a surrogate pair, or a number that no
 * double holds, anywhere in it, counts as no JSON.
 * - number:POINTER: the same, only numbers, all of them as doubles.
 * - tuple:N: the value is a packed tuple, and N the number of an item, from 0. A program with a rule of its
 * own packs what it wants found beside the rest.
 * - value: all of the value, as bytes.
 *
 * Each element of an array there, or of a tuple in the tuple, is an entry of its own. A key whose value is of
 * another form, lacks the place, or is an object there is not in the index. Each scan reads the keys with
 * over ASPEN_LIMIT_INDEX_VALUES elements. A scan that comes to a packed value over
 * ASPEN_LIMIT_INDEX_VALUE_BYTES fails with LIMIT_EXCEEDED. At most ASPEN_LIMIT_INDEXES. */

/* Declares it; keys that are there already are entered in the background, which aspen_index_list tells, and
 * scans wait for it. `name` has 1 to 255 bytes. Errors: ALREADY_EXISTS; INVALID_ARGUMENT;
 * LIMIT_EXCEEDED, also when a key would be under more than ASPEN_LIMIT_INDEXES_OF_KEY; PERMISSION_DENIED for
 * callers that may not touch all keys, here and in a drop. */
ASPEN_API int32_t aspen_index_create(aspen_node_t* node, const char* name, const void* prefix,
                                     size_t prefix_size, const char* extractor,
                                     const aspen_call_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                     aspen_op_t** op);
/* The name is free at once. Errors: NOT_FOUND. */
ASPEN_API int32_t aspen_index_drop(aspen_node_t* node, const char* name, const aspen_call_options_t* options,
                                   aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);
/* Text: JSON, an array by age of {"id","name","prefix_hex","extractor","state","records"}, those whose prefix
 * the caller may touch. The state is "building", "ready" or "dropping"; records, how many keys were looked at
 * to build it. */
ASPEN_API int32_t aspen_index_list(aspen_node_t* node, const aspen_call_options_t* options, aspen_cq_t* queue,
                                   uint64_t tag, aspen_op_t** op);

typedef struct aspen_index_scan_options {
  uint32_t struct_size;
  uint8_t reverse;
  uint8_t keys_only; /* entries come without values */
  uint16_t reserved;
  int64_t timeout_ns; /* 0: 10 s */
  const void* value; /* not NULL: the entries of this value, a packed tuple of it; instead of start and end */
  size_t value_size;
  const void* start; /* the first value, a packed tuple; NULL: from the first */
  size_t start_size;
  const void* end; /* exclusive, a packed tuple; NULL or empty: to the last */
  size_t end_size;
  const void* continuation; /* as in aspen_range_options_t */
  size_t continuation_size;
  uint64_t limit; /* entries; 0: as many as a reply holds */
} aspen_index_scan_options_t;

ASPEN_API void aspen_index_scan_options_init(aspen_index_scan_options_t* options, size_t struct_size);
/* Entries in the order of their values, and of their keys where these are equal; linearizable, of the store
 * at the first page. A key with several values comes once for each of them. A reply is bounded and read on as
 * a range's is. Errors: NOT_FOUND. While the index is being built it waits; when its time is over the message
 * says how far that was. */
ASPEN_API int32_t aspen_index_scan(aspen_node_t* node, const char* name,
                                   const aspen_index_scan_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                   aspen_op_t** op);
/* The value that the index has that entry under, a packed tuple of one item; NULL past the end. */
ASPEN_API const uint8_t* aspen_op_index_value(const aspen_op_t* op, size_t entry, size_t* size);

/* ---- directories ------------------------------------------------------------------------------------ */

/* A directory is a path of names that stands for a prefix of a few bytes, under which a program keeps its
 * keys: it opens the directory once and puts the prefix before its own (packed) keys. The prefix stays the
 * same when the directory is moved.
 *
 *   aspen_tuple_add_text(path, "app", 3), aspen_tuple_add_text(path, "users", 5);
 *   aspen_tuple_pack(path, NULL, 0, &packed, &packed_size);
 *   aspen_directory_open(node, packed, packed_size, ASPEN_DIRECTORY_OPEN_OR_CREATE, NULL, 0, NULL, NULL, 0,
 * &op);
 *   ... wait ...
 *   aspen_op_entry(op, 0, &entry);        entry.value is the prefix
 *
 * A path is a packed tuple of texts, of 1 to 255 bytes each, at most 32 of them. Directories lie under the
 * byte fe (docs/reference/wire.md section 14), which programs leave alone. Each call is one step, whatever
 * others do at the same time; OVERLOADED when they are faster again and again. */

enum {
  ASPEN_DIRECTORY_OPEN = 1,          /* NOT_FOUND when it is not there */
  ASPEN_DIRECTORY_CREATE = 2,        /* ALREADY_EXISTS when it is */
  ASPEN_DIRECTORY_OPEN_OR_CREATE = 3 /* creates its parents too, as CREATE does */
};

/* Entry 0: its key is the path's last name, its value the prefix. aspen_op_succeeded: it was created. A
 * `layer` (size 0: none) says what kind of directory it is, in at most 255 bytes: a new one gets it, and one
 * that exists must have it (INVALID_ARGUMENT). */
ASPEN_API int32_t aspen_directory_open(aspen_node_t* node, const void* path, size_t path_size, int32_t how,
                                       const void* layer, size_t layer_size,
                                       const aspen_call_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                       aspen_op_t** op);
/* The directories in it, by name: an entry each, as above. The path may be empty: the first names of all
 * paths. `after`, a name, and `limit` (0: as many as a reply holds) are for reading on while aspen_op_more.
 * Errors: NOT_FOUND. */
ASPEN_API int32_t aspen_directory_list(aspen_node_t* node, const void* path, size_t path_size,
                                       const char* after, uint64_t limit, const aspen_call_options_t* options,
                                       aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);
/* With all that is in it. The new place's parent must exist. Entry 0 as above. Errors: NOT_FOUND;
 * ALREADY_EXISTS; INVALID_ARGUMENT when the new place is inside the old one. */
ASPEN_API int32_t aspen_directory_move(aspen_node_t* node, const void* from, size_t from_size, const void* to,
                                       size_t to_size, const aspen_call_options_t* options, aspen_cq_t* queue,
                                       uint64_t tag, aspen_op_t** op);
/* With all directories and keys in it. aspen_op_succeeded: it was there. Errors: LIMIT_EXCEEDED when these
 * are more than one step may change, 10,000 keys or 1,000 directories; then nothing is removed: delete keys
 * under its prefix first. */
ASPEN_API int32_t aspen_directory_remove(aspen_node_t* node, const void* path, size_t path_size,
                                         const aspen_call_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                         aspen_op_t** op);

/* ---- members ----------------------------------------------------------------------------------------
 * Who opened `node` needs a ticket that lets nodes be members, with all keys (PERMISSION_DENIED). */

/* Moves a member's logs and blobs to the others, takes it out of every Raft group, and removes it. It stops,
 * serves what it is asked through the others, and does not come back by itself; with an empty data directory
 * and a ticket the machine can join anew. A leader hands over first. The default timeout is 10 minutes, and a
 * call that was cut short can be repeated. aspen_op_succeeded: it was a member; else it had been removed
 * before, maybe by a call whose answer was lost. Errors: INVALID_ARGUMENT for an id that is none, for the
 * only voter, and, naming them, if objects would lose their only copy or their quorum
 * (aspen_member_decommission can force that); UNAVAILABLE if copies stop moving; NOT_FOUND for a node that is
 * no member, and none of the last 64 that were removed; DEADLINE_EXCEEDED, after at most 10 s, while another
 * change of members is under way or no majority of the voters that would stay answers, which the message
 * says. */
ASPEN_API int32_t aspen_member_remove(aspen_node_t* node, const char* node_id,
                                      const aspen_call_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                      aspen_op_t** op);
/* Has that voter lead; of NULL, any other than who leads now. Writes wait meanwhile. Text: the id of who
 * leads then. Errors: INVALID_ARGUMENT; NOT_FOUND when it is no voter, and of NULL when no other one is in
 * contact; DEADLINE_EXCEEDED when it did not take over. */
ASPEN_API int32_t aspen_leader_transfer(aspen_node_t* node, const char* node_id,
                                        const aspen_call_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                        aspen_op_t** op);

/* ---- state machines of the program's own ---------------------------------------------------------------
 * A group replicates a state machine that the program provides, beside the store: some of the network's
 * members open it under one number, and each carries out the same commands in the same order. The program
 * works on it in a loop, at its own pace:
 *
 *   aspen_machine_new(&machine);
 *   aspen_group_open(node, 7, machine, 1, NULL, queue, OPENED, &opened);
 *   for (;;) {
 *     aspen_machine_next(machine, NULL, 0, &op);
 *     aspen_op_wait(op, -1);
 *     if (aspen_op_status(op) != ASPEN_OK) break;             ... the group was closed ...
 *     for (size_t i = 0; aspen_op_job(op, i, &job) == ASPEN_OK; ++i) {
 *       ... do what job.kind says ...
 *       aspen_job_answer(op, i, reply, reply_size);
 *     }
 *     aspen_op_free(op);
 *   }
 *
 * What a command does may depend on nothing but the state and the job: no clock (job.time_unix_ns is the same
 * everywhere), no random number, nothing outside. A command that makes no sense is refused, on all members
 * alike. Who proposed it is answered by the leader's machine: the group is as fast as that one. The state
 * lives in the program's memory; the engine asks for a copy from time to time, keeps it on disk with the log
 * of what came after, and gives both back after a restart: so the machine begins empty, not with files of its
 * own. Copies go to members that are far behind, too. Backups are of the store only. */
enum {
  ASPEN_JOB_LOAD = 1,  /* the state is `data` from now on, which a SAVE was answered with; nothing else comes
                        * before  the answer */
  ASPEN_JOB_APPLY = 2, /* carry out the command `data`; the answer is who proposed it's */
  ASPEN_JOB_QUERY = 3, /* answer the question `data`, and change nothing */
  ASPEN_JOB_SAVE = 4   /* answer with all of the state */
};

typedef struct aspen_job {
  int32_t kind;
  uint32_t reserved;
  uint64_t index;       /* of the last command that the state then has, counted from the group's beginning */
  int64_t time_unix_ns; /* of an APPLY; never less than the one before */
  const uint8_t* data;
  size_t data_size;
} aspen_job_t;

/* For one aspen_group_open: one that fails has used it, too. */
ASPEN_API int32_t aspen_machine_new(aspen_machine_t** out);
/* The group it serves stops on this node, unless it was closed. */
ASPEN_API void aspen_machine_free(aspen_machine_t* machine);
/* Completes when there is something to do; one at a time. Errors: SHUTDOWN when the group is closed. */
ASPEN_API int32_t aspen_machine_next(aspen_machine_t* machine, aspen_cq_t* queue, uint64_t tag,
                                     aspen_op_t** op);
ASPEN_API size_t aspen_op_job_count(const aspen_op_t* op);
/* In order. ASPEN_OK, or ASPEN_NOT_FOUND past the end. */
ASPEN_API int32_t aspen_op_job(const aspen_op_t* op, size_t index, aspen_job_t* job);
/* Each job is answered once; those that are not when the operation is freed are refused. Replies to commands
 * and questions are at most ASPEN_LIMIT_VALUE_BYTES. */
ASPEN_API int32_t aspen_job_answer(const aspen_op_t* op, size_t index, const void* data, size_t size);
/* Who proposed the command, or asked, gets INVALID_ARGUMENT with this message. Refusing a LOAD stops the
 * group on this node; refusing a SAVE only means that it is asked for again. */
ASPEN_API int32_t aspen_job_refuse(const aspen_op_t* op, size_t index, const char* message);

/* Takes part in group `group`, a number from 2 to 2^62 - 1 of the program's choice, with a machine that has
 * served none. `found` is 1 on one node: that begins the group, unless a member that can be reached has it
 * already. The others join it. On a node that had a part before it goes on from what is on disk, whatever
 * `found` says. Completes when this node is a voter of the group. Errors: INVALID_ARGUMENT; ALREADY_EXISTS
 * when it is open here; UNSUPPORTED on a client; DEADLINE_EXCEEDED when nobody has founded it yet, or no
 * majority is there. */
ASPEN_API int32_t aspen_group_open(aspen_node_t* node, uint64_t group, aspen_machine_t* machine,
                                   uint8_t found, const aspen_call_options_t* options, aspen_cq_t* queue,
                                   uint64_t tag, aspen_op_t** op);
/* The same for a group with a name and a shared key of 16 to 1,024 bytes. Any node takes part, whatever its
 * ticket allows; a client needs a key_file, beside which it keeps the log. The other functions know the group
 * by aspen_group_number(name). Errors: also PERMISSION_DENIED for a wrong key; UNSUPPORTED only on a client
 * without a key_file; LIMIT_EXCEEDED beyond 64 such groups. */
ASPEN_API int32_t aspen_group_open_named(aspen_node_t* node, const char* name, const void* key,
                                         size_t key_size, aspen_machine_t* machine, uint8_t found,
                                         const aspen_call_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                         aspen_op_t** op);
/* 0 for NULL. */
ASPEN_API uint64_t aspen_group_number(const char* name);
/* Stops taking part, until it is opened again. Its vote counts all the same. Errors: NOT_FOUND. */
ASPEN_API int32_t aspen_group_close(aspen_node_t* node, uint64_t group, const aspen_call_options_t* options,
                                    aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);
/* Takes this node out of the group for good, closes it, and forgets its log and state. Of a group that is not
 * open here the others are not told, and go on counting its vote: open it first. */
ASPEN_API int32_t aspen_group_leave(aspen_node_t* node, uint64_t group, const aspen_call_options_t* options,
                                    aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);
/* Has the command, at most ASPEN_LIMIT_VALUE_BYTES, carried out by all, whoever leads. aspen_op_reply is what
 * the leader's machine answered. It is sent once: after a failure that says MAYBE it may have been applied,
 * and a program that has to know numbers its commands. Errors: NOT_FOUND when the group is not open here, and
 * what the machine refuses with. */
ASPEN_API int32_t aspen_group_propose(aspen_node_t* node, uint64_t group, const void* command,
                                      size_t command_size, const aspen_call_options_t* options,
                                      aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);
/* Asks this node's machine, which has then applied every command that was answered before the call. */
ASPEN_API int32_t aspen_group_query(aspen_node_t* node, uint64_t group, const void* question,
                                    size_t question_size, const aspen_call_options_t* options,
                                    aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);
ASPEN_API const uint8_t* aspen_op_reply(const aspen_op_t* op, size_t* size);

/* ---- backup, restore, verification ------------------------------------------------------------------- */

typedef struct aspen_backup_options {
  uint32_t struct_size;
  /* LINEARIZABLE: everything that was acknowledged before the call is in it. STALE: what the member has
   * applied; needs no leader. */
  int32_t consistency;
  int64_t timeout_ns; /* 0: none */
  /* With a NULL `dir`: a descriptor, not 0, into which the directory is written as a tar archive; it stays
   * the caller's. A reader that takes nothing for 60 s is taken for gone (IO). */
  int32_t stream;
  uint32_t reserved;
  /* An erasure code such as "4+2": each file is written as 6 shards, of which any 4 restore it. NULL: none.
   */
  const char* code;
  const char* const*
      omit_stores; /* named stores to leave out with their logs, such as one without a quorum */
  size_t omit_stores_count;
  /* 1: blobs that were moved to outside storage are named instead of copied. Keep their objects with
   * `keeps_since_ms` of aspen_health_report. */
  uint8_t outside_links;
} aspen_backup_options_t;

ASPEN_API void aspen_backup_options_init(aspen_backup_options_t* options, size_t struct_size);

/* Writes the store as it is at one revision, aspen_op_revision, into the directory `dir` of this machine,
 * which is made (not its parent) or must be empty. Any node can be asked, while the cluster goes on: a member
 * copies its own state, a client asks a member for its. A backup that fails or is interrupted has no
 * manifest.json and is never restored. Text: JSON {"format","version","network_id","node_id","revision",
 * "term","time_unix_ns","compacted","keys","key_bytes","leases","quotas","indexes","sessions","rows",
 * "chunks","bytes","state","files"}. Errors: ALREADY_EXISTS when there is something in `dir`, IO, CORRUPT,
 * UNAVAILABLE, OVERLOADED when the member makes too many already, PERMISSION_DENIED with a ticket for some
 * keys only.
 *
 * To restore one, open a node with `restore_from`: a new network with its keys, leases (with their full
 * time), quotas and indexes. Its revisions go on far above the backup's, so that none is used twice; earlier
 * ones cannot be read or watched (COMPACTED). docs/operating/backup.md has the whole of it. */
ASPEN_API int32_t aspen_backup(aspen_node_t* node, const char* dir, const aspen_backup_options_t* options,
                               aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Checks a directory that no node is using, a node's or a backup's: everything is read and compared with its
 * checksums, and what belongs together is compared with each other. Nothing is changed. Two members' stores
 * of the same revision have the same fingerprint. Text: JSON {"kind": "node" or "backup","path","ok",
 * "problems":[{"code","message"}]}; of a node also {"node_id","network_id","log":{"groups","segments",
 * "first","last","term"},"state":{"revision","compacted","keys","key_bytes","leases","quotas","indexes",
 * "sessions","fingerprint"}}, of a backup {"backup"} with aspen_backup's text. When there are problems, the
 * status is the code of the first of them, mostly CORRUPT, and the text is there too. Errors: NOT_FOUND when
 * it is neither, IN_USE. Freeing a pending operation waits until it has ended. */
ASPEN_API int32_t aspen_verify(const char* dir, aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Makes the damaged directory of a stopped sole member usable again, with all that can be read of its stores
 * and its journal. `is_sole` declares that it has no other voter, for a journal that no longer says so. Text:
 * JSON {"path","set_aside","omitted":[{"kind","name","reason"}]}; `set_aside` is the folder with the damaged
 * files, or null if nothing was damaged. Errors: NOT_FOUND, IN_USE, IO; INVALID_ARGUMENT unless it is a sole
 * member; CORRUPT if the default store cannot be read at all. It cannot be cancelled. */
ASPEN_API int32_t aspen_salvage(const char* dir, uint8_t is_sole, aspen_cq_t* queue, uint64_t tag,
                                aspen_op_t** op);

/* ---- tuples ----------------------------------------------------------------------------------------- */

/* Keys of typed values, in the order of the values: packed, ("user", 9) is below ("user", 10), and everything
 * that begins with ("user", 9) is one range of keys. docs/reference/wire.md section 13 has the bytes, which
 * are those of FoundationDB's tuple layer; the other languages' packages pack and unpack the same.
 *
 *   aspen_tuple_t* tuple;
 *   const uint8_t* key;
 *   size_t key_size;
 *   aspen_tuple_new(&tuple);
 *   aspen_tuple_add_text(tuple, "user", 4);
 *   aspen_tuple_add_int(tuple, 9);
 *   aspen_tuple_pack(tuple, NULL, 0, &key, &key_size);
 *   aspen_kv_put(node, key, key_size, "v", 1, NULL, NULL, 0, &op);
 *   aspen_tuple_free(tuple);
 *
 * A subspace is a prefix: the packed form of what its keys begin with, or any bytes. NULL: none.
 *
 * These calls complete at once. They return ASPEN_OK; ASPEN_INVALID_ARGUMENT, also for a NULL pointer;
 * ASPEN_LIMIT_EXCEEDED over ASPEN_LIMIT_TUPLE_BYTES or ASPEN_LIMIT_TUPLE_DEPTH; or ASPEN_UNSUPPORTED; and
 * aspen_tuple_message says which item or byte. A tuple is used by one thread at a time. */

enum {
  ASPEN_TUPLE_NULL = 0,
  ASPEN_TUPLE_BYTES = 1,
  ASPEN_TUPLE_TEXT = 2,
  ASPEN_TUPLE_BEGIN = 3, /* a nested tuple: its items, and its END, follow */
  ASPEN_TUPLE_END = 4,
  ASPEN_TUPLE_INT = 5,
  ASPEN_TUPLE_UINT = 6, /* only above INT64_MAX */
  ASPEN_TUPLE_FLOAT = 7,
  ASPEN_TUPLE_DOUBLE = 8,
  ASPEN_TUPLE_BOOL = 9,
  ASPEN_TUPLE_UUID = 10
};

typedef struct aspen_tuple_item {
  int32_t type;
  uint32_t reserved;
  const uint8_t* data; /* of BYTES, TEXT (UTF-8 without a NUL at its end) and UUID; else NULL */
  size_t size;
  int64_t int_value; /* of INT; of BOOL: 0 or 1 */
  uint64_t uint_value;
  double float_value; /* of FLOAT and DOUBLE */
} aspen_tuple_item_t;

ASPEN_API int32_t aspen_tuple_new(aspen_tuple_t** out);
ASPEN_API void aspen_tuple_free(aspen_tuple_t* tuple);
/* Without items, as a new one. */
ASPEN_API void aspen_tuple_clear(aspen_tuple_t* tuple);
/* What the last call said that failed; "" when none has. Borrowed until the next call that fails. */
ASPEN_API const char* aspen_tuple_message(const aspen_tuple_t* tuple);

/* Append an item. One that is refused is not appended. */
ASPEN_API int32_t aspen_tuple_add_null(aspen_tuple_t* tuple);
ASPEN_API int32_t aspen_tuple_add_bytes(aspen_tuple_t* tuple, const void* data, size_t size);
/* UTF-8, in which NUL may occur. */
ASPEN_API int32_t aspen_tuple_add_text(aspen_tuple_t* tuple, const char* text, size_t size);
ASPEN_API int32_t aspen_tuple_add_int(aspen_tuple_t* tuple, int64_t value);
ASPEN_API int32_t aspen_tuple_add_uint(aspen_tuple_t* tuple, uint64_t value);
ASPEN_API int32_t aspen_tuple_add_float(aspen_tuple_t* tuple, float value);
ASPEN_API int32_t aspen_tuple_add_double(aspen_tuple_t* tuple, double value);
ASPEN_API int32_t aspen_tuple_add_bool(aspen_tuple_t* tuple, uint8_t value);
ASPEN_API int32_t aspen_tuple_add_uuid(aspen_tuple_t* tuple, const uint8_t uuid[16]);
/* What is appended between these is the content of a nested tuple. */
ASPEN_API int32_t aspen_tuple_begin(aspen_tuple_t* tuple);
ASPEN_API int32_t aspen_tuple_end(aspen_tuple_t* tuple);

/* The key: `prefix` and the packed items. Borrowed until the tuple is packed again or freed. */
ASPEN_API int32_t aspen_tuple_pack(aspen_tuple_t* tuple, const void* prefix, size_t prefix_size,
                                   const uint8_t** data, size_t* size);
/* `start` (inclusive) and `end` (exclusive) of the keys of all tuples that begin with these items and have
 * more. Borrowed as above. */
ASPEN_API int32_t aspen_tuple_range(aspen_tuple_t* tuple, const void* prefix, size_t prefix_size,
                                    const uint8_t** start, size_t* start_size, const uint8_t** end,
                                    size_t* end_size);
/* Makes the tuple the one that `key` holds after `prefix`; when that fails it is empty. A key that does not
 * begin with the prefix, or whose last string only begins as the prefix ends, is INVALID_ARGUMENT. */
ASPEN_API int32_t aspen_tuple_unpack(aspen_tuple_t* tuple, const void* prefix, size_t prefix_size,
                                     const void* key, size_t key_size);

/* Items with BEGINs and ENDs counted. */
ASPEN_API size_t aspen_tuple_count(const aspen_tuple_t* tuple);
/* ASPEN_OK, or ASPEN_NOT_FOUND past the end. Its data is borrowed until the tuple changes or is freed. */
ASPEN_API int32_t aspen_tuple_item(const aspen_tuple_t* tuple, size_t index, aspen_tuple_item_t* item);

/* ---- rules for channels, daemons, the mesh and RPC -------------------------------------------------- */

/* These work on every kind of node, including an embedded one. examples/c has complete programs.
 *
 * Timeouts. `timeout_ns` 0 is the default: 10 s, unless the function's comment gives another. INT64_MAX is no
 * limit. With 1, a _next gives what has arrived and does not wait. A negative timeout has passed: the
 * operation does nothing, and fails with DEADLINE_EXCEEDED, or with defaults before 0.5 with
 * INVALID_ARGUMENT. Only in aspen_op_wait and aspen_cq_wait does it mean no limit.
 *
 * Results. aspen_op_<record> returns one record; aspen_op_<record>_list returns `*count` pointers to records.
 * Both give NULL (and 0) if the operation is pending, failed or has another kind of result. Records belong to
 * the operation, and later versions may append fields. Their texts are never NULL, and their bytes are
 * followed by a NUL that the size does not count. Node ids are text, as from aspen_node_id.
 *
 * Handles. aspen_op_take_<handle> gives the caller the handle of a successful operation, once; a handle that
 * nobody took is closed by aspen_op_free. _close is idempotent and completes a pending _next with an empty
 * batch, or with CANCELLED if that cuts the reply of a call short. _free also closes. A handle does not keep
 * its node open: once the node is closed, its operations fail with SHUTDOWN.
 *
 * Receiving. One _next may be pending per handle; a second fails with INVALID_ARGUMENT. A _next that fails by
 * timeout or cancellation has consumed nothing. A cancellation can come too late, so wait for the operation
 * and read its result before freeing it.
 *
 * Answers. Functions without an `op` answer a request from a _next. They return ASPEN_OK, or INVALID_ARGUMENT
 * or LIMIT_EXCEEDED for a bad argument; the request then fails with the reason. */

/* One item of a list of byte strings. */
typedef struct aspen_bytes {
  const void* data;
  size_t size;
} aspen_bytes_t;

/* For aspen_limit_get: the bytes in all arguments of one call. */
enum { ASPEN_LIMIT_ARGUMENT_BYTES = 32 };

/* A header of a message or a call, in UTF-8. A list has at most 64, with unique names and 16 KiB in all. */
typedef struct aspen_header {
  const char* name;
  const char* value;
} aspen_header_t;

/* The status, 1 to 65535, that a handler attached to its REMOTE_ERROR; otherwise 0. */
ASPEN_API uint32_t aspen_op_application_status(const aspen_op_t* op);
/* Of a call that its handler failed or declined: the handler's own message, without a prefix or a stack
 * trace; otherwise "". Unlike aspen_op_message it keeps control characters, so escape it before you print it.
 */
ASPEN_API const char* aspen_op_remote_message(const aspen_op_t* op);
/* Of a call that has failed: the header or trailer of its reply at `index`. Returns 0 if there are no more.
 */
ASPEN_API uint8_t aspen_op_reply_header(const aspen_op_t* op, size_t index, aspen_header_t* header);
ASPEN_API uint8_t aspen_op_reply_trailer(const aspen_op_t* op, size_t index, aspen_header_t* trailer);

/* BEGIN generated by scripts/gen_api */

/* ---- Actors ----------------------------------------------------------------------------------------- */

/* Objects with methods, whose state is stored after each call. Nothing is replayed, so methods may do
 * I/O. By convention, the arguments are a JSON array, and the reply and the state are JSON. */

/* For aspen_limit_get. */
enum {
  ASPEN_LIMIT_ACTOR_STATE_BYTES = 82, /* size of an actor's state */
  ASPEN_LIMIT_ACTOR_DATA_BYTES = 83   /* size of the arguments or the reply of an actor's method */
};

/* What an actor's method can ask for. */
enum {
  ASPEN_ACTOR_EFFECT_PUBLISH = 1, /* publish `data` on the channel `target` */
  ASPEN_ACTOR_EFFECT_SEND = 2,    /* send `data` to the daemon `target` */
  ASPEN_ACTOR_EFFECT_TELL =
      3, /* call `method` of the actor `id` of the kind `target`, with the arguments `data` */
  ASPEN_ACTOR_EFFECT_SET_TIMER =
      4, /* set the timer `target`, by default named as `method`, which it calls with the arguments `data` */
  ASPEN_ACTOR_EFFECT_CANCEL_TIMER = 5 /* cancel the timer `target` */
};

/* One call of an actor's method. */
typedef struct aspen_actor_work {
  uint64_t id;       /* identifies the item in its answer */
  const char* actor; /* the actor's id */
  const char* method;
  const void* params;
  size_t params_size;
  const void* state; /* before the call */
  size_t state_size;
  uint8_t is_new;    /* the actor has no state yet */
  uint32_t version;  /* of the code that saved the state */
  uint8_t follows;   /* see `batches`; `state`, `is_new` and `version` do not apply */
  const char* timer; /* the timer that makes the call, or empty */
  const aspen_header_t* headers;
  size_t headers_count;
  int64_t timeout_ns; /* after this time in its method, the call has failed and the method may be cancelled;
                         or 0 */
  uint64_t handler;   /* for aspen_set_origin */
  const char* key; /* the same whenever the method runs for this call, and different for every other call */
} aspen_actor_work_t;
ASPEN_API const aspen_actor_work_t* const* aspen_op_actor_work_list(const aspen_op_t* op, size_t* count);

/* A one-way call, a timer or an output that has failed. */
typedef struct aspen_actor_dead_letter {
  const char* name; /* KIND/ID#NUMBER */
  const char* kind;
  const char* id; /* of the actor that was to run or send it */
  const char* method;
  const void* params; /* empty for a ticket that has only `admin` */
  size_t params_size;
  const char* timer;  /* empty for a one-way call */
  const char* sender; /* KIND/ID of the actor that told it, or empty */
  const char* reason;
  int64_t failed_at_ms; /* Unix time */
} aspen_actor_dead_letter_t;
ASPEN_API const aspen_actor_dead_letter_t* const* aspen_op_actor_dead_letter_list(const aspen_op_t* op,
                                                                                  size_t* count);

/* A stored actor. */
typedef struct aspen_actor_info {
  const char* name; /* KIND/ID */
  const char* kind;
  const char* id;
  const char* host; /* a node id; the node that would run a call now, or empty */
  uint32_t version; /* of the code that saved the state */
  uint64_t state_bytes;
  const void* state; /* empty in a list, and for a ticket that has only `admin` */
  size_t state_size;
  const char* const* timers;
  size_t timers_count;
  uint64_t outputs_pending;
} aspen_actor_info_t;
ASPEN_API const aspen_actor_info_t* aspen_op_actor_info(const aspen_op_t* op);
ASPEN_API const aspen_actor_info_t* const* aspen_op_actor_info_list(const aspen_op_t* op, size_t* count);

/* This node's registration as a host of one kind of actors. After a close, running calls still end. */
typedef struct aspen_actor_host aspen_actor_host_t;
ASPEN_API aspen_actor_host_t* aspen_op_take_actor_host(aspen_op_t* op);
ASPEN_API void aspen_actor_host_close(aspen_actor_host_t* actor_host);
ASPEN_API void aspen_actor_host_free(aspen_actor_host_t* actor_host);

typedef struct aspen_actor_register_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  uint32_t version;   /* of the state's format; a host does not run an actor of a higher one */
  uint8_t batches;    /* an item that `follows` runs after the one before, on the state that it left */
  const char* const* methods; /* all that the host has; work has these spellings, and one-way calls and timers
                                 of others wait for another host. Empty: it gets every call */
  size_t methods_count;
  int64_t method_timeout_ns; /* after which a running method fails with DEADLINE_EXCEEDED and changes nothing;
                                0: none */
  const char* const* method_timeouts; /* exceptions from it, each METHOD=NANOSECONDS */
  size_t method_timeouts_count;
  int64_t idle_expiry_ns; /* an actor without calls for this long is deleted, unless it has timers, outputs or
                             dead letters; 0: never */
  uint32_t overdue_max;   /* for a host whose methods block threads: it takes no calls while this many have
                             timed out and not returned; 0: no limit */
  int64_t retry_for_ns;   /* a one-way call that fails is tried again until it is this old; 0: it is a dead
                             letter at once */
  uint32_t partitions;    /* the count of the partitions over which the kind is spread by id, if this store is
                             one of them */
  const char* stray_calls; /* which one-way calls and workflows' calls go to another partition: `route`,
                              `same_kind` or `stay`; empty: as the defaults say */
} aspen_actor_register_options_t;
ASPEN_API void aspen_actor_register_options_init(aspen_actor_register_options_t* options, size_t struct_size);

/* Makes this node a host of the actors of `kind`. It needs the permission `daemon` on `KIND/`. Result:
 * aspen_op_take_actor_host. Errors: ALREADY_EXISTS, LIMIT_EXCEEDED, PERMISSION_DENIED, UNSUPPORTED. */
ASPEN_API int32_t aspen_actor_register(aspen_node_t* node, const char* kind,
                                       const aspen_actor_register_options_t* options, aspen_cq_t* queue,
                                       uint64_t tag, aspen_op_t** op);

typedef struct aspen_actor_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  uint64_t caller;    /* as in a call; a method cannot delete its own actor */
} aspen_actor_options_t;
ASPEN_API void aspen_actor_options_init(aspen_actor_options_t* options, size_t struct_size);

/* Waits for calls. They can run at the same time, except for one that `follows`. An item that failed, or
 * whose new state is over the limit, leaves the state that it got. An empty batch means that the handle
 * is closed. No default timeout. Result: aspen_op_actor_work_list. */
ASPEN_API int32_t aspen_actor_host_next(aspen_actor_host_t* actor_host, const aspen_actor_options_t* options,
                                        aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Completes a call with its reply and the actor's whole state. The same state, without effects, writes
 * nothing. Does not wait, and ignores a request that has ended. */
ASPEN_API int32_t aspen_actor_host_answer(aspen_actor_host_t* actor_host, uint64_t work, const void* reply,
                                          size_t reply_size, const void* state, size_t state_size);

/* Fails a call. The caller gets REMOTE_ERROR with `message`, and the actor stays as it was. Does not
 * wait, and ignores a request that has ended. */
ASPEN_API int32_t aspen_actor_host_fail(aspen_actor_host_t* actor_host, uint64_t work, const char* message);

/* Adds an effect to a call, before its answer. Effects are stored with the state, and take place once. An
 * invalid effect fails the call. Does not wait, and ignores a request that has ended. `effect`:
 * ASPEN_ACTOR_EFFECT_*. */
ASPEN_API int32_t aspen_actor_host_emit(aspen_actor_host_t* actor_host, uint64_t work, int32_t effect,
                                        const char* target, const char* id, const char* method,
                                        const void* data, size_t data_size, int64_t delay_ns,
                                        int64_t period_ns);

typedef struct aspen_actor_call_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  uint64_t caller;    /* the id of this node's work item that makes the call, to detect cycles; or 0 */
  const aspen_header_t* headers; /* passed to the method */
  size_t headers_count;
  const char* idempotency_key; /* for a day after a call with this key has succeeded, the actor's others get
                                  its reply and do not run */
} aspen_actor_call_options_t;
ASPEN_API void aspen_actor_call_options_init(aspen_actor_call_options_t* options, size_t struct_size);

/* Calls a method of the actor `id` of `kind`, which its first call creates. An acknowledged call has
 * changed the state exactly once. `params`: at most ASPEN_LIMIT_ACTOR_DATA_BYTES. Result: aspen_op_reply.
 * Errors: NOT_FOUND, REMOTE_ERROR, LIMIT_EXCEEDED, PERMISSION_DENIED, QUOTA_EXCEEDED. */
ASPEN_API int32_t aspen_actor_call(aspen_node_t* node, const char* kind, const char* id, const char* method,
                                   const void* params, size_t params_size,
                                   const aspen_actor_call_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                   aspen_op_t** op);

/* Reads a stored actor, without running it. Result: aspen_op_actor_info. Errors: NOT_FOUND,
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_actor_get(aspen_node_t* node, const char* kind, const char* id,
                                  const aspen_actor_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                  aspen_op_t** op);

typedef struct aspen_actor_list_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  const char* kind;   /* empty: all kinds */
} aspen_actor_list_options_t;
ASPEN_API void aspen_actor_list_options_init(aspen_actor_list_options_t* options, size_t struct_size);

/* Lists actors by name. Pass an empty `after` for the first page, then the last name received; an empty
 * page is the end. Result: aspen_op_actor_info_list. */
ASPEN_API int32_t aspen_actor_list(aspen_node_t* node, const char* after,
                                   const aspen_actor_list_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                   aspen_op_t** op);

/* Deletes an actor's state, timers, undelivered outputs and dead letters. A later call creates it again.
 * Errors: NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_actor_delete(aspen_node_t* node, const char* kind, const char* id,
                                     const aspen_actor_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                     aspen_op_t** op);

typedef struct aspen_actor_set_state_options {
  uint32_t struct_size;
  int64_t timeout_ns;   /* 0: the default */
  uint8_t sets_version; /* otherwise the state keeps its version */
  uint32_t version;     /* of the new state's format */
} aspen_actor_set_state_options_t;
ASPEN_API void aspen_actor_set_state_options_init(aspen_actor_set_state_options_t* options,
                                                  size_t struct_size);

/* Replaces an actor's stored state, to repair it. It needs no host, and keeps the timers and outputs.
 * `state`: at most ASPEN_LIMIT_ACTOR_STATE_BYTES. Errors: NOT_FOUND, LIMIT_EXCEEDED, PERMISSION_DENIED,
 * QUOTA_EXCEEDED. */
ASPEN_API int32_t aspen_actor_set_state(aspen_node_t* node, const char* kind, const char* id,
                                        const void* state, size_t state_size,
                                        const aspen_actor_set_state_options_t* options, aspen_cq_t* queue,
                                        uint64_t tag, aspen_op_t** op);

/* Lists dead letters by actor, the oldest first. Pass an empty `after` for the first page, then the last
 * name received; an empty page is the end. Result: aspen_op_actor_dead_letter_list. */
ASPEN_API int32_t aspen_actor_dead_letters(aspen_node_t* node, const char* after,
                                           const aspen_actor_list_options_t* options, aspen_cq_t* queue,
                                           uint64_t tag, aspen_op_t** op);

/* Runs a dead letter's call again. If that succeeds, it counts once and the letter is gone; otherwise the
 * letter stays. Errors: NOT_FOUND, REMOTE_ERROR, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_actor_retry(aspen_node_t* node, const char* letter,
                                    const aspen_actor_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                    aspen_op_t** op);

/* Deletes a dead letter. Errors: NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_actor_discard(aspen_node_t* node, const char* letter,
                                      const aspen_actor_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                      aspen_op_t** op);

/* ---- Administration --------------------------------------------------------------------------------- */

/* Forced actions, operators' signatures, the audit log, and everybody's objects. Making a key, inspecting
 * and signing work on any node, without a network; the other operations need the admin permission. */

/* A request for a forced action and, unless it was only inspected, the leader's answer. */
typedef struct aspen_forced_action {
  const char* request; /* what operators sign: aspenrequest1... */
  const char* network; /* a node id */
  const char* action;
  const char* target;
  const char* arguments; /* the other signed arguments, for people */
  uint64_t expires_unix_ms;
  const char* effect;         /* what it does, for people */
  const char* const* daemons; /* the first 1,000 daemons that it affects */
  size_t daemons_count;
  uint64_t daemons_total;
  uint32_t required;          /* the signatures that it needs */
  const char* const* signers; /* the public keys of those who signed */
  size_t signers_count;
  uint8_t applied;
} aspen_forced_action_t;
ASPEN_API const aspen_forced_action_t* aspen_op_forced_action(const aspen_op_t* op);

/* Who must sign forced actions. */
typedef struct aspen_operators {
  uint32_t required; /* 0: the admin permission is enough */
  const char* const* keys;
  size_t keys_count;
} aspen_operators_t;
ASPEN_API const aspen_operators_t* aspen_op_operators(const aspen_op_t* op);

/* A new key pair. */
typedef struct aspen_operator_key {
  const char* key;    /* the public key: operator-... */
  const char* secret; /* aspensecret1... */
} aspen_operator_key_t;
ASPEN_API const aspen_operator_key_t* aspen_op_operator_key(const aspen_op_t* op);

/* One operator's approval of one request. */
typedef struct aspen_operator_signature {
  const char* key;       /* the signer's public key */
  const char* signature; /* aspensignature1... */
} aspen_operator_signature_t;
ASPEN_API const aspen_operator_signature_t* aspen_op_operator_signature(const aspen_op_t* op);

/* An administrative action that was carried out. */
typedef struct aspen_audit_entry {
  uint64_t revision;     /* at which the entry was written */
  uint64_t time_unix_ms; /* by the clock of the member that served the action */
  const char* by;        /* a node id; the node that asked for it */
  const char* ticket;    /* the id of that node's ticket; empty for the founder */
  const char* action;
  const char* target;
  const char* detail;         /* for people */
  const char* const* signers; /* operators' public keys */
  size_t signers_count;
} aspen_audit_entry_t;
ASPEN_API const aspen_audit_entry_t* const* aspen_op_audit_entry_list(const aspen_op_t* op, size_t* count);

/* A queue, a collection, a job kind, a service of the registry, or a lock or another coordination object. */
typedef struct aspen_object_info {
  const char* kind; /* such as lock, queue, map, service or job-kind */
  const char* name;
  uint64_t stored_bytes; /* of its items and claims */
  uint64_t claims;       /* its holders, waiters, workers or endpoints */
} aspen_object_info_t;
ASPEN_API const aspen_object_info_t* const* aspen_op_object_info_list(const aspen_op_t* op, size_t* count);

typedef struct aspen_force_options {
  uint32_t struct_size;
  int64_t timeout_ns;      /* 0: the default */
  const char* to;          /* a node id; evict: the new host; empty: the best one */
  int64_t duration_ns;     /* freeze: from 1 s to a day; 0: 10 minutes */
  uint32_t required;       /* operators: how many must sign; 0 removes the requirement */
  const char* const* keys; /* operators: at most 16 public keys */
  size_t keys_count;
  int64_t lifetime_ns; /* until the request expires: at most 7 days; 0: 1 hour */
  uint8_t dry_run;     /* only show the effect */
} aspen_force_options_t;
ASPEN_API void aspen_force_options_init(aspen_force_options_t* options, size_t struct_size);

/* Forces `evict`, `restart`, `cutover`, `abort`, `accept` or `quarantine` on the daemon `target`; or,
 * with an empty target, `freeze`, `thaw` or `operators`. If signatures are required, make a dry run, have
 * its request signed, and submit that. Result: aspen_op_forced_action. Errors: PERMISSION_DENIED,
 * NOT_FOUND, LIMIT_EXCEEDED. */
ASPEN_API int32_t aspen_force(aspen_node_t* node, const char* action, const char* target,
                              const aspen_force_options_t* options, aspen_cq_t* queue, uint64_t tag,
                              aspen_op_t** op);

typedef struct aspen_force_submit_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  uint8_t dry_run;    /* only check the signatures and show the effect */
} aspen_force_submit_options_t;
ASPEN_API void aspen_force_submit_options_init(aspen_force_submit_options_t* options, size_t struct_size);

/* Carries out a signed request. A request works once; after that it fails with ALREADY_EXISTS. Result:
 * aspen_op_forced_action. Errors: PERMISSION_DENIED, NOT_FOUND, ALREADY_EXISTS, LIMIT_EXCEEDED. */
ASPEN_API int32_t aspen_force_submit(aspen_node_t* node, const char* request, const char* const* signatures,
                                     size_t signatures_count, const aspen_force_submit_options_t* options,
                                     aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

typedef struct aspen_admin_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
} aspen_admin_options_t;
ASPEN_API void aspen_admin_options_init(aspen_admin_options_t* options, size_t struct_size);

/* Decodes a request, so that an operator sees what a signature would allow. Result:
 * aspen_op_forced_action. */
ASPEN_API int32_t aspen_force_inspect(aspen_node_t* node, const char* request,
                                      const aspen_admin_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                      aspen_op_t** op);

/* Signs a request with an operator's secret key. Result: aspen_op_operator_signature. */
ASPEN_API int32_t aspen_force_sign(aspen_node_t* node, const char* request, const char* secret,
                                   const aspen_admin_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                   aspen_op_t** op);

/* Makes an operator's key pair, and stores it nowhere. Result: aspen_op_operator_key. */
ASPEN_API int32_t aspen_operator_keygen(aspen_node_t* node, const aspen_admin_options_t* options,
                                        aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Returns the operators' keys and how many of them must sign. Result: aspen_op_operators. Errors:
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_operator_list(aspen_node_t* node, const aspen_admin_options_t* options,
                                      aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Lists the administrative actions, oldest first: the latest 1,000 of each kind. Result:
 * aspen_op_audit_entry_list. Errors: PERMISSION_DENIED. */
ASPEN_API int32_t aspen_audit_list(aspen_node_t* node, const aspen_admin_options_t* options,
                                   aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Lists the objects whose names start with `prefix`, after the given one: first job kinds, then the
 * others, each by name. An empty page is the end. Result: aspen_op_object_info_list. Errors:
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_object_list(aspen_node_t* node, const char* prefix, const char* after_kind,
                                    const char* after_name, const aspen_admin_options_t* options,
                                    aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Deletes an object with all that it stores, and ends its claims. A large one takes several writes;
 * repeat it after a timeout. Errors: PERMISSION_DENIED, NOT_FOUND, WRONG_KIND, UNSUPPORTED. */
ASPEN_API int32_t aspen_object_remove(aspen_node_t* node, const char* kind, const char* name,
                                      const aspen_admin_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                      aspen_op_t** op);

/* Makes the keys with `prefix` read-only, except for writes that are fenced by the lock `lock`. An empty
 * `lock` ends that. It needs the permission admin only on the prefix. Errors: PERMISSION_DENIED,
 * LIMIT_EXCEEDED, UNSUPPORTED. */
ASPEN_API int32_t aspen_kv_protect(aspen_node_t* node, const char* prefix, const char* lock,
                                   const aspen_admin_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                   aspen_op_t** op);

/* ---- Blobs ------------------------------------------------------------------------------------------ */

/* Large immutable objects, addressed by their BLAKE3 digest in hex and replicated on the members' disks.
 * A blob is kept while it has a pin, and every put adds one. Without a timeout, a call that moves data
 * runs as long as it makes progress. */

/* For aspen_limit_get. */
enum {
  ASPEN_LIMIT_BLOB_BYTES = 68,      /* size of one blob */
  ASPEN_LIMIT_BLOB_CALL_BYTES = 69, /* bytes of one put, get, write or read */
  ASPEN_LIMIT_BLOB_PINS = 70        /* pins of one blob */
};

/* A stored blob. */
typedef struct aspen_blob_info {
  const char* digest; /* BLAKE3 in hex, as b3sum prints it */
  uint64_t size;
  uint32_t replicas;          /* the copies wanted; 0 if it is only in outside storage */
  const char* const* holders; /* node ids; the members that have a full copy */
  size_t holders_count;
  const char* const* pins;
  size_t pins_count;
  const char* location;             /* STORE:PATH of a linked blob */
  const char* code;                 /* its erasure code, such as 4+2; empty for full copies */
  const char* const* shard_holders; /* node ids; the members that have a shard */
  size_t shard_holders_count;
  const char* const* pin_expiries; /* for each pin, Unix milliseconds in decimal; 0: never */
  size_t pin_expiries_count;
} aspen_blob_info_t;
ASPEN_API const aspen_blob_info_t* aspen_op_blob_info(const aspen_op_t* op);
ASPEN_API const aspen_blob_info_t* const* aspen_op_blob_info_list(const aspen_op_t* op, size_t* count);

/* What a garbage collection deleted. */
typedef struct aspen_blobs_collected {
  uint64_t blobs;
  uint64_t bytes; /* counting each blob once */
} aspen_blobs_collected_t;
ASPEN_API const aspen_blobs_collected_t* aspen_op_blobs_collected(const aspen_op_t* op);

/* A blob that is being written. Closing it before it is finished stores nothing. */
typedef struct aspen_blob_writer aspen_blob_writer_t;
ASPEN_API aspen_blob_writer_t* aspen_op_take_blob_writer(aspen_op_t* op);
ASPEN_API void aspen_blob_writer_close(aspen_blob_writer_t* blob_writer);
ASPEN_API void aspen_blob_writer_free(aspen_blob_writer_t* blob_writer);

/* An open blob. It fetches ahead of sequential reads. */
typedef struct aspen_blob_reader aspen_blob_reader_t;
ASPEN_API aspen_blob_reader_t* aspen_op_take_blob_reader(aspen_op_t* op);
ASPEN_API void aspen_blob_reader_close(aspen_blob_reader_t* blob_reader);
ASPEN_API void aspen_blob_reader_free(aspen_blob_reader_t* blob_reader);

/* Provides the files of a directory as outside storage, until it is closed. */
typedef struct aspen_blob_files aspen_blob_files_t;
ASPEN_API aspen_blob_files_t* aspen_op_take_blob_files(aspen_op_t* op);
ASPEN_API void aspen_blob_files_close(aspen_blob_files_t* blob_files);
ASPEN_API void aspen_blob_files_free(aspen_blob_files_t* blob_files);

typedef struct aspen_blob_put_options {
  uint32_t struct_size;
  int64_t timeout_ns;  /* 0: the default */
  uint32_t replicas;   /* 1 to 7; 0: three, or all members of a smaller cluster */
  const char* pin;     /* the name of the pin that keeps it; empty: `default` */
  int64_t ttl_ns;      /* of the pin; 0: until it is removed */
  const char* channel; /* on which the digest is published once the blob is durable */
  const char* code;    /* an erasure code such as 4+2, instead of replicas */
} aspen_blob_put_options_t;
ASPEN_API void aspen_blob_put_options_init(aspen_blob_put_options_t* options, size_t struct_size);

/* Stores a blob. Completes when a majority of its replicas is synced, or with a code all shards. `data`:
 * at most ASPEN_LIMIT_BLOB_CALL_BYTES. No default timeout. Result: aspen_op_blob_info. Errors:
 * LIMIT_EXCEEDED, QUOTA_EXCEEDED, UNAVAILABLE, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_blob_put(aspen_node_t* node, const void* data, size_t data_size,
                                 const aspen_blob_put_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                 aspen_op_t** op);

typedef struct aspen_blob_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
} aspen_blob_options_t;
ASPEN_API void aspen_blob_options_init(aspen_blob_options_t* options, size_t struct_size);

/* Reads `length` verified bytes from `offset`, or fewer at the end. A `length` of 0 means all the rest.
 * No default timeout. Result: aspen_op_reply. Errors: NOT_FOUND, CORRUPT, UNAVAILABLE, LIMIT_EXCEEDED,
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_blob_get(aspen_node_t* node, const char* digest, uint64_t offset, uint64_t length,
                                 const aspen_blob_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                 aspen_op_t** op);

/* Starts a blob that is written in parts. No default timeout. Result: aspen_op_take_blob_writer. Errors:
 * LIMIT_EXCEEDED, QUOTA_EXCEEDED, UNAVAILABLE, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_blob_create(aspen_node_t* node, const aspen_blob_put_options_t* options,
                                    aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Appends bytes, in the order of the calls. Completes when the holders keep up. An error ends the blob.
 * No default timeout. Errors: LIMIT_EXCEEDED, QUOTA_EXCEEDED, UNAVAILABLE. */
ASPEN_API int32_t aspen_blob_writer_write(aspen_blob_writer_t* blob_writer, const void* data,
                                          size_t data_size, const aspen_blob_options_t* options,
                                          aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Ends the blob. Completes when a majority of its replicas is synced, or with a code all shards. No
 * default timeout. Result: aspen_op_blob_info. Errors: QUOTA_EXCEEDED, UNAVAILABLE. */
ASPEN_API int32_t aspen_blob_writer_finish(aspen_blob_writer_t* blob_writer,
                                           const aspen_blob_options_t* options, aspen_cq_t* queue,
                                           uint64_t tag, aspen_op_t** op);

/* Opens a blob for reading. Result: aspen_op_take_blob_reader. Errors: NOT_FOUND, LIMIT_EXCEEDED,
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_blob_open(aspen_node_t* node, const char* digest, const aspen_blob_options_t* options,
                                  aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Describes the open blob, without asking a member. Result: aspen_op_blob_info. */
ASPEN_API int32_t aspen_blob_reader_info(aspen_blob_reader_t* blob_reader,
                                         const aspen_blob_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                         aspen_op_t** op);

/* Reads like blob_get. After an error the reader can still be used. No default timeout. Result:
 * aspen_op_reply. Errors: NOT_FOUND, CORRUPT, UNAVAILABLE, LIMIT_EXCEEDED. */
ASPEN_API int32_t aspen_blob_reader_read(aspen_blob_reader_t* blob_reader, uint64_t offset, uint64_t length,
                                         const aspen_blob_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                         aspen_op_t** op);

/* Describes a blob. Result: aspen_op_blob_info. Errors: NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_blob_stat(aspen_node_t* node, const char* digest, const aspen_blob_options_t* options,
                                  aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Lists the blobs that the node may read, by digest. Pass an empty `after` for the first page, then the
 * last name received; an empty page is the end. Result: aspen_op_blob_info_list. */
ASPEN_API int32_t aspen_blob_list(aspen_node_t* node, const char* after, const aspen_blob_options_t* options,
                                  aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

typedef struct aspen_blob_pin_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  int64_t ttl_ns;     /* 0: until it is removed */
} aspen_blob_pin_options_t;
ASPEN_API void aspen_blob_pin_options_init(aspen_blob_pin_options_t* options, size_t struct_size);

/* Adds a pin, or extends the pin of that name. An empty `name` is the default pin. Result:
 * aspen_op_blob_info. Errors: NOT_FOUND, LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_blob_pin(aspen_node_t* node, const char* digest, const char* name,
                                 const aspen_blob_pin_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                 aspen_op_t** op);

/* Removes a pin, if the blob has it. Members delete a blob that has had no pin for a day. Result:
 * aspen_op_blob_info. Errors: NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_blob_unpin(aspen_node_t* node, const char* digest, const char* name,
                                   const aspen_blob_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                   aspen_op_t** op);

typedef struct aspen_blob_convert_options {
  uint32_t struct_size;
  int64_t timeout_ns;  /* 0: the default */
  const char* code;    /* an erasure code such as 4+2; empty: full copies */
  uint32_t replicas;   /* without a code: 1 to 7; 0: three, or all members of a smaller cluster */
  const char* outside; /* instead: the outside storage that takes the place of all copies; needs `admin` */
} aspen_blob_convert_options_t;
ASPEN_API void aspen_blob_convert_options_init(aspen_blob_convert_options_t* options, size_t struct_size);

/* Changes a blob to an erasure code or to full copies. It keeps its digest, and stays readable. No
 * default timeout. Result: aspen_op_blob_info. Errors: NOT_FOUND, QUOTA_EXCEEDED, UNAVAILABLE,
 * UNSUPPORTED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_blob_convert(aspen_node_t* node, const char* digest,
                                     const aspen_blob_convert_options_t* options, aspen_cq_t* queue,
                                     uint64_t tag, aspen_op_t** op);

typedef struct aspen_blob_collect_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  int64_t grace_ns;   /* spares blobs that had a pin within this time */
} aspen_blob_collect_options_t;
ASPEN_API void aspen_blob_collect_options_init(aspen_blob_collect_options_t* options, size_t struct_size);

/* Deletes the blobs that have no pin now. No default timeout. Result: aspen_op_blobs_collected. Errors:
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_blob_collect(aspen_node_t* node, const aspen_blob_collect_options_t* options,
                                     aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Adds a blob whose bytes stay in outside storage. `location` is STORE:PATH, where STORE is an RPC
 * service. No default timeout. Result: aspen_op_blob_info. Errors: UNAVAILABLE, REMOTE_ERROR,
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_blob_link(aspen_node_t* node, const char* location,
                                  const aspen_blob_put_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                  aspen_op_t** op);

/* Provides the outside storage `store` from the files under `directory`. Result:
 * aspen_op_take_blob_files. Errors: NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_blob_serve_files(aspen_node_t* node, const char* store, const char* directory,
                                         const aspen_blob_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                         aspen_op_t** op);

typedef struct aspen_blob_configure_options {
  uint32_t struct_size;
  int64_t timeout_ns;      /* 0: the default */
  uint64_t capacity_bytes; /* of this member's copies; at first, the free space of its disk */
  uint64_t cache_bytes;    /* of chunks in memory; at first, 32 MiB */
  int64_t repair_after_ns; /* until a failed member's copies are replaced; at first, 30 s */
} aspen_blob_configure_options_t;
ASPEN_API void aspen_blob_configure_options_init(aspen_blob_configure_options_t* options, size_t struct_size);

/* Changes this node's settings until it closes. 0 leaves a setting unchanged. */
ASPEN_API int32_t aspen_blob_configure(aspen_node_t* node, const aspen_blob_configure_options_t* options,
                                       aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* ---- Event bus -------------------------------------------------------------------------------------- */

/* JSON events in shards, kept in memory, event logs, Redis Streams or NATS JetStream. A shard keeps each
 * producer's events in order. Closing a bus ends its subscriptions, and leaves 5 s to store its buffered
 * events. */

/* For aspen_limit_get. */
enum {
  ASPEN_LIMIT_BUS_EVENT_BYTES = 67 /* size of one event */
};

/* What an emit does when the buffer is full. */
enum {
  ASPEN_BUS_OVERFLOW_BLOCK = 0,       /* wait for space; BACKPRESSURE at the timeout */
  ASPEN_BUS_OVERFLOW_FAIL = 1,        /* fail with BACKPRESSURE */
  ASPEN_BUS_OVERFLOW_DROP_OLDEST = 2, /* drop the oldest events that were not sent yet */
  ASPEN_BUS_OVERFLOW_DROP_NEWEST = 3  /* drop the new events */
};

/* An event that was read. */
typedef struct aspen_bus_event {
  const void* data; /* JSON */
  size_t data_size;
  uint32_t shard;
  uint64_t offset;    /* counts the shard's events, from 0 */
  uint64_t time_ms;   /* Unix time at which the back end stored it */
  const char* cursor; /* resumes after this event */
  uint8_t more;       /* in the last record of a poll: it stopped before the end */
} aspen_bus_event_t;
ASPEN_API const aspen_bus_event_t* const* aspen_op_bus_event_list(const aspen_op_t* op, size_t* count);

/* The counters of one handle. emitted = stored + duplicates + dropped + buffered. */
typedef struct aspen_bus_counters {
  uint32_t shards;
  uint64_t emitted;
  uint64_t stored;
  uint64_t duplicates; /* the back end had them from an earlier run or attempt */
  uint64_t dropped;    /* by the overflow policy */
  uint64_t buffered;   /* not acknowledged yet */
  uint64_t buffered_bytes;
  uint64_t retries;   /* failed attempts to store a batch */
  uint64_t delivered; /* to polls and subscriptions */
  uint64_t missed;    /* removed by retention, and skipped */
  const char* error;  /* why storing fails now; otherwise empty */
} aspen_bus_counters_t;
ASPEN_API const aspen_bus_counters_t* aspen_op_bus_counters(const aspen_op_t* op);

/* A producer and reader of one bus. */
typedef struct aspen_bus aspen_bus_t;
ASPEN_API aspen_bus_t* aspen_op_take_bus(aspen_op_t* op);
ASPEN_API void aspen_bus_close(aspen_bus_t* bus);
ASPEN_API void aspen_bus_free(aspen_bus_t* bus);

/* Follows a bus from a cursor. */
typedef struct aspen_bus_subscription aspen_bus_subscription_t;
ASPEN_API aspen_bus_subscription_t* aspen_op_take_bus_subscription(aspen_op_t* op);
ASPEN_API void aspen_bus_subscription_close(aspen_bus_subscription_t* bus_subscription);
ASPEN_API void aspen_bus_subscription_free(aspen_bus_subscription_t* bus_subscription);

typedef struct aspen_bus_open_options {
  uint32_t struct_size;
  int64_t timeout_ns;     /* 0: the default */
  const char* url;        /* memory:// (the default), log://, redis://HOST or nats://HOST */
  uint32_t shards;        /* 0: those of the existing bus, or 1 */
  uint64_t events_max;    /* retention of each shard, stored with the bus; 0: unchanged */
  int32_t overflow;       /* ASPEN_BUS_OVERFLOW_* */
  uint64_t buffer_bytes;  /* of unacknowledged events; 0: 16 MiB */
  const char* nonce_file; /* identifies the producer across restarts; created if absent */
} aspen_bus_open_options_t;
ASPEN_API void aspen_bus_open_options_init(aspen_bus_open_options_t* options, size_t struct_size);

/* Connects to the back end, and creates the bus if it does not exist. Result: aspen_op_take_bus. Errors:
 * UNAVAILABLE, PERMISSION_DENIED, UNSUPPORTED, IN_USE, LIMIT_EXCEEDED. */
ASPEN_API int32_t aspen_bus_open(aspen_node_t* node, const char* name,
                                 const aspen_bus_open_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                 aspen_op_t** op);

typedef struct aspen_bus_emit_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  const char* key;    /* events with the same key go to the same shard */
  uint64_t sequence;  /* with a nonce file: the first event's number in every run, from 1 */
} aspen_bus_emit_options_t;
ASPEN_API void aspen_bus_emit_options_init(aspen_bus_emit_options_t* options, size_t struct_size);

/* Emits JSON events in order, all or none. Completes when they are buffered. `events`: at most
 * ASPEN_LIMIT_BUS_EVENT_BYTES each. Errors: BACKPRESSURE, LIMIT_EXCEEDED. */
ASPEN_API int32_t aspen_bus_emit(aspen_bus_t* bus, const aspen_bytes_t* events, size_t events_count,
                                 const aspen_bus_emit_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                 aspen_op_t** op);

typedef struct aspen_bus_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
} aspen_bus_options_t;
ASPEN_API void aspen_bus_options_init(aspen_bus_options_t* options, size_t struct_size);

/* Completes when the back end has acknowledged all earlier events. After an error they stay buffered.
 * Errors: UNAVAILABLE, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_bus_flush(aspen_bus_t* bus, const aspen_bus_options_t* options, aspen_cq_t* queue,
                                  uint64_t tag, aspen_op_t** op);

typedef struct aspen_bus_read_options {
  uint32_t struct_size;
  int64_t timeout_ns;   /* 0: the default */
  const char* cursor;   /* empty: the oldest event; end: only new events */
  const char* filter;   /* a JSON object; empty: all events */
  uint32_t count_max;   /* events per batch; 0: 100 in a poll, 1000 in a subscription */
  uint8_t skip_removed; /* continue after events that retention has removed */
} aspen_bus_read_options_t;
ASPEN_API void aspen_bus_read_options_init(aspen_bus_read_options_t* options, size_t struct_size);

/* Reads stored events without waiting for new ones. The last record has no data: it holds the next
 * cursor. Result: aspen_op_bus_event_list. Errors: UNAVAILABLE, COMPACTED, NOT_FOUND. */
ASPEN_API int32_t aspen_bus_poll(aspen_bus_t* bus, const aspen_bus_read_options_t* options, aspen_cq_t* queue,
                                 uint64_t tag, aspen_op_t** op);

/* Reads the counters. Result: aspen_op_bus_counters. */
ASPEN_API int32_t aspen_bus_statistics(aspen_bus_t* bus, const aspen_bus_options_t* options,
                                       aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Opens a subscription at a cursor. Result: aspen_op_take_bus_subscription. Errors: UNAVAILABLE,
 * NOT_FOUND, LIMIT_EXCEEDED. */
ASPEN_API int32_t aspen_bus_subscribe(aspen_bus_t* bus, const aspen_bus_read_options_t* options,
                                      aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Waits for events, also through outages of the back end. An empty batch is the end of the stream. No
 * default timeout. Result: aspen_op_bus_event_list. Errors: COMPACTED, NOT_FOUND. */
ASPEN_API int32_t aspen_bus_subscription_next(aspen_bus_subscription_t* bus_subscription,
                                              const aspen_bus_options_t* options, aspen_cq_t* queue,
                                              uint64_t tag, aspen_op_t** op);

/* ---- Channels --------------------------------------------------------------------------------------- */

/* Publish and subscribe, directly between peers. A channel name is segments joined by `/`. In a pattern,
 * `*` matches one segment and a final `>` one or more. A subscription gets each publisher's messages in
 * order. */

/* For aspen_limit_get. */
enum {
  ASPEN_LIMIT_CHANNEL_MESSAGE_BYTES = 36, /* size of one message */
  ASPEN_LIMIT_CHANNEL_PUBLISH_BYTES = 37, /* size of one batch, with a small overhead per message */
  ASPEN_LIMIT_CHANNEL_WINDOW_BYTES = 38,  /* unread bytes per subscription and publisher */
  ASPEN_LIMIT_CHANNEL_POLICIES = 61,      /* channel policies of a cluster */
  ASPEN_LIMIT_CHANNEL_RETAIN = 62,        /* retained messages of one channel */
  ASPEN_LIMIT_CHANNEL_DELTA_BYTES = 63    /* values that a producer keeps after its snapshot */
};

/* How messages travel to a subscription. */
enum {
  ASPEN_DELIVERY_AUTOMATIC = 0, /* as the policy says, or else ordered */
  ASPEN_DELIVERY_LOSSY = 1,     /* in datagrams, which are not sent again */
  ASPEN_DELIVERY_ORDERED = 2,   /* nothing is lost while the subscriber keeps reading */
  ASPEN_DELIVERY_RELIABLE = 3   /* kept until acknowledged */
};

/* What happens when a subscription's queue is full. */
enum {
  ASPEN_OVERFLOW_AUTOMATIC = 0,   /* as the policy says, or else the default of the delivery class */
  ASPEN_OVERFLOW_BLOCK = 1,       /* publishers wait */
  ASPEN_OVERFLOW_DROP_OLDEST = 2, /* the oldest unread message is dropped */
  ASPEN_OVERFLOW_DROP_NEWEST = 3, /* the new message is dropped */
  ASPEN_OVERFLOW_DISCONNECT = 4   /* the subscription ends with BACKPRESSURE */
};

/* Where a channel's messages go. */
enum {
  ASPEN_VISIBILITY_GLOBAL = 0,         /* to every subnet */
  ASPEN_VISIBILITY_SUBNET_LOCAL = 1,   /* only to the publisher's subnet */
  ASPEN_VISIBILITY_PARENT_VISIBLE = 2, /* also to the subnets above it */
  ASPEN_VISIBILITY_EXPORTED = 3        /* also to the subnets in export_to and below them */
};

/* Why a subscription gets a message. */
enum {
  ASPEN_MESSAGE_KIND_LIVE = 0,       /* in the normal course */
  ASPEN_MESSAGE_KIND_RETAINED = 1,   /* a member kept it for late joiners */
  ASPEN_MESSAGE_KIND_SNAPSHOT = 2,   /* a producer's state; its later values follow */
  ASPEN_MESSAGE_KIND_REDELIVERED = 3 /* a subscriber in the queue group did not acknowledge it */
};

/* A message that a subscription received. */
typedef struct aspen_channel_message {
  const char* channel;
  const void* data;
  size_t data_size;
  const char* publisher; /* a node id */
  uint64_t session;      /* changes when the publisher restarts */
  uint64_t sequence;     /* counts the session's messages on all channels, from 1 */
  uint64_t missed;       /* this publisher's messages that were lost just before this one */
  int32_t kind;          /* ASPEN_MESSAGE_KIND_* */
  const aspen_header_t* headers;
  size_t headers_count;
  const void* cause; /* of a daemon's output; otherwise empty */
  size_t cause_size;
  const char* error; /* with as_json, why data is not JSON; otherwise empty */
} aspen_channel_message_t;
ASPEN_API const aspen_channel_message_t* const* aspen_op_channel_message_list(const aspen_op_t* op,
                                                                              size_t* count);

/* What became of one message. A queue group counts as one subscription. */
typedef struct aspen_publish_report {
  uint32_t attempted;         /* matching subscriptions */
  uint32_t delivered;         /* those whose node has queued it */
  const char* const* refused; /* node ids; the nodes of the others */
  size_t refused_count;
  const char* const* reasons; /* for each: denied, tags, queue_full, closed or unconfirmed */
  size_t reasons_count;
} aspen_publish_report_t;
ASPEN_API const aspen_publish_report_t* aspen_op_publish_report(const aspen_op_t* op);

/* The counters of a subscription. */
typedef struct aspen_subscription_counters {
  uint64_t delivered; /* messages read */
  uint64_t delivered_bytes;
  uint64_t missed; /* messages lost, including those after the last one read */
  uint64_t queued; /* unread messages */
  uint64_t queued_bytes;
  uint64_t publishers; /* those that have sent to it and not left */
} aspen_subscription_counters_t;
ASPEN_API const aspen_subscription_counters_t* aspen_op_subscription_counters(const aspen_op_t* op);

/* A subscription as a producer's node sees it. */
typedef struct aspen_consumer_info {
  const char* node;      /* a node id */
  uint64_t subscription; /* unique on that node */
  const char* state;     /* active, or why not: denied, tags, subnet or consumer_limit */
  uint64_t sent;         /* messages queued for it */
  uint64_t sent_bytes;
  uint64_t dropped;      /* by this node */
  uint64_t queued_bytes; /* not yet received */
} aspen_consumer_info_t;
ASPEN_API const aspen_consumer_info_t* const* aspen_op_consumer_info_list(const aspen_op_t* op,
                                                                          size_t* count);

/* The rules for the channels that match a pattern. */
typedef struct aspen_channel_policy {
  const char* pattern;
  const char* publish_permission;
  const char* const* publish_tags;
  size_t publish_tags_count;
  const char* subscribe_permission;
  const char* const* subscribe_tags;
  size_t subscribe_tags_count;
  int32_t delivery; /* ASPEN_DELIVERY_* */
  int32_t overflow; /* ASPEN_OVERFLOW_* */
  uint32_t queue_bytes;
  uint32_t queue_messages;
  uint32_t retain;
  const char* publish_where;
  const char* subscribe_where;
  int32_t visibility; /* ASPEN_VISIBILITY_* */
  const char* const* export_to;
  size_t export_to_count;
} aspen_channel_policy_t;
ASPEN_API const aspen_channel_policy_t* const* aspen_op_channel_policy_list(const aspen_op_t* op,
                                                                            size_t* count);

/* The rules that give each node its subnet. */
typedef struct aspen_subnet_rules {
  const char* const* rules; /* each is TAG:LEVELS */
  size_t rules_count;
} aspen_subnet_rules_t;
ASPEN_API const aspen_subnet_rules_t* aspen_op_subnet_rules(const aspen_op_t* op);

/* A live node and its subnet. */
typedef struct aspen_subnet_node {
  const char* node;   /* a node id */
  const char* subnet; /* four levels, such as 1.2.0.0 */
} aspen_subnet_node_t;
ASPEN_API const aspen_subnet_node_t* const* aspen_op_subnet_node_list(const aspen_op_t* op, size_t* count);

/* The sending end of a typed stream. */
typedef struct aspen_producer aspen_producer_t;
ASPEN_API aspen_producer_t* aspen_op_take_producer(aspen_op_t* op);
ASPEN_API void aspen_producer_close(aspen_producer_t* producer);
ASPEN_API void aspen_producer_free(aspen_producer_t* producer);

/* A subscription to the channels that match a pattern. */
typedef struct aspen_subscription aspen_subscription_t;
ASPEN_API aspen_subscription_t* aspen_op_take_subscription(aspen_op_t* op);
ASPEN_API void aspen_subscription_close(aspen_subscription_t* subscription);
ASPEN_API void aspen_subscription_free(aspen_subscription_t* subscription);

typedef struct aspen_publish_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  const aspen_header_t* headers;
  size_t headers_count;
  uint8_t no_wait; /* fail with BACKPRESSURE instead of waiting */
} aspen_publish_options_t;
ASPEN_API void aspen_publish_options_init(aspen_publish_options_t* options, size_t struct_size);

/* Publishes one message. Completes when it is queued for every subscriber. `message`: at most
 * ASPEN_LIMIT_CHANNEL_MESSAGE_BYTES. Errors: LIMIT_EXCEEDED, PERMISSION_DENIED, BACKPRESSURE. */
ASPEN_API int32_t aspen_channel_publish(aspen_node_t* node, const char* channel, const void* message,
                                        size_t message_size, const aspen_publish_options_t* options,
                                        aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Publishes messages in order. Completes when they are queued for every subscriber. `messages`: at most
 * ASPEN_LIMIT_CHANNEL_MESSAGE_BYTES each. Errors: LIMIT_EXCEEDED, PERMISSION_DENIED, BACKPRESSURE. */
ASPEN_API int32_t aspen_channel_publish_many(aspen_node_t* node, const char* channel,
                                             const aspen_bytes_t* messages, size_t messages_count,
                                             const aspen_publish_options_t* options, aspen_cq_t* queue,
                                             uint64_t tag, aspen_op_t** op);

typedef struct aspen_flush_options {
  uint32_t struct_size;
  int64_t timeout_ns;       /* 0: the default */
  uint8_t handled;          /* also wait until reliable queue groups have acknowledged */
  const char* empty_groups; /* with `handled`, for a group whose last subscriber has just closed: wait or
                               skip; empty: as the defaults say */
} aspen_flush_options_t;
ASPEN_API void aspen_flush_options_init(aspen_flush_options_t* options, size_t struct_size);

/* Completes when the subscribers' nodes have everything that this node published before. Errors:
 * UNAVAILABLE. */
ASPEN_API int32_t aspen_channel_flush(aspen_node_t* node, const aspen_flush_options_t* options,
                                      aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

typedef struct aspen_subscribe_options {
  uint32_t struct_size;
  int64_t timeout_ns;                /* 0: the default */
  const char* group;                 /* a queue group: each message goes to one member */
  int32_t delivery;                  /* ASPEN_DELIVERY_* */
  int32_t overflow;                  /* ASPEN_OVERFLOW_* */
  uint32_t queue_bytes;              /* 0: 16 MiB */
  uint32_t queue_messages;           /* 0: no limit */
  const char* publisher;             /* a node id; only this node's messages */
  const char* const* publisher_tags; /* that publishers must have; with a leading !, must not */
  size_t publisher_tags_count;
  uint8_t skip_retained;
  uint8_t as_json; /* check that data is JSON, and convert CBOR */
  uint32_t
      attempts_max; /* how often a subscriber in a reliable queue group gets a message that it nacks; 0: 5 */
  uint8_t padding_72[8]; /* unused; makes struct_size differ from an earlier header's */
} aspen_subscribe_options_t;
ASPEN_API void aspen_subscribe_options_init(aspen_subscribe_options_t* options, size_t struct_size);

/* Subscribes to the channels that match `pattern`. Completes when the known publishers have the
 * subscription. Result: aspen_op_take_subscription. Errors: LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_channel_subscribe(aspen_node_t* node, const char* pattern,
                                          const aspen_subscribe_options_t* options, aspen_cq_t* queue,
                                          uint64_t tag, aspen_op_t** op);

typedef struct aspen_receive_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  uint32_t count_max; /* the most messages in one batch; 0: the default */
} aspen_receive_options_t;
ASPEN_API void aspen_receive_options_init(aspen_receive_options_t* options, size_t struct_size);

/* Acknowledges the previous batch and waits for messages. An empty batch is the end of the stream. No
 * default timeout. Result: aspen_op_channel_message_list. Errors: BACKPRESSURE. */
ASPEN_API int32_t aspen_subscription_next(aspen_subscription_t* subscription,
                                          const aspen_receive_options_t* options, aspen_cq_t* queue,
                                          uint64_t tag, aspen_op_t** op);

typedef struct aspen_channel_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
} aspen_channel_options_t;
ASPEN_API void aspen_channel_options_init(aspen_channel_options_t* options, size_t struct_size);

/* In a reliable queue group, acknowledges the messages that were read. In any subscription it counts as a
 * read, so a program that works through a large batch is not frozen. */
ASPEN_API int32_t aspen_subscription_ack(aspen_subscription_t* subscription,
                                         const aspen_channel_options_t* options, aspen_cq_t* queue,
                                         uint64_t tag, aspen_op_t** op);

typedef struct aspen_subscription_nack_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  uint8_t give_up;    /* make this attempt the last */
} aspen_subscription_nack_options_t;
ASPEN_API void aspen_subscription_nack_options_init(aspen_subscription_nack_options_t* options,
                                                    size_t struct_size);

/* In a reliable queue group, has the next read return the last batch again, after a delay. After the last
 * attempt the batch is dropped, and its publisher's next flush with `handled` fails. */
ASPEN_API int32_t aspen_subscription_nack(aspen_subscription_t* subscription,
                                          const aspen_subscription_nack_options_t* options, aspen_cq_t* queue,
                                          uint64_t tag, aspen_op_t** op);

/* Stops new messages, and waits up to 5 s for those in transit. The stream ends after the last one has
 * been read. In a reliable queue group it ends at the next read, and the unread messages of connected
 * publishers go to other members. */
ASPEN_API int32_t aspen_subscription_drain(aspen_subscription_t* subscription,
                                           const aspen_channel_options_t* options, aspen_cq_t* queue,
                                           uint64_t tag, aspen_op_t** op);

/* Reads the counters. Result: aspen_op_subscription_counters. */
ASPEN_API int32_t aspen_subscription_statistics(aspen_subscription_t* subscription,
                                                const aspen_channel_options_t* options, aspen_cq_t* queue,
                                                uint64_t tag, aspen_op_t** op);

/* Publishes one message. Completes when each subscriber's node has answered, or was silent for 3 s.
 * `message`: at most ASPEN_LIMIT_CHANNEL_MESSAGE_BYTES. Result: aspen_op_publish_report. Errors:
 * LIMIT_EXCEEDED, PERMISSION_DENIED, BACKPRESSURE. */
ASPEN_API int32_t aspen_channel_publish_report(aspen_node_t* node, const char* channel, const void* message,
                                               size_t message_size, const aspen_publish_options_t* options,
                                               aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

typedef struct aspen_produce_options {
  uint32_t struct_size;
  int64_t timeout_ns;               /* 0: the default */
  uint8_t cbor;                     /* convert the JSON values to CBOR */
  const char* to;                   /* a node id; a direct stream to this node */
  const char* const* consumer_tags; /* that consumers must have; with a leading !, must not */
  size_t consumer_tags_count;
  uint32_t consumers_max;    /* 0: no limit */
  uint64_t bytes_per_second; /* to all consumers together; 0: no limit */
} aspen_produce_options_t;
ASPEN_API void aspen_produce_options_init(aspen_produce_options_t* options, size_t struct_size);

/* Opens a producer. Its consumers are the subscriptions that match `channel`. Result:
 * aspen_op_take_producer. Errors: LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_channel_produce(aspen_node_t* node, const char* channel,
                                        const aspen_produce_options_t* options, aspen_cq_t* queue,
                                        uint64_t tag, aspen_op_t** op);

/* Publishes JSON values in order. `values`: at most ASPEN_LIMIT_CHANNEL_MESSAGE_BYTES each. Errors:
 * LIMIT_EXCEEDED, PERMISSION_DENIED, BACKPRESSURE. */
ASPEN_API int32_t aspen_producer_send(aspen_producer_t* producer, const aspen_bytes_t* values,
                                      size_t values_count, const aspen_publish_options_t* options,
                                      aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Sets the state after all values sent so far. A new consumer gets it, and then every later value.
 * `state`: at most ASPEN_LIMIT_CHANNEL_MESSAGE_BYTES. Errors: LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_producer_snapshot(aspen_producer_t* producer, const void* state, size_t state_size,
                                          const aspen_channel_options_t* options, aspen_cq_t* queue,
                                          uint64_t tag, aspen_op_t** op);

/* Lists the consumers once at least `active_min` are active. Has no default timeout. No default timeout.
 * Result: aspen_op_consumer_info_list. */
ASPEN_API int32_t aspen_producer_consumers(aspen_producer_t* producer, uint32_t active_min,
                                           const aspen_channel_options_t* options, aspen_cq_t* queue,
                                           uint64_t tag, aspen_op_t** op);

typedef struct aspen_channel_policy_options {
  uint32_t struct_size;
  int64_t timeout_ns;              /* 0: the default */
  const char* publish_permission;  /* that publishers need as well, such as admin */
  const char* const* publish_tags; /* that publishers must have; with a leading !, must not */
  size_t publish_tags_count;
  const char* subscribe_permission;
  const char* const* subscribe_tags;
  size_t subscribe_tags_count;
  int32_t delivery;          /* ASPEN_DELIVERY_*; the default of subscriptions */
  int32_t overflow;          /* ASPEN_OVERFLOW_*; imposed on subscriptions */
  uint32_t queue_bytes;      /* the most that a subscription may choose; 0: no rule */
  uint32_t queue_messages;   /* likewise */
  uint32_t retain;           /* the last messages of each channel that late joiners get */
  const char* publish_where; /* a predicate that publishers must match */
  const char* subscribe_where;
  int32_t visibility;           /* ASPEN_VISIBILITY_* */
  const char* const* export_to; /* with the visibility exported: subnets, such as 1.2 */
  size_t export_to_count;
} aspen_channel_policy_options_t;
ASPEN_API void aspen_channel_policy_options_init(aspen_channel_policy_options_t* options, size_t struct_size);

/* Creates or replaces the policy for `pattern`. Needs the admin permission and a quorum. Errors:
 * LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_channel_policy_set(aspen_node_t* node, const char* pattern,
                                           const aspen_channel_policy_options_t* options, aspen_cq_t* queue,
                                           uint64_t tag, aspen_op_t** op);

/* Removes the policy for `pattern`. Errors: NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_channel_policy_remove(aspen_node_t* node, const char* pattern,
                                              const aspen_channel_options_t* options, aspen_cq_t* queue,
                                              uint64_t tag, aspen_op_t** op);

/* Lists the policies by pattern. Result: aspen_op_channel_policy_list. */
ASPEN_API int32_t aspen_channel_policies(aspen_node_t* node, const aspen_channel_options_t* options,
                                         aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Replaces the subnet rules, each TAG:LEVELS such as region=eu:1. Needs the admin permission and a
 * quorum. Errors: LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_subnet_set_rules(aspen_node_t* node, const char* const* rules, size_t rules_count,
                                         const aspen_channel_options_t* options, aspen_cq_t* queue,
                                         uint64_t tag, aspen_op_t** op);

/* Reads the subnet rules. Result: aspen_op_subnet_rules. */
ASPEN_API int32_t aspen_subnet_get_rules(aspen_node_t* node, const aspen_channel_options_t* options,
                                         aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Lists the subnet of each live node. Result: aspen_op_subnet_node_list. */
ASPEN_API int32_t aspen_subnet_nodes(aspen_node_t* node, const aspen_channel_options_t* options,
                                     aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* ---- The cluster's time ----------------------------------------------------------------------------- */

/* A store's time never goes back. It stays ahead after a majority's clocks were ahead. */

/* What is being corrected. */
typedef struct aspen_clock_correction {
  int64_t shift_ns; /* the most that a store's time is ahead; 0: none is */
} aspen_clock_correction_t;
ASPEN_API const aspen_clock_correction_t* aspen_op_clock_correction(const aspen_op_t* op);

typedef struct aspen_clock_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
} aspen_clock_options_t;
ASPEN_API void aspen_clock_options_init(aspen_clock_options_t* options, size_t struct_size);

/* Runs the time of each store that is ahead at half speed until it is right. Nothing expires early. Needs
 * `admin`. Result: aspen_op_clock_correction. Errors: PERMISSION_DENIED, UNSUPPORTED. */
ASPEN_API int32_t aspen_clock_correct(aspen_node_t* node, const aspen_clock_options_t* options,
                                      aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* ---- Collections ------------------------------------------------------------------------------------ */

/* Replicated maps, sets, lists, cells and priority queues. A collection exists while it has items. */

/* For aspen_limit_get. */
enum {
  ASPEN_LIMIT_COLLECTION_KEY_BYTES = 49,   /* bytes of a key or set member */
  ASPEN_LIMIT_COLLECTION_VALUE_BYTES = 50, /* bytes of a collection's value */
  ASPEN_LIMIT_COLLECTION_BATCH_ITEMS = 51  /* items that one write carries, or moves within a list */
};

/* The kinds of collections. */
enum {
  ASPEN_COLLECTION_KIND_MAP = 0,           /* keys with values */
  ASPEN_COLLECTION_KIND_SET = 1,           /* keys without values */
  ASPEN_COLLECTION_KIND_LIST = 2,          /* values by index */
  ASPEN_COLLECTION_KIND_CELL = 3,          /* at most one value */
  ASPEN_COLLECTION_KIND_ONCE = 4,          /* a cell that ignores all puts but the first */
  ASPEN_COLLECTION_KIND_PRIORITY_QUEUE = 5 /* keys with values, by priority and then by age */
};

/* What a write does. A negative index counts from the end. */
enum {
  ASPEN_COLLECTION_ACTION_PUT = 0,    /* stores the items; `number` is a list's index or the priority */
  ASPEN_COLLECTION_ACTION_REMOVE = 1, /* removes the keys */
  ASPEN_COLLECTION_ACTION_SWAP = 2,   /* map, cell: replaces `expected` by the value; none means absent */
  ASPEN_COLLECTION_ACTION_APPEND = 3, /* list: adds the values at the end */
  ASPEN_COLLECTION_ACTION_INSERT = 4, /* list: adds the values before index `number` */
  ASPEN_COLLECTION_ACTION_POP = 5,    /* list, priority queue (0 or -1): takes the item at index `number` */
  ASPEN_COLLECTION_ACTION_CLEAR = 6   /* removes all items, in several steps if there are many */
};

/* What a read returns. */
enum {
  ASPEN_COLLECTION_QUERY_SIZE = 0, /* the number of items */
  ASPEN_COLLECTION_QUERY_KEY = 1,  /* the item with `key`, which is empty for a cell */
  ASPEN_COLLECTION_QUERY_INDEX = 2 /* the item at `index`; only 0 and -1 unless it is a list */
};

/* What happened to an item. */
enum {
  ASPEN_COLLECTION_CHANGE_PUT = 0,    /* stored or replaced */
  ASPEN_COLLECTION_CHANGE_INSERT = 1, /* inserted into a list */
  ASPEN_COLLECTION_CHANGE_REMOVE = 2  /* removed; only its key or index is given */
};

/* The result of a write or read, with the item that was popped or found. */
typedef struct aspen_collection_result {
  uint64_t count; /* items added, removed, swapped or found */
  uint64_t size;  /* of the collection, after a write or a size query */
  const void* key;
  size_t key_size;
  const void* value;
  size_t value_size;
  int64_t priority;
} aspen_collection_result_t;
ASPEN_API const aspen_collection_result_t* aspen_op_collection_result(const aspen_op_t* op);

/* An item, or a change of one. */
typedef struct aspen_collection_item {
  int32_t change; /* ASPEN_COLLECTION_CHANGE_* */
  const void* key;
  size_t key_size;
  const void* value;
  size_t value_size;
  uint64_t index; /* in a list */
  int64_t priority;
  uint64_t revision;
} aspen_collection_item_t;
ASPEN_API const aspen_collection_item_t* const* aspen_op_collection_item_list(const aspen_op_t* op,
                                                                              size_t* count);

/* Where a feed begins. */
typedef struct aspen_collection_feed_info {
  uint64_t revision; /* of its initial items; its changes come after that */
} aspen_collection_feed_info_t;
ASPEN_API const aspen_collection_feed_info_t* aspen_op_collection_feed_info(const aspen_op_t* op);

/* A stream of a collection's items and changes. */
typedef struct aspen_collection_feed aspen_collection_feed_t;
ASPEN_API aspen_collection_feed_t* aspen_op_take_collection_feed(aspen_op_t* op);
ASPEN_API void aspen_collection_feed_close(aspen_collection_feed_t* collection_feed);
ASPEN_API void aspen_collection_feed_free(aspen_collection_feed_t* collection_feed);

typedef struct aspen_collection_write_options {
  uint32_t struct_size;
  int64_t timeout_ns;            /* 0: the default */
  int64_t number;                /* an index or a priority */
  const aspen_bytes_t* expected; /* of a swap: one value, or none */
  size_t expected_count;
} aspen_collection_write_options_t;
ASPEN_API void aspen_collection_write_options_init(aspen_collection_write_options_t* options,
                                                   size_t struct_size);

/* Changes a collection atomically. A set takes no values; lists and cells take no keys. `kind`:
 * ASPEN_COLLECTION_KIND_*. `action`: ASPEN_COLLECTION_ACTION_*. `keys`: at most
 * ASPEN_LIMIT_COLLECTION_KEY_BYTES each. `values`: at most ASPEN_LIMIT_COLLECTION_VALUE_BYTES each.
 * Result: aspen_op_collection_result. Errors: WRONG_KIND, NOT_FOUND, LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_collection_write(aspen_node_t* node, int32_t kind, const char* name, int32_t action,
                                         const aspen_bytes_t* keys, size_t keys_count,
                                         const aspen_bytes_t* values, size_t values_count,
                                         const aspen_collection_write_options_t* options, aspen_cq_t* queue,
                                         uint64_t tag, aspen_op_t** op);

typedef struct aspen_collection_read_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  uint8_t local;      /* needs no quorum and may be stale */
  uint64_t revision;  /* the first whose changes a feed follows; 0: the next one */
} aspen_collection_read_options_t;
ASPEN_API void aspen_collection_read_options_init(aspen_collection_read_options_t* options,
                                                  size_t struct_size);

/* Reads one item or the size. `kind`: ASPEN_COLLECTION_KIND_*. `query`: ASPEN_COLLECTION_QUERY_*. `key`:
 * at most ASPEN_LIMIT_COLLECTION_KEY_BYTES. Result: aspen_op_collection_result. Errors: WRONG_KIND,
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_collection_read(aspen_node_t* node, int32_t kind, const char* name, int32_t query,
                                        const void* key, size_t key_size, int64_t index,
                                        const aspen_collection_read_options_t* options, aspen_cq_t* queue,
                                        uint64_t tag, aspen_op_t** op);

typedef struct aspen_collection_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
} aspen_collection_options_t;
ASPEN_API void aspen_collection_options_init(aspen_collection_options_t* options, size_t struct_size);

/* Waits, by default without a time limit, until there is an item, and returns the first value. `kind`:
 * ASPEN_COLLECTION_KIND_*. No default timeout. Result: aspen_op_reply. Errors: WRONG_KIND,
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_collection_wait(aspen_node_t* node, int32_t kind, const char* name,
                                        const aspen_collection_options_t* options, aspen_cq_t* queue,
                                        uint64_t tag, aspen_op_t** op);

/* Starts a stream: with `initial` the items of one revision, and with `follow` every later change.
 * `kind`: ASPEN_COLLECTION_KIND_*. Result: aspen_op_take_collection_feed. Errors: WRONG_KIND,
 * LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_collection_feed_open(aspen_node_t* node, int32_t kind, const char* name,
                                             uint8_t initial, uint8_t follow,
                                             const aspen_collection_read_options_t* options,
                                             aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Returns the revision of a feed's items, without asking a member. Result: aspen_op_collection_feed_info. */
ASPEN_API int32_t aspen_collection_feed_describe(aspen_collection_feed_t* collection_feed,
                                                 const aspen_collection_options_t* options, aspen_cq_t* queue,
                                                 uint64_t tag, aspen_op_t** op);

/* Waits for the next items or changes. An empty batch is the end of the stream. No default timeout.
 * Result: aspen_op_collection_item_list. Errors: COMPACTED. */
ASPEN_API int32_t aspen_collection_feed_next(aspen_collection_feed_t* collection_feed,
                                             const aspen_collection_options_t* options, aspen_cq_t* queue,
                                             uint64_t tag, aspen_op_t** op);

/* ---- Copies ----------------------------------------------------------------------------------------- */

/* The copies of stores, logs, blobs and programs' Raft groups: moving them off a member, and what to do
 * when some are lost. */

/* The result of a member's removal. */
typedef struct aspen_member_removal {
  uint8_t was_member;        /* otherwise it had been removed before */
  const char* const* losses; /* what a forced removal gave up, for people */
  size_t losses_count;
} aspen_member_removal_t;
ASPEN_API const aspen_member_removal_t* aspen_op_member_removal(const aspen_op_t* op);

/* What survived of a log. */
typedef struct aspen_log_recovery {
  const char* source; /* a node id; the member whose replica was used */
  uint64_t end;       /* the offset after the last record that survived */
  int64_t time_ns;    /* of that record, since 1970; 0: there is none */
  uint32_t survivors; /* of the log's voters */
  uint32_t voters;
  const char* warning; /* what may be missing, for people */
} aspen_log_recovery_t;
ASPEN_API const aspen_log_recovery_t* aspen_op_log_recovery(const aspen_op_t* op);

/* What survived of a named store or a program's Raft group. */
typedef struct aspen_recovery {
  const char* source; /* a node id; the member whose replica was used */
  int64_t time_ns;    /* of the last write that survived, since 1970 */
  uint32_t survivors; /* of its voters */
  uint32_t voters;
  const char* warning; /* what may be missing, for people */
} aspen_recovery_t;
ASPEN_API const aspen_recovery_t* aspen_op_recovery(const aspen_op_t* op);

/* Whether a member may be stopped or emptied now. */
typedef struct aspen_member_clearance {
  const char* const* obstacles; /* for people; empty: it may */
  size_t obstacles_count;
  uint8_t lasting; /* waiting does not help, because an object has too few replicas by its settings */
} aspen_member_clearance_t;
ASPEN_API const aspen_member_clearance_t* aspen_op_member_clearance(const aspen_op_t* op);

typedef struct aspen_member_decommission_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  uint8_t force;      /* accept the loss of an only copy or of a quorum; this is audited */
} aspen_member_decommission_options_t;
ASPEN_API void aspen_member_decommission_options_init(aspen_member_decommission_options_t* options,
                                                      size_t struct_size);

/* Does what aspen_member_remove does, with options and a full result. The default timeout is 10 minutes.
 * Meanwhile the node's metric `copies_removal_left` counts the copies that are still to move. Its default
 * timeout is its own. Result: aspen_op_member_removal. Errors: INVALID_ARGUMENT, NOT_FOUND, UNAVAILABLE,
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_member_decommission(aspen_node_t* node, const char* node_id,
                                            const aspen_member_decommission_options_t* options,
                                            aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

typedef struct aspen_member_check_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  uint8_t empty;      /* it is to lose its Raft replicas and join again; its blobs stay */
} aspen_member_check_options_t;
ASPEN_API void aspen_member_check_options_init(aspen_member_check_options_t* options, size_t struct_size);

/* Asks whether a member may be stopped or emptied: every store, log and Raft group must keep a majority
 * of replicas that run and have caught up. An object with fewer than three replicas by its settings
 * prevents only emptying. The member may be down already. It changes nothing, and needs the admin
 * permission. Result: aspen_op_member_clearance. Errors: UNAVAILABLE, PERMISSION_DENIED, UNSUPPORTED. */
ASPEN_API int32_t aspen_member_check(aspen_node_t* node, const char* node_id,
                                     const aspen_member_check_options_t* options, aspen_cq_t* queue,
                                     uint64_t tag, aspen_op_t** op);

typedef struct aspen_copies_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
} aspen_copies_options_t;
ASPEN_API void aspen_copies_options_init(aspen_copies_options_t* options, size_t struct_size);

/* Restarts a log that has lost its majority for good, from its newest surviving replica. Records that
 * only the lost replicas had are missing, and their offsets are used again. It needs the admin
 * permission. Result: aspen_op_log_recovery. Errors: INVALID_ARGUMENT, NOT_FOUND, CORRUPT, UNAVAILABLE,
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_event_log_recover(aspen_node_t* node, const char* name,
                                          const aspen_copies_options_t* options, aspen_cq_t* queue,
                                          uint64_t tag, aspen_op_t** op);

/* Restarts a named store that has lost its majority for good, from its newest surviving replica. Writes
 * that only the lost replicas had are missing. It needs the admin permission. Result: aspen_op_recovery.
 * Errors: INVALID_ARGUMENT, NOT_FOUND, CORRUPT, UNAVAILABLE, PERMISSION_DENIED, UNSUPPORTED. */
ASPEN_API int32_t aspen_store_recover(aspen_node_t* node, const char* name,
                                      const aspen_copies_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                      aspen_op_t** op);

/* Does the same for a program's Raft group, which must be open on the member with the newest replica.
 * That member becomes its only one. Result: aspen_op_recovery. Errors: INVALID_ARGUMENT, NOT_FOUND,
 * CORRUPT, UNAVAILABLE, PERMISSION_DENIED, UNSUPPORTED. */
ASPEN_API int32_t aspen_group_recover(aspen_node_t* node, uint64_t number,
                                      const aspen_copies_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                      aspen_op_t** op);

/* Stops reporting a program's Raft group as lost, once no member has a part in it. It needs the admin
 * permission. Errors: INVALID_ARGUMENT, NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_group_forget(aspen_node_t* node, uint64_t number,
                                     const aspen_copies_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                     aspen_op_t** op);

/* ---- Daemons ---------------------------------------------------------------------------------------- */

/* Named, stateful event processors that survive their host and migrate while they run. Events are
 * replayed after a crash, so processing must be deterministic. */

/* For aspen_limit_get. */
enum {
  ASPEN_LIMIT_DAEMON_EVENT_BYTES = 43,   /* size of an event or a reply */
  ASPEN_LIMIT_DAEMON_STATE_BYTES = 44,   /* size of a snapshot */
  ASPEN_LIMIT_DAEMON_SUBSCRIPTIONS = 45, /* subscriptions of one daemon */
  ASPEN_LIMIT_DAEMON_INSTANCES = 46,     /* daemons on one host */
  ASPEN_LIMIT_DAEMON_MAILBOX = 53,       /* unprocessed events of one daemon */
  ASPEN_LIMIT_DAEMON_EFFECTS = 54,       /* outputs and timer changes of one event */
  ASPEN_LIMIT_DAEMON_TIMERS = 55,        /* timers of one daemon */
  ASPEN_LIMIT_DAEMON_QUARANTINE = 56     /* quarantined events in one page */
};

/* What a work item asks of a host. */
enum {
  ASPEN_WORK_KIND_CREATE = 1,   /* make a new object for `instance`; the answer is empty */
  ASPEN_WORK_KIND_RESTORE = 2,  /* load the state in `data`; the answer is empty */
  ASPEN_WORK_KIND_PROCESS = 3,  /* handle the event in `data`; the answer is the reply */
  ASPEN_WORK_KIND_SNAPSHOT = 4, /* the answer is the state */
  ASPEN_WORK_KIND_DESTROY = 5,  /* drop the object for `instance`; needs no answer */
  ASPEN_WORK_KIND_CONTROL = 6   /* the control event in `event`; may run ahead of waiting items */
};

/* What an event is. Those from `drain` on are control events: they are not logged and must not change the
 * state. */
enum {
  ASPEN_DAEMON_EVENT_MESSAGE = 0,         /* from a caller, a channel, or the daemon `source` */
  ASPEN_DAEMON_EVENT_TIMER = 1,           /* the timer `source` is due */
  ASPEN_DAEMON_EVENT_EXIT = 2,            /* the linked daemon `source` exited; `data` is the reason */
  ASPEN_DAEMON_EVENT_DOWN = 3,            /* the monitored daemon `source` exited; `data` is the reason */
  ASPEN_DAEMON_EVENT_DRAIN = 4,           /* the daemon is about to be moved off its host */
  ASPEN_DAEMON_EVENT_SHUTDOWN = 5,        /* its host is closing */
  ASPEN_DAEMON_EVENT_BACKPRESSURE_ON = 6, /* its mailbox is over three quarters full */
  ASPEN_DAEMON_EVENT_BACKPRESSURE_OFF = 7 /* its mailbox is down to a quarter */
};

/* What an event can ask for. */
enum {
  ASPEN_EFFECT_PUBLISH = 1,      /* publish `data` on the channel `name` */
  ASPEN_EFFECT_SEND = 2,         /* send `data` to the daemon `name` */
  ASPEN_EFFECT_SET_TIMER = 3,    /* deliver `data` after the delay, then every period unless that is 0 */
  ASPEN_EFFECT_CANCEL_TIMER = 4, /* cancel the timer `name` */
  ASPEN_EFFECT_EXIT = 5          /* exit after this event; `name` is empty, or the reason for a failure */
};

/* One step that a host runs for a daemon. */
typedef struct aspen_daemon_work {
  uint64_t id;       /* identifies the item in its answer */
  int32_t kind;      /* ASPEN_WORK_KIND_* */
  uint64_t instance; /* identifies the program's object */
  const char* name;  /* the daemon's name */
  const void* data;
  size_t data_size;
  const char* channel; /* empty unless the event came from a subscription */
  uint64_t position;   /* counts the daemon's events, from 1 */
  uint64_t missed;     /* channel messages that were lost just before this event */
  int32_t event;       /* ASPEN_DAEMON_EVENT_* */
  const char* source;  /* a timer's or a daemon's name, or empty */
  const void* cause;   /* for aspen_daemon_verify; empty unless the event is a daemon's output */
  size_t cause_size;
  int64_t time_ns;               /* when the host took the event, since 1970; the same in a replay */
  uint64_t size;                 /* of the whole state to restore */
  uint8_t replaying;             /* the event has been processed before */
  uint32_t version;              /* of the code that took the snapshot to restore */
  const aspen_header_t* headers; /* of the event; the same in a replay */
  size_t headers_count;
  uint64_t handler; /* for aspen_set_origin */
} aspen_daemon_work_t;
ASPEN_API const aspen_daemon_work_t* const* aspen_op_daemon_work_list(const aspen_op_t* op, size_t* count);

/* A daemon and where it runs. */
typedef struct aspen_daemon_info {
  const char* name;
  const char* kind;
  const char* host;  /* a node id; empty while the daemon waits for a host */
  uint64_t epoch;    /* rises with every migration and restart */
  const char* phase; /* running, recovering, exited, stuck, diverged, failing, or a migration's */
  const char* const* subscriptions; /* channel patterns, and `log NAME` for a followed log */
  size_t subscriptions_count;
  const char* target; /* a node id; where it is migrating to, or empty */
  uint8_t is_volatile;
  const char* group;        /* its supervisor or group, or empty */
  const char* exit_reason;  /* of its latest exit or crash, or empty */
  const char* parent;       /* the daemon whose state it began with, or empty */
  uint64_t parent_position; /* the parent's last event in that state */
  uint32_t version;         /* of the code that ran it last */
  const char* problem;      /* what is wrong with it and what to do, or empty */
  const char* identity;     /* of a signed daemon, for its whole life; otherwise empty */
  uint64_t life;            /* tells it from earlier and later daemons of its name; restarts keep it */
} aspen_daemon_info_t;
ASPEN_API const aspen_daemon_info_t* aspen_op_daemon_info(const aspen_op_t* op);
ASPEN_API const aspen_daemon_info_t* const* aspen_op_daemon_info_list(const aspen_op_t* op, size_t* count);

/* A completed migration. */
typedef struct aspen_migration {
  const char* host; /* a node id; the new host */
  uint64_t epoch;
  int64_t pause_ns; /* how long neither host took events */
} aspen_migration_t;
ASPEN_API const aspen_migration_t* aspen_op_migration(const aspen_op_t* op);

/* What a daemon's host reports. Running totals start again with each epoch. */
typedef struct aspen_daemon_stats {
  uint64_t position; /* the last event processed */
  uint64_t mailbox;  /* unprocessed events */
  uint64_t mailbox_bytes;
  uint64_t processed;
  uint64_t failed;  /* events on which the program raised */
  uint64_t refused; /* how often a sender had to wait or was rejected */
  int64_t busy_ns;  /* time spent processing, with the running event */
  uint64_t outputs; /* delivered outputs */
  uint64_t outputs_pending;
  uint64_t
      outputs_dropped; /* outputs with no such receiver, without permission, or that a queue group lost */
  uint64_t timers;
  uint64_t log_bytes; /* the log since the checkpoint */
  uint64_t checkpoint_position;
  uint64_t state_bytes;       /* the size of the last snapshot */
  uint64_t quarantined;       /* events set aside since the spawn */
  const char* snapshot_error; /* empty unless the last snapshot failed */
} aspen_daemon_stats_t;
ASPEN_API const aspen_daemon_stats_t* aspen_op_daemon_stats(const aspen_op_t* op);

/* A snapshot that is stored as a blob. */
typedef struct aspen_snapshot_blob {
  const char* digest; /* of the blob that has the state */
  uint64_t position;  /* of the last event that the state includes */
  uint64_t size;
} aspen_snapshot_blob_t;
ASPEN_API const aspen_snapshot_blob_t* aspen_op_snapshot_blob(const aspen_op_t* op);

/* A stored snapshot. It is readable until it is replaced and the store compacts its history. */
typedef struct aspen_saved_snapshot {
  const void* id;
  size_t id_size;
  uint64_t position; /* the last event that it includes */
  uint64_t size;
} aspen_saved_snapshot_t;
ASPEN_API const aspen_saved_snapshot_t* aspen_op_saved_snapshot(const aspen_op_t* op);

/* An event that failed, or an output that was refused. */
typedef struct aspen_quarantined_event {
  uint64_t id;
  uint64_t position;
  int32_t event; /* ASPEN_DAEMON_EVENT_* */
  const char* source;
  const char* channel;
  const void* data;
  size_t data_size;
  int64_t time_ns; /* when the host took it, since 1970 */
  uint32_t attempts;
  const char* reason;
  const char* target; /* the daemon or channel of an output; empty for an event */
} aspen_quarantined_event_t;
ASPEN_API const aspen_quarantined_event_t* const* aspen_op_quarantined_event_list(const aspen_op_t* op,
                                                                                  size_t* count);

/* Where a verified output came from. */
typedef struct aspen_causal_link {
  const char* daemon; /* the daemon that made the output */
  uint64_t position;  /* the event that it was processing */
  uint64_t index;     /* counts that event's outputs, from 0 */
  const char* target; /* a channel or a daemon */
  const char* hash;
  const char* previous; /* the hash of its previous output to that target, or empty */
  const char* parent;   /* the hash of the output that caused this one, or empty */
} aspen_causal_link_t;
ASPEN_API const aspen_causal_link_t* const* aspen_op_causal_link_list(const aspen_op_t* op, size_t* count);

/* Where an output of a verified history came from. */
typedef struct aspen_signed_link {
  const char* daemon; /* the daemon that made the output */
  uint64_t position;  /* the event that it was processing */
  uint64_t index;     /* counts that event's outputs, from 0 */
  const char* target; /* a channel or a daemon */
  const char* hash;
  const char* previous;    /* the hash of its previous output to that target, or empty */
  const char* parent;      /* the hash of the output that caused this one, or empty */
  const char* identity;    /* the daemon's */
  const char* store;       /* the daemon's; empty: the default store */
  const char* host;        /* a node id; the node that signed the output */
  uint64_t epoch;          /* in which that node was the host */
  const char* forked_from; /* the identity of the daemon whose state it began with, or empty */
  uint64_t forked_at;      /* that daemon's last event in that state */
} aspen_signed_link_t;
ASPEN_API const aspen_signed_link_t* const* aspen_op_signed_link_list(const aspen_op_t* op, size_t* count);

/* This node's registration as a host of one kind. After a close, work continues while its daemons move
 * away. */
typedef struct aspen_daemon_host aspen_daemon_host_t;
ASPEN_API aspen_daemon_host_t* aspen_op_take_daemon_host(aspen_op_t* op);
ASPEN_API void aspen_daemon_host_close(aspen_daemon_host_t* daemon_host);
ASPEN_API void aspen_daemon_host_free(aspen_daemon_host_t* daemon_host);

typedef struct aspen_daemon_register_options {
  uint32_t struct_size;
  int64_t timeout_ns;       /* 0: the default */
  uint8_t stream_restore;   /* a restore item has only the first part; read the others */
  uint32_t version;         /* of the kind's code; with 0, a replay is checked only for raising */
  const char* const* names; /* hosts only daemons whose names have one of these prefixes; empty: any */
  size_t names_count;
  int64_t event_timeout_ns;   /* an event that takes longer is quarantined; 0: no limit */
  uint8_t is_signed;          /* its daemons get identities and sign their outputs */
  const uint32_t* compatible; /* versions whose events it may replay and snapshots restore; up to 64 */
  size_t compatible_count;
} aspen_daemon_register_options_t;
ASPEN_API void aspen_daemon_register_options_init(aspen_daemon_register_options_t* options,
                                                  size_t struct_size);

/* Makes this node a host of the daemon kind `kind`. Result: aspen_op_take_daemon_host. Errors:
 * ALREADY_EXISTS, LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_daemon_register(aspen_node_t* node, const char* kind,
                                        const aspen_daemon_register_options_t* options, aspen_cq_t* queue,
                                        uint64_t tag, aspen_op_t** op);

typedef struct aspen_daemon_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  uint64_t life;      /* if not 0, NOT_FOUND unless the daemon has this life */
} aspen_daemon_options_t;
ASPEN_API void aspen_daemon_options_init(aspen_daemon_options_t* options, size_t struct_size);

/* Waits for work. Run the items of one instance one at a time, in order; instances are independent. An
 * empty batch means that the handle is closed. No default timeout. Result: aspen_op_daemon_work_list. */
ASPEN_API int32_t aspen_daemon_host_next(aspen_daemon_host_t* daemon_host,
                                         const aspen_daemon_options_t* options, aspen_cq_t* queue,
                                         uint64_t tag, aspen_op_t** op);

/* Completes a work item. Does not wait, and ignores a request that has ended. */
ASPEN_API int32_t aspen_daemon_host_answer(aspen_daemon_host_t* daemon_host, uint64_t work,
                                           const void* answer, size_t answer_size);

/* Fails a work item. For an event, the caller gets REMOTE_ERROR with `message` and the daemon keeps
 * running. Does not wait, and ignores a request that has ended. */
ASPEN_API int32_t aspen_daemon_host_fail(aspen_daemon_host_t* daemon_host, uint64_t work,
                                         const char* message);

/* Adds an effect to an event, before its answer. Effects take place once, however often the event is
 * replayed, and not at all if it fails. An invalid effect fails the event. A negative delay counts as 0.
 * Does not wait, and ignores a request that has ended. `effect`: ASPEN_EFFECT_*. */
ASPEN_API int32_t aspen_daemon_host_emit(aspen_daemon_host_t* daemon_host, uint64_t work, int32_t effect,
                                         const char* name, const void* data, size_t data_size,
                                         int64_t delay_ns, int64_t period_ns);

/* Adds a part to a snapshot, whose answer is the last part. Wait for each part before the next. No
 * default timeout. Errors: LIMIT_EXCEEDED, NOT_FOUND. */
ASPEN_API int32_t aspen_daemon_host_write(aspen_daemon_host_t* daemon_host, uint64_t work, const void* part,
                                          size_t part_size, const aspen_daemon_options_t* options,
                                          aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Returns the next part of a streamed restore; empty at the end. Wait for each part before the next. No
 * default timeout. Result: aspen_op_reply. Errors: NOT_FOUND. */
ASPEN_API int32_t aspen_daemon_host_read(aspen_daemon_host_t* daemon_host, uint64_t work,
                                         const aspen_daemon_options_t* options, aspen_cq_t* queue,
                                         uint64_t tag, aspen_op_t** op);

typedef struct aspen_spawn_options {
  uint32_t struct_size;
  int64_t timeout_ns;             /* 0: the default */
  const char* on;                 /* a node id; the host; empty: any host of the kind */
  uint8_t is_volatile;            /* events are not logged; a crash returns to the last checkpoint */
  uint32_t mailbox;               /* unprocessed events at which senders wait; 0: 4,096 */
  uint8_t reject_when_full;       /* senders get BACKPRESSURE instead of waiting */
  uint8_t restart_on_error;       /* a failed event crashes the daemon, which undoes its changes */
  uint32_t attempts_max;          /* crashes until an event is quarantined; 0: 1 error or 4 host deaths */
  int64_t checkpoint_interval_ns; /* 0: 5 s if volatile, otherwise by the size of the log */
  const aspen_bytes_t* snapshot;  /* the initial state, in parts */
  size_t snapshot_count;
  const char* parent;      /* a running daemon whose state is the initial state */
  const char* const* tags; /* tags that its host must have */
  size_t tags_count;
  const char* spread; /* KEY: spread the kind over the values of the hosts' tags KEY=VALUE */
  const char* where;  /* a predicate that its host must match */
  uint8_t wait;       /* wait until a host fits, instead of failing with NOT_FOUND */
} aspen_spawn_options_t;
ASPEN_API void aspen_spawn_options_init(aspen_spawn_options_t* options, size_t struct_size);

/* Starts the daemon `name` on a host of `kind`. Result: aspen_op_daemon_info. Errors: NOT_FOUND,
 * ALREADY_EXISTS, REMOTE_ERROR, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_daemon_spawn(aspen_node_t* node, const char* kind, const char* name,
                                     const aspen_spawn_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                     aspen_op_t** op);

/* Looks up a daemon. Result: aspen_op_daemon_info. Errors: NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_daemon_get(aspen_node_t* node, const char* name,
                                   const aspen_daemon_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                   aspen_op_t** op);

/* Lists daemons by name. Pass an empty `after` for the first page, then the last name received; an empty
 * page is the end. Result: aspen_op_daemon_info_list. */
ASPEN_API int32_t aspen_daemon_list(aspen_node_t* node, const char* after,
                                    const aspen_daemon_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                    aspen_op_t** op);

typedef struct aspen_daemon_event_options {
  uint32_t struct_size;
  int64_t timeout_ns;            /* 0: the default */
  const char* replayer;          /* the daemon of this node whose replayed event makes the call, or empty */
  const aspen_header_t* headers; /* passed to the daemon; they need cluster version 4 */
  size_t headers_count;
  uint8_t headers_optional; /* leave them out if the cluster or the host is too old */
  uint64_t life;            /* if not 0, NOT_FOUND unless the daemon has this life */
} aspen_daemon_event_options_t;
ASPEN_API void aspen_daemon_event_options_init(aspen_daemon_event_options_t* options, size_t struct_size);

/* Sends an event and waits for the reply. A node's events reach a daemon in order, and each acknowledged
 * event is applied exactly once. `event`: at most ASPEN_LIMIT_DAEMON_EVENT_BYTES. Result: aspen_op_reply.
 * Errors: NOT_FOUND, REMOTE_ERROR, LIMIT_EXCEEDED, PERMISSION_DENIED, UNSUPPORTED. */
ASPEN_API int32_t aspen_daemon_call(aspen_node_t* node, const char* name, const void* event,
                                    size_t event_size, const aspen_daemon_event_options_t* options,
                                    aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Sends an event. Completes when it is durable, without waiting for the reply. `event`: at most
 * ASPEN_LIMIT_DAEMON_EVENT_BYTES. Errors: NOT_FOUND, LIMIT_EXCEEDED, PERMISSION_DENIED, UNSUPPORTED. */
ASPEN_API int32_t aspen_daemon_send(aspen_node_t* node, const char* name, const void* event,
                                    size_t event_size, const aspen_daemon_event_options_t* options,
                                    aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Delivers the messages of the channels that match `pattern` to a daemon, as events. Errors: NOT_FOUND,
 * LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_daemon_subscribe(aspen_node_t* node, const char* name, const char* pattern,
                                         const aspen_daemon_options_t* options, aspen_cq_t* queue,
                                         uint64_t tag, aspen_op_t** op);

typedef struct aspen_daemon_follow_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  uint64_t start;     /* the first offset; 0: the oldest record that is kept */
  uint64_t life;      /* if not 0, NOT_FOUND unless the daemon has this life */
} aspen_daemon_follow_options_t;
ASPEN_API void aspen_daemon_follow_options_init(aspen_daemon_follow_options_t* options, size_t struct_size);

/* Delivers each record of an event log to a daemon once, through crashes and migrations. A daemon that
 * follows the log already keeps its position. Errors: NOT_FOUND, LIMIT_EXCEEDED, PERMISSION_DENIED,
 * UNSUPPORTED. */
ASPEN_API int32_t aspen_daemon_follow(aspen_node_t* node, const char* name, const char* log_name,
                                      const aspen_daemon_follow_options_t* options, aspen_cq_t* queue,
                                      uint64_t tag, aspen_op_t** op);

typedef struct aspen_migrate_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  const char* to;     /* a node id; the new host; empty: any other host of the kind */
  uint64_t life;      /* if not 0, NOT_FOUND unless the daemon has this life */
} aspen_migrate_options_t;
ASPEN_API void aspen_migrate_options_init(aspen_migrate_options_t* options, size_t struct_size);

/* Moves a running daemon to another host. After a failed migration it keeps running where it was. By
 * default it may take 10 minutes. Its default timeout is its own. Result: aspen_op_migration. Errors:
 * NOT_FOUND, REMOTE_ERROR, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_daemon_migrate(aspen_node_t* node, const char* name,
                                       const aspen_migrate_options_t* options, aspen_cq_t* queue,
                                       uint64_t tag, aspen_op_t** op);

/* Stops a daemon and deletes its state. Errors: NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_daemon_stop(aspen_node_t* node, const char* name,
                                    const aspen_daemon_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                    aspen_op_t** op);

/* Asks a daemon's host for its statistics. Works while the daemon is busy. Result: aspen_op_daemon_stats.
 * Errors: NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_daemon_statistics(aspen_node_t* node, const char* name,
                                          const aspen_daemon_options_t* options, aspen_cq_t* queue,
                                          uint64_t tag, aspen_op_t** op);

/* Stores a snapshot that includes every acknowledged event. Result: aspen_op_saved_snapshot. Errors:
 * NOT_FOUND, PERMISSION_DENIED, REMOTE_ERROR. */
ASPEN_API int32_t aspen_daemon_snapshot(aspen_node_t* node, const char* name,
                                        const aspen_daemon_options_t* options, aspen_cq_t* queue,
                                        uint64_t tag, aspen_op_t** op);

/* Returns the part of a stored snapshot that begins at `offset`; empty at the end. Result:
 * aspen_op_reply. Errors: COMPACTED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_daemon_snapshot_read(aspen_node_t* node, const void* id, size_t id_size,
                                             uint64_t offset, const aspen_daemon_options_t* options,
                                             aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

typedef struct aspen_daemon_snapshot_to_blob_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  uint32_t replicas;  /* 1 to 7; 0: three, or all members of a smaller cluster */
  const char* pin;    /* the name of the pin that keeps the blob; empty: `default` */
  int64_t ttl_ns;     /* of the pin; 0: until it is removed */
  const char* code;   /* an erasure code such as 4+2, instead of replicas */
  uint64_t life;      /* if not 0, NOT_FOUND unless the daemon has this life */
} aspen_daemon_snapshot_to_blob_options_t;
ASPEN_API void aspen_daemon_snapshot_to_blob_options_init(aspen_daemon_snapshot_to_blob_options_t* options,
                                                          size_t struct_size);

/* Takes a snapshot that includes every acknowledged event, and puts the state as a blob. Result:
 * aspen_op_snapshot_blob. Errors: NOT_FOUND, PERMISSION_DENIED, REMOTE_ERROR, QUOTA_EXCEEDED,
 * UNAVAILABLE, UNSUPPORTED. */
ASPEN_API int32_t aspen_daemon_snapshot_to_blob(aspen_node_t* node, const char* name,
                                                const aspen_daemon_snapshot_to_blob_options_t* options,
                                                aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Lists a page of a daemon's quarantined events with ids above `after`; empty at the end. Result:
 * aspen_op_quarantined_event_list. Errors: NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_daemon_quarantined(aspen_node_t* node, const char* name, uint64_t after,
                                           const aspen_daemon_options_t* options, aspen_cq_t* queue,
                                           uint64_t tag, aspen_op_t** op);

/* Deletes a quarantined event. Errors: NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_daemon_discard(aspen_node_t* node, const char* name, uint64_t id,
                                       const aspen_daemon_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                       aspen_op_t** op);

/* Takes an event or an output out of the quarantine, and delivers it again. An event that fails again
 * gets a new id. Errors: NOT_FOUND, PERMISSION_DENIED, UNSUPPORTED. */
ASPEN_API int32_t aspen_daemon_retry(aspen_node_t* node, const char* name, uint64_t id,
                                     const aspen_daemon_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                     aspen_op_t** op);

/* Checks that daemons' outputs, in order of arrival, are unchanged and have no gaps or repetitions.
 * Result: aspen_op_causal_link_list. Errors: CORRUPT. */
ASPEN_API int32_t aspen_daemon_verify(aspen_node_t* node, const aspen_bytes_t* causes, size_t causes_count,
                                      const aspen_bytes_t* data, size_t data_count,
                                      const aspen_daemon_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                      aspen_op_t** op);

/* Returns a signed daemon's certificate, which names its hosts so far, its parent and its latest outputs.
 * Result: aspen_op_reply. Errors: NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_daemon_certificate(aspen_node_t* node, const char* name,
                                           const aspen_daemon_options_t* options, aspen_cq_t* queue,
                                           uint64_t tag, aspen_op_t** op);

typedef struct aspen_daemon_verify_history_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  uint8_t partial;    /* the history may begin late, end early and leave out targets */
} aspen_daemon_verify_history_options_t;
ASPEN_API void aspen_daemon_verify_history_options_init(aspen_daemon_verify_history_options_t* options,
                                                        size_t struct_size);

/* Checks signed daemons' outputs, in order of arrival, against their certificates and the ids of the
 * `networks` in which they ran. It works on any node and uses no network. No default timeout. Result:
 * aspen_op_signed_link_list. Errors: CORRUPT, LIMIT_EXCEEDED. */
ASPEN_API int32_t aspen_daemon_verify_history(aspen_node_t* node, const char* const* networks,
                                              size_t networks_count, const aspen_bytes_t* certificates,
                                              size_t certificates_count, const aspen_bytes_t* causes,
                                              size_t causes_count, const aspen_bytes_t* data,
                                              size_t data_count,
                                              const aspen_daemon_verify_history_options_t* options,
                                              aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* ---- Event logs ------------------------------------------------------------------------------------- */

/* Named, append-only logs of records, with offsets from 0. The first append creates a log with the
 * default settings. A log that is deleted and created again has a new id. */

/* For aspen_limit_get. */
enum {
  ASPEN_LIMIT_EVENT_LOG_RECORD_BYTES = 71,  /* size of one record, and of one append */
  ASPEN_LIMIT_EVENT_LOG_BATCH_RECORDS = 72, /* records in one append or one read */
  ASPEN_LIMIT_EVENT_LOG_UNLIMITED = 73 /* a `records_max` or `bytes_max` of this or more removes the limit */
};

/* When an append is acknowledged. */
enum {
  ASPEN_LOG_DURABILITY_UNSPECIFIED = 0, /* synced for a new log; unchanged for an existing one */
  ASPEN_LOG_DURABILITY_SYNCED = 1,      /* after a majority of the replicas has synced it */
  ASPEN_LOG_DURABILITY_INTERVAL = 2,    /* after a majority has written it; synced within the sync interval */
  ASPEN_LOG_DURABILITY_MEMORY = 3       /* after a majority has it in memory; never written */
};

/* Where a read starts. */
enum {
  ASPEN_LOG_FROM_OFFSET = 0, /* at `offset` */
  ASPEN_LOG_FROM_FIRST = 1,  /* at the oldest record that is kept */
  ASPEN_LOG_FROM_END = 2,    /* at the next record to be appended */
  ASPEN_LOG_FROM_TIME = 3,   /* at the first record appended at or after `time_ns` */
  ASPEN_LOG_FROM_CURSOR = 4  /* at the offset saved as `cursor`, or else at the oldest record */
};

/* A record of an event log. */
typedef struct aspen_log_record {
  uint64_t offset;
  int64_t time_ns; /* of the append, since 1970; never decreases */
  const void* data;
  size_t data_size;
  uint64_t log_id; /* the log that it is from */
} aspen_log_record_t;
ASPEN_API const aspen_log_record_t* const* aspen_op_log_record_list(const aspen_op_t* op, size_t* count);

/* The result of an append. */
typedef struct aspen_log_appended {
  uint64_t offset;     /* of the first record; UINT64_MAX for a duplicate that is too old to be located */
  uint64_t records;    /* stored by this call */
  uint64_t duplicates; /* skipped, because the producer had stored them */
  uint64_t end;        /* a reader that reaches this offset has seen all of them */
} aspen_log_appended_t;
ASPEN_API const aspen_log_appended_t* aspen_op_log_appended(const aspen_op_t* op);

/* A log's extent, settings and replicas. */
typedef struct aspen_log_info {
  const char* name;
  uint64_t first; /* the oldest offset that is kept */
  uint64_t end;   /* the offset of the next record */
  uint64_t bytes; /* on each replica */
  uint32_t replicas;
  int32_t durability; /* ASPEN_LOG_DURABILITY_* */
  int64_t sync_interval_ns;
  int64_t age_max_ns;       /* 0: no limit */
  uint64_t records_max;     /* 0: no limit */
  uint64_t bytes_max;       /* 0: no limit */
  const char* leader;       /* a node id; empty if the log is unreachable; then first, end and bytes are 0 */
  const char* const* nodes; /* node ids; that hold a replica */
  size_t nodes_count;
  uint64_t id; /* 1 to 2^53 - 1; a later log of the same name has another */
} aspen_log_info_t;
ASPEN_API const aspen_log_info_t* aspen_op_log_info(const aspen_op_t* op);
ASPEN_API const aspen_log_info_t* const* aspen_op_log_info_list(const aspen_op_t* op, size_t* count);

/* A consumer's saved position. */
typedef struct aspen_log_cursor {
  const char* name;
  uint64_t offset; /* of the next record to read */
} aspen_log_cursor_t;
ASPEN_API const aspen_log_cursor_t* const* aspen_op_log_cursor_list(const aspen_op_t* op, size_t* count);

/* What a log knows of a producer. */
typedef struct aspen_log_producer {
  const char* name;
  uint64_t sequence; /* the highest that is stored; 0 for an unknown producer */
} aspen_log_producer_t;
ASPEN_API const aspen_log_producer_t* aspen_op_log_producer(const aspen_op_t* op);

/* A stream of a log's records. */
typedef struct aspen_log_reader aspen_log_reader_t;
ASPEN_API aspen_log_reader_t* aspen_op_take_log_reader(aspen_op_t* op);
ASPEN_API void aspen_log_reader_close(aspen_log_reader_t* log_reader);
ASPEN_API void aspen_log_reader_free(aspen_log_reader_t* log_reader);

typedef struct aspen_event_log_append_options {
  uint32_t struct_size;
  int64_t timeout_ns;  /* 0: the default */
  uint8_t conditional; /* append only if the first record would get `expected_offset` */
  uint64_t expected_offset;
  const char* producer;       /* records that this producer has stored already are skipped */
  uint64_t sequence;          /* the producer's number for the first record; at least 1 */
  uint64_t log_id;            /* if not 0, NOT_FOUND unless the log has this id */
  const char* changed_resend; /* if a skipped record differs from its original: skip reports that, and refuse
                                 fails with ALREADY_EXISTS; empty: as the defaults say */
} aspen_event_log_append_options_t;
ASPEN_API void aspen_event_log_append_options_init(aspen_event_log_append_options_t* options,
                                                   size_t struct_size);

/* Appends records at consecutive offsets, all or none. A node's appends to one log keep their order.
 * `records`: at most ASPEN_LIMIT_EVENT_LOG_RECORD_BYTES each. Result: aspen_op_log_appended. Errors:
 * ALREADY_EXISTS, FENCED, NOT_FOUND, LIMIT_EXCEEDED, OVERLOADED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_event_log_append(aspen_node_t* node, const char* name, const aspen_bytes_t* records,
                                         size_t records_count,
                                         const aspen_event_log_append_options_t* options, aspen_cq_t* queue,
                                         uint64_t tag, aspen_op_t** op);

typedef struct aspen_event_log_read_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  int32_t from;       /* ASPEN_LOG_FROM_* */
  uint64_t offset;
  int64_t time_ns; /* since 1970 */
  const char* cursor;
  uint8_t follow;     /* wait for new records at the end */
  uint32_t count_max; /* records per batch; 0: the limit */
  uint64_t log_id;    /* if not 0, NOT_FOUND unless the log has this id */
} aspen_event_log_read_options_t;
ASPEN_API void aspen_event_log_read_options_init(aspen_event_log_read_options_t* options, size_t struct_size);

/* Opens a reader. Unless it follows the log, it ends where the log ends now. Result:
 * aspen_op_take_log_reader. Errors: COMPACTED, NOT_FOUND, LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_event_log_read(aspen_node_t* node, const char* name,
                                       const aspen_event_log_read_options_t* options, aspen_cq_t* queue,
                                       uint64_t tag, aspen_op_t** op);

typedef struct aspen_event_log_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  uint64_t log_id;    /* for trim and cursor_save: if not 0, NOT_FOUND unless the log has this id */
} aspen_event_log_options_t;
ASPEN_API void aspen_event_log_options_init(aspen_event_log_options_t* options, size_t struct_size);

/* Waits for the next records. After COMPACTED, aspen_op_revision is the oldest offset that is kept. An
 * empty batch is the end of the stream. No default timeout. Result: aspen_op_log_record_list. Errors:
 * COMPACTED, CORRUPT, NOT_FOUND. */
ASPEN_API int32_t aspen_log_reader_next(aspen_log_reader_t* log_reader,
                                        const aspen_event_log_options_t* options, aspen_cq_t* queue,
                                        uint64_t tag, aspen_op_t** op);

typedef struct aspen_event_log_configure_options {
  uint32_t struct_size;
  int64_t timeout_ns;       /* 0: the default */
  uint32_t replicas;        /* initially 3; a smaller cluster uses all its members */
  int32_t durability;       /* ASPEN_LOG_DURABILITY_*; cannot be changed */
  int64_t sync_interval_ns; /* only with the durability `interval`; initially 1 s */
  int64_t age_max_ns;       /* retention; 100 years or more removes the limit */
  uint64_t records_max;     /* retention; ASPEN_LIMIT_EVENT_LOG_UNLIMITED has the value for none */
  uint64_t bytes_max;       /* retention; likewise */
  uint64_t first_offset;    /* of the first record, as in a copy; FENCED if the log has had records */
} aspen_event_log_configure_options_t;
ASPEN_API void aspen_event_log_configure_options_init(aspen_event_log_configure_options_t* options,
                                                      size_t struct_size);

/* Creates a log, or changes the settings that are not 0. Result: aspen_op_log_info. Errors:
 * LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_event_log_configure(aspen_node_t* node, const char* name,
                                            const aspen_event_log_configure_options_t* options,
                                            aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Reports a log's extent, settings and replicas. Result: aspen_op_log_info. Errors: NOT_FOUND,
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_event_log_get(aspen_node_t* node, const char* name,
                                      const aspen_event_log_options_t* options, aspen_cq_t* queue,
                                      uint64_t tag, aspen_op_t** op);

/* Lists the logs that the node may read, by name. Pass an empty `after` for the first page, then the last
 * name received; an empty page is the end. Result: aspen_op_log_info_list. */
ASPEN_API int32_t aspen_event_log_list(aspen_node_t* node, const char* after,
                                       const aspen_event_log_options_t* options, aspen_cq_t* queue,
                                       uint64_t tag, aspen_op_t** op);

/* Removes the records below the offset `before`. Result: aspen_op_log_info. Errors: NOT_FOUND,
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_event_log_trim(aspen_node_t* node, const char* name, uint64_t before,
                                       const aspen_event_log_options_t* options, aspen_cq_t* queue,
                                       uint64_t tag, aspen_op_t** op);

/* Deletes a log with its records, cursors, producers and checkpoints. Errors: NOT_FOUND,
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_event_log_delete(aspen_node_t* node, const char* name,
                                         const aspen_event_log_options_t* options, aspen_cq_t* queue,
                                         uint64_t tag, aspen_op_t** op);

/* Reports the highest sequence number that a producer has stored. Result: aspen_op_log_producer. Errors:
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_event_log_producer(aspen_node_t* node, const char* name, const char* producer,
                                           const aspen_event_log_options_t* options, aspen_cq_t* queue,
                                           uint64_t tag, aspen_op_t** op);

/* Saves a consumer's position: the offset of the next record to read. Without a `log_id`, an offset above
 * 0 is for the log in which this node last began to read at the cursor. Errors: NOT_FOUND,
 * LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_event_log_cursor_save(aspen_node_t* node, const char* name, const char* cursor,
                                              uint64_t offset, const aspen_event_log_options_t* options,
                                              aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Lists a log's cursors by name. Result: aspen_op_log_cursor_list. Errors: PERMISSION_DENIED. */
ASPEN_API int32_t aspen_event_log_cursors(aspen_node_t* node, const char* name,
                                          const aspen_event_log_options_t* options, aspen_cq_t* queue,
                                          uint64_t tag, aspen_op_t** op);

/* Deletes a cursor, if it exists. Errors: PERMISSION_DENIED. */
ASPEN_API int32_t aspen_event_log_cursor_delete(aspen_node_t* node, const char* name, const char* cursor,
                                                const aspen_event_log_options_t* options, aspen_cq_t* queue,
                                                uint64_t tag, aspen_op_t** op);

/* ---- Supervision and placement ---------------------------------------------------------------------- */

/* Supervisors, links and monitors; replica, fork and standby groups; cordoning and draining the hosts of
 * daemons. */

/* For aspen_limit_get. */
enum {
  ASPEN_LIMIT_DAEMON_GROUP_MEMBERS = 59, /* members of a supervisor, a replica group or a fork group */
  ASPEN_LIMIT_DAEMON_RELATIONS = 60      /* links and monitors that one daemon holds */
};

/* A supervisor or a group. */
typedef struct aspen_daemon_group {
  const char* name;
  const char* kind; /* `supervisor`, `replica`, `fork` or `standby` */
  uint32_t size;
  const char* failure; /* why a supervisor gave up; otherwise empty */
  uint64_t life;       /* tells it from earlier and later groups of its name */
} aspen_daemon_group_t;
ASPEN_API const aspen_daemon_group_t* aspen_op_daemon_group(const aspen_op_t* op);
ASPEN_API const aspen_daemon_group_t* const* aspen_op_daemon_group_list(const aspen_op_t* op, size_t* count);

/* A member of a supervisor or a group. */
typedef struct aspen_daemon_member {
  const char* name;  /* the daemon's name */
  const char* host;  /* a node id; empty unless it has one */
  const char* phase; /* a daemon's phase, `stopped`, `standby`, `supervisor`, or `waiting` for a worker */
  uint64_t position; /* in a standby group: events that this copy has processed */
  uint64_t exits;
  const char* last_exit; /* its reason and message */
  const char* job;       /* of a child that is a job: the id of its latest one */
} aspen_daemon_member_t;
ASPEN_API const aspen_daemon_member_t* const* aspen_op_daemon_member_list(const aspen_op_t* op,
                                                                          size_t* count);

/* One exit of a daemon. */
typedef struct aspen_daemon_exit {
  const char* name;
  const char* reason; /* normal, error, shutdown, killed, linked, lost or stopped */
  const char* message;
  uint64_t count; /* counts the daemon's exits, from 1 */
} aspen_daemon_exit_t;
ASPEN_API const aspen_daemon_exit_t* const* aspen_op_daemon_exit_list(const aspen_op_t* op, size_t* count);

/* A node that hosts daemons or is cordoned. */
typedef struct aspen_host_info {
  const char* id;    /* a node id */
  const char* state; /* `active`, `cordoned`, `draining` or `drained` */
  uint64_t daemons;
  const char* problem; /* why it did not answer, or why a daemon cannot leave it */
} aspen_host_info_t;
ASPEN_API const aspen_host_info_t* const* aspen_op_host_info_list(const aspen_op_t* op, size_t* count);
ASPEN_API const aspen_host_info_t* aspen_op_host_info(const aspen_op_t* op);

/* What a rebalance has done. */
typedef struct aspen_rebalanced {
  uint64_t daemons; /* that were running */
  uint64_t moved;
} aspen_rebalanced_t;
ASPEN_API const aspen_rebalanced_t* aspen_op_rebalanced(const aspen_op_t* op);

/* A stream of one daemon's exits. */
typedef struct aspen_daemon_exits aspen_daemon_exits_t;
ASPEN_API aspen_daemon_exits_t* aspen_op_take_daemon_exits(aspen_op_t* op);
ASPEN_API void aspen_daemon_exits_close(aspen_daemon_exits_t* daemon_exits);
ASPEN_API void aspen_daemon_exits_free(aspen_daemon_exits_t* daemon_exits);

typedef struct aspen_supervisor_options {
  uint32_t struct_size;
  int64_t timeout_ns;          /* 0: the default */
  const char* strategy;        /* one_for_one (the default), one_for_all or rest_for_one */
  uint32_t restarts_max;       /* within the period; 0: 5 */
  int64_t period_ns;           /* 0: 60 s */
  int64_t backoff_ns;          /* before the first restart, then doubled; 0: 100 ms */
  int64_t backoff_max_ns;      /* 0: 10 s */
  const char* const* restarts; /* per child: permanent (the default), transient or temporary */
  size_t restarts_count;
  const char* const* tags; /* per child: the tags that its host needs, separated by spaces */
  size_t tags_count;
  const char* spread;       /* KEY: spread over the values of the hosts' tags KEY=VALUE */
  uint8_t is_volatile;      /* the children's events are not logged */
  const char* const* where; /* per child: a predicate that its host must match */
  size_t where_count;
  const char* const* settings; /* per child: KEY=VALUE words; see the operation */
  size_t settings_count;
  const aspen_bytes_t* payloads; /* per child: the payload, if it is a job */
  size_t payloads_count;
  const char* const* rights; /* per child: empty, or a job's rights as a JSON object with the lists allow,
                                secrets and paths */
  size_t rights_count;
} aspen_supervisor_options_t;
ASPEN_API void aspen_supervisor_options_init(aspen_supervisor_options_t* options, size_t struct_size);

/* Creates a supervisor, which starts the daemons NAME/CHILD in order and restarts them when they exit. A
 * daemon's setting is shutdown_ns=N. A child with an empty kind and the setting strategy=NAME is a nested
 * supervisor, which also takes restarts_max, period_ns, backoff_ns and backoff_max_ns; its children
 * follow it, named CHILD/OTHER. A child whose first setting is job=json or job=bytes is a job, which also
 * takes attempts_max and attempt_timeout_ns. Result: aspen_op_daemon_group. Errors: NOT_FOUND,
 * ALREADY_EXISTS, REMOTE_ERROR, LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_daemon_supervise(aspen_node_t* node, const char* name, const char* const* children,
                                         size_t children_count, const char* const* kinds, size_t kinds_count,
                                         const aspen_supervisor_options_t* options, aspen_cq_t* queue,
                                         uint64_t tag, aspen_op_t** op);

typedef struct aspen_supervisor_add_options {
  uint32_t struct_size;
  int64_t timeout_ns;          /* 0: the default */
  const char* const* restarts; /* per child, as when a supervisor is created */
  size_t restarts_count;
  const char* const* tags; /* likewise */
  size_t tags_count;
  const char* const* where; /* likewise */
  size_t where_count;
  const char* const* settings; /* likewise */
  size_t settings_count;
  uint64_t life;                 /* if not 0, NOT_FOUND unless the supervisor has this life */
  const aspen_bytes_t* payloads; /* per child, as when a supervisor is created */
  size_t payloads_count;
  const char* const* rights; /* likewise */
  size_t rights_count;
} aspen_supervisor_add_options_t;
ASPEN_API void aspen_supervisor_add_options_init(aspen_supervisor_add_options_t* options, size_t struct_size);

/* Adds children to a running supervisor, and waits until they run. CHILD/OTHER goes to the nested
 * supervisor CHILD. Result: aspen_op_daemon_group. Errors: NOT_FOUND, ALREADY_EXISTS, REMOTE_ERROR,
 * LIMIT_EXCEEDED, PERMISSION_DENIED, WRONG_KIND. */
ASPEN_API int32_t aspen_daemon_supervisor_add(aspen_node_t* node, const char* name,
                                              const char* const* children, size_t children_count,
                                              const char* const* kinds, size_t kinds_count,
                                              const aspen_supervisor_add_options_t* options,
                                              aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

typedef struct aspen_fleet_options {
  uint32_t struct_size;
  int64_t timeout_ns;  /* 0: the default */
  uint64_t life;       /* if not 0, NOT_FOUND unless the daemon or group `name` has this life */
  uint64_t other_life; /* the same for `other` */
} aspen_fleet_options_t;
ASPEN_API void aspen_fleet_options_init(aspen_fleet_options_t* options, size_t struct_size);

/* Shuts a supervisor's child down and deletes it, with its state and its own children. Errors: NOT_FOUND,
 * PERMISSION_DENIED, WRONG_KIND. */
ASPEN_API int32_t aspen_daemon_supervisor_remove(aspen_node_t* node, const char* name, const char* child,
                                                 const aspen_fleet_options_t* options, aspen_cq_t* queue,
                                                 uint64_t tag, aspen_op_t** op);

typedef struct aspen_daemon_group_options {
  uint32_t struct_size;
  int64_t timeout_ns;      /* 0: the default */
  const char* const* tags; /* a member's host needs all of them */
  size_t tags_count;
  const char* spread;   /* KEY: spread over the values of the hosts' tags KEY=VALUE */
  uint8_t is_volatile;  /* the members' events are not logged */
  const char* where;    /* a predicate that a member's host must match */
  uint64_t parent_life; /* of forks: if not 0, NOT_FOUND unless the parent has this life */
} aspen_daemon_group_options_t;
ASPEN_API void aspen_daemon_group_options_init(aspen_daemon_group_options_t* options, size_t struct_size);

/* Starts `size` daemons of `kind`, named NAME/0, NAME/1 and so on, and keeps them running and spread.
 * Result: aspen_op_daemon_group. Errors: NOT_FOUND, ALREADY_EXISTS, REMOTE_ERROR, LIMIT_EXCEEDED,
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_daemon_replica_group(aspen_node_t* node, const char* kind, const char* name,
                                             uint32_t size, const aspen_daemon_group_options_t* options,
                                             aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Starts `size` daemons, named NAME/0, NAME/1 and so on, from one snapshot of the daemon `parent`.
 * Result: aspen_op_daemon_group. Errors: NOT_FOUND, ALREADY_EXISTS, REMOTE_ERROR, LIMIT_EXCEEDED,
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_daemon_fork_group(aspen_node_t* node, const char* parent, const char* name,
                                          uint32_t size, const aspen_daemon_group_options_t* options,
                                          aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Starts the daemon `name` with `size` - 1 warm copies. If its host fails, the most current one takes
 * over. Result: aspen_op_daemon_group. Errors: NOT_FOUND, ALREADY_EXISTS, REMOTE_ERROR, LIMIT_EXCEEDED,
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_daemon_standby_group(aspen_node_t* node, const char* kind, const char* name,
                                             uint32_t size, const aspen_daemon_group_options_t* options,
                                             aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Looks up a supervisor or a group. Result: aspen_op_daemon_group. Errors: NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_daemon_group_get(aspen_node_t* node, const char* name,
                                         const aspen_fleet_options_t* options, aspen_cq_t* queue,
                                         uint64_t tag, aspen_op_t** op);

/* Lists supervisors and groups by name. Pass an empty `after` for the first page, then the last name
 * received; an empty page is the end. Result: aspen_op_daemon_group_list. */
ASPEN_API int32_t aspen_daemon_group_list(aspen_node_t* node, const char* after,
                                          const aspen_fleet_options_t* options, aspen_cq_t* queue,
                                          uint64_t tag, aspen_op_t** op);

/* Lists the members of a supervisor or a group, in order. Result: aspen_op_daemon_member_list. Errors:
 * NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_daemon_group_members(aspen_node_t* node, const char* name,
                                             const aspen_fleet_options_t* options, aspen_cq_t* queue,
                                             uint64_t tag, aspen_op_t** op);

typedef struct aspen_daemon_group_event_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  const void* key;    /* equal keys reach the same member; empty: members take turns */
  size_t key_size;
  const aspen_header_t* headers; /* passed to the member; they need cluster version 4 */
  size_t headers_count;
  uint8_t headers_optional; /* leave them out if the cluster or the host is too old */
  uint64_t life;            /* if not 0, NOT_FOUND unless the group has this life */
} aspen_daemon_group_event_options_t;
ASPEN_API void aspen_daemon_group_event_options_init(aspen_daemon_group_event_options_t* options,
                                                     size_t struct_size);

/* Sends an event to one member and waits for the reply. Result: aspen_op_reply. Errors: NOT_FOUND,
 * PERMISSION_DENIED, REMOTE_ERROR, WRONG_KIND. */
ASPEN_API int32_t aspen_daemon_group_call(aspen_node_t* node, const char* name, const void* event,
                                          size_t event_size,
                                          const aspen_daemon_group_event_options_t* options,
                                          aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Sends an event to one member, without waiting for the reply. Errors: NOT_FOUND, PERMISSION_DENIED,
 * WRONG_KIND. */
ASPEN_API int32_t aspen_daemon_group_send(aspen_node_t* node, const char* name, const void* event,
                                          size_t event_size,
                                          const aspen_daemon_group_event_options_t* options,
                                          aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Resizes a replica or standby group. Shrinking deletes the last replicas and their state. Result:
 * aspen_op_daemon_group. Errors: NOT_FOUND, PERMISSION_DENIED, LIMIT_EXCEEDED, WRONG_KIND. */
ASPEN_API int32_t aspen_daemon_group_resize(aspen_node_t* node, const char* name, uint32_t size,
                                            const aspen_fleet_options_t* options, aspen_cq_t* queue,
                                            uint64_t tag, aspen_op_t** op);

/* Makes a supervisor that gave up start its children again. The caller replaces a revoked author. Errors:
 * NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_daemon_group_resume(aspen_node_t* node, const char* name,
                                            const aspen_fleet_options_t* options, aspen_cq_t* queue,
                                            uint64_t tag, aspen_op_t** op);

/* Deletes a supervisor or a group, with its members and their state. Errors: NOT_FOUND,
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_daemon_group_stop(aspen_node_t* node, const char* name,
                                          const aspen_fleet_options_t* options, aspen_cq_t* queue,
                                          uint64_t tag, aspen_op_t** op);

typedef struct aspen_daemon_link_options {
  uint32_t struct_size;
  int64_t timeout_ns;  /* 0: the default */
  uint8_t trap;        /* `name` gets an event instead of exiting */
  uint64_t life;       /* if not 0, NOT_FOUND unless the daemon `name` has this life */
  uint64_t other_life; /* the same for `other` */
} aspen_daemon_link_options_t;
ASPEN_API void aspen_daemon_link_options_init(aspen_daemon_link_options_t* options, size_t struct_size);

/* Links two daemons: when one exits for any reason but `normal`, so does the other. JOB_ID.job names a
 * job. Errors: NOT_FOUND, PERMISSION_DENIED, LIMIT_EXCEEDED. */
ASPEN_API int32_t aspen_daemon_link(aspen_node_t* node, const char* name, const char* other,
                                    const aspen_daemon_link_options_t* options, aspen_cq_t* queue,
                                    uint64_t tag, aspen_op_t** op);

/* Removes a link. Errors: NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_daemon_unlink(aspen_node_t* node, const char* name, const char* other,
                                      const aspen_fleet_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                      aspen_op_t** op);

/* Gives the daemon `name` an event when the daemon `other` exits. Errors: NOT_FOUND, PERMISSION_DENIED,
 * LIMIT_EXCEEDED. */
ASPEN_API int32_t aspen_daemon_monitor(aspen_node_t* node, const char* name, const char* other,
                                       const aspen_fleet_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                       aspen_op_t** op);

/* Removes a monitor. Errors: NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_daemon_demonitor(aspen_node_t* node, const char* name, const char* other,
                                         const aspen_fleet_options_t* options, aspen_cq_t* queue,
                                         uint64_t tag, aspen_op_t** op);

/* Makes a daemon exit with the reason `killed`. Its state is kept. Errors: NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_daemon_kill(aspen_node_t* node, const char* name, const char* message,
                                    const aspen_fleet_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                    aspen_op_t** op);

/* Starts a daemon that has exited, with its state. The caller replaces a revoked author. Errors:
 * NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_daemon_resume(aspen_node_t* node, const char* name,
                                      const aspen_fleet_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                      aspen_op_t** op);

/* Monitors a daemon from this program. If it has exited, that exit comes first. Result:
 * aspen_op_take_daemon_exits. Errors: NOT_FOUND, PERMISSION_DENIED, LIMIT_EXCEEDED. */
ASPEN_API int32_t aspen_daemon_exits_open(aspen_node_t* node, const char* name,
                                          const aspen_fleet_options_t* options, aspen_cq_t* queue,
                                          uint64_t tag, aspen_op_t** op);

/* Waits for exits. The last one has the reason `stopped`. An empty batch is the end of the stream. No
 * default timeout. Result: aspen_op_daemon_exit_list. */
ASPEN_API int32_t aspen_daemon_exits_next(aspen_daemon_exits_t* daemon_exits,
                                          const aspen_fleet_options_t* options, aspen_cq_t* queue,
                                          uint64_t tag, aspen_op_t** op);

/* Closes this node's registrations and waits until their daemons have moved. Keep answering work
 * meanwhile. No default timeout. */
ASPEN_API int32_t aspen_daemon_hand_over(aspen_node_t* node, const aspen_fleet_options_t* options,
                                         aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Lists the live hosts of daemons and the cordoned nodes. Needs the permission `admin`. Result:
 * aspen_op_host_info_list. Errors: PERMISSION_DENIED. */
ASPEN_API int32_t aspen_host_list(aspen_node_t* node, const aspen_fleet_options_t* options, aspen_cq_t* queue,
                                  uint64_t tag, aspen_op_t** op);

/* Keeps further daemons off a node, and pauses its drain. Needs the permission `admin`. `id`: a node id.
 * Errors: NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_host_cordon(aspen_node_t* node, const char* id, const aspen_fleet_options_t* options,
                                    aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Ends a cordon or a drain. Needs the permission `admin`. `id`: a node id. Errors: NOT_FOUND,
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_host_uncordon(aspen_node_t* node, const char* id,
                                      const aspen_fleet_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                      aspen_op_t** op);

/* Cordons a node and makes it migrate its daemons of all stores, without waiting. Needs the permission
 * `admin`. `id`: a node id. Result: aspen_op_host_info. Errors: NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_host_drain(aspen_node_t* node, const char* id, const aspen_fleet_options_t* options,
                                   aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Migrates daemons of a kind, or with an empty one of all kinds, to hosts that have fewer. Its default
 * timeout is its own. Result: aspen_op_rebalanced. Errors: NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_daemon_rebalance(aspen_node_t* node, const char* kind,
                                         const aspen_fleet_options_t* options, aspen_cq_t* queue,
                                         uint64_t tag, aspen_op_t** op);

/* Waits until a draining node is drained or no longer has `daemons` daemons. Fails if none of them can
 * move. `id`: a node id. Result: aspen_op_host_info. Errors: NOT_FOUND, PERMISSION_DENIED, REMOTE_ERROR. */
ASPEN_API int32_t aspen_host_drain_wait(aspen_node_t* node, const char* id, uint64_t daemons,
                                        const aspen_fleet_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                        aspen_op_t** op);

/* ---- Folds ------------------------------------------------------------------------------------------ */

/* State that a node derives from an event log: with the program's function, or with one of two models
 * that the engine runs. A position is the offset of the first record that is not folded yet. */

/* For aspen_limit_get. */
enum {
  ASPEN_LIMIT_FOLD_STATE_BYTES = 74 /* size of a fold's encoded state, and of a model's export */
};

/* What a work item asks of the program. */
enum {
  ASPEN_FOLD_STEP_RESTORE = 1, /* replace the state by the one in `data`; the answer is empty */
  ASPEN_FOLD_STEP_APPLY = 2,   /* fold the record in `data`; the answer is empty */
  ASPEN_FOLD_STEP_SNAPSHOT = 3 /* the answer is the encoded state */
};

/* The ready models. */
enum {
  ASPEN_MODEL_KIND_TASKS = 0,   /* `text` is the title, and `marked` means completed */
  ASPEN_MODEL_KIND_MEMORIES = 1 /* `text` is the content, and `marked` means pinned */
};

/* What a write does. */
enum {
  ASPEN_MODEL_ACTION_CREATE = 0, /* adds an item; an empty id is replaced by a random one */
  ASPEN_MODEL_ACTION_UPDATE = 1, /* changes the given fields */
  ASPEN_MODEL_ACTION_REMOVE = 2  /* deletes the item */
};

/* Whether an item is completed or pinned. */
enum {
  ASPEN_MODEL_MARK_ANY = 0, /* either in a query; unchanged in a write */
  ASPEN_MODEL_MARK_YES = 1, /* it is */
  ASPEN_MODEL_MARK_NO = 2   /* it is not */
};

/* The order of a query's results. */
enum {
  ASPEN_MODEL_ORDER_CREATED = 0, /* by the time of creation */
  ASPEN_MODEL_ORDER_UPDATED = 1, /* by the time of the last change */
  ASPEN_MODEL_ORDER_ID = 2       /* by the bytes of the id */
};

/* One step that the program runs for a fold. */
typedef struct aspen_fold_work {
  uint64_t id;     /* identifies the item in its answer */
  int32_t kind;    /* ASPEN_FOLD_STEP_* */
  uint64_t offset; /* of the record */
  int64_t time_ns; /* of the record's append, since 1970 */
  const void* data;
  size_t data_size;
  uint64_t log_id; /* of the record */
} aspen_fold_work_t;
ASPEN_API const aspen_fold_work_t* const* aspen_op_fold_work_list(const aspen_op_t* op, size_t* count);

/* A fold's encoded state. */
typedef struct aspen_fold_state {
  uint64_t position;
  const void* data;
  size_t data_size;
} aspen_fold_state_t;
ASPEN_API const aspen_fold_state_t* const* aspen_op_fold_state_list(const aspen_op_t* op, size_t* count);

/* A fold's progress. */
typedef struct aspen_fold_info {
  uint64_t position;
  uint64_t checkpoint_position; /* of the last checkpoint that it loaded or saved */
  uint64_t skipped;             /* records that failed since it was opened */
  const char* skip_reason;      /* of the last of them */
  const char* failure;          /* why it stopped; empty while it runs */
  const char* checkpoint_error; /* empty unless the last periodic checkpoint failed */
} aspen_fold_info_t;
ASPEN_API const aspen_fold_info_t* aspen_op_fold_info(const aspen_op_t* op);

/* A task or a memory. */
typedef struct aspen_model_item {
  const char* id;
  const char* text;
  const char* const* tags;
  size_t tags_count;
  const char* source; /* of a memory */
  uint8_t marked;
  uint64_t created_us; /* since 1970 */
  uint64_t updated_us;
  uint8_t removed; /* in a watch: it was deleted or no longer matches; only `id` is set */
} aspen_model_item_t;
ASPEN_API const aspen_model_item_t* aspen_op_model_item(const aspen_op_t* op);
ASPEN_API const aspen_model_item_t* const* aspen_op_model_item_list(const aspen_op_t* op, size_t* count);

/* A number of items. */
typedef struct aspen_model_count {
  uint64_t count;
} aspen_model_count_t;
ASPEN_API const aspen_model_count_t* aspen_op_model_count(const aspen_op_t* op);

/* A running fold or model. */
typedef struct aspen_fold aspen_fold_t;
ASPEN_API aspen_fold_t* aspen_op_take_fold(aspen_op_t* op);
ASPEN_API void aspen_fold_close(aspen_fold_t* fold);
ASPEN_API void aspen_fold_free(aspen_fold_t* fold);

/* A stream of a fold's states. */
typedef struct aspen_fold_watch aspen_fold_watch_t;
ASPEN_API aspen_fold_watch_t* aspen_op_take_fold_watch(aspen_op_t* op);
ASPEN_API void aspen_fold_watch_close(aspen_fold_watch_t* fold_watch);
ASPEN_API void aspen_fold_watch_free(aspen_fold_watch_t* fold_watch);

/* A snapshot of a model's matching items, and a stream of their changes. */
typedef struct aspen_model_watch aspen_model_watch_t;
ASPEN_API aspen_model_watch_t* aspen_op_take_model_watch(aspen_op_t* op);
ASPEN_API void aspen_model_watch_close(aspen_model_watch_t* model_watch);
ASPEN_API void aspen_model_watch_free(aspen_model_watch_t* model_watch);

typedef struct aspen_fold_open_options {
  uint32_t struct_size;
  int64_t timeout_ns;             /* 0: the default */
  const char* checkpoint;         /* the name to resume from and to save under; empty: no checkpoints */
  int64_t checkpoint_interval_ns; /* 0: 10 s, and 10 s more for each MiB of state */
  uint64_t start;                 /* the first offset, unless there is a checkpoint */
  uint8_t skip_errors;            /* count a failed record and continue, instead of stopping */
  uint64_t log_id;                /* if not 0, NOT_FOUND unless the log has this id */
} aspen_fold_open_options_t;
ASPEN_API void aspen_fold_open_options_init(aspen_fold_open_options_t* options, size_t struct_size);

/* Starts a fold of the log `name`, whose state the program holds. Result: aspen_op_take_fold. Errors:
 * COMPACTED, NOT_FOUND, LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_fold_open(aspen_node_t* node, const char* name,
                                  const aspen_fold_open_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                  aspen_op_t** op);

typedef struct aspen_fold_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
} aspen_fold_options_t;
ASPEN_API void aspen_fold_options_init(aspen_fold_options_t* options, size_t struct_size);

/* Waits for work. Run the items in order, and answer the last one. The next batch comes after that. An
 * empty batch means that the handle is closed. No default timeout. Result: aspen_op_fold_work_list. */
ASPEN_API int32_t aspen_fold_next(aspen_fold_t* fold, const aspen_fold_options_t* options, aspen_cq_t* queue,
                                  uint64_t tag, aspen_op_t** op);

/* Completes a batch, if `work` is its last item. Does not wait, and ignores a request that has ended. */
ASPEN_API int32_t aspen_fold_answer(aspen_fold_t* fold, uint64_t work, const void* answer,
                                    size_t answer_size);

/* Fails an item and ends its batch: the earlier items count as done, and the later ones must not be run.
 * Does not wait, and ignores a request that has ended. */
ASPEN_API int32_t aspen_fold_fail(aspen_fold_t* fold, uint64_t work, const char* message);

typedef struct aspen_fold_wait_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  uint64_t position;  /* to wait for: an append's offset plus 1; 0: the end of the log */
  uint8_t local;      /* with a `position` of 0, do not ask for the end of the log */
  uint64_t log_id;    /* if not 0, NOT_FOUND unless the fold's log has this id */
} aspen_fold_wait_options_t;
ASPEN_API void aspen_fold_wait_options_init(aspen_fold_wait_options_t* options, size_t struct_size);

/* Waits until the fold reaches a position. If it stops before that, this fails with the reason. Result:
 * aspen_op_fold_info. Errors: REMOTE_ERROR, COMPACTED, NOT_FOUND. */
ASPEN_API int32_t aspen_fold_wait(aspen_fold_t* fold, const aspen_fold_wait_options_t* options,
                                  aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Reports a fold's progress, also after it has failed. Result: aspen_op_fold_info. */
ASPEN_API int32_t aspen_fold_get(aspen_fold_t* fold, const aspen_fold_options_t* options, aspen_cq_t* queue,
                                 uint64_t tag, aspen_op_t** op);

/* Saves a checkpoint that includes every record appended before the call. Result: aspen_op_fold_info.
 * Errors: REMOTE_ERROR, LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_fold_checkpoint(aspen_fold_t* fold, const aspen_fold_options_t* options,
                                        aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Deletes a checkpoint of the log `name`, if it exists. Errors: PERMISSION_DENIED. */
ASPEN_API int32_t aspen_fold_checkpoint_delete(aspen_node_t* node, const char* name, const char* checkpoint,
                                               const aspen_fold_options_t* options, aspen_cq_t* queue,
                                               uint64_t tag, aspen_op_t** op);

/* Waits like aspen_fold_wait, and starts a watch. Result: aspen_op_take_fold_watch. Errors: REMOTE_ERROR,
 * LIMIT_EXCEEDED. */
ASPEN_API int32_t aspen_fold_watch_open(aspen_fold_t* fold, const aspen_fold_wait_options_t* options,
                                        aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Returns the current state first, and then waits for one that differs from the last. An empty batch is
 * the end of the stream. No default timeout. Result: aspen_op_fold_state_list. Errors: REMOTE_ERROR,
 * LIMIT_EXCEEDED. */
ASPEN_API int32_t aspen_fold_watch_next(aspen_fold_watch_t* fold_watch, const aspen_fold_options_t* options,
                                        aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Starts a model of the log `name`. Of the calls on a fold, those that wait, report or checkpoint apply
 * to it. `kind`: ASPEN_MODEL_KIND_*. Result: aspen_op_take_fold. Errors: COMPACTED, LIMIT_EXCEEDED,
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_model_open(aspen_node_t* node, int32_t kind, const char* name,
                                   const aspen_fold_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                   aspen_op_t** op);

typedef struct aspen_model_write_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  uint8_t has_text;
  const char* text;
  uint8_t has_tags;
  const char* const* tags;
  size_t tags_count;
  uint8_t has_source;
  const char* source;
  int32_t mark; /* ASPEN_MODEL_MARK_* */
} aspen_model_write_options_t;
ASPEN_API void aspen_model_write_options_init(aspen_model_write_options_t* options, size_t struct_size);

/* Appends an event and waits until it is folded. Returns the item, or for a removal the item as it was.
 * `action`: ASPEN_MODEL_ACTION_*. Result: aspen_op_model_item. Errors: ALREADY_EXISTS, NOT_FOUND,
 * LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_model_write(aspen_fold_t* fold, int32_t action, const char* id,
                                    const aspen_model_write_options_t* options, aspen_cq_t* queue,
                                    uint64_t tag, aspen_op_t** op);

typedef struct aspen_model_query_options {
  uint32_t struct_size;
  int64_t timeout_ns;     /* 0: the default */
  const char* const* ids; /* one of these */
  size_t ids_count;
  const char* contains;    /* in the text, ignoring ASCII case */
  const char* const* tags; /* all of these */
  size_t tags_count;
  const char* const* any_tags; /* at least one of these */
  size_t any_tags_count;
  const char* source;
  int32_t mark;               /* ASPEN_MODEL_MARK_* */
  uint64_t created_since_us;  /* inclusive */
  uint64_t created_before_us; /* exclusive; 0: no bound */
  uint64_t updated_since_us;
  uint64_t updated_before_us;
  int32_t order; /* ASPEN_MODEL_ORDER_* */
  uint8_t reverse;
  uint32_t limit;    /* 0: none */
  uint64_t position; /* as for aspen_fold_wait */
  uint8_t local;     /* likewise */
} aspen_model_query_options_t;
ASPEN_API void aspen_model_query_options_init(aspen_model_query_options_t* options, size_t struct_size);

/* Returns the items that meet every condition that is not 0 or empty. Result: aspen_op_model_item_list. */
ASPEN_API int32_t aspen_model_query(aspen_fold_t* fold, const aspen_model_query_options_t* options,
                                    aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Counts the items that a query would return. Result: aspen_op_model_count. */
ASPEN_API int32_t aspen_model_query_count(aspen_fold_t* fold, const aspen_model_query_options_t* options,
                                          aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Runs a query without a limit and, in the same step, starts to collect the changes of its result.
 * Result: aspen_op_take_model_watch. Errors: LIMIT_EXCEEDED. */
ASPEN_API int32_t aspen_model_watch_open(aspen_fold_t* fold, const aspen_model_query_options_t* options,
                                         aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Returns, once, the items that matched when the watch was opened. Result: aspen_op_model_item_list. */
ASPEN_API int32_t aspen_model_watch_snapshot(aspen_model_watch_t* model_watch,
                                             const aspen_fold_options_t* options, aspen_cq_t* queue,
                                             uint64_t tag, aspen_op_t** op);

/* Waits for changes. An item that changed several times appears once, in its latest state. An empty batch
 * is the end of the stream. No default timeout. Result: aspen_op_model_item_list. */
ASPEN_API int32_t aspen_model_watch_next(aspen_model_watch_t* model_watch,
                                         const aspen_fold_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                         aspen_op_t** op);

/* Returns all items as JSON Lines. Result: aspen_op_reply. */
ASPEN_API int32_t aspen_model_export(aspen_fold_t* fold, const aspen_fold_options_t* options,
                                     aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Checks all lines of an export, and then adds or replaces their items in batches. Result:
 * aspen_op_model_count. Errors: LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_model_import(aspen_fold_t* fold, const void* lines, size_t lines_size,
                                     const aspen_fold_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                     aspen_op_t** op);

/* ---- Group reads ------------------------------------------------------------------------------------ */

/* Local reads of a group that was opened with aspen_group_open, and waits for its state. */

/* What to wait for. */
enum {
  ASPEN_GROUP_CONDITION_ONLINE = 0,        /* a leader has a quorum and this node has caught up */
  ASPEN_GROUP_CONDITION_LEADER = 1,        /* this node is the leader */
  ASPEN_GROUP_CONDITION_LEADER_CHANGED = 2 /* a node other than `known` is the leader */
};

/* The leader of a group, as this node knows it. */
typedef struct aspen_group_leader {
  const char* id; /* a node id */
  uint64_t term;
} aspen_group_leader_t;
ASPEN_API const aspen_group_leader_t* aspen_op_group_leader(const aspen_op_t* op);

typedef struct aspen_group_query_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
} aspen_group_query_options_t;
ASPEN_API void aspen_group_query_options_init(aspen_group_query_options_t* options, size_t struct_size);

/* Asks this node's state machine. It needs no quorum, and the answer may be stale. Result:
 * aspen_op_reply. Errors: NOT_FOUND, LIMIT_EXCEEDED. */
ASPEN_API int32_t aspen_group_query_local(aspen_node_t* node, uint64_t group, const void* question,
                                          size_t question_size, const aspen_group_query_options_t* options,
                                          aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

typedef struct aspen_group_wait_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  const char* known;  /* a node id; the last leader that the caller saw; none: the current one */
} aspen_group_wait_options_t;
ASPEN_API void aspen_group_wait_options_init(aspen_group_wait_options_t* options, size_t struct_size);

/* Waits until a condition holds, by default without a time limit. `condition`: ASPEN_GROUP_CONDITION_*.
 * No default timeout. Result: aspen_op_group_leader. Errors: NOT_FOUND. */
ASPEN_API int32_t aspen_group_wait(aspen_node_t* node, uint64_t group, int32_t condition,
                                   const aspen_group_wait_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                   aspen_op_t** op);

/* ---- Inspector -------------------------------------------------------------------------------------- */

/* What programs are doing and waiting for. It needs no quorum, and shows no payloads. */

/* A pending operation, a running handler or something that is held. Each is followed by its children. */
typedef struct aspen_activity {
  uint32_t id;        /* counts the rows of this listing, from 1 */
  uint32_t parent;    /* the handler that started it, or what it is below in the engine; or 0 */
  const char* kind;   /* operation, handler or hold; region, task or obligation; unknown for a gap */
  const char* name;   /* such as lock_acquire for an operation, job for a handler, lock for a hold */
  const char* object; /* its name or key, or empty */
  const char* store;  /* empty: the default store */
  int64_t age_ns;
  int64_t time_left_ns; /* until its deadline; 0: it has none */
  const char* awaits;   /* for people; of a gap, the reason */
  uint64_t task;        /* the program's thread or coroutine; 0: not known */
  const char* caller;   /* a node id; of a handler, or empty */
  const char* node;     /* a node id */
  const char* host;     /* this and the next two as the node states them */
  const char* program;
  uint32_t pid;
} aspen_activity_t;
ASPEN_API const aspen_activity_t* const* aspen_op_activity_list(const aspen_op_t* op, size_t* count);

typedef struct aspen_inspect_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  const char* of;     /* self (the default), all, or a node id or its beginning */
  uint8_t engine;     /* lists the engine's regions, tasks and obligations instead */
} aspen_inspect_options_t;
ASPEN_API void aspen_inspect_options_init(aspen_inspect_options_t* options, size_t struct_size);

/* Lists the activities of nodes, the oldest first. A node answers its own ticket, those that it was made
 * from, and tickets with the admin permission. Result: aspen_op_activity_list. Errors: NOT_FOUND,
 * PERMISSION_DENIED, UNAVAILABLE, UNSUPPORTED. */
ASPEN_API int32_t aspen_inspect(aspen_node_t* node, const aspen_inspect_options_t* options, aspen_cq_t* queue,
                                uint64_t tag, aspen_op_t** op);

/* ---- Jobs ------------------------------------------------------------------------------------------- */

/* Durable jobs, workflows, schedules and hooks. A job's id is KIND/NUMBER. `json` says that a value is a
 * JSON document, not raw bytes. Times that end in _ms count from the Unix epoch, and 0 means none. */

/* What a workflow can ask for. All but `defer`, `set` and `continue_as_new` have an outcome. */
enum {
  ASPEN_JOBS_COMMAND_STEP = 1, /* run the step `name`; `data` stands for its arguments, or is empty */
  ASPEN_JOBS_COMMAND_SLEEP =
      2, /* wait for `duration_ns`; with a `name`, a replay may sleep without a command */
  ASPEN_JOBS_COMMAND_DEADLINE =
      3, /* like `sleep`, for a timeout around other work; alone it keeps the attempt in memory */
  ASPEN_JOBS_COMMAND_WAIT =
      4, /* receive the next signal `name`; DEADLINE_EXCEEDED after `duration_ns`, unless that is 0 */
  ASPEN_JOBS_COMMAND_START =
      5, /* submit a child of the kind `name` with the payload `data`; the value is its id */
  ASPEN_JOBS_COMMAND_JOIN = 6,  /* wait for the result of the child whose id is `name` */
  ASPEN_JOBS_COMMAND_CHILD = 7, /* `start` and `join` in one */
  ASPEN_JOBS_COMMAND_CALL =
      8, /* call the method `name` of the actor `id` of the kind `target` once, with the arguments `data` */
  ASPEN_JOBS_COMMAND_SEND = 9,   /* send the job `target` the signal `name` with the value `data`, once */
  ASPEN_JOBS_COMMAND_DEFER = 10, /* register the compensation `name`, which needs no value */
  ASPEN_JOBS_COMMAND_VERSION =
      11, /* the value is the JSON true if the run takes the new side of the change `name` */
  ASPEN_JOBS_COMMAND_SET = 12,             /* publish `data` as the run's value `name` */
  ASPEN_JOBS_COMMAND_CONTINUE_AS_NEW = 13, /* end the function, and start it again with the payload `data` */
  ASPEN_JOBS_COMMAND_CLOSE_SIGNALS =
      14, /* refuse further signals; from then on a wait gives DEADLINE_EXCEEDED if none is left; with a
             `name`, only a `handle` does */
  ASPEN_JOBS_COMMAND_HANDLE = 15, /* like `wait`, for a handler, whose end aspen_jobs_worker_reply reports */
  ASPEN_JOBS_COMMAND_CONDITION =
      16 /* like `sleep`, until the worker withdraws it; a `duration_ns` of 0 means no limit */
};

/* When a workflow issued a command. A stray follows a wait for something that is not a command. */
enum {
  ASPEN_JOBS_TIMING_TURN = 0,  /* as a consequence of its start or of a delivered outcome */
  ASPEN_JOBS_TIMING_STRAY = 1, /* after such a wait, during which no command was open */
  ASPEN_JOBS_TIMING_RACE = 2   /* after such a wait beside an open command other than a deadline; a strict run
                                  pauses if another branch uses its name */
};

/* What a workflow can do to a command that it has issued. */
enum {
  ASPEN_JOBS_CHANGE_WITHDRAW = 1, /* a wait stops waiting and a step is not tried again; a running step is
                                     still delivered; a call gives up if its actor is unreachable */
  ASPEN_JOBS_CHANGE_RESUME = 2,   /* undo `withdraw`; a wait keeps its deadline */
  ASPEN_JOBS_CHANGE_CANCEL =
      3, /* ask a step or a child to stop, and deliver its outcome; a wait gives CANCELLED */
  ASPEN_JOBS_CHANGE_REFUSE =
      4, /* the signal just delivered is unusable because of `reason`; wait for the next one */
  ASPEN_JOBS_CHANGE_ABANDON =
      5, /* like `withdraw`, and a step without a compensation is stopped if it runs for 5 s more */
  ASPEN_JOBS_CHANGE_PAUSE =
      6, /* a strict run pauses because of `reason`, and any other gets a warning; `command` is ignored */
  ASPEN_JOBS_CHANGE_FAIL_BRANCH =
      7, /* the branch with the number `command` has failed with `reason`, and nothing has awaited it */
  ASPEN_JOBS_CHANGE_AWAIT_BRANCH = 8 /* something has awaited that branch since */
};

/* How one try of a step ended. */
enum {
  ASPEN_JOBS_TRY_RETURNED = 0, /* `data` is its value, and `text` is stored with it for the binding */
  ASPEN_JOBS_TRY_FAILED = 1,   /* `text` is the error, and `data` the stack trace */
  ASPEN_JOBS_TRY_REJECTED = 2  /* likewise, and no further try may follow */
};

/* What a workflow's worker does next. The first five deliver the outcome of `command`. */
enum {
  ASPEN_JOBS_ACTION_KIND_VALUE = 1, /* the value is `data`; `text` is what was stored with a step's value */
  ASPEN_JOBS_ACTION_KIND_ERROR = 2, /* it failed with `status` and the message `text` */
  ASPEN_JOBS_ACTION_KIND_STEP_ERROR =
      3, /* a step's recorded failure, with the message `text` and the stack trace `data` */
  ASPEN_JOBS_ACTION_KIND_SKIPPED = 4, /* a replay for compensation passes this command; its value is null */
  ASPEN_JOBS_ACTION_KIND_RAISE = 5,   /* deliver the error of the step's own last try */
  ASPEN_JOBS_ACTION_KIND_RUN = 6,     /* begin a try of the step, and complete it */
  ASPEN_JOBS_ACTION_KIND_STOP = 7,    /* cancel the running try of the step */
  ASPEN_JOBS_ACTION_KIND_COMPENSATE =
      8, /* unwind the function, call the compensation of `command` with `data`, and then call end */
  ASPEN_JOBS_ACTION_KIND_LEAVE = 9 /* stop all steps, unwind the function, and answer the attempt */
};

/* An instruction for the worker of a workflow. */
typedef struct aspen_jobs_action {
  int32_t kind; /* ASPEN_JOBS_ACTION_KIND_* */
  uint64_t command;
  const void* data;
  size_t data_size;
  uint8_t json;
  const char* text; /* of `compensate`: as for `value` */
  const char* key;  /* of `run` and `compensate`: the idempotency key, which is the same in every try */
  uint32_t number;  /* of `run`: identifies the try; of a signal: 0 unless it is a request */
  uint32_t attempt; /* of `run`: counts the step's tries under its policy, from 1 */
  uint8_t alone;    /* of `run`: nothing else can happen meanwhile, so the caller of turn may run it */
  uint32_t status;
  int64_t time_ms; /* of an outcome: how long after the start of the run it occurred */
} aspen_jobs_action_t;
ASPEN_API const aspen_jobs_action_t* const* aspen_op_jobs_action_list(const aspen_op_t* op, size_t* count);

/* Something that a workflow waits for. */
typedef struct aspen_jobs_wait {
  const char* kind; /* signal, sleep, child, call or retry */
  const char* name; /* of the signal or the step, the child's id, or the actor and its method */
  int64_t until_ms; /* its deadline, or the time of the next try */
} aspen_jobs_wait_t;
ASPEN_API const aspen_jobs_wait_t* const* aspen_op_jobs_wait_list(const aspen_op_t* op, size_t* count);

/* A value that a workflow has published. */
typedef struct aspen_jobs_published {
  const char* name;
  const void* data;
  size_t data_size;
  uint8_t json;
} aspen_jobs_published_t;
ASPEN_API const aspen_jobs_published_t* const* aspen_op_jobs_published_list(const aspen_op_t* op,
                                                                            size_t* count);

/* A job that was submitted. */
typedef struct aspen_jobs_submitted {
  const char* id;
} aspen_jobs_submitted_t;
ASPEN_API const aspen_jobs_submitted_t* const* aspen_op_jobs_submitted_list(const aspen_op_t* op,
                                                                            size_t* count);

/* A job's result. */
typedef struct aspen_jobs_value {
  const void* data;
  size_t data_size;
  uint8_t json;
} aspen_jobs_value_t;
ASPEN_API const aspen_jobs_value_t* aspen_op_jobs_value(const aspen_op_t* op);

/* The result of a cancellation. */
typedef struct aspen_jobs_cancelled {
  uint8_t changed; /* 0: the job had ended or was ending */
} aspen_jobs_cancelled_t;
ASPEN_API const aspen_jobs_cancelled_t* aspen_op_jobs_cancelled(const aspen_op_t* op);

/* The result of a pause or a resume. */
typedef struct aspen_jobs_changed {
  uint8_t changed; /* 0: the kind was in that state already */
} aspen_jobs_changed_t;
ASPEN_API const aspen_jobs_changed_t* aspen_op_jobs_changed(const aspen_op_t* op);

/* A number of jobs. */
typedef struct aspen_jobs_count {
  uint64_t jobs;
} aspen_jobs_count_t;
ASPEN_API const aspen_jobs_count_t* aspen_op_jobs_count(const aspen_op_t* op);

/* A job's state. */
typedef struct aspen_jobs_info {
  const char* id;
  const char* kind;
  const char* state; /* blocked, delayed, ready, running, succeeded, failed or cancelled */
  int64_t priority;
  const char* const* tags;
  size_t tags_count;
  uint32_t attempt; /* how often it was started */
  uint32_t attempts_max;
  uint32_t steps;     /* recorded by a workflow */
  uint32_t percent;   /* its last reported progress */
  const char* note;   /* likewise */
  const char* error;  /* why it or its last attempt failed */
  const char* worker; /* a node id; of its last attempt */
  int64_t submitted_ms;
  int64_t started_ms; /* of its last attempt */
  int64_t finished_ms;
  int64_t tick_ms;     /* the tick for which a schedule submitted it */
  const void* payload; /* empty in a list */
  size_t payload_size;
  uint8_t json;
  const char* result_blob;       /* the digest of a large result */
  const aspen_header_t* headers; /* empty in a list */
  size_t headers_count;
  const char* rights; /* stated, or inherited as a limit from the job that made it; empty without any, and in
                         a list */
  const char* const* allow; /* the permissions among those rights */
  size_t allow_count;
  const char* const* secrets; /* the secrets among them */
  size_t secrets_count;
  const char* const* paths; /* the paths among them */
  size_t paths_count;
} aspen_jobs_info_t;
ASPEN_API const aspen_jobs_info_t* aspen_op_jobs_info(const aspen_op_t* op);
ASPEN_API const aspen_jobs_info_t* const* aspen_op_jobs_info_list(const aspen_op_t* op, size_t* count);

/* A failed attempt. */
typedef struct aspen_jobs_failure {
  uint32_t attempt;
  int64_t time_ms;
  const char* worker; /* a node id */
  const char* error;
  const char* trace; /* the stack trace with its causes; empty after a timeout or a worker's death */
} aspen_jobs_failure_t;
ASPEN_API const aspen_jobs_failure_t* const* aspen_op_jobs_failure_list(const aspen_op_t* op, size_t* count);

/* A line of a job's log. */
typedef struct aspen_jobs_log_line {
  uint64_t number; /* from 1; a gap means that lines were deleted */
  int64_t time_ms;
  uint32_t attempt;
  const char* text;
} aspen_jobs_log_line_t;
ASPEN_API const aspen_jobs_log_line_t* const* aspen_op_jobs_log_line_list(const aspen_op_t* op,
                                                                          size_t* count);

/* How many retained jobs of a kind are in each state. */
typedef struct aspen_jobs_kind_info {
  const char* name;
  uint64_t blocked;
  uint64_t delayed;
  uint64_t ready;
  uint64_t running;
  uint64_t succeeded;
  uint64_t failed;
  uint64_t cancelled;
  uint64_t workers;
  uint64_t schedules;
  uint8_t paused;
} aspen_jobs_kind_info_t;
ASPEN_API const aspen_jobs_kind_info_t* const* aspen_op_jobs_kind_info_list(const aspen_op_t* op,
                                                                            size_t* count);

/* A schedule. */
typedef struct aspen_jobs_schedule_info {
  const char* kind;
  const char* name;
  int64_t every_ns;
  const char* cron;
  const char* time_zone;
  const char* missed;
  int64_t next_ms;
  const char* last_job;
  uint64_t refused; /* ticks without a job, because the kind or its quota was full */
} aspen_jobs_schedule_info_t;
ASPEN_API const aspen_jobs_schedule_info_t* const* aspen_op_jobs_schedule_info_list(const aspen_op_t* op,
                                                                                    size_t* count);

/* A time that a cron expression matches. */
typedef struct aspen_jobs_tick {
  int64_t time_ms;
} aspen_jobs_tick_t;
ASPEN_API const aspen_jobs_tick_t* const* aspen_op_jobs_tick_list(const aspen_op_t* op, size_t* count);

/* A hook. */
typedef struct aspen_jobs_hook_info {
  const char* kind;
  const char* name;
  uint8_t members;
  const void* prefix;
  size_t prefix_size;
} aspen_jobs_hook_info_t;
ASPEN_API const aspen_jobs_hook_info_t* const* aspen_op_jobs_hook_info_list(const aspen_op_t* op,
                                                                            size_t* count);

/* The start of an attempt, or a request to stop it. Every attempt must be answered, also a stopped one. */
typedef struct aspen_jobs_request {
  uint64_t token; /* identifies the attempt */
  uint8_t cancel; /* 1: stop it; the other fields are empty. A second one stands for `leave`, if no turn is
                     pending */
  const char* id;
  const void* payload;
  size_t payload_size;
  uint8_t json;
  uint32_t attempt;     /* from 1 */
  uint8_t compensating; /* the workflow is replayed only to compensate its steps */
  int64_t tick_ms;      /* the tick for which a schedule submitted it */
  const aspen_header_t* headers;
  size_t headers_count;
  uint8_t ordered;          /* the run replays its outcomes in order; 0 for a run of an earlier release */
  uint64_t handler;         /* for aspen_set_origin */
  const char* defaults;     /* of a workflow: the release whose defaults its run has */
  uint8_t strict;           /* whether this run is, by the worker's options or else by those defaults */
  uint8_t confined;         /* the job may get only the rights below; 0 unless the worker `confines` */
  const char* const* allow; /* its permissions, which the submitter and the worker allow */
  size_t allow_count;
  const char* const* secrets; /* each VARIABLE=VAULT/NAME, which they allow too */
  size_t secrets_count;
  const char* const* paths; /* each PATH or PATH:rw; the handler must refuse those that it does not grant */
  size_t paths_count;
  uint8_t
      names_release; /* 0: the run has the defaults of a program that names none, and `defaults` says 0.3 */
  uint8_t inherited; /* with `confined`: `paths` is only a limit, so the job gets the part of it that the
                        worker grants */
} aspen_jobs_request_t;
ASPEN_API const aspen_jobs_request_t* const* aspen_op_jobs_request_list(const aspen_op_t* op, size_t* count);

/* The ticket of an attempt. */
typedef struct aspen_jobs_ticket {
  const char* text;
} aspen_jobs_ticket_t;
ASPEN_API const aspen_jobs_ticket_t* aspen_op_jobs_ticket(const aspen_op_t* op);

/* What a workflow does at a step. With neither `stop` nor `recorded`, run the step and record it. */
typedef struct aspen_jobs_step {
  const char* key;  /* identifies the step in its record and its compensation */
  uint8_t stop;     /* leave the workflow's function, and answer the attempt */
  uint8_t recorded; /* continue with `data` */
  const void* data;
  size_t data_size;
  uint8_t json;
  uint8_t skipped; /* a replay for compensation passes this new step; `data` is null */
} aspen_jobs_step_t;
ASPEN_API const aspen_jobs_step_t* aspen_op_jobs_step(const aspen_op_t* op);

/* An entry of a job's history. */
typedef struct aspen_jobs_event {
  int64_t time_ms;
  uint32_t attempt; /* 0 for a signal or a child's outcome that has not been received */
  const char* kind; /* attempt, failure, step, retry, compensation, sleep, version, wait, signal, timeout,
                       child, call, send, result or error */
  const char* name; /* of the step, version or signal, or the child's id */
  const void* data; /* the value; of a failure or an error, its text */
  size_t data_size;
  uint8_t json;
} aspen_jobs_event_t;
ASPEN_API const aspen_jobs_event_t* const* aspen_op_jobs_event_list(const aspen_op_t* op, size_t* count);

/* The compensation that a workflow runs next. */
typedef struct aspen_jobs_compensation {
  const char* key;  /* of the step to compensate; empty: none, so answer the attempt */
  const void* data; /* the step's recorded value */
  size_t data_size;
  uint8_t json;
} aspen_jobs_compensation_t;
ASPEN_API const aspen_jobs_compensation_t* aspen_op_jobs_compensation(const aspen_op_t* op);

/* Receives jobs of one kind. After it is closed, the attempts already received can still be answered. */
typedef struct aspen_jobs_worker aspen_jobs_worker_t;
ASPEN_API aspen_jobs_worker_t* aspen_op_take_jobs_worker(aspen_op_t* op);
ASPEN_API void aspen_jobs_worker_close(aspen_jobs_worker_t* jobs_worker);
ASPEN_API void aspen_jobs_worker_free(aspen_jobs_worker_t* jobs_worker);

typedef struct aspen_jobs_submit_options {
  uint32_t struct_size;
  int64_t timeout_ns;      /* 0: the default */
  int64_t priority;        /* -100 to 100; higher runs first */
  const char* const* tags; /* only a worker that has all of them runs the job */
  size_t tags_count;
  uint32_t attempts_max;      /* failed attempts before the job fails; 0: 3 */
  int64_t backoff_ns;         /* delay before the first retry, which then doubles; 0: 1 s */
  int64_t attempt_timeout_ns; /* after which an attempt fails; 0: none */
  int64_t retention_ns;       /* how long the finished job is kept; 0: 24 h */
  int64_t delay_ns;           /* before the first attempt */
  const char* dedup_id;       /* while a job with this id is retained, it is returned instead */
  const char* const* after;   /* ids of jobs that must succeed first */
  size_t after_count;
  const aspen_header_t* headers; /* passed to the handler; they need cluster version 4 */
  size_t headers_count;
  uint8_t headers_optional; /* leave the headers out, instead of failing, if the cluster cannot store them */
  const char* active_id;    /* while an unfinished job has this id, it is returned instead */
  const char* signal_name;  /* the name of a signal that the returned job gets in the same write */
  const void* signal_value; /* that signal's value */
  size_t signal_value_size;
  uint8_t signal_json;      /* that value is a JSON document */
  const char* const* allow; /* the job's permissions, as for a ticket; rights need cluster version 6 */
  size_t allow_count;
  const char* const* secrets; /* its secrets, each VARIABLE=VAULT/NAME */
  size_t secrets_count;
  const char* const* paths; /* its paths, each PATH or PATH:rw */
  size_t paths_count;
  uint8_t confined; /* the job gets only those rights, even if all three lists are empty */
} aspen_jobs_submit_options_t;
ASPEN_API void aspen_jobs_submit_options_init(aspen_jobs_submit_options_t* options, size_t struct_size);

/* Submits one job per payload, all or none. Completes when they are durable. Result:
 * aspen_op_jobs_submitted_list. Errors: LIMIT_EXCEEDED, NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_jobs_submit(aspen_node_t* node, const char* kind, const aspen_bytes_t* payloads,
                                    size_t payloads_count, uint8_t json,
                                    const aspen_jobs_submit_options_t* options, aspen_cq_t* queue,
                                    uint64_t tag, aspen_op_t** op);

typedef struct aspen_jobs_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
} aspen_jobs_options_t;
ASPEN_API void aspen_jobs_options_init(aspen_jobs_options_t* options, size_t struct_size);

/* Waits for a job to end. A failed job gives REMOTE_ERROR, and a cancelled one CANCELLED. No default
 * timeout. Result: aspen_op_jobs_value. Errors: REMOTE_ERROR, NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_jobs_result(aspen_node_t* node, const char* id, const aspen_jobs_options_t* options,
                                    aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Cancels a job, and asks a running attempt to stop. A workflow first compensates its steps. Result:
 * aspen_op_jobs_cancelled. Errors: NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_jobs_cancel(aspen_node_t* node, const char* id, const aspen_jobs_options_t* options,
                                    aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Ends a job as cancelled, at once and without a worker. A workflow does not compensate its steps, and
 * its children are cancelled. The job cannot be retried. Result: aspen_op_jobs_cancelled. Errors:
 * NOT_FOUND, PERMISSION_DENIED, UNSUPPORTED. */
ASPEN_API int32_t aspen_jobs_terminate(aspen_node_t* node, const char* id, const char* reason,
                                       const aspen_jobs_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                       aspen_op_t** op);

/* Makes a failed or cancelled job ready again, under the same id and with all its attempts. A workflow
 * keeps its recorded steps, and a paused one tries the code again. Any other job, and a workflow that was
 * compensated, gives INVALID_ARGUMENT. Errors: NOT_FOUND, LIMIT_EXCEEDED, PERMISSION_DENIED, UNSUPPORTED. */
ASPEN_API int32_t aspen_jobs_retry(aspen_node_t* node, const char* id, const aspen_jobs_options_t* options,
                                   aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Sends a workflow a value of up to 64 KiB, which is kept until it waits for `name`. Completes when that
 * is durable. Errors: NOT_FOUND, LIMIT_EXCEEDED, PERMISSION_DENIED, UNSUPPORTED. */
ASPEN_API int32_t aspen_jobs_signal(aspen_node_t* node, const char* id, const char* name, const void* value,
                                    size_t value_size, uint8_t json, const aspen_jobs_options_t* options,
                                    aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Sends a signal, and waits for its handler's result of up to 64 KiB. A refusal gives REMOTE_ERROR, and
 * the job's end without a result CANCELLED. After a timeout, the handler may still run. It needs cluster
 * version 7. No default timeout. Result: aspen_op_jobs_value. Errors: REMOTE_ERROR, NOT_FOUND,
 * LIMIT_EXCEEDED, PERMISSION_DENIED, UNSUPPORTED. */
ASPEN_API int32_t aspen_jobs_send_request(aspen_node_t* node, const char* id, const char* name,
                                          const void* value, size_t value_size, uint8_t json,
                                          const aspen_jobs_options_t* options, aspen_cq_t* queue,
                                          uint64_t tag, aspen_op_t** op);

/* Reads the steps, signals, sleeps, children and attempts of a job's current run, oldest first. Result:
 * aspen_op_jobs_event_list. Errors: NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_jobs_history(aspen_node_t* node, const char* id, const aspen_jobs_options_t* options,
                                     aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Lists up to 64 things that a workflow waits for. It is empty for any other job. Result:
 * aspen_op_jobs_wait_list. Errors: NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_jobs_waits(aspen_node_t* node, const char* id, const aspen_jobs_options_t* options,
                                   aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Reads the value `name` that a workflow has published, if there is one. An empty `name` means all.
 * Result: aspen_op_jobs_published_list. Errors: NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_jobs_values(aspen_node_t* node, const char* id, const char* name,
                                    const aspen_jobs_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                    aspen_op_t** op);

/* Finds the retained job of a kind that was submitted with `dedup_id`. The list has one job or none.
 * Result: aspen_op_jobs_submitted_list. Errors: PERMISSION_DENIED. */
ASPEN_API int32_t aspen_jobs_lookup(aspen_node_t* node, const char* kind, const char* dedup_id,
                                    const aspen_jobs_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                    aspen_op_t** op);

/* Stops handing a kind's jobs to workers. Running jobs finish, and new ones are accepted. Result:
 * aspen_op_jobs_changed. Errors: PERMISSION_DENIED, UNSUPPORTED. */
ASPEN_API int32_t aspen_jobs_pause(aspen_node_t* node, const char* kind, const aspen_jobs_options_t* options,
                                   aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Ends a kind's pause. Result: aspen_op_jobs_changed. Errors: PERMISSION_DENIED, UNSUPPORTED. */
ASPEN_API int32_t aspen_jobs_resume(aspen_node_t* node, const char* kind, const aspen_jobs_options_t* options,
                                    aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

typedef struct aspen_jobs_purge_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  const char* state;  /* succeeded, failed or cancelled; empty: all three */
  int64_t before_ms;  /* only jobs that finished before this time */
} aspen_jobs_purge_options_t;
ASPEN_API void aspen_jobs_purge_options_init(aspen_jobs_purge_options_t* options, size_t struct_size);

/* Deletes a kind's finished jobs with their logs, and unpins their results' blobs. It takes several
 * writes, and by default up to 10 minutes; repeat it after a timeout. Its default timeout is its own.
 * Result: aspen_op_jobs_count. Errors: PERMISSION_DENIED, UNSUPPORTED. */
ASPEN_API int32_t aspen_jobs_purge(aspen_node_t* node, const char* kind,
                                   const aspen_jobs_purge_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                   aspen_op_t** op);

/* Reports a job's state and payload. Result: aspen_op_jobs_info. Errors: NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_jobs_get(aspen_node_t* node, const char* id, const aspen_jobs_options_t* options,
                                 aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Lists jobs by kind and number. An empty `kind` or `state` means all. `after` is an id. Pass an empty
 * `after` for the first page, then the last name received; an empty page is the end. Result:
 * aspen_op_jobs_info_list. */
ASPEN_API int32_t aspen_jobs_list(aspen_node_t* node, const char* kind, const char* state, const char* after,
                                  const aspen_jobs_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                  aspen_op_t** op);

typedef struct aspen_jobs_find_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  uint32_t limit;     /* the most jobs in this page; with an order 1,000 by default and at most 10,000 */
  int64_t since_ms;   /* only jobs submitted at this time or later */
  int64_t before_ms;  /* only jobs submitted before this time */
  const char* order;  /* newest or oldest first, across kinds and in one page; empty: by kind and number */
} aspen_jobs_find_options_t;
ASPEN_API void aspen_jobs_find_options_init(aspen_jobs_find_options_t* options, size_t struct_size);

/* Like aspen_jobs_list, with a limit, a span of time and an order. Pass an empty `after` for the first
 * page, then the last name received; an empty page is the end. Result: aspen_op_jobs_info_list. */
ASPEN_API int32_t aspen_jobs_find(aspen_node_t* node, const char* kind, const char* state, const char* after,
                                  const aspen_jobs_find_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                  aspen_op_t** op);

/* Reads the failures of a job's last 20 attempts, oldest first. They are kept from cluster version 4 on.
 * Result: aspen_op_jobs_failure_list. Errors: NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_jobs_failures(aspen_node_t* node, const char* id, const aspen_jobs_options_t* options,
                                      aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Reads the lines of a job's log whose number is above `after`. Result: aspen_op_jobs_log_line_list.
 * Errors: NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_jobs_logs(aspen_node_t* node, const char* id, uint64_t after,
                                  const aspen_jobs_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                  aspen_op_t** op);

/* Lists the kinds of jobs by name. Pass an empty `after` for the first page, then the last name received;
 * an empty page is the end. Result: aspen_op_jobs_kind_info_list. */
ASPEN_API int32_t aspen_jobs_kinds(aspen_node_t* node, const char* after, const aspen_jobs_options_t* options,
                                   aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

typedef struct aspen_jobs_schedule_options {
  uint32_t struct_size;
  int64_t timeout_ns;      /* 0: the default */
  int64_t priority;        /* -100 to 100; higher runs first */
  const char* const* tags; /* only a worker that has all of them runs the job */
  size_t tags_count;
  uint32_t attempts_max;      /* failed attempts before the job fails; 0: 3 */
  int64_t backoff_ns;         /* delay before the first retry, which then doubles; 0: 1 s */
  int64_t attempt_timeout_ns; /* after which an attempt fails; 0: none */
  int64_t retention_ns;       /* how long the finished job is kept; 0: 24 h */
  int64_t every_ns;           /* the interval; or else give `cron` */
  const char* cron;           /* five fields, or a name such as @daily */
  const char* time_zone;      /* of `cron`, such as Europe/Berlin; empty: UTC */
  const char* missed;         /* missed ticks fire: once (the default), skip or all */
  const char* overlap;      /* a tick while the last tick's job is unfinished: allow (the default) or skip */
  const char* const* allow; /* the job's permissions, as for a ticket; rights need cluster version 7 */
  size_t allow_count;
  const char* const* secrets; /* its secrets, each VARIABLE=VAULT/NAME */
  size_t secrets_count;
  const char* const* paths; /* its paths, each PATH or PATH:rw */
  size_t paths_count;
  uint8_t confined; /* the job gets only those rights, even if all three lists are empty */
} aspen_jobs_schedule_options_t;
ASPEN_API void aspen_jobs_schedule_options_init(aspen_jobs_schedule_options_t* options, size_t struct_size);

/* Creates or replaces a schedule. If its times are unchanged, so is its next tick. Errors:
 * LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_jobs_schedule_set(aspen_node_t* node, const char* kind, const char* name,
                                          const void* payload, size_t payload_size, uint8_t json,
                                          const aspen_jobs_schedule_options_t* options, aspen_cq_t* queue,
                                          uint64_t tag, aspen_op_t** op);

/* Removes a schedule. Its jobs stay. Errors: NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_jobs_schedule_remove(aspen_node_t* node, const char* kind, const char* name,
                                             const aspen_jobs_options_t* options, aspen_cq_t* queue,
                                             uint64_t tag, aspen_op_t** op);

/* Lists the schedules after the given one, by kind and name. An empty page is the end. Result:
 * aspen_op_jobs_schedule_info_list. */
ASPEN_API int32_t aspen_jobs_schedules(aspen_node_t* node, const char* after_kind, const char* after_name,
                                       const aspen_jobs_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                       aspen_op_t** op);

/* Computes the first `ticks_max` ticks after a time; 0 means now. Result: aspen_op_jobs_tick_list. */
ASPEN_API int32_t aspen_jobs_cron_ticks(aspen_node_t* node, const char* cron, const char* time_zone,
                                        int64_t after_ms, uint32_t ticks_max,
                                        const aspen_jobs_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                        aspen_op_t** op);

typedef struct aspen_jobs_hook_options {
  uint32_t struct_size;
  int64_t timeout_ns;      /* 0: the default */
  int64_t priority;        /* -100 to 100; higher runs first */
  const char* const* tags; /* only a worker that has all of them runs the job */
  size_t tags_count;
  uint32_t attempts_max;      /* failed attempts before the job fails; 0: 3 */
  int64_t backoff_ns;         /* delay before the first retry, which then doubles; 0: 1 s */
  int64_t attempt_timeout_ns; /* after which an attempt fails; 0: none */
  int64_t retention_ns;       /* how long the finished job is kept; 0: 24 h */
} aspen_jobs_hook_options_t;
ASPEN_API void aspen_jobs_hook_options_init(aspen_jobs_hook_options_t* options, size_t struct_size);

/* Creates or replaces a hook, which submits a job for each change of a key with the prefix, or of the
 * store's members. Needs the permission admin. Errors: LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_jobs_hook_set(aspen_node_t* node, const char* kind, const char* name,
                                      const void* prefix, size_t prefix_size, uint8_t members,
                                      const aspen_jobs_hook_options_t* options, aspen_cq_t* queue,
                                      uint64_t tag, aspen_op_t** op);

/* Removes a hook. Its jobs stay. Errors: NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_jobs_hook_remove(aspen_node_t* node, const char* kind, const char* name,
                                         const aspen_jobs_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                         aspen_op_t** op);

/* Lists all hooks by kind and name. Result: aspen_op_jobs_hook_info_list. Errors: PERMISSION_DENIED. */
ASPEN_API int32_t aspen_jobs_hooks(aspen_node_t* node, const aspen_jobs_options_t* options, aspen_cq_t* queue,
                                   uint64_t tag, aspen_op_t** op);

typedef struct aspen_jobs_work_options {
  uint32_t struct_size;
  int64_t timeout_ns;      /* 0: the default */
  uint32_t concurrency;    /* the most unanswered attempts; 0: one */
  int64_t lease_ns;        /* how long a dead worker keeps its jobs; 0: 10 s */
  const char* const* tags; /* in addition to the node's */
  size_t tags_count;
  uint8_t workflow; /* its jobs have steps */
  uint8_t strict;   /* pause a workflow whose recorded steps do not fit the code; 0: as the defaults say */
  uint8_t turns; /* the workflow uses aspen_jobs_worker_issue and _turn; only such workers get ordered runs */
  uint8_t replay_always;     /* for tests: with `turns`, leave the function after every new outcome */
  uint8_t lenient;           /* not `strict`, whatever the defaults say */
  const char* replay_checks; /* `names`, `all` or `deep`; empty: as the defaults say */
  const char* defaults;      /* the release whose defaults new runs get; empty: the node's */
  int64_t retry_for_ns; /* stored with the kind: a job without `attempts_max` is retried until its back-offs
                           add up to this; 0: unchanged */
  int64_t
      failed_retention_ns; /* stored with the kind: how long a failed job is kept at least; 0: unchanged */
  const char* on_error;    /* `compensate` or `pause`; empty: as the defaults say */
  const char* step_policy; /* `none`, or `retry` with the next four; empty: as the defaults say, unless one of
                              those is set */
  uint32_t step_attempts_max;   /* the tries of a step without a policy of its own; 0: 3 */
  int64_t step_backoff_ns;      /* before its second try; 0: 1 s */
  int64_t step_timeout_ns;      /* of each try; 0: none */
  int64_t step_cancel_grace_ns; /* for how long any step may go on after a cancel; 0: as the defaults say */
  uint8_t confines;             /* it runs each job in a sandbox, and so also gets jobs with rights */
  const char* const*
      allow; /* the most permissions that such a job may ask for, with kv-read for its secrets */
  size_t allow_count;
  uint8_t requires_rights; /* with `confines`: a job that has no rights fails */
} aspen_jobs_work_options_t;
ASPEN_API void aspen_jobs_work_options_init(aspen_jobs_work_options_t* options, size_t struct_size);

/* Starts a worker for a kind. Result: aspen_op_take_jobs_worker. Errors: LIMIT_EXCEEDED,
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_jobs_work(aspen_node_t* node, const char* kind,
                                  const aspen_jobs_work_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                  aspen_op_t** op);

/* Waits for requests, also through outages. Once closed, waits until all answers are recorded. An empty
 * batch means that the handle is closed. No default timeout. Result: aspen_op_jobs_request_list. */
ASPEN_API int32_t aspen_jobs_worker_next(aspen_jobs_worker_t* jobs_worker,
                                         const aspen_jobs_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                         aspen_op_t** op);

/* Answers an attempt with the job's result. One above 64 KiB is stored as a blob. Does not wait, and
 * ignores a request that has ended. */
ASPEN_API int32_t aspen_jobs_worker_succeed(aspen_jobs_worker_t* jobs_worker, uint64_t token,
                                            const void* result, size_t result_size, uint8_t json);

/* Answers an attempt with an error. A permanent one prevents further attempts. Does not wait, and ignores
 * a request that has ended. */
ASPEN_API int32_t aspen_jobs_worker_fail(aspen_jobs_worker_t* jobs_worker, uint64_t token,
                                         const char* message, uint8_t permanent);

/* Like aspen_jobs_worker_fail, with a stack trace, of which the first and the last 8 KiB are kept. Unless
 * `logged` says that the job's log has it already, it is added there too. Does not wait, and ignores a
 * request that has ended. */
ASPEN_API int32_t aspen_jobs_worker_fail_traced(aspen_jobs_worker_t* jobs_worker, uint64_t token,
                                                const char* message, const char* trace, uint8_t logged,
                                                uint8_t permanent);

/* Answers an attempt by handing its job back, for a handler that a shutdown interrupted. The attempt does
 * not count. Does not wait, and ignores a request that has ended. */
ASPEN_API int32_t aspen_jobs_worker_release(aspen_jobs_worker_t* jobs_worker, uint64_t token);

/* Makes a ticket with the permissions of a confined job. It ends with the attempt, and expires after 2
 * minutes, so call this again every minute. The node's own ticket needs `invite`. Result:
 * aspen_op_jobs_ticket. Errors: FENCED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_jobs_worker_ticket(aspen_jobs_worker_t* jobs_worker, uint64_t token,
                                           const aspen_jobs_options_t* options, aspen_cq_t* queue,
                                           uint64_t tag, aspen_op_t** op);

typedef struct aspen_jobs_drain_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
} aspen_jobs_drain_options_t;
ASPEN_API void aspen_jobs_drain_options_init(aspen_jobs_drain_options_t* options, size_t struct_size);

/* Closes the worker, and waits up to `grace_ns` for the answers of its attempts. Then it hands the
 * remaining jobs back, without counting their attempts, asks those attempts to stop, and completes with
 * their number. It may be called again with a shorter grace period. UNAVAILABLE means that the cluster
 * has not recorded the attempts' ends within 5 s. No default timeout. Result: aspen_op_jobs_count.
 * Errors: UNAVAILABLE. */
ASPEN_API int32_t aspen_jobs_worker_drain(aspen_jobs_worker_t* jobs_worker, int64_t grace_ns,
                                          const aspen_jobs_drain_options_t* options, aspen_cq_t* queue,
                                          uint64_t tag, aspen_op_t** op);

/* Reports an attempt's progress, from 0 to 100. Does not wait, and ignores a request that has ended. */
ASPEN_API int32_t aspen_jobs_worker_progress(aspen_jobs_worker_t* jobs_worker, uint64_t token,
                                             uint32_t percent, const char* note);

/* Appends lines to the job's log. Does not wait, and ignores a request that has ended. */
ASPEN_API int32_t aspen_jobs_worker_log(aspen_jobs_worker_t* jobs_worker, uint64_t token, const char* text);

/* Begins a workflow's step. A compensable one must be compensated if the workflow fails. No default
 * timeout. Result: aspen_op_jobs_step. */
ASPEN_API int32_t aspen_jobs_worker_step(aspen_jobs_worker_t* jobs_worker, uint64_t token, const char* name,
                                         uint8_t compensable, const aspen_jobs_options_t* options,
                                         aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Begins the compensation of the step `key` as a step. aspen_jobs_worker_unwind also chooses and records
 * it. No default timeout. Result: aspen_op_jobs_step. */
ASPEN_API int32_t aspen_jobs_worker_compensate(aspen_jobs_worker_t* jobs_worker, uint64_t token,
                                               const char* key, const aspen_jobs_options_t* options,
                                               aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Records a step that has run. Completes when that is durable. No default timeout. Errors: FENCED,
 * LIMIT_EXCEEDED. */
ASPEN_API int32_t aspen_jobs_worker_record(aspen_jobs_worker_t* jobs_worker, uint64_t token, const char* key,
                                           const void* value, size_t value_size, uint8_t json,
                                           const aspen_jobs_options_t* options, aspen_cq_t* queue,
                                           uint64_t tag, aspen_op_t** op);

/* A step that ends the attempt, and starts another after the duration. There it is `recorded`. No default
 * timeout. Result: aspen_op_jobs_step. */
ASPEN_API int32_t aspen_jobs_worker_sleep(aspen_jobs_worker_t* jobs_worker, uint64_t token,
                                          int64_t duration_ns, const aspen_jobs_options_t* options,
                                          aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* A step whose value is the next signal `name`. Without one it ends the attempt, like a sleep. It gives
 * DEADLINE_EXCEEDED, also in replays, if none arrives within `duration_ns`; 0: no limit. No default
 * timeout. Result: aspen_op_jobs_step. Errors: LIMIT_EXCEEDED, UNSUPPORTED. */
ASPEN_API int32_t aspen_jobs_worker_wait(aspen_jobs_worker_t* jobs_worker, uint64_t token, const char* name,
                                         int64_t duration_ns, const aspen_jobs_options_t* options,
                                         aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

typedef struct aspen_jobs_child_options {
  uint32_t struct_size;
  int64_t timeout_ns;      /* 0: the default */
  int64_t priority;        /* -100 to 100; higher runs first */
  const char* const* tags; /* only a worker that has all of them runs the job */
  size_t tags_count;
  uint32_t attempts_max;      /* failed attempts before the job fails; 0: 3 */
  int64_t backoff_ns;         /* delay before the first retry, which then doubles; 0: 1 s */
  int64_t attempt_timeout_ns; /* after which an attempt fails; 0: none */
  int64_t retention_ns;       /* how long the finished job is kept; 0: 24 h */
  const char* const* allow;   /* the job's permissions, as for a ticket; rights need cluster version 7 */
  size_t allow_count;
  const char* const* secrets; /* its secrets, each VARIABLE=VAULT/NAME */
  size_t secrets_count;
  const char* const* paths; /* its paths, each PATH or PATH:rw */
  size_t paths_count;
  uint8_t confined; /* the job gets only those rights, even if all three lists are empty */
} aspen_jobs_child_options_t;
ASPEN_API void aspen_jobs_child_options_init(aspen_jobs_child_options_t* options, size_t struct_size);

/* A step that submits a child job once, and whose value is the child's id. A child that has not ended
 * when the workflow ends is cancelled. No default timeout. Result: aspen_op_jobs_step. Errors:
 * LIMIT_EXCEEDED, PERMISSION_DENIED, UNSUPPORTED. */
ASPEN_API int32_t aspen_jobs_worker_start(aspen_jobs_worker_t* jobs_worker, uint64_t token, const char* kind,
                                          const void* payload, size_t payload_size, uint8_t json,
                                          const aspen_jobs_child_options_t* options, aspen_cq_t* queue,
                                          uint64_t tag, aspen_op_t** op);

/* A step whose value is the result of the child `id`. Until then it ends the attempt, like a sleep. A
 * child that failed or was cancelled gives REMOTE_ERROR. No default timeout. Result: aspen_op_jobs_step.
 * Errors: REMOTE_ERROR, NOT_FOUND, LIMIT_EXCEEDED. */
ASPEN_API int32_t aspen_jobs_worker_join(aspen_jobs_worker_t* jobs_worker, uint64_t token, const char* id,
                                         const aspen_jobs_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                         aspen_op_t** op);

/* Sets `recorded` if the run takes the new side of the change `name`: unless it passed this point before.
 * No default timeout. Result: aspen_op_jobs_step. */
ASPEN_API int32_t aspen_jobs_worker_version(aspen_jobs_worker_t* jobs_worker, uint64_t token,
                                            const char* name, const aspen_jobs_options_t* options,
                                            aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Ends the attempt, and starts the workflow again under its id with this payload and no steps. Its
 * children and unreceived signals stay. No default timeout. Result: aspen_op_jobs_step. Errors:
 * LIMIT_EXCEEDED, UNSUPPORTED. */
ASPEN_API int32_t aspen_jobs_worker_continue_as_new(aspen_jobs_worker_t* jobs_worker, uint64_t token,
                                                    const void* payload, size_t payload_size, uint8_t json,
                                                    const aspen_jobs_options_t* options, aspen_cq_t* queue,
                                                    uint64_t tag, aspen_op_t** op);

/* Like aspen_jobs_result, for an attempt that waits. It gives LIMIT_EXCEEDED if only this worker can run
 * the job, and all its attempts wait for jobs of its kind. No default timeout. Result:
 * aspen_op_jobs_value. Errors: REMOTE_ERROR, NOT_FOUND, LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_jobs_worker_result(aspen_jobs_worker_t* jobs_worker, uint64_t token, const char* id,
                                           const aspen_jobs_options_t* options, aspen_cq_t* queue,
                                           uint64_t tag, aspen_op_t** op);

/* Lets the attempt's later steps `name` use the records of the steps `former`. Does not wait, and ignores
 * a request that has ended. */
ASPEN_API int32_t aspen_jobs_worker_renamed(aspen_jobs_worker_t* jobs_worker, uint64_t token,
                                            const char* former, const char* name);

typedef struct aspen_jobs_unwind_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
} aspen_jobs_unwind_options_t;
ASPEN_API void aspen_jobs_unwind_options_init(aspen_jobs_unwind_options_t* options, size_t struct_size);

/* Asks for the next compensation. Call it with an empty `compensated` when the workflow's function has
 * ended in any way, and again with the key of each compensation that succeeds, which records it. If one
 * fails, fail the attempt. After the last one the engine answers a compensating attempt itself, so the
 * function's outcome is ignored. No default timeout. Result: aspen_op_jobs_compensation. Errors: FENCED. */
ASPEN_API int32_t aspen_jobs_worker_unwind(aspen_jobs_worker_t* jobs_worker, uint64_t token,
                                           const char* compensated,
                                           const aspen_jobs_unwind_options_t* options, aspen_cq_t* queue,
                                           uint64_t tag, aspen_op_t** op);

/* Issues a command of a workflow whose worker has the option `turns`. Number the attempt's commands from
 * 1. A bad command gets an error as its outcome, or fails the attempt if it has none. `compensable` says
 * that a step or a child has a compensation. `concurrent` says that the command may race others; a run of
 * an earlier release then becomes ordered. `branch` is a number that the issuing task has in every
 * replay, or 0. `place` is the file and line, for errors. A `duration_ns` other than 0 limits each try of
 * a step, and the wait for a child or a call. Does not wait, and ignores a request that has ended.
 * `kind`: ASPEN_JOBS_COMMAND_*. `timing`: ASPEN_JOBS_TIMING_*. */
ASPEN_API int32_t aspen_jobs_worker_issue(aspen_jobs_worker_t* jobs_worker, uint64_t token, uint64_t command,
                                          int32_t kind, const char* name, const char* target, const char* id,
                                          const void* data, size_t data_size, uint8_t json,
                                          int64_t duration_ns, uint8_t compensable, uint8_t concurrent,
                                          int32_t timing, uint32_t branch, const char* place);

/* Gives options to the command that is issued next under this number. A child takes all of them. A step
 * takes `attempts_max`, `backoff_ns` and `attempt_timeout_ns` as its policy, and then its last failure is
 * recorded. Does not wait, and ignores a request that has ended. */
ASPEN_API int32_t aspen_jobs_worker_configure(aspen_jobs_worker_t* jobs_worker, uint64_t token,
                                              uint64_t command, int64_t priority, const char* const* tags,
                                              size_t tags_count, uint32_t attempts_max, int64_t backoff_ns,
                                              int64_t attempt_timeout_ns, int64_t retention_ns);

/* States the rights of the child that is issued next under this number, as the options of
 * aspen_jobs_submit do. Call it after aspen_jobs_worker_configure. It needs cluster version 7. Does not
 * wait, and ignores a request that has ended. */
ASPEN_API int32_t aspen_jobs_worker_confine(aspen_jobs_worker_t* jobs_worker, uint64_t token,
                                            uint64_t command, const char* const* allow, size_t allow_count,
                                            const char* const* secrets, size_t secrets_count,
                                            const char* const* paths, size_t paths_count);

/* Says for how long the step that is issued next under this number may go on after the job is cancelled.
 * More than 3650 days means no limit. Does not wait, and ignores a request that has ended. */
ASPEN_API int32_t aspen_jobs_worker_cancel_grace(aspen_jobs_worker_t* jobs_worker, uint64_t token,
                                                 uint64_t command, int64_t grace_ns);

/* Withdraws, resumes or cancels a command, refuses a signal, reports a branch, or pauses the run. Does
 * not wait, and ignores a request that has ended. `change`: ASPEN_JOBS_CHANGE_*. */
ASPEN_API int32_t aspen_jobs_worker_change(aspen_jobs_worker_t* jobs_worker, uint64_t token, uint64_t command,
                                           int32_t change, const char* reason);

/* Ends the try `number` of a step. Any thread may call it. The function sees the outcome only in a later
 * action. Does not wait, and ignores a request that has ended. `end`: ASPEN_JOBS_TRY_*. */
ASPEN_API int32_t aspen_jobs_worker_complete(aspen_jobs_worker_t* jobs_worker, uint64_t token,
                                             uint64_t command, uint32_t number, int32_t end, const void* data,
                                             size_t data_size, uint8_t json, const char* text);

/* Says that the handler has ended which got the value of the `handle` command. If it `returned`, `data`
 * is a request's result. If it `rejected` the signal, `text` says why. If it `failed` with the error
 * `text`, the run pauses. A request is refused instead if `cause` is a command whose error the handler
 * did not catch. Does not wait, and ignores a request that has ended. `end`: ASPEN_JOBS_TRY_*. */
ASPEN_API int32_t aspen_jobs_worker_reply(aspen_jobs_worker_t* jobs_worker, uint64_t token, uint64_t command,
                                          int32_t end, uint64_t cause, const void* data, size_t data_size,
                                          uint8_t json, const char* text);

/* Says that the workflow's function, or the current compensation, has returned or `failed`. `cause` is
 * the command whose error it did not catch, or whose value it could not decode. It is UINT32_MAX for a
 * payload that it could not decode, and otherwise 0. Go on calling aspen_jobs_worker_turn until the
 * action is `leave`. Does not wait, and ignores a request that has ended. */
ASPEN_API int32_t aspen_jobs_worker_end(aspen_jobs_worker_t* jobs_worker, uint64_t token, uint8_t failed,
                                        uint64_t cause);

/* Says that all branches of a workflow are blocked, and waits for what to do. Only the last action can be
 * an outcome, `compensate` or `leave`. Perform the actions, let the function run until it is blocked, and
 * call it again. The list is empty if the function has gone on meanwhile. One call at a time per attempt.
 * No default timeout. Result: aspen_op_jobs_action_list. */
ASPEN_API int32_t aspen_jobs_worker_turn(aspen_jobs_worker_t* jobs_worker, uint64_t token,
                                         const aspen_jobs_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                         aspen_op_t** op);

/* ---- Locks, elections and barriers ------------------------------------------------------------------ */

/* They are held under a lease that the node renews. Waiters are served in order, and an acquire that
 * fails or is cancelled leaves nothing held. All need the `coordinate` permission for their names. */

/* For aspen_limit_get. */
enum {
  ASPEN_LIMIT_LOCK_NAMES = 64,      /* locks that one call acquires */
  ASPEN_LIMIT_CANDIDATE_BYTES = 65, /* size of a candidate's value in an election */
  ASPEN_LIMIT_BARRIER_PARTIES = 66  /* parties of a barrier */
};

/* The state of something held. `name` and `token` are its fence (aspen_call_options_t). */
typedef struct aspen_held_state {
  const char* name; /* of several locks, the first */
  uint64_t token;   /* higher than that of every earlier holder */
  uint8_t lost;     /* its lease ended, or could not be renewed in time, before its release */
} aspen_held_state_t;
ASPEN_API const aspen_held_state_t* aspen_op_held_state(const aspen_op_t* op);

/* A holder of a lock, a semaphore or a leadership, or a waiter. What is unknown is empty or 0: older
 * releases state no names, and without the permission `coordinate` one record stands for all holders, and
 * one for all waiters. */
typedef struct aspen_lock_claim {
  const char* name;
  const char* kind; /* lock, semaphore or election */
  uint8_t waiting;
  uint8_t shared;   /* a read lock */
  uint32_t permits; /* of a semaphore */
  uint64_t token;
  uint64_t since_ms; /* Unix time at which it began to hold, or to wait */
  const char* node;  /* a node id; this and the next three as the claimant states them */
  const char* host;
  const char* program;
  uint32_t pid;
  uint64_t holders; /* all of this name; the newest 64 are listed */
  uint64_t waiters; /* all of this name; the first 64 are listed */
} aspen_lock_claim_t;
ASPEN_API const aspen_lock_claim_t* const* aspen_op_lock_claim_list(const aspen_op_t* op, size_t* count);

/* The leader of an election. */
typedef struct aspen_leader {
  const void* value;
  size_t value_size;
  uint64_t token; /* 0: there is no leader */
} aspen_leader_t;
ASPEN_API const aspen_leader_t* aspen_op_leader(const aspen_op_t* op);
ASPEN_API const aspen_leader_t* const* aspen_op_leader_list(const aspen_op_t* op, size_t* count);

/* A completed round of a barrier. */
typedef struct aspen_barrier_round {
  uint64_t number; /* from 1 */
} aspen_barrier_round_t;
ASPEN_API const aspen_barrier_round_t* aspen_op_barrier_round(const aspen_op_t* op);

/* A lock, permits of a semaphore, or a leadership. Closing it releases it in the background. */
typedef struct aspen_held aspen_held_t;
ASPEN_API aspen_held_t* aspen_op_take_held(aspen_op_t* op);
ASPEN_API void aspen_held_close(aspen_held_t* held);
ASPEN_API void aspen_held_free(aspen_held_t* held);

/* A stream of an election's leaders. */
typedef struct aspen_leader_watch aspen_leader_watch_t;
ASPEN_API aspen_leader_watch_t* aspen_op_take_leader_watch(aspen_op_t* op);
ASPEN_API void aspen_leader_watch_close(aspen_leader_watch_t* leader_watch);
ASPEN_API void aspen_leader_watch_free(aspen_leader_watch_t* leader_watch);

/* One party of a barrier. If its node ends while it is open, the barrier breaks. */
typedef struct aspen_barrier aspen_barrier_t;
ASPEN_API aspen_barrier_t* aspen_op_take_barrier(aspen_op_t* op);
ASPEN_API void aspen_barrier_close(aspen_barrier_t* barrier);
ASPEN_API void aspen_barrier_free(aspen_barrier_t* barrier);

typedef struct aspen_lock_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  int64_t ttl_ns;     /* how long it outlasts a dead node; 0: 10 s */
  uint8_t no_wait;    /* fail with IN_USE instead of waiting */
  uint8_t shared;     /* a read lock, which excludes only writers */
} aspen_lock_options_t;
ASPEN_API void aspen_lock_options_init(aspen_lock_options_t* options, size_t struct_size);

/* Acquires all of the named locks, or none. Locks are not reentrant. No default timeout. Result:
 * aspen_op_take_held. Errors: IN_USE, FENCED, WRONG_KIND, LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_lock_acquire(aspen_node_t* node, const char* const* names, size_t names_count,
                                     const aspen_lock_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                     aspen_op_t** op);

typedef struct aspen_acquire_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  int64_t ttl_ns;     /* how long it outlasts a dead node; 0: 10 s */
  uint8_t no_wait;    /* fail with IN_USE instead of waiting */
} aspen_acquire_options_t;
ASPEN_API void aspen_acquire_options_init(aspen_acquire_options_t* options, size_t struct_size);

/* Acquires `count` of a semaphore's `permits`. No default timeout. Result: aspen_op_take_held. Errors:
 * IN_USE, FENCED, WRONG_KIND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_semaphore_acquire(aspen_node_t* node, const char* name, uint32_t permits,
                                          uint32_t count, const aspen_acquire_options_t* options,
                                          aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Waits to become the leader, and publishes `value`. Release the result to resign. `value`: at most
 * ASPEN_LIMIT_CANDIDATE_BYTES. No default timeout. Result: aspen_op_take_held. Errors: IN_USE, FENCED,
 * WRONG_KIND, LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_election_campaign(aspen_node_t* node, const char* name, const void* value,
                                          size_t value_size, const aspen_acquire_options_t* options,
                                          aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

typedef struct aspen_coord_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
} aspen_coord_options_t;
ASPEN_API void aspen_coord_options_init(aspen_coord_options_t* options, size_t struct_size);

/* Returns the fencing token, without asking the cluster. Result: aspen_op_held_state. */
ASPEN_API int32_t aspen_held_info(aspen_held_t* held, const aspen_coord_options_t* options, aspen_cq_t* queue,
                                  uint64_t tag, aspen_op_t** op);

/* Waits until it is lost or released. No default timeout. Result: aspen_op_held_state. */
ASPEN_API int32_t aspen_held_wait_lost(aspen_held_t* held, const aspen_coord_options_t* options,
                                       aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Releases it, even if the call times out. FENCED means that it was lost before. May be repeated. Errors:
 * FENCED. */
ASPEN_API int32_t aspen_held_release(aspen_held_t* held, const aspen_coord_options_t* options,
                                     aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Lists the holders and then the waiters of each name that starts with `prefix` and that the ticket
 * allows. Pass an empty `after` for the first page, then the last name received; an empty page is the
 * end. Result: aspen_op_lock_claim_list. Errors: PERMISSION_DENIED. */
ASPEN_API int32_t aspen_lock_list(aspen_node_t* node, const char* prefix, const char* after,
                                  const aspen_coord_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                  aspen_op_t** op);

/* Reads the current leader. Result: aspen_op_leader. Errors: WRONG_KIND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_election_leader(aspen_node_t* node, const char* name,
                                        const aspen_coord_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                        aspen_op_t** op);

/* Starts watching an election. Result: aspen_op_take_leader_watch. Errors: WRONG_KIND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_election_observe(aspen_node_t* node, const char* name,
                                         const aspen_coord_options_t* options, aspen_cq_t* queue,
                                         uint64_t tag, aspen_op_t** op);

/* Delivers the current leader, if there is one, and then each new one. A slow reader skips older ones. An
 * empty batch is the end of the stream. No default timeout. Result: aspen_op_leader_list. */
ASPEN_API int32_t aspen_leader_watch_next(aspen_leader_watch_t* leader_watch,
                                          const aspen_coord_options_t* options, aspen_cq_t* queue,
                                          uint64_t tag, aspen_op_t** op);

typedef struct aspen_barrier_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  int64_t ttl_ns;     /* how soon this party's death is noticed; 0: 10 s */
} aspen_barrier_options_t;
ASPEN_API void aspen_barrier_options_init(aspen_barrier_options_t* options, size_t struct_size);

/* Becomes a party of a barrier. Result: aspen_op_take_barrier. Errors: WRONG_KIND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_barrier_join(aspen_node_t* node, const char* name, uint32_t parties,
                                     const aspen_barrier_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                     aspen_op_t** op);

/* Waits until all parties wait. A party that dies or stops waiting breaks the round; the next wait starts
 * a new one. No default timeout. Result: aspen_op_barrier_round. Errors: BARRIER_BROKEN. */
ASPEN_API int32_t aspen_barrier_wait(aspen_barrier_t* barrier, const aspen_coord_options_t* options,
                                     aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* ---- Mesh ------------------------------------------------------------------------------------------- */

/* The nodes of a network, their addresses, tags and liveness. A client enters the mesh at its first use. */

/* For aspen_limit_get. */
enum {
  ASPEN_LIMIT_MESH_TAGS = 33,   /* tags of one node */
  ASPEN_LIMIT_MESH_PEERS = 34,  /* peers that one node knows */
  ASPEN_LIMIT_MESH_WATCHES = 35 /* open watches on one node */
};

/* What this node believes about a peer. */
enum {
  ASPEN_PEER_STATE_ALIVE = 0,   /* answers probes */
  ASPEN_PEER_STATE_SUSPECT = 1, /* missed a probe; still counts as live */
  ASPEN_PEER_STATE_FAILED = 2,  /* stopped answering */
  ASPEN_PEER_STATE_LEFT = 3     /* announced its departure */
};

/* A node of the mesh. */
typedef struct aspen_peer {
  const char* id;               /* a node id */
  int32_t state;                /* ASPEN_PEER_STATE_* */
  const char* const* addresses; /* each is host:port, or the URL of its TCP listener */
  size_t addresses_count;
  const char* const* tags;
  size_t tags_count;
  const char* capabilities; /* a JSON object with dotted names */
  int64_t round_trip_ns;    /* 0: not connected, this node, or from a watch */
  const char* host;         /* this and the next two as the peer states them; empty from older releases */
  const char* program;      /* the name of its executable, or of an interpreter's script */
  uint32_t pid;             /* its process id */
  const char* path; /* from this node: direct, tcp, relayed or local; empty: not connected, or from a watch */
} aspen_peer_t;
ASPEN_API const aspen_peer_t* const* aspen_op_peer_list(const aspen_op_t* op, size_t* count);

/* This node has lost the cluster, or has it back. */
typedef struct aspen_connection_event {
  uint8_t connected; /* false: no member has been reachable for a second */
  const char* reason;
} aspen_connection_event_t;
ASPEN_API const aspen_connection_event_t* const* aspen_op_connection_event_list(const aspen_op_t* op,
                                                                                size_t* count);

/* Whether a peer matches a query. */
typedef struct aspen_peer_verdict {
  const char* id; /* a node id */
  uint8_t matches;
  const char* reason; /* why not; otherwise empty */
} aspen_peer_verdict_t;
ASPEN_API const aspen_peer_verdict_t* const* aspen_op_peer_verdict_list(const aspen_op_t* op, size_t* count);

/* A stream of changes to peers. */
typedef struct aspen_mesh_watch aspen_mesh_watch_t;
ASPEN_API aspen_mesh_watch_t* aspen_op_take_mesh_watch(aspen_op_t* op);
ASPEN_API void aspen_mesh_watch_close(aspen_mesh_watch_t* mesh_watch);
ASPEN_API void aspen_mesh_watch_free(aspen_mesh_watch_t* mesh_watch);

/* A stream of this node's losses of the cluster, and its reconnections. */
typedef struct aspen_connection_watch aspen_connection_watch_t;
ASPEN_API aspen_connection_watch_t* aspen_op_take_connection_watch(aspen_op_t* op);
ASPEN_API void aspen_connection_watch_close(aspen_connection_watch_t* connection_watch);
ASPEN_API void aspen_connection_watch_free(aspen_connection_watch_t* connection_watch);

typedef struct aspen_mesh_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
} aspen_mesh_options_t;
ASPEN_API void aspen_mesh_options_init(aspen_mesh_options_t* options, size_t struct_size);

/* Lists the known peers in every state, including this node. Result: aspen_op_peer_list. */
ASPEN_API int32_t aspen_mesh_peers(aspen_node_t* node, const aspen_mesh_options_t* options, aspen_cq_t* queue,
                                   uint64_t tag, aspen_op_t** op);

typedef struct aspen_mesh_find_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  const char* where;  /* a predicate that peers must match */
  const char* tenant; /* leaves out the peers of other tenants */
  const char* region; /* leaves out the peers of other regions */
  uint8_t ranked;     /* the best first, by load and round-trip time; otherwise by id */
  uint32_t limit;     /* the most peers to list; 0: all */
  uint8_t cached;     /* answer from the local catalog, without asking the members first */
} aspen_mesh_find_options_t;
ASPEN_API void aspen_mesh_find_options_init(aspen_mesh_find_options_t* options, size_t struct_size);

/* Lists the live peers, including this node, that have all of `tags` and meet the options. Result:
 * aspen_op_peer_list. */
ASPEN_API int32_t aspen_mesh_find(aspen_node_t* node, const char* const* tags, size_t tags_count,
                                  const aspen_mesh_find_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                  aspen_op_t** op);

/* Says for each known peer whether it has `tags` and meets the options, and if not, why. Result:
 * aspen_op_peer_verdict_list. */
ASPEN_API int32_t aspen_mesh_explain(aspen_node_t* node, const char* const* tags, size_t tags_count,
                                     const aspen_mesh_find_options_t* options, aspen_cq_t* queue,
                                     uint64_t tag, aspen_op_t** op);

/* Merges NAME=VALUE or a JSON object into this node's capabilities; null removes one. Waits for the rate
 * limit. Errors: LIMIT_EXCEEDED. */
ASPEN_API int32_t aspen_mesh_set_capabilities(aspen_node_t* node, const char* change,
                                              const aspen_mesh_options_t* options, aspen_cq_t* queue,
                                              uint64_t tag, aspen_op_t** op);

/* Starts watching for changes to peers' states, addresses, tags and capabilities. Result:
 * aspen_op_take_mesh_watch. Errors: LIMIT_EXCEEDED. */
ASPEN_API int32_t aspen_mesh_watch_open(aspen_node_t* node, const aspen_mesh_options_t* options,
                                        aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Waits for peers that changed. A reader that is behind gets only the latest state of each. An empty
 * batch is the end of the stream. No default timeout. Result: aspen_op_peer_list. */
ASPEN_API int32_t aspen_mesh_watch_next(aspen_mesh_watch_t* mesh_watch, const aspen_mesh_options_t* options,
                                        aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Starts watching this node's connection to the cluster. The node reconnects by itself. Result:
 * aspen_op_take_connection_watch. Errors: LIMIT_EXCEEDED. */
ASPEN_API int32_t aspen_connection_watch_open(aspen_node_t* node, const aspen_mesh_options_t* options,
                                              aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Waits for events. They alternate, starting with a loss, which may have begun before the watch. An empty
 * batch is the end of the stream. No default timeout. Result: aspen_op_connection_event_list. */
ASPEN_API int32_t aspen_connection_watch_next(aspen_connection_watch_t* connection_watch,
                                              const aspen_mesh_options_t* options, aspen_cq_t* queue,
                                              uint64_t tag, aspen_op_t** op);

/* Signs up to 4 MiB with this node's key, and gives the 64 bytes that `aspen_verify_signature` checks.
 * `purpose` is a name such as myapp/release/1; the signature is valid for no other. It uses no network.
 * Result: aspen_op_reply. Errors: LIMIT_EXCEEDED. */
ASPEN_API int32_t aspen_sign(aspen_node_t* node, const char* purpose, const void* data, size_t data_size,
                             const aspen_mesh_options_t* options, aspen_cq_t* queue, uint64_t tag,
                             aspen_op_t** op);

/* ---- Monitoring ------------------------------------------------------------------------------------- */

/* Health, diagnostics and metrics. They work without a quorum, and with any ticket. */

/* For aspen_limit_get. */
enum {
  ASPEN_LIMIT_METRIC_SERIES = 57, /* label values of one metric on one node */
  ASPEN_LIMIT_METRIC_NODES = 58   /* nodes that one call asks for metrics */
};

/* Whether the store works. */
enum {
  ASPEN_HEALTH_STATE_HEALTHY = 0,  /* every member works */
  ASPEN_HEALTH_STATE_DEGRADED = 1, /* the store works, but a member needs attention */
  ASPEN_HEALTH_STATE_UNHEALTHY =
      2 /* a store has no quorum, no majority can store data, or an object is lost */
};

/* The outcome of a diagnostic check. */
enum {
  ASPEN_VERDICT_OK = 0,      /* nothing to do */
  ASPEN_VERDICT_WARNING = 1, /* works, but is slow or at risk */
  ASPEN_VERDICT_FAILURE = 2  /* does not work */
};

/* The health of the cluster. */
typedef struct aspen_health {
  int32_t state;               /* ASPEN_HEALTH_STATE_* */
  const char* const* problems; /* the cause of an unhealthy state comes first */
  size_t problems_count;
} aspen_health_t;
ASPEN_API const aspen_health_t* aspen_op_health(const aspen_op_t* op);

/* A result of a diagnostic check. */
typedef struct aspen_finding {
  const char* check;
  int32_t verdict;  /* ASPEN_VERDICT_* */
  const char* node; /* a node id; the member concerned, or empty */
  const char* detail;
  const char* remedy; /* empty if the verdict is ok */
} aspen_finding_t;
ASPEN_API const aspen_finding_t* const* aspen_op_finding_list(const aspen_op_t* op, size_t* count);

/* One value of a metric. */
typedef struct aspen_metric_sample {
  const char* node;  /* a node id */
  const char* name;  /* without aspen_, and with _ns in place of _seconds */
  const char* label; /* may be empty */
  const char* label_value;
  uint64_t value;
} aspen_metric_sample_t;
ASPEN_API const aspen_metric_sample_t* const* aspen_op_metric_sample_list(const aspen_op_t* op,
                                                                          size_t* count);

typedef struct aspen_health_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
} aspen_health_options_t;
ASPEN_API void aspen_health_options_init(aspen_health_options_t* options, size_t struct_size);

/* Asks every member to confirm the quorum. An unreachable member is a result, not an error. Result:
 * aspen_op_health. */
ASPEN_API int32_t aspen_health_check(aspen_node_t* node, const aspen_health_options_t* options,
                                     aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Fails with the cause unless this node can use the store now. A member waits for no other member's
 * report. Errors: UNAVAILABLE. */
ASPEN_API int32_t aspen_health_ready(aspen_node_t* node, const aspen_health_options_t* options,
                                     aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Checks the quorum, reachability, MTU, clock skew, sync latency, free space, versions, tickets, daemons,
 * jobs and dead letters. Result: aspen_op_finding_list. */
ASPEN_API int32_t aspen_health_diagnose(aspen_node_t* node, const aspen_health_options_t* options,
                                        aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

typedef struct aspen_metrics_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  const char* of;     /* self (the default), members, peers (all other nodes) or a node id */
} aspen_metrics_options_t;
ASPEN_API void aspen_metrics_options_init(aspen_metrics_options_t* options, size_t struct_size);

/* Returns metrics in Prometheus's text format. Other nodes name their channels, services, queues and
 * daemons only to a ticket with the admin permission. Result: aspen_op_reply. Errors: UNAVAILABLE. */
ASPEN_API int32_t aspen_metrics_text(aspen_node_t* node, const aspen_metrics_options_t* options,
                                     aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Returns the same metrics as records. Result: aspen_op_metric_sample_list. Errors: UNAVAILABLE. */
ASPEN_API int32_t aspen_metrics_samples(aspen_node_t* node, const aspen_metrics_options_t* options,
                                        aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* ---- Counters, sequences and rate limiters ---------------------------------------------------------- */

/* Each change is one log entry, applied exactly once. All need the `coordinate` permission for their
 * names. */

/* The value of a counter, or a number of a sequence. */
typedef struct aspen_number {
  int64_t value;
} aspen_number_t;
ASPEN_API const aspen_number_t* aspen_op_number(const aspen_op_t* op);

/* Whether a rate limiter had the tokens. */
typedef struct aspen_rate_decision {
  uint8_t allowed;
  int64_t retry_after_ns; /* if not, when it will have them at the earliest */
} aspen_rate_decision_t;
ASPEN_API const aspen_rate_decision_t* aspen_op_rate_decision(const aspen_op_t* op);

typedef struct aspen_number_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
} aspen_number_options_t;
ASPEN_API void aspen_number_options_init(aspen_number_options_t* options, size_t struct_size);

/* Adds to a counter, which starts at 0, and returns the new value. Result: aspen_op_number. Errors:
 * LIMIT_EXCEEDED, WRONG_KIND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_counter_add(aspen_node_t* node, const char* name, int64_t delta,
                                    const aspen_number_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                    aspen_op_t** op);

/* Sets a counter. Result: aspen_op_number. Errors: WRONG_KIND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_counter_set(aspen_node_t* node, const char* name, int64_t value,
                                    const aspen_number_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                    aspen_op_t** op);

/* Reads a counter. Result: aspen_op_number. Errors: WRONG_KIND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_counter_get(aspen_node_t* node, const char* name,
                                    const aspen_number_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                    aspen_op_t** op);

/* Deletes a counter, which frees its name. Errors: WRONG_KIND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_counter_delete(aspen_node_t* node, const char* name,
                                       const aspen_number_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                       aspen_op_t** op);

typedef struct aspen_sequence_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  uint32_t block;     /* how many numbers the node reserves at once; 0: 100 */
} aspen_sequence_options_t;
ASPEN_API void aspen_sequence_options_init(aspen_sequence_options_t* options, size_t struct_size);

/* Returns a unique number, from 1. A node's numbers rise; the rest of its block is lost when it closes.
 * Result: aspen_op_number. Errors: WRONG_KIND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_sequence_next(aspen_node_t* node, const char* name,
                                      const aspen_sequence_options_t* options, aspen_cq_t* queue,
                                      uint64_t tag, aspen_op_t** op);

/* Reserves `count` consecutive numbers and returns the first. Result: aspen_op_number. Errors:
 * WRONG_KIND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_sequence_reserve(aspen_node_t* node, const char* name, uint32_t count,
                                         const aspen_number_options_t* options, aspen_cq_t* queue,
                                         uint64_t tag, aspen_op_t** op);

typedef struct aspen_rate_limiter_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  uint32_t burst;     /* the bucket's size; 0: one second's tokens, and at least 1 */
} aspen_rate_limiter_options_t;
ASPEN_API void aspen_rate_limiter_options_init(aspen_rate_limiter_options_t* options, size_t struct_size);

/* Waits for `count` tokens of a bucket that gains one every `interval_ns`. Fails at once if they would be
 * too late. No default timeout. Errors: WRONG_KIND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_rate_limiter_acquire(aspen_node_t* node, const char* name, int64_t interval_ns,
                                             uint32_t count, const aspen_rate_limiter_options_t* options,
                                             aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Takes `count` tokens if the bucket has them now. Result: aspen_op_rate_decision. Errors: WRONG_KIND,
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_rate_limiter_try(aspen_node_t* node, const char* name, int64_t interval_ns,
                                         uint32_t count, const aspen_rate_limiter_options_t* options,
                                         aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* ---- Placement -------------------------------------------------------------------------------------- */

/* Where the replicas and leaders of named stores and event logs are, and pinning them. `kind` is "store"
 * or "log"; programs' Raft groups can be listed as "group". */

/* Where a store or a log is. */
typedef struct aspen_placement {
  const char* name;
  uint32_t replicas;        /* that it should have */
  const char* const* nodes; /* node ids; that should hold a replica */
  size_t nodes_count;
  const char* leader;        /* a node id; empty: no member says that it leads */
  const char* const* adding; /* node ids; of `nodes`, those whose replica is being copied */
  size_t adding_count;
  const char* const* removing; /* node ids; that hold a replica until the move ends */
  size_t removing_count;
  const char* const* pinned_nodes; /* node ids */
  size_t pinned_nodes_count;
  const char* pinned_leader; /* a node id; empty: none */
  uint64_t bytes;            /* about the disk space of one replica; 0 without a leader */
  uint64_t lag;              /* the Raft log entries that its slowest replica lacks; 0 without a leader */
} aspen_placement_t;
ASPEN_API const aspen_placement_t* const* aspen_op_placement_list(const aspen_op_t* op, size_t* count);

typedef struct aspen_placement_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
} aspen_placement_options_t;
ASPEN_API void aspen_placement_options_init(aspen_placement_options_t* options, size_t struct_size);

/* Lists the stores or logs that the node may use, by name, with their nodes, leaders, moves and pins.
 * Pass an empty `after` for the first page, then the last name received; an empty page is the end.
 * Result: aspen_op_placement_list. Errors: INVALID_ARGUMENT, UNSUPPORTED. */
ASPEN_API int32_t aspen_placement_list(aspen_node_t* node, const char* kind, const char* after,
                                       const aspen_placement_options_t* options, aspen_cq_t* queue,
                                       uint64_t tag, aspen_op_t** op);

typedef struct aspen_placement_move_options {
  uint32_t struct_size;
  int64_t timeout_ns;    /* 0: the default */
  const char* const* to; /* node ids that replace the pinned nodes; at most one for each replica */
  size_t to_count;
  const char* leader; /* a node id; replaces the pinned leader, which also holds a replica */
  uint8_t unpin;      /* first removes all pins */
} aspen_placement_move_options_t;
ASPEN_API void aspen_placement_move_options_init(aspen_placement_move_options_t* options, size_t struct_size);

/* Pins the replicas or the leader of a store or a log to members, or removes its pins. It returns when
 * the pins are stored, and the moves follow. It needs the admin permission, and is audited. Errors:
 * INVALID_ARGUMENT, NOT_FOUND, PERMISSION_DENIED, UNSUPPORTED. */
ASPEN_API int32_t aspen_placement_move(aspen_node_t* node, const char* kind, const char* name,
                                       const aspen_placement_move_options_t* options, aspen_cq_t* queue,
                                       uint64_t tag, aspen_op_t** op);

/* ---- Plug-ins --------------------------------------------------------------------------------------- */

/* Shared libraries that run in this process with this node's ticket; aspen_plugin.h is their side. A
 * target is `plugin.method`. A method's error keeps its code, and its message names the plug-in. */

/* For aspen_limit_get. */
enum {
  ASPEN_LIMIT_PLUGINS = 76,            /* plug-ins loaded into one node */
  ASPEN_LIMIT_PLUGIN_ITEMS = 77,       /* methods, metrics, settings and commands of one plug-in */
  ASPEN_LIMIT_PLUGIN_CALLS = 78,       /* running calls of one loaded plug-in */
  ASPEN_LIMIT_PLUGIN_STREAMS = 79,     /* open streams from the plug-ins of one node */
  ASPEN_LIMIT_PLUGIN_BODY_BYTES = 80,  /* size of a request to a plug-in, a reply or a part */
  ASPEN_LIMIT_PLUGIN_WINDOW_BYTES = 81 /* unread parts of a stream at which its plug-in waits */
};

/* A loaded plug-in. */
typedef struct aspen_plugin_info {
  const char* name; /* in targets: the alias, if it has one */
  const char* version;
  const char* summary;
  const char* path;
  const char* const* methods;
  size_t methods_count;
} aspen_plugin_info_t;
ASPEN_API const aspen_plugin_info_t* aspen_op_plugin_info(const aspen_op_t* op);

/* A plug-in's reply, or one part of it. */
typedef struct aspen_plugin_body {
  const void* data;
  size_t data_size;
  uint8_t json;
} aspen_plugin_body_t;
ASPEN_API const aspen_plugin_body_t* aspen_op_plugin_body(const aspen_op_t* op);
ASPEN_API const aspen_plugin_body_t* const* aspen_op_plugin_body_list(const aspen_op_t* op, size_t* count);

/* A reply that comes in parts. Closing it cancels the call. */
typedef struct aspen_plugin_stream aspen_plugin_stream_t;
ASPEN_API aspen_plugin_stream_t* aspen_op_take_plugin_stream(aspen_op_t* op);
ASPEN_API void aspen_plugin_stream_close(aspen_plugin_stream_t* plugin_stream);
ASPEN_API void aspen_plugin_stream_free(aspen_plugin_stream_t* plugin_stream);

typedef struct aspen_plugin_load_options {
  uint32_t struct_size;
  int64_t timeout_ns;             /* 0: the default */
  const aspen_header_t* settings; /* values for the settings that its manifest lists */
  size_t settings_count;
  const char* version; /* only this version; 1.2 also accepts 1.2.3 */
  const char* path;    /* this file, instead of a search */
  const char* alias;   /* another name for targets, to load it more than once */
} aspen_plugin_load_options_t;
ASPEN_API void aspen_plugin_load_options_init(aspen_plugin_load_options_t* options, size_t struct_size);

/* Finds aspen-NAME.so in the directories of ASPEN_PLUGIN_PATH or else beside libaspen, and starts it. It
 * runs until it is unloaded or the node closes. Loading it again with the same options changes nothing.
 * Result: aspen_op_plugin_info. Errors: UNSUPPORTED, ALREADY_EXISTS, LIMIT_EXCEEDED, REMOTE_ERROR. */
ASPEN_API int32_t aspen_plugin_load(aspen_node_t* node, const char* name,
                                    const aspen_plugin_load_options_t* options, aspen_cq_t* queue,
                                    uint64_t tag, aspen_op_t** op);

typedef struct aspen_plugin_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
} aspen_plugin_options_t;
ASPEN_API void aspen_plugin_options_init(aspen_plugin_options_t* options, size_t struct_size);

/* Cancels a plug-in's calls, waits for them and stops it. It is unloaded even if its stop fails. Errors:
 * NOT_FOUND, REMOTE_ERROR. */
ASPEN_API int32_t aspen_plugin_unload(aspen_node_t* node, const char* name,
                                      const aspen_plugin_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                      aspen_op_t** op);

typedef struct aspen_plugin_call_options {
  uint32_t struct_size;
  int64_t timeout_ns;      /* 0: the default */
  uint8_t load;            /* 1: if it is not loaded, load it with its default settings */
  int64_t duration_max_ns; /* deadline of a whole streaming call; 0: none */
} aspen_plugin_call_options_t;
ASPEN_API void aspen_plugin_call_options_init(aspen_plugin_call_options_t* options, size_t struct_size);

/* Calls a plug-in's method and waits for its reply. The timeout and a cancellation reach the method.
 * `request`: at most ASPEN_LIMIT_PLUGIN_BODY_BYTES. Result: aspen_op_plugin_body. Errors: UNSUPPORTED,
 * OVERLOADED, BAD_REQUEST, REMOTE_ERROR. */
ASPEN_API int32_t aspen_plugin_call(aspen_node_t* node, const char* target, const void* request,
                                    size_t request_size, uint8_t json,
                                    const aspen_plugin_call_options_t* options, aspen_cq_t* queue,
                                    uint64_t tag, aspen_op_t** op);

/* Calls a plug-in's method that replies in parts. Any other method gives one part at most. `request`: at
 * most ASPEN_LIMIT_PLUGIN_BODY_BYTES. Result: aspen_op_take_plugin_stream. Errors: UNSUPPORTED,
 * OVERLOADED, LIMIT_EXCEEDED. */
ASPEN_API int32_t aspen_plugin_call_stream(aspen_node_t* node, const char* target, const void* request,
                                           size_t request_size, uint8_t json,
                                           const aspen_plugin_call_options_t* options, aspen_cq_t* queue,
                                           uint64_t tag, aspen_op_t** op);

/* Waits for parts of the reply. A failure of the method is reported after the parts sent before it. An
 * empty batch is the end of the stream. No default timeout. Result: aspen_op_plugin_body_list. Errors:
 * BAD_REQUEST, REMOTE_ERROR. */
ASPEN_API int32_t aspen_plugin_stream_next(aspen_plugin_stream_t* plugin_stream,
                                           const aspen_plugin_options_t* options, aspen_cq_t* queue,
                                           uint64_t tag, aspen_op_t** op);

/* ---- Queues ----------------------------------------------------------------------------------------- */

/* Durable work queues with at-least-once delivery. The first put or take creates a queue. An option
 * marked "setting" is stored with the queue and applies to all its users; 0 leaves it unchanged. */

/* For aspen_limit_get. */
enum {
  ASPEN_LIMIT_QUEUE_ITEM_BYTES = 47, /* size of one item, and of one batch */
  ASPEN_LIMIT_QUEUE_BATCH_ITEMS = 48 /* items in one put, take or ack, and a worker's concurrency */
};

/* What a nack does with an item. */
enum {
  ASPEN_NACK_ACTION_RETRY = 0,  /* deliver it again after a delay, unless this was its last attempt */
  ASPEN_NACK_ACTION_REJECT = 1, /* make it a dead letter */
  ASPEN_NACK_ACTION_RELEASE = 2 /* return it unprocessed; the attempt does not count */
};

/* An item that was delivered or peeked at, or a dead letter. */
typedef struct aspen_queue_item {
  uint64_t id; /* counts the queue's items, from 1 or above the ids of a deleted queue */
  const void* data;
  size_t data_size;
  const char* key;
  uint32_t attempt;    /* counts the item's deliveries, from 1 */
  uint64_t token;      /* rises with every delivery of the queue */
  const char* receipt; /* identifies this delivery in an ack or a nack */
  const char* reason;  /* why the last attempt failed */
  const aspen_header_t* headers;
  size_t headers_count;
  const char* state; /* waiting, delayed, in_flight or dead; empty in a delivery */
  uint64_t handler;  /* for aspen_set_origin; 0 unless a worker took it */
} aspen_queue_item_t;
ASPEN_API const aspen_queue_item_t* const* aspen_op_queue_item_list(const aspen_op_t* op, size_t* count);

/* The result of a put, a redrive or a drain. */
typedef struct aspen_queue_change {
  uint64_t first_id; /* of a put, whose ids are consecutive; for a duplicate, the original's */
  uint64_t items;    /* how many were added or moved; 0 for a duplicate */
} aspen_queue_change_t;
ASPEN_API const aspen_queue_change_t* aspen_op_queue_change(const aspen_op_t* op);

/* A queue's counts and settings. */
typedef struct aspen_queue_info {
  const char* name;
  uint64_t ready;
  uint64_t delayed;
  uint64_t blocked; /* behind an earlier item with the same key */
  uint64_t in_flight;
  uint64_t dead;
  uint64_t bytes;
  uint64_t takers; /* waiting takes */
  uint64_t put;    /* since the queue was created */
  uint64_t acked;
  uint32_t attempts_max;
  uint64_t items_max;
} aspen_queue_info_t;
ASPEN_API const aspen_queue_info_t* aspen_op_queue_info(const aspen_op_t* op);
ASPEN_API const aspen_queue_info_t* const* aspen_op_queue_info_list(const aspen_op_t* op, size_t* count);

/* Takes items with bounded concurrency. After it is closed, the items already received can still be
 * answered. */
typedef struct aspen_worker aspen_worker_t;
ASPEN_API aspen_worker_t* aspen_op_take_worker(aspen_op_t* op);
ASPEN_API void aspen_worker_close(aspen_worker_t* worker);
ASPEN_API void aspen_worker_free(aspen_worker_t* worker);

typedef struct aspen_queue_put_options {
  uint32_t struct_size;
  int64_t timeout_ns;            /* 0: the default */
  int64_t delay_ns;              /* before the first delivery */
  const char* key;               /* items with the same key are delivered one at a time, in order */
  const char* dedup_id;          /* a later put with the same id adds nothing */
  uint32_t attempts_max;         /* setting: deliveries before an item is a dead letter */
  uint64_t items_max;            /* setting: capacity, including dead letters */
  int64_t backoff_ns;            /* setting: delay after the first nack; it doubles */
  int64_t dedup_window_ns;       /* setting: how long a deduplication id is kept */
  const aspen_header_t* headers; /* delivered with each item; they need cluster version 4 */
  size_t headers_count;
  uint8_t headers_optional; /* leave the headers out, instead of failing, if the cluster cannot store them */
} aspen_queue_put_options_t;
ASPEN_API void aspen_queue_put_options_init(aspen_queue_put_options_t* options, size_t struct_size);

/* Appends items, all or none. Completes when they are durable. A node's puts keep their order.
 * `payloads`: at most ASPEN_LIMIT_QUEUE_ITEM_BYTES each. Result: aspen_op_queue_change. Errors:
 * LIMIT_EXCEEDED, WRONG_KIND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_queue_put(aspen_node_t* node, const char* name, const aspen_bytes_t* payloads,
                                  size_t payloads_count, const aspen_queue_put_options_t* options,
                                  aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

typedef struct aspen_queue_take_options {
  uint32_t struct_size;
  int64_t timeout_ns;         /* 0: the default */
  uint32_t count_max;         /* the most items in the batch, or unanswered in a worker; 0: one */
  int64_t visibility_ns;      /* how long a dead node keeps its items; 0: 30 s */
  uint32_t attempts_max;      /* setting: deliveries before an item is a dead letter */
  uint64_t items_max;         /* setting: capacity, including dead letters */
  int64_t backoff_ns;         /* setting: delay after the first nack; it doubles */
  int64_t dedup_window_ns;    /* setting: how long a deduplication id is kept */
  int64_t attempt_timeout_ns; /* after which a worker's unanswered item counts as failed, and frees its slot;
                                 0: none */
  int64_t retry_for_ns;  /* a worker's setting: unless the queue has `attempts_max`, retry until the back-offs
                            add up to this */
  const char* dead_keys; /* a worker's setting: later items with a dead letter's key `pass` it, or it can
                            `hold` them */
} aspen_queue_take_options_t;
ASPEN_API void aspen_queue_take_options_init(aspen_queue_take_options_t* options, size_t struct_size);

/* Waits for at least one item. The node holds each until its ack or nack, or until the node ends. No
 * default timeout. Result: aspen_op_queue_item_list. Errors: LIMIT_EXCEEDED, WRONG_KIND,
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_queue_take(aspen_node_t* node, const char* name,
                                   const aspen_queue_take_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                   aspen_op_t** op);

/* Takes the items that are ready, which may be none. Result: aspen_op_queue_item_list. Errors:
 * LIMIT_EXCEEDED, WRONG_KIND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_queue_try_take(aspen_node_t* node, const char* name,
                                       const aspen_queue_take_options_t* options, aspen_cq_t* queue,
                                       uint64_t tag, aspen_op_t** op);

typedef struct aspen_queue_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
} aspen_queue_options_t;
ASPEN_API void aspen_queue_options_init(aspen_queue_options_t* options, size_t struct_size);

/* Removes delivered items, all or none. After a timeout or a cancellation the node keeps trying. Errors:
 * FENCED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_queue_ack(aspen_node_t* node, const char* name, const char* const* receipts,
                                  size_t receipts_count, const aspen_queue_options_t* options,
                                  aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

typedef struct aspen_queue_nack_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  int64_t delay_ns;   /* before a retry; 0: the queue's back-off */
} aspen_queue_nack_options_t;
ASPEN_API void aspen_queue_nack_options_init(aspen_queue_nack_options_t* options, size_t struct_size);

/* Returns delivered items, all or none. After a timeout or a cancellation the node keeps trying.
 * `action`: ASPEN_NACK_ACTION_*. Errors: FENCED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_queue_nack(aspen_node_t* node, const char* name, const char* const* receipts,
                                   size_t receipts_count, int32_t action, const char* reason,
                                   const aspen_queue_nack_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                   aspen_op_t** op);

typedef struct aspen_queue_peek_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  uint32_t count_max; /* 0: 10 */
} aspen_queue_peek_options_t;
ASPEN_API void aspen_queue_peek_options_init(aspen_queue_peek_options_t* options, size_t struct_size);

/* Lists the items with ids above `after`, without taking them. It stops once it has 16 MiB of data.
 * Result: aspen_op_queue_item_list. Errors: LIMIT_EXCEEDED, WRONG_KIND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_queue_peek(aspen_node_t* node, const char* name, uint64_t after,
                                   const aspen_queue_peek_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                   aspen_op_t** op);

/* Lists dead letters by id. Pass 0 for the first page, then the last id received; an empty page is the
 * end. Result: aspen_op_queue_item_list. */
ASPEN_API int32_t aspen_queue_dead_letters(aspen_node_t* node, const char* name, uint64_t after,
                                           const aspen_queue_options_t* options, aspen_cq_t* queue,
                                           uint64_t tag, aspen_op_t** op);

/* Appends the dead letter `id`, or with 0 all of them, to the queue again, with no attempts counted.
 * Result: aspen_op_queue_change. Errors: NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_queue_redrive(aspen_node_t* node, const char* name, uint64_t id,
                                      const aspen_queue_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                      aspen_op_t** op);

/* Deletes the dead letter `id`, or with 0 all of them. Result: aspen_op_queue_change. Errors: NOT_FOUND,
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_queue_discard(aspen_node_t* node, const char* name, uint64_t id,
                                      const aspen_queue_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                      aspen_op_t** op);

/* Deletes a queue with its items and settings. Errors: NOT_FOUND, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_queue_delete(aspen_node_t* node, const char* name,
                                     const aspen_queue_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                     aspen_op_t** op);

/* Reports a queue's counts, which are 0 if it does not exist. Result: aspen_op_queue_info. */
ASPEN_API int32_t aspen_queue_get(aspen_node_t* node, const char* name, const aspen_queue_options_t* options,
                                  aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Lists queues by name. Pass an empty `after` for the first page, then the last name received; an empty
 * page is the end. Result: aspen_op_queue_info_list. */
ASPEN_API int32_t aspen_queue_list(aspen_node_t* node, const char* after,
                                   const aspen_queue_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                   aspen_op_t** op);

/* Starts a worker on a queue. Result: aspen_op_take_worker. Errors: LIMIT_EXCEEDED, WRONG_KIND,
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_queue_work(aspen_node_t* node, const char* name,
                                   const aspen_queue_take_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                   aspen_op_t** op);

/* Waits for a free slot and for items, also through outages. Once closed, waits until all items are
 * answered. An empty batch means that the handle is closed. No default timeout. Result:
 * aspen_op_queue_item_list. */
ASPEN_API int32_t aspen_worker_next(aspen_worker_t* worker, const aspen_queue_options_t* options,
                                    aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

typedef struct aspen_worker_drain_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  int64_t grace_ns;   /* how long to wait for answers; 0: not at all */
} aspen_worker_drain_options_t;
ASPEN_API void aspen_worker_drain_options_init(aspen_worker_drain_options_t* options, size_t struct_size);

/* Closes the worker and waits for its items to be answered. Returns the rest to the queue with no attempt
 * used, also if it is cancelled, and reports their number. Closing the node returns them too. No default
 * timeout. Result: aspen_op_queue_change. */
ASPEN_API int32_t aspen_worker_drain(aspen_worker_t* worker, const aspen_worker_drain_options_t* options,
                                     aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Acknowledges an item and frees its slot. Does not wait, and ignores a request that has ended. */
ASPEN_API int32_t aspen_worker_finish(aspen_worker_t* worker, uint64_t token);

/* Makes an item a dead letter without further attempts, and frees its slot. Does not wait, and ignores a
 * request that has ended. */
ASPEN_API int32_t aspen_worker_reject(aspen_worker_t* worker, uint64_t token, const char* reason);

/* Returns an item for a retry and frees its slot. Does not wait, and ignores a request that has ended. */
ASPEN_API int32_t aspen_worker_fail(aspen_worker_t* worker, uint64_t token, const char* reason);

/* ---- Service registry ------------------------------------------------------------------------------- */

/* The addresses, metadata and health of endpoints outside the mesh, such as databases and HTTP servers. */

/* For aspen_limit_get. */
enum {
  ASPEN_LIMIT_REGISTRY_ENDPOINTS = 52 /* endpoints of one service, and registered by one node */
};

/* One instance of a service. */
typedef struct aspen_endpoint {
  const char* address;
  const aspen_header_t* metadata;
  size_t metadata_count;
  uint8_t healthy;
  uint8_t removed;     /* in a watch: deregistered or expired */
  const char* service; /* in a lookup or a watch by prefix; otherwise empty */
} aspen_endpoint_t;
ASPEN_API const aspen_endpoint_t* const* aspen_op_endpoint_list(const aspen_op_t* op, size_t* count);

/* A stream of a service's endpoints. */
typedef struct aspen_registry_watch aspen_registry_watch_t;
ASPEN_API aspen_registry_watch_t* aspen_op_take_registry_watch(aspen_op_t* op);
ASPEN_API void aspen_registry_watch_close(aspen_registry_watch_t* registry_watch);
ASPEN_API void aspen_registry_watch_free(aspen_registry_watch_t* registry_watch);

typedef struct aspen_registry_register_options {
  uint32_t struct_size;
  int64_t timeout_ns;             /* 0: the default */
  const aspen_header_t* metadata; /* names and values */
  size_t metadata_count;
  uint8_t unhealthy;         /* lookups skip it */
  int64_t ttl_ns;            /* how long it outlasts a dead node; 0: 10 s */
  const char* probe;         /* this node checks the health: tcp, http, or a tcp:// or http:// URL */
  int64_t probe_interval_ns; /* between probes; 0: 5 s */
} aspen_registry_register_options_t;
ASPEN_API void aspen_registry_register_options_init(aspen_registry_register_options_t* options,
                                                    size_t struct_size);

/* Adds or replaces an endpoint, and renews its lease until it is deregistered or the node closes. Errors:
 * WRONG_KIND, LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_registry_register(aspen_node_t* node, const char* service, const char* address,
                                          const aspen_registry_register_options_t* options, aspen_cq_t* queue,
                                          uint64_t tag, aspen_op_t** op);

typedef struct aspen_registry_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
} aspen_registry_options_t;
ASPEN_API void aspen_registry_options_init(aspen_registry_options_t* options, size_t struct_size);

/* Removes an endpoint that this node registered. Errors: NOT_FOUND. */
ASPEN_API int32_t aspen_registry_deregister(aspen_node_t* node, const char* service, const char* address,
                                            const aspen_registry_options_t* options, aspen_cq_t* queue,
                                            uint64_t tag, aspen_op_t** op);

typedef struct aspen_registry_lookup_options {
  uint32_t struct_size;
  int64_t timeout_ns;        /* 0: the default */
  uint8_t include_unhealthy; /* lists all endpoints */
  uint8_t local;             /* needs no quorum and may be stale */
} aspen_registry_lookup_options_t;
ASPEN_API void aspen_registry_lookup_options_init(aspen_registry_lookup_options_t* options,
                                                  size_t struct_size);

/* Lists a service's healthy endpoints by address. Result: aspen_op_endpoint_list. Errors: WRONG_KIND,
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_registry_lookup(aspen_node_t* node, const char* service,
                                        const aspen_registry_lookup_options_t* options, aspen_cq_t* queue,
                                        uint64_t tag, aspen_op_t** op);

/* Starts a stream of a service's current endpoints, followed by every change. Result:
 * aspen_op_take_registry_watch. Errors: WRONG_KIND, LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_registry_watch_open(aspen_node_t* node, const char* service,
                                            const aspen_registry_options_t* options, aspen_cq_t* queue,
                                            uint64_t tag, aspen_op_t** op);

/* Lists the healthy endpoints of all services whose names start with `prefix`, by service and address.
 * `prefix`: must lie under one of the ticket's. Result: aspen_op_endpoint_list. Errors: LIMIT_EXCEEDED,
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_registry_lookup_prefix(aspen_node_t* node, const char* prefix,
                                               const aspen_registry_lookup_options_t* options,
                                               aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Watches all services whose names start with `prefix`, including later ones. Current endpoints come
 * first. `prefix`: must lie under one of the ticket's. Result: aspen_op_take_registry_watch. Errors:
 * LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_registry_watch_prefix(aspen_node_t* node, const char* prefix,
                                              const aspen_registry_options_t* options, aspen_cq_t* queue,
                                              uint64_t tag, aspen_op_t** op);

/* Waits for endpoints that were added, changed or removed. An empty batch is the end of the stream. No
 * default timeout. Result: aspen_op_endpoint_list. Errors: COMPACTED. */
ASPEN_API int32_t aspen_registry_watch_next(aspen_registry_watch_t* registry_watch,
                                            const aspen_registry_options_t* options, aspen_cq_t* queue,
                                            uint64_t tag, aspen_op_t** op);

/* ---- Relays and NAT --------------------------------------------------------------------------------- */

/* How this node reaches others: directly, or through a relay. */

/* How packets reach a peer. */
enum {
  ASPEN_PATH_KIND_DIRECT = 0,  /* straight to its address */
  ASPEN_PATH_KIND_RELAYED = 1, /* through one or two relays */
  ASPEN_PATH_KIND_LOCAL = 2,   /* it is this node */
  ASPEN_PATH_KIND_TCP = 3      /* in a WebSocket between the two nodes */
};

/* How a node's NAT maps its address. */
enum {
  ASPEN_NAT_CLASS_UNKNOWN = 0,  /* too few peers have observed it */
  ASPEN_NAT_CLASS_OPEN = 1,     /* peers see its own address */
  ASPEN_NAT_CLASS_CONE = 2,     /* all peers see the same public port */
  ASPEN_NAT_CLASS_SYMMETRIC = 3 /* each peer sees another port */
};

/* One round trip to a peer. */
typedef struct aspen_ping {
  const char* node;      /* a node id */
  int64_t round_trip_ns; /* without the time to connect */
  int32_t path;          /* ASPEN_PATH_KIND_* */
  const char*
      address; /* host:port of a direct path, the URL at which this node reaches the first hop, or empty */
  const char* const* relays; /* node ids; of a relayed path, the nearest first */
  size_t relays_count;
} aspen_ping_t;
ASPEN_API const aspen_ping_t* aspen_op_ping(const aspen_op_t* op);

/* How other nodes see this one. The counters start when the node opens. */
typedef struct aspen_nat_status {
  int32_t nat;    /* ASPEN_NAT_CLASS_* */
  uint8_t manual; /* the class was set by the node's `nat` option */
  const char* const* local_addresses;
  size_t local_addresses_count;
  const char* const* observed_addresses; /* from which peers get this node's packets */
  size_t observed_addresses_count;
  const char* const* relays; /* node ids; the home relays, through which any peer reaches this node */
  size_t relays_count;
  const char* port_mapping;     /* off, searching, nat-pmp, upnp, or "failed: " and the cause */
  const char* mapped_address;   /* host:port from port mapping, or empty */
  uint64_t relayed_connections; /* now */
  uint64_t fallbacks;           /* moves of a connection to a relay, or to another one */
  uint64_t punch_attempts;
  uint64_t punch_successes;
  uint64_t forwarded_bytes; /* as a relay */
  uint64_t dropped_packets; /* over the relay's rate, or for a full queue */
} aspen_nat_status_t;
ASPEN_API const aspen_nat_status_t* aspen_op_nat_status(const aspen_op_t* op);

typedef struct aspen_mesh_path_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
} aspen_mesh_path_options_t;
ASPEN_API void aspen_mesh_path_options_init(aspen_mesh_path_options_t* options, size_t struct_size);

/* Connects to a node if necessary, and measures one round trip. If it is unreachable, the error lists the
 * paths tried. `peer`: a node id. Result: aspen_op_ping. Errors: UNAVAILABLE. */
ASPEN_API int32_t aspen_mesh_ping(aspen_node_t* node, const char* peer,
                                  const aspen_mesh_path_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                  aspen_op_t** op);

/* Asks peers where they see this node, and classifies its NAT. Waits at most a second for them. Result:
 * aspen_op_nat_status. */
ASPEN_API int32_t aspen_mesh_nat(aspen_node_t* node, const aspen_mesh_path_options_t* options,
                                 aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* ---- Reports to health ------------------------------------------------------------------------------ */

/* A layer or program tells health about its objects. An object's name is a key or a prefix of its data,
 * which decides the permissions. A report stays until it is replaced or retired. */

typedef struct aspen_health_report_options {
  uint32_t struct_size;
  int64_t timeout_ns;  /* 0: the default */
  const char* title;   /* such as `vault prod`; empty: the name. Each text has at most 512 bytes */
  const char* server;  /* what it needs, such as `keeper`; it is named while no node serves it */
  const char* problem; /* continues a sentence that begins with the title; empty: none */
  const char* remedy;
  int64_t expires_ms;     /* Unix time; it is named from a week before; 0: never */
  uint8_t serves;         /* this node does, until it closes or reports otherwise */
  int64_t succeeded_ms;   /* of repeated work such as a backup: Unix time of its last success */
  int64_t period_ns;      /* of that work; it is named when the success is twice as old */
  int64_t keeps_since_ms; /* Unix time; blobs' outside objects that were in use since then are not deleted */
} aspen_health_report_options_t;
ASPEN_API void aspen_health_report_options_init(aspen_health_report_options_t* options, size_t struct_size);

/* Stores the report on an object, if it has changed. That needs kv-write on `name`. With only kv-read,
 * `serves` is all that takes effect. Errors: UNSUPPORTED, LIMIT_EXCEEDED. */
ASPEN_API int32_t aspen_health_report(aspen_node_t* node, const char* name,
                                      const aspen_health_report_options_t* options, aspen_cq_t* queue,
                                      uint64_t tag, aspen_op_t** op);

typedef struct aspen_health_retire_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
} aspen_health_retire_options_t;
ASPEN_API void aspen_health_retire_options_init(aspen_health_retire_options_t* options, size_t struct_size);

/* Deletes the report on an object, but none of its data. It needs kv-write on `name`, or admin. Errors:
 * NOT_FOUND, UNSUPPORTED. */
ASPEN_API int32_t aspen_health_retire(aspen_node_t* node, const char* name,
                                      const aspen_health_retire_options_t* options, aspen_cq_t* queue,
                                      uint64_t tag, aspen_op_t** op);

/* ---- Restoring into a running cluster --------------------------------------------------------------- */

/* `backup` is a backup's directory on this machine. Both operations need a member's ticket, and have no
 * timeout by default. One that fails removes the store or log again. */

/* What a restore has made. */
typedef struct aspen_restored {
  int64_t time_ns; /* of the backup, since 1970 */
  uint64_t logs;
  uint64_t blobs;
  const char* const* omitted; /* the logs and blobs that belong to it, and that the backup lacks */
  size_t omitted_count;
} aspen_restored_t;
ASPEN_API const aspen_restored_t* aspen_op_restored(const aspen_op_t* op);

typedef struct aspen_restore_options {
  uint32_t struct_size;
  int64_t timeout_ns;   /* 0: the default */
  const char* new_name; /* empty: the name that it has in the backup */
} aspen_restore_options_t;
ASPEN_API void aspen_restore_options_init(aspen_restore_options_t* options, size_t struct_size);

/* Makes a named store from a backup, with its logs and the blobs that it pins or names by their digests.
 * No default timeout. Result: aspen_op_restored. Errors: ALREADY_EXISTS, NOT_FOUND, CORRUPT, UNAVAILABLE,
 * PERMISSION_DENIED, UNSUPPORTED. */
ASPEN_API int32_t aspen_store_restore(aspen_node_t* node, const char* name, const char* backup,
                                      const aspen_restore_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                      aspen_op_t** op);

/* Makes a log from a backup, with its cursors, the checkpoints of its folds and the blobs that it names
 * by their digests. No default timeout. Result: aspen_op_restored. Errors: ALREADY_EXISTS, NOT_FOUND,
 * CORRUPT, UNAVAILABLE, PERMISSION_DENIED, UNSUPPORTED. */
ASPEN_API int32_t aspen_event_log_restore(aspen_node_t* node, const char* name, const char* backup,
                                          const aspen_restore_options_t* options, aspen_cq_t* queue,
                                          uint64_t tag, aspen_op_t** op);

/* ---- Revocation ------------------------------------------------------------------------------------- */

/* Ends the access of a ticket or a node for good. Every operation but the wait needs the admin
 * permission. */

/* A revoked ticket or node. */
typedef struct aspen_revocation {
  const char* id; /* a ticket id (ticket-...) or a node id */
  const char* by; /* a node id; the node that asked for it */
  uint64_t time_unix_ms;
} aspen_revocation_t;
ASPEN_API const aspen_revocation_t* aspen_op_revocation(const aspen_op_t* op);
ASPEN_API const aspen_revocation_t* const* aspen_op_revocation_list(const aspen_op_t* op, size_t* count);

/* What was revoked with a removed member. */
typedef struct aspen_revoked_member {
  const char* const* revoked; /* the node's id, then its ticket's if that was revoked */
  size_t revoked_count;
  const char* warning; /* why its ticket was not revoked; otherwise empty */
} aspen_revoked_member_t;
ASPEN_API const aspen_revoked_member_t* aspen_op_revoked_member(const aspen_op_t* op);

/* Something that a ticket has left in the cluster, and that acts without its node. */
typedef struct aspen_belonging {
  const char* kind; /* such as schedule, hook or job */
  const char* name; /* of a schedule or a hook: the job kind, a space and its own name */
  const char* fate; /* what a revocation does to it: stopped, cancelled or kept */
} aspen_belonging_t;
ASPEN_API const aspen_belonging_t* const* aspen_op_belonging_list(const aspen_op_t* op, size_t* count);

typedef struct aspen_revocation_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  uint8_t keep_work;  /* for a replaced ticket: its schedules, timers and other stored work go on, until it is
                         revoked again without this */
} aspen_revocation_options_t;
ASPEN_API void aspen_revocation_options_init(aspen_revocation_options_t* options, size_t struct_size);

/* Revokes a ticket, with all tickets and nodes made from it, or one node. `target` is a ticket, a ticket
 * id or a node id. It may be repeated. Fails with INVALID_ARGUMENT if it would cut off a quorum or the
 * caller. Result: aspen_op_revocation. Errors: PERMISSION_DENIED, TICKET_INVALID, LIMIT_EXCEEDED. */
ASPEN_API int32_t aspen_revoke(aspen_node_t* node, const char* target,
                               const aspen_revocation_options_t* options, aspen_cq_t* queue, uint64_t tag,
                               aspen_op_t** op);

/* Removes a member and revokes it. Also revokes the ticket it joined with, unless another member or the
 * caller depends on that. `member`: a node id. Result: aspen_op_revoked_member. Errors:
 * PERMISSION_DENIED, NOT_FOUND, LIMIT_EXCEEDED. */
ASPEN_API int32_t aspen_revoke_member(aspen_node_t* node, const char* member,
                                      const aspen_revocation_options_t* options, aspen_cq_t* queue,
                                      uint64_t tag, aspen_op_t** op);

/* Lists the revoked tickets and nodes, oldest first. Result: aspen_op_revocation_list. Errors:
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_revocations(aspen_node_t* node, const aspen_revocation_options_t* options,
                                    aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Lists what a ticket, or one made from it, has left in the cluster: at most 1,000 entries for jobs, and
 * as many for daemons. `target` is a ticket or its id, revoked or not. Result: aspen_op_belonging_list.
 * Errors: PERMISSION_DENIED, TICKET_INVALID. */
ASPEN_API int32_t aspen_belongings(aspen_node_t* node, const char* target,
                                   const aspen_revocation_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                   aspen_op_t** op);

/* Waits until this node is revoked or a client's ticket expires, and then fails with the reason. No
 * default timeout. Errors: PERMISSION_DENIED, GRANT_EXPIRED. */
ASPEN_API int32_t aspen_wait_revoked(aspen_node_t* node, const aspen_revocation_options_t* options,
                                     aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* ---- RPC -------------------------------------------------------------------------------------------- */

/* Calls to services that are found through the mesh. A target is `service.method`. A call waits for a
 * provider until its timeout. After a failure, `aspen_op_applied` says whether the handler may have run. */

/* For aspen_limit_get. */
enum {
  ASPEN_LIMIT_RPC_BODY_BYTES = 39,   /* size of a request, a reply or a part */
  ASPEN_LIMIT_RPC_METHODS = 40,      /* methods of one service */
  ASPEN_LIMIT_RPC_SERVICES = 41,     /* services that one node provides */
  ASPEN_LIMIT_RPC_SERVICE_CALLS = 42 /* queued and running unary calls per service and node */
};

/* How the receiver should decode a body. */
enum {
  ASPEN_ENCODING_RAW = 0, /* uninterpreted bytes */
  ASPEN_ENCODING_JSON = 1 /* a JSON document in UTF-8 */
};

/* What a request asks of a service. */
enum {
  ASPEN_REQUEST_KIND_UNARY = 1,         /* answer with reply or fail */
  ASPEN_REQUEST_KIND_STREAM = 2,        /* answer with any number of sends, then finish or fail */
  ASPEN_REQUEST_KIND_CANCEL = 3,        /* the caller no longer waits for `call` */
  ASPEN_REQUEST_KIND_CLIENT_STREAM = 4, /* read with receive; answer as for UNARY */
  ASPEN_REQUEST_KIND_DUPLEX = 5         /* read with receive; answer as for STREAM */
};

/* How a call chooses among providers. */
enum {
  ASPEN_ROUTING_ROUND_ROBIN = 0,  /* each in turn */
  ASPEN_ROUTING_LEAST_LOADED = 1, /* the one with the fewest open calls from this node */
  ASPEN_ROUTING_NEAREST = 2       /* the one with the shortest round-trip time */
};

/* A reply, or one part of a stream. */
typedef struct aspen_rpc_body {
  const void* data;
  size_t data_size;
  int32_t encoding; /* ASPEN_ENCODING_* */
} aspen_rpc_body_t;
ASPEN_API const aspen_rpc_body_t* aspen_op_rpc_body(const aspen_op_t* op);
ASPEN_API const aspen_rpc_body_t* const* aspen_op_rpc_body_list(const aspen_op_t* op, size_t* count);

/* A reply with its metadata. Of a stream, it has only the metadata. */
typedef struct aspen_rpc_response {
  const void* data;
  size_t data_size;
  int32_t encoding; /* ASPEN_ENCODING_* */
  const aspen_header_t* headers;
  size_t headers_count;
  const aspen_header_t* trailers;
  size_t trailers_count;
} aspen_rpc_response_t;
ASPEN_API const aspen_rpc_response_t* aspen_op_rpc_response(const aspen_op_t* op);

/* What one provider answered to `aspen_rpc_call_all`. */
typedef struct aspen_rpc_reply {
  const char* node; /* a node id */
  const void* data;
  size_t data_size;
  int32_t encoding; /* ASPEN_ENCODING_* */
  uint32_t code;    /* 0, or the number of the error that the rest describes */
  const char* message;
  uint8_t maybe_applied;
  uint8_t retryable;
  uint32_t application_status; /* 0: none */
  uint8_t maybe_incomplete;    /* the members did not answer in time, so the list may lack new providers */
  const aspen_header_t* headers;
  size_t headers_count;
  const aspen_header_t* trailers;
  size_t trailers_count;
  const char* remote_message; /* as aspen_op_remote_message */
} aspen_rpc_reply_t;
ASPEN_API const aspen_rpc_reply_t* const* aspen_op_rpc_reply_list(const aspen_op_t* op, size_t* count);

/* A call that a service received, or its cancellation. */
typedef struct aspen_rpc_request {
  uint64_t call; /* identifies the call in its answer */
  int32_t kind;  /* ASPEN_REQUEST_KIND_* */
  const char* method;
  const void* data;
  size_t data_size;
  int32_t encoding;   /* ASPEN_ENCODING_* */
  const char* caller; /* a node id */
  int64_t timeout_ns; /* time left; 0: no deadline */
  const aspen_header_t* headers;
  size_t headers_count;
  const char* idempotency_key; /* empty: none */
  uint64_t handler;            /* for aspen_set_origin */
} aspen_rpc_request_t;
ASPEN_API const aspen_rpc_request_t* const* aspen_op_rpc_request_list(const aspen_op_t* op, size_t* count);

/* A ticket has a permission on the names that start with this. */
typedef struct aspen_allowed_prefix {
  const void* prefix; /* empty: all names */
  size_t prefix_size;
} aspen_allowed_prefix_t;
ASPEN_API const aspen_allowed_prefix_t* const* aspen_op_allowed_prefix_list(const aspen_op_t* op,
                                                                            size_t* count);

/* A service and the live nodes that provide it. */
typedef struct aspen_service_info {
  const char* name;
  const char* const* methods;
  size_t methods_count;
  const char* const* providers; /* node ids */
  size_t providers_count;
} aspen_service_info_t;
ASPEN_API const aspen_service_info_t* const* aspen_op_service_info_list(const aspen_op_t* op, size_t* count);

/* The caller's end of a streaming call. Closing it cancels the call. */
typedef struct aspen_rpc_stream aspen_rpc_stream_t;
ASPEN_API aspen_rpc_stream_t* aspen_op_take_rpc_stream(aspen_op_t* op);
ASPEN_API void aspen_rpc_stream_close(aspen_rpc_stream_t* rpc_stream);
ASPEN_API void aspen_rpc_stream_free(aspen_rpc_stream_t* rpc_stream);

/* A service that this node provides. After it is closed, running calls have a grace period to end. */
typedef struct aspen_service aspen_service_t;
ASPEN_API aspen_service_t* aspen_op_take_service(aspen_op_t* op);
ASPEN_API void aspen_service_close(aspen_service_t* service);
ASPEN_API void aspen_service_free(aspen_service_t* service);

typedef struct aspen_rpc_call_options {
  uint32_t struct_size;
  int64_t timeout_ns;            /* 0: the default */
  int64_t duration_max_ns;       /* deadline of a whole streaming call; 0: none */
  const aspen_header_t* headers; /* passed to the handler */
  size_t headers_count;
  int32_t routing;         /* ASPEN_ROUTING_*; how the provider is chosen */
  const char* key;         /* calls with the same key go to the same provider */
  const char* provider;    /* a node id; only this node */
  const char* const* tags; /* only nodes that have all of them */
  size_t tags_count;
  const char* idempotency_key; /* allows repeating a call that may have run */
  uint32_t attempts_max;       /* attempts, including the first; 0: one */
  int64_t attempt_timeout_ns;  /* limit of each attempt; 0: none */
  int64_t backoff_ns;          /* longest wait before the first retry; 0: 50 ms */
  int64_t hedge_after_ns;      /* when a second provider is asked; 0: never */
  uint32_t breaker_failures;   /* failures in a row that open the breaker; 0: no breaker */
  int64_t breaker_cooldown_ns; /* how long it stays open; 0: 5 s */
  const char* where;           /* only nodes that match this predicate */
  uint8_t fail_fast;           /* fails with UNAVAILABLE instead of waiting for a provider */
} aspen_rpc_call_options_t;
ASPEN_API void aspen_rpc_call_options_init(aspen_rpc_call_options_t* options, size_t struct_size);

/* Calls a method and waits for its reply. The timeout and a cancellation reach the handler. `request`: at
 * most ASPEN_LIMIT_RPC_BODY_BYTES. `encoding`: ASPEN_ENCODING_*. Result: aspen_op_rpc_body. Errors:
 * REMOTE_ERROR, BAD_REQUEST, NOT_FOUND, OVERLOADED, UNAVAILABLE, CONNECTION_LOST, LIMIT_EXCEEDED,
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_rpc_call(aspen_node_t* node, const char* target, const void* request,
                                 size_t request_size, int32_t encoding,
                                 const aspen_rpc_call_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                 aspen_op_t** op);

/* Like `aspen_rpc_call`, and also returns the reply's headers and trailers. `request`: at most
 * ASPEN_LIMIT_RPC_BODY_BYTES. `encoding`: ASPEN_ENCODING_*. Result: aspen_op_rpc_response. Errors:
 * REMOTE_ERROR, BAD_REQUEST, NOT_FOUND, OVERLOADED, UNAVAILABLE, CONNECTION_LOST, LIMIT_EXCEEDED,
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_rpc_call_with_metadata(aspen_node_t* node, const char* target, const void* request,
                                               size_t request_size, int32_t encoding,
                                               const aspen_rpc_call_options_t* options, aspen_cq_t* queue,
                                               uint64_t tag, aspen_op_t** op);

/* Calls every provider that matches `tags` and `where`. With `need` 0 the result has each one's reply or
 * error, also after a timeout or a cancellation. Otherwise it has the first `need` replies, and the other
 * calls are cancelled. `request`: at most ASPEN_LIMIT_RPC_BODY_BYTES. `encoding`: ASPEN_ENCODING_*.
 * Result: aspen_op_rpc_reply_list. Errors: REMOTE_ERROR, BAD_REQUEST, NOT_FOUND, OVERLOADED, UNAVAILABLE,
 * CONNECTION_LOST, LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_rpc_call_all(aspen_node_t* node, const char* target, const void* request,
                                     size_t request_size, int32_t encoding, uint32_t need,
                                     const aspen_rpc_call_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                     aspen_op_t** op);

/* Calls a method that replies in parts. Completes when a provider has accepted the call. `request`: at
 * most ASPEN_LIMIT_RPC_BODY_BYTES. `encoding`: ASPEN_ENCODING_*. Result: aspen_op_take_rpc_stream.
 * Errors: NOT_FOUND, CONNECTION_LOST, LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_rpc_call_stream(aspen_node_t* node, const char* target, const void* request,
                                        size_t request_size, int32_t encoding,
                                        const aspen_rpc_call_options_t* options, aspen_cq_t* queue,
                                        uint64_t tag, aspen_op_t** op);

/* Starts a call whose request follows in parts. Completes when a provider has accepted the call. Read the
 * reply with `aspen_rpc_stream_next`. `duplex`: 1: the reply is a stream too; 0: it is one part. Result:
 * aspen_op_take_rpc_stream. Errors: NOT_FOUND, OVERLOADED, CONNECTION_LOST, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_rpc_open(aspen_node_t* node, const char* target, uint8_t duplex,
                                 const aspen_rpc_call_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                 aspen_op_t** op);

typedef struct aspen_rpc_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
} aspen_rpc_options_t;
ASPEN_API void aspen_rpc_options_init(aspen_rpc_options_t* options, size_t struct_size);

/* Sends one part of the request, and waits while the handler is behind. After a timeout the part stays
 * queued. An invalid part fails the call. Once the call has ended the result is its error, or CANCELLED
 * if it was answered. `encoding`: ASPEN_ENCODING_*. No default timeout. Errors: LIMIT_EXCEEDED. */
ASPEN_API int32_t aspen_rpc_stream_send(aspen_rpc_stream_t* rpc_stream, const void* part, size_t part_size,
                                        int32_t encoding, const aspen_rpc_options_t* options,
                                        aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Ends the request after the parts sent so far. No default timeout. */
ASPEN_API int32_t aspen_rpc_stream_finish(aspen_rpc_stream_t* rpc_stream, const aspen_rpc_options_t* options,
                                          aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Waits for parts of the reply. A failure of the call is reported after the parts sent before it. Once
 * another thread has closed the stream, it completes with CANCELLED. An empty batch is the end of the
 * stream. No default timeout. Result: aspen_op_rpc_body_list. Errors: REMOTE_ERROR, CONNECTION_LOST. */
ASPEN_API int32_t aspen_rpc_stream_next(aspen_rpc_stream_t* rpc_stream, const aspen_rpc_options_t* options,
                                        aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Waits for the reply's headers, its first part or its end, and returns the metadata so far. It takes no
 * part, and may run beside `aspen_rpc_stream_next`. If the call fails first, it has the call's error.
 * `until_end`: 1: waits only for the end, which brings the trailers. No default timeout. Result:
 * aspen_op_rpc_response. Errors: REMOTE_ERROR, CONNECTION_LOST. */
ASPEN_API int32_t aspen_rpc_stream_metadata(aspen_rpc_stream_t* rpc_stream, uint8_t until_end,
                                            const aspen_rpc_options_t* options, aspen_cq_t* queue,
                                            uint64_t tag, aspen_op_t** op);

/* Lists the services of the mesh. Result: aspen_op_service_info_list. */
ASPEN_API int32_t aspen_rpc_services(aspen_node_t* node, const aspen_rpc_options_t* options,
                                     aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Lists the prefixes on which this node's own ticket has a permission, such as kv-read. It uses no
 * network. Result: aspen_op_allowed_prefix_list. */
ASPEN_API int32_t aspen_ticket_prefixes(aspen_node_t* node, const char* permission,
                                        const aspen_rpc_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                        aspen_op_t** op);

/* Returns the id of this node's ticket, as the audit log shows it. It is empty for the founder, and uses
 * no network. Result: aspen_op_reply. */
ASPEN_API int32_t aspen_ticket_own_id(aspen_node_t* node, const aspen_rpc_options_t* options,
                                      aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

typedef struct aspen_serve_options {
  uint32_t struct_size;
  int64_t timeout_ns;       /* 0: the default */
  uint32_t concurrency_max; /* limit of unanswered requests, cancelled ones too; 0: none */
  uint32_t queue_max;       /* calls that may wait at that limit; further ones are shed */
  int64_t grace_ns;         /* time for running calls after a close; 0: 5 s */
  uint8_t tells_address;    /* for the gRPC adapters: see the rule `grpc_peers` in the defaults */
} aspen_serve_options_t;
ASPEN_API void aspen_serve_options_init(aspen_serve_options_t* options, size_t struct_size);

/* Makes this node a provider of the service `name`. Result: aspen_op_take_service. Errors:
 * ALREADY_EXISTS, LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_rpc_serve(aspen_node_t* node, const char* name, const char* const* methods,
                                  size_t methods_count, const aspen_serve_options_t* options,
                                  aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Waits for requests. They may be answered in any order, from any thread. A closed service reports
 * cancellations until its calls have ended. An empty batch means that the handle is closed. No default
 * timeout. Result: aspen_op_rpc_request_list. */
ASPEN_API int32_t aspen_service_next(aspen_service_t* service, const aspen_rpc_options_t* options,
                                     aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Waits for parts of a streamed request; an empty batch is its end. Completes with CANCELLED once the
 * call has ended, so a request that was cut short never looks complete. No default timeout. Result:
 * aspen_op_rpc_body_list. */
ASPEN_API int32_t aspen_service_receive(aspen_service_t* service, uint64_t call,
                                        const aspen_rpc_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                        aspen_op_t** op);

/* Lists the prefixes on which the caller's verified ticket has a permission, such as kv-read. It uses no
 * network. Completes with CANCELLED once the call has ended. Result: aspen_op_allowed_prefix_list. */
ASPEN_API int32_t aspen_service_caller_prefixes(aspen_service_t* service, uint64_t call,
                                                const char* permission, const aspen_rpc_options_t* options,
                                                aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Returns the id of the caller's verified ticket. Completes with CANCELLED once the call has ended.
 * Result: aspen_op_reply. */
ASPEN_API int32_t aspen_service_caller_ticket(aspen_service_t* service, uint64_t call,
                                              const aspen_rpc_options_t* options, aspen_cq_t* queue,
                                              uint64_t tag, aspen_op_t** op);

/* Sends one part of a streamed reply. Completes when the caller has credit for more, or with CANCELLED
 * once the call has ended. `encoding`: ASPEN_ENCODING_*. No default timeout. Errors: LIMIT_EXCEEDED. */
ASPEN_API int32_t aspen_service_send(aspen_service_t* service, uint64_t call, const void* part,
                                     size_t part_size, int32_t encoding, const aspen_rpc_options_t* options,
                                     aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Gives the reply its headers: once, and before its first part. A streaming call gets them at once, and a
 * unary call with its answer. Invalid headers fail the call. Does not wait, and ignores a request that
 * has ended. */
ASPEN_API int32_t aspen_service_send_headers(aspen_service_t* service, uint64_t call,
                                             const aspen_header_t* headers, size_t headers_count);

/* Replaces the trailers that the caller gets with the reply's end or the error. Invalid trailers fail the
 * call. Does not wait, and ignores a request that has ended. */
ASPEN_API int32_t aspen_service_set_trailers(aspen_service_t* service, uint64_t call,
                                             const aspen_header_t* trailers, size_t trailers_count);

/* Answers that the handler has had no effect, so the call moves to another provider. It fails with
 * UNAVAILABLE if none takes it, if its request is streamed, or if its streamed reply has begun. Does not
 * wait, and ignores a request that has ended. */
ASPEN_API int32_t aspen_service_decline(aspen_service_t* service, uint64_t call, const char* message);

/* Answers a call with one reply. An oversized reply fails the call. Does not wait, and ignores a request
 * that has ended. `encoding`: ASPEN_ENCODING_*. */
ASPEN_API int32_t aspen_service_reply(aspen_service_t* service, uint64_t call, const void* reply,
                                      size_t reply_size, int32_t encoding);

/* Ends a streamed reply. Does not wait, and ignores a request that has ended. */
ASPEN_API int32_t aspen_service_finish(aspen_service_t* service, uint64_t call);

/* Fails a call. The caller gets REMOTE_ERROR with `message`. Does not wait, and ignores a request that
 * has ended. */
ASPEN_API int32_t aspen_service_fail(aspen_service_t* service, uint64_t call, const char* message);

/* Fails a call with REMOTE_ERROR. The caller's message ends with an empty line, the line `Remote stack:`
 * and `stack`, which loses its middle if both exceed 4 KiB. Does not wait, and ignores a request that has
 * ended. */
ASPEN_API int32_t aspen_service_fail_with_stack(aspen_service_t* service, uint64_t call, const char* message,
                                                const char* stack);

/* Fails a call with REMOTE_ERROR and a number that the caller reads with `aspen_op_application_status`.
 * Does not wait, and ignores a request that has ended. `application_status`: 1 to 65535. */
ASPEN_API int32_t aspen_service_fail_with_status(aspen_service_t* service, uint64_t call,
                                                 uint32_t application_status, const char* message);

/* Fails a call with BAD_REQUEST. `message` should name the field. Does not wait, and ignores a request
 * that has ended. `started`: 0: the call has had no effect. */
ASPEN_API int32_t aspen_service_reject(aspen_service_t* service, uint64_t call, const char* message,
                                       uint8_t started);

/* Closes the service, and waits until its running calls have ended or its grace period is over. A timeout
 * lengthens the default grace period. No default timeout. */
ASPEN_API int32_t aspen_service_drain(aspen_service_t* service, const aspen_rpc_options_t* options,
                                      aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Like `aspen_service_drain`, with a grace period that counts from now and replaces an earlier one. 0
 * leaves it unchanged. No default timeout. Errors: LIMIT_EXCEEDED. */
ASPEN_API int32_t aspen_service_drain_within(aspen_service_t* service, int64_t grace_ns,
                                             const aspen_rpc_options_t* options, aspen_cq_t* queue,
                                             uint64_t tag, aspen_op_t** op);

/* Closes all services of this node and waits for the running calls of other nodes, with a default grace
 * period of 2 s. `aspen_node_close` does so too, if there are such calls. No default timeout. */
ASPEN_API int32_t aspen_rpc_drain(aspen_node_t* node, const aspen_rpc_options_t* options, aspen_cq_t* queue,
                                  uint64_t tag, aspen_op_t** op);

/* ---- Scopes ----------------------------------------------------------------------------------------- */

/* The jobs and daemons that a scope starts end when it does, or when its owner's lease expires. */

/* A job that was submitted in a scope. */
typedef struct aspen_scope_job {
  const char* id;
} aspen_scope_job_t;
ASPEN_API const aspen_scope_job_t* aspen_op_scope_job(const aspen_op_t* op);

/* A supervisor or a group that was made in a scope. */
typedef struct aspen_scope_group {
  uint64_t life; /* as in aspen_daemon_group_t */
} aspen_scope_group_t;
ASPEN_API const aspen_scope_group_t* aspen_op_scope_group(const aspen_op_t* op);

/* Owns jobs and daemons. Closing or freeing it ends them, without waiting. */
typedef struct aspen_scope aspen_scope_t;
ASPEN_API aspen_scope_t* aspen_op_take_scope(aspen_op_t* op);
ASPEN_API void aspen_scope_close(aspen_scope_t* scope);
ASPEN_API void aspen_scope_free(aspen_scope_t* scope);

typedef struct aspen_scope_open_options {
  uint32_t struct_size;
  int64_t timeout_ns;  /* 0: the default */
  int64_t lease_ns;    /* how long they outlive a dead owner; 0: 10 s; an inner scope has its outer one's */
  const char* name;    /* for the errors of the jobs that it cancels */
  int64_t deadline_ns; /* after this time it ends by itself; 0: never */
} aspen_scope_open_options_t;
ASPEN_API void aspen_scope_open_options_init(aspen_scope_open_options_t* options, size_t struct_size);

/* Opens a scope. Result: aspen_op_take_scope. Errors: LIMIT_EXCEEDED. */
ASPEN_API int32_t aspen_scope_open(aspen_node_t* node, const aspen_scope_open_options_t* options,
                                   aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Opens a scope that ends before this one. Result: aspen_op_take_scope. Errors: FENCED, LIMIT_EXCEEDED. */
ASPEN_API int32_t aspen_scope_open_inner(aspen_scope_t* scope, const aspen_scope_open_options_t* options,
                                         aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Submits a job that is cancelled when the scope ends. It takes no `dedup_id`, and needs cluster version
 * 4. Result: aspen_op_scope_job. Errors: FENCED, LIMIT_EXCEEDED, NOT_FOUND, PERMISSION_DENIED,
 * UNSUPPORTED. */
ASPEN_API int32_t aspen_scope_submit(aspen_scope_t* scope, const char* kind, const void* payload,
                                     size_t payload_size, uint8_t json,
                                     const aspen_jobs_submit_options_t* options, aspen_cq_t* queue,
                                     uint64_t tag, aspen_op_t** op);

/* Starts a daemon that is shut down and deleted when the scope ends. Errors: FENCED, NOT_FOUND,
 * ALREADY_EXISTS, REMOTE_ERROR, LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_scope_spawn(aspen_scope_t* scope, const char* kind, const char* name,
                                    const aspen_spawn_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                    aspen_op_t** op);

/* As aspen_daemon_supervise, but it is stopped when the scope ends. Result: aspen_op_scope_group. Errors:
 * FENCED, NOT_FOUND, ALREADY_EXISTS, REMOTE_ERROR, LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_scope_supervise(aspen_scope_t* scope, const char* name, const char* const* children,
                                        size_t children_count, const char* const* kinds, size_t kinds_count,
                                        const aspen_supervisor_options_t* options, aspen_cq_t* queue,
                                        uint64_t tag, aspen_op_t** op);

/* As aspen_daemon_replica_group, but it is stopped when the scope ends. Result: aspen_op_scope_group.
 * Errors: FENCED, NOT_FOUND, ALREADY_EXISTS, REMOTE_ERROR, LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_scope_replica_group(aspen_scope_t* scope, const char* kind, const char* name,
                                            uint32_t size, const aspen_daemon_group_options_t* options,
                                            aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* As aspen_daemon_standby_group, but it is stopped when the scope ends. Result: aspen_op_scope_group.
 * Errors: FENCED, NOT_FOUND, ALREADY_EXISTS, REMOTE_ERROR, LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_scope_standby_group(aspen_scope_t* scope, const char* kind, const char* name,
                                            uint32_t size, const aspen_daemon_group_options_t* options,
                                            aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* As aspen_daemon_fork_group, but it is stopped when the scope ends. Result: aspen_op_scope_group.
 * Errors: FENCED, NOT_FOUND, ALREADY_EXISTS, REMOTE_ERROR, LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_scope_fork_group(aspen_scope_t* scope, const char* parent, const char* name,
                                         uint32_t size, const aspen_daemon_group_options_t* options,
                                         aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

typedef struct aspen_scope_finish_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
} aspen_scope_finish_options_t;
ASPEN_API void aspen_scope_finish_options_init(aspen_scope_finish_options_t* options, size_t struct_size);

/* Ends its inner scopes, cancels its jobs and waits for their handlers, and then stops its daemons and
 * groups. No default timeout. */
ASPEN_API int32_t aspen_scope_finish(aspen_scope_t* scope, const aspen_scope_finish_options_t* options,
                                     aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* ---- Named stores ----------------------------------------------------------------------------------- */

/* Stores beside the default one, each in a Raft group of its own. aspen_node_store gives a handle to one. */

/* A named store. */
typedef struct aspen_store_info {
  const char* name;
  uint64_t id;              /* differs for a later store of the same name */
  uint32_t replicas;        /* that it has when there are enough members */
  const char* const* nodes; /* the ids of the members that are to hold it */
  size_t nodes_count;
} aspen_store_info_t;
ASPEN_API const aspen_store_info_t* const* aspen_op_store_info_list(const aspen_op_t* op, size_t* count);

typedef struct aspen_store_create_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  uint32_t replicas;  /* 0: 3; at most 7 */
} aspen_store_create_options_t;
ASPEN_API void aspen_store_create_options_init(aspen_store_create_options_t* options, size_t struct_size);

/* Creates an empty store. It needs the admin permission. Errors: ALREADY_EXISTS, INVALID_ARGUMENT,
 * LIMIT_EXCEEDED, PERMISSION_DENIED, UNSUPPORTED. */
ASPEN_API int32_t aspen_store_create(aspen_node_t* node, const char* name,
                                     const aspen_store_create_options_t* options, aspen_cq_t* queue,
                                     uint64_t tag, aspen_op_t** op);

typedef struct aspen_store_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
} aspen_store_options_t;
ASPEN_API void aspen_store_options_init(aspen_store_options_t* options, size_t struct_size);

/* Sets a store's number of replicas, from 1 to 7. The moves follow. It needs the admin permission.
 * Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED, NOT_FOUND, PERMISSION_DENIED, UNSUPPORTED. */
ASPEN_API int32_t aspen_store_set_replicas(aspen_node_t* node, const char* name, uint32_t replicas,
                                           const aspen_store_options_t* options, aspen_cq_t* queue,
                                           uint64_t tag, aspen_op_t** op);

/* Deletes a store with all that is in it. It needs the admin permission. Errors: NOT_FOUND,
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_store_delete(aspen_node_t* node, const char* name,
                                     const aspen_store_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                     aspen_op_t** op);

/* The stores that the node's ticket may use, by name. Result: aspen_op_store_info_list. Errors:
 * UNAVAILABLE. */
ASPEN_API int32_t aspen_store_list(aspen_node_t* node, const aspen_store_options_t* options,
                                   aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

typedef struct aspen_store_partitions_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
  uint8_t create;     /* creates them if they are new, which needs the admin permission */
  uint32_t replicas;  /* of each that it creates; 0: 3 */
} aspen_store_partitions_options_t;
ASPEN_API void aspen_store_partitions_options_init(aspen_store_partitions_options_t* options,
                                                   size_t struct_size);

/* Checks that the stores NAME-0, NAME-1 and so on exist, `count` of them and no more. aspen_partition_of
 * picks one for a key. Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED, NOT_FOUND, PERMISSION_DENIED,
 * UNSUPPORTED. */
ASPEN_API int32_t aspen_store_partitions(aspen_node_t* node, const char* name, uint32_t count,
                                         const aspen_store_partitions_options_t* options, aspen_cq_t* queue,
                                         uint64_t tag, aspen_op_t** op);

/* ---- Upgrades --------------------------------------------------------------------------------------- */

/* A hold keeps the cluster version and the stored formats, so that the previous release can be put back.
 * All need `admin`. */

/* Whether the upgrade is held. aspen_node_status has the versions. */
typedef struct aspen_upgrade_state {
  uint8_t held;
} aspen_upgrade_state_t;
ASPEN_API const aspen_upgrade_state_t* aspen_op_upgrade_state(const aspen_op_t* op);

typedef struct aspen_upgrade_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
} aspen_upgrade_options_t;
ASPEN_API void aspen_upgrade_options_init(aspen_upgrade_options_t* options, size_t struct_size);

/* Keeps the cluster version until aspen_upgrade_finish. The members may all still run the previous
 * release. Errors: PERMISSION_DENIED, UNSUPPORTED. */
ASPEN_API int32_t aspen_upgrade_hold(aspen_node_t* node, const aspen_upgrade_options_t* options,
                                     aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Raises the cluster version and ends the hold. While a member is down or not upgraded, it fails and the
 * hold stays. Errors: PERMISSION_DENIED, UNSUPPORTED. */
ASPEN_API int32_t aspen_upgrade_finish(aspen_node_t* node, const aspen_upgrade_options_t* options,
                                       aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Reads the hold. Result: aspen_op_upgrade_state. Errors: PERMISSION_DENIED. */
ASPEN_API int32_t aspen_upgrade_status(aspen_node_t* node, const aspen_upgrade_options_t* options,
                                       aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* ---- WebAssembly ------------------------------------------------------------------------------------ */

/* Sandboxed guests, run by the nodes that host a pool. `code` is a binary module, or the digest of a blob
 * that holds one. A guest may do only what `allow` grants. */

/* For aspen_limit_get. */
enum {
  ASPEN_LIMIT_WASM_MODULE_BYTES = 75 /* size of a WebAssembly module */
};

/* What a guest wrote. */
typedef struct aspen_wasm_result {
  const void* output;
  size_t output_size;
  uint8_t json;    /* the guest marked its output as JSON */
  uint64_t fuel;   /* used by the guest and its children */
  const char* job; /* the job that ran it; empty for a local run */
} aspen_wasm_result_t;
ASPEN_API const aspen_wasm_result_t* aspen_op_wasm_result(const aspen_op_t* op);

/* A module that a pool provides under a name. A limit of 0 is the default. */
typedef struct aspen_wasm_deployment {
  const char* name;
  const char* role; /* job, service or daemon */
  const char* digest;
  const char* pool;
  const char* const* allow;
  size_t allow_count;
  uint64_t memory_bytes;
  uint64_t fuel;
  uint32_t children;
  int64_t time_limit_ns;
  const char* const* methods; /* of a service */
  size_t methods_count;
  uint32_t hosts;   /* the live hosts of the pool that have seen it */
  uint32_t version; /* of a daemon kind */
  const char* const* directories;
  size_t directories_count;
} aspen_wasm_deployment_t;
ASPEN_API const aspen_wasm_deployment_t* aspen_op_wasm_deployment(const aspen_op_t* op);
ASPEN_API const aspen_wasm_deployment_t* const* aspen_op_wasm_deployment_list(const aspen_op_t* op,
                                                                              size_t* count);

/* The outcome of removing a deployment. */
typedef struct aspen_wasm_removed {
  uint8_t existed;
} aspen_wasm_removed_t;
ASPEN_API const aspen_wasm_removed_t* aspen_op_wasm_removed(const aspen_op_t* op);

/* Runs a pool's guests on this node. Closing it migrates its daemons, finishes its calls and gives up its
 * jobs. */
typedef struct aspen_wasm_host aspen_wasm_host_t;
ASPEN_API aspen_wasm_host_t* aspen_op_take_wasm_host(aspen_op_t* op);
ASPEN_API void aspen_wasm_host_close(aspen_wasm_host_t* wasm_host);
ASPEN_API void aspen_wasm_host_free(aspen_wasm_host_t* wasm_host);

typedef struct aspen_wasm_start_host_options {
  uint32_t struct_size;
  int64_t timeout_ns;       /* 0: the default */
  const char* pool;         /* empty: `wasm` */
  const char* const* allow; /* the most that a guest can be granted, as PERMISSION or PERMISSION:PREFIX */
  size_t allow_count;
  uint64_t memory_bytes;    /* the most for one instance; 0: 256 MiB */
  uint64_t fuel;            /* the most for one run; 0: 10^12 */
  uint32_t children;        /* the most for one run; 0: 64 */
  int64_t time_limit_ns;    /* the most for one run; 0: an hour */
  uint32_t concurrency;     /* runs at a time, of each job kind and service; 0: 32 */
  uint32_t instances;       /* in all, with daemons and children; 0: 1,024 */
  const char* library;      /* the path of Wasmtime's C library; empty: ASPEN_WASMTIME, or libwasmtime.so */
  const char* const* names; /* hosts only daemons whose names have one of these prefixes; empty: any */
  size_t names_count;
  const char* const* directories; /* those that a guest can be granted, as [NAME=]PATH[:rw] */
  size_t directories_count;
  const char* cache;             /* the directory of compiled modules, or `off`; empty: ASPEN_WASM_CACHE, or
                                    ~/.cache/aspen/wasm */
  int64_t compile_time_limit_ns; /* of one module; 0: five minutes */
} aspen_wasm_start_host_options_t;
ASPEN_API void aspen_wasm_start_host_options_init(aspen_wasm_start_host_options_t* options,
                                                  size_t struct_size);

/* Lets this node run a pool's guests. Without Wasmtime it logs a warning, and each guest fails. Result:
 * aspen_op_take_wasm_host. Errors: ALREADY_EXISTS, LIMIT_EXCEEDED, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_wasm_start_host(aspen_node_t* node, const aspen_wasm_start_host_options_t* options,
                                        aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

typedef struct aspen_wasm_run_options {
  uint32_t struct_size;
  int64_t timeout_ns;       /* 0: the default */
  const char* pool;         /* empty: `wasm` */
  const char* const* allow; /* PERMISSION or PERMISSION:PREFIX */
  size_t allow_count;
  uint64_t memory_bytes;        /* of each instance; 0: 64 MiB */
  uint64_t fuel;                /* 0: 10^10 */
  uint32_t children;            /* instances that it may spawn, at a time */
  int64_t time_limit_ns;        /* 0: ten minutes */
  const char* entry;            /* the exported function; empty: `run`, or else a WASI command's `_start` */
  uint8_t local;                /* run it on this node's host of the pool, without a job */
  const char* const* arguments; /* WASI's arguments, after the program's name */
  size_t arguments_count;
  const char* const* environment; /* WASI's environment, as NAME=VALUE */
  size_t environment_count;
  const char* const*
      directories; /* those of the host's that it may read, as NAME, or also write, as NAME:rw */
  size_t directories_count;
} aspen_wasm_run_options_t;
ASPEN_API void aspen_wasm_run_options_init(aspen_wasm_run_options_t* options, size_t struct_size);

/* Runs a module once, as a job of the pool. A guest that fails is REMOTE_ERROR, with the cause. No
 * default timeout. Result: aspen_op_wasm_result. Errors: NOT_FOUND, REMOTE_ERROR, LIMIT_EXCEEDED,
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_wasm_run(aspen_node_t* node, const void* code, size_t code_size, const void* input,
                                 size_t input_size, const aspen_wasm_run_options_t* options,
                                 aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

typedef struct aspen_wasm_deploy_options {
  uint32_t struct_size;
  int64_t timeout_ns;       /* 0: the default */
  const char* pool;         /* empty: `wasm` */
  const char* const* allow; /* PERMISSION or PERMISSION:PREFIX */
  size_t allow_count;
  uint64_t memory_bytes;        /* of each instance; 0: 64 MiB */
  uint64_t fuel;                /* of each job, call or event; 0: 10^10 */
  uint32_t children;            /* instances that a job or call may spawn, at a time */
  int64_t time_limit_ns;        /* of a job or call; 0: ten minutes */
  uint32_t version;             /* of a daemon kind; another module needs another version */
  const char* const* arguments; /* WASI's arguments, after the program's name */
  size_t arguments_count;
  const char* const* environment; /* WASI's environment, as NAME=VALUE */
  size_t environment_count;
  const char* const*
      directories; /* those of the host's that it may read, as NAME, or also write, as NAME:rw */
  size_t directories_count;
} aspen_wasm_deploy_options_t;
ASPEN_API void aspen_wasm_deploy_options_init(aspen_wasm_deploy_options_t* options, size_t struct_size);

/* Has the pool's hosts provide a module as the job kind, service or daemon kind `name`. `role` is job,
 * service or daemon. Result: aspen_op_wasm_deployment. Errors: ALREADY_EXISTS, LIMIT_EXCEEDED,
 * PERMISSION_DENIED. */
ASPEN_API int32_t aspen_wasm_deploy(aspen_node_t* node, const char* name, const void* code, size_t code_size,
                                    const char* role, const aspen_wasm_deploy_options_t* options,
                                    aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

typedef struct aspen_wasm_options {
  uint32_t struct_size;
  int64_t timeout_ns; /* 0: the default */
} aspen_wasm_options_t;
ASPEN_API void aspen_wasm_options_init(aspen_wasm_options_t* options, size_t struct_size);

/* Removes a deployment. Its jobs wait until it is deployed again. A daemon kind must have no daemons.
 * Result: aspen_op_wasm_removed. Errors: ALREADY_EXISTS, PERMISSION_DENIED. */
ASPEN_API int32_t aspen_wasm_remove(aspen_node_t* node, const char* name, const aspen_wasm_options_t* options,
                                    aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* Lists the deployments of all pools, by name. Result: aspen_op_wasm_deployment_list. */
ASPEN_API int32_t aspen_wasm_deployments(aspen_node_t* node, const aspen_wasm_options_t* options,
                                         aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

/* END generated by scripts/gen_api */

#ifdef __cplusplus
}
#endif

#endif /* ASPEN_H */
