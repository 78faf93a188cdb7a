// What the modules of a named store (Descriptor::per_store) can use beyond a Host.
#pragma once

#include "core/crypto/store_name.h"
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

}  // namespace aspen::module
