/* Tests a program on a simulated cluster, in virtual time. Link libaspen_sim (pkg-config aspen-sim) in place
 * of libaspen: it has all of aspen.h too. docs/guides/simulation.md is the guide.
 *
 *   aspen_sim_t* sim;
 *   aspen_sim_new(NULL, &sim);
 *   while (aspen_sim_next(sim)) {
 *     ... open a client with aspen_sim_ticket(sim), use it and free it ...
 *     if (wrong) aspen_sim_fail(sim, "what is wrong");
 *   }
 *   fputs(aspen_sim_report(sim), stderr);
 *   aspen_sim_free(sim);
 *
 * Runs. Each aspen_sim_next makes a new world with a formed cluster. During a run, every node that the
 * process opens is in that world: its directory and address are names on a simulated disk and network.
 * Outside runs, nodes are real. A process has one run at a time, and no open real node meanwhile.
 *
 * Time. It passes only inside aspen_op_wait, aspen_cq_wait and aspen_sim_sleep, and only while all threads
 * that were started during the run are blocked. All timeouts are virtual.
 *
 * Hosts. A host is what fails as one. Host 0 is the test, hosts 1 to `members` are the cluster, and each
 * program gets a further one. The operations of a crashed host's nodes complete with SHUTDOWN.
 *
 * Errors. A function that returns a status gives its reason in aspen_sim_message. Texts are borrowed until
 * the next aspen_sim_next or aspen_sim_free.
 *
 * Threads. aspen_sim_new, _next, _end, _report and _free belong to one thread; the others work on any.
 */
#ifndef ASPEN_SIM_H
#define ASPEN_SIM_H

#include "aspen.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef struct aspen_sim aspen_sim_t; /* one test: its runs, and the world of the current one */

typedef struct aspen_sim_options {
  uint32_t struct_size;
  uint32_t members; /* 1 to 9; 0: 3 */
  const char* name; /* of the test, for its timeline's file */
  /* "7", "1..200", or from a replay command "7:2,5" or "7:none", which has only those of the seed's random
   * faults. "exhaustive" tries the orders of the program's operations instead, in at most 1,000 runs, and
   * "exhaustive:N" in N; "unreduced" also tries the equivalent ones (docs/guides/races.md).
   * NULL: "1..10". $ASPEN_SIM_SEEDS overrides it. */
  const char* seeds;
  const char* command;   /* runs this test, with {seeds} for the seeds; NULL: this process's command line */
  const char* timelines; /* a directory; NULL: $ASPEN_SIM_TIMELINES, or else "aspen-timelines" */
  int64_t busy_ns_max;   /* a run fails after this much virtual time that was not skipped; 0: one hour */
  uint8_t unordered;     /* the program's order differs between runs, so the first seed is not run twice */
  uint8_t scheduled;     /* the caller schedules the program itself, with the functions for bindings */
  const char* defaults;  /* of the members, and of nodes that name none; NULL: as in aspen_node_options_t */
} aspen_sim_options_t;
ASPEN_API void aspen_sim_options_init(aspen_sim_options_t* options, size_t struct_size);

/* After INVALID_ARGUMENT there is a *sim too, which has no runs and whose report says why. */
ASPEN_API int32_t aspen_sim_new(const aspen_sim_options_t* options, aspen_sim_t** sim);
ASPEN_API void aspen_sim_free(aspen_sim_t* sim);

/* Ends the current run and begins the next; 0 when there is none. The first seed runs twice, to check that
 * it replays. After a failure the runs are of that seed with fewer faults, and the last is the smallest that
 * failed. */
ASPEN_API uint8_t aspen_sim_next(aspen_sim_t* sim);
/* Ends the current run: heals all faults, lets handlers finish, checks for leaks, and crashes every host.
 * No node opens from then until aspen_sim_next or aspen_sim_free. */
ASPEN_API void aspen_sim_end(aspen_sim_t* sim);
/* The run has failed. The first reason counts, and the run goes on. It may follow aspen_sim_end. */
ASPEN_API void aspen_sim_fail(aspen_sim_t* sim, const char* reason);
/* After the last run: the failure, its seed and faults, the replay command and the timeline's path. Empty if
 * the test has passed. */
ASPEN_API const char* aspen_sim_report(const aspen_sim_t* sim);
/* After the last run of an exhaustive search: how many distinct schedules it saw, and whether it finished.
 * Empty after seeds. */
ASPEN_API const char* aspen_sim_summary(const aspen_sim_t* sim);
/* Of the last call on this thread that was refused. */
ASPEN_API const char* aspen_sim_message(void);

ASPEN_API uint64_t aspen_sim_seed(const aspen_sim_t* sim);
ASPEN_API const char* aspen_sim_ticket(const aspen_sim_t* sim);
/* A hash of all that has happened in the run. Borrowed until this thread calls it again. */
ASPEN_API const char* aspen_sim_trace(aspen_sim_t* sim);
/* Nanoseconds since the run began, and the Unix time of that beginning. */
ASPEN_API int64_t aspen_sim_now(const aspen_sim_t* sim);
ASPEN_API int64_t aspen_sim_epoch(const aspen_sim_t* sim);
/* The next of the seed's numbers for the program. */
ASPEN_API uint64_t aspen_sim_random(aspen_sim_t* sim);
/* Adds a line to the timeline and the trace, under this thread's host. At most 1,000 bytes are kept. */
ASPEN_API void aspen_sim_note(aspen_sim_t* sim, const char* text);
/* Errors: SHUTDOWN once the run has ended. */
ASPEN_API int32_t aspen_sim_sleep(aspen_sim_t* sim, int64_t duration_ns);

/* Runs `program` on a thread of its own with a client on a new host, and again after each restart of the
 * host. It must return when its operations fail with SHUTDOWN, and must not free the node. The call returns
 * when the program waits for work, or after a second. At most 100 hosts. */
typedef void (*aspen_sim_program_fn)(aspen_node_t* node, void* context);
ASPEN_API int32_t aspen_sim_start(aspen_sim_t* sim, const char* name, aspen_sim_program_fn program,
                                  void* context, uint32_t* host);
/* The member that leads the default store, or 0. */
ASPEN_API uint32_t aspen_sim_leader(aspen_sim_t* sim);

enum {
  ASPEN_SIM_CRASH = 1, /* a power cut; the host restarts after the duration */
  ASPEN_SIM_RESTART = 2,
  ASPEN_SIM_PAUSE = 3,
  ASPEN_SIM_RESUME = 4,
  ASPEN_SIM_PARTITION = 5, /* between `host` and `other`; from all hosts if the two are equal */
  ASPEN_SIM_HEAL = 6,      /* all partitions */
  ASPEN_SIM_FILL_DISK = 7,
  ASPEN_SIM_FREE_DISK = 8
};
/* A fault ends after `duration_ns`; with 0 it lasts until it is undone. The test's host neither crashes nor
 * pauses. Errors: INVALID_ARGUMENT. */
ASPEN_API int32_t aspen_sim_inject(aspen_sim_t* sim, int32_t action, uint32_t host, uint32_t other,
                                   int64_t duration_ns);
/* From now on faults come at random: "all", or some of "crash,pause,partition,loss,latency,reset,slow-disk,
 * full-disk,cancel". "none" ends them, also those in progress. Errors: INVALID_ARGUMENT. */
ASPEN_API int32_t aspen_sim_faults(aspen_sim_t* sim, const char* kinds);

/* ---- for bindings, which schedule the program themselves ---------------------------------------------- */

/* Makes a host for a program. Errors: INVALID_ARGUMENT (a name has 1 to 64 bytes), LIMIT_EXCEEDED. */
ASPEN_API int32_t aspen_sim_add_host(aspen_sim_t* sim, const char* name, uint32_t* host);
/* This thread's next nodes and notes are that host's. */
ASPEN_API void aspen_sim_enter(aspen_sim_t* sim, uint32_t host);
/* The node with that id is the binding's to close, and no leak. */
ASPEN_API void aspen_sim_adopt(aspen_sim_t* sim, const char* node_id);
/* 0 while it is down. Otherwise the number of its starts, negated while it is paused. */
ASPEN_API int64_t aspen_sim_host_state(aspen_sim_t* sim, uint32_t host);
/* Whether it has an operation in flight other than a wait for incoming work. */
ASPEN_API uint8_t aspen_sim_host_busy(aspen_sim_t* sim, uint32_t host);
/* Whether the binding may change the order of its threads as `text` says. The change then counts as the
 * random fault `number`, which is 1,000,000 or more and the same in each run of the seed. */
ASPEN_API uint8_t aspen_sim_reorder(aspen_sim_t* sim, uint32_t number, const char* text);
/* Runs the world until an operation completes, a host's state changes or the time is `until_ns`; negative:
 * no limit. SHUTDOWN once the run is stuck, over its limit or ended. */
ASPEN_API int32_t aspen_sim_advance(aspen_sim_t* sim, int64_t until_ns);
/* Skips up to `duration_ns` of idle time, before calls that the world has not seen yet. Returns how much
 * more can be skipped. */
ASPEN_API int64_t aspen_sim_skip(aspen_sim_t* sim, int64_t duration_ns);
/* Before aspen_sim_end, run the program and call this every 100 ms until it returns 1. */
ASPEN_API uint8_t aspen_sim_settle(aspen_sim_t* sim);

#ifdef __cplusplus
}
#endif

#endif
