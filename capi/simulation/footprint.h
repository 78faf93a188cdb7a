// What an operation reads and writes. Two whose footprints do not conflict have the same effect in either
// order, so the exhaustive search tries only one of the orders.
//
// Thread safety: none.
#pragma once

#include <set>
#include <string_view>
#include <vector>

#include "core/base/bytes.h"

namespace aspen::simulation {

struct Footprint {
  struct Range {
    std::string_view space;  // such as "keys" or "counters"; a literal
    bool writes = false;
    Bytes start = {};
    Bytes end = {};  // not in the range; empty: no end
  };

  void add_name(std::string_view space, bool writes, BytesView name);
  void add(const Footprint& other);
  bool conflicts(const Footprint& other) const;

  bool everything = false;
  std::set<uint32_t> hosts = {};  // whose code runs, and may use their memory
  std::vector<Range> ranges = {};
};

}  // namespace aspen::simulation
