// What the modules of a named store (Descriptor::per_store) can use beyond a Host.
#pragma once

#include "core/module/wiring.h"

namespace aspen::module {

// The Host of every module whose Context::named is set. Its replica and router are that store's.
class StoreHost : public Host {
 public:
  // The node's own modules, with those of the default store.
  virtual ModuleSet& shared_modules() = 0;
};

// Requires: wiring.context.named.
inline ModuleSet& shared_modules(const Wiring& wiring) {
  return static_cast<StoreHost&>(wiring.node).shared_modules();
}

// A ticket may use a named store if it has a permission for stored data on the store's name. Inside, its
// permissions hold as they do in the default store.
inline bool may_use_store(const crypto::Membership& who, std::string_view name) {
  using enum crypto::Permission;
  return std::ranges::any_of(std::array{kv_read, kv_write, coordinate, job, daemon, admin},
                             [&](crypto::Permission one) { return who.allows(one, name); });
}

}  // namespace aspen::module
