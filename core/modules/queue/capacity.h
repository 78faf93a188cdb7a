// Object::capacity() for a member's gauges, which are measured outside any step.
#pragma once

#include "core/kv_service/replica.h"
#include "core/module/wiring.h"

namespace aspen::coord {

inline std::function<uint64_t()> capacity_of(module::Host& host) {
  return [&host]() -> uint64_t {
    node::Replica* replica = host.replica();
    if (replica == nullptr || replica->driver().replacing()) return 0;
    return replica->machine().cluster_version() >= kv::kClusterVersionKeptWork
               ? replica->object_capacity_bytes()
               : 0;
  };
}

}  // namespace aspen::coord
