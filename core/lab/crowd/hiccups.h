// What happens to a Crowd, in its test and in bench/mesh_lab.
#pragma once

#include <span>

#include "core/lab/crowd/crowd.h"

namespace aspen::lab {

struct Hiccup {
  const char* name;
  void (*cause)(World&, Crowd&);
  bool cuts_nodes_off = false;  // so they are rightly taken for failed
};

// In the order in which one crowd can go through all.
std::span<const Hiccup> hiccups();

}  // namespace aspen::lab
