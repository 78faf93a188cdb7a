// A health check of an endpoint outside the mesh: a TCP connection, or an HTTP GET that answers 2xx or 3xx.
//
// It polls a non-blocking socket from its task, so a silent endpoint holds no thread.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/rt/region.h"

namespace aspen::collections {

struct Probe {
  static constexpr DurationNs kIntervalDefault = 5 * kSecond;
  static constexpr DurationNs kIntervalMin = 100 * kMillisecond;
  static constexpr DurationNs kTimeMax = 2 * kSecond;
  static constexpr size_t kBytesMax = 1024;

  // `text` is a tcp:// or http:// URL, or only the scheme, which then applies to `address`. Errors:
  // INVALID_ARGUMENT.
  static Result<Probe> parse(std::string_view text, std::string_view address);

  // Why the endpoint is unhealthy; empty if it is healthy. Fails only when cancelled.
  rt::Task<Result<std::string>> check(rt::Cx& cx) const;

  std::string host_port;
  std::string request;  // empty for TCP
};

}  // namespace aspen::collections
