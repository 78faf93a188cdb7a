// Checks of the names and bodies that programs pass. Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
#pragma once

#include "core/modules/rpc/protocol.h"

namespace aspen::rpc {

struct Target {
  std::string_view service;
  std::string_view method;
};

// Splits "service.method" at the last dot. The result borrows from `target`.
Result<Target> parse_target(std::string_view target);
Result<> check_method(std::string_view method);
// The offer that announces a service.
Result<mesh::Offer> make_offer(const std::string& service, const std::vector<std::string>& methods);
// Checks the size, and that a JSON body follows RFC 8259. `what` is its noun in the error: "request".
Result<> check_body(const char* what, const BodyView& body);
// Removes traceparent and tracestate unless the first follows W3C Trace Context, as its section 4.3 asks.
// Returns whether it did.
bool drop_malformed_trace(module::Headers& headers);
Result<> check_options(const CallOptions& options, Shape shape);
Result<> check_options(const ServeOptions& options);

// A name, quoted for an error message.
std::string shown(std::string_view name);

}  // namespace aspen::rpc
