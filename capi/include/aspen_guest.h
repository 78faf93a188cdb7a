/* The host functions of a WebAssembly guest, for C and C++. docs/guides/webassembly.md is the guide.
 *
 * They are imports of the module "aspen". Bytes are an i32 address and an i32 size, every other parameter is
 * an i64, and so is every result. A negative result is an error code of aspen.h, negated.
 *
 * An instance has one buffer, which guest_read copies from. It starts as the input. A function that returns
 * data puts it there and returns its size; one that fails puts its message there.
 *
 * A call that the guest's grant does not allow never returns: it ends the instance.
 *
 * The C library works too, through WASI. Call fflush(stdout) before an export returns. */
#ifndef ASPEN_GUEST_H
#define ASPEN_GUEST_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Defines an entry point: ASPEN_EXPORT(run) { ... } */
#define ASPEN_EXPORT(name) __attribute__((export_name(#name))) void aspen_export_##name(void)
/* A string literal as an address and a size. */
#define ASPEN_TEXT(literal) "" literal, sizeof(literal) - 1
#define ASPEN_IMPORT(name) __attribute__((import_module("aspen"), import_name(#name))) int64_t guest_##name

enum { GUEST_NOT_FOUND = -3, GUEST_TIMED_OUT = -13 };

/* ---- Every guest ---- */

/* Copies up to `capacity` bytes from the start of the buffer, and returns the buffer's whole size. */
ASPEN_IMPORT(read)(void* into, size_t capacity);
/* Appends to the job's result or the call's reply. */
ASPEN_IMPORT(write)(const void* data, size_t size);
/* Marks that result or reply as JSON. */
ASPEN_IMPORT(json)(void);
/* Ends the job, call or event with an error. */
__attribute__((noreturn)) ASPEN_IMPORT(fail)(const char* message, size_t size);
/* Adds a line to the job's log, or else to the host's. */
ASPEN_IMPORT(log)(const char* line, size_t size);

enum {
  GUEST_SELF,    /* this instance's id */
  GUEST_PARENT,  /* 0 for the first instance */
  GUEST_SENDER,  /* of the last message received */
  GUEST_TAG,     /* of that message */
  GUEST_HANDLE,  /* that came with it, or 0 */
  GUEST_TIME_MS, /* since 1970; in a daemon, the event's time */
  /* A daemon has only the time and these: */
  GUEST_POSITION,        /* of the event, from 1 */
  GUEST_REPLAYING,       /* 1 if the event has been processed before, else 0 */
  GUEST_RESTORED_VERSION /* in `restore`: of the deployment that took the snapshot */
};
ASPEN_IMPORT(info)(int64_t fact);

/* Needs `publish`. In a daemon, this and guest_post are outputs of the event. */
ASPEN_IMPORT(publish)(const char* channel, size_t channel_size, const void* data, size_t size);
/* Sends an event to a daemon. Needs `daemon`. */
ASPEN_IMPORT(post)(const char* daemon, size_t daemon_size, const void* data, size_t size);

/* ---- Jobs and services ---- */

/* Needs `kv-read`. Returns the value, or GUEST_NOT_FOUND. */
ASPEN_IMPORT(get)(const void* key, size_t key_size);
/* These need `kv-write`, and return the store's revision. */
ASPEN_IMPORT(put)(const void* key, size_t key_size, const void* value, size_t size);
ASPEN_IMPORT(delete)(const void* key, size_t key_size);
/* Calls SERVICE.METHOD and returns the reply. Needs `call` for the service. */
ASPEN_IMPORT(call)(const char* target, size_t target_size, const void* data, size_t size, int64_t is_json);

/* A list is a sequence of entries without padding, each this head, then its key, then its value. Copy a head
 * out with memcpy. */
typedef struct guest_entry {
  int64_t number;
  int64_t step; /* in a transaction */
  uint32_t key_size;
  uint32_t value_size;
} guest_entry_t;

/* Returns a list of the keys with the prefix, from `start` to before `end`; an empty one is no bound. Each
 * number is the revision of the key's last change. The list has at most `count` entries (0: 10,000) and 4
 * MiB, so read on from the last key and a zero byte until it is empty. Needs `kv-read` for the prefix. */
ASPEN_IMPORT(range)(const void* prefix, size_t prefix_size, const void* start, size_t start_size,
                    const void* end, size_t end_size, int64_t count);
enum {
  GUEST_IF_REVISION = 1, /* the key's revision is the number; 0: the key is absent */
  GUEST_IF_VALUE,
  GUEST_PUT,
  GUEST_DELETE
};
/* Makes all changes of the list if all its conditions hold, and returns the store's revision; otherwise 0. A
 * condition needs `kv-read`, and a change `kv-write`. */
ASPEN_IMPORT(transact)(const void* steps, size_t size);

/* Returns the item's id. This and guest_dequeue need `coordinate`. */
ASPEN_IMPORT(enqueue)(const char* queue, size_t queue_size, const void* data, size_t size);
/* Returns an item's handle, or GUEST_TIMED_OUT; the buffer gets its data. The item is delivered again if the
 * handle is closed, or its holder ends, before guest_ack. */
ASPEN_IMPORT(dequeue)(const char* queue, size_t queue_size, int64_t timeout_ms);
ASPEN_IMPORT(ack)(int64_t item);

/* Returns the new job's id. This and guest_result need `job` for the kind. */
ASPEN_IMPORT(submit)(const char* kind, size_t kind_size, const void* payload, size_t size, int64_t is_json);
/* Returns the job's result, its failure, or GUEST_TIMED_OUT. The timeout includes asking the cluster. */
ASPEN_IMPORT(result)(const char* id, size_t id_size, int64_t timeout_ms);

/* Appends a record to an event log, and returns its offset. Needs `log-write`. */
ASPEN_IMPORT(append)(const char* log, size_t log_size, const void* data, size_t size);
/* Returns a list of records from `offset` on (-1: the oldest), with their offsets as numbers. It is limited
 * as that of guest_range, and empty at the end of the log. Needs `log-read`. */
ASPEN_IMPORT(read_log)(const char* log, size_t log_size, int64_t offset, int64_t count);

enum { GUEST_LINKED = 1, GUEST_MAY_SPAWN = 2, GUEST_REMOTE = 4 };
enum { GUEST_RESULT = INT32_MAX }; /* a tag */
/* Runs the export `entry` in a new instance of this module, and returns its id. Needs `children`. The child
 * has only the permissions in `allow`, separated by spaces. A limit of 0 is the parent's.
 *
 * With GUEST_REMOTE it runs on any host of the pool, and can neither spawn nor exchange messages. What it
 * writes reaches its parent as one message with the tag GUEST_RESULT. Its fuel is set aside until then; 0 is
 * the run's divided by `children` + 1. */
ASPEN_IMPORT(spawn)(const char* entry, size_t entry_size, const void* input, size_t input_size,
                    const char* allow, size_t allow_size, int64_t memory_bytes, int64_t fuel, int64_t flags);
/* From now on a failure of either instance ends the other. An instance that has ended counts as failed. */
ASPEN_IMPORT(link)(int64_t instance);
/* Makes the end of a linked instance a message with the tag GUEST_EXIT. It holds the error, or is empty. */
ASPEN_IMPORT(trap_exits)(int64_t enabled);
enum { GUEST_EXIT = -1, GUEST_FOREVER = -1 };
/* Sends to an instance of this run, without waiting. The tag is not negative. A `handle` other than 0 moves
 * to the receiver, who needs no permission to use it. */
ASPEN_IMPORT(send)(int64_t instance, int64_t tag, const void* data, size_t size, int64_t handle);
/* Returns the oldest message with one of the tags, or with any if there are none, or GUEST_TIMED_OUT. Others
 * stay in order. `tags_size` is in bytes. GUEST_EXIT cannot be combined with other tags. */
ASPEN_IMPORT(receive)(const int64_t* tags, size_t tags_size, int64_t timeout_ms);

/* Returns a handle of the lock. Needs `coordinate`. The lock is released when its holder ends. */
ASPEN_IMPORT(lock)(const char* name, size_t name_size, int64_t wait);
/* Returns the lock's fencing token, or fails if the lock was lost. */
ASPEN_IMPORT(token)(int64_t lock);
/* Stores a blob and returns its handle; the buffer gets the digest. Needs `blob-write` for the pin. A
 * `ttl_ms` of 0 keeps the pin until it is removed. */
ASPEN_IMPORT(blob_put)(const char* pin, size_t pin_size, const void* data, size_t size, int64_t ttl_ms);
/* Returns a handle. Needs `blob-read` for one of the blob's pins. */
ASPEN_IMPORT(blob_open)(const char* digest, size_t digest_size);
/* Returns bytes of the blob; fewer than `length` only at its end. */
ASPEN_IMPORT(blob_read)(int64_t blob, int64_t offset, int64_t length);
ASPEN_IMPORT(close)(int64_t handle);

/* ---- Daemons ----
 *
 * A daemon's state is its memory, unless it exports both `snapshot`, which writes the state with guest_write,
 * and `restore`, whose input is that state. Only then can another module take over its daemons. */

/* Returns the name of the event's channel, timer or daemon; empty for a program's call. */
ASPEN_IMPORT(source)(void);
/* The timer's events go to the export on_timer. A `period_ms` of 0 fires once. */
ASPEN_IMPORT(set_timer)(const char* name, size_t name_size, const void* data, size_t size, int64_t delay_ms,
                        int64_t period_ms);
ASPEN_IMPORT(cancel_timer)(const char* name, size_t name_size);
/* The daemon exits after this event; with a reason, as a failure. */
ASPEN_IMPORT(exit)(const char* reason, size_t size);

#ifdef __cplusplus
}
#endif

#endif
