// The clock, randomness, key ranges and kinds of errors, as all layers need them.
#pragma once

#include <aspen/error.hpp>
#include <chrono>
#include <string>

namespace layers {

int64_t unix_ms();
int64_t unix_seconds();

// From the system, and fit for tokens. Throws aspen::Error with kIo.
std::string random_bytes(size_t count);
std::string random_hex(size_t bytes);
// Spreads out the writers that lost a conflict.
void sleep_randomly(std::chrono::microseconds time_max);

// The first key after all that begin with `prefix`, or an empty text if there is none.
std::string prefix_end(std::string prefix);

// The cause is in the cluster and may pass, also by an operator's work or by reading again.
bool is_transient(const aspen::Error& error);

}  // namespace layers
