/* The faults of one process: a wrong wall clock, and slow or hung syncs.
 *
 * They are in the file that TORTURE_FAULTS names, which fault_shim.py writes. The file is mapped, so a change
 * takes effect at once, and a fault that is off costs one load. preload.c applies the faults to calls of the
 * C library, and sync_gate.c to system calls. */
#pragma once

#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#define SECOND_NS 1000000000LL

struct Faults {
  int64_t clock_offset_ns;
  int64_t sync_delay_ns;
};

/* Without the variable there are no faults. A bad file aborts, or a test would pass without its fault. */
static inline const volatile struct Faults* map_faults(void) {
  static const struct Faults kNone = {0, 0};
  const char* path = getenv("TORTURE_FAULTS");
  if (!path) return &kNone;
  const int file = open(path, O_RDONLY | O_CLOEXEC);
  void* mapped = mmap(0, sizeof kNone, PROT_READ, MAP_SHARED, file, 0);
  if (mapped == MAP_FAILED) abort();
  close(file);
  return (const volatile struct Faults*)mapped;
}

static inline int64_t monotonic_ns(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * SECOND_NS + now.tv_nsec;
}

/* Reads the delay again every 10 ms, so that a hung sync ends with the fault. */
static inline void delay_sync(const volatile struct Faults* faults) {
  if (faults->sync_delay_ns == 0) return;
  const int64_t began_ns = monotonic_ns();
  const int64_t step_ns = SECOND_NS / 100;
  for (;;) {
    const int64_t left_ns = faults->sync_delay_ns - (monotonic_ns() - began_ns);
    if (left_ns <= 0) return;
    const struct timespec step = {0, left_ns < step_ns ? left_ns : step_ns};
    nanosleep(&step, 0);
  }
}
