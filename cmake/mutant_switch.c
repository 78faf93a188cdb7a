// Linking this file lets the environment variable ASPEN_MUTANT activate a planted bug (core/base/mutant.h).
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

static const char* active;

// Before the constructors of static objects, which may reach a planted bug.
__attribute__((constructor(101))) static void read_environment(void) {
  active = getenv("ASPEN_MUTANT");
}

bool aspen_mutant_active(const char* name) {
  return active != NULL && strcmp(active, name) == 0;
}
