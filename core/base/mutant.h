// Known bugs, planted one at a time, to show that the tests and the lab would notice them.
//
//   if (index > commit_ && (ASPEN_MUTANT("raft-commit-old-term") || term_at(index) == term_)) ...
//
// A bug can be active only in a program that links cmake/mutant_switch.c, as the tests and the lab do: it is
// the one that the environment variable ASPEN_MUTANT names. The libraries do not link that file, so there the
// linker makes aspen_mutant_active null for good, and a site is one predictable branch. Without ASPEN_TESTS
// a site leaves no trace. scripts/mutants.txt lists all bugs, each with the command that must fail when it is
// active; `make mutants` runs that table.
#pragma once

#ifdef ASPEN_MUTANTS
// Thread safety: any thread.
extern "C" [[gnu::weak, gnu::visibility("hidden")]] bool aspen_mutant_active(const char* name) noexcept;
#define ASPEN_MUTANT(name) (__builtin_expect(aspen_mutant_active != nullptr, 0) && aspen_mutant_active(name))
#define ASPEN_IN_TEST_PROGRAM (aspen_mutant_active != nullptr)
#else
#define ASPEN_MUTANT(name) (false)
#define ASPEN_IN_TEST_PROGRAM (false)
#endif
