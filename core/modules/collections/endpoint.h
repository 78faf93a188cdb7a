// The step and the row of the service registry. A row's key is the service, a zero byte and the address.
#pragma once

#include "core/module/headers.h"
#include "core/module/steps/step.h"

namespace aspen::collections {

struct Endpoint {
  std::string address;
  module::Headers metadata = {};
  bool healthy = false;
  bool removed = false;      // only in a watch
  std::string service = {};  // only in a lookup or a watch by prefix

  static void fields(auto& self, auto& field) {
    field("address", self.address, {.max = module::kNameBytesMax, .text = true});
    field("metadata", self.metadata, {.count = module::kHeadersMax});
    field("healthy", self.healthy);
  }
};

// The step's body, stored as the row. The row lasts as long as `claim`, unless another one replaces it.
struct Listing {
  static constexpr uint64_t kKind = 4;
  Endpoint endpoint;
  uint64_t session = 0;  // of the node that registered it
  uint64_t attempt = 0;  // rises within a session, so a delayed step cannot undo a later one
  bool replace = true;   // false after a lost lease: another node's row stays
  coord::ClaimId claim = {};

  static void fields(auto& self, auto& field) {
    field("endpoint", self.endpoint);
    field("session", self.session);
    field("attempt", self.attempt);
    field("replace", self.replace);
    field("claim", self.claim);
  }
};

Bytes endpoint_key(std::string_view service, std::string_view address = {});
// Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
Result<> check_endpoint(const Endpoint& endpoint);

}  // namespace aspen::collections
